package arena

import (
	"fmt"
	"math"
	"unsafe"

	"millrace/internal/bulk"
	"millrace/internal/invariant"

	"golang.org/x/sys/unix"
)

// Pool is the off-heap memory of one core.
type Pool struct {
	// Poison overwrites memory when it is freed, so that a user who kept a pointer
	// too long sees rubbish. For tests and simulations.
	Poison bool

	budget int64
	held   int64
	mapped int64
	fresh  uint64
	calls  uint64
	free   [orders]int32 // heads of the lists of free blocks, none = empty
	pages  []page        // of all slabs; the links of the free blocks
	slabs  []slab
	large  []*Buf   // mappings of their own
	old    [][]byte // and those that nobody holds any more
	keep   int64    // bytes of which GiveBack leaves
	spare  *Buf     // structs without memory

	ready   [][]byte // slabs made ready ahead
	wanting bool     // more are on their way
	grown   bool     // Early has told
	trimAt  int      // slab that Trim looked at last
}

// New returns an empty pool that will never hold more than budget bytes. It maps
// nothing before the first Get.
func New(budget int64) *Pool {
	p := &Pool{budget: budget}
	for i := range p.free {
		p.free[i] = none
	}
	return p
}

// Get returns at least n bytes with one reference, or nil when the budget would be
// exceeded or the kernel has no memory.
//
//hot:noalloc
func (p *Pool) Get(n int) *Buf {
	invariant.Check(n > 0)
	if n > MaxSize {
		return p.getMapping(n)
	}
	order := orderOf(n)
	size := int64(MinSize) << order
	held := p.held
	if held+size > p.budget {
		return nil // I3
	}
	at := p.take(order)
	if at == none {
		return nil
	}
	p.held += size
	b := p.header()
	b.Mem, b.page, b.order, b.refs, b.Mark = p.memory(at, order), at, order, 1, 0
	return b
}

// Release gives one reference back; with the last one the memory is free.
//
//hot:noalloc
func (p *Pool) Release(b *Buf) {
	invariant.Check(b.refs > 0)  // I1: a double release
	invariant.Check(b.pool == p) // released on another core
	b.refs--
	if b.refs > 0 {
		return
	}
	if b.order == borrowed {
		done := b.done
		b.Mem, b.done = nil, nil
		b.next, p.spare = p.spare, b
		done()
		return
	}
	p.held -= int64(len(b.Mem))
	if p.Poison {
		b.Mem[0] = 0xDB
		for n := 1; n < len(b.Mem); n *= 2 {
			copy(b.Mem[n:], b.Mem[:n])
		}
	}
	if b.order == ownMapping {
		p.releaseMapping(b)
	} else {
		p.give(b.page, b.order)
	}
	b.Mem = nil
	b.next, p.spare = p.spare, b
}

// PrefetchRelease asks the processor for the book-keeping of a Buf that will soon be released.
func (p *Pool) PrefetchRelease(b *Buf) {
	if b.order != borrowed && b.order != ownMapping {
		bulk.Prefetch(&p.pages[b.page])
	}
}

// Borrow lets memory that is not the pool's be held like its own, and does not count it. done is called when
// the last reference is given back.
func (p *Pool) Borrow(mem []byte, done func()) *Buf {
	b := p.header()
	b.Mem, b.order, b.refs, b.Mark, b.done = mem, borrowed, 1, 0, done
	return b
}

// Alone is memory outside of any core's budget, for a job that transfers it directly. It is all
// zeros, as the kernel gives it.
func Alone(n int) (mem []byte, free func()) {
	p := New(int64(SizeFor(n)))
	b := p.Get(n)
	if b == nil {
		panic("arena: the kernel gives no memory")
	}
	return b.Mem[:n], func() {
		p.Release(b)
		_ = p.Close()
	}
}

// Held is the number of bytes held now.
func (p *Pool) Held() int64 { return p.held }

// Mapped is the number of bytes that the pool has from the kernel. What was trimmed inside a slab in use still counts.
func (p *Pool) Mapped() int64 { return p.mapped }

// Fresh is how many bytes were handed out that the kernel had to find and clear first, since the pool
// began. What is handed out again does not count.
func (p *Pool) Fresh() uint64 { return p.fresh }

// Calls is how many system calls the pool has made.
func (p *Pool) Calls() uint64 { return p.calls }

// Budget is the most bytes that may be held.
func (p *Pool) Budget() int64 { return p.budget }

// Last is the part of the budget that those leave who can wait for memory: an answer cannot.
func (p *Pool) Last() int { return int(p.budget / lastPart) }

const lastPart = 32

// Leaves says whether Get(n) would leave that.
func (p *Pool) Leaves(n int) bool { return p.held+int64(SizeFor(n)+p.Last()) <= p.budget }

// SetBudget changes it. What is held beyond the new one stays until it is released.
func (p *Pool) SetBudget(n int64) { p.budget = n }

// Close gives everything back to the kernel. Buffers still held are an error, and
// then nothing is given back: somebody may yet touch them.
func (p *Pool) Close() error {
	if held := p.Held(); held != 0 {
		return fmt.Errorf("arena: close: %d bytes are still held", held)
	}
	p.Keep(0)
	p.GiveBack()
	p.Trim(math.MaxInt64)
	invariant.Check(p.Mapped() == 0)
	return nil
}

// Abandon gives everything back to the kernel, held or not: for a simulated crash,
// after which nobody uses it any more.
func (p *Pool) Abandon() {
	p.Keep(0)
	p.GiveBack()
	for _, b := range p.large {
		p.unmap(b.Mem)
	}
	for i := range p.slabs {
		if p.slabs[i].mem != nil {
			p.unmap(p.slabs[i].mem)
		}
	}
	Forget(p.ready)
	*p = Pool{}
}

// getMapping serves what is larger than the largest class.
func (p *Pool) getMapping(n int) *Buf {
	size := SizeFor(n)
	if p.held+int64(size) > p.budget {
		return nil // I3
	}
	var mem []byte
	if last := len(p.old) - 1; last >= 0 {
		if mem = p.remap(p.old[last], size); mem != nil {
			p.old = p.old[:last]
		}
	} else if mem = p.mmap(size); mem != nil {
		p.fresh += uint64(size)
	}
	if mem == nil {
		return nil
	}
	p.held += int64(size)
	b := p.header()
	b.Mem, b.page, b.order, b.refs, b.Mark = mem, int32(len(p.large)), ownMapping, 1, 0
	p.large = append(p.large, b)
	return b
}

// Grow makes a Buf of more than MaxSize hold n bytes, without a copy: the kernel moves its
// pages. Only a sole holder may do so, since the memory has another address then. False:
// the budget would be exceeded, or the kernel has no memory; nothing has changed.
func (p *Pool) Grow(b *Buf, n int) bool {
	invariant.Check(b.refs == 1 && b.order == ownMapping)
	size := SizeFor(n)
	more := int64(size - len(b.Mem))
	if more <= 0 {
		return true
	}
	if p.held+more > p.budget {
		return false // I3
	}
	mem := p.remap(b.Mem, size)
	if mem == nil {
		return false
	}
	b.Mem = mem
	p.held += more
	return true
}

// remap gives a mapping another size; nil: the kernel has no memory, and it is as it was.
func (p *Pool) remap(mem []byte, size int) []byte {
	if size == len(mem) {
		return mem
	}
	p.calls++
	at, err := unix.MremapPtr(unsafe.Pointer(&mem[0]), uintptr(len(mem)), nil, uintptr(size), unix.MREMAP_MAYMOVE)
	if err != nil {
		return nil
	}
	p.mapped += int64(size - len(mem))
	p.fresh += uint64(max(size-len(mem), 0))
	return unsafe.Slice((*byte)(at), size)
}

func (p *Pool) releaseMapping(b *Buf) {
	last := p.large[len(p.large)-1]
	last.page, p.large[b.page] = b.page, last
	p.large = p.large[:len(p.large)-1]
	p.old = append(p.old, b.Mem)
}

// GiveBack returns to the kernel what large buffers have left since the last call. A core's driver calls
// it between two turns: the kernel takes milliseconds for a mapping of many megabytes.
func (p *Pool) GiveBack() {
	kept, room := p.old[:0], min(p.keep, p.budget-p.held)
	for _, mem := range p.old {
		if size := int64(len(mem)); size <= room {
			kept, room = append(kept, mem), room-size
		} else {
			p.unmap(mem)
		}
	}
	p.old = kept
}

// Keep has GiveBack leave up to n bytes from now on, for large buffers that will soon be wanted again.
func (p *Pool) Keep(n int64) { p.keep = n }

// header recycles a Buf struct (I6).
func (p *Pool) header() *Buf {
	b := p.spare
	if b == nil {
		return &Buf{pool: p}
	}
	p.spare, b.next = b.next, nil
	bulk.Prefetch(p.spare)
	return b
}

func (p *Pool) mmap(size int) []byte {
	p.calls++
	at, err := mmap(uintptr(size))
	if err != nil {
		return nil
	}
	p.mapped += int64(size)
	return unsafe.Slice((*byte)(at), size)
}

func (p *Pool) unmap(mem []byte) {
	p.mapped -= int64(len(mem))
	p.calls++
	err := unix.MunmapPtr(unsafe.Pointer(&mem[0]), uintptr(len(mem)))
	invariant.Checkf(err == nil, "arena: munmap: %v", err)
}
