package engine

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"millrace/engine/conn"
	"millrace/internal/clock"
	"millrace/internal/queue"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/protocol/hot"
	"millrace/raftmeta/configdef"
)

// Some batches cannot be stored as they came: the topic wants another compression, or a look at
// each record where the header does not tell (produce.validation). Helpers do that, but for small looks.

const (
	// A batch may become inflateTimes the largest batch of its topic when it is inflated,
	// within these bounds.
	inflateTimes = 64
	inflateLeast = 16 << 20
	inflateMost  = 256 << 20
	// transformsAtOnce is how many helpers work on a core's usual batches; one more has the large ones.
	transformsAtOnce = 2
	// A helper gets up to groupMost usual batches at a time, or groupBytes of them: to wake it and be told of the
	// result costs more than a small one does.
	groupMost, groupBytes = 32, 64 << 10
	// For that reason a core inflates batches of up to glanceMost bytes itself: about so many at a time, and one byte
	// in glanceEach nanoseconds in the long run. A few bytes can ask for that, so it takes little of the core.
	glanceMost, glanceEach = 256 << 10, 4
	// crowdedFrom is a tenth of a second of the slower codecs' work.
	crowdedFrom = 8 << 20
	// transformPart of the core's memory budget is the most that batches take which are with
	// helpers or wait for them; then more producers wait.
	transformPart = 8
	// copiedBelow is the size of batches that are copied for a helper, since they would hold a receive buffer of many
	// times their size. Larger ones stay where they are: their copies would keep the collector busy.
	copiedBelow = 64 << 10
	// faultsMax is how many records are named in refusals: of a batch, and of what one request brings a core.
	faultsMax = 1000
	// After a large batch was inflated in vain, those of suspects are turned away for bombRest, or for againRest if a
	// suspect has sent it. Its sender's network is a suspect for suspectFor; when there are suspectsMax, all are
	// forgotten.
	bombRest    = time.Second
	againRest   = 4 * time.Second
	suspectFor  = 10 * time.Minute
	suspectsMax = 4096
	// Such answers go out heldGap apart, but within heldMax.
	heldGap = 100 * time.Millisecond
	heldMax = 5 * time.Second
)

// transformPool has the batches of a core's partitions that are delayed.
type transformPool struct {
	// Every batch is tried as a usual one, which takes milliseconds at most. So those do not wait for bombs.
	usual, large transformLane
	bytes        int          // of all delayed batches
	ready        []*partition // have batches that wait for storage

	room []byte        // for glance
	paid clock.Instant // until when its bytes are, at glanceEach

	// A bomb costs its sender nothing, and a helper a tenth of a second.
	suspects  map[string]clock.Instant // by conn.Network: until when
	restUntil clock.Instant
	lastHeld  clock.Instant // when the last answer that is held back goes out
}

type transformLane struct {
	running int
	queue   queue.Queue[*transformJob] // wait for a helper
}

// transformJob is the batch of that number among the delayed ones of a partition.
type transformJob struct {
	part   *partition
	number uint32
	spec   transformSpec
	view   batch.View
}

func (j *transformJob) delayed() *delayedBatch { return j.part.delayed.numbered(j.number) }

func (j *transformJob) network() string { return conn.Network(j.delayed().sub.task.host) }

func (t *transformPool) running() int { return t.usual.running + t.large.running }

func (t *transformPool) full(c *Core) bool {
	return t.bytes > 0 && int64(t.bytes) >= c.pool.Budget()/transformPart
}

// crowded says that who adds to the delayed batches is not read until that is answered. So those take turns, and
// producers that need no helper go on: when the pool is full, all wait.
func (t *transformPool) crowded(c *Core) bool {
	return int64(t.bytes) > min(crowdedFrom, c.pool.Budget()/transformPart/4)
}

// glance says whether a batch that Validate could not judge is good, as far as the core has time to find out.
func (t *transformPool) glance(c *Core, v batch.View, l *batch.Limits) bool {
	if t.paid = max(t.paid, c.now.Mono); t.paid-c.now.Mono >= glanceMost*glanceEach {
		return false
	}
	if t.room == nil {
		t.room = make([]byte, glanceMost)
	}
	good, used := batch.Glance(v, l, t.room)
	t.paid += clock.Instant(used * glanceEach)
	return good
}

// start lets helpers begin with what waits for them. It is called once a turn, when its requests have been served.
func (t *transformPool) start(c *Core) {
	for t.usual.running < transformsAtOnce && t.usual.queue.Len() > 0 {
		t.usual.run(c, t.usual.group()...)
	}
	for t.large.running == 0 && t.large.queue.Len() > 0 {
		if j := t.large.queue.Pop(); !t.turnsAway(c, j) {
			t.large.run(c, j)
		}
	}
}

// group takes what one helper does next.
func (l *transformLane) group() (jobs []*transformJob) {
	for bytes := 0; l.queue.Len() > 0 && len(jobs) < groupMost && bytes < groupBytes; {
		j := l.queue.Pop()
		jobs, bytes = append(jobs, j), bytes+len(j.view)
	}
	return jobs
}

func (l *transformLane) run(c *Core, jobs ...*transformJob) {
	l.running++
	c.jobs = append(c.jobs, Job{
		Computes: true,
		Run: func() any {
			results := make([]transformed, len(jobs))
			for i, j := range jobs {
				results[i] = j.spec.apply(j.view)
			}
			return results
		},
		Then: func(c *Core, results any) {
			l.running--
			for i, res := range results.([]transformed) {
				c.transforms.ended(c, jobs[i], res)
			}
		},
	})
}

// ended takes a helper's result.
func (t *transformPool) ended(c *Core, j *transformJob, res transformed) {
	if most := j.spec.inflateLimit(); res.cut && j.spec.inflated < most {
		if j.spec.inflated = most; !t.turnsAway(c, j) {
			t.large.queue.Push(j)
		}
		return
	}
	if res.code != protocol.None && j.spec.inflated > batch.UsualInflated {
		t.suspect(j.network(), c.now.Mono)
		t.holdAnswer(c, j)
	}
	t.finish(c, j, res)
}

// suspect notes who has sent a bomb, and begins a rest.
func (t *transformPool) suspect(network string, now clock.Instant) {
	rest := bombRest
	if t.suspects[network] > now {
		rest = againRest
	}
	if t.suspects == nil || len(t.suspects) >= suspectsMax {
		t.suspects = make(map[string]clock.Instant)
	}
	t.suspects[network], t.restUntil = now.Add(suspectFor), max(t.restUntil, now.Add(rest))
}

// turnsAway refuses the large batch of a suspect while those rest, with a code that has it sent again. Queued, it would
// hold up its partition.
func (t *transformPool) turnsAway(c *Core, j *transformJob) bool {
	if c.now.Mono >= t.restUntil || t.suspects[j.network()] <= c.now.Mono {
		return false
	}
	if !j.part.gone {
		c.refused(j.part, j.view, protocol.RequestTimedOut)
	}
	t.holdAnswer(c, j)
	t.finish(c, j, transformed{code: protocol.RequestTimedOut,
		message: "Batches from this address have inflated to megabytes and were invalid; try again"})
	return true
}

// holdAnswer keeps a refusal back until the rest is over, so that who waits for it is not turned away next time.
func (t *transformPool) holdAnswer(c *Core, j *transformJob) {
	t.lastHeld = min(max(t.restUntil, t.lastHeld.Add(heldGap)), c.now.Mono.Add(heldMax))
	j.delayed().sub.notBefore = t.lastHeld
}

func (t *transformPool) finish(c *Core, j *transformJob, res transformed) {
	b := j.delayed()
	if b.sub.faults += len(res.faults); b.sub.faults > faultsMax {
		res.faults = nil // a few would tell clients that the others are good
	}
	b.done, b.transformed = true, res
	t.bytes += len(b.view) - b.bytes
	b.bytes = len(b.view)
	c.storeDelayed(j.part)
}

// transformed is what a helper made of a batch.
type transformed struct {
	view    batch.View
	code    protocol.Code
	faults  []hot.RecordError
	message string
	cut     bool // its records become more than they may in this attempt
}

// needsTransform says whether the batch cannot be stored as it came.
func (p *partition) needsTransform(v batch.View) bool {
	cfg := p.topic.cfg
	return cfg.Compression != configdef.CompressionProducer && int8(cfg.Compression) != int8(v.Codec())
}

// mayTransform is needsTransform as far as it is known without the batch.
func (p *partition) mayTransform() bool {
	cfg := p.topic.cfg
	return p.delayed.Len() > 0 || cfg.CleanupCompact || cfg.Compression != configdef.CompressionProducer ||
		cfg.Validation == configdef.ValidationFull
}

// transform sends the batch to a helper. Closer: it looks at the records, too.
func (c *Core) transform(part *partition, s *produceSub, p *producePart, v batch.View, closer bool) {
	number := c.push(part, s, p, len(v))
	if len(v) < copiedBelow {
		v = slices.Clone(v)
	} else {
		c.holdRequest(s)
	}
	spec := transformSpec{
		cfg: part.topic.cfg, limits: c.scratch.limits, closer: closer,
		topic: part.topic.meta.Name, index: part.tp.Partition, inflated: batch.UsualInflated,
	}
	c.transforms.usual.queue.Push(&transformJob{part, number, spec, v})
	if c.transforms.crowded(c) && !s.holdsUp {
		to := s.task.to
		s.holdsUp = true
		c.call(s.home, func(home *Core) { home.net.AwaitHelpers(to) })
	}
}

// transformSpec is what a helper has to know of the partition.
type transformSpec struct {
	cfg    *configdef.TopicConfig
	limits batch.Limits
	closer bool // look at the records
	topic  string
	index  int32

	inflated int // how large the records may become in this attempt
}

// inflateLimit is how large a batch may become.
func (r *transformSpec) inflateLimit() int {
	return min(max(inflateTimes*r.limits.MaxBytes, inflateLeast), inflateMost)
}

// apply is pure.
func (r *transformSpec) apply(v batch.View) transformed {
	if r.closer {
		if code, faults := batch.Inspect(v, &r.limits, r.inflated); code != protocol.None {
			return r.refuse(code, faults)
		}
	}
	to := batch.Codec(r.cfg.Compression)
	if r.cfg.Compression == configdef.CompressionProducer || to == v.Codec() {
		return transformed{view: v}
	}
	w, code := batch.Recompress(v, to, levelOf(r.cfg, to), r.inflated)
	if code == protocol.None && !r.closer && w.MaxTimestamp() != v.MaxTimestamp() { // the header has lied
		if code, faults := batch.Inspect(v, &r.limits, r.inflated); code != protocol.None {
			return r.refuse(code, faults)
		}
	}
	if code == protocol.None && len(w) > r.limits.MaxBytes {
		return transformed{code: protocol.MessageTooLarge}
	}
	return transformed{view: w, code: code, cut: code == protocol.MessageTooLarge}
}

// refuse puts the faults of records into Kafka's words.
func (r *transformSpec) refuse(code protocol.Code, faults []batch.RecordFault) transformed {
	k := transformed{code: code, cut: code == protocol.MessageTooLarge}
	if len(faults) == 0 {
		if code == protocol.InvalidRecord {
			k.message = "The records are not what the header of their batch says, or cannot be read"
		}
		return k
	}
	var shown []string
	for i, f := range faults[:min(len(faults), faultsMax)] {
		if f.Message == batch.NoKey {
			f.Message += fmt.Sprintf(" in topic partition %s-%d", r.topic, r.index)
		}
		k.faults = append(k.faults, hot.RecordError{Index: f.Index, Message: f.Message})
		if i < 3 {
			shown = append(shown, fmt.Sprintf("RecordError(batchIndex=%d, message='%s')", f.Index, f.Message))
		}
	}
	k.message = "One or more records have been rejected due to invalid timestamp"
	if code != protocol.InvalidTimestamp {
		k.message = fmt.Sprintf("One or more records have been rejected due to %d record errors in total, "+
			"and only showing the first three errors at most: [%s]", len(faults), strings.Join(shown, ", "))
	}
	return k
}

func levelOf(cfg *configdef.TopicConfig, to batch.Codec) int {
	switch to {
	case batch.Gzip:
		return int(cfg.GzipLevel)
	case batch.LZ4:
		return int(cfg.Lz4Level)
	case batch.Zstd:
		return int(cfg.ZstdLevel)
	}
	return 0
}
