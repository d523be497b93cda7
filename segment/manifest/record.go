package manifest

import (
	"encoding/binary"

	"millrace/protocol"
)

// le is the byte order of every format of our own.
var le = binary.LittleEndian

// JournalID names one journal for ever: an opening of the directory and the core in it.
type JournalID uint64

// NewJournalID is the journal of a core in an opening.
func NewJournalID(openEpoch uint64, core int) JournalID {
	return JournalID(openEpoch<<16 | uint64(core)&0xffff)
}

// OpenEpoch is the number of the opening.
func (j JournalID) OpenEpoch() uint64 { return uint64(j) >> 16 }

// Core is the core that wrote it.
func (j JournalID) Core() int { return int(j & 0xffff) }

// Record is one log as of a moment, in a checkpoint or in the manifest.
type Record struct {
	TP        protocol.TopicPartition
	Topic     []byte
	Journal   JournalID // that goes on from here
	Entry     uint64    // its entries up to here are in the record
	Version   uint32    // how many records of the log the manifest has had
	Cores     uint16    // that there were when it was written
	Start     int64
	High      int64
	End       int64
	Segments  []Segment
	Tail      []byte // of the active segment: what follows its last whole block
	Producers []byte // segment/producer
	Epochs    []byte // segment/epoch
	Pending   []byte // of the active segment: what is not in .index, .timeindex and .sums; segment/beside
}

// Older says that another record of the same log is newer. It is the one rule for that.
func (r *Record) Older(than *Record) bool {
	switch a, b := r.Journal.OpenEpoch(), than.Journal.OpenEpoch(); {
	case r.Version != than.Version:
		return r.Version < than.Version
	case a != b:
		return a < b
	}
	return r.Entry < than.Entry
}

// Segment is one segment in a record.
type Segment struct {
	Base, End, Size    int64 // offsets, bytes
	Created            int64 // wall clock of the first append
	FirstMax           int64 // max timestamp of the first batch
	MaxTime, MaxAt     int64 // max timestamp, last offset of its batch
	Since              int64 // bytes since the last index entry
	LastTime           int64 // in the time index, −1: none
	Offsets, Times     int64 // entries in .index and .timeindex
	Sealed             bool
	Finished           bool   // sealed, written, trimmed to size and indexed
	OnDisk             bool   // has a file
	Gaps               bool   // offsets may be missing
	Longer             bool   // the files beside the log have entries that do not count
	Sums               int64  // entries in .sums, −1: unknown
	SumBegin           int64  // of the piece behind them
	Sum                uint32 // of that piece so far
	OffsetSum, TimeSum uint32 // CRCs of .index and .timeindex
	Aborts             int64  // entries in .txnindex
	AbortSum           uint32 // and its CRC
	Generation         uint64 // of the swap that made it, as long as the manifest has that; not in a record
}

// SegmentSize is that of version 3; version 2 ends before the sums.
const (
	SegmentSize  = segmentSize2 + 32
	segmentSize2 = 11*8 + 8
)

// AppendSegment appends its bytes.
func AppendSegment(b []byte, r *Segment) []byte {
	for _, v := range [...]int64{r.Base, r.End, r.Size, r.Created, r.FirstMax, r.MaxTime,
		r.MaxAt, r.Since, r.LastTime, r.Offsets, r.Times} {
		b = le.AppendUint64(b, uint64(v))
	}
	flags := uint64(0)
	for i, f := range [...]bool{r.Sealed, r.Finished, r.OnDisk, r.Gaps, r.Longer} {
		if f {
			flags |= 1 << i
		}
	}
	b = le.AppendUint64(b, flags|uint64(r.Aborts)<<32)
	b = le.AppendUint64(b, uint64(r.Sums))
	b = le.AppendUint64(b, uint64(r.SumBegin))
	for _, v := range [...]uint32{r.Sum, r.OffsetSum, r.TimeSum, r.AbortSum} {
		b = le.AppendUint32(b, v)
	}
	return b
}

// ParseSegment reads them.
func ParseSegment(b []byte) (r Segment) {
	at := 0
	next := func() int64 {
		at += 8
		return int64(le.Uint64(b[at-8:]))
	}
	r.Base, r.End, r.Size, r.Created, r.FirstMax = next(), next(), next(), next(), next()
	r.MaxTime, r.MaxAt, r.Since, r.LastTime = next(), next(), next(), next()
	r.Offsets, r.Times = next(), next()
	flags := next()
	r.Sealed, r.Finished, r.OnDisk = flags&1 != 0, flags&2 != 0, flags&4 != 0
	r.Gaps, r.Longer, r.Aborts = flags&8 != 0, flags&16 != 0, int64(uint64(flags)>>32)
	if len(b) < SegmentSize {
		r.Sums = -1
		return r
	}
	r.Sums, r.SumBegin = next(), next()
	r.Sum, r.OffsetSum = le.Uint32(b[at:]), le.Uint32(b[at+4:])
	r.TimeSum, r.AbortSum = le.Uint32(b[at+8:]), le.Uint32(b[at+12:])
	return r
}

// recordFixed is the part of a record before its parts of variable length:
//
//	0 length u32 (whole record)   36 high i64        60 segments u32
//	4 topic id 16                 44 end i64         64 topic name u32
//	20 partition i32              52 journal seq u64 68 tail u32
//	24 pending u32                                   72 producers u32
//	28 start i64                                     76 epochs u32
//	80 journal u64                88 moves u32       92 cores u16, 0 u16
//
// Before version 4 it ended with the journal.
const (
	recordFixed  = recordFixed3 + 8
	recordFixed3 = 88
)

// AppendRecord appends its bytes.
func AppendRecord(b []byte, r *Record) []byte {
	from := len(b)
	var f [recordFixed]byte
	copy(f[4:], r.TP.Topic[:])
	le.PutUint32(f[20:], uint32(r.TP.Partition))
	le.PutUint32(f[24:], uint32(len(r.Pending)))
	le.PutUint64(f[28:], uint64(r.Start))
	le.PutUint64(f[36:], uint64(r.High))
	le.PutUint64(f[44:], uint64(r.End))
	le.PutUint64(f[52:], r.Entry)
	le.PutUint32(f[60:], uint32(len(r.Segments)))
	le.PutUint32(f[64:], uint32(len(r.Topic)))
	le.PutUint32(f[68:], uint32(len(r.Tail)))
	le.PutUint32(f[72:], uint32(len(r.Producers)))
	le.PutUint32(f[76:], uint32(len(r.Epochs)))
	le.PutUint64(f[80:], uint64(r.Journal))
	le.PutUint32(f[88:], r.Version)
	le.PutUint16(f[92:], r.Cores)
	b = append(b, f[:]...)
	for i := range r.Segments {
		b = AppendSegment(b, &r.Segments[i])
	}
	b = append(b, r.Topic...)
	b = append(b, r.Tail...)
	b = append(b, r.Producers...)
	b = append(b, r.Epochs...)
	b = append(b, r.Pending...)
	le.PutUint32(b[from:], uint32(len(b)-from))
	return b
}

// NextRecord splits the first record off b. ok is false when lengths lie.
func NextRecord(b []byte, version uint16) (r Record, rest []byte, ok bool) {
	segSize := uint64(SegmentSize)
	if version < 3 {
		segSize = segmentSize2
	}
	fixed := recordFixed
	if version < 4 {
		fixed = recordFixed3
	}
	if len(b) < fixed || uint64(le.Uint32(b)) > uint64(len(b)) {
		return r, nil, false
	}
	n := int(le.Uint32(b))
	if n < fixed {
		return r, nil, false
	}
	rest, b = b[n:], b[:n:n]
	copy(r.TP.Topic[:], b[4:20])
	r.TP.Partition = int32(le.Uint32(b[20:]))
	r.Start, r.High = int64(le.Uint64(b[28:])), int64(le.Uint64(b[36:]))
	r.End, r.Entry = int64(le.Uint64(b[44:])), le.Uint64(b[52:])
	r.Journal = JournalID(le.Uint64(b[80:]))
	segs := uint64(le.Uint32(b[60:]))
	lens := [...]uint64{uint64(le.Uint32(b[64:])), uint64(le.Uint32(b[68:])),
		uint64(le.Uint32(b[72:])), uint64(le.Uint32(b[76:])), uint64(le.Uint32(b[24:]))}
	if uint64(n) != uint64(fixed)+segs*segSize+lens[0]+lens[1]+lens[2]+lens[3]+lens[4] {
		return r, nil, false
	}
	if version >= 4 {
		r.Version, r.Cores = le.Uint32(b[88:]), le.Uint16(b[92:])
	}
	b = b[fixed:]
	r.Segments = make([]Segment, segs)
	for i := range r.Segments {
		r.Segments[i] = ParseSegment(b[:segSize])
		b = b[segSize:]
	}
	for i, part := range [...]*[]byte{&r.Topic, &r.Tail, &r.Producers, &r.Epochs,
		&r.Pending} {
		*part, b = b[:lens[i]:lens[i]], b[lens[i]:]
	}
	return r, rest, true
}
