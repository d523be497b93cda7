package quota

import (
	"math"
	"time"

	"millrace/internal/clock"
	"millrace/internal/queue"
	"millrace/raftmeta"
)

// metersMax is how many buckets of default limits a core keeps apart by client id, some 300 bytes each. As many
// more are kept apart by user.
const metersMax = 16 << 10

// meter is a core's copy of a bucket.
type meter struct {
	paid    clock.Instant // when all is paid for, as far as this core knows
	pending clock.Instant // charged in this turn
	price   float64       // nanoseconds for a unit
	weight  int64         // of requests and answers in this turn, for Time
	listed  bool          // in Meters.charged
	gone    bool          // forgotten: an account that has it looks its bucket up again
	entry   *entry
	bucket
}

// Meters are the buckets of one core. The zero value has no limits.
type Meters struct {
	on     bool
	now    clock.Instant
	limits *raftmeta.Quotas

	by      map[bucket]*meter
	order   queue.Queue[*meter] // in which they are looked at to be forgotten
	charged []*meter            // for Settle
	dropped []*meter            // the same
	heard   uint64              // how many of the ledger's debtors

	timed          []*meter // have a share of this turn's time
	weight, events int64    // of all requests and answers in this turn; how many things happened in it
}

// On says whether there is any limit.
func (m *Meters) On() bool { return m.on }

// Len is the number of buckets.
func (m *Meters) Len() int { return len(m.by) }

// Install puts limits in force, and says whether they are others than before.
func (m *Meters) Install(limits *raftmeta.Quotas) bool {
	if limits == m.limits {
		return false
	}
	m.limits, m.on = limits, limits.Len() > 0
	m.sweep(m.order.Len(), func(x *meter) bool { return x.limit(limits) != x.rate })
	return true
}

// sweep looks at the next n meters, and forgets those that are over.
func (m *Meters) sweep(n int, over func(*meter) bool) {
	for range min(n, m.order.Len()) {
		x := m.order.Pop()
		if x.gone = over(x); !x.gone {
			m.order.Push(x)
			continue
		}
		delete(m.by, x.bucket)
		m.dropped = append(m.dropped, x)
	}
}

// meter finds or makes that of a bucket. Each new one has two others looked at, so idle ones cannot pile up (I3).
func (m *Meters) meter(b bucket) *meter {
	if x := m.by[b]; x != nil {
		return x
	}
	m.sweep(2, func(x *meter) bool { return x.paid <= m.now-burst && !x.listed && x.weight == 0 })
	if len(m.by) >= metersMax && b.level.client == byDefault { // I4
		b.client = ""
	}
	if m.by[b] == nil && len(m.by) >= 2*metersMax && b.level.user == byDefault {
		b.user = ""
	}
	if x := m.by[b]; x != nil {
		return x
	}
	x := &meter{bucket: b, paid: m.now - burst, price: float64(second) / b.rate}
	if b.kind == Time {
		x.price = 100 / b.rate
	}
	x.price = min(x.price, float64(bounds[b.kind].debt))
	if m.by == nil {
		m.by = make(map[bucket]*meter)
	}
	m.by[b] = x
	m.order.Push(x)
	m.charge(x, 0) // to learn what other cores have charged
	return x
}

// pay is when a bucket is paid for that costs more at now.
func (k Kind) pay(paid, now, cost clock.Instant) clock.Instant {
	return min(max(paid, now-burst)+cost, now+bounds[k].debt)
}

// charge adds so many units; fewer than none are given back.
//
//hot:noalloc
func (m *Meters) charge(x *meter, units int64) {
	exact, most := float64(units)*x.price, bounds[x.kind].debt
	cost := clock.Instant(exact)
	if math.Abs(exact) > float64(most) { // min and max of floats take several times as long
		cost = clock.Instant(math.Copysign(float64(most), exact))
	}
	x.paid, x.pending = x.kind.pay(x.paid, m.now, cost), x.pending+cost
	if !x.listed {
		x.listed = true
		m.charged = append(m.charged, x)
	}
}

// wait is how long a client of the meter has to.
func (m *Meters) wait(x *meter) clock.Instant { return min(max(x.paid-m.now, 0), bounds[x.kind].wait) }

// No clock is read in a turn, so its time is divided by weights: what happens to a connection weighs one, and one
// more for each weightBytes. A weight costs weightLeast even where no time passes, as in a simulation.
const (
	weightBytes = 16 << 10
	weightLeast = int64(200 * time.Nanosecond)
)

// Begin starts a turn in which so many things have happened. The turn before ended at an instant, and its time is
// charged: where more happened in it than clients' weights explain, only their part.
//
//hot:noalloc
func (m *Meters) Begin(now, ended clock.Instant, events int) {
	busy := int64(ended - m.now)
	m.now = now
	for i, x := range m.timed {
		m.charge(x, x.weight*max(busy/max(m.weight, m.events), weightLeast))
		x.weight, m.timed[i] = 0, nil
	}
	m.timed, m.weight, m.events = m.timed[:0], 0, int64(events)
}
