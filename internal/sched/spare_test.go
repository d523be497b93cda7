package sched

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func allowed(t *testing.T) (set unix.CPUSet) {
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		t.Fatal(err)
	}
	return set
}

func TestSpare(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	all := allowed(t)
	cores := Server{Cores: max(all.Count()-1, 1)}.Processors()
	left := all // of one processor no core takes its own
	for _, cpu := range cores {
		if cpu >= 0 {
			left.Clear(cpu)
		}
	}
	s := Beside(cores)
	for range 2 {
		s.Run(func() {
			if got := allowed(t); got != left {
				t.Errorf("work may use %x, not %x", got[0], left[0])
			}
			_ = unix.SchedSetaffinity(0, &all) // as another thread would have it
			s.Run(func() {
				if allowed(t) != all {
					t.Error("two share one spare processor")
				}
			})
			_ = unix.SchedSetaffinity(0, &left)
		})
		if allowed(t) != all {
			t.Fatal("the thread stays restricted")
		}
	}
	Beside([]int{-1}).Run(func() {
		if allowed(t) != all {
			t.Error("work is restricted beside a core that is not pinned")
		}
	})
}
