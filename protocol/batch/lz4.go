package batch

import (
	"encoding/binary"
	"math/bits"

	"github.com/pierrec/lz4/v4"
)

// Of the descriptor of a frame (LZ4 Frame Format 1.6).
const (
	lz4Usual      = 0x60 // version 1, and blocks that do not depend on each other
	lz4BlockSums  = 0x10
	lz4HasSize    = 0x08
	lz4ContentSum = 0x04
)

// headerLZ4 reads the beginning of a frame: its flags, how large a block may be, and where the first one is. Not ok:
// Kafka's reader refuses it (Lz4BlockInputStream, 4.3.1), as it does the linked blocks that are liblz4's default.
func headerLZ4(b []byte) (flags byte, block, at int, ok bool) {
	if len(b) < 7 || binary.LittleEndian.Uint32(b) != lz4Magic {
		return 0, 0, 0, false
	}
	flags, class, at := b[4], b[5]>>4, 6
	if flags&lz4HasSize != 0 {
		at += 8
	}
	ok = flags&^(lz4BlockSums|lz4HasSize|lz4ContentSum) == lz4Usual && class >= 4 && class <= 7 && b[5]&15 == 0 &&
		at < len(b) && b[at] == byte(xxh32(b[4:at])>>8)
	return flags, 1 << (8 + 2*class), at + 1, ok
}

// usualLZ4 inflates what clients write, one frame of independent blocks, into the capacity of dst. The library's
// reader would allocate, and take a buffer of the largest block that the frame allows. Not ok: it is something else, is
// damaged, or needs more room; the library decides then (FuzzLZ4 holds the two against each other).
//
//hot:noalloc
func usualLZ4(dst, b []byte) (plain []byte, ok bool) {
	le := binary.LittleEndian
	flags, block, at, ok := headerLZ4(b)
	if !ok || flags&lz4BlockSums != 0 {
		return nil, false
	}
	plain, rest, ok := blocksLZ4(dst[:0], b[at:], block)
	switch {
	case !ok || flags&lz4HasSize != 0 && le.Uint64(b[6:]) != uint64(len(plain)):
		return nil, false
	case flags&lz4ContentSum != 0:
		return plain, len(rest) == 4 && le.Uint32(rest) == xxh32(plain)
	}
	return plain, len(rest) == 0
}

// blocksLZ4 inflates blocks of up to most bytes each, and returns what follows their end mark.
func blocksLZ4(dst, b []byte, most int) (plain, rest []byte, ok bool) {
	for len(b) >= 4 {
		head := binary.LittleEndian.Uint32(b)
		if b = b[4:]; head == 0 {
			return dst, b, true
		}
		n, room := int(head&^blockStored), dst[len(dst):min(cap(dst), len(dst)+most)]
		if n > len(b) || n > most || len(room) == 0 { // the library's assembly faults on a nil slice
			break
		}
		made := 0
		if head&blockStored == 0 {
			made, _ = lz4.UncompressBlock(b[:n], room)
		} else if n <= len(room) {
			made = copy(room, b[:n])
		}
		if made <= 0 {
			break
		}
		dst, b = dst[:len(dst)+made], b[n:]
	}
	return nil, nil, false
}

// endsWellLZ4 says whether a compressed block ends as liblz4 demands: with five literals or more, and no match that
// begins in the last twelve bytes of the room for it (LZ4 Block Format, "End of block conditions").
func endsWellLZ4(b []byte, room int) bool {
	const lastLiterals, lastMatch, leastMatch = 5, 12, 4
	at := 0
	length := func(n int) int {
		for more := n == 15; more && at < len(b); at++ {
			n, more = n+int(b[at]), b[at] == 255
		}
		return n
	}
	for made := 0; at < len(b); {
		token := int(b[at])
		at++
		literals := length(token >> 4)
		if at += literals; at >= len(b) {
			return at == len(b) && (made == 0 || literals >= lastLiterals)
		}
		if made += literals; made > room-lastMatch {
			break
		}
		at += 2 // the match's offset
		made += length(token&15) + leastMatch
	}
	return false
}

// xxh32 is XXH32 with the seed 0 (xxHash specification 0.2.0). The libraries at hand export only XXH64.
func xxh32(b []byte) uint32 {
	const p1, p2, p3, p4, p5 = 0x9E3779B1, 0x85EBCA77, 0xC2B2AE3D, 0x27D4EB2F, 0x165667B1
	le := binary.LittleEndian
	size, h := uint32(len(b)), uint32(p5)
	if len(b) >= 16 {
		w, x, y, z := uint32(p1+p2-1<<32), uint32(p2), uint32(0), uint32(1<<32-p1)
		for ; len(b) >= 16; b = b[16:] {
			w = bits.RotateLeft32(w+le.Uint32(b)*p2, 13) * p1
			x = bits.RotateLeft32(x+le.Uint32(b[4:])*p2, 13) * p1
			y = bits.RotateLeft32(y+le.Uint32(b[8:])*p2, 13) * p1
			z = bits.RotateLeft32(z+le.Uint32(b[12:])*p2, 13) * p1
		}
		h = bits.RotateLeft32(w, 1) + bits.RotateLeft32(x, 7) + bits.RotateLeft32(y, 12) + bits.RotateLeft32(z, 18)
	}
	for h += size; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+le.Uint32(b)*p3, 17) * p4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*p5, 11) * p1
	}
	h = (h ^ h>>15) * p2
	h = (h ^ h>>13) * p3
	return h ^ h>>16
}
