package conn

import (
	"bytes"
	"fmt"
	"testing"

	"millrace/internal/clock"
	"millrace/protocol"
)

// crowdTurn is how long a turn takes in these tests.
const crowdTurn = clock.Instant(1_000_000)

// newCrowd has far more connections than its share for receive buffers, a MiB, has room for.
func newCrowd(t *testing.T) *world {
	w := newWorld(t, 8<<20)
	w.echo = true
	for fd := range int32(600) {
		w.socks[fd] = &sock{}
		w.order = append(w.order, w.socks[fd])
		w.s.Adopt(&Newcomer{Fd: fd, Host: "10.0.0.1"})
	}
	return w
}

// Clients that never stop sending neither wait for each other for ever, nor does one keep its place from the others.
func TestCrowdTakesTurns(t *testing.T) {
	for _, size := range []int{100, 5000, 60_000, 100_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			w := newCrowd(t)
			stream := bytes.Repeat(request(protocol.Produce, 1, "", size), 1+300_000/size)
			answers, unserved := make([]int, len(w.order)), len(w.order)
			for turn := 0; unserved > 0; turn++ {
				if turn == 2000 {
					t.Fatalf("%d are not served: %+v %q", unserved, w.s.Figures(), w.notes)
				}
				for i, k := range w.order {
					if len(k.in) == 0 {
						k.in = stream
					}
					before := answers[i]
					if answers[i] += len(k.correlations()); before < 3 && answers[i] >= 3 {
						unserved--
					}
				}
				w.now += crowdTurn
				w.turn(1 << 20)
			}
			if len(w.notes) > 0 {
				t.Errorf("%q", w.notes)
			}
		})
	}
}

// Clients that send too often to count as quiet, as consumers do, keep no buffers from others.
func TestCrowdOfPollers(t *testing.T) {
	w := newCrowd(t)
	for round := range 4 {
		for _, k := range w.order {
			k.in = request(protocol.Fetch, 1, "", 100)
		}
		for range quiet / 4 / crowdTurn {
			w.now += crowdTurn
			w.turn(1 << 20)
		}
		for i, k := range w.order {
			if len(k.correlations()) != 1 {
				t.Fatalf("round %d: client %d is not answered: %+v", round, i, w.s.Figures())
			}
		}
	}
}
