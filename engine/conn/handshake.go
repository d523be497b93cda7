package conn

import (
	"millrace/engine/tlsbuf"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/queue"
	"millrace/internal/tlsio/stage"
	"millrace/netio"
)

// A handshake is a few steps on a helper. It has a place there only while it computes: between two steps it waits for
// its client with a poll, and holds no buffer. How many there may be, and for how long, is the same rule as for all
// guests.

const (
	// maxSteps of a core are with the helpers at a time: enough to keep them busy, and logins get in between.
	maxSteps = 16
	// alertLinger is how long a client has to read why it was refused. A socket that is closed with bytes unread is
	// reset, and the client would report that instead.
	alertLinger = clock.Instant(250_000_000)
	// Parsed, a byte of a handshake can take heapPerByte: a hello may be a list of one-letter names. What a client
	// sends beyond usualBytes is charged so to the memory of guests.
	usualBytes, heapPerByte = 3 << 10, 16
)

type handshakeState uint8

const (
	handshakePolls handshakeState = iota // what it does next
	handshakeReceives
	handshakeQueued
	handshakeRuns
	handshakeFailed
)

type handshake struct {
	tls   stage.Handshake
	state handshakeState
	bytes int // received
}

// handshakes are those that want a step. Those that have begun come first, so that a flood wastes no work.
type handshakes struct {
	begun, fresh, suspect queue.Queue[Ref]
	running               int
	resting               bool // no suspect's begins
}

func (s *Set) secure(cn *Conn, a stage.Acceptor) {
	cn.tls, cn.handshake = tlsbuf.New(&s.sealed), &handshake{tls: a.Accept()}
}

// readHandshake is Read until the handshake is over.
func (s *Set) readHandshake(cn *Conn) {
	switch h := cn.handshake; {
	case cn.tls.Pending() && cn.tls.Feed(h.tls):
		waiting := &s.handshakes.fresh
		if cn.guest.shaken {
			waiting = &s.handshakes.begun
		} else if s.Suspect(cn) {
			waiting = &s.handshakes.suspect
		}
		h.state = handshakeQueued
		waiting.Push(cn.ref())
		s.startSteps()
	case h.state == handshakePolls:
		h.state = handshakeReceives
		s.poll(cn)
	case h.state == handshakeReceives:
		mem := cn.tls.Room(0, arena.MinSize)
		if mem == nil {
			s.pause(cn, PauseMemory)
			return
		}
		h.state, cn.in.op = handshakePolls, opRecv
		s.op(netio.Op{Kind: netio.OpRecv, Fd: cn.fd, Tag: cn.tag(TagRecv), Mem: mem})
	}
}

// chargeHandshake notes n received bytes.
func (s *Set) chargeHandshake(cn *Conn, n int) {
	cn.handshake.bytes += n
	s.guests.hold(cn, int64(max(cn.handshake.bytes-usualBytes, 0))*heapPerByte)
}

func (s *Set) startSteps() {
	all := &s.handshakes
	for _, waiting := range []*queue.Queue[Ref]{&all.begun, &all.fresh} {
		for all.running < maxSteps && waiting.Len() > 0 {
			s.step(waiting.Pop())
		}
	}
	for all.running < maxSteps && all.suspect.Len() > 0 && !all.resting {
		if all.resting = s.step(all.suspect.Pop()); all.resting {
			s.core.After(s.now.Add(suspectGap), func() {
				all.resting = false
				s.startSteps()
			})
		}
	}
}

// step gives a handshake to a helper, if its connection is still there.
func (s *Set) step(to Ref) bool {
	cn := s.Find(to)
	if cn == nil {
		return false
	}
	h := cn.handshake
	h.state, cn.guest.shaken = handshakeRuns, true
	s.handshakes.running++
	s.core.WorkCrypto(func() any { return h.tls.Step() }, func(v any) {
		s.handshakes.running--
		s.stepped(s.Find(to), h, v.(stage.Flight))
		s.startSteps()
	})
	return true
}

// stepped takes the result of a step; cn is nil if the connection has ended meanwhile.
func (s *Set) stepped(cn *Conn, h *handshake, f stage.Flight) {
	switch {
	case cn == nil:
		if f.Records == nil && f.Err == nil {
			s.abort(h)
		}
		return
	case f.Err != nil:
		h.state = handshakeFailed
		s.later(cn, alertLinger, func() { s.HangUp(cn) })
		s.core.Secured(cn, f)
	case f.Records != nil:
		cn.handshake = nil
		s.guests.hold(cn, 0)
		cn.tls.Establish(f.Records)
		s.core.Secured(cn, f)
	default:
		h.state = handshakePolls
	}
	cn.tls.Queue(f.Out)
	s.sendSoon(cn)
	s.serveSoon(cn)
}

// abandon ends the handshake of a connection that is closed. One that runs is left to stepped.
func (s *Set) abandon(cn *Conn) {
	if h := cn.handshake; cn.guest.shaken && h.state < handshakeRuns {
		s.abort(h)
	}
	cn.handshake = nil
}

func (s *Set) abort(h *handshake) {
	s.core.WorkCrypto(func() any { h.tls.Abort(); return nil }, func(any) {})
}
