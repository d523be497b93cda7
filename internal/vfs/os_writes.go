package vfs

import (
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/internal/arena"
	"millrace/internal/invariant"
)

// Writes to many files go to the disk together, by Linux's native AIO (io_submit(2)): it is told once, and nobody
// sleeps between them. That takes a third of the time, and of the processor's, that one pwritev after the other does.
// A ring would hand each to a thread of its own, because it changes the file's times.
//
// The pieces of a write are copied together first: a virtual disk takes longer for each piece of memory than the copy
// of a small one does (docs/decisions/0047-whole-pieces.md).

// aioDepth is how many writes one context has in flight.
const aioDepth = 64

// iocb and ioEvent are those of linux/aio_abi.h on little-endian machines.
type (
	iocb struct {
		data         uint64
		_, _         uint32
		opcode       uint16
		_            int16
		fd           uint32
		vecs, pieces uint64
		off          int64
		_            [2]uint64
	}
	ioEvent struct {
		data, _ uint64
		res, _  int64
	}
)

const iocbPwritev = 8

// aioContext lies on the heap, which does not move: the kernel is given addresses in it.
type aioContext struct {
	id     uintptr
	blocks [aioDepth]iocb
	list   [aioDepth]*iocb
	events [aioDepth]ioEvent
	vecs   []unix.Iovec
	joined []byte // for the copies; nil: there is no memory
}

// idleContexts are kept for good: ending one takes tens of milliseconds.
var idleContexts struct {
	sync.Mutex
	list []*aioContext
}

// takeContext is nil where the kernel gives none: a sandbox forbids it, or fs.aio-max-nr is reached.
func takeContext() *aioContext {
	idleContexts.Lock()
	defer idleContexts.Unlock()
	if n := len(idleContexts.list) - 1; n >= 0 {
		c := idleContexts.list[n]
		idleContexts.list = idleContexts.list[:n]
		return c
	}
	var id uintptr
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, aioDepth, uintptr(unsafe.Pointer(&id)), 0); errno != 0 {
		return nil
	}
	return &aioContext{id: id, joined: arena.HugePage()}
}

func (c *aioContext) release() {
	idleContexts.Lock()
	defer idleContexts.Unlock()
	idleContexts.list = append(idleContexts.list, c)
}

// WriteAll implements FS.
func (osFS) WriteAll(writes []Write) {
	c := takeContext()
	if c == nil {
		writeEach(writes)
		return
	}
	defer c.release()
	for len(writes) > 0 {
		n := c.submit(writes[:min(len(writes), aioDepth)])
		if n > 0 {
			c.wait(writes[:n])
		} else { // the ordinary call does it, or says why not
			n = 1
			writeEach(writes[:n])
		}
		writes = writes[n:]
	}
}

// submit says how many of the first writes the kernel has taken.
func (c *aioContext) submit(writes []Write) int {
	c.vecs = c.vecs[:0]
	room := c.joined
	for i, w := range writes {
		before := len(c.vecs)
		room = c.add(w.Pieces, room)
		c.blocks[i] = iocb{data: uint64(i), opcode: iocbPwritev, fd: uint32(w.File.Fd()), off: w.Off,
			pieces: uint64(len(c.vecs) - before)}
	}
	defer clear(c.vecs)
	vecs := c.vecs
	for i := range writes {
		b := &c.blocks[i]
		b.vecs = uint64(uintptr(unsafe.Pointer(unsafe.SliceData(vecs))))
		c.list[i], vecs = b, vecs[b.pieces:]
	}
	n, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, c.id, uintptr(len(writes)), uintptr(unsafe.Pointer(&c.list[0])))
	if errno != 0 {
		return 0
	}
	transfers.Add(uint64(n))
	return int(n)
}

// add puts the memory of one write behind vecs: several pieces as one if they fit into room. It returns what is left
// of that.
func (c *aioContext) add(pieces [][]byte, room []byte) []byte {
	size := 0
	for _, p := range pieces {
		size += len(p)
	}
	if len(pieces) > 1 && size <= len(room) {
		joined := room[:0]
		for _, p := range pieces {
			joined = append(joined, p...)
		}
		pieces, room = [][]byte{joined}, room[(size+BlockSize-1)&^(BlockSize-1):]
	}
	for _, p := range pieces {
		c.vecs = append(c.vecs, unix.Iovec{Base: unsafe.SliceData(p), Len: uint64(len(p))})
	}
	return room
}

// wait takes the results of all that were submitted. What a short one leaves is written piece by piece.
func (c *aioContext) wait(writes []Write) {
	for left := uintptr(len(writes)); left > 0; {
		n, _, errno := unix.Syscall6(unix.SYS_IO_GETEVENTS, c.id, left, left,
			uintptr(unsafe.Pointer(&c.events[0])), 0, 0)
		if errno == unix.EINTR {
			continue
		}
		invariant.Checkf(errno == 0, "io_getevents: %v", errno)
		for _, e := range c.events[:n] {
			w := &writes[e.data]
			if errno := unix.Errno(-e.res); e.res < 0 && errno != unix.EINTR {
				w.Err = pathError("write", w.File.Name(), errno)
			} else {
				w.Err = writePieces(w.File, w.Pieces, int(max(e.res, 0)), w.Off)
			}
		}
		left -= n
	}
}
