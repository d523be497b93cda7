package beside

import (
	"slices"

	"millrace/internal/vfs"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
	"millrace/segment/index"
)

// Cut is a truncation. What the files have of batches that go is forgotten; the few batches between
// the last entry that stays and the new end are to be appended again, from From on.
type Cut struct {
	From  int64             // position of a batch that begins a piece
	Old   checksum.Verifier // of the sums as they were
	files *Files
	entry int64 // where the batch of the last entry begins, −1: there is none
}

// Cut begins to make f that of a log which ends at offset to and is appended to again. Of a batch
// that holds the offset nothing stays. pending is what the record has (AppendPending). There may be
// no files yet. They are read and not changed: the next Write does that.
func (f *Files) Cut(disk vfs.FS, dir string, log Log, to int64, pending []byte, onDisk bool) (c Cut, err error) {
	f.closed = false
	c = Cut{files: f, entry: -1}
	known := f.RestorePending(log, pending) && onDisk && !f.unknown
	if known {
		read, later := f.Reader(dir, log), slices.Clip(f.sums.Pieces())
		if last, grows := f.sums.Find(f.sums.Running().Begin, log.Size, log.End); grows {
			later = append(later, last)
		}
		if c.Old, err = read.Verifier(disk, later...); err != nil {
			return c, err
		}
	}
	if !known || !c.shorten(disk, f.Reader(dir, log), to) {
		read, recent := f.Reader(dir, log), f.aborts
		*f, c.entry = New(log.ID), -1
		if onDisk {
			// Damage below the cut is met by who appends what stays.
			if f.aborts, _, err = read.findAborts(disk); err != nil {
				return c, err
			}
		}
		if recent.Entries() > 0 { // their markers may be in no file yet
			f.aborts.TruncateTo(recent.At(0).Last)
		}
		for i := range recent.Entries() {
			f.aborts.Append(recent.At(i))
		}
		f.aborts.TruncateTo(to)
	}
	f.longer = onDisk
	// What is left of the last block goes to memory, where nobody checks it.
	last := f.sums.Running().Begin
	c.From = c.Old.Begin(min(max(c.entry, 0), last-last%vfs.BlockSize))
	return c, nil
}

// Append is Files.Append for a batch that stays.
func (c *Cut) Append(v batch.View, pos, interval int64) {
	f := c.files
	if pos > c.entry {
		f.enter(v, pos, interval)
	} else if pos == c.entry {
		f.since = int64(len(v))
	}
	if pos >= f.sums.Running().Begin {
		f.sum(v, pos)
	}
}

// shorten forgets the entries and sums of what begins or ends above to. False: what is in the
// files is damaged, or of no use.
func (c *Cut) shorten(disk vfs.FS, r Reader, to int64) bool {
	f := c.files
	offsets, rule, err := r.readOffsets(disk)
	if rule != "" || err != nil {
		return false
	}
	times, rule, err := r.readTimes(disk)
	if rule != "" || err != nil {
		return false
	}
	table, rule, err := r.readSums(disk)
	if rule != "" || err != nil {
		return false
	}

	aborts, rule, err := r.readAborts(disk)
	if rule != "" || err != nil {
		return false
	}
	aborts.TruncateTo(to)
	f.aborts.TruncateTo(to)
	f.filed.aborts, f.filed.abortSum = int64(aborts.Entries()), checksum.Sum(0, aborts.Bytes())

	offsets.TruncateTo(to)
	f.offsets.TruncateTo(to)
	f.filed.offsets, f.filed.offsetSum = int64(offsets.Entries()), checksum.Sum(0, offsets.Bytes())
	for _, x := range []*index.Offsets{&offsets, &f.offsets} {
		if n := x.Entries(); n > 0 {
			_, pos := x.At(n - 1)
			c.entry = int64(pos)
		}
	}
	f.since = 0

	times.TruncateTo(to)
	f.times.TruncateTo(to)
	f.filed.times, f.filed.timeSum = int64(times.Entries()), checksum.Sum(0, times.Bytes())
	f.maxTime, f.maxAt = times.Last()
	if f.times.Entries() > 0 {
		f.maxTime, f.maxAt = f.times.Last()
	}
	f.lastTime = f.maxTime

	begin := int64(0)
	f.filed.entries = 0
	for n := int64(table.Len()); f.filed.entries < n && table.At(int(f.filed.entries)).Next <= to; f.filed.entries++ {
		begin = table.At(int(f.filed.entries)).End
	}
	f.sums.TruncateTo(to, begin)
	return true
}
