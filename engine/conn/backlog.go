package conn

import (
	"millrace/internal/clock"
	"millrace/internal/queue"
)

// Producers are not read while storage is behind. If all were when it has room again, each would bring what it has in
// flight into memory, and the quickest would pass the others each time. So those that send much queue, and are called
// in order, for one frame each, hardly faster than a core receives: storage is behind again before many are (I13).

const (
	// HeavyFrom is from how many bytes at a time a producer queues. Lighter ones go on whenever storage has room,
	// and for lightReads receives each time that it is behind. With more they could keep it so, and the queue waiting.
	HeavyFrom  = 4 << 10
	lightReads = 256
	// callRate is the bytes a nanosecond that are called for; callMost is how many at a time, and what a frame counts
	// with at most: its length is only its client's word.
	callRate, callMost = 4, 4 << 20
	// swollenFrom is how much memory large frames hold when producers queue though storage has room, as in a first
	// rush, and give their empty buffers up meanwhile. The pool keeps as much for those who are called.
	swollenFrom = 64 << 20
)

// backlog is that queue.
type backlog struct {
	line  queue.Queue[Ref]
	paid  clock.Instant // when what was called for has come, at callRate
	look  clock.Instant // when to look at it again
	light int           // of lightReads
}

// weight is how many bytes a producer is likely to bring when it is read.
func (in *input) weight() int { return max(in.need, in.frame, in.last) }

// waitsForStorage pauses a producer, if it is not to be read now.
func (s *Set) waitsForStorage(cn *Conn, behind bool) bool {
	in, swollen := &cn.in, s.large.held > swollenFrom
	switch {
	case !behind && !swollen && s.backlog.line.Len() == 0, in.called:
		return false
	case in.weight() < HeavyFrom:
		if behind && s.backlog.light == lightReads {
			s.pause(cn, PauseStorage)
			return true
		}
		if behind {
			s.backlog.light++
		}
		return false
	}
	if b := in.buf; swollen && in.wr == in.rd && b != nil && b.Mark == markLarge {
		s.dropInput(cn)
	}
	s.pause(cn, PauseBacklog)
	s.backlog.line.Push(cn.ref())
	return true
}

// call has the next ones of the queue served.
func (b *backlog) call(s *Set, behind bool) {
	b.look, b.paid = s.now+retryPause, max(b.paid, s.now-callMost/callRate)
	if !behind {
		b.light = 0
	}
	for !behind && b.line.Len() > 0 && b.paid < s.now {
		if cn := s.Find(b.line.Pop()); cn != nil {
			b.paid += clock.Instant(min(cn.in.weight(), callMost) / callRate)
			cn.in.called = true
			s.resume(cn, PauseBacklog)
			s.serveSoon(cn)
		}
	}
	keep := int64(0)
	if b.line.Len() > 0 {
		keep = swollenFrom
	}
	s.core.Pool.Keep(keep)
}

// wakes is when call may have something to do.
func (b *backlog) wakes() clock.Instant {
	if b.line.Len() == 0 {
		return clock.Never
	}
	return b.look
}
