package segment

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"millrace/protocol"
)

// What a reader gets does not depend on where those before it began and ended, also within a batch.
func TestLocateAfterOthers(t *testing.T) {
	r := newRig(t, 1)
	r.topic(1, 1, DefaultConfig())
	r.open()
	tp := protocol.TopicPartition{Topic: topicID(1)}
	s, l := r.shardOf(tp), r.log(tp)
	rng := rand.New(rand.NewPCG(1, 2))
	const records = 3
	var batches [][]byte
	for i := range 300 {
		v := makeBatch(t, records, 20+rng.IntN(100), r.now.Wall, uint64(i))
		s.Admit(len(v))
		s.AppendLeader(l, v, 5, r.now.Wall)
		if batches = append(batches, v); i%7 == 0 {
			r.settle()
		}
		near := func() int64 { return max(l.marks.End-rng.Int64N(30), 0) }
		for range 20 {
			from, limit, most := near(), []int64{near(), l.marks.End, l.marks.High}[rng.IntN(3)], rng.IntN(3000)
			var got, want []byte
			for k := from / records; k < limit/records && len(want)+len(batches[k]) <= most; k++ {
				want = append(want, batches[k]...)
			}
			l.absOf(min(near(), l.marks.Durable))
			extents, _ := l.Locate(from, limit, most, false, nil)
			for _, e := range extents {
				got = append(got, e.Mem...)
			}
			if Release(s.pool, extents); !bytes.Equal(got, want) {
				t.Fatalf("from %d below %d in %d bytes: %d bytes, want %d", from, limit, most, len(got), len(want))
			}
		}
	}
}
