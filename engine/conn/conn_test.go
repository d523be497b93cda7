package conn

import (
	"math/rand/v2"
	"slices"
	"testing"

	"millrace/internal/admin/status"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/netio"
	"millrace/protocol"
)

// Whatever comes in whatever pieces, and is answered in whatever order: responses are in the
// order of requests (I1), and nothing is left when the clients are gone.
func TestAnyOrder(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 17))
		w := newWorld(t, int64(8+rng.IntN(60))<<20)
		w.lends, w.s.core.Pool.Poison = seed%2 == 0, true
		var want [8][]int32
		keys := []protocol.Key{protocol.Produce, protocol.Produce, protocol.Fetch, protocol.Metadata, protocol.ApiVersions}
		for i := range want {
			w.connect(int32(i))
		}
		for n := range int32(150) {
			i := rng.IntN(len(want))
			k := w.socks[int32(i)]
			size := rng.IntN(1 << rng.IntN(20))
			k.in = append(k.in, request(keys[rng.IntN(len(keys))], n, "rng", size)...)
			want[i] = append(want[i], n)
			for range rng.IntN(3) {
				w.behind = rng.IntN(4) == 0
				w.now += clock.Instant(rng.IntN(400_000))
				w.turn(1 + rng.IntN(1<<rng.IntN(22)))
				if len(w.asked) > 0 {
					w.answer(rng.IntN(len(w.asked)), rng.IntN(1000))
				}
			}
		}
		w.behind = false
		for w.now < clock.Never { // until nothing waits for time either
			for w.run(); len(w.asked) > 0; w.run() {
				w.answer(rng.IntN(len(w.asked)), 50)
			}
			w.now = w.s.Wakes()
		}
		w.now = 1_000_000_000
		for i := range want {
			k := w.socks[int32(i)]
			if got := k.correlations(); !slices.Equal(got, want[i]) {
				t.Fatalf("seed %d, connection %d: responses %v, want %v; closed %v %q", seed, i, got, want[i], k.closed, w.notes)
			}
			k.ended = true
		}
		w.run()
		if f := w.s.Figures(); f != (Figures{}) || w.s.core.Pool.Held() != 0 || w.s.copied != 0 {
			t.Fatalf("seed %d: left: %+v, %d bytes", seed, f, w.s.core.Pool.Held())
		}
	}
}

// Each reason alone keeps a connection from being read, and it is read when the reason is gone.
func TestPauses(t *testing.T) {
	for _, why := range []Pause{PauseMoving, PauseBudget} {
		w := newWorld(t, 64<<20)
		w.echo = true
		k := w.connect(1)
		cn := w.s.slots[0]
		to := cn.ref()
		k.in = request(protocol.Produce, 1, "c", 10)
		w.s.Pause(to, why)
		w.run()
		k.in = append(k.in, request(protocol.Produce, 2, "c", 10)...)
		if w.run(); len(k.correlations()) > 0 || k.recv != nil {
			t.Errorf("reason %b: served, or read", why)
		}
		w.s.Unpause(to, why)
		if w.run(); !slices.Equal(k.correlations(), []int32{1, 2}) || k.recv == nil {
			t.Errorf("reason %b: not served when it is gone", why)
		}
	}
	w := newWorld(t, 64<<20)
	w.echo = true
	a, b := w.connect(1), w.connect(2)
	for range 2 {
		w.behind = true
		for range lightReads {
			a.in = request(protocol.Produce, 1, "c", 10)
			if w.run(); a.recv == nil {
				t.Fatal("a light producer is not read on")
			}
		}
		a.in, b.in = request(protocol.Produce, 1, "c", 10), request(protocol.Metadata, 1, "c", 10)
		if w.run(); a.recv != nil || b.recv == nil || w.s.Figures().Waiting != 1 {
			t.Error("while storage stays behind, producers and nobody else are not read")
		}
		w.behind = false
		w.now += retryPause + retryEach
		if w.run(); a.recv == nil {
			t.Error("storage has room, and the producer is not read")
		}
	}
}

// A session is made once, and follows the client's id.
func TestSession(t *testing.T) {
	w := newWorld(t, 64<<20)
	k := w.connect(1)
	cn := w.s.slots[0]
	one, two := request(protocol.Produce, 1, "a", 10), request(protocol.Produce, 2, "b", 10)
	k.in = slices.Concat(one, one, two)
	w.run()
	a, b := w.asked[0].session, w.asked[2].session
	if a != w.asked[1].session || a.ClientID != "a" || b.ClientID != "b" || b.Host != "10.0.0.1" || b.Principal != Anonymous {
		t.Errorf("sessions %+v, %+v", a, b)
	}
	if cn.identify(make([]byte, clientIDKept+1)); cn.session != b {
		t.Error("a connection holds a long client id")
	}
	cn.session.Principal = ""
	k.in = append(request(protocol.ApiVersions, 3, "b", 0), request(protocol.Metadata, 4, "b", 0)...)
	for w.run(); len(w.asked) > 0; w.run() {
		w.answer(0, 4)
	}
	if got := k.correlations(); !slices.Equal(got, []int32{1, 1, 2, 3}) || !k.closed {
		t.Errorf("who has not said who it is got responses to %v", got)
	}
}

// Handlers' copies of requests have a part of the memory; one larger than that goes alone.
func TestCopiesAreBounded(t *testing.T) {
	w := newWorld(t, 64<<20)
	for fd := range int32(4) {
		w.connect(fd).in = request(protocol.Metadata, fd, "c", 5<<20)
	}
	for n := range 4 {
		w.now += 1_000_000
		if w.run(); len(w.asked) != 1 {
			t.Fatalf("%d requests are copied at a time, after %d", len(w.asked), n)
		}
		w.answer(0, 4)
	}
}

// Responses have a part of the memory, whose last half is for small ones.
func TestResponsesAreBounded(t *testing.T) {
	w := newWorld(t, 64<<20)
	w.connect(1)
	cn := w.s.slots[0]
	w.s.takeBuffer(int(w.s.core.Pool.Budget() / responsePart / 2))
	if w.s.Buffer(cn, 1000) == nil {
		t.Error("a small response finds no memory")
	}
	if w.s.Buffer(cn, 1<<20) != nil || cn.open() {
		t.Error("a large response beside as many as there may be")
	}
}

// Small responses that follow each other share their memory and go out as one piece, in whatever turn they come.
func TestSmallResponsesLieTogether(t *testing.T) {
	w := newWorld(t, 64<<20)
	k := w.connect(1)
	for i := range int32(5) {
		k.in = append(k.in, request(protocol.Produce, i, "c", 10)...)
	}
	w.run()
	for _, size := range []int{1000, 1000, 1000, 2000} {
		w.answer(0, size)
	}
	if w.turn(0); len(k.send.Vec) != 2 || w.s.responses != 2*arena.MinSize {
		t.Fatalf("%d pieces, %d bytes held", len(k.send.Vec), w.s.responses)
	}
	w.turn(3500)
	if w.answer(0, 100); w.s.responses != arena.MinSize {
		t.Fatalf("%d bytes held", w.s.responses)
	}
	if w.run(); !slices.Equal(k.correlations(), []int32{0, 1, 2, 3, 4}) || w.s.responses != 0 {
		t.Fatalf("responses are wrong, or %d bytes are left", w.s.responses)
	}
}

// Who asks for much at a time, and gets answers that wait for an earlier one, is read no further
// before there is no memory for them.
func TestManyRequestsHaveMemoryForTheirResponses(t *testing.T) {
	const conns, requests = 20, 200
	w := newWorld(t, 4<<20)
	var want []int32
	for i := range int32(requests) {
		want = append(want, i)
	}
	for fd := range int32(conns) {
		k := w.connect(fd)
		for i := range want {
			k.in = append(k.in, request(protocol.Produce, int32(i), "c", 10)...)
		}
	}
	for w.run(); len(w.asked) > 0; w.run() {
		for len(w.asked) > 0 { // the eldest last
			w.answer(len(w.asked)-1, 100)
		}
	}
	for fd, k := range w.socks {
		if got := k.correlations(); k.closed || !slices.Equal(got, want) {
			t.Errorf("connection %d: closed %v, %d responses; %q", fd, k.closed, len(got), w.notes)
		}
	}
}

// A request that is served within one turn took the time until it was with the kernel, and
// never none at all.
func TestCheapRequestsTakeTime(t *testing.T) {
	s := New(Core{Stats: &status.Core{APIs: make([]status.API, protocol.KeyCount)}})
	s.answered = append(s.answered, timed{protocol.Metadata, 1000}, timed{protocol.Metadata, 1000})
	s.Handed(1001)
	s.answered = append(s.answered, timed{protocol.Metadata, 1000})
	s.Handed(9000)
	h := &s.core.Stats.APIs[protocol.Metadata].Latency
	if h.Count() != 3 || h.Quantile(0) != 1 || h.Sum != 10 {
		t.Errorf("%d requests, least %d µs, sum %d µs", h.Count(), h.Quantile(0), h.Sum)
	}
}

// A connection asks for no copy until two sends in a row were copied all the same. While the client has
// not taken what is out, the next request is served, nothing of it is given back, and the connection does
// not end; a hang-up ends the wait.
func TestSendsWithoutCopy(t *testing.T) {
	w := newWorld(t, 64<<20)
	w.echo = true
	k := w.connect(1)
	cn := w.s.slots[0]
	ask := func(n int32) netio.Flags {
		k.in = append(k.in, request(protocol.Metadata, n, "c", 10)...)
		for k.send == nil {
			w.turn(1 << 30)
		}
		return k.send.Flags
	}
	end := func(d netio.Completion) {
		size := 0
		for _, v := range k.send.Vec {
			size += int(v.Len)
		}
		d.Tag, d.Res = k.send.Tag, int32(size)
		k.send = nil
		w.s.Sent(&d)
	}
	freed := func(copied bool) {
		w.s.Sent(&netio.Completion{Tag: cn.tag(TagSend), Freed: true, Copied: copied})
	}
	for i, copied := range []bool{true, false, true, true} {
		if ask(int32(i)) != netio.ZeroCopy {
			t.Fatalf("send %d asks for a copy", i)
		}
		end(netio.Completion{More: true})
		if held := w.s.responses; held == 0 || cn.Idle() {
			t.Fatalf("%d bytes held while the kernel has them", held)
		}
		if i == 1 {
			if ask(100) != 0 {
				t.Fatal("a further send may keep memory from coming back")
			}
			end(netio.Completion{})
		}
		if freed(copied); w.s.responses != 0 || !cn.Idle() {
			t.Fatalf("%d bytes held", w.s.responses)
		}
	}
	if ask(5) != 0 {
		t.Fatal("asks for what was in vain twice")
	}
	cn.out.copies = 0
	end(netio.Completion{})
	ask(6)
	end(netio.Completion{More: true})
	k.ended = true
	for range 5 {
		w.turn(1 << 30)
	}
	if k.closed || !cn.open() {
		t.Fatal("closed before the client had its answer")
	}
	w.ops = nil
	w.s.HangUp(cn)
	if len(w.ops) != 1 || w.ops[0].Kind != netio.OpShutdown || w.ops[0].Flags != netio.Abort {
		t.Fatalf("no abort: %+v", w.ops)
	}
	if freed(false); w.s.live != 0 || w.s.core.Pool.Held() != 0 {
		t.Fatalf("%d connections, %d bytes are left", w.s.live, w.s.core.Pool.Held())
	}
}
