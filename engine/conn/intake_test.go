package conn

import (
	"testing"

	"millrace/protocol"
)

// Where sockets count, those of the first busy connections may grow, as far as there is memory, and only they.
func TestFewSocketsGrow(t *testing.T) {
	const receivedMost = 50_000
	for _, count := range []bool{true, false} {
		w := newWorld(t, 2*growingShare*socketHolds)
		if w.echo = true; count {
			w.s.core.Sockets.Receive = receivedMost
		}
		send := func(who string, k *sock, size int, limited bool) {
			k.in = request(protocol.Produce, 1, "", size)
			if w.run(); (k.receivedMost == receivedMost) != (count && limited) {
				t.Errorf("count %t: %s has a limit of %d", count, who, k.receivedMost)
			}
		}
		calm, first, third := w.connect(1), w.connect(2), w.connect(3)
		for range 5 {
			send("a calm one", calm, receivedMost/2, true)
			w.now += 2 * quiet
		}
		send("the first", first, receivedMost, false)
		second := w.connect(4)
		send("the second", second, receivedMost, false)
		send("the third", third, receivedMost, true)
		calm.ended = true
		send("the third, after the calm one's end,", third, receivedMost, true)
		first.ended = true
		w.run()
		send("the third, after the first one's end,", third, receivedMost, false)
		fourth := w.connect(5)
		for range calmAfter/(5*quiet) - 1 {
			w.now += 5 * quiet
			send("the second, which stays busy,", second, receivedMost, false)
			send("the third, which has become calm,", third, 100, false)
			send("the fourth", fourth, receivedMost, true)
		}
		w.now += 15 * quiet // idle checks may be ten seconds apart
		send("the third, after a calm minute,", third, 100, true)
		send("the fourth, in its place,", fourth, receivedMost, false)
	}
}
