package conn

import (
	"millrace/internal/arena"
	"millrace/internal/clock"
)

// What connections may take of a core's memory (the rest of the rule is in engine/memory.go).
// No part may take all of it. Requests that wait for storage hold their bytes, so storage
// must find room beside the largest heap of them; and on another core, too, whose requests
// may wait for this one.
const (
	// Of inputParts of the budget, receive buffers of large frames take largeParts, those of
	// all others smallParts: neither can take the other's.
	inputParts = 32
	smallParts = 4
	largeParts = 15
	// responsePart: 1/4 is for responses that are not yet sent, without the records in them; the
	// last half of it for those up to smallResponse.
	responsePart  = 4
	smallResponse = 64 << 10
	// copiedPart: 1/8 as much is for the copies that handlers have of requests, on the heap; as much again for
	// the requests that are deferred.
	copiedPart = 8
)

// markLarge is the Mark of receive buffers that count as large frames'.
const markLarge = 1

// stalledAfter is how long a connection may neither read its responses nor finish its
// request while memory is short; then it is closed.
const stalledAfter = clock.Instant(10_000_000_000)

// FrameMax is the largest frame that is taken: socket.request.max.bytes, as far as memory
// goes; a connection's first buffer must find room beside it.
func (s *Set) FrameMax() int64 { return min(s.core.RequestMax, s.core.Pool.Budget()/16*7) }

// Tight says whether connections wait for memory, or responses hold half of what large ones may
// have.
func (s *Set) Tight() bool {
	return len(s.waiting)+s.deferred.count() > 0 || s.responses > s.core.Pool.Budget()/responsePart/4
}

// Buffer is memory for a response; nil when there is none: then the connection is closed.
// Clients that ask and do not read get no more than a part of the memory, and a page each.
func (s *Set) Buffer(cn *Conn, n int) *arena.Buf {
	var b *arena.Buf
	if s.withinShare(n, 0) || n <= arena.MinSize && cn.due.all() == 1 {
		b = s.takeBuffer(n)
	}
	if b == nil {
		s.noMemory(cn)
	}
	return b
}

func (s *Set) noMemory(cn *Conn) { s.dismiss(cn, "no memory for an answer", "setting", "memory.bytes") }

// withinShare says whether a response of n bytes leaves so many of the part for its like. One large response may be of
// any size, and takes nothing from the half of the small ones.
func (s *Set) withinShare(n int, left int64) bool {
	half := s.core.Pool.Budget() / responsePart / 2
	if n > smallResponse {
		return s.largeResponses == 0 || s.responses+int64(n)+left <= half
	}
	return s.responses-max(s.largeResponses-half, 0)+int64(n)+left <= 2*half
}

// spares says whether there is memory for a response of n bytes, and some left for those that cannot wait.
func (s *Set) spares(n int) bool {
	pool := s.core.Pool
	return s.withinShare(n, pool.Budget()/responsePart/4) &&
		(pool.Held()+int64(arena.SizeFor(n)) <= pool.Budget() || s.core.Yield(n))
}

// takeBuffer is memory that counts as a response's, or nil.
func (s *Set) takeBuffer(n int) *arena.Buf {
	b := s.memory(n)
	if b != nil {
		s.countResponse(b, 1)
	}
	return b
}

// freeBuffer gives that of a response back, if it has one.
func (s *Set) freeBuffer(r *response) {
	if r.buf == nil {
		return
	}
	if r.buf.Refs() == 1 {
		s.countResponse(r.buf, -1)
	}
	s.core.Pool.Release(r.buf)
	r.buf = nil
}

func (s *Set) countResponse(b *arena.Buf, sign int64) {
	bytes := sign * int64(len(b.Mem))
	if s.responses += bytes; len(b.Mem) > smallResponse {
		s.largeResponses += bytes
	}
}

// memory is pool memory; written data that is only kept for readers gives way to it.
func (s *Set) memory(n int) *arena.Buf {
	b := s.core.Pool.Get(n)
	if b == nil && s.core.Yield(n) {
		b = s.core.Pool.Get(n)
	}
	return b
}

// mayTake says whether n bytes more for what is received leave the pool's last part.
func (s *Set) mayTake(n int) bool {
	pool := s.core.Pool
	if !pool.Leaves(n) {
		s.core.Yield(arena.SizeFor(n) + pool.Last())
	}
	return pool.Leaves(n)
}

// inputMemory is memory for that.
func (s *Set) inputMemory(n int) *arena.Buf {
	if !s.mayTake(n) {
		return nil
	}
	return s.core.Pool.Get(n)
}

// roomFor is how large the buffer of a connection should be now, of whose next frame have
// bytes are here. What it needed before it gets at once; a frame beyond that grows as its
// bytes come.
func (s *Set) roomFor(cn *Conn, have int) int {
	in := &cn.in
	want := max(in.need, have+1, 4)
	if !s.large.ample(s) || s.received > s.smallShare()/2 {
		more := 2 * have
		if have >= arena.MaxSize { // from here on it grows without a copy
			more = have + max(have/4, arena.MaxSize)
		}
		return max(min(want, more), arena.MinSize)
	}
	more := 4 * have
	if have >= arena.MaxSize {
		more = 2 * have
	}
	return max(min(want, max(more, in.proven)), in.size)
}

// takeInput is a receive buffer of n bytes, or at least one that is larger than have; nil when
// those of its kind have taken their part.
func (s *Set) takeInput(cn *Conn, n, have int) *arena.Buf {
	if cn.guest.In() {
		return s.guestInput(cn, have)
	}
	size := int64(arena.SizeFor(n))
	if cn.large.listed && (have >= inputMin || !s.smallFits(n)) || n > smallFrame {
		instead := int64(0)
		if b := cn.in.buf; b != nil && b.Mark == markLarge && b.Refs() == 1 {
			instead = int64(len(b.Mem))
		}
		if s.large.grants(s, cn, size-instead) {
			b := s.inputMemory(n)
			if b != nil {
				b.Mark = markLarge
				s.large.held += int64(len(b.Mem))
			} else {
				s.large.short = true
			}
			return b
		}
		if cn.large.listed && have >= inputMin || have >= smallFrame {
			return nil
		}
		n = max(min(cn.in.need, smallFrame), inputMin, have+1)
	}
	if n = s.smallGrant(cn, n, have); n == 0 {
		return nil
	}
	b := s.inputMemory(n)
	if b != nil {
		s.received += int64(len(b.Mem))
	}
	return b
}

// growInput makes a large frame's buffer hold n bytes where it is.
func (s *Set) growInput(cn *Conn, n int) bool {
	b := cn.in.buf
	if b.Mark != markLarge || len(b.Mem) <= arena.MaxSize {
		return false
	}
	more := int64(max(arena.SizeFor(n)-len(b.Mem), 0))
	if !s.large.grants(s, cn, more) {
		return false
	}
	if !s.mayTake(int(more)) || !s.core.Pool.Grow(b, n) {
		s.large.short = true
		return false
	}
	s.large.held += more
	return true
}

// Release gives one reference to a receive buffer back.
func (s *Set) Release(b *arena.Buf) {
	if b.Refs() == 1 {
		s.discount(b)
	}
	s.core.Pool.Release(b)
}

// discount takes a receive buffer out of the books.
func (s *Set) discount(b *arena.Buf) {
	switch b.Mark {
	case markLarge:
		s.large.held -= int64(len(b.Mem))
		s.large.freed = true
	case markGuest, markGiven:
	default:
		s.received -= int64(len(b.Mem))
	}
}
