package segment

import (
	"bytes"
	"errors"
	"syscall"
	"testing"
	"time"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/partdir"
)

const throughSize = 300_000

// throughRig has one log, with the default ThroughMin.
type throughRig struct {
	*rig
	want []byte
	sent int32
}

func newThroughRig(t *testing.T, change func(r *rig)) *throughRig {
	r := &throughRig{rig: newRig(t, 0)}
	r.o.ThroughMin, r.o.JournalFile, r.o.JournalMax = 0, 16<<20, 64<<20
	r.topic(1, 1, DefaultConfig())
	if change != nil {
		change(r.rig)
	}
	r.open()
	return r
}

// put appends batches in one turn.
func (r *throughRig) put(n, size int) {
	r.t.Helper()
	for range n {
		v := makeProducerBatch(r.t, 1, size, r.now.Wall, uint64(r.sent), 7, 0, r.sent)
		if r.shards[0].Admit(len(v)) != Admitted {
			r.t.Fatal("not admitted")
		}
		r.shards[0].AppendLeader(r.log(firstTP), v, 1, r.now.Wall)
		r.want, r.sent = append(r.want, v...), r.sent+1
	}
}

// acked turns until all is durable.
func (r *throughRig) acked() {
	r.t.Helper()
	for s, i := r.shards[0], 0; s.Durable() < s.Staged(); i++ {
		if i > 1000 {
			r.t.Fatal("never acknowledged")
		}
		r.turn()
		r.perform(len(r.waiting))
	}
}

// bursts are rounds of eight large batches.
func (r *throughRig) bursts(n int) {
	r.t.Helper()
	for range n {
		r.put(8, throughSize)
		r.acked()
	}
}

// warm makes the next large batches go through.
func (r *throughRig) warm() {
	r.bursts(1)
	r.settle()
	r.bursts(1)
	if r.shards[0].Stats().Through == 0 {
		r.t.Fatal("nothing was written through")
	}
}

// lose cuts the power, starts again and compares.
func (r *throughRig) lose() {
	r.t.Helper()
	producers := producersOf(r.log(firstTP))
	r.crash(true)
	r.open()
	l := r.log(firstTP)
	if got := r.readAll(l, 0, l.Marks().End, 1<<20); !bytes.Equal(got, r.want) {
		r.t.Fatalf("%d bytes of %d, or others", len(got), len(r.want))
	}
	if got := producersOf(l); got != producers {
		r.t.Fatalf("producers %q, were %q", got, producers)
	}
}

func TestLargeBatchesAreWrittenOnce(t *testing.T) {
	for _, dsync := range []bool{true, false} {
		r := newThroughRig(t, func(r *rig) { r.fs.SetDsync(dsync) })
		r.warm()
		before, had := r.shards[0].Stats(), len(r.want)
		for range 10 {
			r.put(3, 5000) // these are in the journal, and in blocks that a start will not write
			r.bursts(1)
		}
		after, size := r.shards[0].Stats(), uint64(len(r.want)-had)
		if disk := after.CommitBytes + after.Flushed - before.CommitBytes - before.Flushed; disk > size+size/20 {
			t.Errorf("%d bytes were written for %d", disk, size)
		}
		r.lose()
		if r.rep.Replayed > int64(size/10) {
			t.Errorf("a start has replayed %d bytes", r.rep.Replayed)
		}
		r.bursts(2)
		r.lose()
		r.stop()
	}
}

func TestWhatIsNotWrittenThrough(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *rig)
		n      int
	}{
		"one at a time":      {nil, 1},
		"a journal apart":    {func(r *rig) { r.o.JournalDir = "/fast" }, 8},
		"durability write":   {func(r *rig) { r.o.Durability = Write }, 8},
		"a larger threshold": {func(r *rig) { r.o.ThroughMin = 2 * throughSize }, 8},
	} {
		r := newThroughRig(t, c.change)
		for range 4 {
			r.shards[0].checkpoint.first = true
			r.put(c.n, throughSize)
			r.settle()
		}
		if n := r.shards[0].Stats().Through; n > 0 {
			t.Errorf("%s: %d bytes", name, n)
		}
		r.stop()
	}
}

// failThrough has large batches go through, behind others that were written without a sync, while one kind of operation
// on their segment fails.
func (r *throughRig) failThrough(kind IOKind, errno syscall.Errno) {
	r.t.Helper()
	r.warm()
	r.put(5, 200_000)
	r.settle()
	fd, hit := r.log(firstTP).active().fd.f.Fd(), false
	r.failIO = func(io IO) int32 {
		if io.Fd != fd || io.Kind != kind {
			return 0
		}
		hit = true
		return -int32(errno)
	}
	r.put(8, throughSize)
	for i := 0; !hit && i < 1000; i++ {
		r.turn()
		r.perform(len(r.waiting))
	}
	if !hit {
		r.t.Errorf("no operation of kind %d", kind)
	}
}

// A segment that cannot be written holds no acknowledgement up: the journal takes the batches after all.
func TestWriteThroughFallsBack(t *testing.T) {
	for _, direct := range []bool{true, false} {
		for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EPERM} {
			r := newThroughRig(t, func(r *rig) {
				r.fs.SetDirect(direct)
				r.fs.SetDsync(direct) // else the write is a sync
			})
			r.failThrough(IOWrite, errno)
			r.acked()
			r.failIO = nil
			r.lose()
			r.stop()
		}
	}
}

// A sync that fails may have lost what was written before, whatever reason it gives, and the next would not tell (D4).
// So may a durable write through the page cache.
func TestFailedSyncOfWriteThroughIsFinal(t *testing.T) {
	for _, kind := range []IOKind{IOSync, IOWrite} {
		for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EPERM} {
			r := newThroughRig(t, func(r *rig) { r.fs.SetDirect(kind == IOSync) })
			if r.failThrough(kind, errno); !errors.Is(r.shards[0].err, errno) {
				t.Errorf("kind %d, %v: the shard's error is %v", kind, errno, r.shards[0].err)
			}
			r.crash(true)
			r.abandon()
		}
	}
}

// A checkpoint that tried again would give back the journal files that have the only copy.
func TestFailedSyncOfCheckpointIsFinal(t *testing.T) {
	for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.ENOMEM, syscall.EPERM} {
		var faults *vfs.Faults
		r := newThroughRig(t, func(r *rig) {
			faults = vfs.Faulty(r.fs)
			r.use = faults
			r.fs.SetDirect(false)
		})
		r.put(5, 200_000)
		r.settle()
		faults.Add(&vfs.Rule{Calls: vfs.CallSync, Name: partdir.Log, Err: errno, Count: 1})
		r.shards[0].checkpoint.first = true
		for range 200 {
			r.now.Mono = r.now.Mono.Add(retrySpace / 4)
			r.turn()
			r.perform(len(r.waiting))
		}
		if !errors.Is(r.shards[0].err, errno) {
			t.Errorf("%v: the shard's error is %v", errno, r.shards[0].err)
		}
		r.lose()
		r.stop()
	}
}

// Followers get records when the leader begins to write them, and a broker whose disk hangs gives its lease up.
func TestWriteThroughCountsAsACommit(t *testing.T) {
	r := newThroughRig(t, nil)
	r.warm()
	s := r.shards[0]
	begun := s.Commits()
	r.put(1, throughSize)
	hangs := func() bool { return s.Hangs(r.now.Mono.Add(time.Minute), 0) }
	if r.turn(); s.j.Last().Flying || s.Commits() == begun || !hangs() {
		t.Errorf("the journal writes: %v; begun: %d; would hang: %v", s.j.Last().Flying, s.Commits()-begun, hangs())
	}
	if r.acked(); hangs() {
		t.Error("it is still committing")
	}
	r.stop()
}

// Of two who sync a file at the same time only one may hear of an error.
func TestCheckpointAndWriteThroughTakeTurns(t *testing.T) {
	r := newThroughRig(t, nil)
	r.warm()
	s := r.shards[0]
	for made := s.Stats().Checkpoints; s.Stats().Checkpoints < made+5; r.perform(1 + r.rng.IntN(3)) {
		if s.checkpoint.first = true; s.Staged() < s.Durable()+6 && s.Admit(throughSize+100) == Admitted {
			r.put(1, throughSize)
		}
		if r.turn(); s.checkpoint.state == checkpointWriting && (s.fl.throughFlies() || r.log(firstTP).through.syncing) {
			t.Fatal("both at a time")
		}
	}
	r.acked()
	r.lose()
	r.stop()
}

// A start that has too little memory for its journal writes some out. What a later entry relies on must not be among it.
func TestStartDoesNotRewriteWhatWasWrittenThrough(t *testing.T) {
	r := newThroughRig(t, func(r *rig) { r.o.JournalFile, r.o.JournalMax = 64<<20, 192<<20 })
	r.warm()
	for range 150 {
		r.put(1, 200_000)
		r.settle()
	}
	r.bursts(1)
	writes := &vfs.Rule{Calls: vfs.CallWrite, Name: partdir.Log, Err: syscall.EIO}
	faults := vfs.Faulty(r.fs, writes)
	r.use, r.budget = faults, 24<<20
	r.lose()
	if r.rep.Replayed < r.budget || faults.Hits(writes) > 0 {
		t.Errorf("%d bytes replayed, %d writes", r.rep.Replayed, faults.Hits(writes))
	}
	faults.Clear()
	r.stop()
}

// Nor where it is one of many small logs, which go in batches at other times.
func TestStartDoesNotRewriteSmallLogs(t *testing.T) {
	const others = 200
	r := newThroughRig(t, func(r *rig) {
		r.o.JournalFile, r.o.JournalMax, r.budget = 64<<20, 192<<20, 256<<20
		r.topic(2, others, DefaultConfig())
	})
	r.warm()
	r.checkpoint()
	r.put(1, 200_000)
	for p := range int32(others) {
		l := r.log(protocol.TopicPartition{Topic: topicID(2), Partition: p})
		r.rig.put(l, makeBatch(t, 1, 200_000, r.now.Wall, uint64(p)))
		r.settle()
	}
	r.bursts(1)
	writes := &vfs.Rule{Calls: vfs.CallWrite, Name: r.log(firstTP).active().path(partdir.Log), Err: syscall.EIO}
	faults := vfs.Faulty(r.fs, writes)
	r.use, r.budget = faults, 24<<20
	r.lose()
	if r.rep.Replayed < r.budget || faults.Hits(writes) > 0 {
		t.Errorf("%d bytes replayed, %d writes", r.rep.Replayed, faults.Hits(writes))
	}
	faults.Clear()
	r.stop()
}

// What was written through is in one place only, as if a checkpoint had passed.
func TestDamageOfWhatWasWrittenThrough(t *testing.T) {
	r := newThroughRig(t, nil)
	r.warm()
	r.bursts(1)
	name := r.log(firstTP).active().path(partdir.Log)
	r.crash(true)
	r.flip(name, int64(len(r.want)-throughSize/2))
	r.open()
	l, s := r.log(firstTP), r.shards[0]
	if res := r.await(s, s.Read(l, l.Marks().End-1, l.Marks().End, 1<<20, false)); res.Code != protocol.CorruptMessage {
		t.Errorf("a flipped bit: %v", res.Code)
	}
	r.crash(true)
	if err := vfs.Resize(r.fs, name, vfs.ReadWrite, floor(int64(len(r.want)))-block); err != nil {
		t.Fatal(err)
	}
	if r.open(); r.log(firstTP).Fault() == nil {
		t.Error("a log whose file is too short is served")
	}
	r.stop()
}
