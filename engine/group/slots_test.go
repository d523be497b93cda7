package group

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSlotsAreAnOrderedMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	got, want := new(slots), map[int32]*slot{}
	for range 2000 {
		n := r.Int32N(1 << r.IntN(14))
		switch {
		case got.at(n) != want[n]:
			t.Fatalf("partition %d has another's slot", n)
		case want[n] == nil:
			want[n] = got.add(n)
		default:
			got.remove(n)
			delete(want, n)
		}
	}
	var order []int32
	for n := range got.all {
		order = append(order, n)
	}
	if got.count != len(want) || !slices.Equal(order, sortedKeys(want)) || !maps.Equal(maps.Collect(got.all), want) {
		t.Fatalf("%d slots: %v", got.count, order)
	}
}
