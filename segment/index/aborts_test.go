package index

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// abortsOf has n markers from base on, ten offsets apart. Few transactions are long; some entries do not know how far
// the log is stable.
func abortsOf(rng *rand.Rand, base int64, n int) (x Aborts) {
	all := make([]Abort, n)
	stable := base + int64(10*n)
	for i := n - 1; i >= 0; i-- {
		last, length := base+int64(10*i+9), int64(30)
		if rng.IntN(200) == 0 {
			length = last
		}
		a := Abort{PID: int64(i), First: last - 1 - rng.Int64N(length), Last: last, Stable: min(stable, last+1)}
		if stable = min(stable, a.First); rng.IntN(10) == 0 {
			a.Stable = a.First
		}
		all[i] = a
	}
	for _, a := range all {
		x.Append(a)
	}
	return x
}

func TestWithinAgainstAScan(t *testing.T) {
	const base = 5000
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		x := abortsOf(rng, base, 1+rng.IntN(10*abortGroup))
		end := x.At(x.Entries()-1).Last + 1
		switch seed % 4 {
		case 1:
			x, _ = ParseAborts(base, x.Bytes(), end)
		case 2:
			x.Drop(rng.IntN(x.Entries()))
		case 3: // and grows again, with transactions that began right behind the cut
			cut := base + rng.Int64N(end-base)
			x.TruncateTo(cut)
			for i := range int64(2 * abortGroup) {
				x.Append(Abort{PID: 1, First: cut + 10, Last: cut + 11 + i})
			}
		}
		begun := x.Begun(base)
		for range 100 {
			from, n := rng.Int64N(end), rng.IntN(x.Entries()+1)
			to := from + 1 + rng.Int64N(100)
			var want []Abort
			rest := false
			for i := range x.Entries() {
				if a := x.At(i); a.Last >= from && a.First < to {
					if rest = rest || i >= n; i < n {
						want = append(want, a)
					}
				}
			}
			if got, over := x.Within(n, from, to, nil); !slices.Equal(got, want) || over && rest {
				t.Fatalf("seed %d, [%d, %d) of %d: %v, over %v, want %v", seed, from, to, n, got, over, want)
			}
			all, over := x.Within(x.Entries(), from, to, nil)
			few, ends := begun.Within(begun.Entries(), from, to, nil)
			if to <= base && (!slices.Equal(few, all) || over && !ends) {
				t.Fatalf("seed %d, [%d, %d) of those begun: %v, over %v, want %v", seed, from, to, few, ends, all)
			}
		}
	}
}

// BenchmarkWithin is a reader at the start of a transaction that a million aborted ones did not outlast.
func BenchmarkWithin(b *testing.B) {
	var x Aborts
	for i := range int64(1_000_000) {
		x.Append(Abort{PID: 1, First: 2*i + 1, Last: 2*i + 2})
	}
	var found []Abort
	for b.Loop() {
		found, _ = x.Within(x.Entries(), 0, 100, found[:0])
	}
}
