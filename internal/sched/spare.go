package sched

import (
	"runtime"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// Spare is the processors that no core is pinned to. The kernel likes to run a helper where the core has woken it, and
// there the core and the kernel's workers for its disk may wait behind it until a tick:
// docs/decisions/0090-spare-processors.md.
type Spare struct {
	set  unix.CPUSet
	free atomic.Int32
}

// Beside is what the process may use but for the processors of cores; none if those are not pinned (−1).
func Beside(cores []int) *Spare {
	s := new(Spare)
	_ = unix.SchedGetaffinity(0, &s.set) // none, if that fails
	for _, cpu := range cores {
		if cpu < 0 {
			return new(Spare)
		}
		s.set.Clear(cpu)
	}
	s.free.Store(int32(s.set.Count()))
	return s
}

// Run keeps work on the spare processors while there is one for it. Further work runs anywhere, so that the cores'
// idle time is used. Work must not make or resume a coroutine (iter.Pull): those allow no change of locking.
func (s *Spare) Run(work func()) {
	defer s.free.Add(1)
	if s.free.Add(-1) < 0 {
		work()
		return
	}
	runtime.LockOSThread() // also so that no new thread inherits the restriction
	defer runtime.UnlockOSThread()
	var before unix.CPUSet
	if unix.SchedGetaffinity(0, &before) == nil && unix.SchedSetaffinity(0, &s.set) == nil {
		defer func() { _ = unix.SchedSetaffinity(0, &before) }()
	}
	work()
}
