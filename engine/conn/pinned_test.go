package conn

import (
	"testing"

	"millrace/netio"
	"millrace/protocol"
)

// Who has not asked again may have pages in its socket. Others get copies while those are too many.
func TestPinnedPagesAreBounded(t *testing.T) {
	w := newWorld(t, 64<<20) // for 16 windows
	mem := make([]byte, 40<<20)
	copied := func(k *sock, size, windows int) bool {
		k.in = request(protocol.Fetch, 1, "", 10)
		w.run()
		to := w.asked[0].to
		w.asked = nil
		w.s.RespondPieces(w.s.Find(to), to, nil, []netio.Vec{Piece(mem[:size])}, size, windows)
		w.turn(0)
		defer w.run()
		return k.send.Flags&netio.CopyMapped != 0
	}
	a, b, c := w.connect(1), w.connect(2), w.connect(3)
	for i, step := range []struct {
		k             *sock
		size, windows int
		copied        bool
	}{
		{a, 1 << 20, 17, true}, {a, 1 << 20, 10, false}, {b, 1 << 20, 7, true}, {b, 1 << 20, 6, false},
		{c, 1 << 20, 1, true}, {c, 100, 0, false}, {a, 100, 0, false},
		{c, 40 << 20, 40, false}, // a socket takes a fifth of it
		{a, 1 << 20, 2, true},
	} {
		if got := copied(step.k, step.size, step.windows); got != step.copied {
			t.Fatalf("step %d: copied %t", i, got)
		}
	}
	b.ended, c.ended = true, true
	if w.run(); w.s.pinned != 0 {
		t.Errorf("%d bytes are left of clients that are gone", w.s.pinned)
	}
}
