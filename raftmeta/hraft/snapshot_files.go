package hraft

import (
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// snapshotFiles are the library's. It leaves the directory of a snapshot that could not be written, with what there is
// of it, and tries again every few minutes: these are removed here whenever no snapshot is being written.
type snapshotFiles struct {
	raft.SnapshotStore
	dir string

	mu      sync.Mutex
	writing int // the node's own, the leader's, or both
}

// openSnapshots opens them. The library makes a file to see that it may: on a full disk a
// spare one makes room for that moment.
func openSnapshots(o Options, words *logger) (*snapshotFiles, error) {
	snaps, err := raft.NewFileSnapshotStoreWithLogger(o.Dir, 2, words)
	if err != nil {
		spare := newSpareFS(o.Dir, o.SegmentBytes)
		if !o.nearlyFull() || !spare.yield() {
			return nil, err
		}
		snaps, err = raft.NewFileSnapshotStoreWithLogger(o.Dir, 2, words)
		_ = spare.refill()
	}
	return &snapshotFiles{SnapshotStore: snaps, dir: filepath.Join(o.Dir, "snapshots")}, err
}

// Create is part of raft.SnapshotStore.
func (f *snapshotFiles) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, net raft.Transport) (raft.SnapshotSink, error) {
	f.mu.Lock()
	f.writing++
	f.mu.Unlock()
	to, err := f.SnapshotStore.Create(version, index, term, members, membersIndex, net)
	if err != nil {
		f.ended()
		return nil, err
	}
	return tidySink{to, sync.OnceFunc(f.ended)}, nil
}

func (f *snapshotFiles) ended() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.writing--; f.writing > 0 {
		return
	}
	entries, _ := os.ReadDir(f.dir) // what fails now is done after the next one
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".tmp") {
			_ = os.RemoveAll(filepath.Join(f.dir, e.Name()))
		}
	}
}

// tidySink tells of its end, which the library brings about more than once.
type tidySink struct {
	raft.SnapshotSink
	ended func()
}

func (s tidySink) Close() error {
	defer s.ended()
	return s.SnapshotSink.Close()
}

func (s tidySink) Cancel() error {
	defer s.ended()
	return s.SnapshotSink.Cancel()
}
