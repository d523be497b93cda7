package engine

import "golang.org/x/sys/unix"

// longSlice is more than the kernel's usual one, in nanoseconds.
const longSlice = 50_000_000

// preemptible runs a computation so that any thread that wakes takes the processor from it at once, not at the next
// tick, milliseconds later. Since Linux 6.12 a longer slice does that; older kernels ignore it. A lower priority could
// not be undone, and would starve logins on a busy machine.
func preemptible(work func() any) any {
	thread := unix.Gettid() // a goroutine that computes seldom leaves it
	attr, err := unix.SchedGetAttr(thread, 0)
	if err != nil {
		return work()
	}
	attr.Runtime = longSlice
	_ = unix.SchedSetAttr(thread, attr, 0)
	v := work()
	attr.Runtime = 0
	_ = unix.SchedSetAttr(thread, attr, 0)
	return v
}
