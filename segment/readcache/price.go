package readcache

import "time"

// Price says from what windows have cost lately whether to fill another one, and whether it may take new pages.
//
// To bring a MiB into the page cache takes 10 to 80 µs of a processor in huge pages, 300 µs in small ones, and 1 to
// 2 ms where a hypervisor gives memory lazily and the pages are new. There most windows take the pages of one that was
// read already, and the page cache grows as fast as a share of what windows save pays for it.
type Price struct {
	debt    time.Duration // what fills took beyond what they saved, and readers have yet to earn
	dear    int           // such fills in a row
	refused int
}

const (
	// saved is what a MiB costs less from the page cache than read by O_DIRECT, checked and copied.
	saved = 250 * time.Microsecond
	// earned of that pays for new pages.
	earned = saved * 3 / 4
	// mostDebt buys some 50 MB of the dearest ones.
	mostDebt = 100 * time.Millisecond
	// After mostDear fills in a row it is not new pages that are dear: one of tryEach is filled all the same.
	mostDear, tryEach = 64, 256
)

// Filled takes the processor time of a fill of n bytes.
func (p *Price) Filled(cost time.Duration, n int64) {
	if cost -= saved * time.Duration(n) >> 20; cost <= 0 {
		p.dear = 0
		return
	}
	p.dear++
	p.debt = min(p.debt+cost, 2*mostDebt)
}

// Served says that a reader has got n bytes.
func (p *Price) Served(n int64) { p.debt = max(p.debt-earned*time.Duration(n)>>20, 0) }

// Pays says whether to fill a window is worth it. What is read again is read by many, as a rule.
func (p *Price) Pays(again bool) bool {
	if again || p.dear < mostDear {
		return true
	}
	p.refused++
	return p.refused%tryEach == 0
}

// Grows says whether a window may take new pages.
func (p *Price) Grows() bool { return p.debt < mostDebt }
