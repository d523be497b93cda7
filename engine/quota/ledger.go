package quota

import (
	"math"
	"sync"
	"sync/atomic"

	"millrace/internal/clock"
	"millrace/internal/mutant"
)

// Ledger is the buckets of all cores of a broker. It is ready as a zero value.
type Ledger struct {
	// The last buckets that were found in debt, so that cores hear of it that have not charged them lately. One
	// that is overwritten unread is heard of with the next charge (I2).
	told    atomic.Uint64
	debtors [256]atomic.Pointer[entry]

	mu sync.Mutex // taken when a core makes or forgets a meter
	by map[bucket]*entry
}

// entry is a bucket itself.
type entry struct {
	paid  atomic.Int64
	users int // meters
	bucket
}

func (l *Ledger) open(b bucket) *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.by[b]
	if e == nil {
		if l.by == nil {
			l.by = make(map[bucket]*entry)
		}
		e = &entry{bucket: b}
		e.paid.Store(math.MinInt64)
		l.by[b] = e
	}
	e.users++
	return e
}

func (l *Ledger) close(e *entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.users--; e.users == 0 {
		delete(l.by, e.bucket)
	}
}

// add returns when the bucket is paid for then.
func (e *entry) add(now, cost clock.Instant) clock.Instant {
	for {
		was := e.paid.Load()
		if paid := e.kind.pay(clock.Instant(was), now, cost); e.paid.CompareAndSwap(was, int64(paid)) {
			return paid
		}
	}
}

// Settle enters the charges of a turn that is over, and learns what other cores have charged to those buckets.
//
//hot:noalloc
func (m *Meters) Settle(l *Ledger) {
	for i, x := range m.charged {
		cost := x.pending
		x.pending, x.listed, m.charged[i] = 0, false, nil
		if x.gone || mutant.QuotaPerCore {
			continue
		}
		if x.entry == nil {
			x.entry = l.open(x.bucket)
		}
		if x.paid = x.entry.add(m.now, cost); cost != 0 && max(x.paid, x.paid-cost) > m.now {
			l.debtors[(l.told.Add(1)-1)%uint64(len(l.debtors))].Store(x.entry)
		}
	}
	for i, x := range m.dropped {
		if m.dropped[i] = nil; x.entry != nil {
			l.close(x.entry)
		}
	}
	m.charged, m.dropped = m.charged[:0], m.dropped[:0]
}

// Gather learns, before a turn, of the debts that other cores have found.
//
//hot:noalloc
func (m *Meters) Gather(l *Ledger) {
	told, size := l.told.Load(), uint64(len(l.debtors))
	var last *entry
	for m.heard = max(m.heard+size, told) - size; m.heard < told; m.heard++ {
		e := l.debtors[m.heard%size].Load()
		if e == nil || e == last {
			continue
		}
		last = e
		if x := m.again(e.bucket); x != nil && x.bucket == e.bucket && (x.entry == e || x.entry == nil) {
			x.paid = clock.Instant(e.paid.Load())
		}
	}
}
