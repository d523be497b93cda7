package ops

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// clean is a history of transactions, some aborted and some in doubt, each of which reads what came before it. The first
// two and the last are committed; the final reader's operation follows them.
func clean(rng *rand.Rand) (h []Op) {
	var log []Record
	var ends [2]int64
	read := 0
	for i := range 30 {
		op := Op{Process: "writer", Polls: slices.Clone(log[read:])}
		if read = len(log); i > 1 && i < 29 {
			op.Outcome = Outcome(rng.IntN(3))
		}
		for p := range int32(2) {
			ends[p] += 1 + rng.Int64N(3)
			op.Sends = append(op.Sends, Record{p, ends[p], fmt.Sprint(i, "/", p)})
		}
		if op.Outcome == OK || op.Outcome == Unknown && rng.IntN(2) == 0 {
			log = append(log, op.Sends...)
		}
		h = append(h, op)
	}
	return append(h, Op{Process: "final", Polls: log})
}

func TestPlantedAnomalies(t *testing.T) {
	plants := map[string]func(h []Op, final *[]Record, i int){
		Inconsistent: func(_ []Op, f *[]Record, i int) { (*f)[i].Value = (*f)[i+2].Value },
		Duplicated:   func(_ []Op, f *[]Record, i int) { *f = append(*f, Record{(*f)[i].Partition, 999, (*f)[i].Value}) },
		Phantom:      func(_ []Op, f *[]Record, _ int) { *f = append(*f, Record{0, 999, "nobody's"}) },
		Aborted:      func(h []Op, _ *[]Record, i int) { h[i%2].Outcome = Failed },
		Torn:         func(h []Op, f *[]Record, _ int) { h[29].Outcome, *f = Unknown, (*f)[:len(*f)-1] },
		Lost:         func(_ []Op, f *[]Record, i int) { *f = slices.Delete(*f, i, i+1) },
		Unseen:       func(_ []Op, f *[]Record, i int) { *f = (*f)[:i] },
		Reordered:    func(h []Op, _ *[]Record, _ int) { h[0], h[1] = h[1], h[0] },
		NonMonotonic: func(_ []Op, f *[]Record, i int) { *f = append(*f, (*f)[i]) },
		Skipped:      func(h []Op, _ *[]Record, _ int) { h[1].Polls = nil },
		Cycle:        func(h []Op, _ *[]Record, i int) { h[0].Polls = h[i%2].Sends },
	}
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		for kind, plant := range plants {
			h := clean(rng)
			if found := Check(h, "final"); len(found) > 0 {
				t.Fatalf("a false alarm: %v", found)
			}
			plant(h, &h[30].Polls, rng.IntN(len(h[30].Polls)-2))
			if found := Check(h, "final"); found[kind] == nil {
				t.Fatalf("seed %d: %s is not found: %v", seed, kind, found)
			}
		}
	}
}
