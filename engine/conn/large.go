package conn

import (
	"cmp"

	"millrace/internal/arena"
	"millrace/internal/clock"
)

// A length that a client writes costs it four bytes, so nothing is reserved for it. A large
// request grows into its memory as its bytes come, and is left in the socket while memory is
// short. So that requests that each hold a part of the memory cannot wait for each other for
// ever, one always may go on, the eldest; and so that it does, it is ended when it does not
// come on.

const (
	// smallFrame bounds the frames that are received beside all larger ones, from memory that
	// those cannot take.
	smallFrame = 64 << 10
	// frameRate is the least that a larger frame must come on by, in bytes a second, after
	// Config.StallMillis in which it need not. While memory is short, its pace must be such
	// that all of it comes within framePace.
	frameRate = 16 << 10
	framePace = clock.Instant(30_000_000_000)
	// largeRetry is how long a large frame waits before it asks again for memory that nobody
	// said was free.
	largeRetry = clock.Instant(10_000_000)
	// turnMost is how much memory large frames get in one turn: others want to be served
	// between, also when hundreds come at a time.
	turnMost = 4 << 20
	// eldestStall is how long the eldest may send nothing while others wait for its memory.
	eldestStall = clock.Instant(1_000_000_000)
)

// largeFrame is a connection's place among those in the middle of one.
type largeFrame struct {
	listed       bool
	called       bool // it has waited for its next piece (wide.go)
	prev, next   *Conn
	came         int           // bytes since the last check
	spent, stall clock.Instant // time in which the frame came, and in which it did not
	held         clock.Instant // time since the last check in which it was not read, up to heldUntil
	heldUntil    clock.Instant // or when the last receive ended, if that is later
}

// largeFrames are a core's connections in the middle of a large frame, the eldest first.
type largeFrames struct {
	first, last *Conn
	most        int   // the largest frame among them; 0: to be counted anew
	held        int64 // bytes of their buffers, with those that requests still hold
	limit       int64 // what the core's budget is to be, 0: what it is
	waiting     int   // how many are paused, because memory is short or the turn has had its part
	short       bool  // of memory
	taken       int64 // in this turn
	freed       bool  // some was given back
	retry       clock.Instant
	at, tried   *Conn // in this turn: who is looked at next, and who was last
}

// begin notes that a connection is in the middle of a large frame.
func (l *largeFrames) begin(cn *Conn, now, lastCheck clock.Instant) {
	f := &cn.large
	if f.listed {
		return
	}
	*f = largeFrame{listed: true, prev: l.last, stall: lastCheck - now, spent: lastCheck - now, heldUntil: now}
	if l.last == nil {
		l.first = cn
	} else {
		l.last.large.next = cn
	}
	l.last = cn
	if l.most > 0 || l.first == cn {
		l.most = max(l.most, cn.in.need)
	}
}

// end notes that the frame is whole, or its connection over.
func (l *largeFrames) end(s *Set, cn *Conn) {
	f := &cn.large
	if !f.listed {
		return
	}
	s.resume(cn, PauseLarge)
	if l.at == cn {
		l.at = f.next
	}
	if f.prev == nil {
		l.first = f.next
	} else {
		f.prev.large.next = f.next
	}
	if f.next == nil {
		l.last = f.prev
	} else {
		f.next.large.prev = f.prev
	}
	*f = largeFrame{}
	l.most, l.freed = 0, true // somebody else is the eldest now
}

// excuse notes that a connection in the middle of a large frame has not been read until now.
func (s *Set) excuse(cn *Conn) {
	f := &cn.large
	f.held, f.heldUntil = f.held+s.now-max(f.heldUntil, s.idle.last), s.now
}

// waitForLarge leaves a connection unread until memory is free. A poll tells whether there is
// something to read: who sends nothing is not held up by us.
func (s *Set) waitForLarge(cn *Conn) {
	s.pause(cn, PauseLarge)
	s.awaitBytes(cn)
}

// largest is the size of the largest frame under way.
func (l *largeFrames) largest() int {
	if l.most == 0 {
		for cn := l.first; cn != nil; cn = cn.large.next {
			l.most = max(l.most, cn.in.need)
		}
	}
	return l.most
}

// grants says whether a connection may take so many bytes more for large frames, now.
func (l *largeFrames) grants(s *Set, cn *Conn, more int64) bool {
	if cn.large.listed && l.taken > turnMost {
		l.freed = true // for the next turn
		return false
	}
	if !l.fits(s, cn, more) {
		l.short = l.short || cn.large.listed
		return false
	}
	l.taken += more
	return true
}

// Shrink says that the core's budget is to be no more than limit, and returns the least that it can be now. Frames
// under way and requests that wait for storage cannot give their memory back before they are served. So the eldest
// keeps its room, and all others go by the limit.
func (s *Set) Shrink(limit int64) (least int64) {
	l := &s.large
	l.limit = limit
	needs := l.held
	if l.first != nil {
		needs += int64(arena.SizeFor(l.largest()))
	}
	return max(limit, min((needs+largeParts-1)/largeParts*inputParts, s.core.Pool.Budget()))
}

// largeShare is what large frames may take of a budget.
func largeShare(budget int64) int64 { return budget / inputParts * largeParts }

// share is that of the budget as it is to be.
func (l *largeFrames) share(s *Set) int64 { return largeShare(cmp.Or(l.limit, s.core.Pool.Budget())) }

// fits: the eldest may have all that there is for large frames; the others leave room for
// the largest. Who is in the middle of none may have what is ample.
func (l *largeFrames) fits(s *Set, cn *Conn, more int64) bool {
	most := l.share(s)
	switch {
	case !cn.large.listed:
		return l.held+more <= most/2
	case cn == l.first:
		return l.held+more <= largeShare(s.core.Pool.Budget())
	}
	eldest := int64(0)
	if b := l.first.in.buf; b != nil && b.Mark == markLarge {
		eldest = int64(len(b.Mem))
	}
	return l.held+more <= most && l.held-eldest+more+int64(arena.SizeFor(l.largest())) <= most
}

// ample says whether large frames have taken little of their share: then connections keep
// their buffers, and get at once what they needed before.
func (l *largeFrames) ample(s *Set) bool {
	return !l.short && l.held <= l.share(s)/2
}

// resume begins a turn's look at those that wait, in their order, as far as memory goes.
func (l *largeFrames) resume(s *Set) {
	l.taken, l.at, l.tried = 0, nil, nil
	if l.waiting == 0 {
		l.short = false
	} else if l.freed || s.now >= l.retry {
		s.recall()
		l.freed, l.retry, l.short = false, s.now+largeRetry, false
		l.at = l.first
	}
}

// goOn is the next that may go on, nil when there is none, or when the last one found no memory.
func (l *largeFrames) goOn(s *Set) *Conn {
	if l.tried != nil && l.tried.paused&PauseLarge != 0 {
		l.at = nil
	}
	l.tried = nil
	for cn := l.at; cn != nil; cn = l.at {
		l.at = cn.large.next
		if cn.paused&PauseLarge != 0 && cn.in.op == opNone {
			s.resume(cn, PauseLarge)
			l.tried = cn
			return cn
		}
	}
	return nil
}

// wakes is when resume has something to do.
func (l *largeFrames) wakes(now clock.Instant) clock.Instant {
	switch {
	case l.waiting == 0:
		return clock.Never
	case l.freed:
		return now
	}
	return l.retry
}

// pace ends a connection in the middle of a large frame that does not come on. Time in which
// it is held up by us does not count. It is called at each idle check, after span.
func (s *Set) pace(cn *Conn, span clock.Instant, short bool) {
	f, have := &cn.large, cn.in.wr-cn.in.rd
	came, span := f.came, span-f.held
	f.came, f.held = 0, 0
	if s.core.StallMillis <= 0 {
		return
	}
	limit := clock.Instant(s.core.StallMillis) * 1_000_000
	if cn.in.op != opNone {
		const second = 1_000_000_000
		f.spent += span
		f.stall = max(f.stall+span-clock.Instant(came)*second/frameRate, 0)
	}
	patience := stalledAfter
	if cn == s.large.first && s.large.short {
		patience = eldestStall
	}
	// As integers the product overflows from 293 MiB on.
	slowest := stalledAfter + clock.Instant(float64(framePace)*float64(have)/float64(cn.in.need))
	switch {
	case f.stall > limit:
		s.dismiss(cn, "a large request does not come on",
			"size", cn.in.need-4, "received", have, "limit", s.core.StallMillis, "setting", "request.stall.ms")
	case short && (f.stall >= patience || f.spent > slowest):
		s.dismiss(cn, "a large request comes too slowly while memory is short",
			"size", cn.in.need-4, "received", have, "limit", s.core.MemoryBytes, "setting", "memory.bytes")
	}
}
