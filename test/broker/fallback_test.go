package broker

import (
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// Where no ring can be had the broker serves by epoll and says why, unless io_uring was asked for.
func TestWithoutRings(t *testing.T) {
	Binary(t) // so that the compiler is not forbidden anything
	for name, c := range map[string]struct {
		above uint32 // entries
		errno unix.Errno
		why   string
	}{
		"as in a container":                {0, unix.EPERM, "seccomp"},
		"memory for the probe's ring only": {8, unix.ENOMEM, "uring ring"},
	} {
		t.Run(name, func(t *testing.T) {
			refuseRings(t, c.above, c.errno)
			if _, err := Try(t, "", "--io", "uring"); err == nil || !strings.Contains(err.Error(), c.why) {
				t.Errorf("--io uring: %v", err)
			}
			p := Start(t, "", "--cores", "2")
			ctx := within(t, time.Minute)
			must(t, client(t, p, kgo.DefaultProduceTopic("t")).ProduceSync(ctx, kgo.StringRecord("one")).FirstErr())
			if f := reader(t, p, "t").PollFetches(ctx); f.NumRecords() != 1 {
				t.Errorf("%d records: %v", f.NumRecords(), f.Errors())
			}
			if log := p.Log(); !strings.Contains(log, "io epoll") || !strings.Contains(log, c.why) {
				t.Error("it does not say so")
			}
			p.Stop(t)
		})
	}
}

// refuseRings has io_uring_setup(2) fail above so many entries, for the programs that the test starts. The filter is its
// thread's, which stays locked and so ends with the test.
func refuseRings(t *testing.T, above uint32, errno unix.Errno) {
	runtime.LockOSThread()
	const load, number, firstArgument = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, 0, 16 // of struct seccomp_data
	filter := []unix.SockFilter{
		{Code: load, K: number},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_IO_URING_SETUP, Jf: 3},
		{Code: load, K: firstArgument},
		{Code: unix.BPF_JMP | unix.BPF_JGT | unix.BPF_K, K: above, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(errno)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	must(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, e := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0,
		uintptr(unsafe.Pointer(&program))); e != 0 {
		t.Fatal(e)
	}
}
