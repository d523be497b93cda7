package segment

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/beside"
	"millrace/segment/partdir"
)

func newRelocationWorld(t *testing.T, seed uint64, d Durability) *moveWorld {
	w := newMoveWorld(t, seed, d)
	w.o.Also = []string{"/more"}
	if err := errors.Join(w.fs.MkdirAll("/more"), w.fs.Mount("/more")); err != nil {
		t.Fatal(err)
	}
	w.open()
	return w
}

var otherRoot = map[string]string{"/data": "/more", "/more": "/data"}

// copyAway has the log copied to the other directory in small pieces, while something else happens.
func (w *moveWorld) copyAway(meanwhile func()) (to string) {
	w.t.Helper()
	l := w.home()
	s, to := homeOf(l), otherRoot[l.root]
	s.LimitRelocations(200_000)
	s.Relocate(l, to)
	for n := 0; s.Relocated() == nil && l.leaves() && !w.fs.Off(); n++ {
		if n > 5000 {
			w.t.Fatal("a copy takes for ever")
		}
		w.now.Mono = w.now.Mono.Add(100 * time.Millisecond)
		meanwhile()
	}
	return to
}

// relocate brings the log to the other directory while it is appended to. False: the power failed.
func (w *moveWorld) relocate() bool {
	w.t.Helper()
	to := w.copyAway(func() { w.work(1) })
	if w.fs.Off() || !w.move(homeOf(w.home()).core) {
		return false
	}
	if w.home().root != to {
		w.t.Fatalf("in %s, not in %s", w.home().root, to)
	}
	return true
}

// hasAllBeside checks that the files beside each segment are as the log knows them. Reading does not tell: it
// builds them anew.
func (w *moveWorld) hasAllBeside() {
	w.t.Helper()
	l := w.home()
	for _, g := range l.segs {
		r := g.sideReader()
		if got := r.Load(&homeOf(l).shared.owners, w.fs, beside.ForConsumer); got.Err != nil || len(got.Broken) > 0 {
			w.t.Fatalf("beside segment %d: %v %v", g.base, got.Err, got.Broken)
		}
	}
}

// leavesOnly stops, and checks that there are so many directories of partitions, and nothing else.
func (w *moveWorld) leavesOnly(want int) {
	w.t.Helper()
	w.stop()
	a, _ := w.fs.List("/data/log")
	b, _ := w.fs.List("/more/log")
	if all := append(a, b...); len(all) != want || want > 0 && !strings.HasSuffix(all[0], "-1") {
		w.t.Fatalf("left behind: %v and %v", a, b)
	}
}

// TestRelocationCrashes ends the process, or cuts the power, at every call of the file system that one makes.
func TestRelocationCrashes(t *testing.T) {
	for seed, d := range []Durability{Fsync, Fsync, Write} {
		for cut, over := int64(0), false; !over; cut++ {
			w := newRelocationWorld(t, uint64(seed), d)
			w.work(30)
			homeOf(w.home()).checkpoint.first = true
			w.settle()
			from := w.home().root
			w.fs.PowerOffAfter(cut)
			over = w.relocate() && !w.fs.Off()
			if w.again(seed == 0); over && w.home().root == from || len(w.rep.Quarantined) > 0 {
				t.Fatalf("seed %d, cut %d: in %s, %+v", seed, cut, w.home().root, w.rep)
			}
			w.work(5)
			w.again(d == Fsync)
			if w.leavesOnly(1); over {
				t.Logf("seed %d: %d cuts", seed, cut)
			}
		}
	}
}

// There and back, also empty, after it was called off, and with a move to another core in between.
func TestRelocationsAbout(t *testing.T) {
	for seed := range uint64(12) {
		w := newRelocationWorld(t, seed, Fsync)
		for range 4 {
			w.relocate()
			at := w.home().root
			w.work(w.rng.IntN(150))
			switch l := w.home(); w.rng.IntN(3) {
			case 0:
				w.copyAway(w.step)
				homeOf(l).Relocate(l, at)
				w.work(5)
			case 1:
				w.copyAway(w.step)
				if w.move((homeOf(l).core + 1) % w.cores); !w.home().leaves() {
					t.Fatal("another core does not go on")
				}
			default:
				w.again(true)
			}
			if w.home().root != at {
				t.Fatalf("seed %d: not in %s any more", seed, at)
			}
		}
		w.again(true)
		w.leavesOnly(1)
	}
}

// Segments are sealed in the midst of checkpoints, and are copied at once.
func TestRelocationAmidCheckpoints(t *testing.T) {
	for seed := range uint64(12) {
		w := newRelocationWorld(t, seed, Fsync)
		for range 6 {
			w.work(40)
			s := homeOf(w.home())
			for s.checkpoint.first = true; s.checkpoint.state == checkpointIdle; {
				w.turn()
			}
			for range 30 {
				w.append()
			}
			w.settle()
			w.copyAway(w.step)
			w.relocate()
			w.hasAllBeside()
		}
	}
}

// Files that are built anew after they were copied are copied again.
func TestRelocationOfMended(t *testing.T) {
	w := newRelocationWorld(t, 1, Fsync)
	for range 60 {
		w.append()
		w.step()
	}
	w.stop()
	w.open()
	l := w.home()
	if err := w.fs.Remove(l.segs[0].path(partdir.Index)); err != nil {
		t.Fatal(err)
	}
	w.copyAway(w.step)
	w.check()
	w.relocate()
	w.hasAllBeside()
}

// What was copied and is then cut off does not come back.
func TestRelocationOfTruncated(t *testing.T) {
	for seed := range uint64(8) {
		w := newRelocationWorld(t, seed, Fsync)
		w.work(60)
		l := w.home()
		homeOf(l).checkpoint.first = true
		w.settle()
		w.copyAway(w.step)
		homeOf(l).Truncate(l, (l.marks.Start+l.marks.End+1)/2)
		w.settle()
		for w.end() > l.marks.End {
			w.sent = w.sent[:len(w.sent)-1]
		}
		w.acked = w.end()
		w.work(20)
		w.relocate()
		w.again(true)
		w.leavesOnly(1)
	}
}

// A topic may be deleted at any stage.
func TestRelocationOfDeleted(t *testing.T) {
	for seed := range uint64(24) {
		w := newRelocationWorld(t, seed, Fsync)
		w.work(40)
		w.copyAway(w.step)
		l := w.home()
		s := homeOf(l)
		s.BeginMove(l, s.core)
		for s.MoveStage() < MoveReady+MoveStage(seed%3) {
			if w.perform(3); s.MoveStage() == MoveReady {
				s.FreezeMove()
			}
			w.turn()
		}
		for s.Drop(l); s.MoveStage() < MoveDone; {
			w.step()
		}
		if !s.CancelMove() || s.Err() != nil {
			t.Fatalf("seed %d: %v, %v", seed, s.MoveStage(), s.Err())
		}
		w.leavesOnly(0)
	}
}

// A directory without room harms nothing.
func TestRelocationWithoutRoom(t *testing.T) {
	w := newRelocationWorld(t, 1, Fsync)
	for range 60 {
		w.append()
		w.step()
	}
	l := w.home()
	homeOf(l).checkpoint.first = true
	w.settle()
	had := w.fs.Capacity()
	w.fs.SetCapacity(w.fs.Used() + 30_000)
	if to := w.copyAway(w.step); l.leaves() || l.root == to || homeOf(l).Err() != nil {
		t.Fatalf("in %s, on its way to %s: %v", l.root, l.destination, homeOf(l).Err())
	}
	w.fs.SetCapacity(had)
	w.again(true)
	w.leavesOnly(1)
}

// A compacted log changes its directory between rounds of the cleaner, and in the midst of them.
func TestRelocationOfCompacted(t *testing.T) {
	swaps, arrived := uint64(0), 0
	for seed := range uint64(8) {
		w := newCleanWorld(t, seed)
		w.o.Also = []string{"/more"}
		w.open()
		for range 3 {
			w.eager()
			w.life(100)
			l := w.log(w.keys[w.rng.IntN(len(w.keys))])
			s, to := homeOf(l), otherRoot[l.root]
			for s.Relocate(l, to); s.Relocated() == nil && l.leaves(); {
				w.now.Mono = w.now.Mono.Add(10 * time.Millisecond)
				w.life(1)
			}
			if l.leaves() { // else the disk is full
				moveTo(w.rig, l, s.core)
			}
			acked := w.life(50)
			w.crash(w.rng.IntN(2) == 0)
			w.open()
			if w.check(acked); w.log(l.TP).root == to {
				arrived++
			}
		}
		swaps += w.swaps
	}
	if swaps == 0 || arrived < 16 {
		t.Fatalf("%d swaps, %d logs arrived", swaps, arrived)
	}
}

// Retention deletes each segment soon after it was copied.
func TestCopyLosesWhatTheLogDoes(t *testing.T) {
	r := newRig(t, 1)
	cfg := DefaultConfig()
	r.cores, r.o.Also, cfg.SegmentBytes = 1, []string{"/more"}, 20_000
	r.topic(1, 1, cfg)
	r.open()
	l, s := r.log(firstTP), r.shards[0]
	r.fill(40, 9000)
	r.checkpoint()
	s.LimitRelocations(100_000)
	s.Relocate(l, otherRoot[l.root])
	for n := 0; len(l.segs) > 3; n++ {
		if r.elapse(50 * time.Millisecond); n > 5000 {
			t.Fatal("a copy takes for ever")
		}
		if s.reloc.now.has(l.segs[0]).Last {
			s.SetStart(l, l.segs[0].end)
		}
	}
	if names := r.list(s.reloc.now.copy.Future()); len(names) > 5*len(partdir.Endings) {
		t.Errorf("the copy has %d files", len(names))
	}
	r.stop()
}

// Another directory is named when the move has begun. The log stays open until little is left of the new copy.
func TestRelocationBeginsAnewBesideItsMove(t *testing.T) {
	r := newRig(t, 1)
	r.cores, r.o.Also = 1, []string{"/more", "/third"}
	r.topic(1, 1, DefaultConfig())
	r.open()
	l, s := r.log(firstTP), r.shards[0]
	r.fill(100, 90_000)
	r.checkpoint()
	others := slices.DeleteFunc(r.o.logDirs(), func(dir string) bool { return dir == l.root })
	s.LimitRelocations(1_000_000)
	for s.Relocate(l, others[0]); s.Relocated() == nil; {
		r.elapse(50 * time.Millisecond)
	}
	if !s.BeginMove(l, 0) || s.MoveStage() != MoveFlushing {
		t.Fatal("no move begins")
	}
	s.Relocate(l, others[1])
	if r.elapse(50 * time.Millisecond); s.MoveStage() == MoveReady {
		t.Error("all of it would be copied while it is frozen")
	}
	s.CancelMove()
	r.stop()
}

// beforeSwitch does something when a copy is about to be called ready.
type beforeSwitch struct {
	vfs.FS
	do func()
}

func (f beforeSwitch) Rename(from, to string) error {
	if strings.HasSuffix(to, "-ready") {
		f.do()
	}
	return f.FS.Rename(from, to)
}

// A late job of a deleted topic of the same name makes its directory where the copy is to be. The process ends at every
// call of the file system from then on.
func TestRelocationMeetsDeletedNamesake(t *testing.T) {
	t.Run("whole", func(t *testing.T) { meetNamesake(t, "other") })
	t.Run("without id", func(t *testing.T) { meetNamesake(t, partdir.Metadata) })
}

// meetNamesake has a file of that directory be empty.
func meetNamesake(t *testing.T, empty string) {
	for cut, over := int64(0), false; !over; cut++ {
		w := newRelocationWorld(t, 1, Fsync)
		w.work(30)
		to := w.copyAway(w.step)
		s, deleted := homeOf(w.home()), protocol.TopicID{99}
		c := &s.reloc.now.copy
		c.Owners.Know(deleted)
		c.Owners.Drop(deleted)
		c.Files = beforeSwitch{c.Files, func() {
			err := c.Owners.In(w.fs, c.To, deleted, true, func() error { return w.fs.WriteFile(c.To+"/"+empty, nil) })
			if err != nil {
				t.Fatal(err)
			}
			w.fs.PowerOffAfter(cut)
		}}
		over = w.move(s.core) && !w.fs.Off()
		w.again(false)
		if w.work(5); over && w.home().root != to {
			t.Fatalf("in %s", w.home().root)
		}
		w.again(true)
	}
}
