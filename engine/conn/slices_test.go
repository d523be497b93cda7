package conn

import (
	"testing"

	"millrace/protocol"
)

// TestSlices: beside writers long responses go in slices, with a pause only while a commit is on its way; the more is
// received meanwhile, the larger they are.
func TestSlices(t *testing.T) {
	const responses, size = 12, 150_000
	for name, c := range map[string]struct {
		writers     Writers
		produced    int // bytes a turn
		least, most int // sends
		pauses      bool
	}{
		"alone":           {Writers{}, 0, 1, 1, false},
		"between commits": {Writers{Lately: true}, 0, 12, 12, false},
		"during a commit": {Writers{Lately: true, Now: true}, 0, 12, 12, true},
		"much is written": {Writers{Lately: true}, 500_000, 2, 3, false},
	} {
		w := newWorld(t, 64<<20)
		k := w.connect(3)
		for i := range int32(responses) {
			k.in = append(k.in, request(protocol.Produce, i, "c", 10)...)
		}
		w.run()
		for len(w.asked) > 0 {
			w.answer(0, size)
		}
		w.writers = c.writers
		sends, pauses := 0, 0
		for w.turn(1 << 30); len(k.out) < responses*size && sends+pauses < 1000; w.turn(1 << 30) {
			w.s.core.Stats.Copied.Received += uint64(c.produced)
			if k.send != nil {
				sends++
			} else if pauses++; w.s.Wakes() != w.now+slicePause {
				t.Fatalf("%s: the next slice is due at %d, now is %d", name, w.s.Wakes(), w.now)
			} else {
				w.now += slicePause
			}
		}
		if got := len(k.correlations()); got != responses || sends < c.least || sends > c.most || pauses > 0 != c.pauses {
			t.Errorf("%s: %d responses in %d sends, with %d pauses", name, got, sends, pauses)
		}
	}
}
