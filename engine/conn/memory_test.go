package conn

import (
	"testing"

	"millrace/internal/arena"
	"millrace/protocol"
)

// When storage and readers have most of the memory, frames wait for more, so that what was taken can be answered.
func TestFramesLeaveRoomForAnswers(t *testing.T) {
	w := newWorld(t, 64<<20)
	early := w.connect(0)
	early.in = request(protocol.Produce, 1, "", 100)
	for pool := w.s.core.Pool; pool.Held() < pool.Budget()/8*7; {
		pool.Get(arena.MaxSize)
	}
	for fd := range int32(600) {
		w.connect(1 + fd).in = request(protocol.Produce, 1, "", 70_000)[:60_000]
	}
	w.run()
	if w.s.Figures().Waiting == 0 {
		t.Fatal("there was memory for all")
	}
	w.answer(0, 30_000)
	if w.run(); len(early.correlations()) != 1 {
		t.Fatalf("not answered: %v", w.notes)
	}
}

// One commit may answer more producers than the share of responses has pages for.
func TestAllAreAnsweredAtOnce(t *testing.T) {
	const budget = 16 << 20
	w := newWorld(t, budget)
	for fd := range int32(budget/responsePart/arena.MinSize + 100) {
		w.socks[fd] = &sock{in: request(protocol.Produce, 1, "", 100)}
		w.order = append(w.order, w.socks[fd])
		w.s.Adopt(&Newcomer{Fd: fd})
	}
	for w.run(); len(w.asked) < len(w.order); w.run() {
		w.now += recallEach
	}
	for len(w.asked) > 0 {
		w.answer(0, 50)
	}
	if w.run(); len(w.notes) > 0 {
		t.Fatalf("%d are closed: %s", len(w.notes), w.notes[0])
	}
}
