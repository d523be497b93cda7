package removal

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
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
	// What has to wait is looked at again so often. Readers are waited for so long: Kafka's file.delete.delay.ms.
	lookAgain = 100 * time.Millisecond
	patience  = time.Minute
)

// Queue is what has to go.
type Queue struct {
	due     []target
	held    []target      // by readers, or for want of something (I5)
	again   clock.Instant // when those are due
	running bool          // a step is
	next    clock.Instant
}

// target is a file, or a directory with all that is in it.
type target struct {
	path  string
	until clock.Instant // readers are waited for; Never before one was met

	name func(vfs.FS) error // gives it that path, durably, if that has failed so far
}

func targets(paths []string) []target {
	all := make([]target, len(paths))
	for i, path := range paths {
		all[i] = target{path: path, until: clock.Never}
	}
	return all
}

// Left is what a job that deletes leaves to do.
type Left struct {
	due, held []target
	Err       error
}

// Add deletes files and directories later, whose names say already that they go.
func (q *Queue) Add(paths ...string) { q.due = append(q.due, targets(paths)...) }

// Take does so with what Segments or Partitions have left.
func (q *Queue) Take(now clock.Instant, l Left) {
	q.due = append(q.due, l.due...)
	q.hold(now, l.held)
}

func (q *Queue) hold(now clock.Instant, held []target) {
	if len(q.held) == 0 {
		q.again = now.Add(lookAgain)
	}
	q.held = append(q.held, held...)
}

// Empty says that nothing is left to delete.
func (q *Queue) Empty() bool { return len(q.due)+len(q.held) == 0 && !q.running }

// Budget is how much a job may delete that begins now.
func (q *Queue) Budget(now clock.Instant) Budget {
	if len(q.due) > 0 || q.running || now < q.next {
		return Budget{}
	}
	q.next = now.Add(pause)
	return Budget{MostBytes, mostFiles, now}
}

// Haste is who waits for the queue.
type Haste uint8

// Each includes those before.
const (
	Calm     Haste = iota
	ForSpace       // there is no pause between steps
	ForStop        // readers are not waited for
)

// Step is the next job when it is due, or nil.
func (q *Queue) Step(files vfs.FS, now clock.Instant, haste Haste) func() Left {
	if now < q.Next(now, haste) {
		return nil
	}
	q.running = true
	due, b := q.due, Budget{MostBytes, mostFiles, now}
	if haste == ForStop {
		b.now = clock.Never
	}
	if q.due = nil; b.now >= q.again {
		due, q.held = append(due, q.held...), nil
	}
	return func() Left { return some(files, due, b) }
}

// Stepped takes its answer.
func (q *Queue) Stepped(now clock.Instant, l Left) {
	q.running = false
	q.next = now.Add(pause)
	q.due = append(l.due, q.due...)
	q.hold(now, l.held)
}

// Next is when Step has something to do.
func (q *Queue) Next(now clock.Instant, haste Haste) clock.Instant {
	switch {
	case q.running || q.Empty():
		return clock.Never
	case len(q.due) == 0 && haste < ForStop:
		return max(q.again, q.next)
	case haste > Calm:
		return now
	}
	return q.next
}

// Segments gives the files of segments names that say that they go, and begins to delete them: a
// crash between leaves no half segment.
func Segments(files vfs.FS, owners *partdir.Owners, gone []partdir.Segment, b Budget) Left {
	paths, err := rename(files, owners, gone)
	if err != nil {
		return Left{due: targets(paths), Err: err}
	}
	return some(files, targets(paths), b)
}

// Directory is that of a dropped topic's partition.
type Directory struct {
	Path  string
	Topic string // its id
}

// Partitions gives directories names that say that they go, durably, and begins to delete them. One stays whose place a
// topic of the same name has taken.
func Partitions(files vfs.FS, owners *partdir.Owners, gone []Directory, b Budget) Left {
	var paths []string
	var later []target
	var failed error
	synced := map[string]error{} // by parent
	errs := make([]error, len(gone))
	for i, d := range gone {
		errs[i] = owners.MoveAway(files, d.Path, d.Topic, d.deleted())
	}
	for i, d := range gone {
		err, parent := errs[i], filepath.Dir(d.Path)
		if _, was := synced[parent]; err == nil && !was {
			synced[parent] = files.SyncDir(parent)
		}
		switch err = cmp.Or(err, synced[parent]); {
		case err == nil:
			paths = append(paths, d.deleted())
		case vfs.NoSpace(err):
			later = append(later, d.unnamed(owners))
		}
		failed = worse(failed, err)
	}
	l := some(files, targets(paths), b)
	l.held, l.Err = append(l.held, later...), worse(failed, l.Err)
	return l
}

func (d Directory) deleted() string { return partdir.DeletedPath(d.Path, d.Topic) }

// unnamed is the directory as a target that may still have its old name. However late that is taken, it is not another
// topic's: no id comes again.
func (d Directory) unnamed(owners *partdir.Owners) target {
	return target{d.deleted(), clock.Never, func(files vfs.FS) error {
		if err := owners.MoveAway(files, d.Path, d.Topic, d.deleted()); err != nil {
			return err
		}
		return files.SyncDir(filepath.Dir(d.Path))
	}}
}

// worse is the first of two errors, unless the second is of a sync: that must not go unseen.
func worse(first, second error) error {
	if vfs.OfSync(second) && !vfs.OfSync(first) {
		return second
	}
	return cmp.Or(first, second)
}

// Budget is what a step may still delete.
type Budget struct {
	bytes int64
	files int
	now   clock.Instant
}

// outcome is how far a step has come with a target.
type outcome uint8

const (
	removed    outcome = iota // unless there is an error
	unfinished                // the budget is used up
	stillRead                 // all that is left of it is
)

// some deletes from the front of the list until the budget is used up, and
// returns what is left, with the first error. What cannot be deleted is dropped, unless the reason passes (I5).
func some(files vfs.FS, due []target, b Budget) (l Left) {
	for ; len(due) > 0 && b.bytes > 0 && b.files > 0; due = due[1:] {
		t := &due[0]
		how, err := b.remove(files, t)
		if l.Err = worse(l.Err, err); how == unfinished {
			break
		}
		switch {
		case how == stillRead:
			t.until = min(t.until, b.now.Add(patience))
			l.held = append(l.held, *t)
		case vfs.NoSpace(err) && b.now != clock.Never:
			b.files--
			l.held = append(l.held, *t)
		}
	}
	l.due = due
	return l
}

// remove deletes a file or a directory, or what it may of it.
func (b *Budget) remove(files vfs.FS, t *target) (outcome, error) {
	if t.name != nil {
		if err := t.name(files); err != nil {
			return removed, err
		}
		t.name = nil
	}
	info, err := files.Stat(t.path)
	if err != nil {
		return removed, notMissing(err)
	}
	if !info.IsDir() {
		return b.removeFile(files, t, info.Size())
	}
	names, err := files.List(t.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return removed, err
	}
	read := false
	for _, name := range names {
		if b.bytes <= 0 || b.files <= 0 {
			return unfinished, nil
		}
		how, err := b.remove(files, &target{path: filepath.Join(t.path, name), until: t.until})
		if how == unfinished || err != nil {
			return how, err
		}
		read = read || how == stillRead
	}
	if b.files--; read {
		return stillRead, nil
	}
	return removed, files.RemoveAll(t.path)
}

// removeFile unlinks a file, or shortens it when it is larger than what may go.
func (b *Budget) removeFile(files vfs.FS, t *target, size int64) (outcome, error) {
	if size <= b.bytes {
		b.bytes, b.files = b.bytes-size, b.files-1
		return removed, notMissing(files.Remove(t.path))
	}
	if b.now < t.until && files.HasPages(t.path) { // I3; it takes no budget, or many such would keep it from others
		return stillRead, nil
	}
	keep := size - b.bytes
	keep += -keep & (vfs.PageWindow - 1) // I4
	if b.bytes = 0; keep < size {
		if err := vfs.Resize(files, t.path, vfs.ReadWrite, keep); err != nil {
			return removed, notMissing(err)
		}
	}
	return unfinished, nil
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
func rename(files vfs.FS, owners *partdir.Owners, gone []partdir.Segment) (paths []string, failed error) {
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
					if vfs.NoSpace(err) { // for the longer name, and this is what makes room
						err = files.Remove(name)
					}
					failed = cmp.Or(failed, notMissing(err))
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
		if vfs.OfSync(err) {
			return paths, err
		}
		failed = cmp.Or(failed, notMissing(err)) // others do not depend on it
	}
	return paths, failed
}
