package peer

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/netio"
	"millrace/protocol"
	"millrace/raftmeta"
)

// copier takes a message when there is room for a copy, as a follower's storage does.
type copier struct {
	pool  *arena.Pool
	taken *[]int32
	fd    int32
}

func (c copier) Message(_ uint8, _ *Codec, payload []byte) bool {
	room := c.pool.Held()+int64(len(payload))*9/8 <= c.pool.Budget()*7/8
	if room && bytes.Count(payload, []byte{byte(c.fd)}) == len(payload) {
		*c.taken = append(*c.taken, c.fd)
	}
	return room
}

func (copier) Closed() {}

func message(size int, fill byte) []byte {
	b := append(le.AppendUint32(make([]byte, 8), uint32(size)), 1)
	le.PutUint32(b, bulk.CRC(0, b[4:]))
	return append(b, bytes.Repeat([]byte{fill}, size)...)
}

func TestLargeMessagesTakeTurns(t *testing.T) {
	for links, sizes := range map[int32][]int{3: {3900 << 10, 3900 << 10, 10, 5 << 20}, 16: {520 << 10, 520 << 10, 1}} {
		var ops []netio.Op
		var taken []int32
		pool, wires := arena.New(16<<20), make([]bytes.Buffer, links)
		s := New(Options{Pool: pool, Ops: &ops, Tag: 1, Silence: time.Second, Yield: func(int) bool { return false }})
		for fd := range links {
			s.Adopt(protocol.NodeID(fd), raftmeta.Route{}, raftmeta.Socket{Fd: fd},
				func(*Link) Handler { return copier{pool, &taken, fd} })
			for _, size := range sizes {
				wires[fd].Write(message(size, byte(fd)))
			}
		}
		for range 10_000 {
			flying := ops
			ops = nil
			for _, op := range flying {
				if n, _ := wires[op.Fd].Read(op.Mem[:min(len(op.Mem), 50_000)]); n > 0 {
					s.Complete(&netio.Completion{Tag: op.Tag, Res: int32(n)})
				} else {
					ops = append(ops, op)
				}
			}
			s.Resume()
		}
		if len(taken) != int(links)*len(sizes) {
			t.Fatalf("%d links: messages came of %v", links, taken)
		}
		if first := slices.Sorted(slices.Values(taken[:links])); len(slices.Compact(first)) != int(links) {
			t.Errorf("one link had its second turn before another's first: %v", taken)
		}
		if pool.Held() > int64(links)*inputMost {
			t.Errorf("idle links keep %d bytes", pool.Held())
		}
		pool.Abandon()
	}
}
