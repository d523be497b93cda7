package engine

import (
	"millrace/engine/conn"
	"millrace/internal/heap"
	"millrace/internal/spare"
	"millrace/protocol"
)

// A consumer's partitions lie on many cores, and few of those have news for any one fetch. So a part that has found
// all its partitions at their ends stays with their owner as a watch, and stands in for the reads of its connection
// there until one moves on. To end a watch without cause is always right. docs/decisions/0077-cores-without-news.md

const (
	// mostWatched partitions bound what a core takes for such watches, to 25 MB. A watch itself counts as watchWeight.
	mostWatched, watchWeight = 128 << 10, 2
	// matchTries for each partition find them in any order among a few dozen, and in a rotated one among any number.
	matchTries = 32
)

// coreWatches are those of one connection.
type coreWatches struct {
	on      []*readSub // by core
	waiting *readPlan  // of its fetch, until that is answered
}

func (c *Core) watchesOf(cn *conn.Conn) *coreWatches {
	if cn.Watches == nil {
		cn.Watches = &coreWatches{on: make([]*readSub, c.cores())}
	}
	return cn.Watches.(*coreWatches)
}

// coreWatch is what the home of a part keeps while that is a watch.
type coreWatch struct {
	of     *coreWatches // nil: it is none, or has ended
	timer  heap.Slot
	expire func(c *Core) // endWatch, bound once
}

// watchTable is the parts of a core that no plan has.
type watchTable struct {
	spare   spare.Sized[readSub]
	watched int
}

// take is a plan's part for a core, without partitions.
func (b *watchTable) take(c *Core, p *readPlan, core int) *readSub {
	s := b.spare.Get(p.width)
	s.plan, s.home, s.core, s.reads = p, c.id, core, s.reads[:0]
	s.width, s.lent, s.bytes, s.moved = p.width, false, 0, false
	p.subs[core] = s
	return s
}

// free takes a watch of which its owner will say no more.
func (b *watchTable) free(s *readSub) {
	clear(s.reads)
	b.spare.Put(s, s.width)
}

func (s *readSub) weight() int { return cap(s.reads) + watchWeight }

// keep makes a watch of a part that has been read, if it can be one. Its plan goes on with a copy.
func (b *watchTable) keep(c *Core, s *readSub) {
	p := s.plan
	if !s.atEnd || !p.waits || p.state != planReading || b.watched+s.weight() > mostWatched {
		return
	}
	instead := b.take(c, p, s.core)
	for i := range s.reads {
		instead.reads = append(instead.reads, s.reads[i].found())
	}
	p.out--
	b.watched += s.weight()
	s.plan, s.watch.of, p.watches.on[s.core] = nil, p.watches, s
	if s.watch.expire == nil {
		s.watch.expire = s.endWatch
	}
	c.timers.calls.Push(c.now.Mono.Add(watchLasts), s.watch.expire, &s.watch.timer)
}

// found is a read at its partition's end, without what the owner changes while it watches.
func (r *partitionRead) found() partitionRead {
	return partitionRead{
		part: r.part, tp: r.tp, epoch: r.epoch, offset: r.offset, max: r.max, stable: r.stable,
		nearest: -1, high: r.high, lso: r.lso, start: r.start, atEnd: true,
	}
}

// standsIn fills a part in from the watch on its core. False: it has to be read, and there is no watch any more.
// A fetch that has waited in vain reads all, and so learns of what wakes nobody.
func (b *watchTable) standsIn(c *Core, s *readSub) bool {
	p := s.plan
	if p.watches == nil || p.watches.on[s.core] == nil {
		return false
	}
	w := p.watches.on[s.core]
	if p.waits && !p.late && fillIn(s.reads, w.reads) {
		s.bytes, s.moved = 0, false
		return true
	}
	b.end(c, w)
	return false
}

// fillIn gives reads what was found for the same questions. False: it was not for all.
func fillIn(reads, found []partitionRead) bool {
	at, tries := 0, matchTries*len(found)
	for i := range reads {
		r := &reads[i]
		for from := at; found[at].tp != r.tp; {
			if at, tries = (at+1)%len(found), tries-1; tries == 0 || at == from {
				return false
			}
		}
		f := &found[at]
		if f.offset != r.offset || f.epoch != r.epoch {
			return false
		}
		r.code, r.nearest, r.high, r.lso, r.start, r.atEnd = protocol.None, -1, f.high, f.lso, f.start, true
	}
	return true
}

// endWatch has the fetch that relies on a watch read for itself.
func (s *readSub) endWatch(c *Core) {
	if of := s.watch.of; of != nil {
		if c.reads.watches.end(c, s); of.waiting != nil {
			c.reads.notified(of.waiting)
		}
	}
}

func (b *watchTable) end(c *Core, s *readSub) {
	b.watched -= s.weight()
	s.watch.of.on[s.core], s.watch.of = nil, nil
	c.timers.calls.Remove(&s.watch.timer)
	c.sendTo(s.core, message{kind: msgReadEnd, read: s})
}
