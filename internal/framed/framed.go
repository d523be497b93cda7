// Package framed is the frame of our small files, which are read and replaced as a whole:
// checkpoints, the manifest, snapshots of coordinators.
//
//	0 magic u32      8 directory id 16 bytes    56 length of the file u64
//	4 version u16   24 the file's own           64 the file's own …; CRC-32C of all before it
//
// Not its job: what is in a file, and how it is written.
package framed

import (
	"encoding/binary"
	"hash/crc32"
)

// Header is how many bytes the frame and the fields within it take; Trailer is the CRC.
const (
	Header  = 64
	Trailer = 4
)

var (
	le         = binary.LittleEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// Seal fills the frame of b, which begins with Header bytes, and appends the CRC.
func Seal(b []byte, magic uint32, version uint16, directory [16]byte) []byte {
	return SealParts([][]byte{b}, magic, version, directory)[0]
}

// SealParts is Seal for a file in parts. The first has the header, the last gets the CRC; parts itself stays as it is.
func SealParts(parts [][]byte, magic uint32, version uint16, directory [16]byte) [][]byte {
	head, size, sum := parts[0], Trailer, uint32(0)
	for _, p := range parts {
		size += len(p)
	}
	le.PutUint32(head, magic)
	le.PutUint16(head[4:], version)
	copy(head[8:], directory[:])
	le.PutUint64(head[56:], uint64(size))
	for _, p := range parts {
		sum = crc32.Update(sum, castagnoli, p)
	}
	last := len(parts) - 1
	return append(parts[:last:last], le.AppendUint32(parts[last], sum))
}

// DirectoryID is the one that a file names; journals have it at the same place.
func DirectoryID(b []byte) (id [16]byte) {
	if len(b) >= 24 {
		copy(id[:], b[8:24])
	}
	return id
}

// Open checks the frame of a whole file. It returns the file without its CRC, and says which
// rule is broken, "" for none.
func Open(b []byte, magic uint32, newest uint16, directory [16]byte) (body []byte, version uint16, rule string) {
	if len(b) < Header+Trailer {
		return nil, 0, "length"
	}
	body, version = b[:len(b)-Trailer], le.Uint16(b[4:])
	switch {
	case le.Uint32(b) != magic:
		return nil, 0, "magic"
	case crc32.Checksum(body, castagnoli) != le.Uint32(b[len(body):]):
		return nil, 0, "crc"
	case version > newest: // and not a damaged one
		return nil, 0, "version"
	case le.Uint64(b[56:]) != uint64(len(b)):
		return nil, 0, "length"
	case [16]byte(b[8:24]) != directory:
		return nil, 0, "directory id"
	}
	return body, version, ""
}
