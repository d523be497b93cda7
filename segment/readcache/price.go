package readcache

import "time"

// Price says from what windows have cost lately whether to fill another one, and whether it may take new pages.
//
// To bring a MiB into the page cache takes 10 to 80 µs of a processor in huge pages, 300 µs in small ones, and 1 to
// 2 ms where a hypervisor gives memory lazily and the pages are new. There windows take the pages of one that was read
// already, and the page cache grows only for bytes that have come from the disk so often that pages would have been
// cheaper (the ski rental problem: Karlin et al., Competitive Snoopy Caching, 1988).
type Price struct {
	debt    time.Duration // what new pages took beyond what they saved, and fills have yet to pay
	dear    int           // fills in a row that took more than they saved
	refused int
}

// Fill is a window that was brought into the page cache.
type Fill struct {
	Bytes    int64
	Cost     time.Duration // of a processor
	Before   int           // how often those bytes were brought in before
	Recycled bool          // another window gave its pages up for it
}

// All but the debts are for a MiB.
const (
	// saved is what it costs less from the page cache than read by O_DIRECT, checked and copied.
	saved = 250 * time.Microsecond
	// leastPaid is paid for new pages by the first few fills of some bytes: enough to notice when pages have become
	// cheap. Each further one pays twice as much, up to the dearest. A fill that took longer has met something else.
	leastPaid, firstFew, dearest = saved / 16, 3, 16 * saved
	// New pages are taken while the debt is under credit. The kernel reads ahead, so their price is known late.
	credit, mostDebt = 30 * time.Millisecond, 200 * time.Millisecond
	// After mostDear fills in a row it is not new pages that are dear: one of tryEach is filled all the same.
	mostDear, tryEach = 64, 256
	// The second half of them take old pages, or that could not be told; and as many again after every retestEach.
	retestEach = 4 * mostDear
)

// Filled takes the price of a fill.
func (p *Price) Filled(f Fill) {
	of := func(mib time.Duration) time.Duration { return mib * time.Duration(f.Bytes) >> 20 }
	beyond := min(f.Cost, of(dearest)) - of(saved)
	if p.dear++; beyond <= 0 {
		p.dear = 0
	}
	if f.Recycled { // that old pages are cheap says nothing of new ones
		beyond = max(beyond, 0)
	}
	p.debt = min(max(p.debt+beyond-of(paid(f.Before)), 0), mostDebt)
}

// paid is what a MiB pays for new pages when it was filled so often before.
func paid(before int) time.Duration {
	share := leastPaid
	for ; before >= firstFew && share < dearest; before-- {
		share *= 2
	}
	return share
}

// Pays says whether to fill a window is worth it. What is read again is read by many, as a rule.
func (p *Price) Pays(again bool) bool {
	if again || p.dear < mostDear {
		return true
	}
	p.refused++
	return p.refused%tryEach == 0
}

// Grows says whether a window may take new pages. Where old ones are no cheaper, a debt is no reason against it.
func (p *Price) Grows() bool {
	if n := p.dear % retestEach; mostDear/2 <= n && n < mostDear {
		return false
	}
	return p.debt < credit || p.dear >= mostDear
}
