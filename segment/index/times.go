package index

import (
	"encoding/binary"
	"math"
	"sort"

	"millrace/internal/invariant"
)

// TimeEntrySize is one entry of .timeindex.
const TimeEntrySize = 12

// NoTime is the timestamp of an index without entries.
const NoTime = -1

// Times is one segment's .timeindex.
type Times struct {
	base int64
	buf  []byte
}

// NewTimes is the empty index of the segment that begins at offset base.
func NewTimes(base int64) Times { return Times{base: base} }

// ParseTimes takes a file's bytes over. end is the offset behind the segment's last:
// no entry names one at or behind it. Zero bytes at the end are cut off.
func ParseTimes(base int64, b []byte, end int64) (Times, error) {
	prevTime, prevOffset := int64(math.MinInt64), int32(0)
	n := 0
	for ; n+TimeEntrySize <= len(b); n += TimeEntrySize {
		ts, offset := timeEntry(b, n)
		if ts <= prevTime || offset < prevOffset || base+int64(offset) >= end {
			break
		}
		prevTime, prevOffset = ts, offset
	}
	if !allZero(b[n:]) {
		return Times{base: base}, ErrDamaged
	}
	if n == TimeEntrySize && allZero(b) {
		n = 0 // preallocated space, not a record of 1970
	}
	return Times{base: base, buf: b[:n:n]}, nil
}

func timeEntry(b []byte, at int) (ts int64, offset int32) {
	return int64(binary.BigEndian.Uint64(b[at:])), int32(binary.BigEndian.Uint32(b[at+8:]))
}

// Append adds an entry behind the others.
func (x *Times) Append(ts, offset int64) {
	rel := offset - x.base
	invariant.Check(rel >= 0 && rel <= math.MaxInt32)
	if n := len(x.buf); n > 0 {
		lastTime, lastOffset := timeEntry(x.buf, n-TimeEntrySize)
		invariant.Check(ts > lastTime && int32(rel) >= lastOffset) // I2
	}
	x.buf = binary.BigEndian.AppendUint64(x.buf, uint64(ts))
	x.buf = binary.BigEndian.AppendUint32(x.buf, uint32(rel))
}

// Entries is their number.
func (x *Times) Entries() int { return len(x.buf) / TimeEntrySize }

// Base is the segment's base offset.
func (x *Times) Base() int64 { return x.base }

// Bytes is the file form; not to be changed.
func (x *Times) Bytes() []byte { return x.buf }

// Last entry, (NoTime, base) when there is none.
func (x *Times) Last() (ts, offset int64) { return x.At(x.Entries() - 1) }

// Drop forgets the first n entries, and gives back the room they took. It changes no bytes.
func (x *Times) Drop(n int) { x.buf = append([]byte(nil), x.buf[n*TimeEntrySize:]...) }

// At is the i-th entry, of −1 (NoTime, base).
func (x *Times) At(i int) (ts, offset int64) {
	if i < 0 {
		return NoTime, x.base
	}
	ts, rel := timeEntry(x.buf, i*TimeEntrySize)
	return ts, x.base + int64(rel)
}

// Lookup is the largest entry ≤ ts, or (NoTime, base): where to begin looking for the
// first record with timestamp ≥ ts. Batches before the one that the entry names are
// all older than it, so none of them can have that record.
func (x *Times) Lookup(ts int64) (time, offset int64) { return x.At(x.upTo(ts) - 1) }

// upTo is how many entries have at most that time.
func (x *Times) upTo(ts int64) int {
	return sort.Search(x.Entries(), func(i int) bool {
		at, _ := timeEntry(x.buf, i*TimeEntrySize)
		return at > ts
	})
}

// Reached is the offset of the first entry with at least that time, math.MaxInt64 if there is none.
func (x *Times) Reached(ts int64) (offset int64) {
	i := x.upTo(ts - 1)
	if i == x.Entries() {
		return math.MaxInt64
	}
	_, offset = x.At(i)
	return offset
}

// TruncateTo keeps the entries below offset.
func (x *Times) TruncateTo(offset int64) {
	i := sort.Search(x.Entries(), func(i int) bool {
		_, rel := timeEntry(x.buf, i*TimeEntrySize)
		return x.base+int64(rel) >= offset
	})
	x.buf = x.buf[:i*TimeEntrySize]
}
