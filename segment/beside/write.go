package beside

import (
	"millrace/segment/checksum"
	"millrace/segment/durable"
	"millrace/segment/index"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
)

// Write is what the files lack, on its way into them.
type Write struct {
	offsets, times, sums, aborts        []byte
	offsetAt, timeAt, sumsAt, abortAt   int64
	offsetSum, timeSum, abortSum        uint32 // of the files with these entries
	nOffsets, nTimes, nEntries, nAborts int
	closes                              bool // the trailer is among them
	longer                              bool // the files are cut behind what is written, if that is nothing, too
}

// Write is what the files lack; r gets to know what they will have then. False: they lack nothing.
// Appends may go on meanwhile: they change none of the bytes.
func (f *Files) Write(log Log, r *manifest.Segment) (w Write, lacking bool) {
	f.Describe(r)
	r.Longer, r.Sums = false, f.filed.entries+int64(len(f.sums.Pieces()))
	if f.unknown {
		r.Sums = -1
	}
	lacksSums := !f.unknown && (len(f.sums.Pieces()) > 0 || log.Sealed && !f.closed)
	aborts := f.aborts.Entries() - f.kept
	if f.offsets.Entries() == 0 && f.times.Entries() == 0 && aborts == 0 && !lacksSums && !f.longer {
		return w, false
	}
	w = Write{
		offsets: f.offsets.Bytes(), nOffsets: f.offsets.Entries(),
		times: f.times.Bytes(), nTimes: f.times.Entries(),
		offsetAt: f.filed.offsets * index.OffsetEntrySize, timeAt: f.filed.times * index.TimeEntrySize,
		aborts: f.aborts.Bytes()[f.kept*index.AbortSize:], nAborts: aborts, abortAt: f.filed.aborts * index.AbortSize,
		longer: f.longer,
	}
	w.offsetSum = checksum.Sum(f.filed.offsetSum, w.offsets)
	w.timeSum = checksum.Sum(f.filed.timeSum, w.times)
	r.Offsets, r.OffsetSum = r.Offsets+int64(w.nOffsets), w.offsetSum
	r.Times, r.TimeSum = r.Times+int64(w.nTimes), w.timeSum
	w.abortSum = checksum.Sum(f.filed.abortSum, w.aborts)
	r.Aborts, r.AbortSum = r.Aborts+int64(w.nAborts), w.abortSum
	if lacksSums || f.longer && !f.unknown {
		f.writeSums(log, &w)
	}
	return w, true
}

func (f *Files) writeSums(log Log, w *Write) {
	n := f.filed.entries
	if n == 0 {
		w.sums = checksum.Header(log.ID)
	} else {
		w.sumsAt = checksum.HeaderSize + n*checksum.EntrySize
	}
	w.nEntries = len(f.sums.Pieces())
	w.sums = checksum.AppendEntries(w.sums, log.ID, n, f.sums.Pieces())
	if !log.Sealed {
		return
	}
	w.closes = true
	w.sums = checksum.AppendTrailer(w.sums, log.ID, &checksum.Trailer{
		Entries: n + int64(w.nEntries), Size: log.Size, Next: log.End,
		Index: w.offsetAt + int64(len(w.offsets)), Times: w.timeAt + int64(len(w.times)),
		IndexSum: w.offsetSum, TimesSum: w.timeSum, AbortsSum: w.abortSum,
	})
}

// Written forgets what is in the files now. Tables have to be extended by the pieces.
func (f *Files) Written(w *Write) (pieces []checksum.Piece) {
	f.offsets.Drop(w.nOffsets)
	f.times.Drop(w.nTimes)
	f.filed.offsets += int64(w.nOffsets)
	f.filed.times += int64(w.nTimes)
	f.filed.aborts += int64(w.nAborts)
	f.kept += w.nAborts
	f.filed.offsetSum, f.filed.timeSum, f.filed.abortSum = w.offsetSum, w.timeSum, w.abortSum
	f.longer = f.longer && !w.longer
	if !f.unknown {
		pieces = f.sums.Pieces()[:w.nEntries]
		f.sums.Drop(w.nEntries)
		f.filed.entries += int64(w.nEntries)
		f.closed = f.closed || w.closes
	}
	return pieces
}

// Whole seals a segment whose files are all made now, whatever there is of them: those are its edits.
// r says where the log ends, and gets to know what the files have.
func (f *Files) Whole(id checksum.ID, r *manifest.Segment) []durable.Edit {
	r.Sealed, r.Finished, f.longer = true, true, true
	f.Seal(r.Size, r.End)
	w, _ := f.Write(Log{ID: id, Size: r.Size, End: r.End, Sealed: true}, r)
	c := w.Change(partdir.Segment{})
	return c.Edits
}

// Change says so to the job that does it.
func (w *Write) Change(place partdir.Segment) durable.Change {
	c := durable.Change{Segment: place, Edits: make([]durable.Edit, 0, 4),
		New: w.offsetAt == 0 || w.timeAt == 0 || len(w.sums) > 0 && w.sumsAt == 0 || w.nAborts > 0 && w.abortAt == 0}
	add := func(ending string, data []byte, at int64, longer bool) {
		if len(data) > 0 || longer {
			c.Edits = append(c.Edits, durable.Edit{Ending: ending, Data: data, At: at, Size: at + int64(len(data))})
		}
	}
	add(partdir.Index, w.offsets, w.offsetAt, w.longer)
	add(partdir.Times, w.times, w.timeAt, w.longer)
	add(partdir.Aborts, w.aborts, w.abortAt, w.longer && w.abortAt > 0)
	c.NoAborts = w.longer && w.abortAt == 0 && w.nAborts == 0
	add(partdir.Sums, w.sums, w.sumsAt, w.longer && w.sumsAt > 0)
	return c
}
