package conn

import (
	"bytes"
	"encoding/binary"
	"slices"
	"syscall"
	"testing"
	"unsafe"

	"millrace/internal/admin/status"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/netio"
	"millrace/protocol"
)

// world is a set of connections without a core: the test serves requests, moves bytes and lets
// time pass.
type world struct {
	t      testing.TB
	s      *Set
	now    clock.Instant
	handed clock.Instant // when the last turn ended
	ops    []netio.Op
	timers []timer
	socks  map[int32]*sock
	order  []*sock // as they came
	notes  []string
	asked  []asked // requests that are not answered
	behind bool    // storage
	echo   bool    // requests are answered at once
	lends  bool    // sends without a copy are possible, and memory comes back a turn later

	served  func(*Frame) // is told of each request, if set
	writers Writers
}

type timer struct {
	at clock.Instant
	fn func()
}

// sock is the kernel's side of a connection and its client.
type sock struct {
	recv, send   *netio.Op
	populate     *netio.Op
	asking       *netio.Op
	queued       int32 // what that is told
	unsentMost   int64
	receivedMost int64
	lent         []lent
	in, out      []byte // sent and received by the client
	ended        bool   // the client sends no more
	closed       bool   // by the set
	reset        bool
}

// lent is memory that the kernel has beyond the result of a send.
type lent struct {
	done netio.Completion
	vec  []netio.Vec
	was  []byte
}

type asked struct {
	to          Ref
	key         protocol.Key
	correlation int32
	session     *Session
}

func newWorld(t testing.TB, budget int64) *world {
	w := &world{t: t, now: 1_000_000, socks: make(map[int32]*sock)}
	rules := new([protocol.KeyCount]Rule)
	rules[protocol.Produce] = Rule{Served: true, Overlaps: true}
	rules[protocol.Fetch] = Rule{Served: true, Overlaps: true}
	rules[protocol.ApiVersions] = Rule{Served: true, Early: true}
	rules[protocol.Metadata] = Rule{Served: true, Copied: true}
	w.s = New(Core{
		Pool: arena.New(budget), Stats: &status.Core{APIs: make([]status.API, protocol.KeyCount)},
		Ops: &w.ops, Rules: rules,
		RequestMax: 100 << 20, IdleMillis: 600_000, StallMillis: 30_000, MemoryBytes: budget,
		AlignFrom: 2 * inputMin, Align: func(_ []byte, size int) (int, bool) { return size, size%3 > 0 },
		Yield: func(int) bool { return false }, Short: func() bool { return w.s.Tight() }, Gone: func(string, int32) {},
		After: func(at clock.Instant, fn func()) { w.timers = append(w.timers, timer{at, fn}) },
		Note:  func(_, _, why string, _ ...any) { w.notes = append(w.notes, why) },
	})
	w.s.Begin(w.now)
	return w
}

func (w *world) connect(fd int32) *sock {
	w.socks[fd] = &sock{}
	w.order = append(w.order, w.socks[fd])
	w.s.Adopt(&Newcomer{Fd: fd, Host: "10.0.0.1"})
	w.run()
	return w.socks[fd]
}

// run turns until nothing happens any more.
func (w *world) run() {
	for busy := true; busy; {
		busy = w.turn(1 << 30)
	}
}

// turn is one turn, in which the kernel moves up to most bytes each way.
func (w *world) turn(most int) (busy bool) {
	w.s.Begin(w.now)
	w.s.Handed(w.handed)
	w.handed = w.now
	for i := 0; i < len(w.timers); {
		if x := w.timers[i]; x.at <= w.now {
			w.timers = slices.Delete(w.timers, i, i+1)
			x.fn()
			busy = true
			continue
		}
		i++
	}
	for _, k := range w.order {
		busy = w.move(k, most) || busy
	}
	w.s.Resume(w.behind)
	for cn := w.s.Next(); cn != nil; cn = w.s.Next() {
		w.serve(cn)
	}
	w.s.Released()
	w.s.Flush(w.writers)
	w.check()
	ops := w.ops
	w.ops = nil
	for i := range ops {
		w.submit(&ops[i])
	}
	busy = busy || len(ops) > 0
	if !busy && w.s.wide.unread.Len() > 0 { // the only wait that passes by itself
		w.now = max(w.now, w.s.wide.readAt)
	}
	return busy || w.s.wide.wakes(w.now) == w.now
}

func (w *world) serve(cn *Conn) {
	for f := w.s.TakeFrame(cn); f != nil; f = w.s.TakeFrame(cn) {
		w.asked = append(w.asked, asked{f.To, f.Key, f.Correlation, f.Session})
		if w.served != nil {
			w.served(f)
		}
		if w.echo {
			w.answer(len(w.asked)-1, 100)
		}
	}
	w.s.Read(cn, w.behind)
}

// answer responds to the i-th open request with so many bytes after its correlation id.
func (w *world) answer(i, size int) {
	a := w.asked[i]
	w.asked = slices.Delete(w.asked, i, i+1)
	b := binary.BigEndian.AppendUint32(nil, uint32(4+size))
	b = append(binary.BigEndian.AppendUint32(b, uint32(a.correlation)), make([]byte, size)...)
	w.s.RespondCopy(a.to, b)
}

func (w *world) submit(op *netio.Op) {
	k := w.socks[op.Fd]
	switch op.Kind {
	case netio.OpRecv, netio.OpPoll:
		k.recv = op
	case netio.OpSend:
		if k.send = op; op.Vec == nil {
			op.Vec = []netio.Vec{Piece(op.Mem)}
		}
	case netio.OpPopulate:
		k.populate = op
	case netio.OpQueued:
		k.asking = op
	case netio.OpLimitUnsent:
		k.unsentMost = op.Off
	case netio.OpLimitReceived:
		k.receivedMost = op.Off
	case netio.OpCancel:
		if k.recv != nil {
			w.received(k, -int(syscall.ECANCELED))
		}
	case netio.OpShutdown:
		k.ended, k.reset = true, op.Flags&netio.Abort != 0
		k.in = nil
	case netio.OpClose:
		if k.recv != nil || k.send != nil || k.populate != nil || k.asking != nil || k.lent != nil {
			w.t.Fatal("closed while the kernel holds something (I4)")
		}
		k.closed = true
	}
}

func (w *world) received(k *sock, res int) {
	d := netio.Completion{Tag: k.recv.Tag, Res: int32(res)}
	k.recv = nil
	if cn := w.s.Received(&d); cn != nil {
		w.serve(cn)
	}
}

// free gives lent memory back, in any order: nobody may have written to it.
func (w *world) free(k *sock) (busy bool) {
	all := k.lent
	k.lent = nil
	for i := range all {
		l := &all[len(all)-1-i]
		now := []byte(nil)
		for _, v := range l.vec {
			now = append(now, bytesOf(v)...)
		}
		if !bytes.Equal(now[:len(l.was)], l.was) {
			w.t.Fatal("memory was given back while the kernel had it (I4)")
		}
		if i < len(all)-1 {
			k.lent = all[:len(all)-1-i]
		} else {
			k.lent = nil
		}
		w.s.Sent(&l.done)
	}
	return len(all) > 0
}

func (w *world) move(k *sock, most int) (busy bool) {
	busy = w.free(k)
	if op := k.asking; op != nil {
		k.asking, busy = nil, true
		w.s.Queued(&netio.Completion{Tag: op.Tag, Res: k.queued})
	}
	if op := k.recv; op != nil && (len(k.in) > 0 || k.ended) {
		n := 1
		if op.Kind == netio.OpRecv {
			if op.Flags&netio.WaitAll != 0 && len(k.in) < len(op.Mem) && !k.ended {
				return false
			}
			n = copy(op.Mem[:min(most, len(op.Mem))], k.in)
			k.in = k.in[n:]
		}
		w.received(k, n)
		busy = true
	}
	if op := k.send; op != nil {
		n, before := 0, len(k.out)
		for _, v := range op.Vec {
			part := bytesOf(v)[:min(int(v.Len), most-n)]
			k.out = append(k.out, part...)
			n += len(part)
		}
		k.send = nil
		d := netio.Completion{Tag: op.Tag, Res: int32(n), More: w.lends && op.Flags&netio.ZeroCopy != 0}
		if d.More {
			k.lent = append(k.lent, lent{netio.Completion{Tag: op.Tag, Res: d.Res, Freed: true},
				slices.Clone(op.Vec), slices.Clone(k.out[before:])})
		}
		w.s.Sent(&d)
		busy = true
	}
	return busy
}

// request is a frame of an API, whose body is so many bytes.
func request(key protocol.Key, correlation int32, client string, body int) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(10+len(client)+body))
	b = binary.BigEndian.AppendUint16(b, uint16(key))
	b = binary.BigEndian.AppendUint16(b, uint16(protocol.VersionsOf(key).Min))
	b = binary.BigEndian.AppendUint32(b, uint32(correlation))
	b = binary.BigEndian.AppendUint16(b, uint16(len(client)))
	return append(append(b, client...), make([]byte, body)...)
}

// correlations takes whole responses off what the client has received.
func (k *sock) correlations() (list []int32) {
	for len(k.out) >= 8 {
		size := int(binary.BigEndian.Uint32(k.out))
		if len(k.out) < 4+size {
			break
		}
		list = append(list, int32(binary.BigEndian.Uint32(k.out[4:])))
		k.out = k.out[4+size:]
	}
	return list
}

// check is what holds between turns.
func (w *world) check() {
	s, live, waiting, received, large := w.s, 0, 0, int64(0), 0
	promised := int64(0)
	for _, cn := range s.slots {
		if cn.phase == phaseFree {
			continue
		}
		live++
		in, due := &cn.in, &cn.due
		if in.buf != nil && in.buf.Mark == 0 {
			received += int64(len(in.buf.Mem))
		}
		if cn.paused&PauseLarge != 0 {
			waiting++
		}
		if cn.large.listed {
			large++
		}
		pending := 0
		for _, rq := range cn.Requests() {
			if !rq.Ready {
				pending++
				promised++
			}
		}
		for what, broken := range map[string]bool{
			"rd ≤ wr ≤ size of the buffer":                in.rd > in.wr || in.buf != nil && in.wr > len(in.buf.Mem) || in.buf == nil && in.wr > 0,
			"a receive has a buffer":                      (in.op == opRecv || in.op == opCancelled) && in.buf == nil && (cn.tls == nil || s.sealed.Held() == 0),
			"a large frame that waits is not received":    cn.paused&PauseLarge != 0 && in.op == opRecv,
			"a request that does not overlap is alone":    due.exclusive > 0 && pending != due.exclusive,
			"only a large frame waits for its like":       cn.paused&PauseLarge != 0 && !cn.large.listed,
			"a large frame is known by its size":          cn.large.listed && in.need <= smallFrame,
			"no more requests than maxInFlight":           due.count() > maxInFlight,
			"nothing left of a response that is not sent": len(cn.out.left) == 0 && cn.out.sending && (cn.tls == nil || !cn.tls.Unsent()),
		} {
			if broken {
				w.t.Fatalf("%s: %+v", what, cn)
			}
		}
	}
	if live != s.live || promised != s.promised || waiting != s.large.waiting || received > s.received || large != s.Figures().Large {
		w.t.Fatalf("%d connections, %d wait, %d bytes, %d large: %+v", live, waiting, received, large, s.Figures())
	}
}

func bytesOf(v netio.Vec) []byte { return unsafe.Slice(v.Base, v.Len) }
