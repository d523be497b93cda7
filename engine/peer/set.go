package peer

import (
	"slices"
	"syscall"
	"time"

	"millrace/engine/tlsbuf"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/netio"
	"millrace/protocol"
	"millrace/raftmeta"
)

// Options are what links need of their core.
type Options struct {
	Core    int32
	Pool    *arena.Pool
	Yield   func(n int) bool // makes room in Pool
	Ops     *[]netio.Op
	Tag     uint8 // the kind of their tags
	Silence time.Duration
	// Dial connects; then runs in a later turn, with Fd −1 if that failed.
	Dial func(to protocol.NodeID, r raftmeta.Route, then func(raftmeta.Socket))
	Warn func(node protocol.NodeID, why string)
}

// Set is the links of one core.
type Set struct {
	o       Options
	now     clock.Instant
	links   []*Link // by slot; nil where one is free
	due     []*Link // have something to send
	held    []*Link // have something that was not taken, or lack memory
	spare   []*Link
	large   int     // bytes of large receive buffers
	turns   []*Link // wait for one
	check   clock.Instant
	stopped bool
	sealed  tlsbuf.Buffers

	Sent, Received uint64 // bytes
}

// Generations of tags.
const (
	opRecv = iota
	opSend
	opPopulate
	opShutdown
)

const (
	// pings is how many are sent in the time that silence is borne.
	pings = 5
	// slowestPace is that of the default silence: the other side may bear less of it than this one.
	slowestPace = 400 * time.Millisecond
	// retry is how soon a link that is held up tries again, when no completion brings a turn before.
	retry = 2 * time.Millisecond
)

// New has no link yet.
func New(o Options) *Set {
	s := &Set{o: o, check: clock.Never}
	s.sealed = tlsbuf.Buffers{Pool: o.Pool, Get: s.memory}
	return s
}

// Begin begins a turn.
func (s *Set) Begin(now clock.Instant) { s.now = now }

func (s *Set) add(node protocol.NodeID, r raftmeta.Route, h Handler) *Link {
	l := &Link{Node: node, route: r, set: s, handler: h, fd: -1, heard: s.now, slot: slices.Index(s.links, nil)}
	if l.slot < 0 {
		l.slot, s.links = len(s.links), append(s.links, nil)
	}
	s.links[l.slot] = l
	s.check = min(s.check, s.now.Add(s.pace()))
	return l
}

// Dial begins a link to a core of another broker. It takes messages at once.
func (s *Set) Dial(node protocol.NodeID, core int32, calls bool, h Handler) *Link {
	l := s.add(node, raftmeta.Route{From: s.o.Core, To: core, Calls: calls}, h)
	s.o.Dial(node, l.route, l.connected)
	return l
}

// Adopt takes a socket that another broker has dialled.
func (s *Set) Adopt(from protocol.NodeID, r raftmeta.Route, k raftmeta.Socket, handler func(*Link) Handler) {
	s.closeAll(func(l *Link) bool { return l.accepted && l.Node == from && l.route == r }) // I2
	l := s.add(from, r, nil)
	l.accepted, l.handler = true, handler(l)
	l.connected(k)
}

func (s *Set) closeAll(which func(*Link) bool) {
	for _, l := range s.links {
		if l != nil && which(l) {
			l.Close()
		}
	}
}

// Stop closes all links, and those that are yet to come.
func (s *Set) Stop() {
	s.stopped = true
	s.closeAll(func(*Link) bool { return true })
}

// Quiet says that there is no socket.
func (s *Set) Quiet() bool {
	return !slices.ContainsFunc(s.links, func(l *Link) bool { return l != nil && l.fd >= 0 })
}

// Complete takes the completion of a link's operation.
func (s *Set) Complete(d *netio.Completion) {
	l := s.links[d.Tag.Slot()]
	op := d.Tag.Generation()
	in, out := &l.in.flying, &l.out.flying
	*[...]*bool{opRecv: in, opSend: out, opPopulate: out, opShutdown: &l.shutting}[op] = false
	again := d.Res == -int32(syscall.EAGAIN) || d.Res == -int32(syscall.EINTR) || d.Res == 0 && op == opSend
	switch n := int(max(d.Res, 0)); {
	case l.closed:
		l.release()
	case op == opPopulate && d.Res < 0:
		l.Fail("a message has waited, and the disk does not give its records as they were")
	case op == opPopulate:
		l.send()
	case op == opSend && d.Res == -int32(syscall.ENODATA):
		l.populate(l.out.vec[l.out.at:][:1])
	case n == 0 && !again:
		l.Close()
	case op == opSend:
		l.sent(n)
	default:
		l.received(n)
	}
}

// Resume lets the links go on that were held up, and looks after silent ones (I4).
func (s *Set) Resume() {
	if held := s.held; len(held) > 0 {
		s.held, s.spare = s.spare[:0], held
		for _, l := range held {
			l.held, l.heard = false, s.now // it was not listened to
			if l.out.err != nil {
				l.Fail(l.out.err.Error())
			}
			l.deliver()
			l.wantSend()
		}
	}
	if s.now < s.check {
		return
	}
	s.check = clock.Never
	for _, l := range s.links {
		if l == nil || l.closed {
			continue
		}
		s.check = s.now.Add(s.pace())
		if s.now.Sub(l.heard) > s.o.Silence {
			l.Fail("it is silent")
		} else if !l.spoke && !l.out.flying {
			l.Begin(ping)
			l.End(nil)
		}
		l.spoke = false
	}
}

// pace is the time between two pings.
func (s *Set) pace() time.Duration { return min(s.o.Silence/pings, slowestPace) }

// Flush ends a turn: one send for each link that has something to say.
func (s *Set) Flush() {
	for _, l := range s.due {
		l.due = false
		l.send()
	}
	s.due = s.due[:0]
}

// Wakes is when there is something to do that no completion tells.
func (s *Set) Wakes() clock.Instant {
	if len(s.due) > 0 {
		return s.now
	}
	if len(s.held) > 0 {
		return s.now.Add(retry)
	}
	return s.check
}

func (s *Set) op(op netio.Op) { *s.o.Ops = append(*s.o.Ops, op) }

func (s *Set) memory(n int) *arena.Buf {
	b := s.o.Pool.Get(n)
	if b == nil && s.o.Yield(n) {
		b = s.o.Pool.Get(n)
	}
	return b
}
