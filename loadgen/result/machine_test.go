package result

import (
	"math"
	"testing"
	"time"

	"github.com/prometheus/procfs"
)

// Ten seconds on two processors, in which broker and generator took four, half of that in user mode.
func TestMachineByTheClock(t *testing.T) {
	type stat = procfs.CPUStat
	own := &Cost{CPUSeconds: 2, User: 1}
	for _, c := range []struct {
		name          string
		cores         int
		did           stat
		busy, foreign float64
	}{
		{"fair samples", 2, stat{User: 2, System: 2, SoftIRQ: 1, Idle: 12, Iowait: 3}, 5, 0},
		{"ticks miss the load", 2, stat{User: 0.3, Idle: 15}, 5, 0},
		{"ticks meet it every time", 2, stat{User: 4, System: 6, Idle: 15}, 5, 0},
		{"they meet it in user mode", 2, stat{User: 10, Idle: 16}, 4, 0},
		{"another process", 2, stat{User: 5, System: 3, Idle: 12}, 8, 3},
		{"stolen", 2, stat{User: 2, System: 3, Steal: 2, Idle: 13}, 5, 0},
		{"stolen while idle", 2, stat{User: 2, System: 2, Steal: 2, Idle: 16}, 4, 0},
		{"a sandbox", 2, stat{User: 3, System: 3}, 6, 1},
		{"a processor more", 3, stat{User: 2, System: 3, Idle: 20}, 5, 0},
	} {
		first, last := stat{}, c.did
		if last.Idle > 0 {
			first.Idle, last.Idle = 100, last.Idle+100
		}
		m := machineAt(70*time.Second, c.cores, last).Since(machineAt(60*time.Second, 2, first), own, own)
		if off := math.Abs(m.Busy-c.busy) + math.Abs(m.Foreign-c.foreign) + math.Abs(m.sampled()-c.busy); off > 1e-9 {
			t.Errorf("%s: %+v, want %v busy and %v of others", c.name, m, c.busy, c.foreign)
		}
	}
}
