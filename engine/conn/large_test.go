package conn

import (
	"testing"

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
