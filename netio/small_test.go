package netio

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"golang.org/x/sys/unix"
)

// small receives what the other end sends now, as a receive with Small.
func (h *harness) small(from, to *int32, text string) {
	h.t.Helper()
	m, tag := h.mem(4096), h.tag()
	h.submit(Op{Kind: OpRecv, Flags: Small, Fd: *to, Tag: tag, Mem: m})
	h.write(from, []byte(text))
	if h.want(tag, int32(len(text))); string(m[:len(text)]) != text {
		h.t.Fatalf("got %q, want %q", m[:len(text)], text)
	}
}

func (h *harness) write(fd *int32, b []byte) {
	h.t.Helper()
	m := h.mem(len(b))
	copy(m, b)
	if c := h.do(Op{Kind: OpSend, Flags: WaitAll, Fd: *fd, Mem: m}); int(c.Res) != len(b) {
		h.t.Fatalf("sent %d of %d", c.Res, len(b))
	}
}

// multishots are the ring's; nil where it has none.
func (h *harness) multishots() *multishots {
	if u, ok := h.ring.(*uring); ok && u.multishots.work {
		return &u.multishots
	}
	return nil
}

func TestSmallReceivesNeedNoSubmission(t *testing.T) {
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		a, b := h.tcp()
		h.small(a, b, "first")
		u, _ := h.ring.(*uring)
		before := uint32(0)
		if u != nil {
			before = u.k.tail
		}
		const n = 2 * providedCount
		for range n {
			h.small(a, b, "again")
		}
		if h.multishots() != nil && u.k.tail-before != n {
			t.Errorf("%d submissions for %d sends and receives", u.k.tail-before, n)
		}
	})
}

func TestSmallReceiveIsCancelledAndPollFollows(t *testing.T) {
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		a, b := h.tcp()
		h.small(a, b, "first")
		m, recv, poll := h.mem(64), h.tag(), h.tag()
		h.submit(Op{Kind: OpRecv, Flags: Small, Fd: *b, Tag: recv, Mem: m})
		h.nothing(recv)
		if c := h.do(Op{Kind: OpCancel, Fd: *b, Target: recv}); c.Res != 0 {
			t.Errorf("cancel: %s", errName(c.Res))
		}
		h.want(recv, -int32(unix.ECANCELED))
		h.submit(Op{Kind: OpPoll, Fd: *b, Tag: poll})
		h.nothing(poll)
		h.write(a, []byte("late"))
		if c := h.wait(poll); c.Res&unix.POLLIN == 0 || m[0] != 0 {
			t.Errorf("poll: %d; the cancelled receive has %q", c.Res, m[:4])
		}
		if c := h.do(Op{Kind: OpRecv, Fd: *b, Mem: m}); string(m[:max(c.Res, 0)]) != "late" {
			t.Errorf("%d: %q", c.Res, m)
		}
	})
}

func TestSmallReceiveTellsOfAReset(t *testing.T) {
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		a, b := h.tcp()
		h.small(a, b, "first")
		h.do(Op{Kind: OpShutdown, Flags: Abort, Fd: *a})
		h.nothing(h.tag()) // the ring learns of it while no receive waits
		if c := h.do(Op{Kind: OpRecv, Flags: Small, Fd: *b, Mem: h.mem(64)}); c.Res != -int32(unix.ECONNRESET) {
			t.Errorf("receive: %d %s", c.Res, errName(c.Res))
		}
	})
}

func TestReadAheadEndsWithItsSocket(t *testing.T) {
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		for range 50 { // each has the descriptors of the last
			a, b := h.tcp()
			h.small(a, b, "mine")
			h.write(a, []byte("never read"))
			for _, fd := range []*int32{b, a} {
				h.do(Op{Kind: OpClose, Fd: *fd})
				*fd = -1
			}
		}
		h.nothing(h.tag())
		if m := h.multishots(); m != nil && m.Len()+m.buffers.taken != 0 {
			t.Errorf("%d receives and %d buffers are left", m.Len(), m.buffers.taken)
		}
	})
}

// The receive that the ring keeps armed would hold the socket open behind its descriptor.
func TestIdleCloseReachesThePeer(t *testing.T) {
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		for _, small := range []bool{true, false} {
			a, b := h.tcp()
			if small {
				h.small(a, b, "first")
			}
			end := h.tag()
			h.submit(Op{Kind: OpRecv, Fd: *a, Mem: h.mem(16), Tag: end})
			h.nothing(end)
			h.submit(Op{Kind: OpClose, Flags: Idle, Fd: *b})
			if u, ok := h.ring.(*uring); ok && !small && u.k.staged() != 1 {
				t.Errorf("%d submissions, where there is nothing to cancel", u.k.staged())
			}
			*b = -1
			h.want(end, 0)
		}
	})
}

// A socket that nobody reads takes all buffers at most, its sender is held up, and others are served meanwhile.
func TestFloodAfterSmallReceives(t *testing.T) {
	onEngines(t, Options{}, func(t *testing.T, h *harness) {
		a, b := h.tcp()
		c, d := h.tcp()
		h.small(a, b, "first")
		h.small(c, d, "first")
		flood, send := h.mem(64<<20), h.tag()
		_, _ = rand.NewChaCha8([32]byte{}).Read(flood)
		h.submit(Op{Kind: OpSend, Flags: WaitAll, Fd: *a, Tag: send, Mem: flood})
		for range 100 {
			h.small(c, d, "beside")
		}
		h.nothing(send)
		got := h.mem(len(flood))
		for n := 0; n < len(got); {
			r := h.do(Op{Kind: OpRecv, Flags: WaitAll, Fd: *b, Mem: got[n:]})
			if r.Res <= 0 {
				t.Fatalf("at %d: %s", n, errName(r.Res))
			}
			n += int(r.Res)
		}
		if h.want(send, int32(len(flood))); !bytes.Equal(got, flood) {
			t.Error("other bytes")
		}
	})
}
