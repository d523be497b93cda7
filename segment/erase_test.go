package segment

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/manifest"
)

const (
	secret    = "the customer's address"
	retainFor = time.Hour
)

// holding are the files below a directory that have the secret.
func (r *rig) holding(dir string) (paths []string) {
	for _, name := range r.list(dir) {
		path := filepath.Join(dir, name)
		if info, _ := r.fs.Stat(path); info.IsDir() {
			paths = append(paths, r.holding(path)...)
		} else if b, _ := r.fs.ReadFile(path); bytes.Contains(b, []byte(secret)) {
			paths = append(paths, path)
		}
	}
	return paths
}

// confide appends the secret until it is in a checkpoint, too.
func (r *rig) confide(l *Log, times int) {
	var b batch.Builder
	for range times {
		b.Reset(batch.Options{})
		b.Add(r.now.Wall, nil, []byte(secret), nil)
		v, err := b.Finish()
		if err != nil {
			r.t.Fatal(err)
		}
		r.put(l, v)
		r.settle()
	}
	homeOf(l).wantCheckpoint()
	r.settle()
}

// rounds lets so many of erasure come, and end.
func (r *rig) rounds(n int) {
	r.t.Helper()
	for range n {
		r.elapse(retainFor / 2)
		waits := func(s *Shard) bool { return s.erasure.next.Sub(r.now.Mono) <= eraseWait }
		for turns := 0; slices.ContainsFunc(r.shards, waits); turns++ {
			if r.elapse(10 * time.Millisecond); turns == 5000 {
				r.t.Fatal("a round does not end")
			}
		}
	}
}

func (r *rig) deleteFirstTopic() {
	id := r.known.Topics[0].ID
	r.known.Topics, r.known.Deleted = r.known.Topics[1:], map[protocol.TopicID]bool{id: true}
	for _, s := range r.shards {
		for _, l := range s.Logs() {
			if l.TP.Topic == id {
				s.Drop(l)
			}
		}
	}
	r.settle()
}

func (r *rig) forgets() {
	r.t.Helper()
	if len(r.holding(r.o.Dir)) == 0 {
		r.t.Fatal("nothing was left to be erased")
	}
	r.rounds(2)
	if paths := r.holding(r.o.Dir); len(paths) > 0 {
		r.t.Fatalf("deleted records are in %v", paths)
	}
}

func TestDeletedRecordsAreErased(t *testing.T) {
	ways := map[string]func(r *rig, l *Log){
		"topic": func(r *rig, _ *Log) { r.deleteFirstTopic() },
		"start, then age": func(r *rig, l *Log) {
			homeOf(l).SetStart(l, l.marks.End)
			r.rounds(2)
			l.closeSegment() // the journal hears nothing of it
			r.elapse(retentionEvery)
		},
		"before a stop":  func(r *rig, _ *Log) { r.deleteFirstTopic(); r.stop(); r.open() },
		"after a stop":   func(r *rig, _ *Log) { r.stop(); r.open(); r.deleteFirstTopic() },
		"before a crash": func(r *rig, _ *Log) { r.deleteFirstTopic(); r.crash(false); r.open() },
	}
	for name, remove := range ways {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(27) { // in laps from 18 on
				r := newRig(t, seed)
				r.cores, r.short, r.o.JournalRetention = 1+int(seed%2), true, retainFor
				r.o.Also, r.o.Durability = nil, []Durability{Fsync, Write}[seed/2%2]
				r.topic(2, 1, DefaultConfig())
				r.topic(1, 1, DefaultConfig())
				r.open()
				l := r.log(protocol.TopicPartition{Topic: topicID(2)})
				r.confide(l, 2+int(seed%5)*20)
				want := r.fill(3, 3000)
				remove(r, l)
				r.forgets()
				r.crash(true)
				r.open()
				r.holds("after erasure", map[protocol.TopicPartition][]byte{firstTP: want})
				r.stop()
			}
		})
	}
}

func TestMovedRecordsAreErased(t *testing.T) {
	r := newErasing(t, 2)
	l := r.log(firstTP)
	from, to := homeOf(l), r.shards[1-homeOf(l).core]
	r.confide(l, 1)
	r.put(to.Create(protocol.TopicPartition{Topic: topicID(2)}, "t2", l.cfg), makeBatch(t, 1, 10, r.now.Wall, 0))
	r.rounds(1) // second journal files and first checkpoints write the manifest, too
	from.BeginMove(l, to.core)
	for stage := MoveFlushing; stage != MoveDone && stage != MoveFailed; stage = from.MoveStage() {
		if stage == MoveReady {
			from.FreezeMove()
		}
		r.pass(1)
	}
	to.Import(from.TakeMoved(), l.cfg)
	r.deleteFirstTopic()
	if paths := r.holding(r.o.Dir); !slices.Contains(paths, manifest.Paths(r.o.Dir)[0]) {
		t.Fatalf("the manifest is not among %v", paths)
	}
	r.forgets()
	r.stop()
}

func newErasing(t *testing.T, cores int) *rig {
	r := newRig(t, 0)
	r.cores, r.o.JournalRetention = cores, retainFor
	r.topic(1, 1, DefaultConfig())
	r.open()
	return r
}

func TestBusyJournalIsHardlyErased(t *testing.T) {
	r := newErasing(t, 1)
	s, zeros := r.shards[0], 0
	r.failIO = func(io IO) int32 {
		if s.ops.At(io.ID).kind == opErase {
			zeros += io.Size()
		}
		return 0
	}
	for range 4 {
		r.fill(200, 10_000) // twice round
		checkpoints := s.Stats().Checkpoints
		if r.rounds(1); s.Stats().Checkpoints != checkpoints {
			t.Error("a checkpoint for the sake of erasure")
		}
	}
	if total, _ := s.j.Size(); int64(zeros) > total/4 {
		t.Errorf("%d bytes of zeros in a journal of %d", zeros, total)
	}
	r.stop()
}

// Were the journal all zeros, the start would take the checkpoint of the opening before for all there is.
func TestCheckpointLostAfterErasureRefuses(t *testing.T) {
	r := newErasing(t, 2)
	r.stop()
	r.open()
	s := homeOf(r.log(firstTP))
	r.shards = []*Shard{s} // without the other, the opening's checkpoints never become the base
	r.fill(3, 100)
	r.rounds(3)
	r.crash(false)
	if err := r.fs.Remove(manifest.CheckpointPath(r.o.Dir, s.openEpoch, s.core, manifest.Whole)); err != nil {
		t.Fatal(err)
	}
	if _, refused := errors.AsType[*CorruptError](r.openErr()); !refused {
		t.Error("records are missing, and the start goes on")
	}
}

// What the snapshot would replay is erased by a start that has appended nothing.
func TestSnapshotBesideAnErasedJournalRefuses(t *testing.T) {
	r := newRig(t, 0)
	r.o.JournalRetention, r.o.JournalDir = retainFor, "/fast"
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.fill(3, 100)
	r.crash(false)
	r.open()
	r.stop() // with a spare file, so that the next makes none
	r.open()
	r.fill(3, 100)
	r.crash(false)
	r.copyTree("/data", "/snapshot")
	r.open()
	r.rounds(1)
	r.crash(false)
	r.rename("/data", "/newer")
	r.rename("/snapshot", "/data")
	if err := r.openErr(); err == nil || !strings.Contains(err.Error(), "of one moment") {
		t.Fatal(err)
	}
}

func TestErasureSparesAFullDisk(t *testing.T) {
	r := newErasing(t, 1)
	r.confide(r.log(firstTP), 1)
	r.deleteFirstTopic()
	r.rounds(1)
	r.fs.SetCapacity(1)
	r.elapse(retainFor / 2)
	r.pass(2)
	if _, waits := r.shards[0].Condition(); waits != nil {
		t.Fatal(waits)
	}
	r.fs.SetCapacity(0)
	r.forgets()
	r.stop()
}

// A disk that hangs under them must show as one that hangs under a commit.
func TestCommitBehindZeros(t *testing.T) {
	r := newErasing(t, 1)
	s := r.shards[0]
	r.fill(1, 10)
	r.rounds(1)
	for r.now.Mono = r.now.Mono.Add(retainFor / 2); !s.j.Erasing(); r.turn() {
		r.perform(len(r.waiting))
	}
	s.AppendLeader(r.log(firstTP), makeBatch(t, 1, 10, r.now.Wall, 0), 1, r.now.Wall)
	if r.turn(); s.j.Last().Flying || !s.Hangs(r.now.Mono, 0) || s.Next() <= r.now.Mono {
		t.Errorf("%+v, hangs %t, next in %v", s.j.Last(), s.Hangs(r.now.Mono, 0), s.Next().Sub(r.now.Mono))
	}
	if r.settle(); s.Durable() != s.Staged() {
		t.Error("the commit does not follow")
	}
	r.stop()
}

func TestFailedErasure(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSPC, syscall.EAGAIN} {
		r := newErasing(t, 1)
		r.confide(r.log(firstTP), 1)
		r.deleteFirstTopic()
		left := 3
		r.failIO = func(io IO) int32 {
			if r.shards[0].ops.At(io.ID).kind != opErase || left == 0 {
				return 0
			}
			left--
			return -int32(errno)
		}
		if errno == syscall.EIO {
			r.rounds(1)
			r.now.Mono = r.now.Mono.Add(retainFor / 2)
			r.failsWith(errno)
			continue
		}
		r.forgets()
		r.stop()
	}
}

func TestLapsLostBehindAnEmptiedCheckpointRefuse(t *testing.T) {
	for _, lost := range []int{1, manifest.Laps} {
		r := newLapRig(t)
		r.until(firstCheckpoint + 1 + manifest.Laps)
		paths := r.lapFiles()
		r.crash(false)
		for _, path := range paths[len(paths)-lost:] {
			if err := r.fs.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
		bad, _ := errors.AsType[*CorruptError](r.openErr())
		if bad == nil || bad.File != paths[len(paths)-lost] || bad.Rule != "missing" {
			t.Errorf("without %d laps: %v", lost, bad)
		}
	}
}
