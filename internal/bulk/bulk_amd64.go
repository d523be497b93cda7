package bulk

import (
	"hash/crc32"
	"unsafe"

	"golang.org/x/sys/cpu"
)

const (
	block     = 128 // bytes of a round of either loop
	line      = 64  // of a cache
	wordsMost = 512
	foldLeast = 2 << 10
	copyLeast = 2 << 10
)

// x/sys/cpu tells of VPCLMULQDQ only together with AVX-512, which many processors with it lack.
var (
	folds     = cpu.X86.HasAVX2 && cpu.X86.HasSSE42 && cpu.X86.HasPCLMULQDQ
	foldsWide = folds && extendedFeatures()&(1<<10) != 0
)

// factors move the two halves of 16 bytes a block ahead: Gopal et al., Fast CRC Computation for Generic Polynomials
// Using PCLMULQDQ Instruction, Intel 2009.
var factors = [2]uint64{power(8*block + 31), power(8*block - 33)}

// power is x^n modulo the polynomial, with its bits reflected.
func power(n int) uint64 {
	p := uint64(1) << 31
	for range n {
		p = p>>1 ^ crc32.Castagnoli*(p&1)
	}
	return p
}

// crc reads long inputs in one stream, where hash/crc32 has three that prefetchers lose. For short ones that package
// takes longer to dispatch and to align than to sum.
func crc(sum uint32, b []byte) uint32 {
	n := len(b) &^ (block - 1)
	switch {
	case !folds || len(b) > wordsMost && len(b) < foldLeast:
		return crc32.Update(sum, castagnoli, b)
	case len(b) <= wordsMost:
		return ^words(^sum, b)
	case foldsWide:
		return ^words(fold(^sum, &b[0], n, &factors), b[n:])
	}
	return ^words(foldNarrow(^sum, &b[0], n, &factors), b[n:])
}

// sumBlocks takes the first sums of SumsOf, and says how many. Blocks are too short to be folded, but four at a time
// keep the unit for CRCs busy.
func sumBlocks(s Sums, b []byte) int {
	n := len(s) &^ 3
	if !folds || n == 0 {
		return 0
	}
	sumFours(&s[0], &b[0], n)
	return n
}

// copyBlocks copies the first bytes past the caches, so that what they replace is not read first.
func copyBlocks(dst, src []byte) int {
	if !cpu.X86.HasAVX2 || len(dst) < copyLeast {
		return 0
	}
	head := copy(dst[:-uintptr(unsafe.Pointer(&dst[0]))%line], src)
	n := (len(dst) - head) &^ (block - 1)
	expect(dst[head+n:])
	stream(&dst[head], &src[head], n)
	return head + n
}

// expect is for what copyBlocks leaves to ordinary stores.
func expect(dst []byte) {
	if len(dst) > 0 && len(dst) < copyLeast {
		ask(unsafe.Pointer(&dst[0]), uintptr(len(dst)))
	}
}

func ask(p unsafe.Pointer, n uintptr) {
	if cpu.X86.HasAVX2 {
		prefetch((*byte)(p), int(n+uintptr(p)%line))
	}
}

func askToRead(b []byte) {
	if len(b) > 0 {
		prefetchRead(&b[0], len(b))
	}
}

// extendedFeatures is ECX of CPUID's leaf 7.
func extendedFeatures() uint32

// words sums eight bytes at a time, wherever they lie.
//
//go:noescape
func words(state uint32, b []byte) uint32

// fold takes two whole blocks or more.
//
//go:noescape
func fold(state uint32, p *byte, n int, factors *[2]uint64) uint32

// foldNarrow is fold in registers of half the size, for processors without VPCLMULQDQ.
//
//go:noescape
func foldNarrow(state uint32, p *byte, n int, factors *[2]uint64) uint32

// sumFours sums n times SumBlock bytes, where n is a positive multiple of four.
//
//go:noescape
func sumFours(sums *uint32, p *byte, n int)

// stream takes one whole block or more; dst begins a cache line.
//
//go:noescape
func stream(dst, src *byte, n int)

// fence orders the stores of stream before later ones. So does any locked instruction, as in package sync (Intel SDM,
// volume 3, "Methods of Caching Available").
func fence()

// prefetch asks for the cache lines of n bytes, to write to them.
//
//go:noescape
func prefetch(p *byte, n int)

// prefetchRead asks for them to read them.
//
//go:noescape
func prefetchRead(p *byte, n int)
