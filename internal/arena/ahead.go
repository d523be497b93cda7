package arena

import (
	"slices"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Fresh memory costs its first touch: faults, clearing, and with huge pages perhaps the
// kernel's search for one. A pool that grows says so by Want; a helper thread then makes
// slabs ready by Prepare, and the core takes them by Supply.

const (
	// aheadSlabs are made ready at a time, while fewer than aheadLeast are. Those stay when the pool has grown enough.
	aheadSlabs, aheadLeast = 2, 3
	// aheadFrom is how much a pool has mapped before it is taken for one that grows: a
	// quiet broker stays small.
	aheadFrom = 32 << 20
	hugePage  = 2 << 20
	// Pages cannot be collapsed while a transfer has them.
	collapseTries, collapsePause = 50, 5 * time.Millisecond
)

// Want is how many slabs should be prepared now. It is 0 while some are on their way.
//
//hot:noalloc
func (p *Pool) Want() int {
	if p.wanting || len(p.ready) >= aheadLeast || p.mapped < aheadFrom ||
		p.mapped+aheadSlabs*slabSize > p.budget {
		return 0
	}
	p.wanting = true
	return aheadSlabs
}

// Early is the memory that a pool took while it was small, for Collapse. It is told once, when it has grown.
func (p *Pool) Early() (early [][]byte) {
	if p.grown || p.wanting || p.mapped < aheadFrom { // not beside Prepare, whose lock it would wait for
		return nil
	}
	p.grown = true
	for i := range min(len(p.slabs), aheadFrom/slabSize) {
		if mem := p.slabs[i].mem; mem != nil {
			early = append(early, mem)
		}
	}
	for _, b := range p.large {
		if len(b.Mem) <= slabSize && len(early) < 2*aheadFrom/slabSize {
			early = append(early, b.Mem)
		}
	}
	return early
}

// Collapse asks for huge pages in place of small ones (Linux 6.1). What a pool took first is what it uses most, and a
// write from small pages is pinned page by page and reaches the disk in as many pieces. Any thread may call it: no
// byte changes, so it does no harm either if the memory was given back meanwhile.
//
// The kernel locks the address space meanwhile, and a core that meets the lock waits: so it is one page at a time.
func Collapse(early [][]byte) {
	var left [][]byte
	for _, mem := range early {
		_ = unix.Madvise(mem, unix.MADV_HUGEPAGE)
		skip := int(-uintptr(unsafe.Pointer(&mem[0])) % hugePage)
		for ; skip+hugePage <= len(mem); skip += hugePage {
			left = append(left, mem[skip:skip+hugePage])
		}
	}
	for try := 0; try < collapseTries && len(left) > 0; try++ {
		left = slices.DeleteFunc(left, func(page []byte) bool {
			time.Sleep(collapsePause)
			return unix.Madvise(page, unix.MADV_COLLAPSE) != unix.EAGAIN
		})
	}
}

// Supply takes what Prepare made, nil included.
func (p *Pool) Supply(slabs [][]byte) {
	p.wanting = false
	p.ready = append(p.ready, slabs...)
	p.mapped += int64(len(slabs)) * slabSize
	p.fresh += uint64(len(slabs)) * slabSize
}

// Prepare maps n slabs and touches all of their memory, as huge pages where the kernel
// finds some: O_DIRECT pins those as one piece. Any thread may call it. It returns nil
// when the kernel has no memory.
func Prepare(n int) [][]byte {
	mem := mapHuge(uintptr(n) * slabSize)
	if mem == nil {
		return nil
	}
	// In pieces: whoever changes the address space waits for the call, and everybody else behind that one.
	for page := range slices.Chunk(mem, hugePage) {
		_ = unix.Madvise(page, unix.MADV_POPULATE_WRITE) // from 5.14 on; else the first touch does it
	}
	slabs := make([][]byte, n)
	for i := range slabs {
		slabs[i] = mem[i*slabSize : (i+1)*slabSize : (i+1)*slabSize]
	}
	return slabs
}

// mapHuge maps memory that begins at a huge page and is to be made of such. nil: the kernel has none.
func mapHuge(size uintptr) []byte {
	raw, err := mmap(size + hugePage)
	if err != nil {
		return nil
	}
	// The upper end is kept, which touches the last mapping and becomes one with it: a process may have 65 530.
	skip := hugePage - uintptr(raw)%hugePage
	_ = unix.MunmapPtr(raw, skip)
	base := unsafe.Add(raw, skip)
	if rest := hugePage - skip; rest > 0 {
		_ = unix.MunmapPtr(unsafe.Add(base, size), rest)
	}
	mem := unsafe.Slice((*byte)(base), size)
	_ = unix.Madvise(mem, unix.MADV_HUGEPAGE) // a wish: some kernels have none
	return mem
}

// HugePage is 2 MiB outside of any budget and for good, in one piece if the kernel finds one. nil: it has no memory.
func HugePage() []byte { return mapHuge(hugePage) }

// Zeros are 2 MiB that can only be read, for writes to files. They take no memory, and where the kernel has its huge
// page of zeros they reach the disk in one piece. A hypervisor may cache a file in pieces no larger than those it was
// first written in, and every later write and flush pays for each (docs/decisions/0047-whole-pieces.md).
func Zeros() []byte { return zeros() }

var zeros = sync.OnceValue(func() []byte {
	mem := HugePage()
	if mem == nil {
		panic("arena: the kernel gives no memory")
	}
	_ = unix.Mprotect(mem, unix.PROT_READ)
	return mem
})

// Forget gives prepared slabs back that no pool will take.
func Forget(slabs [][]byte) {
	for _, mem := range slabs {
		_ = unix.MunmapPtr(unsafe.Pointer(&mem[0]), uintptr(len(mem)))
	}
}

func mmap(size uintptr) (unsafe.Pointer, error) {
	return unix.MmapPtr(-1, 0, nil, size, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
}
