package beside

import (
	"iter"
	"math"

	"millrace/internal/vfs"
	"millrace/segment/index"
)

// With sparseTimes entries of .index for one of .timeindex, a search saves more of the log than it reads of .index.
const sparseTimes = 32

// Times is what searches need of .timeindex: an entry for each piece at most, since only whole ones can be checked.
// The file may be sixteen times as large, and its CRC has to be taken of all of it.
type Times struct {
	upTo  index.Times // no record up to the offset has a greater time
	filed int64       // entries that .index and .timeindex had
}

// Bytes is what they take.
func (t *Times) Bytes() int64 { return int64(cap(t.upTo.Bytes())) }

// Begin is where to begin looking for the first record with at least that timestamp.
func (t *Times) Begin(ts int64) (offset int64) {
	older, offset := t.upTo.Lookup(ts - 1)
	if older == index.NoTime {
		return offset
	}
	return offset + 1
}

// Time is Times.Begin by what is in memory. False: t is empty or too old, and Reader.Times has to be asked.
func (f *Files) Time(t *Times, ts int64) (offset int64, ok bool) {
	found, from := f.times.Lookup(ts - 1)
	if found == index.NoTime && f.filed.times > 0 {
		last, _ := t.upTo.Last()
		return t.Begin(ts), ts <= last || t.filed == f.filed.offsets+f.filed.times
	}
	if ts > 0 { // as in greatestTimes
		from = max(from, lastBelow(f.offsets, f.times.Reached(ts))+1)
	}
	return from, true
}

// Times reads .timeindex. A damaged one, which breaks rule, only costs a longer search; of other files Load will tell.
func (r *Reader) Times(files vfs.FS) (t Times, rule string, err error) {
	t = Times{upTo: index.NewTimes(r.log.Base), filed: r.filed.offsets + r.filed.times}
	times, rule, err := r.readTimes(files)
	if rule != "" || err != nil {
		return t, rule, err
	}
	var offsets index.Offsets
	if r.sums && r.filed.offsets > sparseTimes*r.filed.times {
		offsets, _, _ = r.readOffsets(files)
	}
	sums, _, _ := r.readSums(files)
	piece, next := 0, r.log.Base
	for ts, offset := range greatestTimes(&times, &offsets) {
		if offset+1 < next {
			continue
		}
		t.upTo.Append(ts, offset)
		for ; piece < sums.Len() && next <= offset+1; piece++ {
			next = sums.At(piece).Next
		}
	}
	return t, "", nil
}

// greatestTimes are those of .timeindex, each with the last offset up to which it is known to be the greatest: with
// each entry of .index goes one of .timeindex if the time has grown (Files.enter). offsets may be empty.
func greatestTimes(times *index.Times, offsets *index.Offsets) iter.Seq2[int64, int64] {
	return func(yield func(ts, offset int64) bool) {
		for i := range times.Entries() {
			ts, offset := times.At(i)
			if offsets.Entries() > 0 {
				grown := int64(math.MaxInt64)
				if i+1 < times.Entries() {
					_, grown = times.At(i + 1)
				}
				offset = max(offset, lastBelow(*offsets, grown))
			}
			if !yield(ts, offset) {
				return
			}
		}
	}
}

// lastBelow is the greatest offset of an entry below that one, −1: none.
func lastBelow(offsets index.Offsets, offset int64) int64 {
	if offsets.TruncateTo(offset); offsets.Entries() == 0 {
		return -1
	}
	last, _ := offsets.At(offsets.Entries() - 1)
	return last
}
