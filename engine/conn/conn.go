package conn

import (
	"iter"

	"millrace/engine/tlsbuf"
	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/netio"
	"millrace/protocol"
)

// phase is how far the life of a connection has come.
type phase uint8

const (
	phaseFree phase = iota
	phaseOpen
	phaseEnded   // the client sends no more; it is answered and then closed
	phaseClosing // no more reads or sends; waits for what the kernel holds (I4)
)

// Conn is one client's connection. Its slot is used again; gen tells the uses apart.
type Conn struct {
	slot, gen uint32
	fd        int32
	phase     phase
	gate      Gate
	paused    Pause
	awaited   int32 // see Set.AwaitHelpers
	ready     bool  // in Set.ready
	unsent    bool  // in Set.unsent
	called    bool  // it is the turn of its wide request, or of one with many batches
	pipelined int8  // see pipelinedFor
	session   *Session
	tls       *tlsbuf.Stream // nil: the socket carries the client's bytes as they are
	handshake *handshake     // nil once it is over
	arrival   arrival
	lastUsed  clock.Instant

	in    input
	large largeFrame
	due   responses
	out   output

	throttle   throttle
	repeatable *repeatable // or nil

	// What handlers remember of a connection.
	Failures  uint64        // those that the last Fetch was told of
	Fetched   clock.Instant // when its answer was out; 0: there was none
	Watches   any           // what its fetches have left with other cores
	ToldReset bool          // it has set offsets from outside a group, and the log says so
	View      any           // its rights, as engine/authz keeps them
	Left      any           // Set.Released has it when the connection is over

	// Of its login.
	Login    any   // the state of engine/sasl, while it is open
	frameMax int32 // behind a gate
	deadline heap.Slot
	guest    guest

	partial partialFrame
}

func (cn *Conn) open() bool { return cn.phase == phaseOpen || cn.phase == phaseEnded }

func (cn *Conn) tag(kind uint8) netio.Tag { return netio.MakeTag(kind, cn.gen, cn.slot) }

// Idle says whether no request of the connection is under way, and no answer.
func (cn *Conn) Idle() bool { return cn.due.all() == 0 }

// Requests are those that are not answered, or whose response the client may not have yet, with
// what was attached to them.
func (cn *Conn) Requests() iter.Seq2[protocol.Key, Outstanding] {
	return func(yield func(protocol.Key, Outstanding) bool) {
		for seq := cn.due.held; seq != cn.due.tail; seq++ {
			r := cn.due.at(seq)
			if !yield(r.key, Outstanding{Ready: r.state != responsePending, Task: r.task}) {
				return
			}
		}
	}
}

// Outstanding is a request whose response is not out.
type Outstanding struct {
	Ready bool
	Task  any
}

// All are the open connections.
func (s *Set) All() iter.Seq[*Conn] {
	return func(yield func(*Conn) bool) {
		for _, cn := range s.slots {
			if cn.open() && !yield(cn) {
				return
			}
		}
	}
}

// get returns the connection that a slot and its generation mean, nil when it is over.
func (s *Set) get(slot, gen uint32) *Conn {
	if int(slot) >= len(s.slots) {
		return nil
	}
	cn := s.slots[slot]
	if cn.phase == phaseFree || cn.gen != gen&0xffffff {
		return nil
	}
	return cn
}

func (s *Set) take() *Conn {
	var cn *Conn
	if n := len(s.free); n > 0 {
		cn = s.slots[s.free[n-1]]
		s.free = s.free[:n-1]
	} else {
		cn = &Conn{slot: uint32(len(s.slots))}
		s.slots = append(s.slots, cn)
	}
	s.live++
	return cn
}

// Adopt makes a socket a connection of this core. Next has it read.
func (s *Set) Adopt(n *Newcomer) {
	if s.stopping {
		s.close(n.Fd)
		s.core.Gone(n.Host, n.Listener)
		return
	}
	cn := s.take()
	ring, pieces := cn.due.ring, cn.out.pieces[:0]
	*cn = Conn{
		slot: cn.slot, gen: (cn.gen + 1) & 0xffffff, phase: phaseOpen, fd: n.Fd, lastUsed: s.now,
		session: &Session{Principal: Anonymous, Host: n.Host, Local: n.Local, Listener: n.Listener},
		in:      input{size: inputMin, piece: waitAllFrom},
		due:     responses{ring: ring}, out: output{pieces: pieces},
	}
	if s.core.Sockets.Receive > 0 {
		s.limitIntake(cn, true)
	}
	if n.Unknown {
		s.welcome(cn)
	}
	if n.Internal != nil {
		cn.session = n.Internal
	}
	s.core.Stats.Accepted++
	if n.TLS != nil {
		s.secure(cn, n.TLS)
	}
	s.serveSoon(cn)
	s.armIdleCheck()
}

// HangUp ends a connection: what is in flight comes back first, then the socket is closed
// and its memory given back.
func (s *Set) HangUp(cn *Conn) {
	if !cn.open() {
		return
	}
	cn.phase = phaseClosing
	s.large.end(s, cn)
	s.guests.remove(cn, s.now)
	s.deadlines.Remove(&cn.deadline)
	cn.Login, cn.repeatable = nil, nil
	if cn.tls != nil {
		s.closeTLS(cn)
	}
	if cn.in.op != opNone || cn.out.busy() {
		s.cut(cn)
	}
	s.reap(cn)
}

// cut ends what is in flight. Memory that waits for the client to acknowledge it would take minutes
// if that is gone: the kernel throws away what it was to send from there.
func (s *Set) cut(cn *Conn) {
	op := netio.Op{Kind: netio.OpShutdown, Fd: cn.fd, Tag: tagNobody}
	if cn.out.lent > 0 {
		op.Flags = netio.Abort
	}
	s.op(op)
}

// reap frees a closing connection once the kernel holds nothing of it (I4).
func (s *Set) reap(cn *Conn) {
	if cn.phase != phaseClosing || cn.in.op != opNone || cn.out.busy() || cn.out.pins.until != 0 {
		return
	}
	cn.due.head = cn.due.tail
	s.giveBack(cn)
	s.unqueue(cn)
	s.dropInput(cn)
	if cn.tls != nil {
		cn.tls.Release()
		cn.tls = nil
	}
	clear(cn.out.pieces)
	cn.out.pieces = cn.out.pieces[:0]
	s.muted.Remove(&cn.throttle.slot)
	if cn.Left != nil {
		s.released = append(s.released, cn.Left)
		cn.Left = nil
	}
	if cn.out.pins.bytes > 0 {
		s.linger(cn)
		return
	}
	s.release(cn)
}

// release closes the socket, and frees its slot.
func (s *Set) release(cn *Conn) {
	s.unpin(cn, cn.out.pins.bytes)
	s.endIntake(cn)
	s.close(cn.fd)
	cn.phase = phaseFree
	s.live--
	s.free = append(s.free, cn.slot)
	listener := cn.session.Listener
	if cn.session.Internal {
		listener = Uncounted
	}
	s.core.Gone(cn.session.Host, listener)
}

// close is for a socket on which nothing is in flight.
func (s *Set) close(fd int32) {
	s.op(netio.Op{Kind: netio.OpClose, Flags: netio.Idle, Fd: fd, Tag: tagNobody})
}

func (s *Set) op(op netio.Op) { *s.core.Ops = append(*s.core.Ops, op) }

// Session is who is at the other end.
func (cn *Conn) Session() *Session { return cn.session }
