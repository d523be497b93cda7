package netio

import (
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/internal/queue"
)

const defaultFileWorkers = 4

// fileOp is one blocking file operation, whole, so that a worker needs nothing of
// the ring's own tables.
type fileOp struct {
	slot  int32
	kind  Kind
	dsync bool
	fd    int32
	off   int64
	mem   []byte
	vec   []iovec
}

type fileDone struct {
	slot int32
	res  int32
}

// filePool runs blocking file ops on a few threads, started as they are needed.
type filePool struct {
	waker *waker
	limit int

	mu      sync.Mutex
	work    sync.Cond
	queue   queue.Queue[fileOp]
	idle    int
	workers int
	closed  bool

	done  outbox[fileDone]
	ended sync.WaitGroup
}

func (f *filePool) open(b *waker, limit int) {
	if limit <= 0 {
		limit = defaultFileWorkers
	}
	f.waker, f.limit = b, limit
	f.work.L = &f.mu
}

func (f *filePool) push(op fileOp) {
	f.mu.Lock()
	f.queue.Push(op)
	if f.work.Signal(); f.queue.Len() > f.idle && f.workers < f.limit { // who is signalled still counts as idle
		f.workers++
		f.ended.Go(f.run)
	}
	f.mu.Unlock()
}

// withdraw takes an op back that no worker has begun.
func (f *filePool) withdraw(slot int32) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.queue.Len() {
		if f.queue.At(i).slot == slot {
			f.queue.Remove(i)
			return true
		}
	}
	return false
}

func (f *filePool) run() {
	f.mu.Lock()
	for {
		for f.queue.Len() == 0 && !f.closed {
			f.idle++
			f.work.Wait()
			f.idle--
		}
		if f.closed {
			f.mu.Unlock()
			return
		}
		op := f.queue.Pop()
		f.mu.Unlock()
		f.done.put(fileDone{op.slot, op.do()}, f.waker)
		f.mu.Lock()
	}
}

// close drops what no worker has begun and waits for the rest.
func (f *filePool) close() {
	f.mu.Lock()
	f.closed = true
	f.work.Broadcast()
	f.mu.Unlock()
	f.ended.Wait()
}

func (op *fileOp) do() int32 {
	for {
		res := op.once()
		if res != -int32(unix.EINTR) {
			return res
		}
	}
}

func (op *fileOp) once() int32 {
	switch op.kind {
	case OpSync:
		return result(unix.Syscall(unix.SYS_FDATASYNC, uintptr(op.fd), 0, 0))
	case OpRead:
		return result(unix.Syscall6(unix.SYS_PREAD64, uintptr(op.fd), address(op.mem),
			uintptr(len(op.mem)), uintptr(op.off), 0, 0))
	}
	one := [1]iovec{{base: address(op.mem), len: uint64(len(op.mem))}}
	vec := op.vec
	if len(vec) == 0 {
		vec = one[:]
	}
	flags := uintptr(0)
	if op.dsync {
		flags = unix.RWF_DSYNC
	}
	n := result(unix.Syscall6(unix.SYS_PWRITEV2, uintptr(op.fd),
		uintptr(unsafe.Pointer(unsafe.SliceData(vec))), uintptr(len(vec)), uintptr(op.off), 0, flags))
	if n != -int32(unix.ENOSYS) {
		return n
	}
	// QEMU, which runs the images of other architectures, may lack that call.
	n = result(unix.Syscall6(unix.SYS_PWRITEV, uintptr(op.fd),
		uintptr(unsafe.Pointer(unsafe.SliceData(vec))), uintptr(len(vec)), uintptr(op.off), 0, 0))
	if n > 0 && op.dsync {
		if failed := result(unix.Syscall(unix.SYS_FDATASYNC, uintptr(op.fd), 0, 0)); failed < 0 {
			return failed
		}
	}
	return n
}
