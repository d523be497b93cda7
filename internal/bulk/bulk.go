package bulk

import "hash/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CRC carries a CRC-32C (RFC 3720, B.4) on over b; that of nothing is 0.
func CRC(sum uint32, b []byte) uint32 {
	sum, done := crcBlocks(sum, b)
	return crc32.Update(sum, castagnoli, b[done:])
}

// Copy is copy to memory that was not used of late, and that does not overlap the source.
func Copy(dst, src []byte) int {
	n := min(len(dst), len(src))
	done := copyBlocks(dst[:n], src[:n])
	copy(dst[done:], src[done:])
	return n
}
