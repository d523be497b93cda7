package producer

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

// Producers come, come again and are forgotten, in waves that cross the sizes of blocks and slots.
func TestTableAgainstAList(t *testing.T) {
	const ids = 300
	rng := rand.New(rand.NewPCG(1, 2))
	var s State
	var want []int64 // the longest unseen first
	for k := range int64(20_000) {
		pid, comes := rng.Int64N(ids), k/2500%2 == 0
		want = slices.DeleteFunc(want, func(p int64) bool { return p == pid })
		if i, known := s.find(pid); comes != (rng.IntN(200) == 0) {
			noted(&s, pid, 0, 0, 1, k)
			want = append(want, pid)
		} else if known {
			s.forget(i)
		}
		var got []int64
		s.each(func(i int32) {
			got = append(got, s.at(i).pid)
			if found, _ := s.find(s.at(i).pid); found != i {
				t.Fatalf("step %d: entry %d is found at %d", k, i, found)
			}
		})
		if !slices.Equal(got, want) || s.Len() != len(want) {
			t.Fatalf("step %d: %d producers: %v, want %v", k, s.Len(), got, want)
		}
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestHeapFollowsTheProducers(t *testing.T) {
	const partitions, producers = 200, 1000
	all := make([]State, partitions)
	before := liveHeap()
	for i := range int64(partitions * producers) {
		all[i%partitions].Note(Batch{PID: i, Count: 1, BaseOffset: i}, i/partitions)
	}
	if each := (liveHeap() - before) / partitions / producers; each > HeapBytes {
		t.Errorf("%d bytes for a producer", each)
	}
	for i := range all {
		all[i].Expire(producers, 1)
	}
	if each := (liveHeap() - before) / partitions; each > 1024 || all[0].Len() != 1 {
		t.Errorf("%d bytes for a partition with %d producers", each, all[0].Len())
	}
}
