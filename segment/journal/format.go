package journal

import (
	"encoding/binary"
	"fmt"

	"millrace/internal/bulk"
	"millrace/protocol"
	"millrace/segment/manifest"
)

// Formats of the journal (docs/FORMATS.md). Integers are little-endian.
const (
	block = 4096 // unit of every transfer and of padding

	fileMagic     = 0x464a524d // "MRJF"
	commitMagic   = 0x434a524d // "MRJC"
	formatVersion = 2          // 1 was never released

	fileHeaderSize   = block
	commitHeaderSize = 64
	entryHeaderSize  = 72

	// batchFirst is what Kafka's CRC of a batch leaves out, and that CRC: the CRC of
	// the entry has it.
	batchFirst = 21

	// maxEntry bounds what an entry may claim: the largest batch that int32 allows.
	maxEntry = 1<<31 - 1
)

// Kind is what an entry does to a log. An unknown one refuses to start: it was written by a newer
// version and means something.
type Kind uint8

const (
	Append Kind = 1 // payload: one batch
	Start  Kind = 3 // offset: new start
	Drop   Kind = 4 // the topic is deleted
	Begin  Kind = 5 // offset: where a log begins that never had a record
	High   Kind = 6 // offset: the high watermark of a log that has other replicas

	// Through is an Append whose batch is in its segment, as is all before it. Payload: see SplitThrough.
	Through Kind = 7
)

// String is the name that tools show.
func (k Kind) String() string {
	names := [...]string{
		Append: "append", Start: "start-offset", Drop: "drop", Begin: "begin", High: "high-watermark",
		Through: "write-through",
	}
	if int(k) < len(names) && names[k] != "" {
		return names[k]
	}
	return fmt.Sprint(uint8(k))
}

// Flags of an entry.
const (
	flagFirst     = 1 << 0 // first fragment
	flagMore      = 1 << 1 // the next entry goes on with it
	flagOutOfLine = 1 << 2 // the payload lies in blocks behind the entries
	flagGap       = 1 << 3
	flagsAll      = flagFirst | flagMore | flagOutOfLine | flagGap
)

// Seq numbers the entries of a journal; it only grows.
type Seq uint64

// ID names one journal for ever.
type ID = manifest.JournalID

// Durability is what an acknowledgement means.
type Durability uint8

const (
	// Fsync: the journal write is durable on the medium.
	Fsync Durability = iota
	// Write: the kernel has it. Survives kill -9, not a power loss.
	Write
)

// String is the name used in flags and figures.
func (d Durability) String() string {
	if d == Write {
		return "write"
	}
	return "fsync"
}

var le = binary.LittleEndian

// putFileHeader fills the first block of a journal file.
func putFileHeader(b []byte, dir [16]byte, number uint64, size int64, openEpoch uint64) {
	clear(b[:fileHeaderSize])
	le.PutUint32(b, fileMagic)
	le.PutUint16(b[4:], formatVersion)
	copy(b[8:], dir[:])
	le.PutUint64(b[24:], number)
	le.PutUint64(b[32:], uint64(size))
	le.PutUint64(b[40:], openEpoch)
	le.PutUint32(b[fileHeaderSize-4:], bulk.CRC(0, b[:fileHeaderSize-4]))
}

// checkFileHeader says which rule the block breaks, "" for none.
func checkFileHeader(b []byte, dir [16]byte) string {
	switch {
	case le.Uint32(b) != fileMagic:
		return "magic"
	case le.Uint16(b[4:]) != formatVersion:
		return "version"
	case le.Uint32(b[fileHeaderSize-4:]) != bulk.CRC(0, b[:fileHeaderSize-4]):
		return "crc"
	case [16]byte(b[8:24]) != dir:
		return "directory id"
	}
	return ""
}

// Header is what stands before the entries of one commit.
type Header struct {
	version  uint16
	Mode     Durability
	Journal  ID
	Sequence uint64
	length   uint32 // header and entries, without padding
	placed   uint32 // blocks behind them
	Entries  uint32
	Cores    uint16 // at the time: whether a log's core is still the same
	body     uint32 // CRC of the entries but for the payloads that have their own
}

// Size is what the commit takes in its file.
func (h *Header) Size() int64 { return ceil(int64(h.length)) + int64(h.placed)*block }

// parts are the entries of a commit and the blocks behind them.
func (h *Header) parts(b []byte) (entries, placed []byte) {
	return b[commitHeaderSize:h.length], b[min(ceil(int64(h.length)), int64(len(b))):]
}

// putHeader seals a commit: b is header and entries.
func putHeader(b []byte, dir [16]byte, h *Header) {
	clear(b[:commitHeaderSize])
	le.PutUint32(b, commitMagic)
	le.PutUint16(b[4:], formatVersion)
	b[6] = byte(h.Mode) + 1
	copy(b[8:], dir[:])
	le.PutUint64(b[24:], uint64(h.Journal))
	le.PutUint64(b[32:], h.Sequence)
	le.PutUint32(b[40:], uint32(len(b)))
	le.PutUint32(b[44:], h.Entries)
	le.PutUint16(b[48:], h.Cores)
	le.PutUint32(b[52:], h.placed)
	le.PutUint32(b[56:], h.body)
	le.PutUint32(b[60:], headCRC(b))
}

func headCRC(b []byte) uint32 { return bulk.CRC(0, b[:60]) }

// parseHeader reads a header. False: these bytes are none of this directory.
func parseHeader(b []byte, dir [16]byte) (h Header, ok bool) {
	if len(b) < commitHeaderSize || le.Uint32(b) != commitMagic || [16]byte(b[8:24]) != dir ||
		le.Uint32(b[60:]) != headCRC(b) {
		return h, false
	}
	h = Header{
		version:  le.Uint16(b[4:]),
		Mode:     Durability(b[6] - 1),
		Journal:  ID(le.Uint64(b[24:])),
		Sequence: le.Uint64(b[32:]),
		length:   le.Uint32(b[40:]),
		Entries:  le.Uint32(b[44:]),
		Cores:    le.Uint16(b[48:]),
		placed:   le.Uint32(b[52:]),
		body:     le.Uint32(b[56:]),
	}
	return h, h.length > commitHeaderSize
}

// Entry is what stands before the payload of one entry or fragment. The caller of Journal.Append
// says what it does; the rest is the journal's.
type Entry struct {
	Kind    Kind
	Gap     bool // append: the batch begins above the log's end, since its leader has nothing between
	TP      protocol.TopicPartition
	Version uint16 // of the log, the lowest bits: how many records the manifest had of it
	Epoch   int32
	Offset  int64  // append: base offset; start, truncate: the offset
	Segment int64  // append: base offset of the segment
	Pos     uint32 // append: where in the segment

	Seq    Seq
	Total  uint32 // payload of all fragments
	from   uint32 // of this fragment in the payload
	length uint32 // of this fragment
	flags  uint8
}

// Fragment says that the entry is not whole: it is the first, or more follow.
func (e *Entry) Fragment() (first, more bool) { return e.flags&flagFirst != 0, e.flags&flagMore != 0 }

// Placed says that the payload lies behind the entries of its commit.
func (e *Entry) Placed() bool { return e.flags&flagOutOfLine != 0 }

// whole says that the payload is one record batch, which has a CRC of its own.
func (e *Entry) whole() bool { return isWhole(e.Kind, e.flags) }

func isWhole(kind Kind, flags uint8) bool {
	return kind == Append && flags&(flagFirst|flagMore) == flagFirst
}

// run is how far a placed payload reaches: it begins in its first block where it
// does in the segment, since it is written from the log's own blocks.
func (e *Entry) run() (at, n int64) {
	at = int64(e.Pos % block)
	return at, ceil(at + int64(e.Total))
}

// put fills a header; first is how a whole batch begins.
func (e *Entry) put(b, first []byte) {
	_ = b[entryHeaderSize-1]
	b[0], b[1] = uint8(e.Kind), e.flags
	if e.Gap {
		b[1] |= flagGap
	}
	le.PutUint16(b[2:], e.Version)
	copy(b[8:24], e.TP.Topic[:])
	le.PutUint32(b[24:], uint32(e.TP.Partition))
	le.PutUint32(b[28:], uint32(e.Epoch))
	le.PutUint64(b[32:], uint64(e.Offset))
	le.PutUint64(b[40:], uint64(e.Segment))
	le.PutUint32(b[48:], e.Pos)
	le.PutUint32(b[52:], e.Total)
	le.PutUint32(b[56:], e.from)
	le.PutUint32(b[60:], e.length)
	le.PutUint64(b[64:], uint64(e.Seq))
	le.PutUint32(b[4:], entryCRC(b, first))
}

func entryCRC(b, first []byte) uint32 {
	c := bulk.CRC(0, b[:4])
	c = bulk.CRC(c, b[8:entryHeaderSize])
	return bulk.CRC(c, first)
}

// checkBody says whether a commit is whole: every byte of it is what was written. b
// is all of it. What else may be wrong with an entry is for the replay to refuse.
func checkBody(h *Header, b []byte) bool {
	b, placed := h.parts(b)
	sum := uint32(0)
	for range h.Entries {
		e, payload, rest, behind, rule := nextEntry(b, placed)
		switch rule {
		case "":
		case ruleLength, ruleCRC:
			return false
		default:
			return true
		}
		sum = bulk.CRC(sum, b[:entryHeaderSize])
		if !e.whole() {
			sum = bulk.CRC(sum, payload)
		} else if bulk.CRC(0, payload[batchFirst:]) != binary.BigEndian.Uint32(payload[batchFirst-4:]) {
			return false
		}
		b, placed = rest, behind
	}
	return sum == h.body && len(b) == 0 && len(placed) == 0
}

// Rules of an entry that a torn commit breaks.
const (
	ruleLength = "entry length"
	ruleCRC    = "entry crc"
)

// nextEntry splits the first entry off the body of a commit, and its payload off
// the blocks behind the entries when it is there. It says which rule is broken, ""
// for none.
func nextEntry(b, placed []byte) (e Entry, payload, rest, behind []byte, rule string) {
	if len(b) < entryHeaderSize {
		return e, nil, nil, nil, ruleLength
	}
	e = Entry{
		Kind: Kind(b[0]), flags: b[1] &^ flagGap, Gap: b[1]&flagGap != 0, Version: le.Uint16(b[2:]),
		TP:    protocol.TopicPartition{Topic: protocol.TopicID(b[8:24]), Partition: int32(le.Uint32(b[24:]))},
		Epoch: int32(le.Uint32(b[28:])), Offset: int64(le.Uint64(b[32:])),
		Segment: int64(le.Uint64(b[40:])), Pos: le.Uint32(b[48:]), Total: le.Uint32(b[52:]),
		from: le.Uint32(b[56:]), length: le.Uint32(b[60:]), Seq: Seq(le.Uint64(b[64:])),
	}
	payload, rest, behind, ok := e.split(b[entryHeaderSize:], placed)
	var first []byte
	if e.whole() {
		if ok = ok && len(payload) >= batchFirst; ok {
			first = payload[:batchFirst]
		}
	}
	switch {
	case !ok:
		return e, nil, nil, nil, ruleLength
	case le.Uint32(b[4:]) != entryCRC(b, first):
		return e, nil, nil, nil, ruleCRC
	case e.Kind < Append || e.Kind > Through || e.Kind == 2: // which was a truncation once
		return e, nil, nil, nil, "unknown kind"
	case b[1]&^flagsAll != 0:
		return e, nil, nil, nil, "unknown flag"
	case e.Total > maxEntry || e.from > e.Total || e.length > e.Total-e.from:
		return e, nil, nil, nil, "lengths"
	case (e.flags&flagFirst != 0) != (e.from == 0),
		(e.flags&flagMore == 0) != (e.from+e.length == e.Total),
		e.flags&flagOutOfLine != 0 && !e.whole():
		return e, nil, nil, nil, "fragment"
	}
	return e, payload, rest, behind, ""
}

// split finds the payload: behind the header, or in the blocks behind the entries.
func (e *Entry) split(b, placed []byte) (payload, rest, behind []byte, ok bool) {
	if e.flags&flagOutOfLine == 0 {
		if int64(e.length) > int64(len(b)) {
			return nil, nil, nil, false
		}
		return b[:e.length], b[e.length:], placed, true
	}
	at, n := e.run()
	if n > int64(len(placed)) {
		return nil, nil, nil, false
	}
	return placed[at : at+int64(e.Total)], b, placed[n:], true
}

// floor and ceil round to blocks.
func floor(n int64) int64 { return n &^ (block - 1) }
func ceil(n int64) int64  { return (n + block - 1) &^ (block - 1) }
