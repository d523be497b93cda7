package beside

import (
	"encoding/binary"
	"math"

	"millrace/segment/checksum"
	"millrace/segment/index"
)

// A few entries and sums of an active segment are not worth three writes of files: with
// thousands of partitions these would cost more than the data. They stay in memory, and
// travel in the checkpoint until there are more of them:
//
//	offsets u32, times u32, pieces u32, then offset i64 and position u32 of each,
//	time i64 and offset i64, begin i64, end i64, next offset i64 and sum u32, and
//	what .txnindex lacks, as it will have it
//
// Of a log that is set aside there follows what that of its sealed segments lacks. Their other files can be made anew.

const (
	pendingHead   = 12
	pendingOffset = 12
	pendingTime   = 16
	pendingPiece  = 28
	// leastPending is how much of it a segment may have: that of about 100 KiB of small
	// batches, and up to pendingSteps times as much. Otherwise thousands of partitions that
	// grow alike would get their files in the same checkpoint.
	leastPending = 512
	pendingSteps = 16
)

// le is the byte order of every format of our own.
var le = binary.LittleEndian

// pendingSize is what the entries that are not in the files would take.
func (f *Files) pendingSize() int {
	return pendingHead + f.offsets.Entries()*pendingOffset + f.times.Entries()*pendingTime +
		len(f.sums.Pieces())*pendingPiece + (f.aborts.Entries()-f.kept)*index.AbortSize
}

// Few says whether what the files of an active segment lack had better stay pending. number is
// that of its log among those which may grow alike.
func (f *Files) Few(number int) bool { return f.pendingSize() <= leastPending*(1+number%pendingSteps) }

// AppendPending appends what the files lack to the bytes of a record.
func (f *Files) AppendPending(b []byte) []byte {
	if f.pendingSize() == pendingHead {
		return b
	}
	offsets, times := f.offsets.Entries(), f.times.Entries()
	b = le.AppendUint32(b, uint32(offsets))
	b = le.AppendUint32(b, uint32(times))
	b = le.AppendUint32(b, uint32(len(f.sums.Pieces())))
	for i := range offsets {
		offset, pos := f.offsets.At(i)
		b = le.AppendUint32(le.AppendUint64(b, uint64(offset)), uint32(pos))
	}
	for i := range times {
		ts, offset := f.times.At(i)
		b = le.AppendUint64(le.AppendUint64(b, uint64(ts)), uint64(offset))
	}
	for _, p := range f.sums.Pieces() {
		for _, v := range [...]int64{p.Begin, p.End, p.Next} {
			b = le.AppendUint64(b, uint64(v))
		}
		b = le.AppendUint32(b, p.Sum)
	}
	return f.AppendAborts(b)
}

// AppendAborts appends what .txnindex lacks to what is pending. Sealed segments follow the active one, oldest first.
func (f *Files) AppendAborts(b []byte) []byte {
	lacking := f.aborts.Bytes()[f.kept*index.AbortSize:]
	if len(b) == 0 && len(lacking) > 0 {
		b = append(b, make([]byte, pendingHead)...)
	}
	return append(b, lacking...)
}

// SplitPending takes those off again: their markers lie below active, the base of that segment or the log's end.
func SplitPending(b []byte, active int64) (own []byte, sealed index.Aborts) {
	if len(b) < pendingHead {
		return b, sealed
	}
	for at := pendingHead + pendingEntries(b); at < uint64(len(b)); at += index.AbortSize {
		if sealed, err := index.ParseAborts(0, b[at:], active); err == nil {
			if at == pendingHead {
				at = 0
			}
			return b[:at], sealed
		}
	}
	return b, sealed
}

// pendingEntries is how many bytes lie between the head and the aborted transactions.
func pendingEntries(b []byte) uint64 {
	n, times, pieces := uint64(le.Uint32(b)), uint64(le.Uint32(b[4:])), uint64(le.Uint32(b[8:]))
	return n*pendingOffset + times*pendingTime + pieces*pendingPiece
}

// RestorePending takes over what AppendPending wrote. False: it cannot be of this segment.
func (f *Files) RestorePending(log Log, b []byte) bool {
	if len(b) == 0 {
		return true
	}
	if len(b) < pendingHead || log.Sealed {
		return false
	}
	n, times, pieces, known := le.Uint32(b), le.Uint32(b[4:]), le.Uint32(b[8:]), pendingEntries(b)
	b = b[pendingHead:]
	if uint64(len(b)) < known {
		return false
	}
	aborts, err := index.ParseAborts(log.Base, b[known:], log.End)
	if err != nil {
		return false
	}
	f.aborts = aborts
	most := min(log.End-1, log.Base+math.MaxInt32)
	for last, lastPos := log.Base-1, int32(-1); n > 0; n-- {
		offset, pos := int64(le.Uint64(b)), int32(le.Uint32(b[8:]))
		if offset <= last || pos <= lastPos || offset > most || int64(pos) >= log.Size {
			return false
		}
		f.offsets.Append(offset, pos)
		last, lastPos, b = offset, pos, b[pendingOffset:]
	}
	for last, lastTime := log.Base, int64(math.MinInt64); times > 0; times-- {
		ts, offset := int64(le.Uint64(b)), int64(le.Uint64(b[8:]))
		if ts <= lastTime || offset < last || offset > most {
			return false
		}
		f.times.Append(ts, offset)
		last, lastTime, b = offset, ts, b[pendingTime:]
	}
	for ; pieces > 0 && !f.unknown; pieces-- {
		p := checksum.Piece{Begin: int64(le.Uint64(b)), End: int64(le.Uint64(b[8:])),
			Next: int64(le.Uint64(b[16:])), Sum: le.Uint32(b[24:])}
		if p.Next > log.End || !f.sums.Restore(p) {
			return false
		}
		b = b[pendingPiece:]
	}
	return true
}
