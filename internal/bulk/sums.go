package bulk

import "hash/crc32"

// Sums are the CRC-32C of each whole block of some bytes. They give that of any part of those bytes, of which only what
// lies in its first and last block is read again. nil: none are known, and all is read.
type Sums []uint32

// SumBlock is that block: so much of each batch is read twice, and sums take 0.4 % of what they stand for.
const SumBlock = 1024

// SumsOf reads b.
func SumsOf(b []byte) Sums {
	s := make(Sums, len(b)/SumBlock)
	for i := sumBlocks(s, b); i < len(s); i++ {
		s[i] = CRC(0, b[i*SumBlock:][:SumBlock])
	}
	return s
}

// CRC carries a sum on over b, which lies off bytes into what the sums were taken of.
func (s Sums) CRC(sum uint32, b []byte, off int) uint32 {
	first, end := (off+SumBlock-1)/SumBlock, min((off+len(b))/SumBlock, len(s))
	if first >= end {
		return CRC(sum, b)
	}
	sum = CRC(sum, b[:first*SumBlock-off])
	for _, next := range s[first:end] {
		sum = shifted[0][byte(sum)] ^ shifted[1][byte(sum>>8)] ^ shifted[2][byte(sum>>16)] ^ shifted[3][sum>>24] ^ next
	}
	return CRC(sum, b[end*SumBlock-off:])
}

// shifted is what each byte of a CRC adds to the CRC that is carried on over one more block, whatever that holds: a CRC
// is linear over GF(2).
var shifted = func() (t [4][256]uint32) {
	zeros := make([]byte, SumBlock)
	none := crc32.Checksum(zeros, castagnoli)
	for i := range t {
		for bit := 1; bit < len(t[i]); bit *= 2 {
			one := crc32.Update(uint32(bit)<<(8*i), castagnoli, zeros) ^ none
			for below := range bit {
				t[i][bit+below] = one ^ t[i][below]
			}
		}
	}
	return t
}()
