package conn

import (
	"time"

	"millrace/internal/clock"
)

// A ClientHello costs its sender nothing, and the broker a key exchange and a signature. The handshakes of a network
// whose guests take that work and leave are begun at a low rate, so that a flood does not keep a processor and the
// collector busy. A network from which somebody has logged in is spared: it may be a load balancer. But who logs in
// and then sends what is no request wastes even more, and a login does not make up for that.

const (
	// What is wasted adds its cost to a debt that time pays off. Logins are remembered for longer: at the
	// pace that they are given, a crowd of suspects would else be forgiven, and come in bursts.
	handshakeCost = 250 * time.Millisecond
	loginCost     = time.Second
	// Who owes for more than suspectOwes is a suspect; nobody owes for more than owesMax.
	suspectOwes = 16
	owesMax     = 2 * suspectOwes
	// suspectGap lies between two handshakes of all suspects of a core. A full house of guests has its turns within
	// half of the time that it is given.
	suspectGap = 5 * time.Millisecond
	trustedFor = time.Hour
	// networksMax are remembered; then all are forgotten, and nobody is a suspect.
	networksMax = 4096
)

// standings are by Network. They are exact, so that nobody suffers for another.
type standings map[string]standing

type standing struct {
	handshakes   debt // of guests that have left
	logins       debt // of connections that were closed for a bad frame afterwards
	trustedUntil clock.Instant
}

// debt is the time when it is paid off.
type debt clock.Instant

func (d *debt) add(cost time.Duration, now clock.Instant) {
	*d = debt(min(max(clock.Instant(*d), now).Add(cost), now.Add(owesMax*cost)))
}

func (d debt) deep(cost time.Duration, now clock.Instant) bool {
	return clock.Instant(d) > now.Add(suspectOwes*cost)
}

func (all *standings) put(network string, s standing) {
	if *all == nil || len(*all) >= networksMax {
		*all = standings{}
	}
	(*all)[network] = s
}

func (all *standings) wastedHandshake(network string, now clock.Instant) {
	s := (*all)[network]
	s.handshakes.add(handshakeCost, now)
	all.put(network, s)
}

func (all *standings) wastedLogin(network string, now clock.Instant) {
	s := (*all)[network]
	s.logins.add(loginCost, now)
	all.put(network, s)
}

func (all *standings) trust(network string, now clock.Instant) {
	all.put(network, standing{logins: (*all)[network].logins, trustedUntil: now.Add(trustedFor)})
}

func (all standings) suspect(network string, now clock.Instant) bool {
	s := all[network]
	return s.handshakes.deep(handshakeCost, now) && s.trustedUntil <= now || s.logins.deep(loginCost, now)
}

// Suspect says that a connection is a guest from a network that wastes handshakes or logins.
func (s *Set) Suspect(cn *Conn) bool {
	return cn.guest.In() && s.guests.standings.suspect(cn.guest.from.name, s.now)
}
