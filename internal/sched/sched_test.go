package sched

import (
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func slice(t *testing.T) time.Duration {
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(attr.Runtime)
}

func TestSlices(t *testing.T) {
	runtime.LockOSThread() // the thread ends with the test
	usual := slice(t)
	wantLong, wantShort := long, short
	if usual == 0 { // before Linux 6.12
		wantLong, wantShort = 0, 0
	}
	var during time.Duration
	Preemptible(func() { during = slice(t) })
	if after := slice(t); during != wantLong || after != usual {
		t.Errorf("%v during the work and %v after it, want %v and %v", during, after, wantLong, usual)
	}
	if Urgent(); slice(t) != wantShort {
		t.Errorf("an urgent thread has %v, want %v", slice(t), wantShort)
	}
}
