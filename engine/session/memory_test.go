package session

import (
	"fmt"
	"runtime"
	"testing"
)

// A map does not shrink by itself, and what a session has forgotten is not counted.
func TestForgottenPartitionsTakeNoMemory(t *testing.T) {
	const sessions, many = 10, 20_000
	o := options()
	o.Slots, o.MaxPartitions = sessions, 2*many
	x, names := newTester(t, o), make([]string, many)
	for i := range names {
		names[i] = fmt.Sprint("b-", i)
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for range sessions {
		a := x.must(request{want: []string{"a-0"}})
		x.answer(a, quiet)
		x.answer(x.must(request{id: a.ID(), epoch: 1, want: names, forget: names}), quiet)
	}
	if grown := heap() - before; grown > 1<<20 || x.c.Stats().Partitions != sessions {
		t.Errorf("%d bytes for %+v", grown, x.c.Stats())
	}
	runtime.KeepAlive(names)
}
