package main

import (
	"strings"
	"testing"

	"millrace/internal/vfs"
)

// No budget is larger than the limit that it is a part of, and what is too little is refused
// with the number needed.
func TestBudgetsFitTheirLimits(t *testing.T) {
	for _, cores := range []int{1, 4, 64} {
		for usable := int64(1 << 20); usable <= 64<<30; usable *= 2 {
			floor, most := memoryFloor(usable, cores), defaultMemory(usable, cores)
			if floor > most || most > usable/memoryShare {
				t.Errorf("%d MiB: %d to %d are taken", usable>>20, floor>>20, most>>20)
			}
			if checkMemory(usable, cores) == nil && most/int64(cores) < leastCore {
				t.Errorf("%d MiB for %d cores: too little, and not refused", usable>>20, cores)
			}
		}
		for _, limit := range []uint64{16, 32, 64, 256, 1024, 1 << 20, 1 << 63} {
			segments, connections, err := shareFiles(limit, cores)
			if err != nil {
				if !strings.Contains(err.Error(), "ulimit -n ") || limit > 1024 {
					t.Error(err)
				}
				continue
			}
			if uint64(segments+connections) >= limit || segments < leastFiles*cores || connections < leastFiles {
				t.Errorf("%d files, %d cores: %d segments, %d connections", limit, cores, segments, connections)
			}
		}
	}
	err := checkDisk(t.TempDir()+"/new", 1, func(string) (vfs.Space, error) {
		return vfs.Space{Free: 16 << 20}, nil
	})
	if err == nil || !strings.Contains(err.Error(), "needs 1") {
		t.Errorf("a small disk: %v", err)
	}
	wantUsage(t, func() error { _, err := given("memory.bytes=1048576", "cores=2").options(); return err }(), "33554432")
	if o, err := given("memory.bytes=67108864", "cores=1").options(); err != nil {
		t.Error(err)
	} else if c := &o.engine; 2*c.JournalFile/4 > c.MemoryBytes/4 || c.CacheBytes > c.MemoryBytes {
		t.Errorf("%+v", c)
	}
}
