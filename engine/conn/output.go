package conn

import (
	"syscall"
	"unsafe"

	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/netio"
)

// sendMax bounds the bytes of one gathered send, so that one slow reader does not hold
// a whole response of many megabytes in one operation.
const sendMax = 4 << 20

// copiesMost is how many sends in a row may be copied after all before a connection asks for no copy
// any more: that is its way, as over loopback.
const copiesMost = 2

// fullRetry is how soon a socket is tried again that has twice seemed to have room, and took nothing.
const fullRetry = clock.Instant(10_000_000)

// output is what a connection is sending.
type output struct {
	sending bool        // an operation is under way
	pieces  []netio.Vec // of the responses from head up to queued
	left    []netio.Vec // those that are not out
	queued  uint32      // the first response that is not in pieces
	sentOf  int         // bytes of the head response that are out already
	lent    int         // sends that are out, but the kernel still has their memory
	copies  int         // the last so many sends were to be without a copy, and were not
	inLine  bool        // it is in Set.toSeal or, without TLS, in the slicer's line
	held    bool        // it waits for a timer: there was no memory to encrypt into, or no room in the socket
	refused bool        // the last send took nothing

	mapped     bool // some of pieces lie in the page cache
	scarce     bool // some are not to be lent
	populating bool // the operation under way makes them resident
	pins       pins

	slice slice
	cut   cut

	went   int           // bytes since the last check
	unread clock.Instant // for so long the client has read next to nothing of what is sent
}

// cut is what the send under way leaves out of its last piece: left lacks that until it has ended.
type cut struct {
	piece int
	bytes uint64
}

// busy says whether the kernel has something.
func (out *output) busy() bool { return out.sending || out.lent > 0 }

// untaken says whether the client has yet to take something.
func (out *output) untaken() bool { return out.busy() || out.refused }

func (s *Set) sendSoon(cn *Conn) {
	if !cn.unsent {
		cn.unsent = true
		s.unsent = append(s.unsent, cn)
	}
}

// Flush starts one send for every connection that has responses in order.
func (s *Set) Flush(w Writers) {
	s.slicer.turn(s.now, w)
	for i, cn := range s.unsent {
		s.unsent[i] = nil
		cn.unsent = false
		if cn.open() && !cn.out.sending {
			s.send(cn)
		}
	}
	s.unsent = s.unsent[:0]
	s.sendSlices()
	s.sealInTurn()
}

// send gathers the ready responses from the head on.
func (s *Set) send(cn *Conn) {
	out := &cn.out
	if out.held {
		return
	}
	if len(out.left) == 0 {
		earlier := out.pins.bytes
		s.lineUp(cn)
		if out.left = out.pieces; len(out.left) > 0 {
			s.askQueued(cn, earlier)
			s.limitUnsent(cn)
		}
	}
	if cn.tls != nil {
		s.sendSealed(cn)
		return
	}
	if len(out.left) > 0 && !s.waitsForSlice(cn) {
		s.sendUpTo(cn, sendMax)
	}
}

// sendUpTo starts a send of about so many bytes at most, and says of how many.
func (s *Set) sendUpTo(cn *Conn, limit uint64) (bytes uint64) {
	out := &cn.out
	left := out.left[:min(len(out.left), netio.MaxVec)]
	for i := range left {
		if bytes += left[i].Len; bytes < limit {
			continue
		}
		if over := bytes - limit; over >= sliceLeast {
			out.cut = cut{i, over}
			left[i].Len, bytes = left[i].Len-over, limit
		}
		left = left[:i+1]
		break
	}
	op := netio.Op{Kind: netio.OpSend, Fd: cn.fd, Tag: cn.tag(TagSend), Vec: left}
	if out.copies < copiesMost && !out.scarce && cn.due.held == cn.due.head { // so that those before come free
		op.Flags = netio.ZeroCopy
	}
	if out.pins.beyond {
		op.Flags = netio.CopyMapped
	}
	out.sending, out.slice.received = true, s.core.Stats.Copied.Received
	s.op(op)
	return bytes
}

// hold lets a connection send nothing for a while.
func (s *Set) hold(cn *Conn, pause clock.Instant) {
	cn.out.held = true
	s.later(cn, pause, func() {
		cn.out.held = false
		s.sendSoon(cn)
	})
}

// populate comes before the pieces are read, if the kernel may have taken their pages back (I10).
func (s *Set) populate(cn *Conn, pieces []netio.Vec) {
	cn.out.sending, cn.out.populating = true, true
	s.op(netio.Op{Kind: netio.OpPopulate, Fd: cn.fd, Tag: cn.tag(TagSend), Vec: pieces})
}

// populated is the end of that. A part of the response may be out, so an error cannot be told: the client asks again.
func (s *Set) populated(cn *Conn, res int32) {
	if cn.out.populating = false; res < 0 {
		s.dismiss(cn, "a response has waited, and the disk does not give its records as they were")
		return
	}
	s.sendSoon(cn)
}

// lineUp turns ready responses into pieces.
func (s *Set) lineUp(cn *Conn) {
	out, due := &cn.out, &cn.due
	clear(out.pieces) // some may be on the heap
	out.pieces, out.mapped, out.scarce = out.pieces[:0], false, false
	out.pins.beyond, out.pins.large = false, false
	for out.queued = due.head; out.queued != due.tail; out.queued++ {
		r := due.at(out.queued)
		switch {
		case r.state == responsePending:
			return
		case r.state == responseSilent:
			if out.queued == due.head {
				due.head++
				s.giveBack(cn)
				s.look(cn)
			}
		case r.pieces != nil:
			out.pieces, out.mapped = append(out.pieces, r.pieces...), out.mapped || r.windows > 0
			out.scarce = out.scarce || r.scarce
			s.pin(cn, r)
		case len(out.pieces) > 0 && due.at(out.queued-1).buf == r.buf:
			out.pieces[len(out.pieces)-1].Len += uint64(len(r.mem)) // it lies behind that one
		default:
			out.pieces = append(out.pieces, Piece(r.mem))
		}
	}
}

// Piece is memory as a part of a gathered operation.
func Piece(mem []byte) netio.Vec { return netio.Vec{Base: &mem[0], Len: uint64(len(mem))} }

// giveBack drops the responses that are out, once no send has their memory. Which send had which does not
// matter: until then no other one is begun that could keep it.
func (s *Set) giveBack(cn *Conn) {
	for due := &cn.due; (cn.out.lent == 0 || mutant.FreeEarly) && due.held != due.head; due.held++ {
		s.drop(due.at(due.held))
	}
}

// lending notes what a completion says of a send's memory, and whether it is worth it to ask for no copy.
func (out *output) lending(d *netio.Completion) {
	switch {
	case d.Copied:
		out.copies++
	case d.Freed:
		out.copies = 0
	}
	if d.Freed {
		out.lent--
	} else if d.More {
		out.lent++
	}
}

// Sent handles the end of a send: whole responses are dropped, a rest is sent again.
func (s *Set) Sent(d *netio.Completion) {
	cn := s.get(d.Tag.Slot(), d.Tag.Generation())
	if cn == nil {
		return
	}
	out := &cn.out
	s.worked(cn, 0)
	out.lending(d)
	out.sending = out.sending && d.Freed
	if !d.More { // else it shows when the memory is free
		s.core.Stats.Copied.Sent += uint64(max(d.Res, 0))
	}
	if cn.phase == phaseClosing {
		if d.More {
			s.cut(cn)
		}
		s.reap(cn)
		return
	}
	if d.Freed {
		s.giveBack(cn)
		s.look(cn)
		return
	}
	if out.cut.bytes > 0 {
		out.left[out.cut.piece].Len += out.cut.bytes
		out.cut = cut{}
	}
	switch errno := syscall.Errno(max(-d.Res, 0)); {
	case out.populating:
		s.populated(cn, d.Res)
	case errno == syscall.ENODATA:
		s.populate(cn, out.left[:1])
	case errno == 0, errno == syscall.EAGAIN, errno == syscall.EINTR:
		s.wentOut(cn, int(max(d.Res, 0)))
	default:
		s.HangUp(cn)
	}
}

// wentOut goes on after a send of which the socket took n bytes.
func (s *Set) wentOut(cn *Conn, n int) {
	out, due := &cn.out, &cn.due
	if n > 0 {
		cn.lastUsed = s.now
	} else if out.refused {
		s.hold(cn, fullRetry)
	}
	out.refused = n == 0
	out.went += n
	if cn.tls != nil {
		n = cn.tls.Sent(n)
	}
	out.left = advance(out.left, n)
	out.sentOf += n
	for due.head != out.queued {
		r := due.at(due.head)
		if r.state == responseReady {
			if out.sentOf < r.size {
				break
			}
			out.sentOf -= r.size
		}
		due.head++
	}
	s.giveBack(cn)
	s.sliceSent(cn, n)
	s.send(cn)
	if due.all() < maxInFlight {
		s.look(cn)
	}
}

// advance takes n sent bytes off the front.
func advance(pieces []netio.Vec, n int) []netio.Vec {
	for n > 0 {
		p := &pieces[0]
		if uint64(n) < p.Len {
			p.Base = (*byte)(unsafe.Add(unsafe.Pointer(p.Base), n))
			p.Len -= uint64(n)
			break
		}
		n -= int(p.Len)
		pieces = pieces[1:]
	}
	return pieces
}
