package recovery

import (
	"fmt"
	"path/filepath"
	"slices"
	"syscall"

	"millrace/internal/mutant"
	"millrace/internal/parallel"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/relocate"
)

// dirEntry is one directory under log/.
type dirEntry struct {
	root      string // data directory
	name      string
	topic     string
	partition int32
	id        protocol.TopicID
	hasID     bool
	strange   error // its metadata cannot be read
}

// CheckDirs moves away what is not in the image, and checks that what should be
// there is.
func (d *Directory) CheckDirs() error {
	d.Faults = map[string]error{}
	all, err := d.listDirs()
	if err != nil {
		return err
	}
	byName := make(map[string]*Topic, len(d.o.Topics))
	for i := range d.o.Topics {
		byName[d.o.Topics[i].Name] = &d.o.Topics[i]
	}
	err = parallel.Do(len(all), d.o.Workers(8), func(i int) error {
		e := &all[i]
		if e.topic, e.partition, _ = partdir.ParseName(e.name); e.topic == "" || d.isKnown(e, byName) {
			return nil
		}
		var err error
		e.id, e.hasID, err = partdir.ReadID(d.o.FS, e.path())
		if e.strange = err; err != nil && !manifest.Damaged(err) {
			return err
		}
		return nil
	})
	if err != nil {
		return err
	}
	d.Places = make(map[string]string, len(all))
	kept := make(map[string]*dirEntry, len(all))
	count := make(map[string]int, len(all))
	for i := range all {
		count[all[i].name]++
	}
	for i := range all {
		e := &all[i]
		stays, err := d.checkDir(e, byName, count[e.name] == 1)
		if err != nil {
			return err
		}
		if !stays {
			continue
		}
		if have := kept[e.name]; have != nil {
			if t := byName[e.topic]; d.counts(have, t) && d.counts(e, t) {
				d.Faults[e.name] = fmt.Errorf("segment: %s: a partition of that name is in %s, too: %w", e.path(),
					have.root, syscall.EEXIST)
				continue
			}
			if !d.counts(e, byName[e.topic]) {
				have, e = e, have
			}
			d.removeDir(have.path(), have.name)
		}
		kept[e.name], d.Places[e.name] = e, e.root
	}
	return nil
}

// counts is false for one of two directories of a name that was torn before anything relied on it.
func (d *Directory) counts(e *dirEntry, t *Topic) bool {
	if e.hasID || !d.relies(e, t) {
		return e.hasID
	}
	names, err := d.o.FS.List(e.path())
	for _, name := range names {
		if partdir.OfSegment(name) {
			return true
		}
	}
	return err != nil
}

// listDirs has no copies between data directories: those have taken their place, or are to be deleted.
func (d *Directory) listDirs() (all []dirEntry, err error) {
	for _, root := range d.o.Dirs {
		names, err := d.o.FS.List(partdir.Root(root))
		if err != nil {
			return nil, fmt.Errorf("segment: list %s: %w", partdir.Root(root), err)
		}
		for _, name := range names {
			listed := false // is the name that the copy takes
			now, err := relocate.Recover(d.o.FS, d.o.Dirs, root, name, d.nameOf, func(name string) error {
				e := &dirEntry{root: root, name: name}
				listed = true
				return d.quarantine(e.path(), e)
			})
			if err != nil {
				if err = d.copyStays(root, name, err); err != nil {
					return nil, err
				}
			} else if !listed {
				all = append(all, dirEntry{root: root, name: now})
			}
		}
	}
	return all, nil
}

// copyStays notes a copy that could not be put in its place or out of the way. A whole one stops its partition: it may
// be the only one.
func (d *Directory) copyStays(root, name string, err error) error {
	if err = fmt.Errorf("segment: a copy of a partition in %s: %w", root, err); !manifest.Damaged(err) {
		return err
	}
	if tp, whole := relocate.Ready(name); whole {
		d.Faults[d.nameOf(tp)] = err
	}
	d.Notes = append(d.Notes, err.Error())
	return nil
}

func (d *Directory) nameOf(tp protocol.TopicPartition) string {
	for _, t := range d.o.Topics {
		if t.ID == tp.Topic {
			return partdir.Name(t.Name, tp.Partition)
		}
	}
	return ""
}

func (e *dirEntry) path() string { return filepath.Join(partdir.Root(e.root), e.name) }

// isKnown says that a checkpoint relies on a file in the directory: then it was this topic's,
// and no other of the image can have taken it over. The metadata need not be read, unless
// a deleted topic's may have come back in another data directory.
func (d *Directory) isKnown(e *dirEntry, byName map[string]*Topic) bool {
	t := byName[e.topic]
	if t == nil || len(d.o.Dirs) > 1 || !d.relies(e, t) {
		return false
	}
	e.id, e.hasID = t.ID, true
	return true
}

// relies says whether a checkpoint relies on files in the directory.
func (d *Directory) relies(e *dirEntry, t *Topic) bool {
	if e.partition >= t.Partitions {
		return false
	}
	r := d.Records[protocol.TopicPartition{Topic: t.ID, Partition: e.partition}]
	return r != nil && slices.ContainsFunc(r.Segments, func(g manifest.Segment) bool { return g.OnDisk })
}

// checkDir says whether a directory stays as a partition's of the image. alone: no other has
// its name.
func (d *Directory) checkDir(e *dirEntry, byName map[string]*Topic, alone bool) (bool, error) {
	path := e.path()
	if partdir.IsDeleted(e.name) {
		d.removeDir(path, e.name)
		return false, nil
	}
	t := byName[e.topic]
	in := t != nil && e.partition < t.Partitions
	relies := in && d.relies(e, t)
	switch {
	case e.name == "lost+found":
		return false, nil // of a file system that begins here
	case in && e.hasID && (e.id == t.ID || mutant.ByName):
		return true, nil
	case in && !e.hasID && e.strange == nil:
		return true, nil // torn before anything relied on it: written anew with the next segment
	case e.hasID && d.o.Deleted[e.id]:
		gone := partdir.DeletedPath(path, e.id.String())
		_ = d.o.FS.RemoveAll(gone)
		err := d.o.FS.Rename(path, gone)
		if err == nil {
			d.removeDir(gone, e.name)
			return false, nil
		}
		if vfs.NoSpace(err) && partdir.Clear(d.o.FS, path) == nil && d.o.FS.RemoveAll(path) == nil {
			d.Removed = append(d.Removed, e.name)
			return false, nil
		}
		return false, d.stays(e, err)
	case alone && relies:
		return true, nil // its metadata is damaged
	}
	return false, d.quarantine(path, e)
}

// removeDir leaves the work to a helper after the start.
func (d *Directory) removeDir(path, name string) {
	d.Doomed = append(d.Doomed, path)
	d.Removed = append(d.Removed, name)
}

// stays notes what could not be moved out of the way. It stops only the partition of its name.
func (d *Directory) stays(e *dirEntry, err error) error {
	if !manifest.Damaged(err) {
		return fmt.Errorf("segment: move %s: %w", e.path(), err)
	}
	d.Notes = append(d.Notes, fmt.Sprintf(
		"%s is of no partition, and cannot be moved to quarantine: %v", e.path(), err))
	d.Faults[e.name] = err
	return nil
}

// quarantine moves away what is of no partition that there is.
func (d *Directory) quarantine(path string, e *dirEntry) error {
	dir := filepath.Join(e.root, "quarantine")
	if err := d.o.FS.MkdirAll(dir); err != nil {
		return d.stays(e, err)
	}
	to := ""
	for n := 0; ; n++ { // a start that failed may have moved one of this name
		ending := fmt.Sprintf(".%d", d.OpenEpoch())
		if n > 0 {
			ending = fmt.Sprintf(".%d.%d", d.OpenEpoch(), n)
		}
		to = filepath.Join(dir, partdir.Derived(e.name, ending))
		if _, err := d.o.FS.Stat(to); err != nil {
			break
		}
	}
	if err := d.o.FS.Rename(path, to); err != nil {
		return d.stays(e, err)
	}
	if err := d.o.FS.SyncDir(dir); err != nil {
		return fmt.Errorf("segment: sync %s: %w", dir, err)
	}
	if err := d.o.FS.SyncDir(partdir.Root(e.root)); err != nil {
		return fmt.Errorf("segment: sync %s: %w", partdir.Root(e.root), err)
	}
	d.Quarantined = append(d.Quarantined, to)
	return nil
}
