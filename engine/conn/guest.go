package conn

import (
	"net/netip"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/list"
)

// A guest is a connection that has yet to finish its TLS handshake or its first login. Anybody can be one, so their
// number, their memory and their time are bounded. At a bound a newcomer is not refused, which would let idle sockets
// lock everybody out: an old guest of the address that holds most makes room.

const (
	// Receive buffers of guests have 1/guestPart of a core's memory, and guestMemory at most.
	guestPart   = 16
	guestMemory = 16 << 20
	// markGuest is the Mark of those buffers.
	markGuest = 2
	// guestWeight is what a guest counts for beside its buffer.
	guestWeight = 16 << 10
)

type guest struct {
	list.Elem[Conn]
	from   *origin
	bytes  int64
	shaken bool // a helper has worked on its handshake
}

// origin is the guests of one Network.
type origin struct {
	name   string
	weight int64
}

type guests struct {
	list    list.List[Conn] // the one first whose last step is longest ago
	origins map[string]*origin
	count   int
	bytes   int64

	standings standings
}

// Network is an address, or its /64 in IPv6, where one machine may have that many.
func Network(host string) string {
	if ip, err := netip.ParseAddr(host); err == nil && ip.Unmap().Is6() {
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
	return host
}

// welcome makes a new connection a guest.
func (s *Set) welcome(cn *Conn) {
	g := &s.guests
	for g.count >= max(s.admission.limits.Guests, 1) {
		s.evict("max.connections.unauthenticated")
	}
	name := Network(cn.session.Host)
	if g.origins == nil {
		g.origins = make(map[string]*origin)
	}
	if g.origins[name] == nil {
		g.origins[name] = &origin{name: name}
	}
	cn.guest.from = g.origins[name]
	cn.guest.from.weight += guestWeight
	g.list.Push(cn, &cn.guest.Elem)
	g.count++
	cn.session.Principal, cn.gate, cn.frameMax = "", gateGreeting, greetingMax
	s.deadlineAt(cn, s.now.Add(s.core.LoginTimeout))
}

// hold notes how large a guest's buffer is.
func (g *guests) hold(cn *Conn, bytes int64) {
	g.bytes += bytes - cn.guest.bytes
	cn.guest.from.weight += bytes - cn.guest.bytes
	cn.guest.bytes = bytes
}

// remove ends the stay of one, if it is a guest: it has a principal, or is closed.
func (g *guests) remove(cn *Conn, now clock.Instant) {
	if !cn.guest.In() {
		return
	}
	if cn.guest.shaken && cn.session.Principal == "" {
		g.standings.wastedHandshake(cn.guest.from.name, now)
	} else if cn.guest.shaken {
		g.standings.trust(cn.guest.from.name, now)
	}
	g.hold(cn, 0)
	from := cn.guest.from
	if from.weight -= guestWeight; from.weight == 0 {
		delete(g.origins, from.name)
	}
	g.list.Remove(&cn.guest.Elem)
	g.count--
}

// evict closes the first guest of an origin that is heavier than most.
func (s *Set) evict(setting string) {
	g := &s.guests
	victim, half := g.list.First(), (g.bytes+int64(g.count)*guestWeight)/2
	share := 2 * half / int64(len(g.origins)) // the search for the heaviest would pass all guests
	for cn := victim; cn != nil && victim.guest.from.weight < min(half, share); cn = cn.guest.Next() {
		if cn.guest.from.weight > victim.guest.from.weight {
			victim = cn
		}
	}
	s.core.Stats.Logins.Evicted++
	s.dismiss(victim, "too many connections have not authenticated", "setting", setting)
}

// guestInput is a guest's receive buffer, for more than have bytes. It is charged at once, and paid for by others when
// the next turn begins: this one must not be closed while it is being served.
func (s *Set) guestInput(cn *Conn, have int) *arena.Buf {
	if s.guests.bytes > 2*s.guestShare() {
		return nil
	}
	b := s.memory(have + 1)
	if b != nil {
		b.Mark = markGuest
		s.guests.hold(cn, int64(len(b.Mem)))
	}
	return b
}

// guestShare is what guests hold between turns; within one it may be twice that.
func (s *Set) guestShare() int64 { return min(s.core.Pool.Budget()/guestPart, guestMemory) }

func (s *Set) guestsOverShare() bool { return s.guests.bytes > s.guestShare() }

// watchLogins begins a turn in which some connection has a deadline.
func (s *Set) watchLogins() {
	for s.deadlines.Next() <= s.now {
		s.overdue(s.deadlines.Pop())
	}
	for s.guestsOverShare() {
		s.evict("memory.bytes")
	}
}
