package readcache

import (
	"testing"
	"time"
)

const (
	us          = time.Microsecond
	passWindows = 5000 // 10 GB
)

// host is what the fill of a window costs, into new pages and into old ones.
type host struct {
	fresh, recycled time.Duration
	hiccups         int // every so many fills take 50 ms; 0: none
}

// pass reads what earlier ones have not kept. The price of pages shows so many fills late as the kernel reads ahead.
func (h host) pass(p *Price, windows, before int) (filled, kept int) {
	var ahead [24]time.Duration
	for i := range ahead {
		ahead[i] = h.recycled
	}
	for range windows {
		if !p.Pays(before > 0) {
			continue
		}
		f := Fill{Bytes: 2 << 20, Cost: ahead[filled%len(ahead)], Before: before, Recycled: !p.Grows()}
		ahead[filled%len(ahead)] = h.recycled
		if !f.Recycled {
			ahead[filled%len(ahead)], kept = h.fresh, kept+1
		}
		if filled++; h.hiccups > 0 && filled%h.hiccups == 0 {
			f.Cost = 50 * time.Millisecond
		}
		p.Filled(f)
	}
	return filled, kept
}

func TestPriceOfAFirstPass(t *testing.T) {
	const all = passWindows
	for name, c := range map[string]struct {
		host
		filled, kept [2]int // at least, at most
	}{
		"huge pages":       {host{200 * us, 200 * us, 0}, [2]int{all, all}, [2]int{all, all}},
		"with hiccups":     {host{200 * us, 200 * us, 50}, [2]int{all, all}, [2]int{all, all}},
		"memory is lazy":   {host{4000 * us, 100 * us, 0}, [2]int{all, all}, [2]int{1, all / 50}},
		"a little lazy":    {host{700 * us, 100 * us, 0}, [2]int{all, all}, [2]int{all / 2, all * 8 / 10}},
		"all of them dear": {host{600 * us, 600 * us, 0}, [2]int{mostDear + 1, all / 50}, [2]int{1, all / 50}},
	} {
		filled, kept := c.pass(&Price{}, all, 0)
		if filled < c.filled[0] || filled > c.filled[1] || kept < c.kept[0] || kept > c.kept[1] {
			t.Errorf("%s: %d windows filled, %d of them with new pages", name, filled, kept)
		}
	}
}

// What is read again and again comes to be in the page cache: the dearer that is, the later.
func TestPriceOfLaterPasses(t *testing.T) {
	for name, c := range map[string]struct {
		host
		passes [2]int // until nineteen twentieths are kept: at least, at most
	}{
		"memory is lazy": {host{4000 * us, 100 * us, 0}, [2]int{7, 11}},
		"a little lazy":  {host{700 * us, 100 * us, 0}, [2]int{3, 6}},
		"small pages":    {host{1200 * us, 1200 * us, 0}, [2]int{2, 3}},
	} {
		var p Price
		left, passes := passWindows, 0
		for ; left > passWindows/20 && passes < 100; passes++ {
			_, kept := c.pass(&p, left, passes)
			left -= kept
		}
		if passes < c.passes[0] || passes > c.passes[1] {
			t.Errorf("%s: %d windows are left after %d passes", name, left, passes)
		}
	}
}

// Many readers that begin together have no window to give up yet, so all their fills are dear, as with small pages.
func TestPriceFindsItsWayBack(t *testing.T) {
	var p Price
	for range 3 * mostDear {
		p.Filled(Fill{Bytes: 2 << 20, Cost: 4000 * us})
	}
	if _, kept := (host{4000 * us, 100 * us, 0}).pass(&p, passWindows, 1); kept > retestEach {
		t.Errorf("%d windows with new pages", kept)
	}
}
