package journal

// A commit is made durable in one step, a write with RWF_DSYNC, or in two, a write and then
// fdatasync. One step is cheaper: nothing but the disk is waited for, and the ring needs no worker
// thread. But the kernel ends such a write on a thread that is bound to the processor that took
// the disk's interrupt. Where that processor is busy, with clients on the same host or with a core
// of ours, the commit waits for its turn, twice: a busy host made 0.1 ms into 2.5 (decision 0013).
// fdatasync runs on a thread that goes where there is room. Which one is quicker changes with
// the load, so a shard keeps trying both.

const (
	stepTrial   = 64 // every so many commits one goes the other way, which costs little
	stepReturn  = 96 // the same while two steps are usual: one may cost a lot then
	stepCeiling = 16 // times the lesser mean: longer is the disk's doing, whichever way
	// A commit moves its mean by so small a part of the difference. Of the usual way there are many, and a few that
	// met a stall must not outweigh them: the dearer way would be kept for thousands.
	stepWeight, trialWeight = 64, 8
	// stepGain, in ns, is some ten times what two steps cost more. Who saves that need not save half.
	stepGain = 300_000
)

// syncMode chooses how a shard's commits are made durable.
type syncMode struct {
	always bool     // two steps, whatever they take: see ProbeSync
	two    bool     // what most commits do at present
	trial  bool     // the commit in flight does the other
	mean   [2]int64 // ns from sent off to durable, in one step and in two; 0: not known
	count  uint8    // commits since the last trial
}

// begin chooses for a new commit.
func (st *syncMode) begin() {
	if st.always {
		return
	}
	st.count++
	every := uint8(stepTrial)
	if st.two {
		every = stepReturn
	}
	if st.trial = st.count >= every; st.trial {
		st.count = 0
	}
}

// inTwo: the commit in flight is a write that fdatasync follows.
func (st *syncMode) inTwo() bool { return st.always || st.two != st.trial }

// took notes how many ns the commit took that was begun last.
func (st *syncMode) took(nanos int64) {
	if st.always {
		return
	}
	way := 0
	if st.inTwo() {
		way = 1
	}
	nanos = max(nanos, 1)
	// Until both are known the least counts: the first commits wait for a disk that is busy with the start.
	if st.mean[way] == 0 || st.mean[1] == 0 && nanos < st.mean[way] {
		st.mean[way] = nanos
	}
	one, two := st.mean[0], st.mean[1]
	if one == 0 || two == 0 {
		return
	}
	nanos = min(nanos, stepCeiling*min(one, two))
	weight := int64(stepWeight)
	if st.trial {
		weight = trialWeight
	}
	st.mean[way] += (nanos - st.mean[way]) / weight
	one, two = st.mean[0], st.mean[1]
	if st.two {
		st.two = two < one
	} else { // the dearer way must be clearly quicker
		st.two = two < one/2 || two < min(one-stepGain, one*3/4)
	}
}
