package readcache

import (
	"bytes"
	"testing"
	"time"

	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/internal/clock"
)

// TestWindow: what was checked in a window holds as long as looks find it in place, and no longer.
func TestWindow(t *testing.T) {
	pool := arena.New(8 << 20)
	c := New(pool, func() bool { return false })
	var f File
	lent, now := 0, clock.Instant(1e9)
	back := func() { lent-- }
	fill := func(b *Buf) {
		_, n := b.Window()
		lent++
		b.Mapped(pool.Borrow(make([]byte, n), back), nil, now)
	}
	b := c.AddWindow(&f, 64<<10, Want{Pos: 70_000, Limit: 100_000})
	if off, n := b.Window(); off != 64<<10 || n != 100_000-64<<10 || f.At(70_000) != b || b.Has(70_001) {
		t.Fatalf("window of %d at %d", n, off)
	}
	fill(b)
	b.SetChecked(64<<10, 90_000)
	if _, hidden := b.Hide(now); hidden {
		t.Fatal("hidden in the turn in which it came")
	}
	now = now.Add(time.Second)
	if _, hidden := b.Hide(now); !hidden || b.Has(70_001) {
		t.Fatal("used without a look")
	}
	c.Looked(b, true, now)
	if !b.Checked(70_000, 80_000) || !b.Has(70_001) {
		t.Fatal("still there, and checked again")
	}
	if _, hidden := b.Hide(now); hidden {
		t.Fatal("looked at twice")
	}
	if _, hidden := b.Hide(now.Add(time.Second)); !hidden {
		t.Fatal("used without a look")
	}
	c.Looked(b, false, now)
	if b.Checked(70_000, 80_000) || b.Has(70_001) || b.Lost() != 1 || lent != 0 {
		t.Fatalf("taken back: checked %v, lost %d times, %d lent", b.Checked(70_000, 80_000), b.Lost(), lent)
	}
	fill(b)
	if retired, _ := f.Retire(70_000); retired != nil {
		t.Fatal("retired before it was read")
	}
	for i, pos := range []int64{99_000, 100_000, 100_000} { // only the first reader to leave it says so
		if _, first := b.Passed(pos); first != (i == 1) {
			t.Fatalf("reader %d at %d: first to pass %v", i, pos, first)
		}
	}
	_, answer := b.From(70_000)
	answer.Hold()
	if retired, _ := f.Retire(70_000); retired != nil {
		t.Fatal("retired under an answer")
	}
	pool.Release(answer)
	if retired, _ := f.Retire(70_000); retired != b || b.Has(70_001) {
		t.Fatal("still in use")
	}
	c.Fail(b)
	fill(c.AddWindow(&f, 64<<10, Want{Pos: 70_000, Limit: 100_000}))
	c.Drop(&f)
	if lent != 0 || pool.Held() != 0 {
		t.Fatalf("%d windows and %d bytes are held in the end", lent, pool.Held())
	}
}

// A window that was read ahead, or is pinned, may have waited for long. Who is always late gets it all the same.
func TestWindowsThatWaited(t *testing.T) {
	pool := arena.New(8 << 20)
	c, now := New(pool, nil), clock.Instant(1e9)
	b := c.AddWindow(new(File), 4096, Want{Limit: 4096})
	b.Mapped(pool.Borrow(make([]byte, 4096), func() {}), nil, now)
	looks := func() (n int) {
		for ; n < 20; n++ {
			now = now.Add(time.Second)
			if _, hidden := b.Hide(now); !hidden {
				break
			}
			c.Looked(b, true, now)
		}
		return n
	}
	if n := looks(); n != 20 {
		t.Errorf("believed a second later, after %d looks", n)
	}
	for range 2 {
		b.Pin()
		if n := looks(); n != 6 { // 20 ms, doubled so often
			t.Errorf("pinned: %d looks", n)
		}
		Unpin([]*Buf{b})
	}
}

// The sums of a fill stand for a window's bytes for a while, and until a reader has left it.
func TestSumsOfWindows(t *testing.T) {
	const size = 4 * 4096
	for name, over := range map[string]func(*Cache, *Buf, clock.Instant){
		"passed": func(_ *Cache, b *Buf, _ clock.Instant) { b.Passed(2 * size) },
		"old":    func(c *Cache, b *Buf, now clock.Instant) { c.Looked(b, true, now.Add(sumsLast+1)) },
	} {
		pool, mem := arena.New(8<<20), bytes.Repeat([]byte{1, 2, 3}, size)[:size]
		c, now, was := New(pool, nil), clock.Instant(1e9), bulk.CRC(0, mem[10:])
		b := c.AddWindow(new(File), size, Want{Pos: size, Limit: 2 * size})
		b.Mapped(pool.Borrow(mem, func() {}), bulk.SumsOf(mem), now)
		mem[size/2]++
		if c.Looked(b, true, now.Add(sumsLast)); b.CRC(0, size+10, mem[10:]) != was {
			t.Errorf("%s: the bytes were read again at once", name)
		}
		if over(&c, b, now); b.CRC(0, size+10, mem[10:]) != bulk.CRC(0, mem[10:]) {
			t.Errorf("%s: the sums are still believed", name)
		}
	}
}

func TestWindowsAreCounted(t *testing.T) {
	c := New(arena.New(8<<20), func() bool { return false })
	var f File
	for i := range 300 {
		b := c.AddWindow(&f, 2<<20, Want{Pos: 5 << 20, Limit: 1 << 30})
		if b.Before() != min(i, 255) {
			t.Fatalf("%d before window %d", b.Before(), i)
		}
		c.Fail(b)
	}
	if b := c.AddWindow(&f, 2<<20, Want{Pos: 6 << 20, Limit: 1 << 30}); b.Before() != 0 {
		t.Fatalf("%d before the first one of other bytes", b.Before())
	}
}
