package beside

import (
	"millrace/segment/checksum"
	"millrace/segment/index"
)

// Tables are what readers need of the files, in memory. A job loads them (Reader.Load). Only whole pieces can be
// checked, so .sums serves as the index, at an eighth of its size.
type Tables struct {
	offsets []byte // only where there are no sums
	sums    checksum.Table
	times   *timeTable // only if somebody has searched
	Aborts  Aborts
}

// Bytes is what they take.
func (t *Tables) Bytes() int64 {
	n := len(t.offsets) + t.sums.Bytes()
	if t.times != nil {
		n += cap(t.times.upTo.Bytes())
	}
	return int64(n) + t.Aborts.Bytes()
}

// Extend adds what Files.Written has returned since they began to be loaded.
func (t *Tables) Extend(id checksum.ID, pieces []checksum.Piece) { t.sums.Extend(id, pieces) }

// Needed says whether readers need Tables for the sums: because they are in the file, or have to be
// made anew.
func (f *Files) Needed(finished bool) bool { return f.filed.entries > 0 || f.unknown && finished }

// Position is where to begin reading for an offset, t may be nil. exact: a batch begins there, as
// sure as can be. False: t is needed.
func (f *Files) Position(t *Tables, offset int64) (pos int64, exact, ok bool) {
	if pos := f.offsets.Lookup(offset); pos > 0 || f.filed.offsets == 0 {
		return int64(pos), true, true
	}
	if t == nil {
		return 0, false, false
	}
	if t.offsets == nil {
		return t.sums.Position(offset), true, true
	}
	pos = int64(index.LookupOffset(t.offsets, f.offsets.Base(), offset))
	return pos, pos == 0, true
}

// Piece is the one that holds a position: from t, from those that are not in the file yet, or the
// one that is still growing, as it is now. False when nothing is known of it.
func (f *Files) Piece(t *Tables, pos, size, end int64) (checksum.Piece, bool) {
	if f.unknown {
		return checksum.Piece{}, false
	}
	p, ok := f.sums.Find(pos, size, end)
	if !ok && t != nil {
		return t.sums.Find(pos)
	}
	return p, ok
}
