package journal

import (
	"errors"
	"fmt"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/internal/vfs"
)

// file is one file of the journal: prewritten once, then only overwritten (I2).
type file struct {
	name   string
	number uint64
	f      vfs.File
	out    int64    // up to here the kernel was told to write
	soft   vfs.File // the same by way of the page cache, see fd; nil where commits are durable
	size   int64
	pos    int64  // where the next commit goes
	last   uint64 // sequence of the last commit in it
	begun  clock.Instant
	ages   []age // of its blocks
}

func (f *file) left() int64 { return f.size - f.pos }

// outEach is after how many bytes of such commits the kernel is told to write them: else it would
// do so all at once, when a checkpoint wants them on the disk, and hold new ones up.
const outEach = 4 << 20

// fd is where a commit is written to. One with large batches that need not be durable goes past the
// page cache: without that copy it costs less. The others take no trip to the disk.
func (f *file) fd(large bool) int32 {
	if f.soft != nil && !large {
		return f.soft.Fd()
	}
	return f.f.Fd()
}

// open opens the file in all ways in which it is used.
func (f *file) open(o *Options, mode vfs.Mode) (err error) {
	if f.f, err = o.FS.Open(f.name, mode, true); err != nil || o.Durability == Fsync {
		return err
	}
	if f.soft, err = o.FS.Open(f.name, mode, false); err != nil {
		_ = f.close()
	}
	return err
}

func (f *file) close() (err error) {
	if f.soft != nil {
		err = f.soft.Close()
	}
	err = errors.Join(err, f.f.Close())
	f.f, f.soft = nil, nil
	return err
}

// make does a step: n bytes at at, and after the last one all else that a file needs.
func (f *file) make(o *Options, at, n int64) Made {
	if err := f.prewrite(o, at, n); err != nil {
		return Made{err: err}
	}
	if at+n < f.size {
		return Made{file: f, written: at + n}
	}
	if err := f.finish(o); err != nil {
		return Made{err: err}
	}
	if void, err := o.List(f.number); err != nil {
		_ = f.close()
		if void {
			_ = o.FS.Remove(f.name)
		}
		return Made{err: err, listed: !void}
	}
	return Made{file: f, whole: true, listed: true}
}

// prewrite creates the file if it is not there yet and writes n zero bytes at at, so that
// its blocks are allocated and later writes change no metadata. It blocks.
func (f *file) prewrite(o *Options, at, n int64) error {
	if f.f == nil {
		if err := f.open(o, vfs.Create); err != nil {
			return fmt.Errorf("segment: create %s: %w", f.name, err)
		}
		if err := f.f.Preallocate(0, f.size); err != nil && vfs.NoSpace(err) {
			return f.broken(o.FS, err)
		}
	}
	mem := arena.Zeros()
	for end := at + n; at < end; at += int64(len(mem)) {
		if _, err := f.f.WriteAt(mem[:min(int64(len(mem)), end-at)], at); err != nil {
			return f.broken(o.FS, err)
		}
	}
	if err := f.f.Sync(); err != nil { // a flush of little is short
		return f.broken(o.FS, err)
	}
	return nil
}

// finish writes the header: a file without one is removed by the next start.
func (f *file) finish(o *Options) error {
	mem, done := arena.Alone(fileHeaderSize)
	defer done()
	putFileHeader(mem, o.Directory, f.number, f.size, o.ID.OpenEpoch())
	if _, err := f.f.WriteAt(mem, 0); err != nil {
		return f.broken(o.FS, err)
	}
	if err := f.f.Sync(); err != nil {
		return f.broken(o.FS, err)
	}
	if mutant.SkipDirSync {
		return nil
	}
	if err := o.FS.SyncDir(o.Dir); err != nil {
		_ = f.close()
		return fmt.Errorf("segment: sync %s: %w", o.Dir, err)
	}
	return nil
}

// broken gives a file up that could not be made.
func (f *file) broken(fs vfs.FS, err error) error {
	_ = f.abandon(fs)
	return fmt.Errorf("segment: prewrite %s: %w", f.name, err)
}

// abandon removes a file that is not whole.
func (f *file) abandon(fs vfs.FS) error {
	if f.f == nil {
		return nil
	}
	err := f.close()
	if e := fs.Remove(f.name); err == nil {
		err = e
	}
	return err
}

// Adopt takes over a file of an earlier opening. One that is needed stays as it is until Release.
func (j *Journal) Adopt(sc *File) error {
	f := &file{name: sc.Name, number: sc.Number, size: sc.Size, ages: make([]age, sc.Size/block)}
	f.setAge(fileHeaderSize, f.size-fileHeaderSize, j.aged)
	if err := f.open(&j.o, vfs.ReadWrite); err != nil {
		return fmt.Errorf("segment: open %s: %w", sc.Name, err)
	}
	switch {
	case sc.Needed:
		j.old = append(j.old, f)
	case j.total+f.size > j.o.Max && j.total > 0:
		if err := f.close(); err != nil {
			return fmt.Errorf("segment: close %s: %w", f.name, err)
		}
		if err := j.o.FS.Remove(f.name); err != nil {
			return fmt.Errorf("segment: remove %s: %w", f.name, err)
		}
	default:
		j.total += f.size
		j.addFree(f)
	}
	return nil
}

// MakeFirst sees that there is a file to begin with. It blocks.
func (j *Journal) MakeFirst(size int64) error {
	if len(j.free) > 0 {
		return nil
	}
	f := j.newFile(size)
	if err := f.prewrite(&j.o, 0, size); err != nil {
		return err
	}
	if err := f.finish(&j.o); err != nil {
		return err
	}
	j.numbered++
	j.total += size
	j.addFree(f)
	return nil
}

// MakeFile makes the first file of a journal that nobody has opened yet. It blocks.
func MakeFile(o Options, size int64) error {
	j := Journal{o: o}
	if err := j.MakeFirst(size); err != nil {
		return err
	}
	return j.free[0].close()
}

// Files are the numbers of all files, at a start.
func (j *Journal) Files() (numbers []uint64) {
	for _, f := range j.all() {
		numbers = append(numbers, f.number)
	}
	return numbers
}

// Free is a file that is not yet used, at a start: all behind its header may be written to.
func (j *Journal) Free() vfs.File { return j.free[0].f }

// SyncAfter has all commits made durable in two steps.
func (j *Journal) SyncAfter(always bool) { j.sync.always = always }

// Old says that there are files of earlier openings.
func (j *Journal) Old() bool { return len(j.old) > 0 }

// Release takes over the files of earlier openings: nobody needs them any more (I3). Those that
// are beyond Max are given to remove, closed.
func (j *Journal) Release(remove func(close func() error, name string, number uint64)) {
	for _, f := range j.old {
		if j.total+f.size > j.o.Max && len(j.free) > 0 {
			remove(f.close, f.name, f.number)
			continue
		}
		j.total += f.size
		j.addFree(f)
	}
	j.old = nil
}
