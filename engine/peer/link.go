package peer

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"millrace/engine/tlsbuf"
	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/internal/clock"
	"millrace/netio"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment"
)

// Handler is who a link is for.
type Handler interface {
	// Message gives memory that is valid during the call. False: not now; it comes again, and nothing before that.
	Message(kind uint8, fields *Codec, payload []byte) bool
	Closed()
}

// Link is one connection.
type Link struct {
	Node protocol.NodeID // at the other end

	set      *Set
	handler  Handler
	route    raftmeta.Route
	slot     int
	fd       int32          // −1: it is being dialled
	tls      *tlsbuf.Stream // nil: plaintext
	in       input
	out      output
	heard    clock.Instant
	spoke    bool // since the last check
	accepted bool
	closed   bool
	shutting bool // a shutdown is in flight
	due      bool // in Set.due
	held     bool // in Set.held
}

type input struct {
	buf      *arena.Buf
	from, to int // what has come and is not taken
	fields   Codec
	large    int  // its part of Set.large
	filled   bool // the last receive took all that it could
	flying   bool
}

// output is the messages that wait, and those of the send that is under way.
type output struct {
	own     Codec
	begun   int // where the last message begins in own
	inserts []insert
	weight  int // of their buffers

	vec    []netio.Vec
	at     int
	bufs   []*arena.Buf
	err    error // of encrypting
	mapped bool  // some of vec lies in the page cache
	flying bool
}

// insert is memory of a log that goes out behind the first bytes of the link's own.
type insert struct {
	at int
	segment.Extent
}

const (
	ping       = 0 // the kind that has nothing
	headerSize = 13
	// A receive buffer is as large as the link has been busy, or as one message.
	inputLeast, inputMost = 16 << 10, 256 << 10
	// copyBelow is the size of payloads that are cheaper to copy than to hold and name.
	copyBelow = 1 << 10
	// largeFrom on a message is received alone, so that little of the next has to be moved to the front.
	largeFrom = 32 << 10
)

var le = binary.LittleEndian

func (l *Link) connected(k raftmeta.Socket) {
	fd := k.Fd
	if fd >= 0 && (l.closed || l.set.stopped) {
		l.set.op(netio.Op{Kind: netio.OpClose, Fd: fd})
		fd = -1
	}
	if l.fd, l.heard = fd, l.set.now; fd < 0 {
		l.Close()
		return
	}
	if k.TLS != nil {
		l.tls = tlsbuf.New(&l.set.sealed)
		l.tls.Establish(k.TLS)
	}
	l.deliver()
	l.wantSend()
}

// Begin begins a message of a kind above 0, whose fields are to be written. End follows.
func (l *Link) Begin(kind uint8) *Codec {
	o := &l.out
	o.begun = len(o.own.b)
	o.own.b = append(o.own.b, make([]byte, headerSize)...)
	o.own.b[len(o.own.b)-1] = kind
	return &o.own
}

// End ends it with a payload, whose references are the link's now.
//
//hot:noalloc
func (l *Link) End(payload []segment.Extent) {
	o, size := &l.out, segment.Size(payload)
	head := o.own.b[o.begun:]
	le.PutUint32(head[4:], uint32(len(head)-headerSize))
	le.PutUint32(head[8:], uint32(size))
	le.PutUint32(head, bulk.CRC(0, head[4:]))
	for _, e := range payload {
		switch {
		case l.closed:
			l.set.o.Pool.Release(e.Buf)
		case len(e.Mem) < copyBelow && !e.Buf.Borrowed(): // borrowed pages may fault
			o.own.b = append(o.own.b, e.Mem...)
			l.set.o.Pool.Release(e.Buf)
		default:
			o.inserts, o.weight = append(o.inserts, insert{len(o.own.b), e}), o.weight+max(e.Buf.Size(), len(e.Mem))
		}
	}
	l.spoke = true
	l.wantSend()
}

// Room says that a send could begin, and that what waits for it does not hold too much memory.
func (l *Link) Room() bool {
	o := &l.out
	return !o.flying && !l.held && len(o.own.b) < inputMost && int64(o.weight) < l.set.o.Pool.Budget()/32
}

func (l *Link) wantSend() {
	if !l.due {
		l.due, l.set.due = true, append(l.set.due, l)
	}
}

func (l *Link) hold() {
	if !l.held {
		l.held, l.set.held = true, append(l.set.held, l)
	}
}

func (l *Link) tag(op uint32) netio.Tag { return netio.MakeTag(l.set.o.Tag, op, uint32(l.slot)) }

// send goes on with what was begun, or begins with what waits.
func (l *Link) send() {
	o := &l.out
	if l.closed || l.fd < 0 || o.flying || len(o.vec) == 0 && !l.lineUp() {
		return
	}
	if l.tls != nil {
		l.sendSealed()
		return
	}
	o.flying = true
	vec := o.vec[o.at:min(o.at+netio.MaxVec, len(o.vec))]
	l.set.op(netio.Op{Kind: netio.OpSend, Fd: l.fd, Tag: l.tag(opSend), Vec: vec})
}

// populate comes before the pieces are read, if the kernel may have taken their pages back.
func (l *Link) populate(pieces []netio.Vec) {
	l.out.flying = true
	l.set.op(netio.Op{Kind: netio.OpPopulate, Fd: l.fd, Tag: l.tag(opPopulate), Vec: pieces})
}

// sendSealed leaves a link that has failed to the next turn: its handler may send, and this one's sends are over.
func (l *Link) sendSealed() {
	o := &l.out
	if o.mapped && o.err == nil {
		if front, _ := l.tls.Unseen(o.vec[o.at:]); front != nil {
			l.populate(front)
			return
		}
	}
	var wire []byte
	if o.err == nil {
		wire, o.err = l.tls.Seal(o.vec[o.at:])
	}
	if o.flying = wire != nil; !o.flying {
		l.hold()
		return
	}
	l.set.op(netio.Op{Kind: netio.OpSend, Flags: l.tls.Flags(), Fd: l.fd, Tag: l.tag(opSend), Mem: wire})
}

func (l *Link) lineUp() bool {
	o := &l.out
	if len(o.own.b) == 0 {
		return false
	}
	b := l.set.memory(len(o.own.b))
	if b == nil {
		l.hold()
		return false
	}
	piece := func(mem []byte) {
		if len(mem) > 0 {
			o.vec = append(o.vec, netio.Vec{Base: &mem[0], Len: uint64(len(mem))})
		}
	}
	own, from := b.Mem[:copy(b.Mem, o.own.b)], 0
	for _, x := range o.inserts {
		piece(own[from:x.at])
		piece(x.Mem)
		o.bufs, o.mapped, from = append(o.bufs, x.Buf), o.mapped || x.Buf.Borrowed(), x.at
	}
	piece(own[from:])
	o.bufs, o.own.b, o.inserts, o.weight = append(o.bufs, b), o.own.b[:0], o.inserts[:0], 0
	return true
}

func (l *Link) sent(n int) {
	o := &l.out
	l.set.Sent += uint64(n)
	if l.tls != nil {
		n = l.tls.Sent(n)
	}
	for ; n > 0 && uint64(n) >= o.vec[o.at].Len; o.at++ {
		n -= int(o.vec[o.at].Len)
	}
	if o.at < len(o.vec) {
		v := &o.vec[o.at]
		v.Base, v.Len = (*byte)(unsafe.Add(unsafe.Pointer(v.Base), n)), v.Len-uint64(n)
		l.send()
		return
	}
	l.letGo()
	l.wantSend()
}

func (l *Link) letGo() {
	o := &l.out
	for _, b := range o.bufs {
		l.set.o.Pool.Release(b)
	}
	o.vec, o.at, o.bufs, o.mapped = o.vec[:0], 0, o.bufs[:0], false
}

func (l *Link) received(n int) {
	l.set.Received += uint64(n)
	if l.heard = l.set.now; l.tls != nil {
		l.tls.Received(n)
	} else {
		l.in.took(n)
	}
	l.deliver()
}

func (in *input) took(n int) {
	in.to += n
	in.filled = in.to == len(in.buf.Mem)
}

func (s *Set) messageMost() int64 { return s.o.Pool.Budget() / 3 }

// PayloadMost is the largest payload, in bytes, that a link is sure to take beside a KiB of fields.
func (s *Set) PayloadMost() int64 { return s.messageMost() - headerSize - 1<<10 }

// deliver hands on the messages that are whole, and receives more.
//
//hot:noalloc
func (l *Link) deliver() {
	for in := &l.in; !l.closed && !in.flying; {
		if in.to-in.from < headerSize {
			if !l.receive(headerSize) {
				return
			}
			continue
		}
		b := in.buf.Mem[in.from:in.to]
		head := headerSize + int(le.Uint32(b[4:]))
		size := head + int(le.Uint32(b[8:]))
		switch {
		case int64(size) > l.set.messageMost():
			l.Fail("a message is too large for memory.bytes")
		case len(b) < size:
			if !l.receive(size) {
				return
			}
		case le.Uint32(b) != bulk.CRC(0, b[4:head]):
			l.Fail("a message is damaged")
		default:
			in.fields = Codec{b: b[headerSize:head], reading: true}
			if kind := b[headerSize-1]; kind != ping && !l.handler.Message(kind, &in.fields, b[head:size]) {
				l.hold()
				return
			}
			if in.from += size; !in.fields.OK() {
				l.Fail("a message lacks fields")
			}
		}
	}
}

// receive asks for more of a message that has so many bytes at least. False: there is no memory for it.
func (l *Link) receive(size int) bool {
	in := &l.in
	if !l.makeRoom(size) {
		in.filled = false
		l.hold()
		return false
	}
	op := netio.Op{Kind: netio.OpRecv, Fd: l.fd, Tag: l.tag(opRecv), Mem: in.buf.Mem[in.to:]}
	if size >= largeFrom {
		op.Mem = in.buf.Mem[in.to : size+headerSize]
	} else if in.to == 0 {
		op.Flags = netio.Drained
	}
	switch {
	case l.tls == nil:
	case l.tls.Pending():
		n, err := l.tls.Open(op.Mem)
		if in.took(n); err != nil {
			l.Fail("a TLS record cannot be read")
		}
		return true
	default:
		if op.Mem = l.tls.Room(size-in.to, tlsbuf.MaxReceive); op.Mem == nil {
			l.hold()
			return false
		}
	}
	in.flying = true
	l.set.op(op)
	return true
}

// Fail closes a link and says why.
func (l *Link) Fail(why string) {
	if !l.closed {
		l.set.o.Warn(l.Node, why)
		l.Close()
	}
}

// Close ends it, and tells its handler.
func (l *Link) Close() {
	if l.closed {
		return
	}
	if l.closed = true; l.in.flying || l.out.flying {
		l.set.op(netio.Op{Kind: netio.OpShutdown, Flags: netio.Abort, Fd: l.fd, Tag: l.tag(opShutdown)})
		l.shutting = true
	}
	l.set.turns = slices.DeleteFunc(l.set.turns, func(other *Link) bool { return other == l })
	l.release()
	l.handler.Closed()
}

// release gives all back once nothing is in flight (I3).
func (l *Link) release() {
	if l.in.flying || l.out.flying || l.shutting {
		return
	}
	for _, x := range l.out.inserts {
		l.out.bufs = append(l.out.bufs, x.Buf)
	}
	l.dropInput()
	if l.letGo(); l.tls != nil {
		l.tls.Release()
	}
	if l.fd >= 0 {
		l.set.op(netio.Op{Kind: netio.OpClose, Fd: l.fd})
	}
	l.set.links[l.slot] = nil
}
