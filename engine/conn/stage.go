package conn

import (
	"io"

	"millrace/engine/tlsbuf"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/tlsio/stage"
	"millrace/netio"
)

// On a TLS listener the bytes of a connection pass a stage between its socket and its frames. Plaintext has none:
// requests are parsed where they were received, and records are sent from where they lie.

// sealRetry is how soon a connection that found no memory to encrypt into tries again.
const sealRetry = clock.Instant(2_000_000)

// Long responses are encrypted one after the other, in few and large sends, each of which wakes its client once.
const (
	// sealAtOnce is up to where a response is not long.
	sealAtOnce = 64 << 10
	// sealEach is a turn's share for each that waits: as much as a producer may bring, or consumers would fall behind.
	sealEach = tlsbuf.MaxReceive
)

// readSealed stands in for a receive into op.Mem: it decrypts into that what has come, or else receives more.
func (s *Set) readSealed(cn *Conn, op netio.Op) {
	in := &cn.in
	if cn.tls.Pending() && s.open(cn, op.Mem) {
		s.serveSoon(cn)
		return
	}
	most := tlsbuf.MaxReceive
	if cn.session.Principal == "" {
		most = arena.MinSize
	}
	// So much is sure to come, whatever the record layer has of an unfinished record.
	sure := min(in.need-(in.wr-in.rd)-stage.MaxRecord, in.piece)
	if op.Mem = cn.tls.Room(sure, most); op.Mem == nil {
		s.pause(cn, PauseMemory)
		return
	}
	if op.Flags &^= netio.WaitAll; sure >= waitAllFrom {
		op.Mem, op.Flags = op.Mem[:min(sure, len(op.Mem))], netio.WaitAll
	}
	in.op = opRecv
	s.op(op)
}

// open decrypts, and says whether anything has come of it.
func (s *Set) open(cn *Conn, dst []byte) bool {
	n, err := cn.tls.Open(dst)
	cn.in.filled(n)
	switch {
	case err == io.EOF:
		cn.phase = phaseEnded
	case err != nil:
		s.badFrame(cn, "a TLS record cannot be read", "error", err.Error())
	case cn.tls.Unsent():
		s.sendSoon(cn)
	}
	return n > 0 || err != nil
}

// Sealed says whether what is sent is encrypted. The connection may be nil.
func (cn *Conn) Sealed() bool { return cn != nil && cn.tls != nil }

// sendSealed sends what the stage has, and a beginning of the responses that are lined up: long ones in their turn.
func (s *Set) sendSealed(cn *Conn) {
	switch out := &cn.out; {
	case len(out.left) == 0 && !cn.tls.Unsent(), out.inLine:
	case cn.tls.Resumes(), cn.tls.Seen(), !longer(out.left, sealAtOnce):
		s.seal(cn)
	default:
		out.inLine = true
		s.toSeal.Push(cn.ref())
	}
}

// longer says whether the pieces have more than so many bytes.
func longer(pieces []netio.Vec, than uint64) bool {
	for _, p := range pieces {
		if p.Len > than {
			return true
		}
		than -= p.Len
	}
	return false
}

// sealInTurn encrypts a turn's share of the long responses (I8).
func (s *Set) sealInTurn() {
	for share := sealEach * s.toSeal.Len(); share > 0 && s.toSeal.Len() > 0; {
		if cn := s.Find(s.toSeal.Pop()); cn != nil {
			cn.out.inLine = false
			share -= s.seal(cn)
		}
	}
}

// seal starts a send, or what has to come before, and says of how many bytes.
func (s *Set) seal(cn *Conn) int {
	if cn.out.mapped {
		if front, bytes := cn.tls.Unseen(cn.out.left); front != nil {
			s.populate(cn, front)
			return bytes
		}
	}
	wire, err := cn.tls.Seal(cn.out.left)
	switch {
	case err != nil:
		s.dismiss(cn, err.Error())
	case wire == nil:
		s.hold(cn, sealRetry)
	default:
		s.sendWire(cn, wire)
	}
	return len(wire)
}

func (s *Set) sendWire(cn *Conn, wire []byte) {
	cn.out.sending = true
	s.op(netio.Op{Kind: netio.OpSend, Flags: cn.tls.Flags(), Fd: cn.fd, Tag: cn.tag(TagSend), Mem: wire})
}

// later runs fn after a pause, unless the connection is over by then.
func (s *Set) later(cn *Conn, pause clock.Instant, fn func()) {
	to := cn.ref()
	s.core.After(s.now+pause, func() {
		if s.Find(to) != nil {
			fn()
		}
	})
}

// closeTLS comes before the shutdown. Nobody waits for close_notify: it goes out if the socket has room for it.
func (s *Set) closeTLS(cn *Conn) {
	switch {
	case cn.handshake != nil:
		s.abandon(cn)
	case !cn.out.sending: // one at a time: the end of either would pass for that of both (I4)
		if wire := cn.tls.Last(); wire != nil {
			s.sendWire(cn, wire)
		}
	}
}
