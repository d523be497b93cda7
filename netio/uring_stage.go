package netio

import (
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/internal/invariant"
)

// pollMask is what OpPoll waits for, on both engines.
const pollMask = unix.POLLIN | unix.POLLRDHUP

// stage turns one op into submission slots. False: there is no room now.
func (u *uring) stage(op *Op) bool {
	invariant.Check(op.Tag.Kind() != ownKind)
	invariant.Check(len(op.Vec) <= MaxVec)
	switch op.Kind {
	case OpShutdown:
		return u.shutdown(op)
	case OpWake:
		return u.wakePeer(op)
	case OpClose:
		return u.stageClose(op)
	case OpRecv, OpPoll:
		return u.stageReceive(op)
	case OpPopulate:
		if u.populator.start(u.o.Mapped, op, &u.waker) {
			u.finish(op.Tag, 0)
		}
		return true
	case OpQueued:
		u.work.calls++
		u.finish(op.Tag, queued(op.Fd))
		return true
	case OpLimitUnsent, OpLimitReceived:
		u.work.calls++
		u.finish(op.Tag, limitSocket(op))
		return true
	case OpCancel:
		if u.cancelWaiting(op) {
			return true
		}
	case OpSend:
		if u.awaited && long(op) {
			u.flush()
		}
		if op.Flags&WaitAll == 0 && u.o.hasMapped(pieces(op.Vec)) {
			return u.sendMapped(op)
		}
	}
	return u.stageOne(op)
}

// long says that a send is one of longSend bytes.
func long(op *Op) bool { return len(op.Mem)+int(totalLen(pieces(op.Vec))) >= longSend }

// sendMapped sends at once. If the socket is full the ring sends nothing, when it has room.
func (u *uring) sendMapped(op *Op) bool {
	n, errno := u.o.sendMapped(op.Fd, op.Flags, pieces(op.Vec), &u.work)
	switch errno {
	case 0:
		u.finish(op.Tag, int32(n))
		return true
	case unix.EAGAIN:
		return u.awaitRoom(op)
	}
	u.finish(op.Tag, -int32(errno))
	return true
}

// awaitRoom may end too soon: the kernel wakes every send of a socket whose peer has shut its own direction.
func (u *uring) awaitRoom(op *Op) bool {
	e, _ := u.k.slot()
	if e == nil {
		return false
	}
	e.OpCode, e.Fd, e.UserData = codeSend, op.Fd, uint64(op.Tag)
	e.IoPrio, e.OpcodeFlags = pollFirst, unix.MSG_NOSIGNAL
	u.owe(e, op.Tag)
	return true
}

func (u *uring) stageOne(op *Op) bool {
	if u.vecUsed+len(op.Vec) > len(u.vecs) {
		return false
	}
	e, slot := u.k.slot()
	if e == nil {
		return false
	}
	e.Fd = op.Fd
	e.UserData = uint64(op.Tag)
	u.fill(e, slot, op)
	u.owe(e, op.Tag)
	u.awaited = u.awaited || op.Kind == OpWrite || op.Kind == OpSync || op.Kind == OpSend && !long(op)
	if op.Kind == OpSend && op.Flags&ZeroCopy != 0 {
		u.lend(e, op)
	}
	return true
}

// owe books the completion to come; nobody hears of silent ops.
func (u *uring) owe(e *sqe, tag Tag) {
	if tag == tagSilent {
		e.Flags |= sqeSkipSuccess
		return
	}
	u.inflight++
}

// fill writes what is the op's own into an otherwise zero slot.
func (u *uring) fill(e *sqe, slot uint32, op *Op) {
	switch op.Kind {
	case OpNop:
		e.OpCode = codeNop
	case OpAccept:
		setNoDelay(op.Fd)
		e.OpCode = codeAccept
		e.IoPrio = acceptMultishot
		e.OpcodeFlags = unix.SOCK_NONBLOCK | unix.SOCK_CLOEXEC
	case OpRecv:
		e.OpCode = codeRecv
		u.piece(e, op.Mem)
		if op.Flags&WaitAll != 0 {
			e.OpcodeFlags = unix.MSG_WAITALL
		}
		if op.Flags&Drained != 0 {
			e.IoPrio = pollFirst
		}
	case OpPoll:
		e.OpCode = codePoll
		e.OpcodeFlags = pollMask
	case OpSend:
		u.fillSend(e, slot, op)
	case OpRead:
		e.OpCode = codeRead
		e.Off = uint64(op.Off)
		u.piece(e, op.Mem)
	case OpWrite:
		u.fillWrite(e, op)
	case OpSync:
		e.OpCode = codeSync
		e.OpcodeFlags = fsyncDatasync
	case OpCancel:
		e.OpCode, e.Fd = codeCancel, -1
		e.Addr = uint64(op.Target)
	default:
		invariant.Checkf(false, "op kind %d", op.Kind)
	}
}

func (u *uring) piece(e *sqe, mem []byte) {
	n := min(len(mem), MaxLen)
	e.Addr = uint64(address(mem))
	e.Len = uint32(n)
}

func (u *uring) fillSend(e *sqe, slot uint32, op *Op) {
	e.OpcodeFlags = unix.MSG_NOSIGNAL
	if op.Flags&WaitAll != 0 {
		e.OpcodeFlags |= unix.MSG_WAITALL
	}
	if op.Flags&Continued != 0 {
		e.OpcodeFlags |= unix.MSG_MORE
	}
	switch len(op.Vec) {
	case 0:
		e.OpCode = codeSend
		u.piece(e, op.Mem)
		u.bytes += uint64(e.Len)
	case 1: // no need for a header
		e.OpCode = codeSend
		e.Addr = uint64(uintptr(unsafe.Pointer(op.Vec[0].Base)))
		e.Len = uint32(min(op.Vec[0].Len, MaxLen))
		u.bytes += uint64(e.Len)
	default:
		vecs := u.copyVecs(op.Vec)
		h := &u.msgs[slot]
		*h = msghdr{iov: uintptr(unsafe.Pointer(&vecs[0])), iovlen: uint64(len(vecs))}
		e.OpCode = codeSendmsg
		e.Addr = uint64(uintptr(unsafe.Pointer(h)))
		e.Len = 1
	}
}

func (u *uring) fillWrite(e *sqe, op *Op) {
	e.Off = uint64(op.Off)
	if op.Flags&Dsync != 0 {
		e.OpcodeFlags = unix.RWF_DSYNC
	}
	if len(op.Vec) == 0 {
		e.OpCode = codeWrite
		u.piece(e, op.Mem)
		return
	}
	vecs := u.copyVecs(op.Vec)
	e.OpCode = codeWritev
	e.Addr = uint64(uintptr(unsafe.Pointer(&vecs[0])))
	e.Len = uint32(len(vecs))
}

// copyVecs takes pieces over until the next enter, in which the kernel copies them
// (IORING_FEAT_SUBMIT_STABLE).
func (u *uring) copyVecs(vec []Vec) []iovec {
	dst := u.vecs[u.vecUsed : u.vecUsed+len(vec)]
	u.vecUsed += len(vec)
	copy(dst, pieces(vec))
	u.bytes += totalLen(dst)
	return dst
}

// stageClose ends what is in flight on the descriptor, then closes it: two slots,
// which the kernel starts in this order. Without the first, an op in flight would
// keep the file open behind the closed descriptor. With Idle that can only be the
// ring's own multishot receive.
func (u *uring) stageClose(op *Op) bool {
	if u.k.room() < 2 {
		return false
	}
	switch armed := u.forget(op.Fd); {
	case op.Flags&Idle == 0:
		c, _ := u.k.slot()
		c.OpCode, c.Fd = codeCancel, op.Fd
		c.OpcodeFlags = cancelFd | cancelAll
		u.owe(c, tagSilent)
	case armed != 0:
		u.stageOne(&Op{Kind: OpCancel, Target: armed})
	}
	e, _ := u.k.slot()
	e.OpCode, e.Fd = codeClose, op.Fd
	e.UserData = uint64(op.Tag)
	u.owe(e, op.Tag)
	return true
}

// shutdown is a plain system call, because the ring gives it to a worker thread.
// What was submitted before it starts before it.
func (u *uring) shutdown(op *Op) bool {
	if u.k.staged() != 0 {
		u.flush()
		if u.k.staged() != 0 {
			return false
		}
	}
	u.k.calls++
	u.finish(op.Tag, shutdown(op))
	return true
}

// wakePeer signals the peer's waker; if it sleeps, a message that leaves with the
// next enter wakes it.
func (u *uring) wakePeer(op *Op) bool {
	if u.k.room() < 1 {
		return false
	}
	switch p := u.peer(op.Peer).(type) {
	case nil:
		u.waker.wake() // a single core: to itself
	case *uring:
		if p.waker.signal() {
			u.message(p, op.Peer)
		}
	default:
		p.Wake()
	}
	u.finish(op.Tag, 0)
	return true
}

func (u *uring) message(p *uring, index int32) {
	e, _ := u.k.slot()
	e.OpCode, e.Fd = codeMessage, p.ringFd
	e.Off = uint64(tagPeer)
	e.Flags = sqeSkipSuccess
	e.UserData = uint64(tagKick | Tag(uint32(index)))
}

// finish reports an op that is already done.
func (u *uring) finish(tag Tag, res int32) {
	if tag != tagSilent {
		u.local.Push(Completion{Tag: tag, Res: res})
	}
}

// result is a system call's outcome as a completion has it.
func result(r, _ uintptr, errno unix.Errno) int32 {
	if errno != 0 {
		return -int32(errno)
	}
	return int32(r)
}

// shutdown ends both directions of a socket. To abort is to connect it to nobody.
func shutdown(op *Op) int32 {
	if op.Flags&Abort != 0 {
		nobody := unix.RawSockaddr{Family: unix.AF_UNSPEC}
		return result(unix.RawSyscall(unix.SYS_CONNECT, uintptr(op.Fd), uintptr(unsafe.Pointer(&nobody)),
			unsafe.Sizeof(nobody)))
	}
	return result(unix.RawSyscall(unix.SYS_SHUTDOWN, uintptr(op.Fd), unix.SHUT_RDWR, 0))
}
