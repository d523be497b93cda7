package conn

import (
	"testing"

	"millrace/internal/arena"
	"millrace/protocol"
)

// The eldest has a second while others wait for its memory. The time in which it was not read is not part of that,
// however soon after it the check comes.
func TestHeldUpIsNotSlow(t *testing.T) {
	w := newWorld(t, 64<<20)
	k, frame := w.connect(1), request(protocol.Produce, 1, "", 8<<20)
	cn := w.s.slots[0]
	k.in = frame[:1<<20]
	w.run()
	w.s.Pause(cn.ref(), PauseMoving)
	k.in = append(k.in, make([]byte, len(k.recv.Mem)-len(k.in))...) // what the receive under way waits for
	w.run()
	check := func() {
		w.s.Begin(w.now)
		w.s.large.short = true
		w.s.checkIdle()
	}
	check()
	w.timers = nil
	w.now += 2 * eldestStall
	w.s.Begin(w.now)
	w.s.Unpause(cn.ref(), PauseMoving)
	if w.run(); cn.in.op == opNone {
		t.Fatal("it is not read")
	}
	if check(); !cn.open() {
		t.Fatalf("closed at once: %v", w.notes)
	}
	w.now += eldestStall
	if check(); cn.open() {
		t.Fatal("it may send nothing for longer")
	}
}

// sendLarge has a new connection send a whole frame. Its request keeps the buffer, as a Produce does until it is stored.
func (w *world) sendLarge(size int) (held *arena.Buf) {
	k := w.connect(int32(len(w.order) + 1))
	k.in = request(protocol.Produce, 1, "", size)
	w.served = func(f *Frame) { held = w.s.Hold(f.To) }
	w.run()
	return held
}

// No connection keeps a large buffer for a frame that may never come, while another one waits for that memory.
func TestLargeBuffersGiveWay(t *testing.T) {
	for _, earlier := range []int{4, 12} { // within what is ample, and beyond
		w := newWorld(t, 64<<20)
		var held []*arena.Buf
		for range earlier {
			held = append(held, w.sendLarge(1_500_000))
		}
		if w.sendLarge(int(w.s.FrameMax())-100) != nil {
			t.Fatal("there was memory for all")
		}
		for _, b := range held {
			w.s.Release(b)
		}
		for range 2 * recallEach / largeRetry {
			w.now += largeRetry
			w.run()
		}
		if len(w.asked) != earlier+1 {
			t.Errorf("after %d others the largest frame still waits, with %d bytes held", earlier, w.s.large.held)
		}
	}
}

// Memory is not short any more when the last one who waited for it has gone: a pause within a frame is no fault then.
func TestShortageEndsWithItsWaiters(t *testing.T) {
	w := newWorld(t, 64<<20)
	held := w.sendLarge(16 << 20)
	w.sendLarge(20 << 20)
	w.now += largeRetry
	if w.run(); !w.s.large.short {
		t.Fatal("there was memory for both")
	}
	w.s.HangUp(w.s.slots[1])
	w.run()
	w.s.Release(held)
	k := w.connect(3)
	k.in = request(protocol.Produce, 1, "", 1<<20)[:1<<19]
	for range 5 {
		w.run()
		w.now += eldestStall
	}
	if k.ended {
		t.Fatalf("closed: %v", w.notes)
	}
}

// While memory is short a buffer is asked to be smaller than it is. That takes nothing out of the books.
func TestLargeBufferThatNeedNotGrow(t *testing.T) {
	w := newWorld(t, 256<<20)
	k := w.connect(1)
	k.in = request(protocol.Produce, 1, "", 2<<20)
	w.run()
	cn := w.s.slots[0]
	if cn.in.buf == nil || len(cn.in.buf.Mem) <= arena.MaxSize {
		t.Fatal("it has kept no large buffer")
	}
	if held := w.s.large.held; !w.s.growInput(cn, arena.MinSize) || w.s.large.held != held {
		t.Errorf("%d bytes are booked for %d", w.s.large.held, held)
	}
}

// Three quarters of a frame are in time after half of framePace, however large it is.
func TestPaceOfHugeFrames(t *testing.T) {
	w := newWorld(t, 64<<20)
	w.connect(1)
	huge := w.s.slots[0]
	huge.in.need, huge.in.wr, huge.large.spent = 400<<20, 300<<20, framePace/2
	if w.s.pace(huge, 0, true); !huge.open() {
		t.Errorf("it is closed: %v", w.notes)
	}
}
