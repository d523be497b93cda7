package conn

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"millrace/protocol"
)

const (
	deferBudget = 16 << 20
	deferAnswer = 900 << 10 // there is room for one
)

// deferWorld has so many clients whose requests are with their handlers.
func deferWorld(t *testing.T, clients int32, body int) *world {
	w := newWorld(t, deferBudget)
	w.s.core.Rules[protocol.Metadata].Repeatable = true
	for fd := range clients {
		w.connect(fd).in = request(protocol.Metadata, fd, "", body)
		w.run()
	}
	return w
}

func (w *world) nothingLeft() {
	w.t.Helper()
	if s := w.s; s.responses|s.largeResponses|s.copied|s.deferred.bytes != 0 || s.deferred.count() > 0 {
		w.t.Fatalf("left: %d and %d of responses, %d copied, %+v", s.responses, s.largeResponses, s.copied, s.deferred)
	}
}

// Requests come again in their order and as they were, before what follows on their connections.
func TestDeferredComeAgain(t *testing.T) {
	w := deferWorld(t, 4, 100)
	for range 3 {
		w.answer(0, deferAnswer)
	}
	if w.answer(0, smallResponse); w.s.deferred.count() != 3 || w.s.copied != 0 || !w.s.Tight() {
		t.Fatalf("%d wait, %d bytes count as copied", w.s.deferred.count(), w.s.copied)
	}
	w.s.HangUp(w.s.slots[2])
	w.socks[1].in = request(protocol.Produce, 9, "overwrites the first", 100)
	var order []int32
	w.served = func(f *Frame) {
		if order = append(order, f.Correlation); !bytes.Equal(f.Body, make([]byte, 100)) {
			t.Errorf("request %d is %q", f.Correlation, f.Body)
		}
	}
	for w.run(); len(w.asked) > 0; w.run() {
		w.answer(0, deferAnswer)
	}
	if !slices.Equal(order, []int32{1, 9, 3}) && !slices.Equal(order, []int32{1, 3, 9}) {
		t.Fatalf("served: %v", order)
	}
	if got := w.socks[1].correlations(); !slices.Equal(got, []int32{1, 9}) || len(w.notes) > 0 {
		t.Fatalf("answered: %v; %v", got, w.notes)
	}
	w.nothingLeft()
}

func TestDeferredAreBounded(t *testing.T) {
	const body = 60_000
	w := deferWorld(t, 2, body)
	w.answer(0, deferAnswer)
	w.answer(0, deferAnswer)
	w.run() // the second has the room, and keeps it
	for fd := int32(2); len(w.notes) == 0; fd++ {
		w.connect(fd).in = request(protocol.Metadata, fd, "", body)
		for w.run(); len(w.asked) < 2; w.run() {
			w.now += recallEach
		}
		if w.answer(1, 2*deferAnswer); w.s.deferred.bytes > deferBudget/copiedPart {
			t.Fatalf("%d bytes wait", w.s.deferred.bytes)
		}
	}
	if n := w.s.deferred.count(); n != deferBudget/copiedPart/body {
		t.Fatalf("%d wait", n)
	}
	for cn := range w.s.All() {
		w.s.HangUp(cn)
	}
	w.run()
	w.nothingLeft()
}

// An answer beyond the share of all neither waits for small ones nor holds them up. One that can never fit does not wait.
func TestOneHugeAnswer(t *testing.T) {
	w := deferWorld(t, 4, 100)
	for _, size := range []int{30_000, deferBudget / 3, 30_000, 2 * deferBudget} {
		w.answer(0, size)
	}
	if w.s.deferred.count() > 0 || len(w.notes) != 1 {
		t.Fatalf("%d wait; %v", w.s.deferred.count(), w.notes)
	}
	w.run()
	w.nothingLeft()
}

// Who ends a task may hang up on others.
func TestReleasedTasksOutlastCallsToTheSet(t *testing.T) {
	w := newWorld(t, 64<<20)
	w.s.released = append(make([]any, 0, 8), "first", "second")
	ending := w.s.Released()
	w.s.released = append(w.s.released, "third", "fourth")
	if got := fmt.Sprint(ending); got != "[first second]" {
		t.Error(got)
	}
	if got := fmt.Sprint(w.s.Released()); got != "[third fourth]" || len(w.s.Released()) > 0 {
		t.Error(got)
	}
}
