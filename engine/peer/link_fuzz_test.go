package peer

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"millrace/internal/arena"
	"millrace/internal/arena/arenatest"
	"millrace/netio"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment"
)

// end is a link whose operations a test completes.
type end struct {
	*Link
	ops  []netio.Op
	got  []string
	pool *arena.Pool
}

func (e *end) Message(_ uint8, c *Codec, payload []byte) bool {
	var words []string
	List(c, &words, c.String)
	e.got = append(e.got, strings.Join(words, "")+string(payload))
	return true
}

func (e *end) Closed() {}

func newEnd(t *testing.T) *end {
	e := &end{pool: arena.New(8 << 20)}
	s := New(Options{Pool: e.pool, Ops: &e.ops, Tag: 1, Silence: time.Second, Yield: func(int) bool { return false },
		Warn: func(protocol.NodeID, string) {}})
	s.Adopt(1, raftmeta.Route{}, raftmeta.Socket{Fd: 3}, func(l *Link) Handler { e.Link = l; return e })
	t.Cleanup(func() {
		e.Close()
		for _, op := range e.ops {
			if op.Tag != 0 {
				s.Complete(&netio.Completion{Tag: op.Tag})
			}
		}
		if e.pool.Held() != 0 || !s.Quiet() {
			t.Errorf("%d bytes are held after the end", e.pool.Held())
		}
		e.pool.Abandon()
	})
	return e
}

// complete ends operations of a kind, for as long as there are some and more says so.
func (e *end) complete(kind netio.Kind, more func() bool, do func(op netio.Op) int) {
	for more() {
		i := slices.IndexFunc(e.ops, func(op netio.Op) bool { return op.Kind == kind })
		if i < 0 {
			return
		}
		op := e.ops[i]
		e.ops = slices.Delete(e.ops, i, i+1)
		e.set.Complete(&netio.Completion{Tag: op.Tag, Res: int32(do(op))})
	}
}

// Borrowed pages may fault, so a link leaves even a few bytes of them to the kernel, and gives them back.
func TestBorrowedPagesAreNotTouched(t *testing.T) {
	e, pages, returned := newEnd(t), arenatest.Faulty(t, make([]byte, 100), 0), 0
	for range 2 { // open, then closed
		e.Begin(1)
		e.End([]segment.Extent{{Buf: e.pool.Borrow(pages, func() { returned++ }), Mem: pages}})
		e.set.Flush()
		e.complete(netio.OpSend, func() bool { return true }, func(op netio.Op) int { return int(op.Vec[0].Len) })
		e.Close()
	}
	if returned != 2 {
		t.Errorf("%d of 2 were given back", returned)
	}
}

// Messages arrive whole, however they are cut; and what follows them, whatever it is, harms nothing.
func FuzzLink(f *testing.F) {
	f.Add("word", uint32(100), uint16(0), []byte("no message, but long enough"))
	f.Add("", uint32(1_200_000), uint16(60_000), make([]byte, headerSize))
	f.Fuzz(func(t *testing.T, word string, size uint32, step uint16, rest []byte) {
		from, to, piece := newEnd(t), newEnd(t), int(step)+1
		var want []string
		for _, n := range []int{int(size % (3 << 19)), 1, int(size % 50_000)} {
			b, c := from.pool.Get(n+1), from.Begin(1)
			copy(b.Mem, bytes.Repeat([]byte("abc"), n/3+1))
			List(c, &[]string{word}, c.String)
			want = append(want, word+string(b.Mem[:n]))
			from.End([]segment.Extent{{Buf: b, Mem: b.Mem[:n]}})
		}
		from.set.Flush()
		var wire bytes.Buffer
		from.complete(netio.OpSend, func() bool { return true }, func(op netio.Op) int {
			n, _ := wire.Write(unsafe.Slice(op.Vec[0].Base, min(int(op.Vec[0].Len), piece)))
			return n
		})
		wire.Write(rest)
		to.complete(netio.OpRecv, func() bool { return wire.Len() > 0 }, func(op netio.Op) int {
			return copy(op.Mem, wire.Next(min(len(op.Mem), piece)))
		})
		if len(to.got) < 3 || !slices.Equal(to.got[:3], want) {
			t.Fatalf("%d messages came, or others", len(to.got))
		}
		to.Message(1, Reader(rest), nil)
	})
}
