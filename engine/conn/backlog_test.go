package conn

import (
	"slices"
	"testing"

	"millrace/internal/arena"
	"millrace/protocol"
)

// overloaded has so many producers that always have another frame, and storage that is behind after eight of those
// until drain is called. It keeps aligned frames until then. The order of serving is told by the clients' numbers.
func overloaded(t *testing.T, producers, size int) (w *world, order *[]int32, drain func()) {
	w, order = newWorld(t, 4<<30), new([]int32)
	w.echo = true
	w.s.core.Align = func([]byte, int) (int, bool) { return 0, true }
	var stored []*arena.Buf
	w.served = func(f *Frame) {
		if f.Correlation < 0 {
			return
		}
		if stored = append(stored, w.s.Hold(f.To)); f.Aligned != nil {
			w.s.Given(f.Aligned)
		}
		*order, w.behind = append(*order, f.Correlation), len(stored) >= 8
		k := w.socks[f.Correlation]
		k.in = append(k.in, request(protocol.Produce, f.Correlation, "", size)...)
	}
	for fd := range int32(producers) {
		w.connect(fd)
	}
	for fd, k := range w.order {
		k.in = request(protocol.Produce, int32(fd), "", size)
	}
	return w, order, func() {
		for _, b := range stored {
			w.s.Release(b)
		}
		stored, w.behind = stored[:0], false
		for w.run(); !w.behind; w.run() {
			w.now += retryPause
		}
		w.now += 10 * retryPause
	}
}

// All producers are served about as often, and most of them wait without memory.
func TestProducersTakeTurns(t *testing.T) {
	for _, c := range []struct{ producers, size int }{{200, 900_000}, {600, 200_000}, {100, 3_000_000}} {
		w, order, drain := overloaded(t, c.producers, c.size)
		for len(*order) < 2*c.producers {
			drain()
		}
		*order = nil
		most := int64(swollenFrom + max(4*callMost, 10*c.size)) // storage holds eight frames
		for len(*order) < 3*c.producers {
			if drain(); w.s.core.Pool.Held() > most {
				t.Fatalf("%+v: %d bytes are held", c, w.s.core.Pool.Held())
			}
		}
		turns := make([]int, c.producers)
		for _, fd := range *order {
			turns[fd]++
		}
		if least, most := slices.Min(turns), slices.Max(turns); least < 2 || most > 4 {
			t.Errorf("%+v: from %d to %d turns in three rounds", c, least, most)
		}
	}
}

// Who sends little is read as soon as storage has room, however many others wait.
func TestLightProducersDoNotQueue(t *testing.T) {
	w, _, drain := overloaded(t, 100, 900_000)
	light := w.connect(1000)
	for range 20 {
		light.in = request(protocol.Produce, -1, "", 100)
		if drain(); len(light.correlations()) != 1 {
			t.Fatalf("not answered, with %d in the queue", w.s.backlog.line.Len())
		}
	}
	if w.s.backlog.line.Len() < 50 {
		t.Fatal("too few wait")
	}
}
