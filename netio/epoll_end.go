package netio

import (
	"golang.org/x/sys/unix"
)

// startClose ends what waits on the descriptor, then closes it. Workers still busy
// with it keep the number taken: it must not be reused under them.
func (e *epoll) startClose(op *Op) {
	e.calls++
	st := e.known(op.Fd)
	if st == nil {
		e.finish(op.Tag, closeFd(op.Fd))
		return
	}
	for _, l := range [...]*list{&st.in, &st.out} {
		for l.head != none {
			e.end(e.slots.pop(l), unix.ECANCELED)
		}
	}
	if st.fileOps > 0 {
		if st.closing != none { // closed twice
			e.finish(op.Tag, -int32(unix.EBADF))
			return
		}
		st.closing = e.hold(op)
		return
	}
	e.forget(st)
	e.finish(op.Tag, closeFd(op.Fd))
}

func closeFd(fd int32) int32 {
	return result(unix.Syscall(unix.SYS_CLOSE, uintptr(fd), 0, 0))
}

// cancel ends the op on a descriptor that has this tag. Thousands of connections may go quiet together: only for a file
// does it look at every slot.
func (e *epoll) cancel(fd int32, target Tag) int32 {
	st := e.known(fd)
	if st == nil || target == tagSilent {
		return -int32(unix.ENOENT)
	}
	for _, l := range [...]*list{&st.in, &st.out} {
		for i := l.head; i != none; i = e.slots.all[i].next {
			if e.slots.all[i].tag == target {
				e.slots.remove(l, i)
				e.end(i, unix.ECANCELED)
				return 0
			}
		}
	}
	for i := 0; st.fileOps > 0 && i < len(e.slots.all); i++ {
		if p := &e.slots.all[i]; p.used && p.tag == target {
			if !e.workers(p.kind).withdraw(int32(i)) {
				return -int32(unix.EALREADY)
			}
			e.fileEnded(int32(i), -int32(unix.ECANCELED))
			return 0
		}
	}
	return -int32(unix.ENOENT)
}

// startFile gives an op that blocks to the workers.
func (e *epoll) startFile(op *Op) {
	if op.Fd < 0 {
		e.finish(op.Tag, -int32(unix.EBADF))
		return
	}
	if st := e.known(op.Fd); st == nil {
		_, _, errno := unix.RawSyscall(unix.SYS_FCNTL, uintptr(op.Fd), unix.F_GETFD, 0)
		if errno != 0 { // no table entry for a number that is no descriptor
			e.finish(op.Tag, -int32(errno))
			return
		}
	}
	i := e.hold(op)
	e.calls++ // the worker's
	e.state(op.Fd).fileOps++
	p := &e.slots.all[i]
	e.workers(p.kind).push(fileOp{slot: i, kind: p.kind, dsync: p.flags&Dsync != 0, fd: p.fd, off: p.off,
		mem: p.mem, vec: p.vec})
}

// takeFiles collects what the workers have done.
func (e *epoll) takeFiles() {
	for _, pool := range [...]*filePool{&e.writes, &e.reads} {
		for _, d := range pool.done.take() {
			e.fileEnded(d.slot, d.res)
		}
	}
}

func (e *epoll) workers(k Kind) *filePool {
	if k == OpRead {
		return &e.reads
	}
	return &e.writes
}

func (e *epoll) fileEnded(i int32, res int32) {
	fd := e.slots.all[i].fd
	st := &e.fds[fd]
	st.fileOps--
	e.drop(i, res)
	if st.fileOps == 0 && st.closing != none {
		c := st.closing
		st.closing = none
		e.forget(st)
		e.drop(c, closeFd(fd))
	}
}
