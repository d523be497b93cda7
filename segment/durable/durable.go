package durable

import (
	"errors"
	"fmt"
	"sync/atomic"

	"millrace/internal/mutant"
	"millrace/internal/parallel"
	"millrace/internal/vfs"
	"millrace/segment/partdir"
)

// manySyncs is from how many files on one syncfs is cheaper than syncing each.
const manySyncs = 64

// Task is what one job does.
type Task struct {
	Files    vfs.FS
	Owners   *partdir.Owners
	Roots    []string // data directories with partitions
	Journals string   // their directory, perhaps on another disk, when writes there are not durable by themselves
	Workers  int      // that may write at the same time
	Many     bool     // one syncfs, instead of syncing each file

	Ends    []Change // of active segments
	Cuts    []Cut
	Indexes []Change
	Dirs    []string // of new files that others made
}

// Change is one of a segment's files.
type Change struct {
	partdir.Segment
	Create bool // there may be no directory yet, and no log
	New    bool // some file may be new
	Edits  []Edit

	NoAborts bool // nothing counts of a .txnindex that may be there
}

// Cut is the .log of a segment, to be synced, and cut to size before.
type Cut struct {
	partdir.Segment
	Size int64 // −1: as it is
}

// Edit changes one file: bytes at a place, then a cut to size.
type Edit struct {
	Ending string
	Data   []byte
	At     int64
	Size   int64 // afterwards, −1: as it is
}

// Run does it all.
func (t *Task) Run() error {
	t.Many = t.Many || len(t.Cuts)+len(t.Dirs)+len(t.Indexes)+len(t.Ends) > manySyncs
	if t.Journals != "" {
		if err := t.Files.SyncFS(t.Journals); err != nil {
			return fmt.Errorf("segment: syncfs: %w", err)
		}
	}
	dirs := t.Dirs
	for _, changes := range [][]Change{t.Ends, t.Indexes} {
		for i := range changes {
			if changes[i].New {
				dirs = append(dirs, changes[i].Dir)
			}
		}
	}
	err := t.each(len(t.Ends), func(i int) error { return t.change(&t.Ends[i]) })
	if err == nil {
		err = t.each(len(t.Cuts), func(i int) error { return t.cut(&t.Cuts[i]) })
	}
	if err == nil {
		err = t.each(len(t.Indexes), func(i int) error { return t.change(&t.Indexes[i]) })
	}
	if err != nil {
		return err
	}
	if !t.Many || mutant.CheckpointFirst {
		return t.syncDirs(dirs)
	}
	for _, root := range t.Roots {
		if err := t.Files.SyncFS(partdir.Root(root)); err != nil {
			return fmt.Errorf("segment: syncfs: %w", err)
		}
	}
	return nil
}

// each is parallel.Do, but no other error hides that of a sync: it is told only once.
func (t *Task) each(n int, do func(i int) error) error {
	var final atomic.Pointer[error]
	err := parallel.Do(n, t.Workers, func(i int) error {
		err := do(i)
		if vfs.OfSync(err) {
			final.Store(&err)
		}
		return err
	})
	if e := final.Load(); e != nil {
		return *e
	}
	return err
}

// syncDirs makes the names of new files durable, whosever the directories are by now.
func (t *Task) syncDirs(dirs []string) error {
	last := ""
	for _, dir := range dirs {
		if dir == last {
			continue
		}
		last = dir
		if err := partdir.OfFiles(dir, t.Owners.Sync(t.Files, dir)); err != nil {
			return err
		}
	}
	if len(dirs) == 0 {
		return nil
	}
	for _, root := range t.Roots {
		if err := t.Files.SyncDir(partdir.Root(root)); err != nil {
			return fmt.Errorf("segment: sync %s: %w", partdir.Root(root), err)
		}
	}
	return nil
}

func (t *Task) cut(c *Cut) error {
	if t.Many && c.Size < 0 {
		return nil
	}
	return t.change(&Change{Segment: c.Segment, Edits: []Edit{{Ending: partdir.Log, Size: c.Size}}})
}

// change opens the files while nobody moves their directory, and then edits them.
func (t *Task) change(c *Change) error {
	files := make([]vfs.File, 0, 3)
	open := func() error {
		if c.NoAborts {
			if err := partdir.RemoveAborts(t.Files, c.Dir, c.Base); err != nil {
				return err
			}
		}
		for i := range c.Edits {
			mode := vfs.Create
			if c.Edits[i].Ending == partdir.Log && !c.Create {
				mode = vfs.ReadWrite
			}
			name := c.File(c.Edits[i].Ending)
			f, err := t.Files.Open(name, mode, false)
			if err != nil {
				return fmt.Errorf("segment: open %s: %w", name, err)
			}
			files = append(files, f)
		}
		return nil
	}
	err := t.Owners.In(t.Files, c.Dir, c.Topic, c.Create, open)
	if errors.Is(err, partdir.ErrReplaced) && !c.Create {
		return nil // there is nothing left to change
	}
	for i, f := range files {
		if err == nil {
			err = c.Edits[i].do(f, !t.Many)
		}
		if e := f.Close(); err == nil {
			err = e
		}
	}
	return partdir.OfFiles(c.Dir, err)
}

func (e *Edit) do(f vfs.File, sync bool) error {
	if len(e.Data) > 0 {
		if _, err := f.WriteAt(e.Data, e.At); err != nil {
			return fmt.Errorf("segment: write %s: %w", f.Name(), err)
		}
	}
	if e.Size >= 0 {
		if size, err := f.Size(); err == nil && size == e.Size {
			// Nothing to cut, which is worth its own look: a cut is a transaction of the file system.
		} else if err := f.Truncate(e.Size); err != nil {
			return fmt.Errorf("segment: cut %s: %w", f.Name(), err)
		}
	}
	if sync && !mutant.CheckpointFirst {
		if err := f.Sync(); err != nil {
			return fmt.Errorf("segment: sync %s: %w", f.Name(), err)
		}
	}
	return nil
}
