package conn

import (
	"time"

	"millrace/internal/clock"
)

// A ClientHello costs its sender nothing, and the broker a key exchange and a signature. The handshakes of a network
// whose guests take that work and leave are begun at a low rate, so that a flood does not keep a processor and the
// collector busy. A network from which somebody has logged in is spared: it may be a load balancer.

const (
	// Each wasted handshake adds wasteCost to a debt that time pays off.
	wasteCost   = 250 * time.Millisecond
	suspectDebt = 16 * wasteCost
	debtMax     = 2 * suspectDebt
	// suspectGap lies between two handshakes of all suspects of a core. A full house of guests has its turns within
	// half of the time that it is given.
	suspectGap = 5 * time.Millisecond
	trustedFor = time.Hour
	// networksMax are remembered; then all are forgotten, and nobody is a suspect.
	networksMax = 4096
)

// standings are by Network. They are exact, so that nobody suffers for another.
type standings map[string]standing

type standing struct{ paidAt, trustedUntil clock.Instant }

func (all *standings) put(network string, s standing) {
	if *all == nil || len(*all) >= networksMax {
		*all = standings{}
	}
	(*all)[network] = s
}

func (all *standings) wasted(network string, now clock.Instant) {
	s := (*all)[network]
	s.paidAt = min(max(s.paidAt, now).Add(wasteCost), now.Add(debtMax))
	all.put(network, s)
}

func (all *standings) trust(network string, now clock.Instant) {
	all.put(network, standing{trustedUntil: now.Add(trustedFor)})
}

func (all standings) suspect(network string, now clock.Instant) bool {
	s := all[network]
	return s.paidAt > now.Add(suspectDebt) && s.trustedUntil <= now
}

// Suspect says that a connection is a guest from a network whose guests take work and leave.
func (s *Set) Suspect(cn *Conn) bool {
	return cn.guest.In() && s.guests.standings.suspect(cn.guest.from.name, s.now)
}
