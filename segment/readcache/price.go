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
	// So much of that pays for new pages, when a MiB is read for the first time and when again. They take the disk's
	// time, too: a second pass must gain more from those that the first has bought than it loses to its own.
	earned, earnedAgain = saved / 4, saved / 8
	// mostDebt buys some 50 MB of the dearest ones.
	mostDebt = 100 * time.Millisecond
	// After mostDear fills in a row it is not new pages that are dear: one of tryEach is filled all the same.
	// The last few of them take old pages, or that could not be told.
	mostDear, tryEach, lastFew = 64, 256, 8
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

// Served says that a reader has got n bytes, and whether another had them before.
func (p *Price) Served(n int64, again bool) {
	share := earned
	if again {
		share = earnedAgain
	}
	p.debt = max(p.debt-share*time.Duration(n)>>20, 0)
}

// Pays says whether to fill a window is worth it. What is read again is read by many, as a rule.
func (p *Price) Pays(again bool) bool {
	if again || p.dear < mostDear {
		return true
	}
	p.refused++
	return p.refused%tryEach == 0
}

// Grows says whether a window may take new pages.
func (p *Price) Grows() bool {
	return p.debt < mostDebt && (p.dear < mostDear-lastFew || p.dear >= mostDear)
}
