package beside

import (
	"errors"
	"fmt"
	"strings"

	"millrace/internal/vfs"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
	"millrace/segment/index"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/walk"
)

// Abort notes a transaction whose marker was just appended.
func (f *Files) Abort(a index.Abort) { f.aborts.Append(a) }

// HasAborts says whether there is any, in the file or not.
func (f *Files) HasAborts() bool { return f.filed.aborts > 0 || f.aborts.Entries() > 0 }

// Forget gives up aborted transactions with markers below an offset, if the file has them:
// nothing below it is in memory any more.
func (f *Files) Forget(below int64) {
	n := min(f.aborts.Behind(below), f.kept)
	if n == 0 || 2*n < f.kept { // a copy each time would be too much
		return
	}
	f.cold = f.aborts.At(n-1).Last + 1
	f.aborts.Drop(n)
	f.kept -= n
}

// Aborts are what a job has found of those in .txnindex. Made anew they may be fewer, for the batches of some are
// deleted, or more, of which the file does not know yet.
type Aborts struct {
	list   index.Aborts
	covers int64 // so many entries of the file
}

// ForEarlier is as good as x for readers of earlier segments, and as a rule has a few entries. base is that of its own.
func (x *Aborts) ForEarlier(base int64) *Aborts { return &Aborts{x.list.Begun(base), x.covers} }

// Bytes is what they take.
func (x *Aborts) Bytes() int64 { return int64(len(x.list.Bytes())) }

// Aborted appends the aborted transactions with batches in [from, to) whose markers are in this
// segment. over: no later segment has one. False: read is needed, or a newer one.
func (f *Files) Aborted(read *Aborts, from, to int64, dst []index.Abort) (_ []index.Abort, over, ok bool) {
	if cold := f.filed.aborts - int64(f.kept); cold > 0 && from < f.cold {
		if read == nil || read.covers < cold {
			return dst, false, false
		}
		n := read.list.Entries()
		if f.aborts.Entries() > 0 {
			n = read.list.Behind(f.aborts.At(0).Last)
		}
		if dst, over = read.list.Within(n, from, to, dst); over {
			return dst, true, true
		}
	}
	dst, over = f.aborts.Within(f.aborts.Entries(), from, to, dst)
	return dst, over, true
}

// errAbortsLost says that nobody can tell which batches of a segment were aborted.
var errAbortsLost = errors.New("segment: the log that they could be found in is damaged, too")

// Aborts reads .txnindex. What is damaged or lost is made anew in memory; rule says why.
func (r *Reader) Aborts(files vfs.FS) (x Aborts, rule string, err error) {
	if x.list, rule, err = r.readAborts(files); rule != "" {
		damaged := false
		x.list, damaged, err = r.findAborts(files)
		if damaged && int64(x.list.Entries()) < r.filed.aborts || errors.As(err, new(*manifest.CorruptError)) {
			return Aborts{}, rule, errAbortsLost
		}
	}
	x.covers = r.filed.aborts
	return x, rule, err
}

func (r *Reader) readAborts(files vfs.FS) (x index.Aborts, rule string, err error) {
	b, rule, err := r.read(files, partdir.Aborts, r.filed.aborts*index.AbortSize)
	if rule != "" || err != nil {
		return x, rule, err
	}
	if checksum.Sum(0, b) != r.filed.abortSum {
		return x, "crc", nil
	}
	if x, err = index.ParseAborts(r.log.Base, b, r.log.End); err != nil {
		return x, "order", nil
	}
	return x, "", nil
}

// survey finds aborted transactions in the logs themselves. One may have begun in a segment before
// that of its marker.
type survey struct {
	open  map[int64]int64 // producer → first batch behind its last marker here
	ended map[int64]bool  // a marker of it was here
	found []index.Abort   // First −1: with no batch here
	early []int           // of found: those that may have begun before this segment

	next    int64 // offset behind the last batch
	valid   int64 // and its end
	damaged bool  // the log is: what lies before that counts
}

func (s *survey) batch(v batch.View) {
	pid := v.ProducerID()
	s.next = v.NextOffset()
	if !v.IsControl() {
		if _, is := s.open[pid]; v.IsTransactional() && !is {
			s.open[pid] = v.BaseOffset()
		}
		return
	}
	first, is := s.open[pid]
	if !is {
		first = -1
	}
	if kind := batch.MarkerOf(v); kind == batch.Abort && (is || !s.ended[pid]) {
		if !s.ended[pid] {
			s.early = append(s.early, len(s.found))
		}
		s.found = append(s.found, index.Abort{PID: pid, First: first, Last: v.BaseOffset()})
	}
	delete(s.open, pid)
	s.ended[pid] = true
}

// survey reads the segment of a base. One that is not the reader's own ends at the offset end, or below it if that was
// compacted.
func (r *Reader) survey(files vfs.FS, base, end int64) (s survey, err error) {
	s = survey{open: map[int64]int64{}, ended: map[int64]bool{}}
	name := partdir.File(r.place.Dir, base, partdir.Log)
	f, err := files.Open(name, vfs.ReadOnly, false)
	if err != nil {
		return s, fmt.Errorf("segment: open %s: %w", name, err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return s, fmt.Errorf("segment: size of %s: %w", name, err)
	}
	in := walk.Joined{File: f, Border: size}
	if base == r.log.Base && size >= r.log.Written {
		in.Border, in.Part = r.log.Written, r.log.Rest
	}
	s.valid, err = walk.Log(&in, name, base, in.Size(), func(v batch.View, _ int64) error {
		s.batch(v)
		return nil
	})
	s.damaged = size < r.log.Written || in.Size() == r.log.Size && s.valid < r.log.Size
	if errors.As(err, new(*manifest.CorruptError)) {
		s.damaged, err = true, nil
	}
	if base != r.log.Base {
		s.damaged = s.valid < size && s.next != end // its file may not be cut to size yet
	}
	return s, err
}

// findAborts makes .txnindex anew, as far as the logs tell. damaged: its own ends early. If an earlier one does, in
// which a transaction may have begun, that is a manifest.CorruptError.
func (r *Reader) findAborts(files vfs.FS) (x index.Aborts, damaged bool, err error) {
	s, err := r.survey(files, r.log.Base, r.log.End)
	if err != nil {
		return x, false, err
	}
	early := map[int64]*index.Abort{}
	for _, i := range s.early {
		early[s.found[i].PID] = &s.found[i]
	}
	names, err := files.List(r.place.Dir)
	if err != nil {
		return x, false, fmt.Errorf("segment: list %s: %w", r.place.Dir, err)
	}
	for i, end := len(names)-1, r.log.Base; i >= 0 && len(early) > 0; i-- { // List has them in order
		base, is := partdir.BaseOf(names[i])
		if !is || !strings.HasSuffix(names[i], partdir.Log) || base >= r.log.Base {
			continue
		}
		before, err := r.survey(files, base, end)
		if end = base; err == nil && before.damaged {
			err = manifest.Corrupt(partdir.File(r.place.Dir, base, partdir.Log), before.valid, "batch")
		}
		if err != nil {
			return x, false, err
		}
		for pid, a := range early {
			if first, is := before.open[pid]; is {
				a.First = first
			}
			if before.ended[pid] {
				delete(early, pid)
			}
		}
	}
	for _, a := range s.found {
		if a.First >= 0 {
			x.Append(a) // stable up to 0, for it is not known what else was open: who searches goes on
		}
	}
	return x, s.damaged, nil
}
