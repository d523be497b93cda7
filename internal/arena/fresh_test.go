package arena

import "testing"

// Memory counts as fresh when it is handed out for the first time, and again after it was given back to
// the kernel; not when it only went from hand to hand.
func TestFreshMemoryIsCountedOnce(t *testing.T) {
	p := New(1 << 30)
	take := func(n int) *Buf {
		b := p.Get(n)
		if b == nil {
			t.Fatal("no memory")
		}
		return b
	}
	expect := func(what string, want uint64) {
		t.Helper()
		if got := p.Fresh(); got != want {
			t.Errorf("%s: %d bytes, want %d", what, got, want)
		}
	}
	small, large := take(MinSize), take(MaxSize)
	expect("first use", MinSize+MaxSize)
	p.Release(small)
	p.Release(large)
	both := []*Buf{take(MaxSize), take(MaxSize)}
	expect("the rest of a block that was used in part", 2*MaxSize)
	kept := both[0]
	p.Release(both[1])
	p.Trim(slabSize)
	both[1] = take(MaxSize)
	expect("after it was given back", 3*MaxSize)
	p.Release(both[1])
	own := take(2 * MaxSize)
	expect("a mapping of its own", 5*MaxSize)
	p.Supply(Prepare(1))
	expect("made ready ahead", 5*MaxSize+slabSize)
	calls := p.Calls()
	p.Release(own)
	p.GiveBack()
	if p.Calls() != calls+1 {
		t.Errorf("%d system calls to give a mapping back", p.Calls()-calls)
	}
	p.Release(kept)
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
}

// A mapping that is kept serves the next large buffer, whatever its size, and only what it grows by is fresh.
func TestKeptMappings(t *testing.T) {
	p := New(16 * MaxSize)
	p.Keep(4 * MaxSize)
	for _, c := range []struct{ size, fresh, mapped int }{{3, 3, 3}, {3, 3, 3}, {2, 3, 2}, {4, 5, 4}, {5, 6, 0}} {
		b := p.Get(c.size * MaxSize)
		b.Mem[c.size*MaxSize-1] = 1
		p.Release(b)
		if p.GiveBack(); p.Fresh() != uint64(c.fresh*MaxSize) || p.Mapped() != int64(c.mapped*MaxSize) {
			t.Errorf("%+v: %d bytes fresh, %d mapped", c, p.Fresh(), p.Mapped())
		}
	}
	p.Release(p.Get(2 * MaxSize))
	p.SetBudget(MaxSize)
	if p.GiveBack(); p.Mapped() != 0 {
		t.Errorf("%d bytes are kept beyond the budget", p.Mapped())
	}
	p.SetBudget(16 * MaxSize)
	p.Release(p.Get(2 * MaxSize))
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
}
