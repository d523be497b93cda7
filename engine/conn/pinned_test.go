package conn

import (
	"testing"

	"millrace/internal/vfs"
	"millrace/netio"
	"millrace/protocol"
)

// fetch has a client answered with so many bytes in so many windows, and says whether it gets copies.
func (w *world) fetch(k *sock, size, windows int) (copied bool) {
	k.in = request(protocol.Fetch, 1, "", 10)
	w.run()
	to := w.asked[0].to
	w.asked = nil
	w.s.RespondPieces(w.s.Find(to), to, nil, Pieces{Vec: []netio.Vec{Piece(make([]byte, size))}, Size: size,
		Windows: windows})
	w.turn(0)
	defer w.run()
	return k.send.Flags&netio.CopyMapped != 0
}

// Who has not asked again may have pages in its socket. Others get copies while those are too many.
func TestPinnedPagesAreBounded(t *testing.T) {
	w := newWorld(t, 64<<20) // for 16 windows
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
		if got := w.fetch(step.k, step.size, step.windows); got != step.copied {
			t.Fatalf("step %d: copied %t", i, got)
		}
	}
	b.ended, c.ended = true, true
	if w.run(); w.s.pinned != 0 || !b.closed || !c.closed {
		t.Errorf("%d bytes are left of clients that are gone", w.s.pinned)
	}
}

// A client has read its answer, and says no more.
func TestSilentClientsPinNothing(t *testing.T) {
	w := newWorld(t, 64<<20)
	k := w.connect(1)
	w.fetch(k, 1<<20, 3)
	for _, step := range []struct{ queued, windows int32 }{{1, 2}, {0, 0}} {
		k.queued, w.now = step.queued, w.now+20*quiet
		if w.run(); w.s.pinned != int64(step.windows)*vfs.PageWindow {
			t.Errorf("%d bytes are pinned by %d in the socket", w.s.pinned, step.queued)
		}
	}
}

// To ask again frees no pages: what counts is how many the socket can still have.
func TestFetchingWithoutReading(t *testing.T) {
	w := newWorld(t, 64<<20)
	k := w.connect(1)
	for i := range 20 {
		if copied := w.fetch(k, netio.MappedLeast, 1); copied != (i >= 16) {
			t.Fatalf("fetch %d: copied %t", i, copied)
		}
		k.queued += netio.MappedLeast
	}
	for _, step := range []struct{ queued, windows int32 }{{3 * netio.MappedLeast, 5}, {1, 2}, {0, 0}} {
		k.queued = step.queued
		if w.fetch(k, 100, 0); w.s.pinned != int64(step.windows)*vfs.PageWindow {
			t.Fatalf("%d bytes are pinned by %d in the socket", w.s.pinned, step.queued)
		}
	}
}

// Nor does the end of a connection: its pages count until the client has them, or has had time enough.
func TestEndingWithoutReading(t *testing.T) {
	for name, end := range map[string]func(*world, *sock){
		"read":    func(_ *world, k *sock) { k.queued = 0 },
		"stopped": func(w *world, _ *sock) { w.s.Stop() },
		"late":    func(w *world, _ *sock) { w.now += lingerMost },
	} {
		w := newWorld(t, 64<<20)
		k := w.connect(1)
		w.fetch(k, 1<<20, 3)
		k.queued, k.ended = 1<<20, true
		for range 3 {
			if w.run(); k.closed || k.reset || w.s.pinned != 3*vfs.PageWindow {
				t.Fatalf("%s: closed %t, reset %t, %d bytes pinned", name, k.closed, k.reset, w.s.pinned)
			}
			w.now += lingerPause
		}
		end(w, k)
		if w.run(); !k.closed || k.reset != (name == "late") || w.s.pinned != 0 || w.s.live != 0 {
			t.Errorf("%s: closed %t, reset %t, %d bytes pinned", name, k.closed, k.reset, w.s.pinned)
		}
	}
}

// Where sockets count, one takes much only of an answer that is reckoned, also if that has no pages.
func TestSocketsThatCount(t *testing.T) {
	for _, count := range []bool{true, false} {
		w := newWorld(t, 20<<20) // for two full sockets and a half
		const unsentMost = 70_000
		if count {
			w.s.core.Sockets.Send = unsentMost
		}
		a, b, c := w.connect(1), w.connect(2), w.connect(3)
		for i, step := range []struct {
			k       *sock
			size    int
			limited bool
		}{
			{a, 100, true}, {a, 5 << 20, false}, {b, 4 << 20, false},
			{c, 3 << 20, true}, {c, 2 << 20, false},
			{a, unsentMost, true}, // and its socket is found empty
			{c, 3 << 20, false},
		} {
			if w.fetch(step.k, step.size, 0); (step.k.unsentMost == unsentMost) != (count && step.limited) {
				t.Errorf("count %t, step %d: limit %d, with %d bytes pinned", count, i, step.k.unsentMost, w.s.pinned)
			}
		}
	}
}
