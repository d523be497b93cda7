package hraft

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"millrace/raftmeta"
)

// What a failed snapshot has left goes, but not while another is written, whose files have names of the same kind.
func TestFailedSnapshotsLeaveNothing(t *testing.T) {
	o := Options{Dir: t.TempDir()}
	snaps, err := openSnapshots(o, &logger{to: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	left := filepath.Join(o.Dir, "snapshots", "1-5-0.tmp")
	_, net := raft.NewInmemTransport("")
	own, errOwn := snaps.Create(1, 7, 1, raft.Configuration{}, 1, net)
	sent, errSent := snaps.Create(1, 9, 1, raft.Configuration{}, 1, net)
	for _, err := range []error{errOwn, errSent, os.Mkdir(left, 0o700), own.Close(), own.Close(), sent.Close()} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if list, err := snaps.List(); len(list) != 2 {
		t.Errorf("%d snapshots: %v", len(list), err)
	}
	if _, err := os.Stat(left); err == nil {
		t.Error("it is still there")
	}
}

// A broker that never lives until the library's timer would replay more at each start.
func TestShortLivesLeaveASnapshot(t *testing.T) {
	o := options(t, t.TempDir())
	o.SnapshotEvery, o.Trailing = 16, 8
	for range 10 {
		q := mustOpen(t, o)
		must(t, q, raftmeta.RegisterBroker{ID: 1})
		if err := q.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if list, err := os.ReadDir(filepath.Join(o.Dir, "snapshots")); len(list) == 0 {
		t.Error("there is none", err)
	}
}
