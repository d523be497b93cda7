package beside

import (
	"sync/atomic"

	"millrace/internal/bulk"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
	"millrace/segment/index"
	"millrace/segment/manifest"
)

// Files is the state of one segment's .index, .timeindex, .txnindex and .sums: what they have, what they
// still lack, and when the next entry is due.
type Files struct {
	since    int64 // bytes since the last entry of .index
	maxTime  int64 // greatest timestamp of the log, −1: none
	maxAt    int64 // last offset of the batch that has it
	lastTime int64 // of the last entry for .timeindex, −1: none

	filed   filed
	longer  bool // since a truncation or a crash the files may have more than counts: the next write cuts them
	closed  bool // .sums has its trailer
	unknown bool // no sums: they were lost, or cut, or never made

	// That are not in the files yet.
	offsets index.Offsets
	times   index.Times
	sums    checksum.Builder
	aborts  index.Aborts
	kept    int   // of aborts: those at the begin that the file has, too, for their batches may be in memory
	cold    int64 // of markers below this offset only the file tells
}

// filed is what the files have.
type filed struct {
	offsetSum, timeSum      uint32 // CRCs of .index and .timeindex
	offsets, times, entries int64  // entries; the last ones are those of .sums
	aborts                  int64
	abortSum                uint32
}

// Log is the .log that the files stand beside, as it is at the moment of a call.
type Log struct {
	checksum.ID
	Size     int64  // bytes of batches
	End      int64  // offset after its last record
	Written  int64  // bytes of batches that are in the file
	Rest     []byte // a block of what follows them: the files may tell of it
	Interval int64  // index.interval.bytes
	Sealed   bool   // it is not appended to any more,
	Finished bool   // and is wholly in its file

	Cut *atomic.Bool // is set when a truncation has made the files those of another log; may be nil
}

// New begins a segment that has no files yet.
func New(id checksum.ID) Files {
	return Files{
		maxTime: index.NoTime, maxAt: -1, lastTime: index.NoTime,
		offsets: index.NewOffsets(id.Base), times: index.NewTimes(id.Base), sums: checksum.NewBuilder(id),
	}
}

// Restore takes over what a record says of them.
func Restore(id checksum.ID, r *manifest.Segment) Files {
	f := New(id)
	f.since, f.maxTime, f.maxAt, f.lastTime, f.longer = r.Since, r.MaxTime, r.MaxAt, r.LastTime, r.Longer
	f.filed = filed{offsets: r.Offsets, times: r.Times, aborts: r.Aborts,
		offsetSum: r.OffsetSum, timeSum: r.TimeSum, abortSum: r.AbortSum}
	f.cold = r.End
	if f.unknown = r.Sums < 0; !f.unknown {
		f.sums = checksum.Resume(id, checksum.Running{Begin: r.SumBegin, Sum: r.Sum})
		f.filed.entries, f.closed = r.Sums, r.Finished
	}
	return f
}

// Crashed notes that a checkpoint which never came to hold may have written entries, also of batches that
// the crash took.
func (f *Files) Crashed() { f.longer = true }

// Describe is the opposite: it notes in a record what is in the files now.
func (f *Files) Describe(r *manifest.Segment) {
	r.Since, r.MaxTime, r.MaxAt, r.LastTime, r.Longer = f.since, f.maxTime, f.maxAt, f.lastTime, f.longer
	r.Offsets, r.Times, r.OffsetSum, r.TimeSum = f.filed.offsets, f.filed.times, f.filed.offsetSum, f.filed.timeSum
	r.Aborts, r.AbortSum = f.filed.aborts, f.filed.abortSum
	run := f.sums.Running()
	r.Sums, r.SumBegin, r.Sum = f.filed.entries, run.Begin, run.Sum
	if f.unknown || r.Sealed && len(f.sums.Pieces()) > 0 {
		r.Sums = -1 // they are made anew from the log
	}
}

// Append notes a stamped batch that the log gets at pos, its end; its header is enough. interval is
// index.interval.bytes.
//
//hot:noalloc
func (f *Files) Append(v batch.View, pos, interval int64) {
	f.enter(v, pos, interval)
	f.sum(v, pos)
}

// Prefetch asks the processor for the ends of the indexes, if the next Append makes entries.
func (f *Files) Prefetch(interval int64) {
	if f.since > interval {
		bulk.PrefetchEnd(f.offsets.Bytes())
		bulk.PrefetchEnd(f.times.Bytes())
	}
}

// enter is Kafka's rule (LogSegment.append): an entry for the first batch that comes after more
// than index.interval.bytes since the last one.
func (f *Files) enter(v batch.View, pos, interval int64) {
	last := v.LastOffset()
	if t := v.MaxTimestamp(); t > f.maxTime {
		f.maxTime, f.maxAt = t, last
	}
	if f.since > interval {
		f.offsets.Append(last, int32(pos))
		f.EnterTime()
		f.since = 0
	}
	f.since += v.WholeSize()
}

// EnterTime makes an entry of the greatest timestamp, unless there is one: as Kafka does when it
// closes a segment.
func (f *Files) EnterTime() {
	if f.maxTime > f.lastTime {
		f.times.Append(f.maxTime, f.maxAt)
		f.lastTime = f.maxTime
	}
}

func (f *Files) sum(v batch.View, pos int64) {
	if !f.unknown {
		f.sums.Batch(v, pos+v.WholeSize(), v.NextOffset())
	}
}

// Seal makes the last entries: the log gets no more batches.
func (f *Files) Seal(size, end int64) {
	f.EnterTime()
	if !f.unknown {
		f.sums.Seal(size, end)
	}
}

// MaxTime is the log's greatest timestamp and the last offset of its batch; −1: no batch has a time.
func (f *Files) MaxTime() (ts, offset int64) { return f.maxTime, f.maxAt }

// IndexBytes is what .index and .timeindex take with what they still lack.
func (f *Files) IndexBytes() (offsets, times int64) {
	return f.filed.offsets*index.OffsetEntrySize + int64(len(f.offsets.Bytes())),
		f.filed.times*index.TimeEntrySize + int64(len(f.times.Bytes()))
}

// Pieces are those that .sums lacks.
func (f *Files) Pieces() []checksum.Piece { return f.sums.Pieces() }
