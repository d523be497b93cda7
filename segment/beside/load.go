package beside

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"millrace/internal/vfs"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
	"millrace/segment/index"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/walk"
)

// Reader is what a job has to know to read the files.
type Reader struct {
	place partdir.Segment
	log   Log
	filed filed
	sums  bool // are known
	whole bool // nothing is written to the files any more

	filedBelow int64 // see Files.filedBelow
}

// Purpose is whom tables are loaded for.
type Purpose uint8

const (
	ForConsumer Purpose = iota // of the whole segment
	ForLookup                  // by offset
	ForSearch                  // by time
)

// chunkBytes of an index are read at a time: whole entries and pages. To touch memory for all of it would take longer
// than the disk does.
const chunkBytes = 192 << 10

// Reader is for a job that begins now; dir is the partition's directory.
func (f *Files) Reader(dir string, log Log) Reader {
	return Reader{
		place: partdir.Segment{Dir: dir, Topic: log.Topic, Base: log.Base}, log: log, filed: f.filed,
		sums: !f.unknown, whole: f.whole(log.Finished), filedBelow: f.filedBelow(),
	}
}

// whole says that nothing is written to the files any more.
func (f *Files) whole(finished bool) bool {
	return finished && f.pendingSize() == pendingHead && (f.closed || f.unknown)
}

// Loaded is what a job has read.
type Loaded struct {
	Tables
	Broken   []*manifest.CorruptError // what was built anew, and where the log ended that
	Err      error
	TimesErr error  // concerns only searches
	mended   *Files // they were written anew
}

// Mended takes over what Load wrote anew. False: it wrote nothing.
func (f *Files) Mended(l *Loaded) bool {
	if l.mended == nil {
		return false
	}
	// Who reads batches that are in memory asks no file for aborted transactions.
	keeps, cold := f.kept > 0, f.cold
	*f = *l.mended
	if f.cold = cold; keeps {
		f.aborts, f.kept = l.Aborts.list, l.Aborts.list.Entries()
	}
	return true
}

// Load reads .sums, .txnindex, and the indexes as far as the purpose calls for them. What is damaged or lost is built
// anew from the log, in memory, and in the files too when nobody else writes to them.
func (r *Reader) Load(owners *partdir.Owners, files vfs.FS, p Purpose) (l Loaded) {
	offsets, rule, err := r.loadOffsets(files, p)
	if !r.sums {
		l.offsets, offsets = offsets.Bytes(), index.Offsets{} // without a CRC they tell nothing of times
	}
	if l.Err = err; rule != "" {
		l.broken(&r.place, partdir.Index, 0, rule)
	}
	if l.Err == nil {
		if l.sums, rule, l.Err = r.readSums(files); rule != "" {
			l.broken(&r.place, partdir.Sums, 0, rule)
		}
	}
	if l.Err == nil && p == ForSearch {
		if l.times, rule, l.TimesErr = r.loadTimes(files, offsets, l.sums); rule != "" {
			l.broken(&r.place, partdir.Times, 0, rule)
		}
	}
	if l.Err == nil {
		if l.Aborts, rule, l.Err = r.Aborts(files); rule != "" {
			l.broken(&r.place, partdir.Aborts, 0, rule)
		}
	}
	if errors.Is(l.Err, errAbortsLost) { // that is for those to hear who ask for them; and no file may say otherwise
		l.Err, r.whole = nil, false
	}
	if l.Err == nil && (len(l.Broken) > 0 || r.Rebuilds()) {
		l.Err = r.rebuild(owners, files, p, &l)
	}
	return l
}

// Rebuilds says that Load is known to read the whole log.
func (r *Reader) Rebuilds() bool { return !r.sums && r.whole }

func (l *Loaded) broken(place *partdir.Segment, ending string, pos int64, rule string) {
	l.Broken = append(l.Broken, manifest.Corrupt(place.File(ending), pos, rule))
}

// read is a file's part that is known; rule says why there is none.
func (r *Reader) read(files vfs.FS, ending string, want int64) (b []byte, rule string, err error) {
	if want == 0 {
		return nil, "", nil
	}
	b, err = files.ReadFile(r.place.File(ending))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, "missing", nil
	case err != nil:
		return nil, "", fmt.Errorf("segment: %w", err)
	case int64(len(b)) < want:
		return nil, "length", nil
	}
	return b[:want], "", nil
}

// stream is read for an index that is not kept. take is given chunks before their CRC is known, and says whether they
// are in order.
func (r *Reader) stream(files vfs.FS, ending string, size int64, sum uint32, take func([]byte) bool) (string, error) {
	if size == 0 {
		return "", nil
	}
	in, err := files.Open(r.place.File(ending), vfs.ReadOnly, false)
	if errors.Is(err, fs.ErrNotExist) {
		return "missing", nil
	} else if err != nil {
		return "", fmt.Errorf("segment: %w", err)
	}
	defer in.Close()
	chunk, got := make([]byte, min(size, chunkBytes)), uint32(0)
	for at := int64(0); at < size; at += chunkBytes {
		chunk = chunk[:min(size-at, chunkBytes)]
		switch _, err := in.ReadAt(chunk, at); {
		case errors.Is(err, io.EOF):
			return "length", nil
		case err != nil:
			return "", fmt.Errorf("segment: %w", err)
		case !take(chunk):
			return "order", nil
		}
		got = checksum.Sum(got, chunk)
	}
	if r.sums && got != sum {
		return "crc", nil
	}
	return "", nil
}

// loadOffsets is .index if it is of use. Else it is only checked, to be mended for Kafka's tools; for that a lookup
// waits no longer than a chunk takes, and nobody fails if it cannot be read.
func (r *Reader) loadOffsets(files vfs.FS, p Purpose) (x index.Offsets, rule string, err error) {
	if !r.sums || p == ForSearch && r.filed.offsets > sparseTimes*r.filed.times {
		return r.readOffsets(files)
	}
	if size := r.filed.offsets * index.OffsetEntrySize; p == ForConsumer || size <= chunkBytes {
		rule, _ = r.stream(files, partdir.Index, size, r.filed.offsetSum, func([]byte) bool { return true })
	}
	return x, rule, nil
}

func (r *Reader) readOffsets(files vfs.FS) (x index.Offsets, rule string, err error) {
	b, rule, err := r.read(files, partdir.Index, r.filed.offsets*index.OffsetEntrySize)
	if rule != "" || err != nil {
		return x, rule, err
	}
	if r.sums && checksum.Sum(0, b) != r.filed.offsetSum {
		return x, "crc", nil
	}
	if x, err = index.ParseOffsets(r.log.Base, b, r.log.Size); err != nil {
		return x, "order", nil
	}
	return x, "", nil
}

func (r *Reader) readTimes(files vfs.FS) (x index.Times, rule string, err error) {
	x = index.NewTimes(r.log.Base)
	b, rule, err := r.read(files, partdir.Times, r.filed.times*index.TimeEntrySize)
	if rule != "" || err != nil {
		return x, rule, err
	}
	if r.sums && checksum.Sum(0, b) != r.filed.timeSum {
		return x, "crc", nil
	}
	if x, err = index.ParseTimes(r.log.Base, b, r.log.End); err != nil {
		return x, "order", nil
	}
	return x, "", nil
}

func (r *Reader) readSums(files vfs.FS) (t checksum.Table, rule string, err error) {
	if r.filed.entries == 0 {
		return t, "", nil
	}
	b, rule, err := r.read(files, partdir.Sums, checksum.HeaderSize+r.filed.entries*checksum.EntrySize)
	if rule == "" && err == nil {
		t, rule = checksum.Parse(r.log.ID, b, r.filed.entries)
	}
	return t, rule, err
}

// Verifier knows the sums of the file, unless that is damaged or lost, and later ones.
func (r *Reader) Verifier(files vfs.FS, later ...checksum.Piece) (checksum.Verifier, error) {
	sums, _, err := r.readSums(files)
	return checksum.NewVerifier(r.log.ID, sums, later...), err
}

// rebuild walks the log, and makes anew what stands beside it. Batches without sums are believed if their CRC is right
// and their offsets grow.
func (r *Reader) rebuild(owners *partdir.Owners, files vfs.FS, p Purpose, l *Loaded) error {
	name := r.place.File(partdir.Log)
	in, err := files.Open(name, vfs.ReadOnly, false)
	if err != nil {
		return fmt.Errorf("segment: open %s: %w", name, err)
	}
	defer in.Close()
	f, old := New(r.log.ID), checksum.NewVerifier(r.log.ID, l.sums)
	f.aborts = l.Aborts.list
	all := walk.Joined{File: in, Border: r.log.Written, Part: r.log.Rest}
	valid, err := walk.Log(&all, name, r.log.Base, all.Size(), func(v batch.View, pos int64) error {
		switch {
		case v.NextOffset() > r.log.End:
			return manifest.Corrupt(name, pos, "offset")
		case !old.Batch(v, pos):
			return manifest.Corrupt(name, pos, "sum")
		}
		f.Append(v, pos, r.log.Interval)
		return nil
	})
	if bad, ok := errors.AsType[*manifest.CorruptError](err); ok {
		l.Broken = append(l.Broken, bad)
	} else if err != nil {
		return err
	} else if r.whole && valid < r.log.Written {
		l.broken(&r.place, partdir.Log, valid, "length")
	}
	if p == ForSearch && l.times == nil {
		b := r.timeBuilder(f.offsets, checksum.TableOf(r.log.ID, f.sums.Pieces()))
		b.add(&f.times)
		l.times, l.TimesErr = b.finish(), nil
	}
	if !r.whole || valid < r.log.Written {
		if l.sums.Len() == 0 { // else those of the file reach further
			l.offsets, l.sums = nil, checksum.TableOf(r.log.ID, f.sums.Pieces())
		}
		return nil
	}
	now := manifest.Segment{Size: r.log.Size, End: r.log.End}
	edits := f.Whole(r.log.ID, &now)
	l.offsets, l.sums = nil, checksum.TableOf(r.log.ID, f.sums.Pieces())
	err = owners.In(files, r.place.Dir, r.place.Topic, false, func() error {
		if r.log.Cut != nil && r.log.Cut.Load() { // who writes later opens the files under this lock
			return partdir.ErrReplaced
		}
		for _, e := range edits {
			if err := files.WriteFile(r.place.File(e.Ending), e.Data); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil { // else it is right in memory, and the next one who loads it tries again
		mended := Restore(r.log.ID, &now)
		l.mended, l.Aborts.covers = &mended, max(l.Aborts.covers, now.Aborts)
	}
	return nil
}
