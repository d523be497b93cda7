package netio

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// TestSendMapped: pieces of a mapped file and of memory arrive in their order, however little the socket
// takes at a time, and those of the file without a copy. What the file does not have any more is an error.
func TestSendMapped(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	data := bytes.Repeat([]byte("0123456789abcdefghijklm"), 100_000)
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	mem, err := unix.Mmap(int(file.Fd()), 0, len(data), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(mem) }()
	base := uintptr(unsafe.Pointer(&mem[0]))
	o := Options{Mapped: func(at uintptr) (int32, int64, bool) {
		return int32(file.Fd()), int64(at - base), at >= base && at-base < uintptr(len(data))
	}}
	onEngines(t, o, func(t *testing.T, h *harness) {
		from, to := h.tcp()
		for fd, waits := range map[*int32]bool{from: false, to: true} {
			if err := unix.SetNonblock(int(*fd), !waits); err != nil {
				t.Fatal(err)
			}
		}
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
			if c.Res <= 0 {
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
	if err := os.Truncate(name, 0); err != nil {
		t.Fatal(err)
	}
	onEngines(t, o, func(t *testing.T, h *harness) {
		from, _ := h.tcp()
		if c := h.do(Op{Kind: OpSend, Fd: *from, Vec: vecOf(mem)}); c.Res != -int32(unix.EFAULT) {
			t.Errorf("behind the file's end: %d", c.Res)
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
