package conn

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"millrace/internal/clock"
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
		"between commits": {Writers{Lately: true}, 0, 4, 4, false},
		"during a commit": {Writers{Lately: true, Now: true}, 0, 4, 4, true},
		"much is written": {Writers{Lately: true}, 500_000, 2, 3, false},
	} {
		w := newWorld(t, 64<<20)
		k := w.connect(3)
		for i := range int32(responses) {
			k.in = append(k.in, request(protocol.Produce, i, "c", 10)...)
		}
		w.run()
		w.writers = c.writers
		w.turn(0)
		w.now += holdMost // a commit that lasts
		for len(w.asked) > 0 {
			w.answer(0, size)
		}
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

// askedLong is a world in which so many clients have an answer of one long piece, and writers have just begun.
func askedLong(t *testing.T, clients int) (w *world, answer []byte) {
	w = newWorld(t, 64<<20)
	for fd := range int32(clients) {
		w.connect(3 + fd).in = request(protocol.Fetch, 0, "c", 10)
	}
	w.run()
	answer = make([]byte, 1_000_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(answer)
	binary.BigEndian.PutUint32(answer, uint32(len(answer)-4))
	for _, a := range w.asked {
		w.s.RespondCopy(a.to, answer)
	}
	w.asked, w.writers = nil, Writers{Lately: true}
	return w, answer
}

// TestOneSliceATurn: however many readers there are and however long their pieces, a turn sends one slice; they take
// turns, and get their bytes whole whatever their sockets take at a time.
func TestOneSliceATurn(t *testing.T) {
	for _, takes := range []int{1 << 30, sliceBytes - 1, 70_001} {
		w, answer := askedLong(t, 5)
		w.lends = takes%2 == 1
		for busy := true; busy; {
			busy = w.turn(takes)
			sent, least, most := uint64(0), len(answer), 0
			for _, k := range w.order {
				if least, most = min(least, len(k.out)), max(most, len(k.out)); k.send != nil {
					for _, v := range k.send.Vec {
						sent += v.Len
					}
				}
			}
			if sent > sliceBytes+2*sliceLeast || most-least > sliceBytes+sliceLeast {
				t.Fatalf("%d bytes in one turn; clients have %d to %d", sent, least, most)
			}
		}
		for i, k := range w.order {
			if !bytes.Equal(k.out, answer) {
				t.Errorf("%d at a time: client %d has %d other bytes than its %d", takes, i, len(k.out), len(answer))
			}
		}
	}
}

// TestShortResponsesDoNotWait: neither for a pause nor behind the line. And a pause is as long as what the socket took.
func TestShortResponsesDoNotWait(t *testing.T) {
	w, _ := askedLong(t, 3)
	w.writers.Now, w.echo = true, true
	w.turn(0)
	w.now += holdMost
	w.turn(0)
	w.turn(sliceBytes / 4)
	if due := w.s.Wakes() - w.now; due < slicePause/5 || due > slicePause/4 {
		t.Fatalf("after a quarter of a slice the next is due in %d ns", due)
	}
	producer := w.connect(9)
	producer.in = request(protocol.Produce, 7, "p", 10)
	w.run()
	if got := producer.correlations(); len(got) != 1 || len(w.order[1].out) > 0 {
		t.Fatalf("during the pause the producer got %v, a reader %d bytes", got, len(w.order[1].out))
	}
}

// TestCommitAfterARestIsLeftAlone: no slice goes until it ends, or for holdMost.
func TestCommitAfterARestIsLeftAlone(t *testing.T) {
	for name, end := range map[string]func(w *world){
		"it ends":  func(w *world) { w.writers.Now = false },
		"it lasts": func(w *world) { w.now++ },
	} {
		w, _ := askedLong(t, 1)
		w.now += holdShare * holdMost
		w.writers.Now = true
		w.turn(0)
		w.now += holdMost - 1
		if w.turn(0); w.order[0].send != nil || w.s.Wakes() != w.now+1 {
			t.Fatalf("%s: send %+v, the next turn is due in %d ns", name, w.order[0].send, w.s.Wakes()-w.now)
		}
		end(w)
		if w.turn(0); w.order[0].send == nil {
			t.Errorf("%s: no slice goes", name)
		}
	}
}

// TestReadersKeepTheirShareOfTheTime: however long commits take that follow each other after the shortest rest.
func TestReadersKeepTheirShareOfTheTime(t *testing.T) {
	const tick, whole = clock.Instant(10_000), 100 * holdMost
	for _, commit := range []clock.Instant{10 * tick, holdMost / 4, holdMost, 3 * holdMost} {
		w, _ := askedLong(t, 8) // whose sockets take a byte a turn
		sending := func(k *sock) bool { return k.send != nil }
		held := clock.Instant(0)
		for at := clock.Instant(0); at < whole; at += tick {
			w.now += tick
			w.writers.Now = at%commit > 0
			if w.turn(1); w.s.Wakes() > w.now+tick/2 && !slices.ContainsFunc(w.order, sending) {
				held += tick
			}
		}
		if held > whole/holdShare+holdMost || held < whole/4 {
			t.Errorf("commits of %d µs: readers were held for %d of %d ms", commit/1000, held/1e6, whole/1e6)
		}
	}
}

// TestLineOutlivesClientsAndWriters: who is gone does not hold the others up, and without writers nobody waits.
func TestLineOutlivesClientsAndWriters(t *testing.T) {
	w, answer := askedLong(t, 4)
	w.turn(0)
	for cn := range w.s.All() {
		if cn.fd < 5 { // one sends a part of its piece, one is in line
			w.s.HangUp(cn)
		}
	}
	w.writers = Writers{}
	w.turn(1 << 30)
	for _, k := range w.order[2:] {
		if k.send == nil || k.send.Vec[0].Len != uint64(len(answer)) {
			t.Fatalf("the send without writers: %+v", k.send)
		}
	}
	if w.run(); !w.order[0].closed || !w.order[1].closed || !bytes.Equal(w.order[3].out, answer) {
		t.Errorf("closed: %v, %v; the last has %d bytes", w.order[0].closed, w.order[1].closed, len(w.order[3].out))
	}
}
