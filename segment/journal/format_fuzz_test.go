package journal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"millrace/protocol"
	"millrace/segment/manifest"
)

var fuzzDir = [16]byte{1, 2, 3}

// sampleCommit is a commit with one entry of every kind, and one whose payload lies
// behind them.
func sampleCommit() []byte {
	b := make([]byte, commitHeaderSize)
	n, sum := uint32(0), uint32(0)
	var placed []byte
	for i, k := range []Kind{Append, Start, Drop, High, Append} {
		kind, flags, pos := uint8(k), uint8(flagFirst), uint32(0)
		if i > 0 && k == Append {
			flags, pos = flagFirst|flagOutOfLine, 8192+samplePos
		}
		payload := bytes.Repeat([]byte{kind}, int(kind)*10)
		var first []byte
		if kind == uint8(Append) {
			payload = bytes.Repeat(payload, sampleSize/10)
			binary.BigEndian.PutUint32(payload[batchFirst-4:],
				crc32.Checksum(payload[batchFirst:], crc32.MakeTable(crc32.Castagnoli)))
			first = payload[:batchFirst]
		}
		var h [entryHeaderSize]byte
		e := Entry{
			Kind: Kind(kind), flags: flags, TP: protocol.TopicPartition{Topic: protocol.TopicID{15: kind}},
			Pos: pos, Offset: int64(kind), Total: uint32(len(payload)), length: uint32(len(payload)),
			Seq: Seq(kind),
		}
		e.put(h[:], first)
		b = append(b, h[:]...)
		if flags&flagOutOfLine == 0 {
			b = append(b, payload...)
		} else {
			placed = append(make([]byte, samplePos), payload...)
			placed = append(placed, make([]byte, 2*block-len(placed))...)
		}
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), h[:])
		if kind != uint8(Append) {
			sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), payload)
		}
		n++
	}
	putHeader(b, fuzzDir, &Header{Journal: manifest.NewJournalID(3, 1), Sequence: 9,
		Entries: n, Cores: 2, body: sum, placed: uint32(len(placed) / block)})
	b = append(b, make([]byte, ceil(int64(len(b)))-int64(len(b)))...)
	return append(b, placed...)
}

// Where the placed payload of the sample begins in its block, and how long it is.
const (
	samplePos  = 4000
	sampleSize = 1000
)

func FuzzEntries(f *testing.F) {
	f.Add(sampleCommit()[commitHeaderSize:])
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		placed := make([]byte, 8*block)
		for len(b) > 0 {
			if len(b) >= entryHeaderSize { // else no input ever passes the CRC
				var first []byte
				if isWhole(Kind(b[0]), b[1]) && len(b) >= entryHeaderSize+batchFirst {
					first = b[entryHeaderSize:][:batchFirst]
				}
				if b[1]&flagOutOfLine != 0 {
					if at := int(le.Uint32(b[48:]) % block); len(placed) >= at+batchFirst {
						first = placed[at:][:batchFirst]
					}
				}
				le.PutUint32(b[4:], entryCRC(b, first))
			}
			h, payload, rest, behind, rule := nextEntry(b, placed)
			if rule != "" {
				return
			}
			if h.flags&flagOutOfLine != 0 {
				if len(payload) != int(h.Total) || len(rest)+entryHeaderSize != len(b) ||
					(len(placed)-len(behind))%block != 0 {
					t.Fatalf("%+v: payload %d, rest %d of %d", h, len(payload), len(rest), len(b))
				}
			} else if len(payload) != int(h.length) ||
				len(rest)+len(payload)+entryHeaderSize != len(b) {
				t.Fatalf("%+v: payload %d, rest %d of %d", h, len(payload), len(rest), len(b))
			}
			if v, last, ok := h.SplitThrough(payload); ok && (len(v)+len(last) != len(payload) || len(last) >= block ||
				v.WholeSize() < int64(len(payload))) {
				t.Fatalf("%+v: a header and %d bytes are of a batch of %d", h, len(last), v.WholeSize())
			}
			b, placed = rest, behind
		}
	})
}

func FuzzCommit(f *testing.F) {
	f.Add(sampleCommit())
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) >= commitHeaderSize {
			le.PutUint32(b[60:], headCRC(b))
		}
		h, ok := parseHeader(b, fuzzDir)
		if ok && (len(b) < commitHeaderSize || h.length <= commitHeaderSize) {
			t.Fatalf("%+v of %d bytes", h, len(b))
		}
		if ok && h.Size() <= int64(len(b)) {
			checkBody(&h, b)
		}
	})
}

// TestFormats: what is written is read back, and no changed bit goes unseen.
func TestFormats(t *testing.T) {
	c := sampleCommit()
	h, ok := parseHeader(c, fuzzDir)
	if !ok || h.Sequence != 9 || h.Journal.OpenEpoch() != 3 || h.Journal.Core() != 1 ||
		h.Size() != int64(len(c)) || h.Mode != Fsync || h.Cores != 2 {
		t.Fatalf("%+v", h)
	}
	for i := range c {
		if at := i - len(c) + 2*block; i >= int(h.length) && (at < samplePos || at >= samplePos+sampleSize) {
			continue // padding, and what lies beside the payload
		}
		for bit := range 8 {
			c[i] ^= 1 << bit
			h, ok := parseHeader(c, fuzzDir)
			if ok && checkBody(&h, c) {
				t.Fatalf("bit %d of byte %d", bit, i)
			}
			c[i] ^= 1 << bit
		}
	}
}
