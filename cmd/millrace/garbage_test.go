package main

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

func TestOnlyRestingAndSlowHeapsAreFreed(t *testing.T) {
	const mib = 1 << 20
	before := heap{allocated: 500 * mib}
	for name, c := range map[string]struct {
		now  heap
		want bool
	}{
		"after a burst":  {heap{500 * mib, 120 * mib, 60 * mib}, true},
		"busy":           {heap{600 * mib, 120 * mib, 60 * mib}, false},
		"slow and large": {heap{510 * mib, 80 * mib, 60 * mib}, true},
		"slow and small": {heap{510 * mib, 40 * mib, 10 * mib}, false},
		"slow and huge":  {heap{510 * mib, 900 * mib, 800 * mib}, false},
		"little to gain": {heap{500 * mib, 70 * mib, 60 * mib}, false},
	} {
		if got := c.now.wasteful(before); got != c.want {
			t.Errorf("%s: wasteful %v", name, got)
		}
	}
}

func TestGarbageGoesBack(t *testing.T) {
	debug.FreeOSMemory()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // nobody else shall do it
	runtime.KeepAlive(make([]byte, 4*worthFreeing))
	held := readHeap().held
	go freeGarbage(t.Context(), time.Millisecond)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); readHeap().held > held-3*worthFreeing; <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("the heap holds %d bytes, and held %d", readHeap().held, held)
		}
	}
}
