package journal

import (
	"time"

	"millrace/internal/clock"
)

// A commit costs the processors the same whatever it carries; on a virtual machine the host's, too, who
// then lets all of it wait. So the disk rests for as long as it has worked, and the next commit grows. But
// when nearly all who append wait already, it begins at once: nothing more would come. Where many entries come, and
// all from clients that do not wait for answers, the disk rests longer: that takes nothing from their rate.
// Where few come, a rest would gather nothing, however many a stall has left waiting. And where much is on
// its way it goes in parts: for all at once, clients, core and disk would work one after the other.

const (
	// paceMost is how long after the begin of a commit the next one begins at the latest.
	paceMost = time.Millisecond
	// And so many times the mean of a commit, as a rule and when it is patient.
	paceTimes, patientTimes = 2, 4
	// paceOver is after how long without a new commit no other is expected soon.
	paceOver = 2 * paceMost
	// paceSparse is the mean time between entries above which none waits for another.
	paceSparse = paceMost / 3
	// Where the peak is paceMuch bytes, a commit of pacePart waits for no more (decision 0070).
	paceMuch, pacePart = 512 << 10, 128 << 10

	paceWeight = 8  // a commit moves the mean by 1/8 of the difference
	paceForget = 32 // and takes 1/32 off the peak
	// Nobody waits for the last 1/8 of the peak, nor for the last few of a small one, up to half of it.
	paceRest, paceFew = 8, 4
	// After paceSure patient commits in a row that began by the clock the next is expected to.
	paceSure = 8
	// paceVotes is how many commits it takes at most to change what rests says.
	paceVotes = 32
)

// pace says when a commit may begin.
type pace struct {
	mean, last time.Duration // of a commit
	apart      time.Duration // mean time between entries
	peak       int           // most entries that waited at the same time, of late
	owed       int           // what is yet to be taken off the peak, in 1/paceForget

	pipelined int // entries of the gathering commit
	bytes     int // of all its entries
	timed     int // patient commits in a row that began by the clock, up to paceSure
	rested    int // commits that were followed by a rest, less the others, within ±paceVotes
}

// waiting notes how many entries wait.
func (p *pace) waiting(n int) { p.peak = max(p.peak, n) }

// began notes a commit of so many entries, so long after the one before.
func (p *pace) began(entries int, after time.Duration) {
	if after > 2*p.last || p.last < paceMost && !p.enough(entries) {
		p.rested = min(p.rested+1, paceVotes)
	} else {
		p.rested = max(p.rested-1, -paceVotes)
	}
	patient := p.patient(entries)
	if p.timed = min(p.timed+1, paceSure); !patient || p.enough(entries) {
		p.timed = 0
	}
	if p.owed += p.peak; !patient {
		p.owed = p.peak + paceForget - 1 // a small peak goes quickly: who is left may wait for each answer
	}
	p.peak, p.owed, p.pipelined = p.peak-p.owed/paceForget, p.owed%paceForget, 0
	p.waiting(entries)
	p.apart += (min(after/time.Duration(max(entries, 1)), paceOver) - p.apart) / paceWeight
}

// took notes a commit that is over.
func (p *pace) took(d time.Duration) { p.mean, p.last = p.mean+(d-p.mean)/paceWeight, d }

func (p *pace) patient(entries int) bool { return p.pipelined >= entries && p.peak >= paceFew }

// rests says that most commits leave the disk half of its time, or are over before the clock begins the next: what is
// written beside them makes them longer, which must not pass for a busy disk. A mean would follow the few that met a
// stall.
func (p *pace) rests() bool { return p.rested > 0 }

// enough says that nearly all who append wait, or a good part of much, or that the others are far away.
func (p *pace) enough(entries int) bool {
	if p.apart > paceSparse || p.bytes >= pacePart && p.bytes*p.peak >= paceMuch*entries {
		return true
	}
	missing := p.peak / paceRest
	if !p.patient(entries) {
		missing = max(missing, min(p.peak/2, paceFew))
	}
	return entries >= p.peak-missing
}

// next is when a commit of so many entries may begin, after one that began at last.
func (p *pace) next(last clock.Instant, entries int) clock.Instant {
	switch {
	case p.enough(entries):
		return last
	case p.patient(entries):
		return last.Add(min(patientTimes*p.mean, paceMost))
	}
	return last.Add(min(paceTimes*p.mean, paceMost))
}

// Pipelined says that the last entry is of a client that sends on without waiting for its answer.
func (j *Journal) Pipelined() { j.pace.pipelined++ }

// Gathers says that the next commit is going to begin by the clock: what comes until then is in no hurry.
func (j *Journal) Gathers() bool {
	entries := int(j.gather.entries)
	return j.pace.timed == paceSure && j.flying == nil && !j.Erasing() && entries > 0 && j.pace.patient(entries) &&
		j.now < j.begins()
}
