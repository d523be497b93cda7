package conn

import "millrace/internal/clock"

// idleCheck is the look at all connections that comes once in a while.
type idleCheck struct {
	armed bool
	last  clock.Instant
}

// armIdleCheck keeps one timer going while there are connections.
func (s *Set) armIdleCheck() { s.checkIdleAfter(quiet) }

func (s *Set) checkIdleAfter(pause clock.Instant) {
	if s.idle.armed || s.live == 0 {
		return
	}
	s.idle.armed = true
	s.core.After(s.now+pause, func() {
		s.idle.armed = false
		if s.checkIdle() {
			s.armIdleCheck()
			return
		}
		// Every connection has already given its memory back, and only the long idle limit is
		// left to watch.
		s.checkIdleAfter(max(clock.Instant(min(s.core.IdleMillis, 10_000))*1_000_000, quiet))
	})
}

// checkIdle takes the receive buffers of quiet connections and closes long idle ones. It says
// whether some connection may soon be quiet.
func (s *Set) checkIdle() (busy bool) {
	short, span := s.core.Short(), s.now-s.idle.last
	s.idle.last = s.now
	for _, cn := range s.slots {
		if cn.open() && s.checkConn(cn, span, short) {
			busy = true
		}
	}
	return busy
}

// partialFrame is a small frame of which idle checks have seen a part.
type partialFrame struct {
	seq   uint32        // of its response
	since clock.Instant // 0: there is none
}

// dawdles says whether a small frame has been waited for too long. A byte now and then would else keep a receive
// buffer for ever.
func (s *Set) dawdles(cn *Conn) bool {
	switch p := &cn.partial; {
	case cn.in.wr == cn.in.rd || cn.large.listed || cn.paused != 0 || s.core.StallMillis <= 0:
		p.since = 0
	case p.since == 0 || p.seq != cn.due.tail:
		*p = partialFrame{cn.due.tail, s.now}
	default:
		return s.now.Sub(p.since).Milliseconds() >= s.core.StallMillis
	}
	return false
}

func (s *Set) checkConn(cn *Conn, span clock.Instant, short bool) (busy bool) {
	in, out := &cn.in, &cn.out
	if cn.paused&pausedByUs != 0 {
		cn.lastUsed = s.now
	}
	s.checkIntake(cn)
	if cn.large.listed {
		busy = true
		if s.pace(cn, span, short || s.large.short); !cn.open() {
			return true
		}
	}
	if s.dawdles(cn) {
		s.dismiss(cn, "a request was begun and not finished",
			"received", in.wr-in.rd, "limit", s.core.StallMillis, "setting", "request.stall.ms")
		return true
	}
	if in.buf != nil && cn.throttle.until > s.now+stalledAfter { // it has sent on, and keeps memory from others
		if busy = true; short && in.wr > in.rd {
			s.dismiss(cn, "muted for a quota while memory is short", "setting", "memory.bytes")
			return true
		}
	}
	age := s.now - cn.lastUsed
	if s.core.IdleMillis > 0 && int64(age)/1_000_000 >= s.core.IdleMillis && (cn.Idle() || out.untaken()) {
		s.HangUp(cn)
		return busy
	}
	if out.untaken() && clock.Instant(out.went)*1_000_000_000 < frameRate*span {
		out.unread += min(span, quiet) // after a longer span it may have begun just now
	} else {
		out.unread = 0
	}
	if out.went = 0; age >= quiet && !out.untaken() && len(out.left) == 0 {
		s.askQueued(cn, out.pins.bytes) // else only its next response would find out that it has read
	}
	if out.untaken() || in.need > 0 && in.op == opRecv && cn.Idle() {
		busy = true
		if short && (age >= stalledAfter || out.unread >= stalledAfter) {
			s.dismiss(cn, "stalled while memory is short", "setting", "memory.bytes")
			return true
		}
	}
	if in.op != opRecv {
		return busy
	}
	if age < quiet || in.wr > in.rd {
		return true
	}
	s.cancelReceive(cn)
	return busy
}
