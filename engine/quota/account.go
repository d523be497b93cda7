package quota

import (
	"math"

	"millrace/internal/clock"
	"millrace/raftmeta"
)

// Account is the buckets of one connection. The zero value has none. Waits are nanoseconds from the turn's time on.
type Account struct {
	limits  *raftmeta.Quotas // that they were found by
	meters  [Kinds]*meter
	prepaid int // bytes that Defer has charged for the next answer
}

// Current says whether an account was opened under the limits in force.
func (m *Meters) Current(a *Account) bool { return a.limits == m.limits }

// Open finds the buckets of a client. Without a principal it has none.
func (m *Meters) Open(a *Account, principal, client string) {
	was := *a
	*a = Account{limits: m.limits}
	for kind := range Kinds {
		if b, limited := resolve(m.limits, kind, principal, client); limited && principal != "" {
			a.meters[kind] = m.meter(b)
		}
	}
	if a.meters[Fetch] == was.meters[Fetch] {
		a.prepaid = was.prepaid
	}
}

// of is an account's meter of a kind; nil: there is no limit.
func (m *Meters) of(a *Account, kind Kind) *meter {
	if x := a.meters[kind]; x == nil || !x.gone {
		return x
	}
	return m.renew(a, kind)
}

// renew is apart so that of is inlined.
//
//go:noinline
func (m *Meters) renew(a *Account, kind Kind) *meter {
	a.meters[kind] = m.again(a.meters[kind].bucket)
	return a.meters[kind]
}

// again is the meter of a bucket that was found earlier; nil: its limit has changed since.
func (m *Meters) again(b bucket) *meter {
	if !m.on || b.limit(m.limits) != b.rate {
		return nil
	}
	return m.meter(b)
}

// Wait is how long the client has to wait for what its bucket owes.
func (m *Meters) Wait(a *Account, kind Kind) clock.Instant {
	if x := m.of(a, kind); x != nil {
		return m.wait(x)
	}
	return 0
}

// MayOwe says, without a call, that Wait is worth asking.
func (m *Meters) MayOwe(a *Account, kind Kind) bool {
	x := a.meters[kind]
	return x != nil && (x.gone || x.paid > m.now)
}

// Take charges so many units, and then is Wait.
//
//hot:noalloc
func (m *Meters) Take(a *Account, kind Kind, units int) clock.Instant {
	x := m.of(a, kind)
	if x == nil {
		return 0
	}
	paid, cost := max(x.paid, m.now-burst), float64(units)*x.price
	if x.listed && units >= 0 && cost <= float64(m.now-paid) { // what charge comes to while nothing is owed
		x.paid, x.pending = paid+clock.Instant(cost), x.pending+clock.Instant(cost)
		return 0
	}
	m.charge(x, int64(units))
	return m.wait(x)
}

// Work gives what is done with so many bytes its share of the turn's time.
//
//hot:noalloc
func (m *Meters) Work(a *Account, bytes int) {
	weight := int64(1 + uint(bytes)/weightBytes)
	m.weight += weight
	if x := a.meters[Time]; x != nil && x.weight != 0 {
		x.weight += weight
	} else if x != nil {
		m.time(a, weight)
	}
}

// time is Work for the first time in a turn.
func (m *Meters) time(a *Account, weight int64) {
	if x := m.of(a, Time); x != nil {
		if x.weight == 0 {
			m.timed = append(m.timed, x)
		}
		x.weight += weight
	}
}

// slice is how much of its rate a fetch gets when nothing is saved up: many readers of a bucket take short turns.
const slice = second / 10

// FetchMax is how many bytes an answer should have at most. Its first batch goes out whole in any case.
func (m *Meters) FetchMax(a *Account) int {
	x := m.of(a, Fetch)
	if x == nil {
		return math.MaxInt32
	}
	saved := min(max(m.now-x.paid, slice), burst)
	return int(min(float64(saved)/x.price+1, math.MaxInt32))
}

// Defer says for how long an answer of so many bytes is put off because its bucket is in debt; 0: it is not. They
// are charged now, which is the client's place in the queue: its next answer is not put off. Else all who wait would
// come back at one instant, and the same one would be first each time.
func (m *Meters) Defer(a *Account, bytes int) clock.Instant {
	wait := m.Wait(a, Fetch)
	if wait == 0 || bytes == 0 || a.prepaid > 0 {
		return 0
	}
	if wait < bounds[Fetch].wait {
		m.Take(a, Fetch, bytes)
		a.prepaid = bytes
	}
	return wait
}

// Fetched charges an answer that was not put off, and says how long the client has to wait after it.
func (m *Meters) Fetched(a *Account, bytes int) clock.Instant {
	due := bytes - a.prepaid
	if a.prepaid = 0; due == 0 {
		return 0
	}
	wait := m.Take(a, Fetch, due)
	if due != bytes { // it has waited before
		return 0
	}
	return wait
}
