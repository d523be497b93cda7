package netio

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/internal/clock"
)

// mappedFile is a file whose pages are resident up to a position that the test sets.
type mappedFile struct {
	file     *os.File
	mem      []byte
	resident atomic.Int64
	disk     chan error // answers Populate
}

func newMappedFile(t *testing.T) *mappedFile {
	name := filepath.Join(t.TempDir(), "file")
	data := bytes.Repeat([]byte("0123456789abcdefghijklm"), 100_000)
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	mem, err := unix.Mmap(int(file.Fd()), 0, len(data), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Munmap(mem) })
	m := &mappedFile{file: file, mem: mem, disk: make(chan error)}
	m.resident.Store(int64(len(mem)))
	return m
}

func (m *mappedFile) File(at uintptr) (fd int32, off int64, ok bool) {
	off = int64(at - address(m.mem))
	return int32(m.file.Fd()), off, off >= 0 && off < int64(len(m.mem))
}

func (m *mappedFile) Resident(at uintptr) bool {
	_, off, ok := m.File(at)
	return !ok || off < m.resident.Load()
}

func (m *mappedFile) Populate(uintptr) error {
	err := <-m.disk
	if err == nil {
		m.resident.Store(int64(len(m.mem)))
	}
	return err
}

// sender is a socket as a broker's are, and its other end, whose reads wait.
func sender(t *testing.T, h *harness) (from, to *int32) {
	from, to = h.tcp()
	if err := errors.Join(unix.SetNonblock(int(*from), true), unix.SetNonblock(int(*to), false)); err != nil {
		t.Fatal(err)
	}
	return from, to
}

// TestSendMapped: pieces of a mapped file and of memory arrive in their order, however little the socket
// takes at a time, and those of the file without a copy. What the file does not have any more is an error.
func TestSendMapped(t *testing.T) {
	mapped := newMappedFile(t)
	mem := mapped.mem
	o := Options{Mapped: mapped}
	onEngines(t, o, func(t *testing.T, h *harness) {
		from, to := sender(t, h)
		m := h.mem(64)
		copy(m, "head middle tail")
		var want []byte
		var vec []Vec
		for _, p := range [][]byte{m[:5], mem[100:900_000], m[5:12], mem[7:2000], mem[1_000_000:], m[12:16]} {
			vec = append(vec, vecOf(p)...)
			want = append(want, p...)
		}
		got := make(chan []byte)
		go func() {
			all, buf := []byte(nil), make([]byte, 50_000)
			for len(all) < len(want) {
				n, err := unix.Read(int(*to), buf)
				if errors.Is(err, unix.EINTR) {
					continue
				}
				if n <= 0 || err != nil {
					break
				}
				all = append(all, buf[:n]...)
			}
			got <- all
		}()
		for len(vec) > 0 {
			c := h.do(Op{Kind: OpSend, Fd: *from, Vec: vec})
			if c.Res < 0 {
				t.Fatalf("sent %d: %s", c.Res, errName(c.Res))
			}
			for n := uint64(c.Res); n > 0; {
				k := min(n, vec[0].Len)
				vec[0].Base, vec[0].Len = (*byte)(unsafe.Add(unsafe.Pointer(vec[0].Base), k)), vec[0].Len-k
				if n -= k; vec[0].Len == 0 {
					vec = vec[1:]
				}
			}
		}
		if all := <-got; !bytes.Equal(all, want) {
			t.Fatalf("%d other bytes than %d", len(all), len(want))
		}
		if n := h.ring.Uncopied(); n < uint64(len(want))/2 {
			t.Errorf("only %d of %d bytes were not copied", n, len(want))
		}
	})

	// Who was told of 0 bytes would send again, for ever.
	if err := os.Truncate(mapped.file.Name(), 0); err != nil {
		t.Fatal(err)
	}
	onEngines(t, o, func(t *testing.T, h *harness) {
		from, _ := h.tcp()
		if c := h.do(Op{Kind: OpSend, Fd: *from, Vec: vecOf(mem)}); c.Res != -int32(unix.EFAULT) {
			t.Errorf("behind the file's end: %d", c.Res)
		}
	})
}

// A send ends before a piece that is not resident, large or small. The ring goes on while that is read.
func TestSendStopsAtAbsentPages(t *testing.T) {
	m := newMappedFile(t)
	onEngines(t, Options{Mapped: m}, func(t *testing.T, h *harness) {
		for _, size := range []int{100, MappedLeast} {
			from, _ := sender(t, h)
			m.resident.Store(1000)
			absent := vecOf(m.mem[1000:][:size])
			all := slices.Concat(vecOf(h.mem(8)), vecOf(m.mem[:1000]), absent)
			do := func(kind Kind, vec []Vec, want int32) {
				t.Helper()
				if c := h.do(Op{Kind: kind, Fd: *from, Vec: vec}); c.Res != want {
					t.Fatalf("%d bytes: %d, want %d", size, c.Res, want)
				}
			}
			do(OpSend, all, 1008)
			do(OpSend, absent, -int32(unix.ENODATA))
			do(OpPopulate, all[:2], 0)
			for _, disk := range []error{unix.EFAULT, nil} {
				op := Op{Kind: OpPopulate, Fd: *from, Tag: h.tag(), Vec: all}
				h.submit(op)
				do(OpNop, nil, 0)
				if m.disk <- disk; (h.wait(op.Tag).Res == 0) != (disk == nil) {
					t.Fatalf("the disk says %v, and the op something else", disk)
				}
			}
			do(OpSend, absent, int32(size))
			before := h.ring.Uncopied()
			c := h.do(Op{Kind: OpSend, Flags: CopyMapped, Fd: *from, Vec: absent})
			if c.Res <= 0 || h.ring.Uncopied() != before {
				t.Errorf("%d bytes, of which %d were not copied", c.Res, h.ring.Uncopied()-before)
			}
		}
	})
}

// Pages that go while a send waits for room are not read by the kernel.
func TestWaitingSendLooksAgain(t *testing.T) {
	m := newMappedFile(t)
	onEngines(t, Options{Mapped: m}, func(t *testing.T, h *harness) {
		from, to := sender(t, h)
		m.resident.Store(1)
		filled := 0
		for n := 1; n > 0; filled += max(n, 0) {
			n, _ = unix.Write(int(*from), m.mem)
		}
		op := Op{Kind: OpSend, Fd: *from, Vec: vecOf(m.mem)}
		for op.Tag = h.tag(); ; op.Tag = h.tag() { // until the socket is full for good
			h.submit(op)
			var done [1]Completion
			if h.ring.Reap(done[:], clock.Mono().Add(200*time.Millisecond)) == 0 {
				break
			}
			filled += int(done[0].Res)
		}
		m.resident.Store(0)
		for buf := make([]byte, 1<<20); filled > 0; {
			n, _ := unix.Read(int(*to), buf)
			filled -= max(n, 0)
		}
		if res := h.wait(op.Tag).Res; res != 0 && res != -int32(unix.ENODATA) {
			t.Errorf("it has ended with %d", res)
		}
	})
}

// TestShortSendGoesFirst: it does not wait in its slot while a long one is made.
func TestShortSendGoesFirst(t *testing.T) {
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		short, shortPeer := h.tcp()
		long, _ := h.tcp()
		ops := []Op{
			{Kind: OpSend, Fd: *short, Tag: h.tag(), Mem: h.mem(8)},
			{Kind: OpSend, Fd: *long, Tag: h.tag(), Mem: h.mem(longSend)},
		}
		h.submit(ops...)
		fds := []unix.PollFd{{Fd: *shortPeer, Events: unix.POLLIN}}
		n, err := unix.Poll(fds, 5000)
		for errors.Is(err, unix.EINTR) {
			n, err = unix.Poll(fds, 5000)
		}
		if n != 1 {
			t.Errorf("the short one has not come before Reap: %v", err)
		}
		h.want(ops[0].Tag, 8)
		h.wait(ops[1].Tag)
	})
}

// A socket keeps what its peer has no room for, until that has read it or is gone.
func TestQueued(t *testing.T) {
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		m := h.mem(32 << 20)
		for name, end := range map[string]func(to int32, sent int32){
			"read":  func(to, sent int32) { h.do(Op{Kind: OpRecv, Flags: WaitAll, Fd: to, Mem: m[:sent]}) },
			"reset": func(to, _ int32) { h.do(Op{Kind: OpShutdown, Flags: Abort, Fd: to}) },
		} {
			from, to := sender(t, h)
			left := func() int32 { return h.do(Op{Kind: OpQueued, Fd: *from}).Res }
			if n := left(); n != 0 {
				t.Fatalf("%s: %d at first", name, n)
			}
			sent := h.do(Op{Kind: OpSend, Fd: *from, Mem: m}).Res
			if n := left(); n <= 0 {
				t.Fatalf("%s: %d of %d bytes", name, n, sent)
			}
			end(*to, sent)
			for until := time.Now().Add(10 * time.Second); left() != 0; {
				if time.Now().After(until) {
					t.Fatalf("%s: %d bytes stay", name, left())
				}
			}
		}
	})
}

// A socket whose peer reads nothing takes little while it is limited, and more afterwards.
func TestLimitUnsent(t *testing.T) {
	const limit, packets = 128 << 10, 2 * 64 << 10
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		m := h.mem(32 << 20)
		from, _ := sender(t, h)
		for _, most := range []int64{limit, 0} {
			set := h.do(Op{Kind: OpLimitUnsent, Fd: *from, Off: most}).Res
			h.do(Op{Kind: OpSend, Fd: *from, Mem: m})
			unsent, err := unix.IoctlGetInt(int(*from), unix.SIOCOUTQNSD)
			if set != 0 || err != nil || (unsent <= limit+packets) != (most == limit) {
				t.Fatalf("at most %d: result %d, %d bytes unsent, %v", most, set, unsent, err)
			}
		}
	})
}

func TestLimitReceived(t *testing.T) {
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		_, to := h.tcp()
		set := h.do(Op{Kind: OpLimitReceived, Fd: *to, Off: 50_000}).Res
		room, err := unix.GetsockoptInt(int(*to), unix.SOL_SOCKET, unix.SO_RCVBUF)
		if set != 0 || err != nil || room != 2*50_000 { // as much again is for the kernel's overhead
			t.Fatalf("result %d, room for %d bytes, %v", set, room, err)
		}
		set = h.do(Op{Kind: OpLimitReceived, Fd: *to}).Res
		if locks, err := unix.GetsockoptInt(int(*to), unix.SOL_SOCKET, unix.SO_BUF_LOCK); err == nil && locks != 0 {
			t.Fatalf("result %d, and it may still not grow", set)
		}
	})
}
