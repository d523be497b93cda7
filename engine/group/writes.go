package group

import (
	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/protocol"
)

// writes is how a group is stored whose rules are apart, as those of consumer groups and of a Kind.
//
// What a request changes holds at once. While that is on its way to the disk the next requests wait,
// and all of them go in one batch then: a batch that is not stored is undone, and nothing was built
// upon it. So a group takes one write at a time, however many members it has.
type writes struct {
	g       *group
	rules   turning
	open    bool                  // a turn is under way: requests are served
	records []Record              // of the turn
	size    int                   // of these
	cuts    []int                 // where a batch of them may end, when they are too many for one
	done    []func(protocol.Code) // of the turn's requests
	flying  bool                  // a batch is on its way
	waiting []deferred            // requests, to be served from the beginning
	raised  int64                 // when its epoch last was, in milliseconds since 1970; 0: not here
}

// rebalance notes a new epoch of the group.
func (s *writes) rebalance() {
	s.g.rebalances++
	s.g.c.rebalances++
	s.raised = s.g.c.now.Wall
}

// turning is what the rules have to do with turns.
type turning interface {
	begin()
	// end hands out what helpers are to do, and how the turn is undone from a record on. whole: its
	// records go in one batch.
	end() (undo func(from int), whole bool)
	// decided comes when a turn is stored, or undone, before its requests are answered.
	decided(code protocol.Code)
	last() bool // nothing more fits into the turn
}

// deferred is a request that waits for the batch under way.
type deferred struct{ serve func() }

// wait keeps a request until the batch under way is decided, if there is one. again serves it from
// the beginning: the group may be another one then. It must not read what the call read.
func (s *writes) wait(again func() func()) bool {
	if s.flying {
		s.waiting = append(s.waiting, deferred{again()})
	}
	return s.flying
}

// settled ends the turn that serves those who waited, for one that does not fit into it: the group
// itself is to go. It says whether nothing is on its way.
func (s *writes) settled() bool {
	if s.open {
		s.store()
	}
	return !s.flying
}

// turn begins a turn if there is none. It says whether it is to be stored with the request.
func (s *writes) turn() (alone bool) {
	if s.open {
		return false
	}
	s.open = true
	s.rules.begin()
	return true
}

func (s *writes) add(r Record) {
	s.records = append(s.records, r)
	s.size += recordSize(&r)
}

// cut says that a batch may end here.
func (s *writes) cut() {
	if len(s.records) > 0 {
		s.cuts = append(s.cuts, len(s.records))
	}
}

// work lets a helper compute something. then takes it, if the group is still there, and when nothing is
// on its way.
func (s *writes) work(run func() any, then func(v any)) {
	c := s.g.c
	var take func(v any)
	take = func(v any) {
		if s.g.dead || s.wait(func() func() { return func() { take(v) } }) {
			return
		}
		then(v)
	}
	c.out.Works = append(c.out.Works, coord.Work{Run: run, Then: func(now clock.Now, v any, out *Effects) {
		c.begin(now, out)
		take(v)
	}})
}

// store sends what the turn changed.
func (s *writes) store() {
	b := &bundle{records: s.records, cuts: s.cuts, done: s.done}
	s.open, s.done, s.records, s.cuts, s.size = false, nil, nil, nil, 0
	b.undo, b.whole = s.rules.end()
	if len(b.records) == 0 {
		b.finish(protocol.None)
		return
	}
	s.flying = true
	s.send(b)
}

// bundle is what a turn wrote, on its way.
type bundle struct {
	records []Record
	sent    int
	cuts    []int
	undo    func(from int)
	done    []func(protocol.Code)
	whole   bool // all of it or nothing
}

func (b *bundle) finish(code protocol.Code) {
	for _, done := range b.done {
		done(code)
	}
}

// next is how far the next batch goes.
func (b *bundle) next(limit int) int {
	end := b.sent + chunk(b.records[b.sent:], limit)
	if end == len(b.records) || b.whole {
		return len(b.records)
	}
	best := len(b.records) // it does not fit, and the log says so
	for _, cut := range b.cuts {
		if cut > b.sent && (cut <= end || best == len(b.records)) {
			best = cut
		}
	}
	return best
}

// send appends a batch, and the next one when it is durable.
func (s *writes) send(b *bundle) {
	from, to := b.sent, b.next(min(s.g.c.o.BatchMax(), pieceMax))
	s.g.c.append(s.g.home, b.records[from:to], func(code protocol.Code) {
		b.sent = to
		if code == protocol.None && to < len(b.records) && !s.g.dead {
			s.send(b)
			return
		}
		s.stored(b, from, code)
	})
}

// stored ends a turn: what was not stored is undone, and those who waited are served.
func (s *writes) stored(b *bundle, from int, code protocol.Code) {
	s.flying = false
	if code != protocol.None && !s.g.dead {
		b.undo(from)
	}
	s.rules.decided(code)
	b.finish(code)
	s.resume()
}

// resume serves what has waited, in one turn as long as it fits a batch.
func (s *writes) resume() {
	for len(s.waiting) > 0 && !s.flying {
		next := s.waiting[0]
		s.waiting = s.waiting[1:]
		if !s.g.dead {
			s.turn()
		}
		next.serve()
		if s.open && (len(s.waiting) == 0 || s.size >= pieceMax/2 || s.rules.last()) {
			s.store()
		}
	}
}
