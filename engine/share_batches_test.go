package engine

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"millrace/engine/share"
	"millrace/internal/arena"
	"millrace/protocol/batch"
	"millrace/segment"
)

// Wherever extents end, also within headers, the batches are held of which a record was given.
func TestGivenBatchesAreHeld(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var s shareBatches
	c := &Core{pool: arena.New(1 << 20)}
	for range 500 {
		var log, want []byte
		var read []share.Range
		var given []share.Given
		for first := int64(0); first < 20; {
			n := 1 + rng.Int64N(4)
			b := slices.Clone(records(int(n), "value"))
			binary.BigEndian.PutUint64(b, uint64(first))
			if one := first + rng.Int64N(2*n); one < first+n {
				given = append(given, share.Given{Range: share.Range{First: one, Last: one}})
				want = append(want, b...)
			}
			log, read = append(log, b...), append(read, share.Range{First: first, Last: first + n - 1})
			first += n
		}
		var exts []segment.Extent
		lent := 0
		for mem := range slices.Chunk(log, 1+rng.IntN(300)) {
			exts = append(exts, segment.Extent{Buf: c.pool.Borrow(mem, func() { lent-- }), Mem: mem})
			lent++
		}
		s.list(exts, nil)
		held := s.hold(exts, given)
		segment.Release(c.pool, exts)
		if got, _ := c.copied(held); lent != 0 || !slices.Equal(s.read, read) || !bytes.Equal(got, want) {
			t.Fatalf("%v of %v: %d bytes of %v, want %d", given, read, len(got), s.read, len(want))
		}
	}
}

func TestFillerIsAGap(t *testing.T) {
	var s shareBatches
	s.list([]segment.Extent{{Mem: batch.Filler(5, 1<<30, 0)}}, nil)
	if !slices.Equal(s.read, []share.Range{{First: 1<<30 - 1, Last: 1<<30 - 1}}) {
		t.Error(s.read)
	}
}

func TestIsAborted(t *testing.T) {
	aborts := []segment.Abort{{PID: 2, First: 1, Last: 4}, {PID: 1, First: 8, Last: 9}, {PID: 1, First: 0, Last: 3}}
	slices.SortFunc(aborts, byEnd)
	for producer := range int64(4) {
		for offset := range int64(11) {
			want := slices.ContainsFunc(aborts, func(a segment.Abort) bool {
				return a.PID == producer && a.First <= offset && offset < a.Last
			})
			if isAborted(aborts, producer, offset) != want {
				t.Errorf("offset %d of producer %d", offset, producer)
			}
		}
	}
}
