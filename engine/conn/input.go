package conn

import (
	"syscall"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/netio"
)

const (
	// inputMin … inputMax are the sizes of a receive buffer: it starts small and doubles when a
	// receive fills it. A frame that is larger grows into a buffer of its own size.
	inputMin = 16 << 10
	inputMax = 256 << 10
	// waitAllFrom is how much of a frame must be missing for one receive to wait for all
	// of it, instead of completing with what is there.
	// waitAllMost bounds that, and less for a slow sender, so that it shows that it goes on.
	waitAllFrom = 16 << 10
	waitAllMost = 1 << 20
	// smallFrom is after how many small receives in a row more of them are expected.
	smallFrom = 8
	// quiet is how long a connection holds its receive buffer without traffic.
	quiet = clock.Instant(1_000_000_000)
	// retryPause is how long connections that wait for memory or storage are left alone after
	// they were looked at, and retryEach more for each of them: a busy core has many turns, and
	// little is free.
	retryPause = clock.Instant(250_000)
	retryEach  = clock.Instant(1_000)
)

// inputOp is the operation that waits for the socket.
type inputOp uint8

const (
	opNone      inputOp = iota
	opRecv              // into buf.Mem[wr:]
	opCancelled         // the same, cancelled to give its memory back
	opPoll              // holds no memory
)

// input is what a connection has received and not served: buf.Mem[rd:wr].
type input struct {
	op       inputOp
	producer bool // it has sent Produce: not read while storage is behind
	called   bool // but for its next frame: it has had its turn in the backlog
	queued   bool // it waits for a buffer, behind those who did before
	narrow   bool // its last Produce had fewer than manyBatches
	small    int8 // receives in a row that were, up to smallFrom

	buf    *arena.Buf
	rd, wr int
	size   int // of the next buffer
	need   int // size of the frame at rd with its prefix, when known and incomplete
	frame  int // size of the last frame
	last   int // bytes of the last receive
	proven int // size of the largest since the connection was quiet
	piece  int // the most that one receive waits for
	align  alignment
	intake intake
}

func (in *input) bytes() []byte {
	if in.buf == nil {
		return nil
	}
	return in.buf.Mem[in.rd:in.wr]
}

// Read starts the next receive of a connection of which nothing more can be served, if there is
// no reason against it. behind: storage has no room for what producers send. It says whether
// the client sends no more: then what its requests wait for will not come, and they are to be
// answered with what there is.
func (s *Set) Read(cn *Conn, behind bool) (ended bool) {
	in := &cn.in
	if in.align.aligned && in.wr == in.rd && in.op == opNone {
		s.leaveAligned(cn) // before any pause: a buffer that a log has taken is in nobody's share
	}
	switch {
	case !cn.open() || in.op != opNone || cn.paused != 0 || s.stopping:
		if cn.paused&PauseBudget != 0 && cn.open() && in.op == opNone {
			s.rest(cn)
		}
		if cn.paused&pausedWaiting == 0 { // it is held up by something else, and has left the queue
			s.unqueue(cn)
		}
		return false
	case cn.phase == phaseEnded:
		s.endWhenAnswered(cn)
		return cn.open()
	case cn.handshake != nil:
		s.readHandshake(cn)
		return false
	case s.givesWay(cn):
		s.giveWay(cn)
		return false
	case in.producer && s.waitsForStorage(cn, behind):
		return false
	case !s.makeRoom(cn):
		if cn.large.listed {
			s.waitForLarge(cn)
		} else {
			s.queue(cn)
		}
		return false
	}
	if s.unqueue(cn); s.inWide(cn) && s.wide.defersRead(s, cn) {
		return false
	}
	op := s.receive(cn)
	if cn.tls != nil {
		s.readSealed(cn, op)
		return false
	}
	in.op = opRecv
	s.op(op)
	return false
}

// receive is the op for a connection that has room.
func (s *Set) receive(cn *Conn) netio.Op {
	in := &cn.in
	op := netio.Op{Kind: netio.OpRecv, Fd: cn.fd, Tag: cn.tag(TagRecv), Mem: in.buf.Mem[in.wr:]}
	switch missing := in.need - (in.wr - in.rd); {
	case in.need > 0 && missing >= waitAllFrom, in.align.aligned && missing > 0:
		op.Mem, op.Flags = op.Mem[:min(missing, len(op.Mem), in.piece)], netio.WaitAll
		return op
	case s.crowd.queued > 0 && missing > 0:
		op.Mem = op.Mem[:min(missing, len(op.Mem))]
	case s.wantsHead(in):
		op.Mem = op.Mem[:min(frameHead, len(op.Mem))]
	case in.wr == 0 && in.frame > waitAllFrom && in.frame < len(op.Mem):
		// The next large frame is likely as large as the last one. With no more of the
		// stream than that behind it, what follows need not be moved to make room.
		op.Mem = op.Mem[:in.frame]
	case in.wr == in.rd && cn.due.count() == 1:
		op.Flags = netio.Drained // its client likely waits for the answer
	}
	if in.small == smallFrom && cn.pipelined == 0 {
		op.Flags |= netio.Small
	}
	return op
}

// endWhenAnswered ends a connection whose client sends no more. What it asked before is
// answered first, as Kafka does: it may have closed one direction only.
func (s *Set) endWhenAnswered(cn *Conn) {
	if cn.in.wr == cn.in.rd {
		s.dropInput(cn)
	}
	if cn.Idle() && !cn.out.busy() {
		s.HangUp(cn)
	}
}

// Received handles the end of a receive or of a poll. The connection that it returns is to be
// served.
func (s *Set) Received(d *netio.Completion) *Conn {
	cn := s.get(d.Tag.Slot(), d.Tag.Generation())
	if cn == nil {
		return nil
	}
	in := &cn.in
	s.worked(cn, 0)
	was := in.op
	in.op, cn.large.heldUntil = opNone, s.now
	if cn.phase == phaseClosing {
		s.reap(cn)
		return nil
	}
	if cn.tls != nil && was != opPoll {
		cn.tls.Received(int(d.Res))
	}
	switch {
	case was == opCancelled && d.Res == -int32(syscall.ECANCELED):
		if in.wr == in.rd {
			s.goQuiet(cn)
			return nil
		}
	case was == opPoll && d.Res >= 0:
		cn.lastUsed = s.now
		s.armIdleCheck()
	case d.Res == -int32(syscall.EAGAIN) || d.Res == -int32(syscall.EINTR):
	case d.Res < 0:
		s.HangUp(cn)
		return nil
	case d.Res == 0:
		cn.phase = phaseEnded
	default:
		s.took(cn, int(d.Res))
	}
	return cn
}

// took notes n received bytes, and learns from them how the next ones will come.
func (s *Set) took(cn *Conn, n int) {
	in := &cn.in
	if s.now-cn.lastUsed > quiet {
		in.piece = waitAllFrom
	} else if n == in.piece && in.piece < waitAllMost {
		in.piece *= 2
	}
	if in.small = min(in.small+1, smallFrom); n > netio.SmallMost {
		in.small = 0
	}
	cn.lastUsed, in.last = s.now, n
	if cn.large.came += n; s.inWide(cn) {
		s.wide.received(s.now, n)
	}
	if s.core.Sockets.Receive > 0 {
		s.noteIntake(cn, n)
	}
	s.core.Stats.Copied.Received += uint64(n)
	if cn.tls == nil {
		in.filled(n)
	} else if cn.handshake != nil {
		s.chargeHandshake(cn, n)
	}
}

// filled notes n more bytes of frames.
func (in *input) filled(n int) {
	in.wr += n
	if in.wr == len(in.buf.Mem) && in.size < inputMax {
		in.size *= 2
	}
}

// goQuiet gives the receive buffer of an idle connection back and waits with a poll.
func (s *Set) goQuiet(cn *Conn) {
	s.dropInput(cn)
	cn.in.size, cn.in.proven = inputMin, 0
	s.poll(cn)
}

func (s *Set) poll(cn *Conn) {
	cn.in.op = opPoll
	s.op(netio.Op{Kind: netio.OpPoll, Fd: cn.fd, Tag: cn.tag(TagRecv)})
}

// awaitBytes polls, unless the record layer may have some: those are not in the socket.
func (s *Set) awaitBytes(cn *Conn) (polls bool) {
	if polls = cn.tls == nil || !cn.tls.Pending(); polls {
		s.poll(cn)
	}
	return polls
}

// makeRoom sees to a receive buffer with space behind wr.
func (s *Set) makeRoom(cn *Conn) bool {
	in := &cn.in
	if in.need >= s.core.AlignFrom && !in.align.asked {
		s.align(cn)
	}
	have := in.wr - in.rd
	want := max(in.need, have+1, 4)
	if in.buf != nil {
		mine := in.buf.Refs() == 1
		if have == 0 && mine {
			in.rd, in.wr = 0, 0
			if in.buf.Mark == markLarge && !s.large.ample(s) {
				s.dropInput(cn) // others need it more
				return s.changeInput(cn, 0)
			}
		}
		if in.rd+want <= len(in.buf.Mem) && in.wr < len(in.buf.Mem) {
			return true
		}
		fills := have < len(in.buf.Mem) && want > in.proven // then it grows when it is full
		if mine && (want <= len(in.buf.Mem) || fills) {
			copy(in.buf.Mem, in.bytes())
			in.rd, in.wr = 0, have
			return true
		}
	}
	return s.changeInput(cn, have)
}

// changeInput makes the buffer larger, or replaces it, with have bytes that are not served.
func (s *Set) changeInput(cn *Conn, have int) bool {
	in := &cn.in
	n := s.roomFor(cn, have)
	if in.buf != nil && in.buf.Refs() == 1 && in.rd == 0 && s.growInput(cn, n) {
		return true
	}
	b := s.takeInput(cn, n, have)
	if b == nil {
		return false
	}
	if in.buf != nil {
		copy(b.Mem, in.bytes())
		s.Release(in.buf)
	}
	in.buf, in.rd, in.wr = b, 0, have
	return true
}

func (s *Set) dropInput(cn *Conn) {
	if in := &cn.in; in.buf != nil {
		s.Release(in.buf)
		in.buf, in.rd, in.wr, in.align.aligned = nil, 0, 0, false
		if cn.guest.In() {
			s.guests.hold(cn, 0)
		}
	}
}

// Hold keeps the bytes of a request that is being served until Release.
func (s *Set) Hold(to Ref) *arena.Buf {
	cn := s.get(to.slot, to.gen)
	if cn == nil {
		return nil
	}
	cn.in.buf.Hold()
	return cn.in.buf
}
