package engine

import (
	"slices"

	"millrace/internal/clock"
	"millrace/internal/queue"
	"millrace/protocol"
	"millrace/replication"
	"millrace/segment"
)

// readTable is a core's side of all plans: what is read here, for its own and for other cores.
type readTable struct {
	pinned     int         // bytes of the buffers that readers hold, whole: none is free before they let go
	parked     int         // plans of this core's own that wait
	woken      []*readPlan // of those
	wokenWide  queue.Queue[*readPlan]
	pinBlocked []*partition  // with reads that got nothing, because readers hold too much
	unblocked  clock.Instant // when those were last read again
	watches    watchTable
}

// pinnedPiece is how large answers may get while readers hold much of the hot tail:
// consumers that stall must not hold memory.
const pinnedPiece = 16 << 10

// smallAnswer is what a fetch still gets when readers hold their share, until they hold twice
// as much: who reads little goes on beside those who asked for much and do not read it.
const smallAnswer = 64 << 10

// unblockPause is how often blocked reads are tried again while there is memory for few of them.
const unblockPause = clock.Instant(10_000_000)

// coldMax is how many partitions a fetch has read from the disk on one core: others wait behind them.
const coldMax = 512

// allowance is how much a reader gets of the bytes that it wants, and whether a first batch may be larger.
func (b *readTable) allowance(c *Core, want int) (most int, first bool) {
	pins := c.pinMax()
	most = min(want, pins/4) // nobody takes all
	switch {
	case b.pinned >= 2*pins:
		return 0, false
	case b.pinned >= pins:
		return min(most, smallAnswer), false
	case b.pinned >= c.pinScarce():
		return min(most, pinnedPiece), true
	}
	return most, true
}

// serve reads a part on the core that owns its partitions.
//
//hot:noalloc
func (b *readTable) serve(c *Core, s *readSub) {
	b.letGo(c, s)
	left, first := b.allowance(c, s.maxBytes)
	s.notified, s.pinBlocked, s.moved, s.lacking, s.deferred = false, !first, false, 0, 0
	for i := range s.reads {
		r := &s.reads[i]
		if r.atEnd && r.watch != nil && !r.grown && len(s.reads) >= wideFrom {
			continue // another one has woken the plan
		}
		if r.failed {
			r.from, r.to, r.aborted, r.deferred = 0, 0, [2]int{}, deferredRead{}
			continue
		}
		r.unwatch()
		most := min(left, r.max)
		b.readOne(c, s, i, most, first)
		if r.cold {
			left -= r.yields(most)
		}
		left = max(left-r.bytes, 0)
		first = first && r.bytes == 0 && !r.cold
	}
	if s.cold == 0 {
		c.deliverFetched(s)
	}
}

// readOne reads one partition, from memory at once or from the disk later.
func (b *readTable) readOne(c *Core, s *readSub, i, most int, first bool) {
	r := &s.reads[i]
	r.code, r.bytes, r.high, r.lso, r.start, r.nearest = protocol.None, 0, -1, -1, -1, -1
	r.from, r.to, r.cold, r.atEnd, r.aborted = len(s.extents), len(s.extents), false, false, [2]int{}
	r.deferred, r.there = deferredRead{}, 0
	part := c.toRead(s, r)
	if part == nil {
		if r.part != nil && r.code != protocol.None {
			b.watch(s, i, r.part) // a client may hear of a new leader before that does
		}
		return
	}
	m := part.Log.Marks()
	limit := m.High
	if r.stable {
		limit = m.LastStable
	}
	if r.offset > limit && r.offset <= m.End || part.frozen {
		b.watch(s, i, part) // written, not yet readable; or to be read elsewhere
		return
	}
	if s.watchAll && m.Start <= r.offset && r.offset < limit {
		r.count(limit, s.plan.minBytes)
	}
	if r.atEnd = part.endsAt(r.offset); most <= 0 && !first && m.Start <= r.offset && r.offset <= m.End {
		if s.pinBlocked {
			b.watch(s, i, part)
			b.blockPins(part)
		} else if s.watchAll {
			b.watch(s, i, part)
		}
		return
	}
	var where segment.Where
	if s.plan.sealed {
		s.extents, where = part.Log.Locate(r.offset, limit, most, first, s.extents)
	} else {
		s.extents, where = part.Log.LocateToSend(r.offset, limit, most, first, s.extents)
	}
	switch where {
	case segment.InMemory:
		r.to = len(s.extents)
		r.bytes = b.pin(s.extents[r.from:])
		if r.stable && r.bytes > 0 {
			s.leaveOut(r, part.Log.Aborted(r.offset, r.bytes, s.aborted))
		}
		switch {
		case r.bytes == 0 && s.pinBlocked:
			b.watch(s, i, part)
			b.blockPins(part)
		case s.watchAll:
			b.watch(s, i, part)
		}
	case segment.Cold:
		b.beginCold(c, s, i, limit, most, first)
	case segment.Below, segment.Above:
		b.refuseOffset(c, s, i, part, where)
	case segment.AtEnd:
		b.watch(s, i, part)
	}
}

// beginCold has storage read a partition below an offset, or defers that.
func (b *readTable) beginCold(c *Core, s *readSub, i int, limit int64, most int, first bool) {
	if s.cold+s.deferred >= coldMax {
		return
	}
	r := &s.reads[i]
	r.cold, r.first = true, first
	if s.defers {
		r.deferred = deferredRead{yields: max(r.yields(most), 1), most: most}
		s.deferred++
		return
	}
	others := segment.Among{Logs: s.plan.behind, Follows: !first, Until: s.plan.gatherUntil}
	id := c.shard.ReadAmong(r.part.Log, r.offset, limit, max(most, 1), r.stable, others)
	c.results[id] = waiter{part: r.part, sub: s, read: i}
	s.cold++
	c.stats.ColdReads++
}

// yields is what a read from the disk will bring, by estimate.
func (r *partitionRead) yields(most int) int { return min(most, r.part.Log.Yields(r.offset)*9/8) }

// toRead is the partition of a read, whose marks it notes; or nil, and it notes why.
func (c *Core) toRead(s *readSub, r *partitionRead) *partition {
	part := c.topics.look(&r.part, r.tp)
	if part == nil {
		r.code = c.topics.absent(r.tp)
		s.moved = s.moved || c.hasMoved(r.tp)
		return nil
	}
	if r.code = replication.Fence(r.epoch, part.epoch); r.code != protocol.None {
		return nil
	}
	r.code = c.mayRead(part, s.plan.followers)
	m := part.Log.Marks()
	switch {
	case len(s.plan.rack) == 0:
	case !part.Leads():
		r.nearest = c.sendBack(part, r)
	case r.code == protocol.None:
		r.nearest = c.nearest(part, s.plan.rack, r.offset)
	}
	if r.code != protocol.None && r.nearest < 0 {
		c.stats.FailedFetch++
		return nil
	}
	if r.code, r.high, r.lso, r.start = protocol.None, m.High, m.LastStable, m.Start; r.nearest >= 0 {
		return nil
	}
	return part
}

// leaveOut notes the aborted transactions in what was read of a partition: those that all has more.
func (s *readSub) leaveOut(r *partitionRead, all []segment.Abort) {
	r.aborted = [2]int{len(s.aborted), len(all)}
	s.aborted = all
}

// deliverFetched sends a part that has been read home.
func (c *Core) deliverFetched(s *readSub) {
	s.bytes, s.scarce, s.atEnd = 0, c.reads.pinned >= c.pinScarce(), s.home != c.id
	for i := range s.reads {
		r := &s.reads[i]
		s.bytes, s.atEnd = s.bytes+r.counts(), s.atEnd && r.atEnd && r.watch != nil && !r.grown
	}
	c.deliver(s.home, message{kind: msgReadDone, read: s})
}

// readCold takes what storage has read for one partition.
func (b *readTable) readCold(c *Core, s *readSub, i int, r segment.Result) {
	rd := &s.reads[i]
	// Buffers may be much larger than what is read of them, and the reads that are yet to end need memory.
	blocked := !rd.first && len(r.Extents) > 0 && b.pinned >= 2*c.pinMax()
	if blocked {
		segment.Release(c.pool, r.Extents)
		r.Extents, r.Aborted = nil, nil
	}
	rd.code, rd.from = r.Code, len(s.extents)
	s.extents = append(s.extents, r.Extents...)
	rd.to = len(s.extents)
	rd.bytes = b.pin(r.Extents)
	s.leaveOut(rd, append(s.aborted, r.Aborted...))
	c.stats.ColdReadBytes += uint64(rd.bytes)
	part := c.topics.look(&rd.part, rd.tp)
	switch {
	case part == nil:
	case rd.code == protocol.OffsetOutOfRange && !c.sure(part):
		rd.code = protocol.NotLeaderOrFollower
	case rd.code == protocol.KafkaStorageError || rd.code == protocol.CorruptMessage:
		rd.failed, s.failed = true, true
	case rd.bytes == 0 && rd.code == protocol.None:
		if b.watch(s, i, part); blocked || s.pinBlocked { // else there is nothing whole within the limits
			b.blockPins(part)
		}
	}
	s.cold--
	if s.cold == 0 {
		c.deliverFetched(s)
	}
}

// watch parks a read on its partition.
func (b *readTable) watch(s *readSub, i int, part *partition) {
	r := &s.reads[i]
	r.watch, r.slot, r.grown = part, len(part.watchers), false
	part.watchers = append(part.watchers, watcher{s, i})
}

func (r *partitionRead) unwatch() {
	part := r.watch
	if part == nil {
		return
	}
	last := len(part.watchers) - 1
	moved := part.watchers[last]
	part.watchers[r.slot] = moved
	moved.sub.reads[moved.read].slot = r.slot
	part.watchers[last] = watcher{}
	part.watchers = part.watchers[:last]
	r.watch = nil
}

// wake tells everybody who waits for a partition.
func (b *readTable) wake(c *Core, part *partition) {
	c.eachShare(part, (*sharePart).wake)
	for len(part.watchers) > 0 {
		part.watchers[len(part.watchers)-1].wake(c)
	}
}

// grown is wake for a partition whose High has gone over so many bytes. Who needs more, cannot read them before
// their transaction ends, or was refused, sleeps on.
func (b *readTable) grown(c *Core, part *partition, was segment.Marks, bytes int) {
	c.eachShare(part, (*sharePart).offer)
	stable := part.Log.Marks().LastStable
	for _, w := range slices.Backward(part.watchers) { // the last takes the place of one that ends
		r := &w.sub.reads[w.read]
		if r.code != protocol.None {
			continue
		}
		if r.grown = true; r.stable && stable == was.LastStable && !w.sub.atEnd { // a watch vouches for High, too
			continue
		}
		if w.sub.lacking -= bytes; w.sub.lacking <= 0 || r.stable && was.LastStable < was.High { // older bytes, too
			w.wake(c)
		}
	}
}

// wake ends a watcher. Its plan is told once, however many there are.
func (w watcher) wake(c *Core) {
	s := w.sub
	s.reads[w.read].unwatch()
	switch {
	case s.idle != nil:
		c.deliver(s.home, message{kind: msgMovedOn, read: s, number: int32(w.read)})
	case !s.notified:
		s.notified = true
		c.deliver(s.home, message{kind: msgReadNotify, read: s})
	}
}

// blockPins notes a partition whose readers got nothing.
func (b *readTable) blockPins(part *partition) {
	if !part.pinBlocked {
		part.pinBlocked = true
		b.pinBlocked = append(b.pinBlocked, part)
	}
}

// unblocks is when those are to be read again: as soon as memory is not short any more, for then nobody is made to
// let go of the rest.
func (b *readTable) unblocks(c *Core) clock.Instant {
	switch {
	case len(b.pinBlocked) == 0 || b.pinned >= c.pinMax():
		return clock.Never
	case b.pinned > c.pinScarce():
		return max(b.unblocked+unblockPause, c.now.Mono)
	}
	return c.now.Mono
}

// unblockPins reads again for those who got nothing, once others have let go of memory.
func (b *readTable) unblockPins(c *Core) {
	if c.now.Mono < b.unblocks(c) {
		return
	}
	parts := b.pinBlocked
	b.pinBlocked, b.unblocked = nil, c.now.Mono
	for _, p := range parts {
		p.pinBlocked = false
		b.wake(c, p)
	}
}

// unpin gives back everything that a part holds on this core.
func (b *readTable) unpin(c *Core, s *readSub) {
	for i := range s.reads {
		r := &s.reads[i]
		if r.unwatch(); r.sent {
			c.stats.BytesOut += uint64(r.bytes)
		}
		if r.sent && r.part != nil {
			r.part.topic.traffic.BytesOut += uint64(r.bytes)
			c.stats.MessagesOut += r.part.Log.RecordsIn(r.bytes)
		}
		r.sent = false
	}
	b.letGo(c, s)
}

// pin counts what a reader has got, and returns how many bytes of records that is.
func (b *readTable) pin(exts []segment.Extent) (bytes int) {
	for _, e := range exts {
		bytes += len(e.Mem)
		if e.Buf.Readers == 0 {
			b.pinned += e.Buf.Size()
		}
		e.Buf.Readers++
	}
	return bytes
}

// giveBack undoes pin, and releases the extents.
func (b *readTable) giveBack(c *Core, exts []segment.Extent) {
	for _, e := range exts {
		if e.Buf.Readers--; e.Buf.Readers == 0 {
			b.pinned -= e.Buf.Size()
		}
		c.pool.Release(e.Buf)
	}
	clear(exts)
}

// letGo gives the memory of a part back.
func (b *readTable) letGo(c *Core, s *readSub) {
	b.giveBack(c, s.extents)
	s.extents, s.aborted = s.extents[:0], s.aborted[:0]
}

// release ends a part on its owner's side and sends it home.
func (b *readTable) release(c *Core, s *readSub) {
	b.unpin(c, s)
	c.to[s.home].put(message{kind: msgReadFree, read: s}) // no hurry: no wake-up
}
