package conn

import (
	"time"

	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/internal/queue"
	"millrace/protocol"
)

// A request of the cold APIs may name a hundred thousand things, and its handler then has the core for tenths of a
// second. Wide requests therefore take turns: whatever their number, others wait for one of them at a time, and keep
// most of the core. Those of honest clients are short work, and hardly notice.
//
// To receive one is work, too: a megabyte takes milliseconds in fresh memory and through TLS. So what is missing of
// large ones comes a piece at a time, and for all of them together at a pace (docs/decisions/0059-wide-receives.md).

const (
	// wideFrame is the size from which a request may be many milliseconds of work.
	wideFrame = 8 << 10
	// wideBytes of them are begun in a turn, and the one that exceeds that.
	wideBytes = 128 << 10
	// After a turn that took longTurn with them, they rest for restTimes its length, but restMost at most.
	longTurn  = 10 * time.Millisecond
	restTimes = 3
	restMost  = time.Second
	// wasteRest follows one that cannot be read.
	wasteRest = 100 * time.Millisecond
	// parkedMax is how many bytes of them wait in memory before others are left in their sockets.
	parkedMax = 16 << 20
	// wideDelay for each byte is added to its arrival: small ones go first, and none waits for ever.
	wideDelay = 16 * time.Microsecond
	// widePace is the time for each byte that is received of large ones: 100 MB/s. After a pause they may run ahead of
	// that by wideAhead.
	widePace  = 10 * time.Nanosecond
	wideAhead = 4 * wideBytes * widePace
)

// wideFrames are the wide requests of a core.
type wideFrames struct {
	waiting   heap.Heap[wideFrameOf]
	parked    int           // their bytes
	begun     int           // bytes, in this turn
	turn      clock.Instant // when the last turn began that had to do with them; 0: it is accounted for
	restUntil clock.Instant

	unread queue.Queue[Ref] // in the middle of a large one; they wait to be read on
	readAt clock.Instant    // when the first of them is
}

type wideFrameOf struct {
	to   Ref
	size int
}

func (s *Set) isWide(key protocol.Key, size int) bool {
	return size >= wideFrame && !s.rule(key).Overlaps
}

// defers says whether the whole frame that is next on a connection has to wait for its turn.
func (w *wideFrames) defers(s *Set, cn *Conn, size int) bool {
	switch {
	case cn.called:
		cn.called = false
	case w.waiting.Len() > 0 || !w.open(s.now):
		w.waiting.Push(s.now.Add(time.Duration(size)*wideDelay), wideFrameOf{cn.ref(), size}, nil)
		w.parked += size
		s.pause(cn, PauseWide)
		return true
	default:
		w.begun += size
	}
	w.turn = s.now
	return false
}

// inWide says whether a connection is in the middle of a large frame that is wide.
func (s *Set) inWide(cn *Conn) bool {
	if !cn.large.listed {
		return false
	}
	b := cn.in.bytes()
	return len(b) >= 4+minFrame && s.isWide(keyOf(b), cn.in.need)
}

// defersRead says whether such a connection has to wait for its next piece.
func (w *wideFrames) defersRead(s *Set, cn *Conn) bool {
	cn.in.piece = min(cn.in.piece, wideBytes)
	if cn.large.called || w.unread.Len() == 0 && s.now >= w.readAt {
		cn.large.called = false
		return false
	}
	w.unread.Push(cn.ref())
	s.pause(cn, PauseWide)
	return true
}

// received accounts for a piece when it has come, so that who sends slowly holds nobody up.
func (w *wideFrames) received(now clock.Instant, bytes int) {
	w.readAt = max(w.readAt, now.Add(-wideAhead)).Add(time.Duration(bytes) * widePace)
}

func (w *wideFrames) open(now clock.Instant) bool { return w.begun < wideBytes && now >= w.restUntil }

// handed begins a turn; the last one has ended at that time.
func (w *wideFrames) handed(s *Set, at clock.Instant) {
	if took := at.Sub(w.turn); w.turn != 0 && took >= longTurn {
		w.restUntil = max(w.restUntil, at.Add(min(restTimes*took, restMost)))
	}
	// An answer can be as much work as its request. But no rest is made longer: it might never end.
	if w.turn, w.begun = 0, 0; s.copied >= wideFrame && w.open(s.now) {
		w.turn = s.now
	}
}

// resume calls those whose turn it is.
func (w *wideFrames) resume(s *Set) {
	if w.unread.Len() > 0 && s.now >= w.readAt {
		if cn := s.Find(w.unread.Pop()); cn != nil {
			cn.large.called = true
			s.resume(cn, PauseWide)
			s.serveSoon(cn)
		}
	}
	for w.waiting.Len() > 0 && w.open(s.now) {
		f := w.waiting.Pop()
		w.parked -= f.size
		if cn := s.Find(f.to); cn != nil {
			w.begun += f.size
			cn.called = true
			s.resume(cn, PauseWide)
			s.serveSoon(cn)
		}
	}
}

func (w *wideFrames) wakes(now clock.Instant) clock.Instant {
	next := clock.Never
	if w.waiting.Len() > 0 {
		next = w.restUntil
	}
	if w.unread.Len() > 0 {
		next = min(next, w.readAt)
	}
	return max(now, next)
}
