package netio

import (
	"golang.org/x/sys/unix"

	"millrace/internal/queue"
	"millrace/internal/spare"
)

// A receive that finds nothing costs the kernel a request, and a place in the socket's wait queue that it makes and
// takes away again. A multishot receive stays there. It is used for receives with Small, and the ring's user does not
// see it: the op waits here, and gets a copy of what the kernel put into provided buffers.
// docs/decisions/0043-multishot-receives.md

// unreadMost is how many buffers may wait for an op before their socket is read no more.
const unreadMost = 4

// multishot is a socket that has such a receive, or what that has left.
type multishot struct {
	fd        int32 // -1: it was closed
	armed     bool  // the kernel has the receive
	cancelled bool
	due       bool  // in multishots.due
	err       int32 // with which it ended: a socket tells that once only
	got       received
	op        Op // that waits: OpRecv or OpPoll; OpNop: none
}

// multishots are those of a ring.
type multishots struct {
	work bool // the kernel has them (6.0)
	spare.Slots[multishot]
	byFd    []uint32            // their numbers; 0: none
	due     queue.Queue[uint32] // something has happened to them
	buffers provided
}

// of is the number of a socket's, 0 if it has none.
func (m *multishots) of(fd int32) uint32 {
	if uint32(fd) < uint32(len(m.byFd)) {
		return m.byFd[fd]
	}
	return 0
}

func (m *multishots) lookAt(number uint32) {
	if s := m.At(number); !s.due {
		s.due = true
		m.due.Push(number)
	}
}

// stageReceive stages a receive or a poll, or lets it wait for the multishot receive of its socket.
func (u *uring) stageReceive(op *Op) bool {
	m := &u.multishots
	if number := m.of(op.Fd); number != 0 {
		s := m.At(number)
		if s.op = *op; s.got.count > 0 || !s.armed || op.Flags&Small == 0 {
			m.lookAt(number)
		}
		return true
	}
	if op.Flags&Small == 0 || op.Fd < 0 || !m.work || !m.buffers.ample() {
		return u.stageOne(op)
	}
	e, _ := u.k.slot()
	if e == nil {
		return false
	}
	if more := int(op.Fd) + 1 - len(m.byFd); more > 0 {
		m.byFd = append(m.byFd, make([]uint32, more)...)
	}
	m.byFd[op.Fd] = m.Put(multishot{fd: op.Fd, armed: true, op: *op})
	e.OpCode, e.Fd, e.IoPrio, e.Flags = codeRecv, op.Fd, recvMultishot, sqeProvided
	e.UserData = uint64(tagMultishot | Tag(m.byFd[op.Fd]))
	u.inflight++
	return true
}

// shot takes a completion of a multishot receive.
func (u *uring) shot(c *cqe) {
	m, number := &u.multishots, Tag(c.UserData).Slot()
	s := m.At(number)
	m.lookAt(number)
	if c.Flags&cqeProvided != 0 {
		m.buffers.push(&s.got, int16(c.Flags>>cqeProvidedShift), c.Res)
	}
	if c.Flags&cqeMore != 0 {
		return
	}
	s.armed = false
	u.inflight--
	switch unix.Errno(-min(c.Res, 0)) {
	case 0, unix.ECANCELED, unix.ENOBUFS: // a plain receive goes on, or finds the end of the stream again
	case unix.EINVAL:
		m.work = false
	default:
		s.err = c.Res
	}
}

// serveMultishots answers the ops that can be, as far as there are submission slots for what follows from that.
func (u *uring) serveMultishots() {
	m := &u.multishots
	for m.due.Len() > 0 && u.k.room() > 0 {
		number := m.due.Pop()
		s := m.At(number)
		s.due = false
		stays := s.op.Kind == OpPoll || s.op.Flags&Small != 0
		if s.op.Kind == OpNop {
			stays = s.got.count <= unreadMost
		}
		u.answer(s)
		switch {
		case s.armed && !s.cancelled && s.fd >= 0 && !stays:
			s.cancelled = true
			u.stageOne(&Op{Kind: OpCancel, Target: tagMultishot | Tag(number)})
		case !s.armed && s.got.count == 0 && s.err == 0:
			if s.fd >= 0 {
				m.byFd[s.fd] = 0
			}
			if left := m.Take(number); left.op.Kind != OpNop {
				u.stageOne(&left.op)
			}
		}
	}
}

// answer ends the op that waits, if something has come for it.
func (u *uring) answer(s *multishot) {
	buffers := &u.multishots.buffers
	switch {
	case s.fd < 0:
		for s.err = 0; s.got.count > 0; {
			buffers.pop(&s.got)
		}
	case s.op.Kind == OpNop, s.got.count == 0 && s.err == 0:
	case s.op.Kind == OpPoll:
		u.end(s, unix.POLLIN)
	case s.got.count > 0:
		u.end(s, int32(buffers.read(&s.got, s.op.Mem)))
	default:
		u.end(s, s.err)
		s.err = 0
	}
}

func (u *uring) end(s *multishot, res int32) {
	u.finish(s.op.Tag, res)
	s.op = Op{}
}

// cancelWaiting does an OpCancel whose target waits here. False: it does not.
func (u *uring) cancelWaiting(op *Op) bool {
	number := u.multishots.of(op.Fd)
	if number == 0 {
		return false
	}
	s := u.multishots.At(number)
	if s.op.Kind == OpNop || s.op.Tag != op.Target {
		return false
	}
	u.end(s, -int32(unix.ECANCELED))
	u.finish(op.Tag, 0)
	return true
}

// forget parts a multishot receive from a socket that is closed, and whose number the next one may have at once.
// It returns the receive's tag if the kernel has it still, else 0.
func (u *uring) forget(fd int32) (armed Tag) {
	m := &u.multishots
	number := m.of(fd)
	if number == 0 {
		return 0
	}
	s := m.At(number)
	if s.op.Kind != OpNop {
		u.end(s, -int32(unix.ECANCELED))
	}
	s.fd, m.byFd[fd] = -1, 0
	if m.lookAt(number); s.armed {
		armed = tagMultishot | Tag(number)
	}
	return armed
}
