package producer

import (
	"bytes"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"testing"
)

// fleet has producers that write in turn, once a second. One transaction is decided, and one is open.
func fleet(producers, rounds int64) *State {
	s := new(State)
	for i := range producers * rounds {
		now := 1_800_000_000_000 + i*1000/producers
		s.Note(Batch{PID: 5000 + i%producers*7919%producers, Epoch: 1, BaseSeq: int32(100_000 + i/producers*3), Count: 3,
			BaseOffset: 1e9 + 3*i, Timestamp: now - 5}, now)
	}
	s.Note(txnBatch(1, 2, 0, s.end), 7)
	s.Note(txnBatch(2, 3, 0, s.end), 8)
	s.EndTxn(marker(1, 2, s.end), 9)
	return s
}

// contents is what a state knows, wherever it lies.
func contents(s *State) []any {
	all := []any{s.end, s.markersEnd, append([]decided{}, s.decided...)}
	s.each(func(i int32) {
		e := *s.at(i)
		e.prev, e.next, e.head, e.batches = 0, 0, 0, [Window]past{}
		for k := range e.count {
			e.batches[k] = *s.at(i).at(k)
		}
		all = append(all, e)
	})
	return all
}

func decodesTo(t *testing.T, b []byte, want *State) {
	t.Helper()
	var s State
	if err := s.Decode(b); err != nil || !reflect.DeepEqual(contents(&s), contents(want)) {
		t.Fatalf("%v:\n%+v, want\n%+v", err, contents(&s), contents(want))
	}
}

// The files were written by the builds that brought these versions.
func TestVersionsStayReadable(t *testing.T) {
	want := fleet(6, 7)
	for _, name := range []string{"version-3", "version-4", "version-5"} {
		b, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if decodesTo(t, b, want); b[0] == version && !bytes.Equal(b, want.Encode(nil)) {
			t.Errorf("%s is written differently", name)
		}
		for n := range b {
			if new(State).Decode(b[:n]) == nil {
				t.Fatalf("%s: %d bytes of it are taken", name, n)
			}
		}
	}
}

// Ids, sequences and times are the clients' word: their differences may overflow.
func TestExtremesAreKept(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	near := func() int64 { return []int64{0, math.MaxInt64, rng.Int64()}[rng.IntN(3)] + rng.Int64N(5) - 2 }
	var s State
	for range 400 {
		s.Note(Batch{PID: near() & math.MaxInt64, Epoch: int16(rng.IntN(10)/9) * int16(near()),
			BaseSeq: int32(near() & math.MaxInt32), Count: max(int32(near()&math.MaxInt32), 1),
			BaseOffset: s.end + rng.Int64N(1<<52), Timestamp: near()}, near())
		decodesTo(t, s.Encode(nil), &s)
	}
}

// What a producer takes in each of its partitions, with the garbage of growing, and in each checkpoint.
func TestBytesOfAProducer(t *testing.T) {
	const producers = 2000
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s := fleet(producers, Window)
	runtime.ReadMemStats(&after)
	heap, encoded := (after.TotalAlloc-before.TotalAlloc)/producers, len(s.Encode(nil))/producers
	if t.Logf("%d bytes allocated, %d encoded", heap, encoded); heap > 300 || encoded > 50 {
		t.Fail()
	}
}
