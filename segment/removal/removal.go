package removal

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/segment/partdir"
)

const (
	// MostBytes and mostFiles bound one step.
	MostBytes = 32 << 20
	mostFiles = 256
	// pause is between two steps.
	pause = 20 * time.Millisecond
)

// Queue is what has to go.
type Queue struct {
	paths   []string // files, and directories with all that is in them
	running bool     // a step is
	next    clock.Instant
}

// Left is what a job that deletes leaves to do.
type Left struct {
	Paths []string
	Err   error
}

// Add deletes files and directories later, whose names say already that they go.
func (q *Queue) Add(paths ...string) { q.paths = append(q.paths, paths...) }

// Empty says that nothing is left to delete.
func (q *Queue) Empty() bool { return len(q.paths) == 0 && !q.running }

// Budget is how much a job may delete that begins now.
func (q *Queue) Budget(now clock.Instant) Budget {
	if !q.Empty() || now < q.next {
		return Budget{}
	}
	q.next = now.Add(pause)
	return Budget{MostBytes, mostFiles}
}

// Step is the next job when it is due, or nil. With hurry there is no pause: somebody waits for it.
func (q *Queue) Step(files vfs.FS, now clock.Instant, hurry bool) func() Left {
	if q.running || len(q.paths) == 0 || now < q.next && !hurry {
		return nil
	}
	q.running = true
	paths := q.paths
	q.paths = nil
	return func() Left { return some(files, paths, Budget{MostBytes, mostFiles}) }
}

// Stepped takes its answer.
func (q *Queue) Stepped(now clock.Instant, l Left) {
	q.running = false
	q.next = now.Add(pause)
	q.paths = append(l.Paths, q.paths...)
}

// Next is when Step has something to do.
func (q *Queue) Next(now clock.Instant, hurry bool) clock.Instant {
	switch {
	case len(q.paths) == 0 || q.running:
		return clock.Never
	case hurry:
		return now
	}
	return q.next
}

// Segments gives the files of segments names that say that they go, and begins to delete them: a
// crash between leaves no half segment.
func Segments(files vfs.FS, owners *partdir.Owners, gone []partdir.Segment, b Budget) Left {
	paths, err := rename(files, owners, gone)
	if err != nil {
		return Left{paths, err}
	}
	return some(files, paths, b)
}

// Directory is that of a dropped topic's partition.
type Directory struct {
	Path  string
	Topic string // its id
}

// Partitions gives directories names that say that they go, durably, and begins to delete them. One stays whose place a
// topic of the same name has taken.
func Partitions(files vfs.FS, owners *partdir.Owners, gone []Directory, b Budget) Left {
	var paths, parents []string
	var failed error
	for _, d := range gone {
		path := partdir.DeletedPath(d.Path, d.Topic)
		if err := owners.MoveAway(files, d.Path, d.Topic, path); err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		paths, parents = append(paths, path), append(parents, filepath.Dir(path))
	}
	slices.Sort(parents)
	for _, dir := range slices.Compact(parents) {
		if err := files.SyncDir(dir); err != nil {
			failed = cmp.Or(failed, err)
			paths = slices.DeleteFunc(paths, func(path string) bool { return filepath.Dir(path) == dir })
		}
	}
	l := some(files, paths, b)
	l.Err = cmp.Or(failed, l.Err)
	return l
}

// Budget is what a step may still delete.
type Budget struct {
	bytes int64
	files int
}

// some deletes from the front of the list until the budget is used up, and
// returns what is left. What cannot be deleted is dropped, with the first error.
func some(files vfs.FS, paths []string, b Budget) (l Left) {
	for len(paths) > 0 && b.bytes > 0 && b.files > 0 {
		over, one := b.remove(files, paths[0])
		if l.Err == nil {
			l.Err = one
		}
		if !over && one == nil {
			break
		}
		paths = paths[1:]
	}
	l.Paths = paths
	return l
}

// remove deletes a file or a directory, or what it may of it.
func (b *Budget) remove(files vfs.FS, path string) (over bool, err error) {
	info, err := files.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return true, err
	}
	if !info.IsDir() {
		return b.removeFile(files, path, info.Size())
	}
	names, err := files.List(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return true, err
	}
	for _, name := range names {
		if b.bytes <= 0 || b.files <= 0 {
			return false, nil
		}
		if over, err := b.remove(files, filepath.Join(path, name)); !over || err != nil {
			return over, err
		}
	}
	b.files--
	return true, files.RemoveAll(path)
}

// removeFile unlinks a file, or shortens it when it is larger than what may go.
func (b *Budget) removeFile(files vfs.FS, path string, size int64) (over bool, err error) {
	b.files--
	if size <= b.bytes {
		b.bytes -= size
		return true, notMissing(files.Remove(path))
	}
	if err := vfs.Resize(files, path, vfs.ReadWrite, size-b.bytes); err != nil {
		return true, notMissing(err)
	}
	b.bytes = 0
	return false, nil
}

func notMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// rename gives the files of segments names that say that they go. Where they will
// be shortened the names are made durable first: a power loss must not show a part
// of a segment under its old name.
func rename(files vfs.FS, owners *partdir.Owners, gone []partdir.Segment) (paths []string, err error) {
	for _, g := range gone {
		large := false
		err := owners.In(files, g.Dir, g.Topic, false, func() error {
			for _, ending := range partdir.Endings {
				name := g.File(ending)
				info, err := files.Stat(name)
				if err != nil {
					continue // an index that never was
				}
				if err := files.Rename(name, name+partdir.Deleted); err != nil {
					continue
				}
				large = large || info.Size() > MostBytes
				paths = append(paths, name+partdir.Deleted)
			}
			if large {
				return files.SyncDir(g.Dir)
			}
			return nil
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return paths, err
		}
	}
	return paths, nil
}
