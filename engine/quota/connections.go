package quota

import (
	"cmp"
	"maps"
	"net/netip"

	"millrace/internal/clock"
	"millrace/raftmeta"
)

// New connections are all seen by one core, so their buckets are not shared.

// Rate is a bucket of new connections, of a listener or of the broker. The zero value has no limit.
type Rate struct {
	price clock.Instant
	paid  clock.Instant // counted from a burst ahead, so that 0 is a full bucket at any time
}

// Limit sets so many a second, and says whether that is a change. As in Kafka, none at all means one.
func (r *Rate) Limit(rate int) bool {
	price := second / clock.Instant(max(rate, 1))
	if price == r.price {
		return false
	}
	*r = Rate{price: price}
	return true
}

// Take counts a connection, and says from when on it may be served.
func (r *Rate) Take(now clock.Instant) clock.Instant {
	from := max(r.paid, now)
	r.paid = from + r.price
	return from - burst
}

const (
	// DefaultPerAddress is how many connections a second an address may open that no quota names, and that is not
	// loopback. It may open those of defaultBurst at once: as many as max.connections.per.ip is by default.
	DefaultPerAddress = 500
	defaultBurst      = 2 * second
	// patience is how long a connection is held for its address's rate, instead of being closed (KIP-612).
	patience = second
	// A generation of addresses outlasts what they can owe, unless a flood of others ends it early (I4).
	generation    = 4 * second
	generationMax = 64 << 10
)

// Addresses are the buckets of new connections by where they come from.
type Addresses struct {
	rates      map[netip.Addr]float64 // the default's under the zero Addr
	young, old map[netip.Addr]clock.Instant
	turns      clock.Instant // when young becomes old
}

// ParseAddress reads the name of an ip entity. Host names are not resolved.
func ParseAddress(name string) (netip.Addr, bool) {
	if name == "localhost" {
		name = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(name)
	return ip.Unmap().WithZone(""), err == nil
}

// Install puts limits in force.
func (a *Addresses) Install(limits *raftmeta.Quotas) {
	rates := make(map[netip.Addr]float64)
	for _, q := range limits.List() {
		if rate, has := limits.Get(q.Entity, ConnectionsKey); has {
			ip, _ := ParseAddress(q.Entity.IP.Name) // there are several ways to write one
			rates[ip] = rate
		}
	}
	if !maps.Equal(rates, a.rates) {
		*a = Addresses{rates: rates}
	}
}

// Take counts a connection, and says from when on it may be served. False: it is to be closed, and is not counted.
func (a *Addresses) Take(now clock.Instant, host string) (from clock.Instant, ok bool) {
	ip, known := ParseAddress(host)
	rate, saved := cmp.Or(a.rates[ip], a.rates[netip.Addr{}]), burst
	if !known || rate == 0 && ip.IsLoopback() {
		return now, true
	}
	if rate == 0 {
		rate, saved = DefaultPerAddress, defaultBurst
	}
	if now >= a.turns || len(a.young) >= generationMax {
		a.young, a.old, a.turns = make(map[netip.Addr]clock.Instant), a.young, now+generation
	}
	paid := max(a.young[ip], a.old[ip], now) // counted as a Rate's
	if from = paid - saved; from > now+patience {
		return 0, false
	}
	a.young[ip] = paid + clock.Instant(float64(second)/rate)
	return from, true
}
