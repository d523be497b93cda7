package engine

import (
	"fmt"
	"slices"
	"strings"

	"millrace/internal/queue"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/protocol/hot"
	"millrace/raftmeta/configdef"
)

// Some batches cannot be stored as they came: the topic wants another compression, or a look at
// each record where the header does not tell (produce.validation). Helpers do that.

const (
	// A batch may become inflateTimes the largest batch of its topic when it is inflated,
	// within these bounds.
	inflateTimes = 64
	inflateLeast = 16 << 20
	inflateMost  = 256 << 20
	// transformsAtOnce is how many helpers work on a core's usual batches; one more has the large ones.
	transformsAtOnce = 2
	// transformPart of the core's memory budget is the most that batches take which are with
	// helpers or wait for them; then more producers wait.
	transformPart = 8
	// copiedBelow is the size of batches that are copied for a helper, since they would hold a receive buffer of many
	// times their size. Larger ones stay where they are: their copies would keep the collector busy.
	copiedBelow = 64 << 10
	// faultsMax is how many records of a batch are named in its refusal.
	faultsMax = 1000
)

// transformPool has the batches of a core's partitions that are delayed.
type transformPool struct {
	// Every batch is tried as a usual one, which takes milliseconds at most. So those do not wait for bombs.
	usual, large transformLane
	bytes        int          // of all delayed batches
	ready        []*partition // have batches that wait for storage
}

type transformLane struct {
	running int
	queue   queue.Queue[Job] // wait for a helper
}

func (t *transformPool) running() int { return t.usual.running + t.large.running }

func (t *transformPool) full(c *Core) bool {
	return t.bytes > 0 && int64(t.bytes) >= c.pool.Budget()/transformPart
}

// start lets helpers begin with what waits for them.
func (t *transformPool) start(c *Core) {
	t.usual.start(c, transformsAtOnce)
	t.large.start(c, 1)
}

func (l *transformLane) start(c *Core, most int) {
	for l.running < most && l.queue.Len() > 0 {
		l.running++
		c.jobs = append(c.jobs, l.queue.Pop())
	}
}

// transformed is what a helper made of a batch.
type transformed struct {
	view    batch.View
	code    protocol.Code
	faults  []hot.RecordError
	message string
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
	c.enqueue(&c.transforms.usual, part, number, spec, v)
}

// enqueue has a helper of a lane apply spec to the batch of that number.
func (c *Core) enqueue(lane *transformLane, part *partition, number uint32, spec transformSpec, v batch.View) {
	lane.queue.Push(Job{
		Computes: true,
		Run:      func() any { return spec.apply(v) },
		Then: func(c *Core, res any) {
			lane.running--
			t := res.(transformed)
			if most := spec.inflateLimit(); t.code == protocol.MessageTooLarge && spec.inflated < most {
				spec.inflated = most
				c.enqueue(&c.transforms.large, part, number, spec, v)
				return
			}
			b := part.delayed.numbered(number)
			b.done, b.transformed = true, t
			c.transforms.bytes += len(b.view) - b.bytes
			b.bytes = len(b.view)
			c.storeDelayed(part)
			c.transforms.start(c)
		},
	})
	c.transforms.start(c)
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
	if code == protocol.None && len(w) > r.limits.MaxBytes {
		return transformed{code: protocol.MessageTooLarge}
	}
	return transformed{view: w, code: code}
}

// refuse puts the faults of records into Kafka's words.
func (r *transformSpec) refuse(code protocol.Code, faults []batch.RecordFault) transformed {
	k := transformed{code: code}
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
