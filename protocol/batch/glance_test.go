package batch

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"millrace/protocol"
)

// What the quick ways let through, the slow one does, and it leaves the same bytes.
func TestQuickWaysAgreeWithTheSlowOne(t *testing.T) {
	r, room, passed := rand.New(rand.NewPCG(7, 7)), make([]byte, 4096), 0
	for range 20_000 {
		l := limits()
		if l.Compacted, l.LogAppendTime = r.IntN(2) == 0, r.IntN(8) == 0; r.IntN(2) == 0 {
			l.BeforeMax, l.AfterMax = math.MaxInt64, math.MaxInt64
		}
		times := []int64{l.Now, l.Now + 5, l.Now - 5, l.Now, 0, NoTimestamp, -7, math.MaxInt64, math.MinInt64}
		list := make([]record, 1+r.IntN(3))
		for i := range list {
			list[i] = record{millis: times[r.IntN(len(times))], key: [][]byte{nil, {1}, {2}, {}}[r.IntN(4)]}
		}
		plain := build(t, Options{}, list).RecordBytes()
		v := View(bytes.Clone(build(t, Options{Codec: []Codec{LZ4, Snappy}[r.IntN(2)]}, list)))
		if r.IntN(4) == 0 { // the first record need not have the batch's first time
			plain = bytes.Clone(plain)
			plain[2] = byte(r.IntN(100))
			v, _ = deflate(v[:HeaderSize], plain, v.Codec(), DefaultLevel)
			v.rehash()
		}
		want, code := checkRecords(v, plain, nil)
		if got, c := greatestTime(v, plain); got != want || c != code {
			t.Fatalf("%+v: the greatest time is %d, not %d", list, want, got)
		}
		slow := View(bytes.Clone(v))
		code, _ = l.explain(slow, plain)
		if good, _ := Glance(v, &l, room); good {
			if passed++; code != protocol.None || !bytes.Equal(v, slow) {
				t.Fatalf("%+v: %v, greatest times %d and %d", list, code, v.MaxTimestamp(), slow.MaxTimestamp())
			}
		}
	}
	if passed < 2000 {
		t.Errorf("only %d passed", passed)
	}
}

func TestGlanceKeepsToItsRoom(t *testing.T) {
	l := limits()
	list := []record{{millis: l.Now, key: []byte("k"), value: make([]byte, 5000)}}
	size := len(build(t, Options{}, list).RecordBytes())
	for _, codec := range []Codec{LZ4, Snappy} {
		v, room := build(t, Options{Codec: codec}, list), make([]byte, size)
		if good, used := Glance(v, &l, room[:size-1]); good || used != size-1 {
			t.Errorf("%v with too little: %v, %d", codec, good, used)
		}
		if allocations := testing.AllocsPerRun(10, func() {
			if good, used := Glance(v, &l, room); !good || used != size {
				t.Errorf("%v: %v, %d", codec, good, used)
			}
			Glance(v, &l, room[:size-1])
			Glance(v[:len(v)-1], &l, room)
		}); allocations > 0 {
			t.Errorf("%v: %v allocations", codec, allocations)
		}
	}
}
