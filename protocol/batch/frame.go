package batch

import (
	"encoding/binary"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
)

// A compressed payload shows without being inflated whether it is a whole frame of its
// codec, and what it can hold at most: its parts say how long they are. That costs a step
// for every block of 32 KiB and more, allocates nothing, and finds what was cut, lost or
// never compressed. It cannot find what only a codec sees, and takes no frame that is
// whole for broken except those that no client writes; Inspect decides about them.

const (
	gzipLeast   = 18   // ten bytes of header, eight of trailer
	gzipRatio   = 1032 // what deflate expands at most
	lz4Ratio    = 255  // the same of LZ4
	lz4Magic    = 0x184D2204
	snappyLook  = 64        // elements of a block that are looked at
	zstdBlock   = 128 << 10 // what a block of zstd holds at most
	zstdRLE     = 1
	zstdPacked  = 2
	blockStored = 1 << 31 // an LZ4 block that is not compressed
)

// frame says whether b is one whole frame of the codec, and how many bytes it inflates to
// at most.
//
//hot:noalloc
func frame(c Codec, b []byte) (most int64, whole bool) {
	switch c {
	case Gzip:
		return frameGzip(b)
	case Snappy:
		return frameSnappy(b)
	case LZ4:
		return frameLZ4(b, false)
	case Zstd:
		return frameZstd(b)
	}
	return 0, false
}

// frameGzip goes by the trailer's length of the content (RFC 1952).
func frameGzip(b []byte) (most int64, whole bool) {
	if len(b) < gzipLeast || b[0] != 0x1f || b[1] != 0x8b || b[2] != 8 {
		return 0, false
	}
	most = int64(binary.LittleEndian.Uint32(b[len(b)-4:]))
	// What does not compress is stored, with five bytes for at most 65 535.
	least := int64(len(b)) - int64(len(b))/1024 - 1024
	return most, most >= least && most <= gzipRatio*int64(len(b))
}

// frameSnappy adds up the blocks of snappy-java's framing, or takes a single raw block.
func frameSnappy(b []byte) (most int64, whole bool) {
	if len(b) < xerialHeader || string(b[:len(xerial)]) != string(xerial) {
		return snappyBegins(b)
	}
	for b = b[xerialHeader:]; len(b) > 4; {
		n := int64(binary.BigEndian.Uint32(b))
		b = b[4:]
		if n > int64(len(b)) {
			return 0, false
		}
		size, ok := snappyBegins(b[:n])
		if !ok {
			return 0, false
		}
		most += size
		b = b[n:]
	}
	return most, len(b) == 0
}

// snappyBegins reads the length and the first elements of a block, all of a small one:
// snappy has neither a mark nor a sum by which to know it.
func snappyBegins(b []byte) (size int64, ok bool) {
	n, err := snappy.DecodedLen(b)
	if err != nil || n > snappyRatio*len(b) {
		return 0, false
	}
	_, at := binary.Uvarint(b)
	made := 0
	for range snappyLook {
		if at >= len(b) {
			return int64(n), at == len(b) && made == n
		}
		tag := int(b[at])
		long := 0 // bytes behind the tag
		length, back := tag>>2+1, 0
		switch tag & 3 {
		case 0: // a literal; 60 to 63: its length follows in so many bytes
			if length > 60 {
				long = length - 60
				if at+long >= len(b) {
					return 0, false
				}
				length = 1
				for i := range long {
					length += int(b[at+1+i]) << (8 * i)
				}
			}
			at += length
		case 1:
			length, long = tag>>2&7+4, 1
			if at+1 < len(b) {
				back = tag>>5<<8 | int(b[at+1])
			}
		case 2:
			if long = 2; at+2 < len(b) {
				back = int(binary.LittleEndian.Uint16(b[at+1:]))
			}
		default:
			if long = 4; at+4 < len(b) {
				back = int(binary.LittleEndian.Uint32(b[at+1:]))
			}
		}
		if tag&3 != 0 && (back == 0 || back > made) {
			return 0, false
		}
		at += 1 + long
		made += length
		if made > n {
			return 0, false
		}
	}
	return int64(n), at <= len(b)
}

// frameLZ4 walks the blocks up to the end mark (LZ4 Frame Format 1.6). Closely: and their sequences.
func frameLZ4(b []byte, closely bool) (most int64, whole bool) {
	flags, block, at, ok := headerLZ4(b)
	if !ok {
		return 0, false
	}
	behind, sum := 0, 0
	if flags&lz4BlockSums != 0 {
		sum = 4 // of each block
	}
	if flags&lz4ContentSum != 0 {
		behind = 4
	}
	for at+4 <= len(b) {
		n := int(binary.LittleEndian.Uint32(b[at:]))
		at += 4
		if n == 0 {
			return most, at+behind == len(b)
		}
		stored := n&blockStored != 0
		n &^= blockStored
		// To Kafka's reader an empty block is the end mark.
		if n > min(block, len(b)-at) || n == 0 && at+sum+4+behind != len(b) {
			break
		}
		switch {
		case stored:
			most += int64(n)
		case closely && !endsWellLZ4(b[at:at+n], block):
			return 0, false
		default:
			most += lz4Ratio * int64(n)
		}
		at += n + sum
	}
	return 0, false
}

// frameZstd walks the blocks up to the last one (RFC 8878, 3.1.1).
func frameZstd(b []byte) (most int64, whole bool) {
	var h zstd.Header
	if h.Decode(b) != nil || h.Skippable || h.DictionaryID != 0 || h.WindowSize > zstdWindow {
		return 0, false
	}
	for at := h.HeaderSize; at+3 <= len(b); {
		head := int(b[at]) | int(b[at+1])<<8 | int(b[at+2])<<16
		at += 3
		n, kind := head>>3, head>>1&3
		switch kind {
		case zstdRLE:
			most += int64(n)
			at++
		case zstdPacked:
			most += zstdBlock
			at += n
		default:
			most += int64(n)
			at += n
		}
		if kind > zstdPacked {
			return 0, false
		}
		if head&1 != 0 {
			if h.HasCheckSum {
				at += 4
			}
			return most, at == len(b)
		}
	}
	return 0, false
}
