package readcache

import (
	"testing"
	"time"
)

// TestPrice: one pass over 10 GB on four kinds of hosts.
func TestPrice(t *testing.T) {
	const window, windows = 2 << 20, 5000
	const us, grown = time.Microsecond, mostDear - lastFew
	for name, host := range map[string]struct {
		fresh, recycled time.Duration // a window's fill
		filled, kept    [2]int        // at least, at most
	}{
		"huge pages":       {200 * us, 200 * us, [2]int{windows, windows}, [2]int{windows, windows}},
		"memory is lazy":   {4000 * us, 100 * us, [2]int{windows, windows}, [2]int{windows / 28, windows / 21}},
		"a little lazy":    {700 * us, 100 * us, [2]int{windows, windows}, [2]int{windows * 7 / 10, windows * 8 / 10}},
		"all of them dear": {600 * us, 600 * us, [2]int{mostDear + 1, windows / 50}, [2]int{grown, windows / 50}},
	} {
		var p Price
		filled, kept := 0, 0
		for range windows {
			if p.Pays(false) {
				cost := host.recycled
				if filled++; p.Grows() {
					cost, kept = host.fresh, kept+1
				}
				p.Filled(cost, window)
			}
			p.Served(window, false)
		}
		if filled < host.filled[0] || filled > host.filled[1] || kept < host.kept[0] || kept > host.kept[1] {
			t.Errorf("%s: %d windows filled, %d of them with new pages", name, filled, kept)
		}
		if !p.Pays(true) {
			t.Errorf("%s: no window for what is read again", name)
		}
	}
}

// A pass over what was read before spends about half as much on new pages.
func TestPriceOfLaterPasses(t *testing.T) {
	const window, windows = 2 << 20, 50_000
	kept := func(again bool) (n int) {
		var p Price
		for range windows {
			cost := 100 * time.Microsecond
			if p.Grows() {
				cost, n = 4*time.Millisecond, n+1
			}
			p.Filled(cost, window)
			p.Served(window, again)
		}
		return n
	}
	if first, later := kept(false), kept(true); later < first*9/20 || later > first*11/20 {
		t.Errorf("%d windows with new pages in the first pass, %d in a later one", first, later)
	}
}
