package batch

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// walkSlowly is walk without its short ways.
func walkSlowly(b []byte, count int32) (s span, ok bool) {
	at := 0
	for i := range uint(count) {
		end, time, keyless := walkLong(b, at, i)
		if end == 0 {
			return span{}, false
		}
		if at == 0 {
			s.earliest, s.latest = time, time
		}
		s, at = span{min(s.earliest, time), max(s.latest, time), s.keyless || keyless}, end
	}
	return s, at == len(b)
}

// alike are records that walkAlike takes in rows, with values of least bytes and up to spread more.
func alike(n, key, least, spread, perMilli int) (list []record) {
	rng := rand.New(rand.NewPCG(1, uint64(n)))
	for i := range n {
		r := record{millis: 1000 + int64(i/perMilli*40), value: make([]byte, least+rng.IntN(spread+1))}
		if key >= 0 {
			r.key = make([]byte, key)
		}
		list = append(list, r)
	}
	return list
}

// TestShortWaysTakeNothingElse changes every byte of such records, and cuts them at every place.
func TestShortWaysTakeNothingElse(t *testing.T) {
	for _, list := range [][]record{
		alike(70, -1, 64, 0, 100), alike(70, 0, 50, 30, 25), alike(131, 5, 64, 3, 50), alike(5, 63, 64, 9, 9),
		alike(5, 64, 64, 0, 9), alike(4, -1, 8183, 5, 9),
	} {
		b, count := bytes.Clone(build(t, Options{}, list).RecordBytes()), int32(len(list))
		same := func(b []byte, count int32, at int) {
			got, ok := walk(b, count)
			if want, good := walkSlowly(b, count); ok != good || ok && got != want {
				t.Fatalf("%d records, at byte %d: %v %v, want %v %v", count, at, got, ok, want, good)
			}
		}
		if _, ok := walk(b, count); !ok {
			t.Fatalf("%d records are refused", count)
		}
		same(b, count-1, 0)
		same(b, count+1, 0)
		for at, was := range b {
			for _, to := range []byte{was ^ 1, was ^ 2, was ^ 0x40, was ^ 0x80, was + 2, was - 2, 0, 1, 0xff} {
				b[at] = to
				same(b, count, at)
			}
			b[at] = was
			same(b[:at:at], count, at)
		}
	}
}

func TestRecordsAlikeAreReadInARow(t *testing.T) {
	b := build(t, Options{}, alike(64, 8, 64, 500, 64)).RecordBytes()
	at, _, _ := walkShort(b, 0, 0)
	if end, n := walkAlike(b, 0, at, 63); n != 63 || end != len(b) {
		t.Errorf("%d records, up to byte %d of %d", n, end, len(b))
	}
}

func BenchmarkWalk(b *testing.B) {
	for name, list := range map[string][]record{
		"alike": alike(64, -1, 100, 0, 64), "keys and sizes": alike(64, 16, 64, 400, 16),
		"each its time": alike(64, -1, 100, 0, 1), "small": alike(64, -1, 10, 20, 64),
	} {
		records := bytes.Clone(build(b, Options{}, list).RecordBytes())
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				walk(records, 64)
			}
		})
	}
}
