package segment

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/swap"
)

// logFiles counts the segments that a directory has.
func (r *rig) logFiles(dir string) (n int) {
	names, _ := r.fs.List(dir)
	for _, name := range names {
		if strings.HasSuffix(name, partdir.Log) {
			n++
		}
	}
	return n
}

// pass lets some seconds go by, whether storage comes to rest or not.
func (r *rig) pass(seconds int) {
	for range seconds * 20 {
		r.now.Mono += 49e6
		r.turn()
		r.perform(len(r.waiting))
	}
}

// Deleting is the way out of a full disk, where a directory may have no room for a longer name.
func TestDeletionsWithoutRoomForNames(t *testing.T) {
	r, faults := newWritten(t, Fsync)
	s, first, second := r.shards[0], r.log(firstTP), r.log(secondTP)
	faults.Add(&vfs.Rule{Calls: vfs.CallRename, Name: partdir.Root(r.o.Dir), Err: syscall.ENOSPC})
	s.SetStart(first, 14)
	s.Drop(second)
	r.pass(1)
	if a, b := r.logFiles(first.dir()), r.logFiles(second.dir()); a != 1 || b != 0 {
		t.Errorf("%d and %d segments are left", a, b)
	}
	r.crash(false)
	r.known.Topics, r.known.Deleted = r.known.Topics[:1], map[protocol.TopicID]bool{secondTP.Topic: true}
	r.open()
	if _, err := r.fs.Stat(second.dir()); err == nil {
		t.Error("a start leaves the directory")
	}
	r.stop()
}

// newStuckCut has a log that was cut, and whose files cannot be renamed.
func newStuckCut(t *testing.T) (*rig, *vfs.Faults) {
	r, faults := newWritten(t, Fsync)
	r.shards[0].Truncate(r.log(firstTP), 3)
	job := r.holdBack(jobRemove)
	faults.Add(&vfs.Rule{Calls: vfs.CallRead, Name: "t1-0/" + partdir.Metadata, Err: syscall.EMFILE})
	r.waiting = append(r.waiting, job)
	return r, faults
}

func TestStuckCutHoldsUpNothingElse(t *testing.T) {
	r, _ := newStuckCut(t)
	s, other := r.shards[0], r.log(secondTP)
	s.SetStart(other, 14)
	if r.pass(2); r.logFiles(other.dir()) != 1 {
		t.Error("the segments of another log stay")
	}
	s.Drain()
	if r.pass(10); !s.Drained() {
		t.Error("a stop does not end")
	}
	r.crash(false)
}

// The files of segments that were cut off must be gone before the log grows and has such names again.
func TestCutLogWaitsForItsFiles(t *testing.T) {
	r, faults := newStuckCut(t)
	s, l := r.shards[0], r.log(firstTP)
	if r.pass(2); !s.frozen(l) {
		t.Error("it goes on beside them")
	}
	faults.Clear()
	if r.pass(2); s.frozen(l) || r.logFiles(l.dir()) != 1 {
		t.Errorf("frozen: %v, with %d segments", s.frozen(l), r.logFiles(l.dir()))
	}
	r.stop()
}

// Without descriptors the manifest can neither be written nor read; that it is unchanged is known all the same.
func TestManifestWithoutDescriptors(t *testing.T) {
	r, faults := newWritten(t, Fsync)
	s, l := r.shards[0], r.log(firstTP)
	name := filepath.Base(manifest.Paths(r.o.Dir)[0])
	faults.Add(&vfs.Rule{Calls: vfs.CallOpen | vfs.CallRead, Name: name, Err: syscall.EMFILE})
	s.Truncate(l, Nothing)
	if r.pass(2); s.Err() != nil {
		t.Fatal(s.Err())
	}
	faults.Clear()
	if r.pass(2); s.frozen(l) || l.Marks().End != 0 {
		t.Errorf("frozen: %v, ends at %d", s.frozen(l), l.Marks().End)
	}
	r.stop()
}

// A round is tried every few seconds for as long as the disk is full.
func TestFailedRoundClosesItsOutput(t *testing.T) {
	cfg := DefaultCleaner()
	w := cleanOne(t, cfg)
	faults := vfs.Faulty(w.fs)
	w.stop()
	w.use = faults
	w.open()
	w.shards[0].ConfigureCleaner(cfg)
	opens, closes := &vfs.Rule{Calls: vfs.CallOpen, Name: swap.Ending}, &vfs.Rule{Calls: vfs.CallClose, Name: swap.Ending}
	faults.Add(opens)
	faults.Add(closes)
	faults.Add(&vfs.Rule{Calls: vfs.CallWrite, Name: partdir.Log + ".", Err: syscall.ENOSPC})
	w.pass(60)
	if a, b := faults.Hits(opens), faults.Hits(closes); a == 0 || a != b {
		t.Errorf("%d are opened, %d closed", a, b)
	}
	faults.Clear()
	w.stop()
}

// What could not be deleted for want of descriptors or memory goes when they are back, and is no reason not to stop.
func TestDeletionsAreTriedAgain(t *testing.T) {
	for name, rule := range map[string]vfs.Rule{
		"owner":  {Calls: vfs.CallRead, Name: partdir.Metadata, Err: syscall.EMFILE},
		"sync":   {Calls: vfs.CallSyncDir, Name: "/log", Err: syscall.EMFILE},
		"unlink": {Calls: vfs.CallRemove, Name: "/log/t", Err: syscall.ENOMEM},
	} {
		begin := func(t *testing.T) (*rig, *vfs.Faults, *Log) {
			r, faults := newWritten(t, Fsync)
			rule, first := rule, r.log(firstTP)
			faults.Add(&rule)
			r.shards[0].SetStart(first, 14)
			r.shards[0].Drop(r.log(secondTP))
			if r.pass(3); faults.Hits(&rule) == 0 || faults.Hits(&rule) > 200 {
				t.Fatalf("%d calls failed", faults.Hits(&rule))
			}
			return r, faults, first
		}
		t.Run(name, func(t *testing.T) {
			r, faults, first := begin(t)
			faults.Clear()
			r.pass(1)
			dirs, _ := r.fs.List(partdir.Root(r.o.Dir))
			files, _ := r.fs.List(first.dir())
			if len(dirs) != 1 || r.logFiles(first.dir()) != 1 || strings.Contains(fmt.Sprint(files), partdir.Deleted) {
				t.Errorf("left: %v, %v", dirs, files)
			}
			r.stop()
		})
		t.Run(name+" at a stop", func(t *testing.T) {
			r, _, _ := begin(t)
			r.shards[0].Drain()
			if r.pass(4); !r.shards[0].Drained() {
				t.Error("it does not end")
			}
			r.crash(false)
		})
	}
}
