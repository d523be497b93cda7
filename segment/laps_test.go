package segment

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"millrace/protocol"
	"millrace/segment/manifest"
)

const lapLogs = 400

// lapRig writes to many logs in turn.
type lapRig struct {
	*rig
	want [lapLogs][]byte
	next int
}

func newLapRig(t *testing.T) *lapRig {
	r := &lapRig{rig: newRig(t, 0)}
	r.o.LapsFrom, r.o.JournalFile, r.o.JournalMax = 1, 512<<10, 16<<20
	r.topic(1, lapLogs, DefaultConfig())
	r.open()
	return r
}

func lapTP(i int) protocol.TopicPartition {
	return protocol.TopicPartition{Topic: topicID(1), Partition: int32(i)}
}

// write appends batches until done says so.
func (r *lapRig) write(done func(w *checkpointer) bool) {
	for s := r.shards[0]; !done(&s.checkpoint); r.perform(len(r.waiting)) {
		for range 8 {
			i := r.next % lapLogs
			v := makeBatch(r.t, 1, 4000, r.now.Wall, uint64(r.next))
			if s.Admit(len(v)) == Admitted {
				s.AppendLeader(r.log(lapTP(i)), v, 1, r.now.Wall)
				r.want[i], r.next = append(r.want[i], v...), r.next+1
			}
		}
		r.turn()
	}
	r.settle()
}

// until writes until the checkpoint of a number has begun, and lets it end.
func (r *lapRig) until(number uint64) {
	r.write(func(w *checkpointer) bool { return w.number >= number })
}

func (r *lapRig) check() {
	r.t.Helper()
	for i, want := range r.want {
		l := r.log(lapTP(i))
		if got := r.readAll(l, 0, l.Marks().End, 1<<20); !bytes.Equal(got, want) {
			r.t.Fatalf("log %d has %d bytes of %d", i, len(got), len(want))
		}
	}
}

// lapFiles are those of the present opening.
func (r *lapRig) lapFiles() (paths []string) {
	for lap := range uint8(1 + manifest.Laps) {
		path := manifest.CheckpointPath(r.o.Dir, r.shards[0].openEpoch, 0, lap)
		if _, err := r.fs.ReadFile(path); err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

func TestLapsWriteEachLogLessOften(t *testing.T) {
	r := newLapRig(t)
	s := r.shards[0]
	s.checkpoint.state = checkpointWriting // as behind a slow disk: the journal grows to its limit
	r.write(func(w *checkpointer) bool {
		if total, _ := s.j.Size(); total >= r.o.JournalMax*15/16 {
			w.state = checkpointIdle
		}
		return w.state == checkpointIdle
	})
	r.until(40)
	rounds, from := s.Stats().Checkpoints, s.j.Committed()
	r.until(40 + 3*manifest.Laps)
	each := float64(s.j.Committed()-from) / float64(s.Stats().Checkpoints-rounds)
	if total, _ := s.j.Size(); each < 0.7*float64(total) {
		t.Errorf("a round for %.0f bytes of a journal of %d", each, total)
	}
	r.stop()
}

// The same bytes, and laps that end in as many turns: only the clock says whether the disk has time for them.
func TestJournalGrowsWhereLapsTakeMostOfTheTime(t *testing.T) {
	for _, busy := range []bool{false, true} {
		r := newLapRig(t)
		r.o.JournalMax = 64 << 20
		r.stop()
		r.open()
		r.write(func(w *checkpointer) bool {
			if busy == (w.state != checkpointIdle) {
				r.now.Mono = r.now.Mono.Add(100 * time.Millisecond)
			}
			return w.number >= 40
		})
		total, _ := r.shards[0].j.Size()
		if grown := total == r.o.JournalMax; grown != busy {
			t.Errorf("busy %v: a journal of %d bytes", busy, total)
		}
		r.check()
		r.stop()
	}
}

func TestStartBetweenLaps(t *testing.T) {
	r := newLapRig(t)
	for _, laps := range []uint64{1, 7, 8, 9, 20} {
		r.until(firstCheckpoint + 1 + laps)
		if n := uint64(len(r.lapFiles())); n < 1+min(laps, manifest.Laps) {
			t.Fatalf("%d files after %d laps", n, laps)
		}
		r.crash(true)
		r.open()
		r.check()
	}
	r.until(firstCheckpoint + 4)
	epoch := r.shards[0].openEpoch
	r.stop()
	if _, err := r.fs.ReadFile(manifest.CheckpointPath(r.o.Dir, epoch, 0, 1)); err == nil {
		t.Error("a clean stop leaves a lap behind")
	}
	r.open()
	r.check()
	r.stop()
}

func TestLostLapRefuses(t *testing.T) {
	r := newLapRig(t)
	r.until(firstCheckpoint + 12)
	paths := r.lapFiles()
	r.crash(false)
	for _, path := range paths {
		if err := r.fs.Rename(path, "/aside"); err != nil {
			t.Fatal(err)
		}
		var bad *CorruptError
		if err := r.openErr(); !errors.As(err, &bad) || bad.File != path || bad.Rule != "missing" {
			t.Fatalf("without %s: %v", path, err)
		}
		if err := r.fs.Rename("/aside", path); err != nil {
			t.Fatal(err)
		}
	}
	r.open()
	r.check()
	r.stop()
}

// A whole checkpoint of thousands of logs that hold half a journal ends after the journal is full.
func TestLapsFollowACleanStartAtOnce(t *testing.T) {
	r := newLapRig(t)
	r.until(firstCheckpoint + 4)
	r.stop()
	r.open()
	r.settle()
	s := r.shards[0]
	if n := s.Stats().Checkpoints; n != 1 || s.Stats().Flushed != 0 {
		t.Errorf("%d checkpoints before the first append, which wrote %d bytes", n, s.Stats().Flushed)
	}
	r.write(func(w *checkpointer) bool { return w.state != checkpointIdle })
	if s.checkpoint.lap == manifest.Whole {
		t.Error("the first checkpoint beside producers is a whole one")
	}
	r.check()
	r.stop()
}

func TestCleanerAsksForLaps(t *testing.T) {
	w := &cleanWorld{rig: newRig(t, 3), logs: map[protocol.TopicPartition]*cleanModel{}}
	w.o.LapsFrom, w.o.JournalFile, w.o.JournalMax = 1, 8<<20, 64<<20 // the journal asks for none
	w.topic(1, 1, cleanConfig(20_000))
	w.keys, w.logs[lapTP(0)] = append(w.keys, lapTP(0)), &cleanModel{}
	w.open()
	w.settle()
	for w.logs[lapTP(0)].end() < 1000 {
		w.act()
		w.turn()
		w.perform(len(w.waiting))
	}
	w.eager()
	s := w.shards[0]
	for turns := 0; s.Stats().Cleaner.Runs == 0; turns++ {
		w.now.Mono += 49e6
		w.turn()
		if c := &s.checkpoint; turns == 1000 || c.state != checkpointIdle && c.lap == manifest.Whole {
			t.Fatalf("after %d turns nothing is cleaned; checkpoint %d is of lap %d", turns, c.number, c.lap)
		}
		w.perform(len(w.waiting))
	}
	w.settle() // the laps end
	w.check(nil)
	w.stop()
}

func TestLapCutsOnlyItsOwnSegments(t *testing.T) {
	r := newLapRig(t)
	r.until(firstCheckpoint + 2*manifest.Laps)
	s := r.shards[0]
	for _, l := range s.Logs() {
		l.closeSegment()
	}
	r.settle()
	var had [1 + manifest.Laps]bool
	for range manifest.Laps {
		s.checkpoint.owed = 1
		r.settle()
		had[s.checkpoint.lap] = true
		for _, l := range s.Logs() {
			if g, lap := l.segs[0], manifest.LapOf(l.TP); g.finished() != had[lap] {
				t.Fatalf("after lap %d a segment of lap %d is cut: %t", s.checkpoint.lap, lap, g.finished())
			}
		}
	}
	r.crash(true)
	r.open()
	r.check()
	r.stop()
}
