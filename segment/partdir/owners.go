package partdir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"

	"millrace/internal/vfs"
	"millrace/protocol"
)

// Owners decides whose a directory is, for all cores. It is ready as a zero value.
type Owners struct {
	held sync.Map // by directory: a channel that is closed when it is released

	mu      sync.Mutex
	known   map[protocol.TopicID]bool // topics of which some core has, or had, a log
	dropped map[protocol.TopicID]bool // and those of which one has dropped it
}

// hold is for jobs that rely on a directory or move it. Each has a lock of its own, for a job may hang with its disk.
func (o *Owners) hold(dir string) (release func()) {
	mine := make(chan struct{})
	for {
		others, taken := o.held.LoadOrStore(dir, mine)
		if !taken {
			return func() {
				o.held.Delete(dir)
				close(mine)
			}
		}
		<-others.(chan struct{})
	}
}

// Know says that there is a log of a topic.
func (o *Owners) Know(id protocol.TopicID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.known == nil {
		o.known = map[protocol.TopicID]bool{}
	}
	o.known[id] = true
}

// mayOwn says whether the directory of a topic's partition may be another one's: of a topic
// that there is, or was. Any other id in it is damage.
func (o *Owners) mayOwn(id, other protocol.TopicID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.dropped[id] || o.known[other]
}

// Drop says that a topic is deleted: another may have its directories.
func (o *Owners) Drop(id protocol.TopicID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.dropped == nil {
		o.dropped = map[protocol.TopicID]bool{}
	}
	o.dropped[id] = true
}

// IsDropped says so of one.
func (o *Owners) IsDropped(id protocol.TopicID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.dropped[id]
}

// ErrReplaced: the directory belongs to another topic of the same name. The log is
// deleted, though its core may not know it yet.
var ErrReplaced = fmt.Errorf("another topic has the directory: %w", fs.ErrNotExist)

// FilesError is an error of the files of one partition, where a job works on many.
type FilesError struct {
	Dir string
	Err error
}

func (e *FilesError) Error() string { return e.Err.Error() }
func (e *FilesError) Unwrap() error { return e.Err }

// OfFiles says whose files an error is about.
func OfFiles(dir string, err error) error {
	if err == nil {
		return nil
	}
	return &FilesError{dir, err}
}

// In runs f, which names files of a partition, while nobody moves its directory. With
// create it is made first.
func (o *Owners) In(files vfs.FS, dir string, id protocol.TopicID, create bool,
	f func() error) error {
	defer o.hold(dir)()
	if create {
		if err := o.ownDir(files, dir, id); err != nil {
			return fmt.Errorf("partdir: make %s: %w", dir, err)
		}
		return f()
	}
	have, ok, err := ReadID(files, dir)
	if errors.Is(err, syscall.EISDIR) {
		err = clearWay(files, filepath.Join(dir, Metadata))
	}
	switch {
	case err != nil:
		return err
	case ok && have != id && o.mayOwn(id, have):
		return ErrReplaced
	case !ok || have != id:
		if err := o.mendMetadata(files, dir, id); err != nil {
			return err
		}
	}
	return f()
}

// Open opens the .log of a segment; with create it is made, and its directory, too.
func (o *Owners) Open(files vfs.FS, dir string, id protocol.TopicID, base int64, create bool) (f vfs.File, err error) {
	mode := vfs.ReadWrite
	if create {
		mode = vfs.Create
	}
	err = o.In(files, dir, id, create, func() (err error) {
		name := File(dir, base, Log)
		f, err = files.Open(name, mode, true)
		if create && inTheWay(err) && clearWay(files, name) == nil {
			f, err = files.Open(name, mode, true)
		}
		return err
	})
	return f, err
}

// mendMetadata writes a lost or damaged partition.metadata anew: whoever relies on the files
// of a directory knows whose they are. A replay does, too: recovery has set all others aside by then.
func (o *Owners) mendMetadata(files vfs.FS, dir string, id protocol.TopicID) error {
	name := filepath.Join(dir, Metadata)
	if _, err := files.Stat(dir); err != nil || o.IsDropped(id) {
		return fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	if err := files.WriteFile(name, EncodeID(id)); err != nil {
		return fmt.Errorf("partdir: write %s: %w", name, err)
	}
	return nil
}

// ownDir makes the directory of a partition; the caller holds its lock. Something else that
// has its name, or that of its metadata, is given another.
func (o *Owners) ownDir(files vfs.FS, dir string, id protocol.TopicID) error {
	err := o.takeDir(files, dir, id)
	if !inTheWay(err) {
		return err
	}
	stray := dir
	if info, e := files.Stat(dir); e == nil && info.IsDir() {
		stray = filepath.Join(dir, Metadata)
	}
	if clearWay(files, stray) != nil {
		return err
	}
	return o.takeDir(files, dir, id)
}

// inTheWay says that something has a name already, and is not what it should be.
func inTheWay(err error) bool {
	return errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.EISDIR) ||
		errors.Is(err, syscall.EEXIST) || errors.Is(err, syscall.ELOOP)
}

// clearWay gives something that is not ours another name.
func clearWay(files vfs.FS, path string) error {
	for n := range 100 {
		to := filepath.Join(filepath.Dir(path), Derived(filepath.Base(path), fmt.Sprintf(".%d.stray", n)))
		if _, err := files.Stat(to); errors.Is(err, fs.ErrNotExist) {
			return files.Rename(path, to)
		}
	}
	return fs.ErrExist
}

// takeDir does so where nothing strange is. A directory of the same name with another topic id
// belongs to a deleted topic: it is moved out of the way.
func (o *Owners) takeDir(files vfs.FS, dir string, id protocol.TopicID) error {
	have, ok, err := ReadID(files, dir)
	if err != nil {
		return err
	}
	if ok && have == id {
		return nil
	}
	ours := ok && !o.mayOwn(id, have) // damaged
	if ok && !ours && !o.IsDropped(have) {
		return ErrReplaced // it or we are deleted: soon our core knows
	}
	if ok && !ours {
		if err := displace(files, dir, have); err != nil {
			return err
		}
	}
	if err := files.MkdirAll(dir); err != nil {
		return err
	}
	f, err := files.Open(filepath.Join(dir, Metadata), vfs.Create, false)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteAt(EncodeID(id), 0) // synced by the checkpoint that relies on it
	return err
}

// displace gives the directory of a deleted topic the name under which its removal looks for it.
func displace(files vfs.FS, dir string, id protocol.TopicID) error {
	gone := DeletedPath(dir, id.String())
	if err := files.RemoveAll(gone); err != nil {
		return err
	}
	return files.Rename(dir, gone)
}

// MoveAway gives the directory of a deleted topic another name, if it is still that topic's. The caller makes that
// durable.
func (o *Owners) MoveAway(files vfs.FS, dir, id, gone string) error {
	defer o.hold(dir)()
	have, ok, err := ReadID(files, dir)
	if err != nil || !ok || have.String() != id {
		return err
	}
	if err := files.RemoveAll(gone); err != nil {
		return err
	}
	if err = files.Rename(dir, gone); !vfs.NoSpace(err) {
		return err
	}
	return cmp.Or(Clear(files, dir), files.Rename(dir, gone))
}

// Clear makes room where there is none for the name that says that a directory goes. It unlinks all but Metadata, by
// which a start knows that the directory is a deleted topic's.
func Clear(files vfs.FS, dir string) error {
	names, err := files.List(dir)
	for _, name := range names {
		if name != Metadata {
			err = cmp.Or(err, files.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return err
}

// MoveIn gives a directory that was made elsewhere the name of its partition. A late job of a deleted topic may just
// have made one there.
func (o *Owners) MoveIn(files vfs.FS, from, dir string) error {
	defer o.hold(dir)()
	have, ok, err := ReadID(files, dir)
	if ok && o.IsDropped(have) {
		err = displace(files, dir, have)
	} else if _, absent := files.Stat(dir); !ok && absent == nil { // it did not get as far as to say whose it is
		err = clearWay(files, dir)
	}
	if err != nil {
		return err
	}
	if err := files.Rename(from, dir); err != nil {
		return err
	}
	return files.SyncDir(filepath.Dir(dir))
}

// Sync makes a partition's directory durable, whosever it is by now.
func (o *Owners) Sync(files vfs.FS, dir string) error {
	defer o.hold(dir)()
	f, err := files.Open(filepath.Join(dir, Metadata), vfs.ReadWrite, false)
	if err != nil {
		return fmt.Errorf("partdir: open %s: %w", filepath.Join(dir, Metadata), err)
	}
	err = f.Sync()
	if e := f.Close(); err == nil {
		err = e
	}
	if err != nil {
		return fmt.Errorf("partdir: sync %s: %w", filepath.Join(dir, Metadata), err)
	}
	if err := files.SyncDir(dir); err != nil {
		return fmt.Errorf("partdir: sync %s: %w", dir, err)
	}
	return nil
}
