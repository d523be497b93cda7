package beside

import (
	"math"

	"millrace/internal/vfs"
	"millrace/segment/checksum"
	"millrace/segment/index"
	"millrace/segment/partdir"
)

// With sparseTimes entries of .index for one of .timeindex, a search saves more of the log than it reads of .index.
const sparseTimes = 32

// timeTable is what searches need of .timeindex: an entry for each piece at most, since only whole ones can be checked.
// The file may be sixteen times as large.
type timeTable struct {
	upTo   index.Times // no record up to the offset has a greater time
	covers int64       // the file had all entries below this time
}

// Time is where to begin looking for the first record with at least that timestamp, which is no more than MaxTime.
// t may be nil. False: it has to be loaded ForSearch, or again.
func (f *Files) Time(t *Tables, ts int64) (offset int64, ok bool) {
	found, from := f.times.Lookup(ts - 1)
	if found != index.NoTime || f.filed.times == 0 {
		if ts > 0 { // as in timeBuilder.grown
			from = max(from, lastBelow(f.offsets, f.times.Reached(ts))+1)
		}
		return from, true
	}
	if t == nil || t.times == nil || ts > t.times.covers {
		return 0, false
	}
	if found, from = t.times.upTo.Lookup(ts - 1); found != index.NoTime {
		from++
	}
	return from, true
}

// filedBelow is the time below which .timeindex has all entries that it will get.
func (f *Files) filedBelow() int64 {
	if f.times.Entries() == 0 {
		return f.maxTime
	}
	ts, _ := f.times.At(0)
	return ts
}

// loadTimes reads .timeindex. offsets may be empty.
func (r *Reader) loadTimes(files vfs.FS, offsets index.Offsets, sums checksum.Table) (*timeTable, string, error) {
	b, size := r.timeBuilder(offsets, sums), r.filed.times*index.TimeEntrySize
	rule, err := r.stream(files, partdir.Times, size, r.filed.timeSum, func(chunk []byte) bool {
		times, err := index.ParseTimes(r.log.Base, chunk, r.log.End)
		return err == nil && b.add(&times)
	})
	if rule != "" || err != nil {
		return nil, rule, err
	}
	return b.finish(), "", nil
}

// timeBuilder makes a timeTable of entries that come in chunks.
type timeBuilder struct {
	table   *timeTable
	offsets index.Offsets
	sums    checksum.Table
	ts, at  int64 // of the last entry
	piece   int
	next    int64 // the offset that begins it
}

func (r *Reader) timeBuilder(offsets index.Offsets, sums checksum.Table) timeBuilder {
	return timeBuilder{
		table:   &timeTable{upTo: index.NewTimes(r.log.Base), covers: r.filedBelow},
		offsets: offsets, sums: sums, ts: index.NoTime, next: r.log.Base,
	}
}

// add takes further entries. False: they do not follow the others.
func (b *timeBuilder) add(times *index.Times) bool {
	for i := range times.Entries() {
		ts, at := times.At(i)
		if ts <= b.ts || at < b.at {
			return false
		}
		if at+1 >= b.next {
			b.grown(at)
		}
		b.ts, b.at = ts, at
	}
	return true
}

// grown says at which offset the next entry has a greater time than the last. That was the greatest up to the entry of
// .index before it: with each of those goes one of .timeindex if the time has grown (Files.enter).
func (b *timeBuilder) grown(at int64) {
	upTo := max(b.at, lastBelow(b.offsets, at))
	if b.ts == index.NoTime || upTo+1 < b.next {
		return
	}
	b.table.upTo.Append(b.ts, upTo)
	for ; b.sums.Len() > 0 && b.next <= upTo+1; b.piece++ {
		if b.next = math.MaxInt64; b.piece < b.sums.Len() { // else it is the one that still grows
			b.next = b.sums.At(b.piece).Next
		}
	}
}

func (b *timeBuilder) finish() *timeTable {
	b.grown(math.MaxInt64)
	return b.table
}

// lastBelow is the greatest offset of an entry below that one, −1: none.
func lastBelow(offsets index.Offsets, offset int64) int64 {
	if offsets.TruncateTo(offset); offsets.Entries() == 0 {
		return -1
	}
	last, _ := offsets.At(offsets.Entries() - 1)
	return last
}
