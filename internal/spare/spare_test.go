package spare

import (
	"math/rand/v2"
	"testing"
)

// TestSlots holds numbers against a plain map: they are unique while in use, and used again.
func TestSlots(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var s Slots[int]
	held := map[uint32]int{}
	for step := range 10_000 {
		if rng.IntN(2) == 0 || len(held) > 20 {
			for n, v := range held {
				if *s.At(n) != v || s.Take(n) != v {
					t.Fatalf("step %d: number %d has another value", step, n)
				}
				delete(held, n)
				break
			}
			continue
		}
		n := s.Put(step)
		if _, twice := held[n]; twice || n < 1 || n > 22 {
			t.Fatalf("step %d: number %d, twice %v", step, n, twice)
		}
		held[n] = step
	}
	sum := 0
	for v := range s.All {
		sum += *v
	}
	for _, v := range held {
		sum -= v
	}
	if sum != 0 || s.Len() != len(held) || s.Most() > 22 {
		t.Fatalf("%d are in use, want %d; sums differ by %d", s.Len(), len(held), sum)
	}
}

func TestStructs(t *testing.T) {
	var s Structs[int]
	a := s.Get()
	*a = 7
	s.Put(a)
	if b, c := s.Get(), s.Get(); b != a || *b != 7 || c == a {
		t.Fatal("not the one that was given back, or twice")
	}
}

func TestSized(t *testing.T) {
	s := Sized[int]{Most: 2048}
	put := func(sizes ...int) {
		for _, size := range sizes {
			s.Put(&size, size)
		}
	}
	get := func(size, want int) {
		t.Helper()
		if got := *s.Get(size); got != want {
			t.Errorf("for %d one that served %d, want %d", size, got, want)
		}
	}
	put(1, 100, 1000, Largest+1)
	get(Largest+1, 0)
	get(512, 0)
	get(513, 1000)
	put(1000, 1001, 1002) // the second takes the place of 100, the third has none
	get(100, 0)
	get(1000, 1001)
	get(1000, 1000)
	get(1000, 0)
	get(0, 1)
}
