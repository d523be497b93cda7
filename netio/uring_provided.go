package netio

import (
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	providedCount = 1024 // a power of two
	providedSize  = SmallMost
)

// providedEntry is struct io_uring_buf. The last field of the first one is the tail of their ring.
type providedEntry struct {
	addr uint64
	len  uint32
	word uint32 // the buffer's number, and above it the tail
}

// providedRing is struct io_uring_buf_reg.
type providedRing struct {
	addr    uint64
	entries uint32
	group   uint16
	_       [26]byte
}

// provided are buffers of which the kernel picks one when bytes come: io_uring_register_buf_ring(3). Those that it
// has filled wait in lists, one for each socket.
type provided struct {
	memory  region
	entries []providedEntry
	bytes   []byte
	tail    uint16
	taken   int
	next    [providedCount]int16
	filled  [providedCount]uint16
}

// received is such a list.
type received struct {
	first, last int16
	count       int
	read        int // bytes of the first
}

// register gives all buffers to a ring that is not enabled yet. False: the kernel does not take them.
func (p *provided) register(k *kring) bool {
	ring := providedCount * sizeOf[providedEntry]()
	var err error
	if p.memory, err = mapRegion(ring + providedCount*providedSize); err != nil {
		return false
	}
	p.entries, p.bytes = table[providedEntry](p.memory, providedCount), p.memory[ring:]
	p.taken = providedCount
	for id := range int16(providedCount) {
		p.give(id)
	}
	r := &providedRing{addr: uint64(address(p.memory)), entries: providedCount}
	_, _, errno := unix.Syscall6(unix.SYS_IO_URING_REGISTER, uintptr(k.fd), uintptr(registerProvided),
		uintptr(unsafe.Pointer(r)), 1, 0, 0)
	return errno == 0
}

// ample says that another socket would hardly find them used up.
func (p *provided) ample() bool { return p.taken < providedCount/2 }

// give lets the kernel have a buffer again.
func (p *provided) give(id int16) {
	e, head := &p.entries[p.tail%providedCount], &p.entries[0].word
	e.addr, e.len = uint64(address(p.bytes[int(id)*providedSize:])), providedSize
	atomic.StoreUint32(&e.word, e.word&^0xffff|uint32(id))
	p.tail++
	p.taken--
	atomic.StoreUint32(head, *head&0xffff|uint32(p.tail)<<16)
}

// push puts a buffer that the kernel has filled with n bytes at the end of a list.
func (p *provided) push(r *received, id int16, n int32) {
	p.taken++
	p.filled[id] = uint16(n)
	if r.count++; r.count == 1 {
		r.first = id
	} else {
		p.next[r.last] = id
	}
	r.last = id
}

// pop gives the first buffer of a list back.
func (p *provided) pop(r *received) {
	p.give(r.first)
	r.first, r.read = p.next[r.first], 0
	r.count--
}

// read moves bytes from a list to dst, and says how many.
func (p *provided) read(r *received, dst []byte) (n int) {
	for r.count > 0 && n < len(dst) {
		b := p.bytes[int(r.first)*providedSize:][:p.filled[r.first]]
		k := copy(dst[n:], b[r.read:])
		n += k
		if r.read += k; r.read == len(b) {
			p.pop(r)
		}
	}
	return n
}
