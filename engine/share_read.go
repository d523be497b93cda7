package engine

import (
	"millrace/engine/share"
	"millrace/internal/arena"
	"millrace/protocol"
	"millrace/segment"
)

// shareRead gets records of one partition for a member of a share group.
type shareRead struct {
	group, member string
	session       uint64
	most, each    int // records; in one range of the answer
	exact         bool
	bytes         int
	among         int       // see shareFetch.active
	lingers       bool      // the answer waits for acknowledgements, or has other records
	lacking       int       // above 0: nothing is acquired, only so many bytes are looked for
	wait          shareWait // told when there may be more, if there is nothing

	code    protocol.Code
	extents []segment.Extent // the batches of what was given
	core    int              // on which they are pinned
	scarce  bool             // readers hold much there
	given   []share.Given
	there   int  // of the bytes that were looked for
	idle    bool // there is nothing until wait is told
}

// Bounds of what is read at once for a share group: other members wait for the disk, and only whole batches
// can be given.
const (
	shareReadLeast = 16 << 10
	shareReadMost  = 1 << 20
)

// readShare runs on the core that has the partition.
func (c *Core) readShare(tp protocol.TopicPartition, part *partition, r *shareRead, then func(c *Core)) {
	if part == nil {
		r.code = c.topics.absentByID(tp)
		then(c)
		return
	}
	if r.code = part.fault(); r.code != protocol.None {
		then(c)
		return
	}
	s := c.sharePart(part, r)
	s.load(c, func(c *Core, code protocol.Code) {
		if r.code = code; code != protocol.None {
			then(c)
			return
		}
		s.read(c, r, then)
	})
}

// read looks for records that are free, first in memory.
func (s *sharePart) read(c *Core, r *shareRead, then func(c *Core)) {
	for !s.gone && !s.reading && !s.part.frozen {
		from, limit := s.free(c)
		if r.idle = from >= limit; r.idle {
			break
		}
		if r.lacking > 0 {
			r.there = s.bytesFrom(c, from, limit, r.lacking)
			break
		}
		if r.putOff(c) {
			break
		}
		most, first := c.reads.allowance(c, min(max(2*s.size*r.most, shareReadLeast), shareReadMost, r.bytes))
		exts, where := s.part.Log.Locate(from, limit, most, first, nil)
		if where == segment.Cold && first {
			s.readCold(c, r, from, limit, most, then)
			return
		}
		if len(exts) == 0 {
			if !first {
				c.reads.blockPins(s.part)
			}
			break
		}
		var aborted []segment.Abort
		if s.set.committed {
			aborted = s.part.Log.Aborted(from, segment.Size(exts), nil)
		}
		if !s.acquire(c, r, from, exts, aborted) {
			s.offer(c)
			then(c)
			return
		}
	}
	if s.gone {
		r.code = protocol.NotLeaderOrFollower
	} else {
		s.wait(r.wait)
	}
	then(c)
}

// putOff says that memory is too scarce for an answer that does not go out at once. So a share coordinator that does
// not answer cannot make other readers wait.
func (r *shareRead) putOff(c *Core) bool {
	r.scarce = c.reads.pinned >= c.pinScarce()
	return r.scarce && r.lingers
}

// free is from where on records may be given, and below which offset.
func (s *sharePart) free(c *Core) (from, limit int64) {
	m := s.part.Log.Marks()
	s.rules.LogStarts(m.Start)
	switch from, ok := s.rules.Wants(s.limits(c)); {
	case !ok:
		return from, from
	case s.set.committed:
		return from, m.LastStable
	default:
		return from, m.High
	}
}

// bytesFrom is how much the log has from an offset on, up to a bound. Who is so far behind that it is not in
// memory has no cause to wait.
func (s *sharePart) bytesFrom(c *Core, from, limit int64, bound int) int {
	exts, where := s.part.Log.Locate(from, limit, bound+c.batchMax(s.part.topic), true, nil)
	if where == segment.Cold {
		return bound
	}
	defer segment.Release(c.pool, exts)
	return min(segment.Size(exts), bound)
}

// readCold has storage read. Other members wait meanwhile: they would get the same.
func (s *sharePart) readCold(c *Core, r *shareRead, from, limit int64, most int, then func(c *Core)) {
	s.reading = true
	id := c.shard.ReadAmong(s.part.Log, from, limit, max(most, 1), s.set.committed, segment.Among{Logs: r.among})
	c.stats.ColdReads++
	c.results[id] = waiter{part: s.part, fn: func(c *Core, got segment.Result) {
		s.reading = false
		c.stats.ColdReadBytes += uint64(segment.Size(got.Extents))
		switch {
		case s.gone:
			segment.Release(c.pool, got.Extents)
			r.code = protocol.NotLeaderOrFollower
		case got.Code == protocol.OffsetOutOfRange: // the log begins elsewhere by now
			s.read(c, r, then)
			return
		case got.Code != protocol.None:
			r.code = got.Code
		case len(got.Extents) == 0:
			s.wait(r.wait)
		case r.putOff(c) || c.reads.pinned >= c.pinMax(): // other reads have ended before
			segment.Release(c.pool, got.Extents)
			s.wake(c)
			s.read(c, r, then)
			return
		case s.acquire(c, r, from, got.Extents, got.Aborted):
			s.read(c, r, then)
			return
		}
		s.wake(c)
		then(c)
	}}
}

// acquire gives the member what is free of what was read; the rest goes back. It says whether to look further: all
// of it was for nobody.
func (s *sharePart) acquire(c *Core, r *shareRead, from int64, exts []segment.Extent, aborts []segment.Abort) bool {
	defer segment.Release(c.pool, exts)
	b := &c.shares.batches
	if !arena.Guarded(func() { b.list(exts, aborts) }) {
		r.code = protocol.KafkaStorageError
		return false
	}
	if n := len(b.read); n > 0 {
		s.size = b.bytes / int(b.read[n-1].Last-b.read[0].First+1)
	}
	ask := share.Ask{
		Member: r.member, Most: r.most, Exact: r.exact, Each: r.each, From: from, Read: b.read, Aborted: b.aborted,
	}
	r.given = s.rules.Acquire(c.now.Mono, &ask, s.limits(c))
	s.arm(c)
	if len(r.given) == 0 {
		next, ok := s.rules.Wants(s.limits(c))
		return !ok || next > from // with a window that is full it will wait
	}
	r.extents, r.core = b.hold(exts, r.given), c.id
	bytes := uint64(c.reads.pin(r.extents))
	s.part.topic.traffic.BytesOut += bytes
	c.stats.BytesOut += bytes
	return false
}
