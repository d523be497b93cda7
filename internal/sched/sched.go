// Package sched tells the kernel which processor a thread should have, and which threads go first when there are too
// few.
//
// Not its job: how much of the processors a thread gets. That stays fair, so it takes no privilege and starves nobody.
//
// Data: the length of a thread's time slice (sched_setattr(2)). Since Linux 6.12 a thread that wakes takes the
// processor at once from one with a longer slice, not at a tick some milliseconds later. Older kernels ignore it, and
// a sandbox may refuse it: it is a wish.
package sched

import (
	"time"

	"golang.org/x/sys/unix"
)

// The kernel's usual slice is 0.7 to 3 ms.
const (
	short = 500 * time.Microsecond
	long  = 50 * time.Millisecond
)

// YieldEach is how often a loop that keeps its thread had better call runtime.Gosched. Go's runtime interrupts whoever
// runs for 10 ms on end, and then looks after it thousands of times a second: docs/decisions/0023-wakes.md.
const YieldEach = 9 * time.Millisecond

// Urgent lets the calling thread go before others when it wakes, for good. Its goroutine must be locked to it.
func Urgent() { setSlice(0, short) }

// Preemptible runs work that lets any thread go first that wakes.
func Preemptible(work func()) {
	thread := unix.Gettid() // a goroutine that computes seldom leaves it
	setSlice(thread, long)
	defer setSlice(thread, 0)
	work()
}

// Yield gives the processor to a thread that waits for it. Preemptible does not always: one that has lately had more
// than its share is left waiting until a tick.
func Yield() { _, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0) }

// setSlice: thread 0 is the caller's, length 0 the usual one.
func setSlice(thread int, length time.Duration) {
	if attr, err := unix.SchedGetAttr(thread, 0); err == nil {
		attr.Runtime = uint64(length)
		_ = unix.SchedSetAttr(thread, attr, 0)
	}
}
