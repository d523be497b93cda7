package conn

import (
	"bytes"
	"cmp"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
	"unsafe"

	"millrace/internal/tlsio/fake"
	"millrace/internal/tlsio/stage"
	"millrace/netio"
	"millrace/protocol"
)

// secureWorld has TLS clients, and helpers that work when the test says.
type secureWorld struct {
	*world
	jobs    []func()
	clients []*secureClient
	aborted int
	host    string // of the next clients
}

type secureClient struct {
	*fake.Client
	*sock
	plain sock // out is what it has decrypted
	err   error
}

type counted struct {
	stage.Handshake
	aborted *int
}

func (c counted) Abort() { *c.aborted++ }

func (w *secureWorld) Accept() stage.Handshake { return counted{fake.Acceptor{}.Accept(), &w.aborted} }

func newSecureWorld(t *testing.T, budget int64) *secureWorld {
	w := &secureWorld{world: newWorld(t, budget), host: "10.0.0.1"}
	w.s.core.LoginTimeout = time.Minute
	w.s.Limit(Limits{Guests: 100})
	w.echo, w.s.core.Pool.Poison = true, true
	w.s.core.WorkCrypto = func(run func() any, then func(any)) { w.jobs = append(w.jobs, func() { then(run()) }) }
	w.s.core.Secured = func(cn *Conn, f stage.Flight) {
		if f.Err == nil {
			w.s.Authenticated(cn, f.Principal, "SSL")
		}
	}
	return w
}

func (w *secureWorld) dial(principal string) *secureClient {
	fd := int32(len(w.clients) + 1)
	k := &secureClient{Client: fake.NewClient(uint64(fd), principal), sock: new(sock)}
	w.socks[fd], w.order, w.clients, k.in = k.sock, append(w.order, k.sock), append(w.clients, k), k.Hello()
	w.s.Adopt(&Newcomer{Fd: fd, Host: w.host, Unknown: true, TLS: w})
	return k
}

func (w *secureWorld) work() (busy bool) {
	jobs := w.jobs
	w.jobs = nil
	for _, job := range jobs {
		job()
	}
	return len(jobs) > 0
}

// settle lets all go on until nothing has happened for longer than any retry takes.
func (w *secureWorld) settle(most int) {
	for calm := 0; calm < 3; calm++ {
		if worked := w.work(); w.turn(most) || worked {
			calm = 0
		} else {
			w.now += largeRetry
		}
		for _, k := range w.clients {
			plain, reply, err := k.Open(k.out)
			k.out, k.in, k.plain.out, k.err = nil, append(k.in, reply...), append(k.plain.out, plain...), cmp.Or(k.err, err)
		}
	}
}

// Connections share one pool, ample or short. None may get what another has put into a buffer that is used again.
func TestCVE_2026_35554(t *testing.T) {
	for seed := range uint64(12) {
		rng, w := rand.New(rand.NewPCG(seed, 3)), newSecureWorld(t, 1<<(20+seed%3*3))
		want := make([][]int32, 4)
		for i := range want {
			k := w.dial("User:a")
			for range 20 {
				id := rng.Int32()
				k.Seal(request(protocol.Produce, id, "tls", rng.IntN(1<<rng.IntN(19))))
				want[i] = append(want[i], id)
			}
		}
		for range 4 { // those that are done keep their buffers until they are quiet
			w.settle(500 << (seed % 10))
			w.now += quiet
		}
		for i, k := range w.clients {
			if got := k.plain.correlations(); !slices.Equal(got, want[i]) || k.err != nil {
				t.Fatalf("seed %d: %d responses, %v, %q", seed, len(got), k.err, w.notes)
			}
			k.ended = true
		}
		if w.settle(1 << 20); w.s.Figures() != (Figures{}) || w.s.core.Pool.Held() != 0 {
			t.Fatalf("seed %d: left %+v", seed, w.s.Figures())
		}
	}
}

func TestHowTLSConnectionsEnd(t *testing.T) {
	w := newSecureWorld(t, 64<<20)
	polite, damaged, refused := w.dial("User:a"), w.dial("User:b"), w.dial(fake.Untrusted)
	ask := request(protocol.Produce, 7, "", 10)
	refused.Seal(ask)
	w.settle(1 << 20)
	polite.in, damaged.in = append(polite.Seal(ask), polite.Close()...), damaged.Seal(ask)
	damaged.in[len(damaged.in)-1]++
	w.now += alertLinger
	w.settle(1 << 20)
	for k, want := range map[*secureClient]error{polite: io.EOF, damaged: fake.ErrAlert, refused: fake.ErrAlert} {
		if answered := len(k.plain.correlations()) == 1; k.err != want || !k.closed || answered != (k == polite) {
			t.Errorf("%v, want %v; closed %v, answered %v", k.err, want, k.closed, answered)
		}
	}
}

func TestLongResponsesAreSealedInTurns(t *testing.T) {
	w := newSecureWorld(t, 1<<30)
	w.echo = false
	sizes := []int{900_000, 900_000, 900_000, 900_000, 900_000, 100}
	for range sizes {
		w.dial("User:a").Seal(request(protocol.Produce, 7, "", 10))
		w.settle(1 << 30)
	}
	for _, size := range sizes {
		w.answer(0, size)
	}
	for turn, want := range [][]int{{0, 1, 5}, {3}, {4}, nil} {
		var sending []int
		w.turn(1 << 30)
		for i, k := range w.clients {
			if k.send != nil && !k.ended {
				sending = append(sending, i)
			}
		}
		if more := w.s.Wakes() == w.now; !slices.Equal(sending, want) || more != (turn < 2) {
			t.Fatalf("turn %d: %v are sent to, another turn at once: %t", turn, sending, more)
		}
		if turn == 0 {
			w.s.HangUp(w.s.slots[2]) // while it waits
		}
	}
}

func TestResponseWaitsForMemoryToSeal(t *testing.T) {
	w := newSecureWorld(t, 64<<20)
	k, pool := w.dial("User:a"), w.s.core.Pool
	w.echo = false
	k.Seal(request(protocol.Produce, 7, "", 10))
	w.settle(1 << 20)
	w.answer(0, 100)
	pool.SetBudget(pool.Held())
	w.run()
	early := len(k.out)
	pool.SetBudget(64 << 20)
	if w.settle(1 << 20); early > 0 || len(k.plain.correlations()) != 1 {
		t.Fatalf("%d bytes without memory; %q", early, w.notes)
	}
}

func TestSlowHandshakesHoldNothing(t *testing.T) {
	w := newSecureWorld(t, 64<<20)
	for range 3 * maxSteps {
		w.dial("")
	}
	for range 2 {
		w.work()
		if w.run(); len(w.jobs) != maxSteps || w.s.core.Pool.Held() != 0 {
			t.Fatalf("%d jobs, %d bytes", len(w.jobs), w.s.core.Pool.Held())
		}
	}
	for cn := range w.s.All() { // a third waits for its client, a third runs, a third has not begun
		w.s.HangUp(cn)
	}
	if w.settle(1 << 20); w.aborted != 2*maxSteps || w.s.live+w.s.handshakes.running != 0 {
		t.Fatalf("%d aborted, %d connections", w.aborted, w.s.live)
	}
}

func TestWastedHandshakesAreSlowedDown(t *testing.T) {
	w := newSecureWorld(t, 64<<20)
	// begun says how many of a dozen hellos from an address are worked on at once. None is finished.
	begun := func(host string) int {
		w.host = host
		for range 12 {
			w.dial("")
		}
		w.run()
		n := len(w.jobs)
		for cn := range w.s.All() {
			w.s.HangUp(cn)
		}
		for w.work() {
			w.run()
		}
		w.now = w.now.Add(suspectGap)
		return n
	}
	expect := func(host string, want ...int) {
		t.Helper()
		for i, n := range want {
			if got := begun(host); got != n {
				t.Fatalf("%s, dozen %d: %d begun, want %d", host, i, got, n)
			}
		}
	}
	expect("10.0.0.7", 12, 12, 1)
	expect("10.0.0.8", 12)
	w.now = w.now.Add(owesMax * handshakeCost)
	expect("10.0.0.7", 12, 12, 1)
	patient := []*secureClient{w.dial("User:a"), w.dial("User:b")}
	for _, k := range patient {
		k.Seal(request(protocol.Produce, 7, "", 10))
	}
	w.settle(1 << 20)
	w.now = w.now.Add(suspectGap)
	w.settle(1 << 20)
	for _, k := range patient {
		if len(k.plain.correlations()) != 1 {
			t.Fatalf("a suspect is not served: %v", k.err)
		}
	}
	expect("10.0.0.7", 12, 12, 12) // somebody has logged in from there

	for range owesMax {
		w.dial("User:a").Seal([]byte{0, 0, 0, 1, 0}) // no request is so small
	}
	w.settle(1 << 20)
	expect("10.0.0.7", 1) // in vain
	expect("10.0.0.9", 12)
	w.now = w.now.Add(owesMax * loginCost)
	expect("10.0.0.7", 12, 12, 12)
}

// awaitsFetch has one client, whose Fetch is yet to be answered.
func awaitsFetch(t *testing.T) (*secureWorld, *secureClient) {
	w := newSecureWorld(t, 1<<30)
	k := w.dial("User:a")
	w.echo = false
	k.Seal(request(protocol.Fetch, 7, "", 10))
	w.settle(1 << 30)
	return w, k
}

// Here the pages have rubbish but for the turn in which they were made resident.
func TestPagesAreSealedWhenResident(t *testing.T) {
	w, k := awaitsFetch(t)
	want := bytes.Repeat([]byte("records"), 500_000)
	pages, to := make([]byte, len(want)), w.asked[0].to
	w.s.RespondPieces(w.s.Find(to), to, nil, Pieces{Vec: []netio.Vec{Piece(pages[:9]), Piece(pages[9:])},
		Size: len(pages), Windows: 2})
	for w.settle(300_000); k.populate != nil; w.settle(300_000) {
		op := k.populate
		k.populate = nil
		for _, v := range op.Vec {
			copy(bytesOf(v), want[uintptr(unsafe.Pointer(v.Base))-uintptr(unsafe.Pointer(&pages[0])):])
		}
		w.s.Sent(&netio.Completion{Tag: op.Tag})
		w.turn(300_000)
		clear(pages)
	}
	if !bytes.Equal(k.plain.out, want) {
		t.Fatalf("%d other bytes than %d; %q", len(k.plain.out), len(want), w.notes)
	}
}

// close_notify does not go beside the bringing in of pages: the end of either would pass for that of both (I4).
func TestHangUpWhilePagesAreBroughtIn(t *testing.T) {
	w, k := awaitsFetch(t)
	pages, to := make([]byte, 1<<20), w.asked[0].to
	cn := w.s.Find(to)
	w.s.RespondPieces(cn, to, nil, Pieces{Vec: []netio.Vec{Piece(pages)}, Size: len(pages), Windows: 1})
	if w.settle(1 << 30); k.populate == nil {
		t.Fatal("nothing is brought in")
	}
	w.s.HangUp(cn)
	if w.settle(1 << 30); cn.phase != phaseClosing {
		t.Fatal("the connection is gone while the kernel has its pages")
	}
	op := k.populate
	k.populate = nil
	w.s.Sent(&netio.Completion{Tag: op.Tag})
	if w.settle(1 << 30); cn.phase == phaseClosing {
		t.Fatal("it stays")
	}
}
