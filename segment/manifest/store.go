package manifest

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"millrace/internal/mutant"
	"millrace/internal/vfs"
	"millrace/protocol"
)

// Paths are the manifest and its copy. The first is the commit point; the second is for a start
// that finds the first lost or damaged.
func Paths(dir string) [2]string {
	return [2]string{filepath.Join(Dir(dir), "manifest"), filepath.Join(dir, "journal", "manifest")}
}

// Store writes the manifest of an open directory. Commit is called from jobs.
type Store struct {
	files     vfs.FS
	dir       string
	directory [16]byte
	gone      func(protocol.TopicID) bool

	generation atomic.Uint64   // durable
	written    []atomic.Uint64 // by core: number of the last checkpoint that is durable

	queue   sync.Mutex // of waiting, never held for long
	waiting []*commit
	writing sync.Mutex
	state   State
}

// commit are edits on their way.
type commit struct {
	edits []Edit
	done  bool
	void  bool
	err   error
}

// NewStore goes on from a state. Of topics that are gone nothing is kept.
func NewStore(files vfs.FS, dir string, directory [16]byte, cores int, from *State,
	gone func(protocol.TopicID) bool) *Store {
	s := &Store{files: files, dir: dir, directory: directory, gone: gone, state: *from,
		written: make([]atomic.Uint64, cores)}
	s.generation.Store(from.Generation)
	return s
}

// Generation is that of the durable manifest: a checkpoint that is begun now relies on it.
func (s *Store) Generation() uint64 { return s.generation.Load() }

// Checkpointed notes that each log of a core is in a durable checkpoint of that number or a higher one.
func (s *Store) Checkpointed(core int, number uint64) { s.written[core].Store(number) }

// InCheckpoints says that the logs that the manifest has were restored on a core each, whose
// checkpoints from the given number on have all edits. But the files of one that is set aside may lack their names, and
// no checkpoint says which those are: its swaps stay.
func (s *Store) InCheckpoints(home func(protocol.TopicPartition) (core int, aside bool), number uint64) {
	for tp, l := range s.state.Logs {
		core, aside := home(tp)
		if l.mark != nil {
			l.mark.Set(core, number)
		}
		if aside {
			continue
		}
		for i := range l.Swaps {
			l.Swaps[i].mark.Set(core, number)
		}
	}
}

// needless says that a durable checkpoint has the edit.
func (s *Store) needless(m *Mark) bool {
	at := m.at.Load()
	return at != 0 && s.written[at>>48].Load() > at&(1<<48-1)
}

// Commit makes edits durable; others that wait meanwhile are written with them. void says of an
// error that no start will find them.
func (s *Store) Commit(edits ...Edit) (void bool, err error) {
	c := &commit{edits: edits}
	s.queue.Lock()
	s.waiting = append(s.waiting, c)
	s.queue.Unlock()
	s.writing.Lock()
	defer s.writing.Unlock()
	if c.done { // somebody wrote it with his own
		return c.void, c.err
	}
	s.queue.Lock()
	all := s.waiting
	s.waiting = nil
	s.queue.Unlock()
	next := s.state.next(s.needless, s.gone)
	for _, c := range all {
		for _, edit := range c.edits {
			edit(&next)
		}
	}
	void, err = s.write(&next)
	if err == nil {
		s.state = next
		s.generation.Store(next.Generation)
	}
	for _, c := range all {
		c.done, c.void, c.err = true, void, err
	}
	return void, err
}

// Prune writes the manifest again if it has a record that is not needed any more, and with it a log's last bytes.
func (s *Store) Prune() (err error) {
	s.writing.Lock()
	some := false
	for tp, l := range s.state.Logs {
		some = some || l.Record != nil && (s.needless(l.mark) || s.gone(tp.Topic))
	}
	s.writing.Unlock()
	if some {
		_, err = s.Commit()
	}
	return err
}

// Complete makes the checkpoints of an opening, which all cores have written, the base of a
// start, and removes those of earlier ones, whole or not.
func (s *Store) Complete(openEpoch uint64) error {
	if _, err := s.Commit(completed(openEpoch)); err != nil {
		return err
	}
	names, err := s.files.List(Dir(s.dir))
	if err != nil {
		return fmt.Errorf("segment: list checkpoints: %w", err)
	}
	for _, name := range names {
		epoch, ok := ParseCheckpointName(strings.TrimSuffix(name, vfs.Temporary))
		if !ok || epoch >= openEpoch {
			continue
		}
		if err := s.files.Remove(filepath.Join(Dir(s.dir), name)); err != nil {
			return fmt.Errorf("segment: remove checkpoint: %w", err)
		}
	}
	return nil
}

// write replaces both files. A copy for which there was no space must go: it would bring back what
// was, if the first were lost.
func (s *Store) write(next *State) (void bool, err error) {
	if mutant.ManifestEarly && next.Generation%2 == 1 {
		return false, nil // the next edit writes it
	}
	paths, b := Paths(s.dir), next.encode(s.directory)
	if err := s.files.WriteFile(paths[0], b); err != nil {
		have, _, again := Read(s.files, s.dir, s.directory)
		void = again == nil && (have == nil || have.Generation < next.Generation)
		if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op == "open" && e.Path == paths[0]+vfs.Temporary {
			void = true // without descriptors it cannot be read, either
		}
		return void, fmt.Errorf("segment: write %s: %w", paths[0], err)
	}
	if err = s.files.WriteFile(paths[1], b); err == nil {
		return false, nil
	}
	if !vfs.NoSpace(err) {
		return false, fmt.Errorf("segment: write %s: %w", paths[1], err)
	}
	err = s.files.Remove(paths[1])
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = s.files.SyncDir(filepath.Dir(paths[1]))
	}
	if err != nil {
		return false, fmt.Errorf("segment: remove %s: %w", paths[1], err)
	}
	return false, nil
}

// Read finds the manifest of a directory, nil: there is none. note tells of damage to one of the
// files: the other is as good.
func Read(files vfs.FS, dir string, directory [16]byte) (newest *State, note string, err error) {
	var broken *CorruptError
	for i, path := range Paths(dir) {
		b, err := files.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			if i == 0 {
				broken = Corrupt(path, -1, "missing")
			}
			continue
		}
		if err != nil {
			return nil, "", fmt.Errorf("segment: %w", err)
		}
		s, rule := Parse(b, directory)
		switch {
		case rule == "version" || rule == "directory id":
			return nil, "", Corrupt(path, -1, rule)
		case rule != "":
			broken = Corrupt(path, -1, rule)
		case newest == nil || newest.Generation < s.Generation:
			newest = s
		}
	}
	if broken == nil {
		return newest, "", nil
	}
	if newest == nil && broken.Rule == "missing" {
		return nil, "", nil
	}
	if newest == nil {
		return nil, "", broken
	}
	return newest, broken.Error() + ": the other of the two is believed", nil
}
