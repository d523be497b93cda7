package conn

import (
	"math"
	"net/netip"
	"syscall"

	"millrace/internal/clock"
	"millrace/internal/tlsio/stage"
	"millrace/netio"
)

// Limits are how many connections there may be. They may change while the broker runs; those
// that are there stay.
type Limits struct {
	Guests     int // of one core: connections that have not authenticated
	Max, PerIP int
	Of         map[netip.Addr]int // max.connections.per.ip.overrides
}

// admission decides about new connections. Only core 0 accepts, so only its admission counts.
type admission struct {
	limits    Limits
	total     int
	turn      int
	byHost    map[string]int
	listeners []int32 // fds by listener index
}

// acceptPause is how long nothing is accepted after an error that may last.
const acceptPause = clock.Instant(100_000_000)

// Limit sets the limits.
func (s *Set) Limit(l Limits) { s.admission.limits = l }

// Limits are those in force.
func (s *Set) Limits() Limits { return s.admission.limits }

// of is the limit of one address; loopback has none but of its own.
func (l *Limits) of(host string) (limit int, setting string) {
	ip, err := netip.ParseAddr(host)
	if n, ok := l.Of[ip.Unmap()]; ok && err == nil {
		return n, "max.connections.per.ip.overrides"
	}
	if err == nil && ip.IsLoopback() {
		return math.MaxInt, ""
	}
	return l.PerIP, "max.connections.per.ip"
}

// Listen starts to accept on every listener.
func (s *Set) Listen(fds []int32) {
	s.admission.listeners = fds
	for i := range fds {
		s.accept(int32(i))
	}
}

func (s *Set) accept(listener int32) {
	if int(listener) < len(s.admission.listeners) && !s.stopping {
		s.op(netio.Op{
			Kind: netio.OpAccept, Fd: s.admission.listeners[listener],
			Tag: netio.MakeTag(TagAccept, 0, uint32(listener)),
		})
	}
}

// Newcomer is a socket that was accepted, on its way to the core that adopts it.
type Newcomer struct {
	Fd, Listener int32
	Local, Host  string // the address that it connected to, and its own, without port
	Unknown      bool   // it has no principal until Set.Authenticated

	TLS stage.Acceptor // of its listener; nil: plaintext
}

// Accepted takes a new socket from a listener of this core; nil: it had an error instead. Whoever
// calls finds out its addresses.
func (s *Set) Accepted(d *netio.Completion) *Newcomer {
	listener := int32(d.Tag.Slot())
	if !d.More {
		s.acceptOn(listener, d.Res)
	}
	if d.Res < 0 {
		return nil
	}
	return &Newcomer{Fd: d.Res, Listener: listener}
}

// Admit counts a newcomer in, or closes it because of a limit. It is counted by the address that
// the kernel names at first: once the peer is gone, it names none.
func (s *Set) Admit(n *Newcomer) bool {
	if s.stopping || !s.countIn(n.Host) {
		s.close(n.Fd)
		return false
	}
	return true
}

func (s *Set) countIn(host string) bool {
	a := &s.admission
	open, limit, setting := a.total, a.limits.Max, "max.connections"
	if open < limit {
		open = a.byHost[host]
		limit, setting = a.limits.of(host)
	}
	if open >= limit {
		s.core.Stats.Refused++
		s.core.Note("refusing connection", host, "too many connections",
			"open", open, "limit", limit, "setting", setting)
		return false
	}
	a.total++
	a.byHost[host]++
	return true
}

// CountOut forgets a connection that Admit counted.
func (s *Set) CountOut(host string) {
	a := &s.admission
	a.total--
	if a.byHost[host]--; a.byHost[host] <= 0 {
		delete(a.byHost, host)
	}
}

// Counted is how many connections are counted, and of how many addresses.
func (s *Set) Counted() (connections, hosts int) { return s.admission.total, len(s.admission.byHost) }

// acceptOn accepts again after an error. Where it may last (descriptors or memory are short)
// it waits a little.
func (s *Set) acceptOn(listener, res int32) {
	switch err := syscall.Errno(-min(res, 0)); err {
	case 0, syscall.ECONNABORTED, syscall.EINTR, syscall.EAGAIN:
		s.accept(listener)
	default:
		if s.stopping {
			return
		}
		s.core.Note("cannot accept a connection", "", err.Error(), "open", s.admission.total)
		s.core.After(s.now+acceptPause, func() { s.accept(listener) })
	}
}

// Stop ends accepting, and reading.
func (s *Set) Stop() {
	s.stopping = true
	for i, fd := range s.admission.listeners {
		s.op(netio.Op{
			Kind: netio.OpCancel, Fd: fd, Target: netio.MakeTag(TagAccept, 0, uint32(i)), Tag: tagNobody,
		})
		s.close(fd)
	}
	s.admission.listeners = nil
}

// NextOf spreads accepted connections over so many cores.
func (s *Set) NextOf(cores int) int {
	s.admission.turn++
	return (s.admission.turn - 1) % cores
}
