package swap

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/beside"
	"millrace/segment/checksum"
	"millrace/segment/compact"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
)

// ErrOutput marks errors of what a round writes: the medium is not to be trusted.
var ErrOutput = errors.New("cleaned segment")

// Place is where a log's files are, and who has a say in them.
type Place struct {
	Files    vfs.FS
	Owners   *partdir.Owners
	Manifest *manifest.Store
	Dir      string
	Log      protocol.TopicPartition
}

// in runs f while nobody moves the directory.
func (p *Place) in(f func() error) error { return p.Owners.In(p.Files, p.Dir, p.Log.Topic, false, f) }

// Open opens a source for reading.
func (p *Place) Open(src compact.Source, side beside.Reader) (compact.File, checksum.Verifier, error) {
	sums, err := side.Verifier(p.Files)
	if err != nil {
		return nil, sums, err
	}
	var file vfs.File
	err = p.in(func() (err error) {
		file, err = p.Files.Open(partdir.File(p.Dir, src.Base, partdir.Log), vfs.ReadOnly, false)
		return err
	})
	return file, sums, err
}

// Commit makes the names of a group's files durable, and then says in the manifest that they
// are the log's (the commit point of the swap). If there was no room to say so, the files go.
func (p *Place) Commit(w *Swap, edits ...manifest.Edit) error {
	void, err := true, p.in(func() error { return p.Files.SyncDir(p.Dir) })
	if err == nil {
		void, err = p.Manifest.Commit(edits...)
	}
	if err == nil {
		return nil
	}
	if w != nil && vfs.NoSpace(err) && void {
		_ = p.Discard(w.Segment.Base, w.Generation)
	}
	return fmt.Errorf("%w %s: %w", ErrOutput, p.Dir, err)
}

// Put gives the new segment's files their names, and takes those of the old ones away.
// It returns the files that may be removed now. Run again after a failure it goes on.
func (p *Place) Put(base int64, gen uint64, old []int64) (gone []string, err error) {
	err = p.in(func() error {
		if err := partdir.RemoveAborts(p.Files, p.Dir, base); err != nil {
			return err
		}
		for _, ending := range partdir.Endings {
			from := filepath.Join(p.Dir, Name(base, ending, gen))
			to := partdir.File(p.Dir, base, ending)
			if _, err := p.Files.Stat(from); errors.Is(err, fs.ErrNotExist) {
				continue // it has its name already
			}
			aside := fmt.Sprintf("%s.%d%s", to, gen, partdir.Deleted)
			err := p.Files.Rename(to, aside)
			if err == nil {
				gone = append(gone, aside)
			} else if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			if err := p.Files.Rename(from, to); err != nil {
				return err
			}
		}
		if err := p.Files.SyncDir(p.Dir); err != nil {
			return err
		}
		for _, b := range old {
			for _, ending := range partdir.Endings {
				name := partdir.File(p.Dir, b, ending)
				if err := p.Files.Rename(name, name+partdir.Deleted); err == nil {
					gone = append(gone, name+partdir.Deleted)
				}
			}
		}
		if len(old) == 0 {
			return nil
		}
		return p.Files.SyncDir(p.Dir) // a start after a clean stop looks for none of them
	})
	return gone, err
}

// Finish does what a crash left of swaps in a directory with those names: files of a segment that
// the log has get their place, all others go. It returns the names that are there then. Those are not
// durable before the caller has synced the directory, also where it was a killed process that gave them.
func Finish(files vfs.FS, dir string, names []string, has func(base int64, gen uint64) bool) ([]string, error) {
	kept := names[:0:0]
	for _, n := range names {
		base, ending, gen, ok := ParseName(n)
		if !ok {
			kept = append(kept, n)
			continue
		}
		from := filepath.Join(dir, n)
		if !has(base, gen) {
			if err := files.Remove(from); err != nil {
				return nil, fmt.Errorf("segment: remove %s: %w", from, err)
			}
			continue
		}
		if err := partdir.RemoveAborts(files, dir, base); err != nil {
			return nil, err
		}
		to := partdir.File(dir, base, ending)
		if err := files.Rename(from, to); err != nil {
			return nil, fmt.Errorf("segment: rename %s: %w", from, err)
		}
		kept = append(kept, filepath.Base(to))
	}
	return kept, nil
}
