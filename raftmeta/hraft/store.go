package hraft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// store is the log on disk: what has to be closed after raft has stopped.
type store struct {
	*wal.WAL
	meta    *metaStore
	fs      *spareFS
	written uint64 // what writtenKey was last set to
}

// writtenKey has the id of a segment that was appended to, plus one. raft-wal takes a newest segment without a file for
// one that was about to be made, and would begin it anew (I5).
const writtenKey = "SegmentWritten"

// StoreLog implements raft.LogStore.
func (s *store) StoreLog(e *raft.Log) error { return s.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore, which has one writer.
func (s *store) StoreLogs(list []*raft.Log) error {
	newest := s.meta.newest.Load() // before: the segment that is listed afterwards may have nothing yet
	if err := s.WAL.StoreLogs(list); err != nil || newest == s.written {
		return err
	}
	s.written = newest
	return s.SetUint64([]byte(writtenKey), newest)
}

// openStore opens or creates the log in dir.
func openStore(dir string, segmentBytes int, words *logger) (*store, error) {
	files := newSpareFS(dir, segmentBytes)
	meta := &metaStore{fs: files, words: words} // ours, because WAL.Close leaves it open and locked
	w, err := wal.Open(dir, wal.WithMetaStore(meta), wal.WithLogger(words),
		wal.WithSegmentSize(segmentBytes), wal.WithSegmentFiler(segment.NewFiler(dir, files)))
	if err != nil {
		return nil, fmt.Errorf("hraft: open log in %s: %w", dir, errors.Join(err, meta.Close()))
	}
	reserveState(dir)
	return &store{WAL: w, meta: meta, fs: files}, nil
}

// Close releases files and locks.
func (s *store) Close() error { return errors.Join(s.WAL.Close(), s.meta.Close()) }

// metaStore is raft-wal's list of segments, with one mend on load. raft-wal (0.4) seals a
// full segment with the append that fills it, and lists its successor a moment later in the
// background. A process killed between the two finds a last segment that takes no more
// appends, for ever; so does one whose sealing write was torn, where even the seal is not
// complete. Either way the committed entries are whole: they move to a segment of twice the
// size, and the list changes in one transaction. raft-wal deletes what is not listed.
type metaStore struct {
	metadb.BoltMetaDB
	fs     *spareFS
	words  *logger
	newest atomic.Uint64 // id of the last segment of the list, plus one
}

// CommitState implements types.MetaStore.
func (m *metaStore) CommitState(state types.PersistentState) error {
	if n := len(state.Segments); n > 0 {
		m.newest.Store(state.Segments[n-1].ID + 1)
	}
	return m.BoltMetaDB.CommitState(state)
}

// checkWritten refuses a newest segment that had entries, and whose file is lost or cut.
func (m *metaStore) checkWritten(name string, tail types.SegmentInfo) error {
	m.newest.Store(tail.ID + 1)
	written, err := m.GetStable([]byte(writtenKey))
	if err != nil {
		return err
	}
	file, err := os.Stat(name)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case !missing && (err != nil || file.Size() >= int64(tail.SizeLimit)):
		return err
	case len(written) == 8 && binary.LittleEndian.Uint64(written) == tail.ID+1:
		return fmt.Errorf("%w: %s is missing or cut", ErrLost, name)
	case missing:
		return nil
	}
	return os.Truncate(name, int64(tail.SizeLimit)) // a crash came before it had its size, by which it is judged later
}

// Load implements types.MetaStore.
func (m *metaStore) Load(dir string) (types.PersistentState, error) {
	// Read before it is mapped, a block that cannot be read says what is wrong.
	name := filepath.Join(dir, metadb.FileName)
	var state types.PersistentState
	b, err := os.ReadFile(name)
	if err == nil {
		err = checkBolt(b)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err == nil {
		err = guarded(func() (err error) {
			state, err = m.BoltMetaDB.Load(dir)
			return err
		})
	}
	if err != nil {
		return state, fmt.Errorf("%s: %w", name, err)
	}
	n := len(state.Segments)
	if n == 0 || !state.Segments[n-1].SealTime.IsZero() {
		return state, nil
	}
	name = filepath.Join(dir, segment.FileName(state.Segments[n-1]))
	if err := m.checkWritten(name, state.Segments[n-1]); err != nil {
		return state, err
	}
	torn, err := checkTail(name)
	if err != nil {
		return state, err
	}
	if torn {
		m.words.Warn("the last write of the metadata log is torn or damaged, and is dropped", "file", name)
	}
	files := segment.NewFiler(dir, m.fs)
	fresh, err := reseat(files, state.Segments[n-1], state.NextSegmentID)
	if err != nil || fresh == nil {
		return state, err
	}
	state.NextSegmentID++
	state.Segments[n-1] = *fresh
	if err := m.CommitState(state); err != nil {
		return state, fmt.Errorf("mend the last segment: %w", err)
	}
	return state, nil
}

// reseat copies the entries of a last segment that takes no appends into a new one; nil
// says that there is nothing to mend.
func reseat(files *segment.Filer, tail types.SegmentInfo, id uint64) (*types.SegmentInfo, error) {
	old, err := files.RecoverTail(tail)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // listed, but not yet created: raft-wal knows this one
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = old.Close() }()
	if sealed, _, err := old.Sealed(); err != nil || !sealed {
		return nil, err
	}
	entries, size, err := entriesOf(old, tail.MinIndex)
	if err != nil {
		return nil, fmt.Errorf("mend the last segment: %w", err)
	}
	fresh := types.SegmentInfo{ID: id, BaseIndex: tail.MinIndex, MinIndex: tail.MinIndex,
		Codec: tail.Codec, CreateTime: time.Now(),
		SizeLimit: 2*max(tail.SizeLimit, uint32(size)) + 4096}
	// An earlier try may have died here; its file is not listed.
	if err := files.Delete(fresh.BaseIndex, id); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("mend the last segment: %w", err)
	}
	w, err := files.Create(fresh)
	if err != nil {
		return nil, fmt.Errorf("mend the last segment: %w", err)
	}
	if err := errors.Join(w.Append(entries), w.Close()); err != nil {
		return nil, fmt.Errorf("mend the last segment: %w", err)
	}
	return &fresh, nil
}

func entriesOf(s types.SegmentWriter, from uint64) (list []types.LogEntry, size int, err error) {
	for i := from; i <= s.LastIndex(); i++ {
		buf, err := s.GetLog(i)
		if err != nil {
			return nil, 0, fmt.Errorf("entry %d: %w", i, err)
		}
		data := append([]byte(nil), buf.Bs...)
		_ = buf.Close()
		list = append(list, types.LogEntry{Index: i, Data: data})
		size += len(data)
	}
	return list, size, nil
}
