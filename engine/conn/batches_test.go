package conn

import (
	"bytes"
	"slices"
	"testing"

	"millrace/protocol"
)

const keyedBatches = turnBatches / 2

// keyedWorld has so many producers with three requests of keyedBatches each, which have come while storage is behind.
// Requests with a negative correlation id have one batch. turn makes one, and says whose were served in it.
func keyedWorld(t *testing.T, producers int32) (w *world, turn func() []int32) {
	w = newWorld(t, 1<<30)
	var served []int32
	w.echo, w.served = true, func(f *Frame) {
		if served = append(served, f.Correlation); f.Correlation < 0 {
			w.s.Batches(f, 1)
		} else {
			w.s.Batches(f, keyedBatches)
		}
	}
	w.connect(1000).in = request(protocol.Produce, -1, "", 2000)
	w.run()
	w.behind = true
	for fd := range producers {
		w.connect(fd).in = bytes.Repeat(request(protocol.Produce, fd, "", 2000), 3)
	}
	w.run()
	if len(served) != 1 || w.s.Wakes() != w.now+retryPause {
		t.Fatalf("while storage is behind: %v served, the next turn in %d ns", served, w.s.Wakes()-w.now)
	}
	w.behind = false
	return w, func() []int32 {
		served = nil
		w.turn(1 << 30)
		return served
	}
}

func TestManyBatchesTakeTurns(t *testing.T) {
	w, turn := keyedWorld(t, 5)
	w.s.HangUp(w.s.slots[1+2])
	for i, want := range [][]int32{{0, 0}, nil, {1, 1}, nil, {3, 3}, nil, {4, 4}, nil, {0, 1}, nil, {3, 4}} {
		if i > 0 && w.s.Wakes() != w.now {
			t.Fatalf("the core sleeps before turn %d", i)
		}
		if got := turn(); !slices.Equal(got, want) {
			t.Fatalf("turn %d: %v, want %v", i, got, want)
		}
	}
	if w.run(); w.s.Wakes() == w.now {
		t.Fatal("the core does not sleep")
	}
}

// That is known of a connection's last request, or because this one is too small for many.
func TestFewBatchesDoNotQueue(t *testing.T) {
	w, turn := keyedWorld(t, 20)
	w.behind = true
	w.connect(1001).in = request(protocol.Produce, -2, "", 100)
	w.socks[1000].in, w.behind = request(protocol.Produce, -1, "", 2000), false
	if got := append(turn(), turn()...); !slices.Contains(got, -1) || !slices.Contains(got, -2) {
		t.Fatalf("served: %v", got)
	}
}
