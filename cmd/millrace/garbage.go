package main

import (
	"context"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"time"
)

// The runtime keeps as much memory as the heap may take before the next collection. After a burst of cold requests,
// such as make thousands of partitions, that is twice what is needed, and a broker that only takes and gives records
// allocates nothing that would ever bring a collection about. One that writes to thousands of partitions allocates
// a few megabytes a second, and would gather as much garbage as lives.

const (
	garbageEvery = 2 * time.Second
	// With fewer bytes allocated between two looks the heap is at rest, or slow.
	restingHeap, slowHeap = 1 << 19, 24 << 20
	// From largeHeap on, a slow one is collected when it has grown by 1/slowPart.
	largeHeap, slowPart = 32 << 20, 4
	// worthFreeing is what a collection must be able to give back.
	worthFreeing = 16 << 20
)

// heap is what the runtime says of it, in bytes, without the ballast.
type heap struct {
	allocated uint64 // since the start
	held      uint64 // objects, dead or alive, and free pages that the kernel has not got back
	live      uint64 // at the last collection
}

func readHeap() heap {
	s := []runtimemetrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/gc/heap/live:bytes"},
	}
	runtimemetrics.Read(s)
	less := func(n uint64) uint64 { return n - min(n, uint64(len(ballast))) }
	return heap{s[0].Value.Uint64(), less(s[1].Value.Uint64() + s[2].Value.Uint64()), less(s[3].Value.Uint64())}
}

// wasteful says that the heap has grown little since before, and may hold much that it does not need.
func (h heap) wasteful(before heap) bool {
	grown := h.allocated - before.allocated
	return grown < restingHeap && h.held >= h.live+worthFreeing ||
		grown < slowHeap && h.live >= largeHeap && h.held >= h.live+h.live/slowPart
}

// freeGarbage gives the kernel back what a resting or slow heap does not need, until ctx ends.
func freeGarbage(ctx context.Context, every time.Duration) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for before := readHeap(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := readHeap()
		if now.wasteful(before) {
			debug.FreeOSMemory()
		}
		before = now
	}
}
