package bulk

import (
	"hash/crc32"
	"unsafe"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CRC carries a CRC-32C (RFC 3720, B.4) on over b; that of nothing is 0.
func CRC(sum uint32, b []byte) uint32 { return crc(sum, b) }

// Copy is copy to memory that was not used of late, and that does not overlap the source. The caller sees the
// bytes at once, other threads and devices after its next Fence.
func Copy(dst, src []byte) int {
	n := min(len(dst), len(src))
	done := copyBlocks(dst[:n], src[:n])
	copy(dst[done:], src[done:])
	return n
}

// Fence completes the caller's copies. It waits for memory, so one should serve many.
func Fence() { fence() }

// Expect says that about n bytes will soon be copied to the begin of dst, so that the processor has that memory by
// then. What a device has read last takes as long to get as what no cache has. It changes nothing.
func Expect(dst []byte, n int) { expect(dst[:min(n, len(dst))]) }

// Prefetch asks for an object that will soon be changed, without waiting for it. p may be nil.
func Prefetch[T any](p *T) {
	if p != nil {
		ask(unsafe.Pointer(p), unsafe.Sizeof(*p))
	}
}

// PrefetchEnd is Prefetch for the last element of a slice and the room for the next.
func PrefetchEnd[T any](s []T) {
	if s = s[max(len(s)-1, 0):min(len(s)+1, cap(s))]; len(s) > 0 {
		ask(unsafe.Pointer(&s[0]), uintptr(len(s))*unsafe.Sizeof(s[0]))
	}
}

// PrefetchRead asks for bytes that will soon be read, without waiting for them.
func PrefetchRead(b []byte) { askToRead(b) }
