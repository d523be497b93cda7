package conn

import (
	"math"
	"net/netip"
	"syscall"

	"millrace/engine/quota"
	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/internal/tlsio/stage"
	"millrace/netio"
)

// Limits are how many connections there may be. They may change while the broker runs; those
// that are there stay.
type Limits struct {
	Guests     int // of one core: connections that have not authenticated
	Max, PerIP int
	Of         map[netip.Addr]int // max.connections.per.ip.overrides
	Rate       int                // max.connection.creation.rate
	Listeners  []ListenerLimits   // by index
}

// ListenerLimits are max.connections and max.connection.creation.rate of one listener, within the broker's.
type ListenerLimits struct{ Max, Rate int }

// gate is what is counted of one listener.
type gate struct {
	open   int
	rate   quota.Rate
	resume clock.Instant // nothing is accepted until then
}

// admission decides about new connections. Only core 0 accepts, so only its admission counts.
type admission struct {
	limits    Limits
	total     int
	turn      int
	byHost    map[string]int
	listeners []int32 // fds by listener index

	gates     []gate // the same
	rate      quota.Rate
	addresses quota.Addresses
	held      heap.Heap[*Newcomer] // wait for one of the rates
}

// acceptPause is how long nothing is accepted after an error that may last.
const acceptPause = clock.Instant(100_000_000)

// Limit sets the limits.
func (s *Set) Limit(l Limits) {
	a := &s.admission
	a.limits, a.gates = l, append(a.gates, make([]gate, len(l.Listeners)-len(a.gates))...)
	changed := a.rate.Limit(l.Rate)
	for i, own := range l.Listeners {
		changed = a.gates[i].rate.Limit(own.Rate) || changed
	}
	if changed {
		s.releaseHeld()
	}
}

// releaseHeld ends all waiting for rates.
func (s *Set) releaseHeld() {
	a := &s.admission
	var due heap.Heap[*Newcomer]
	for a.held.Len() > 0 {
		due.Push(s.now, a.held.Pop(), nil)
	}
	a.held = due
	for i := range a.gates {
		a.gates[i].resume = 0
	}
}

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
	if gates := s.admission.gates; int(listener) < len(gates) && gates[listener].resume > s.now {
		s.core.After(s.now+acceptPause, func() { s.accept(listener) })
		return
	}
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
	Local, Host  string   // the address that it connected to, and its own, without port
	Internal     *Session // of the broker's console, which came by no listener
	Unknown      bool     // it has no principal until Set.Authenticated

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
// the kernel names at first: once the peer is gone, it names none. Due has it when the rates of new
// connections allow.
func (s *Set) Admit(n *Newcomer) bool {
	if s.stopping || !s.countIn(n) {
		s.close(n.Fd)
		return false
	}
	return true
}

func (s *Set) countIn(n *Newcomer) bool {
	a, host := &s.admission, n.Host
	open, limit, setting := a.total, a.limits.Max, "max.connections"
	if open < limit {
		open, limit = a.gates[n.Listener].open, a.limits.Listeners[n.Listener].Max
		setting = "max.connections of the listener"
	}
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
	from, ok := a.addresses.Take(s.now, host)
	if !ok {
		s.core.Stats.Refused++
		s.core.Note("refusing connection", host, "too many new connections", "quota", quota.ConnectionsKey)
		return false
	}
	a.total++
	a.byHost[host]++
	a.gates[n.Listener].open++
	if from = max(from, s.turnAt(n.Listener), s.now); from > s.now {
		s.core.Stats.Throttled[quota.Kinds].Add(int64(from - s.now))
	}
	a.held.Push(from, n, nil)
	return true
}

// turnAt is when the rates of the broker and of a listener allow its next connection. While that is far off, further
// ones are left in the kernel's backlog.
func (s *Set) turnAt(listener int32) clock.Instant {
	a := &s.admission
	g := &a.gates[listener]
	at := max(a.rate.Take(s.now), g.rate.Take(s.now))
	if resume := at - 2*acceptPause; resume > s.now {
		if g.resume <= s.now && int(listener) < len(a.listeners) {
			s.cancelAccept(int(listener))
		}
		g.resume = resume
	}
	return at
}

func (s *Set) cancelAccept(listener int) {
	s.op(netio.Op{
		Kind: netio.OpCancel, Fd: s.admission.listeners[listener], Tag: tagNobody,
		Target: netio.MakeTag(TagAccept, 0, uint32(listener)),
	})
}

// Due is a newcomer that is to be adopted now, by any core; nil when there is none.
func (s *Set) Due() *Newcomer {
	if s.admission.held.Next() > s.now {
		return nil
	}
	return s.admission.held.Pop()
}

// Uncounted stands for the listener of a connection that Admit has not seen.
const Uncounted = -1

// CountOut forgets a connection that Admit counted.
func (s *Set) CountOut(host string, listener int32) {
	if listener == Uncounted {
		return
	}
	a := &s.admission
	a.total--
	a.gates[listener].open--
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
	case 0, syscall.ECONNABORTED, syscall.EINTR, syscall.EAGAIN, syscall.ECANCELED:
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
		s.cancelAccept(i)
		s.op(netio.Op{Kind: netio.OpClose, Fd: fd, Tag: tagNobody})
	}
	s.admission.listeners = nil
	s.releaseHeld()
}

// NextOf spreads accepted connections over so many cores.
func (s *Set) NextOf(cores int) int {
	s.admission.turn++
	return (s.admission.turn - 1) % cores
}
