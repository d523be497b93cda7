package segment

import (
	"bytes"
	"testing"

	"millrace/protocol"
	"millrace/segment/manifest"
	"millrace/segment/producer"
)

// moveWorld is one log that goes from shard to shard, and what was appended to it.
type moveWorld struct {
	*rig
	tp    protocol.TopicPartition
	sent  []moveSent
	acked int64 // end of what was acknowledged
	start int64 // the last that was asked for
	fill  uint64
	moved int
}

// moveSent is one batch.
type moveSent struct {
	mem        []byte
	base, next int64
	shard      *Shard
	seq        Seq
}

func newMoveWorld(t testing.TB, seed uint64, d Durability) *moveWorld {
	w := &moveWorld{rig: newRig(t, seed), tp: protocol.TopicPartition{Topic: topicID(1), Partition: 1}}
	w.cores, w.budget = 2+int(seed%2), 16<<20
	w.o.Durability = d
	w.fs.SetDirect(seed%3 != 0)
	cfg := DefaultConfig()
	cfg.SegmentBytes, cfg.IndexInterval = 40_000, 300
	w.topic(1, 3, cfg)
	return w
}

// home is the log and its shard; nil between two shards.
func (w *moveWorld) home() *Log {
	var found *Log
	for _, s := range w.shards {
		if l := s.Find(w.tp); l != nil {
			if found != nil {
				w.t.Fatal("the log is on two cores")
			}
			found = l
		}
	}
	return found
}

func (w *moveWorld) end() int64 {
	if n := len(w.sent); n > 0 {
		return w.sent[n-1].next
	}
	return 0
}

func (w *moveWorld) append() {
	l := w.home()
	if l == nil || homeOf(l).frozen(l) {
		return
	}
	s := homeOf(l)
	w.fill++
	v := makeProducerBatch(w.t, 1+w.rng.IntN(4), w.rng.IntN(3000), w.now.Wall, w.fill, 7, 0, int32(w.end()))
	if s.Admit(len(v)) != Admitted {
		return
	}
	base, seq := s.AppendLeader(l, v, 1, w.now.Wall)
	if base != w.end() {
		w.t.Fatalf("appended at %d, the end was %d", base, w.end())
	}
	w.sent = append(w.sent, moveSent{bytes.Clone(v), base, v.NextOffset(), s, seq})
}

// step lets a little happen.
func (w *moveWorld) step() {
	w.turn()
	w.perform(1 + w.rng.IntN(5))
	for i := range w.sent {
		if b := &w.sent[i]; b.shard != nil && b.shard.Err() == nil && b.shard.Durable() >= b.seq {
			w.acked = max(w.acked, b.next)
		}
	}
}

func (w *moveWorld) work(n int) {
	for range n {
		w.append()
		if l := w.home(); l != nil && !homeOf(l).frozen(l) && w.rng.IntN(40) == 0 && l.Marks().High > w.start {
			w.start += 1 + w.rng.Int64N(l.Marks().High-w.start)
			homeOf(l).SetStart(l, w.start)
		}
		w.step()
	}
}

// move brings the log to another shard while it is appended to. False: the power failed.
func (w *moveWorld) move(to int) bool {
	w.t.Helper()
	l := w.home()
	s := homeOf(l)
	if !s.BeginMove(l, to) {
		w.t.Fatal("a move is refused")
	}
	for range 20_000 {
		switch s.MoveStage() {
		case MoveFlushing:
			w.append()
		case MoveReady:
			s.FreezeMove()
		case MoveDone:
			if w.acked != w.end() {
				w.t.Fatalf("%d of %d are acknowledged", w.acked, w.end())
			}
			p := s.TakeMoved()
			for !w.shards[to].MayImport() {
				w.step()
			}
			w.shards[to].Import(p, l.cfg)
			w.moved++
			return true
		case MoveFailed:
			if !w.fs.Off() {
				w.t.Fatalf("the move fails: %v", s.Err())
			}
			return false
		}
		w.step()
		if w.fs.Off() {
			return false
		}
	}
	w.dump()
	w.t.Fatalf("a move takes for ever: %v", s.MoveStage())
	return false
}

// check holds the log of a new opening against what was appended.
func (w *moveWorld) check() {
	w.t.Helper()
	l := w.home()
	if l == nil {
		w.t.Fatal("the log is nowhere")
	}
	m := l.Marks()
	if m.End < w.acked || m.End > w.end() {
		w.t.Fatalf("end %d, acknowledged %d, appended %d", m.End, w.acked, w.end())
	}
	for len(w.sent) > 0 && w.sent[len(w.sent)-1].next > m.End {
		w.sent = w.sent[:len(w.sent)-1]
	}
	if w.end() != m.End {
		w.t.Fatalf("end %d is in the midst of a batch", m.End)
	}
	for i := range w.sent {
		w.sent[i].shard = nil
	}
	w.acked, w.start = m.End, m.Start
	var want []byte
	for i := range w.sent {
		if w.sent[i].next > m.Start {
			want = append(want, w.sent[i].mem...)
		}
	}
	if m.Start < m.End && !bytes.Equal(w.readAll(l, m.Start, m.End, 1+w.rng.IntN(30_000)), want) {
		w.t.Fatal("other bytes than were appended")
	}
	if n := len(w.sent); n > 0 {
		last := w.sent[n-1]
		d := l.Producers().Check(producer.Batch{PID: 7, Epoch: 0, BaseSeq: int32(last.base), Count: int32(last.next - last.base)}, 0, w.now.Wall)
		if d.Code != producer.Duplicate || d.BaseOffset != last.base {
			w.t.Fatalf("the last batch once more: %+v", d)
		}
		d = l.Producers().Check(producer.Batch{PID: 7, Epoch: 0, BaseSeq: int32(last.next), Count: 1}, 0, w.now.Wall)
		if d.Code != producer.Accept {
			w.t.Fatalf("the next batch: %+v", d)
		}
	}
}

// again ends the life and begins another.
func (w *moveWorld) again(power bool) {
	w.t.Helper()
	w.crash(power)
	w.fs.PowerOffAfter(1 << 40)
	w.open()
	w.check()
}

// TestMoveCrashes cuts the power at every call of the file system that a move makes, once
// and back, and at the openings after it.
func TestMoveCrashes(t *testing.T) {
	for seed := range uint64(4) {
		d := []Durability{Fsync, Write}[seed/2%2]
		for cut := int64(0); ; cut++ {
			w := newMoveWorld(t, seed, d)
			w.open()
			from := homeOf(w.home()).core
			w.work(60)
			if cut%3 == 0 {
				w.shards[from].checkpoint.first = true
			}
			to := (from + 1) % w.cores
			w.fs.PowerOffAfter(cut)
			whole := w.move(to)
			if whole {
				w.work(10)
				whole = !w.fs.Off() && w.move(from)
			}
			over := whole && !w.fs.Off()
			w.again(d == Fsync)
			if over && homeOf(w.home()).core != from {
				t.Fatalf("seed %d: the log is not where it went last", seed)
			}
			w.work(30)
			if !w.move((homeOf(w.home()).core + 1) % w.cores) {
				t.Fatal("no move after a crash")
			}
			w.work(10)
			at := homeOf(w.home()).core
			w.again(w.rng.IntN(2) == 0 && d == Fsync)
			if homeOf(w.home()).core != at {
				t.Fatalf("seed %d, cut %d: on core %d, it went to %d", seed, cut, homeOf(w.home()).core, at)
			}
			w.stop()
			w.open()
			w.check()
			if !w.rep.Clean || homeOf(w.home()).core != at {
				t.Fatalf("seed %d, cut %d: after a clean stop: %+v, core %d", seed, cut, w.rep,
					homeOf(w.home()).core)
			}
			w.close()
			if over {
				t.Logf("seed %d: %d cuts", seed, cut)
				break
			}
			if cut > 3000 {
				t.Fatal("a move makes too many calls")
			}
		}
	}
}

// TestMovesAbout moves a log about for many lives; the number of cores changes, and other
// logs stay where they are.
func TestMovesAbout(t *testing.T) {
	lives := 0
	for seed := range uint64(40) {
		w := newMoveWorld(t, seed+100, []Durability{Fsync, Write}[seed%2])
		w.open()
		last := map[int]int{} // where it was when there were so many cores
		for range 6 {
			lives++
			for range 1 + w.rng.IntN(4) {
				w.work(w.rng.IntN(60))
				if w.rng.IntN(3) == 0 {
					for _, s := range w.shards {
						s.checkpoint.first = true
					}
				}
				if l := w.home(); w.cores > 1 {
					w.move((homeOf(l).core + 1 + w.rng.IntN(w.cores-1)) % w.cores)
				}
			}
			w.work(w.rng.IntN(30))
			at, cores := homeOf(w.home()).core, w.cores
			last[cores] = at
			clean := w.rng.IntN(3) == 0
			if clean {
				w.stop()
			} else {
				w.crash(w.o.Durability == Fsync && w.rng.IntN(2) == 0)
			}
			if w.rng.IntN(3) == 0 {
				w.cores = 1 + w.rng.IntN(4)
			}
			w.open()
			w.check()
			want := CoreOf(w.tp, w.cores)
			if cores == w.cores {
				want = at
			}
			got := homeOf(w.home()).core
			if before, ok := last[w.cores]; ok && !clean && got == before {
				continue // a life that ended before its first checkpoint left the record of an earlier one
			}
			if got != want {
				t.Fatalf("seed %d: on core %d of %d, want %d (was %d of %d)", seed, got, w.cores, want, at, cores)
			}
		}
		w.stop()
	}
	t.Logf("%d lives", lives)
}

// TestOldManifestRefuses: a start with one from before a move is refused when anything relies on that.
func TestOldManifestRefuses(t *testing.T) {
	for _, checkpointed := range []bool{false, true} {
		w := newMoveWorld(t, 11, Fsync)
		w.open()
		w.work(30)
		from := homeOf(w.home()).core
		old, err := w.fs.ReadFile(manifest.Paths("/data")[0])
		if err != nil {
			t.Fatal(err)
		}
		if !w.move((from + 1) % w.cores) {
			t.Fatal("no move")
		}
		w.append()
		w.settle()
		if checkpointed { // the old core's checkpoint has the log no more
			w.shards[from].checkpoint.first = true
			w.settle()
		}
		w.crash(false)
		for _, path := range manifest.Paths("/data") {
			if err := w.fs.WriteFile(path, old); err != nil {
				t.Fatal(err)
			}
		}
		if err = w.openErr(); err == nil {
			t.Fatalf("checkpointed %v: a start with a manifest from before the move", checkpointed)
		}
		t.Log(err)
	}
}

// TestCancelledMove: a log that stays is appended to as if nothing had been.
func TestCancelledMove(t *testing.T) {
	for seed := range uint64(20) {
		w := newMoveWorld(t, seed+200, Fsync)
		w.open()
		for range 5 {
			w.work(20)
			l := w.home()
			s := homeOf(l)
			s.BeginMove(l, (s.core+1)%w.cores)
			wait := w.rng.IntN(6)
			for n := 0; s.MoveStage() < MoveWriting && n < 3000; n++ {
				if s.MoveStage() == MoveReady {
					s.FreezeMove()
				}
				if s.MoveStage() == MoveSettling && n%6 >= wait {
					break
				}
				w.step()
			}
			if !s.CancelMove() {
				for s.MoveStage() != MoveDone {
					w.step()
				}
				p := s.TakeMoved()
				w.shards[(s.core+1)%w.cores].Import(p, l.cfg)
			}
			w.work(5)
		}
		w.again(true)
		w.settle()
		w.stop()
		w.open()
		w.check()
		w.close()
	}
}

// TestMovedCompacted: a compacted log moves between rounds of the cleaner.
func TestMovedCompacted(t *testing.T) {
	swaps := uint64(0)
	for seed := range uint64(25) {
		w := newCleanWorld(t, seed)
		w.cores = 2
		w.open()
		for range 4 {
			w.eager()
			w.life(100)
			for range 2 {
				tp := w.keys[w.rng.IntN(len(w.keys))]
				moveOne(w.rig, tp)
				w.life(20)
			}
			acked := w.life(100)
			w.crash(w.rng.IntN(2) == 0)
			w.open()
			w.checkMoved(acked)
		}
		swaps += w.swaps
	}
	if swaps == 0 {
		t.Fatal("nothing was compacted")
	}
}

// moveOne moves a log, wherever it is, to the other of two cores.
func moveOne(r *rig, tp protocol.TopicPartition) {
	r.t.Helper()
	moveTo(r, r.log(tp), 1-homeOf(r.log(tp)).core)
}

func moveTo(r *rig, l *Log, core int) {
	r.t.Helper()
	s := homeOf(l)
	if !s.BeginMove(l, core) {
		r.t.Fatal("a move is refused")
	}
	for range 20_000 {
		switch s.MoveStage() {
		case MoveReady:
			s.FreezeMove()
		case MoveDone:
			r.shards[core].Import(s.TakeMoved(), l.cfg)
			return
		case MoveFailed:
			s.CancelMove() // the disk is full
			return
		}
		r.turn()
		r.perform(1 + r.rng.IntN(6))
		r.now.Mono += 5e6
	}
	r.dump()
	r.t.Fatalf("a move takes for ever: %v", s.MoveStage())
}

// checkMoved is check, for acknowledgements that came from several cores.
func (w *cleanWorld) checkMoved(acked map[protocol.TopicPartition]int64) {
	w.t.Helper()
	w.check(acked)
}
