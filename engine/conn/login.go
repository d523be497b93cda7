package conn

import (
	"encoding/binary"

	"millrace/internal/clock"
	"millrace/protocol"
)

// Gate is what a connection may send next, as far as its login is concerned.
type Gate uint8

// The gates. Any but the first takes one small frame at a time.
const (
	gateOpen     Gate = iota
	gateGreeting      // requests whose Rule is Early
	GateTokens        // the same, large enough for a SASL token
	GateRaw           // tokens without a header, as after version 0 of SaslHandshake
	gateExpired       // SaslHandshake, to log in again (KIP-368)
	gateClosing       // nothing: it is closed when its responses are out
)

const (
	greetingMax = 8 << 10
	// TokenFrameMax bounds sasl.server.max.receive.size: only Kerberos has larger tokens.
	TokenFrameMax = 32<<10 - 4
)

// Expect says that a login has come a step further, and what follows, in frames of up to frameMax bytes.
func (s *Set) Expect(cn *Conn, g Gate, frameMax int32) {
	if cn.guest.In() {
		s.guests.list.Renew(cn, &cn.guest.Elem)
	} else {
		s.deadlineAt(cn, s.now.Add(s.core.LoginTimeout))
	}
	cn.gate, cn.frameMax = g, min(frameMax, TokenFrameMax)
}

// Authenticated gives an open connection its principal, and has all of its requests served.
func (s *Set) Authenticated(cn *Conn, principal, mechanism string) {
	known := *cn.session
	known.Principal, known.Mechanism = principal, mechanism
	cn.session, cn.gate = &known, gateOpen
	s.deadlines.Remove(&cn.deadline)
	s.guests.remove(cn, s.now)
	if b := cn.in.buf; b != nil && b.Mark == markGuest {
		b.Mark = 0
		s.received += int64(len(b.Mem))
	}
}

// ExpireAt sets the end of an authenticated session.
func (s *Set) ExpireAt(cn *Conn, at clock.Instant) { s.deadlineAt(cn, at) }

// Expired says whether the session has ended, and the client has not begun to log in again.
func (cn *Conn) Expired() bool { return cn.gate == gateExpired }

// Reject serves no further request, and closes the connection when the response is out that it will get at an instant.
func (s *Set) Reject(cn *Conn, answerAt clock.Instant) {
	cn.gate = gateClosing
	s.deadlineAt(cn, answerAt.Add(s.core.LoginTimeout))
}

func (s *Set) deadlineAt(cn *Conn, at clock.Instant) {
	s.deadlines.Remove(&cn.deadline)
	s.deadlines.Push(at, cn, &cn.deadline)
}

// overdue deals with a connection whose deadline has come. An expired one is kept for a while, since clients log in
// again only when they have something to ask.
func (s *Set) overdue(cn *Conn) {
	switch {
	case cn.gate == gateOpen || cn.Expired() && cn.heldUp():
		cn.gate, cn.frameMax = gateExpired, greetingMax
		s.deadlineAt(cn, s.now.Add(s.core.LoginTimeout))
		s.serveSoon(cn)
	case cn.Expired():
		s.core.Stats.Logins.Expired++
		s.HangUp(cn)
	default:
		s.core.Stats.Logins.TimedOut++
		s.dismiss(cn, "not authenticated in time",
			"limit", s.core.LoginTimeout.Milliseconds(), "setting", "connections.max.unauthenticated.ms")
	}
}

// heldUp says whether a client cannot log in again because it waits for us, for replicas, or for its group.
func (cn *Conn) heldUp() bool {
	for key, rq := range cn.Requests() {
		if !rq.Ready && (key == protocol.Produce || key == protocol.JoinGroup || key == protocol.SyncGroup) {
			return true
		}
	}
	return cn.paused&pausedByUs != 0
}

// takeGated is TakeFrame behind a gate.
func (s *Set) takeGated(cn *Conn) *Frame {
	in, b := &cn.in, cn.in.bytes()
	s.large.end(s, cn)
	in.need = 0
	switch {
	case cn.gate == gateClosing && cn.Idle():
		s.HangUp(cn)
		return nil
	case len(b) < 4:
		return nil
	case cn.gate == gateClosing || cn.due.count() > 0: // the response may change the gate
		s.pause(cn, PauseOrder)
		return nil
	}
	size := int64(int32(binary.BigEndian.Uint32(b)))
	if !s.passes(cn, b, size) {
		return nil
	}
	if int64(len(b)) < 4+size {
		in.need = int(4 + size)
		return nil
	}
	in.rd += int(4 + size)
	if b = b[4 : 4+size : 4+size]; cn.gate != GateRaw {
		return s.admit(cn, b)
	}
	s.frame = Frame{Body: b, Conn: cn, To: cn.reserve(protocol.SaslAuthenticate, s.now), Session: cn.session}
	s.frame.Key = protocol.SaslAuthenticate
	s.promised++
	cn.due.exclusive++
	return &s.frame
}

// passes holds the beginning of a frame against the gate, and closes the connection if it does not fit.
func (s *Set) passes(cn *Conn, b []byte, size int64) bool {
	key, large := protocol.SaslHandshake, size > int64(cn.frameMax)
	if len(b) >= 6 && cn.gate != GateRaw {
		key = protocol.Key(binary.BigEndian.Uint16(b[4:]))
	}
	switch {
	case size < 0 || size < minFrame && cn.gate != GateRaw || size > s.FrameMax():
		s.badSize(cn, b, size)
	case cn.Expired() && (large || key != protocol.SaslHandshake):
		s.core.Stats.Logins.Expired++
		s.dismiss(cn, "a request after the session has expired", "principal", cn.session.Principal)
	case !s.rule(key).Early:
		s.badFrame(cn, "a request before the client has logged in: this listener wants SASL", "api", key.String())
	case large:
		s.badFrame(cn, "a request is too large for a login", "size", size, "limit", cn.frameMax)
	}
	return cn.open()
}
