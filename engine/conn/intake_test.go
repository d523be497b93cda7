package conn

import (
	"testing"

	"millrace/protocol"
)

// Where sockets count, those of the first busy connections may grow, as far as there is memory, and only they.
func TestFewSocketsGrow(t *testing.T) {
	for _, count := range []bool{true, false} {
		w := newWorld(t, 2*growingShare*socketHolds)
		w.s.core.SocketsCount, w.echo = count, true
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
		send("the second", w.connect(4), receivedMost, false)
		send("the third", third, receivedMost, true)
		calm.ended = true
		send("the third, after the calm one's end,", third, receivedMost, true)
		first.ended = true
		w.run()
		send("the third, after the first one's end,", third, receivedMost, false)
	}
}
