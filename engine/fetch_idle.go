package engine

import (
	"time"

	"millrace/engine/session"
	"millrace/internal/heap"
	"millrace/internal/list"
	"millrace/internal/spare"
	"millrace/protocol"
	"millrace/replication"
)

// A fetch session may have thousands of partitions, and news in a few. The others become idle: no fetch reads them,
// and their owners say when one moves on. To activate a partition without cause is always right.
// docs/decisions/0073-idle-partitions.md

const (
	// wideFrom partitions of a session cost more to read than to call a waiting fetch back from other cores.
	wideFrom = 128
	// idleAfter answers without news have cost as much as to become idle and active again.
	idleAfter = 4
	// watchSize partitions become idle together.
	watchSize = 16
	// mostWatches bounds what a core takes for them, to 45 MB. Further partitions stay active.
	mostWatches = 16 << 10
	// watchLasts bounds how late a fetcher hears of what wakes nobody, as a log's start, and for how long a watch
	// outlives its session.
	watchLasts = 5 * time.Second
)

// wideSession is what a core keeps with a session that may have idle partitions.
type wideSession struct {
	ticket  session.Ticket
	by      fetchClient // who was allowed to read them
	waiting *readPlan   // of its fetch, until that is answered
	watches list.List[idleWatch]
}

// idleWatch waits for some idle partitions of a session that have the same owner.
type idleWatch struct {
	sub readSub // the owner's, while it watches

	of     *wideSession                  // nil: it has ended
	parts  [watchSize]*session.Partition // as sub.reads; nil: was activated
	left   int
	elem   list.Elem[idleWatch]
	timer  heap.Slot
	expire func(c *Core) // end, bound once
}

// idleTable is the watches of a core's sessions.
type idleTable struct {
	spare   spare.Structs[idleWatch]
	used    int
	waiting [][]*fetchItem // by owner, until they are enough for a watch
}

// joinSession makes a fetch the one that hears of its session's idle partitions.
func (t *fetchTask) joinSession(c *Core) {
	s, _ := t.ticket.Attached().(*wideSession)
	if s == nil {
		if t.ticket.Full() || t.ticket.Len() < wideFrom {
			return
		}
		s = &wideSession{ticket: t.ticket}
		t.ticket.Attach(s)
	}
	for s.by != t.by && s.watches.First() != nil {
		s.watches.First().end(c)
	}
	s.by, s.waiting, t.wide = t.by, &t.readPlan, s
}

func (t *fetchTask) leaveSession() {
	if s := t.wide; s != nil && s.waiting == &t.readPlan {
		s.waiting = nil
	}
	t.wide = nil
}

// setIdle has those partitions of an answer watched that have long been without news.
func (b *idleTable) setIdle(c *Core, t *fetchTask) {
	for i := range t.items {
		it := &t.items[i]
		if it.part.Unchanged() < idleAfter || b.used == mostWatches {
			continue
		}
		items := append(b.waiting[it.core], it)
		if len(items) == watchSize {
			b.take().begin(c, t, items)
			items = items[:0]
		}
		b.waiting[it.core] = items
	}
	for core, items := range b.waiting {
		clear(items[:cap(items)])
		b.waiting[core] = items[:0]
	}
}

func (b *idleTable) take() *idleWatch {
	b.used++
	w := b.spare.Get()
	if w.expire == nil {
		w.sub.idle, w.sub.reads, w.expire = w, make([]partitionRead, watchSize), w.end
	}
	return w
}

// free takes a watch of which its owner will say no more.
func (b *idleTable) free(w *idleWatch) {
	b.used--
	clear(w.sub.reads)
	if b.spare.Put(w); b.used == 0 && len(b.spare) > mostWatches/16 {
		b.spare = nil
	}
}

func (w *idleWatch) begin(c *Core, t *fetchTask, items []*fetchItem) {
	from := t.subs[items[0].core]
	w.of, w.left, w.sub.home, w.sub.core = t.wide, len(items), from.home, from.core
	for i, it := range items {
		r := &from.reads[it.read]
		w.parts[i], w.sub.reads[i] = it.part, partitionRead{part: r.part, tp: r.tp, epoch: r.epoch, offset: r.offset}
		t.ticket.SetIdle(it.part)
	}
	w.of.watches.Push(w, &w.elem)
	c.timers.calls.Push(c.now.Mono.Add(watchLasts), w.expire, &w.timer)
	c.deliver(w.sub.core, message{kind: msgWatch, read: &w.sub})
}

// movedOn is told of one partition. The last few are left to a new watch.
func (w *idleWatch) movedOn(c *Core, i int) {
	if w.of == nil {
		return
	}
	if w.activate(c, i); w.left <= watchSize/4 {
		w.end(c)
	}
}

func (w *idleWatch) activate(c *Core, i int) {
	if p := w.parts[i]; p != nil {
		w.parts[i] = nil
		w.left--
		if s := w.of; s.ticket.Activate(p) && s.waiting != nil {
			c.reads.widen(s.waiting)
		}
	}
}

// end activates all that are left.
func (w *idleWatch) end(c *Core) {
	for i := range w.parts {
		w.activate(c, i)
	}
	w.of.watches.Remove(&w.elem)
	w.of = nil
	c.timers.calls.Remove(&w.timer)
	c.deliver(w.sub.core, message{kind: msgUnwatch, read: &w.sub})
}

// watchIdle is the owner's part. It tells at once of partitions that have moved on since they were read.
func (b *readTable) watchIdle(c *Core, s *readSub) {
	moved := make([]int, 0, watchSize)
	for i := range s.reads {
		r := &s.reads[i]
		part := c.topics.look(&r.part, r.tp)
		if part != nil && part.endsAt(r.offset) && replication.Fence(r.epoch, part.epoch) == protocol.None {
			b.watch(s, i, part)
		} else {
			moved = append(moved, i)
		}
	}
	for _, i := range moved { // last: it may end the watch
		watcher{s, i}.wake(c)
	}
}

// endsAt says that a reader at an offset has all, at either isolation level, until readTable.wake or grown is
// called. A follower stops serving without that.
func (p *partition) endsAt(offset int64) bool {
	m := p.Log.Marks()
	return m.High == offset && m.LastStable == offset && !p.frozen && p.fault() == protocol.None
}
