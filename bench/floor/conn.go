package floor

import (
	"encoding/binary"

	"millrace/internal/arena"
	"millrace/netio"
	"millrace/protocol"
	"millrace/protocol/hot"
)

const inBytes, outBytes = 1 << 20, 64 << 10

// conn is one connection.
type conn struct {
	fd   int32
	free func()

	in        []byte // what has come of requests that are not whole
	small     bool   // the last receive was of one small request
	receiving bool

	out     []byte // answers that are not sent
	ready   int    // so many bytes of them may be,
	written int    // and so many when the write in flight has ended
	write   uint64 // that has its last request
	sending []byte
	flies   bool
	changed bool
}

func (s *Server) accept(fd int32) {
	mem, free := arena.Alone(inBytes + outBytes)
	x := &conn{fd: fd, free: free, in: mem[:0:inBytes], sending: mem[inBytes:inBytes]}
	s.conns[uint32(fd)] = x
	s.receive(x)
}

func (s *Server) receive(x *conn) {
	op := netio.Op{Kind: netio.OpRecv, Fd: x.fd, Mem: x.in[len(x.in):inBytes],
		Tag: netio.MakeTag(received, 0, uint32(x.fd))}
	if x.small {
		op.Flags = netio.Drained | netio.Small
	}
	x.receiving = true
	s.ops = append(s.ops, op)
}

func (s *Server) received(x *conn, n int) {
	x.receiving = false
	s.change(x)
	if n <= 0 {
		return
	}
	rest, frames := x.in[:len(x.in)+n], 0
	for ; len(rest) >= 4 && int(binary.BigEndian.Uint32(rest)) <= len(rest)-4; frames++ {
		end := 4 + int(binary.BigEndian.Uint32(rest))
		if !s.serve(x, rest[4:end]) || len(x.out) > outBytes {
			x.ready = 0
			return
		}
		rest = rest[end:]
	}
	if frames == 0 {
		x.in = rest
	} else {
		x.in = append(x.in[:0], rest...)
	}
	if x.small = frames == 1 && n <= netio.SmallMost; len(x.in) < inBytes {
		s.receive(x)
	}
}

// serve takes one request. False: the connection ends.
func (s *Server) serve(x *conn, frame []byte) (ok bool) {
	waits := x.ready < len(x.out)
	body, err := s.header.Parse(frame)
	switch {
	case err != nil:
	case s.header.Key != protocol.Produce:
		if !waits { // no load generator asks such things behind its messages
			x.out, ok = s.cold.Append(x.out, frame)
			x.ready = len(x.out)
		}
	case s.request.Parse(s.header.Version, body) != nil || s.request.Acks == 0:
	case s.file == nil:
		s.acknowledge(x)
		x.ready, ok = len(x.out), true
	default:
		s.acknowledge(x)
		ok = s.store(x, frame)
	}
	return ok
}

// acknowledge appends the answer to the request that was parsed last.
func (s *Server) acknowledge(x *conn) {
	q, w := &s.request, &s.answer
	w.Begin(x.out, s.header.Version, s.header.Correlation, q.Topics)
	for q.NextTopic() {
		w.Topic(q.Topic.Name, q.Topic.ID, q.Topic.Partitions)
		for q.NextPartition() {
			w.Partition(&hot.ProduceResult{Index: q.Partition.Index, AppendMillis: -1})
		}
	}
	x.out = w.End(0, nil)
}

// change has send look at a connection.
func (s *Server) change(x *conn) {
	if !x.changed {
		x.changed, s.changed = true, append(s.changed, x)
	}
}

// send ends a turn: one send for each connection that has answers. One that is not read any more is closed.
func (s *Server) send() {
	for _, x := range s.changed {
		switch x.changed = false; {
		case x.flies || x.free == nil:
		case !x.receiving:
			delete(s.conns, uint32(x.fd))
			s.ops = append(s.ops, netio.Op{Kind: netio.OpClose, Fd: x.fd})
			x.free()
			x.free = nil
		case x.ready > 0:
			x.sending = append(x.sending[:0], x.out[:x.ready]...)
			x.out = append(x.out[:0], x.out[x.ready:]...)
			x.written, x.ready, x.flies = x.written-x.ready, 0, true
			s.ops = append(s.ops, netio.Op{Kind: netio.OpSend, Flags: netio.WaitAll, Fd: x.fd, Mem: x.sending,
				Tag: netio.MakeTag(sent, 0, uint32(x.fd))})
		}
	}
	s.changed = s.changed[:0]
}

// sent takes the end of a send. Where it has failed, so does the receive.
func (s *Server) sent(x *conn) {
	x.flies = false
	s.change(x)
}
