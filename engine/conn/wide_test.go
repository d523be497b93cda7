package conn

import (
	"testing"
	"time"

	"millrace/protocol"
)

func (w *world) untilAsked(n int) {
	for len(w.asked) < n && w.turn(1<<30) {
	}
}

// I7: of many wide requests one is begun in a turn, the core rests from them after a long turn, and neither small
// requests nor Produce wait. A smaller one that comes last is not the last to be served.
func TestWideRequestsTakeTurns(t *testing.T) {
	const wide, work = 6, 100 * time.Millisecond
	w := newWorld(t, 1<<30)
	send := func(fd int32, key protocol.Key, size int) { w.socks[fd].in = request(key, fd, "c", size) }
	for fd := range int32(wide + 3) {
		w.connect(fd)
	}
	for fd := range int32(wide) {
		send(fd, protocol.Metadata, 2*wideBytes)
	}
	if w.untilAsked(1); len(w.asked) != 1 {
		t.Fatalf("%d wide requests are begun at once", len(w.asked))
	}
	w.now = w.now.Add(work)
	w.handed = w.now
	w.answer(0, 10)
	send(wide, protocol.Metadata, 100)
	send(wide+1, protocol.Produce, 2*wideBytes)
	send(wide+2, protocol.Metadata, wideFrame)
	if w.run(); len(w.asked) != 2 || w.asked[0].correlation != wide || w.asked[1].correlation != wide+1 {
		t.Fatalf("during the rest: %+v", w.asked)
	}
	if rest := w.s.Wakes().Sub(w.now); rest != restTimes*work {
		t.Fatalf("the rest lasts %v", rest)
	}
	w.now = w.s.Wakes()
	if w.untilAsked(3); len(w.asked) != 4 || w.asked[2].correlation != wide+2 {
		t.Fatalf("after the rest: %+v", w.asked)
	}
	w.run()
	if len(w.asked) != wide+2 || w.s.wide.parked != 0 {
		t.Fatalf("%d were served, %d bytes wait", len(w.asked), w.s.wide.parked)
	}
}

func TestWideRequestsWaitInTheirSockets(t *testing.T) {
	const size, clients = 1 << 20, 4 * parkedMax >> 20
	w := newWorld(t, 4<<30)
	for fd := range int32(clients) {
		w.s.wide.restUntil = w.now.Add(time.Second)
		w.connect(fd).in = request(protocol.Metadata, fd, "c", size)
		w.run()
	}
	if held := w.s.Figures().LargeBytes; held > 2*parkedMax+4*size {
		t.Fatalf("%d MiB are held", held>>20)
	}
	for range 2 * clients {
		w.now = w.now.Add(20 * time.Millisecond)
		w.run()
	}
	if len(w.asked) != clients {
		t.Fatalf("%d were served", len(w.asked))
	}
}

// A core whose turns are all long, for whatever reason, still comes to wide requests.
func TestRestsEnd(t *testing.T) {
	w := newWorld(t, 1<<30)
	for fd := range int32(3) {
		w.connect(fd)
	}
	for _, k := range w.order {
		k.in = request(protocol.Metadata, 0, "c", wideBytes)
	}
	for turns := 0; len(w.asked) < 3; turns++ {
		if turns > 100 {
			t.Fatalf("%d were served", len(w.asked))
		}
		w.turn(1 << 30)
		w.now = w.now.Add(2 * longTurn)
		w.handed = w.now
	}
}

// I7: large wide requests come at one pace for all, and a turn has a few pieces of them. Who sends nothing more holds
// nobody up, nor who is gone; Produce is not paced.
func TestWideRequestsComeAtAPace(t *testing.T) {
	const size, clients, stuck = 2 << 20, 6, 20
	w := newWorld(t, 4<<30)
	for fd := range int32(stuck) {
		w.connect(clients + 1 + fd).in = request(protocol.Metadata, fd, "c", size)[:smallFrame]
	}
	w.run()
	began := w.now
	w.connect(clients).in = request(protocol.Produce, clients, "c", 8*size)
	if w.run(); len(w.asked) != 1 || w.now != began {
		t.Fatalf("%d served, after %v", len(w.asked), w.now.Sub(began))
	}
	for fd := range int32(clients) {
		w.connect(fd)
	}
	for fd := range int32(clients) {
		w.socks[fd].in = request(protocol.Metadata, fd, "c", size)
	}
	most, gone := uint64(0), false
	for busy := true; busy; {
		before := w.s.core.Stats.Copied.Received
		busy = w.turn(1 << 30)
		most = max(most, w.s.core.Stats.Copied.Received-before)
		if !gone && w.s.wide.unread.Len() > 1 {
			gone = true
			w.s.HangUp(w.s.Find(*w.s.wide.unread.At(0)))
		}
	}
	took, due := w.now.Sub(began), (clients-1)*size*widePace
	if len(w.asked) != clients || most > 2*wideBytes || took < due*9/10 || took > due*11/10 {
		t.Fatalf("%d served in %v, where %v is due; %d bytes in a turn", len(w.asked), took, due, most)
	}
}
