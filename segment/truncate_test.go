package segment

import (
	"bytes"
	"math"
	"testing"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/producer"
)

// cutWorld is one log that is appended to and cut, and what it has been after every step.
type cutWorld struct {
	*rig
	tp    protocol.TopicPartition
	was   []cutState      // since it was last certain
	start int64           // that was asked for
	next  map[int64]int32 // sequence that each producer goes on with; nil: to be looked up
	fill  uint64
	cuts  int
	deep  int // of them, below what was in memory
}

// cutState is what the log has once seq is durable.
type cutState struct {
	seq     Seq
	batches []modelBatch
}

// never is the number of an entry that there will not be: a cut is durable when the log is
// appended to again.
const never = Seq(math.MaxUint64)

func newCutWorld(t testing.TB, seed uint64) *cutWorld {
	w := &cutWorld{rig: newRig(t, seed), tp: protocol.TopicPartition{Topic: topicID(1), Partition: 1}}
	w.cores, w.budget, w.short = 2, 16<<20, seed%2 == 0
	w.o.Durability = []Durability{Fsync, Fsync, Write}[seed%3]
	w.o.CacheBytes = int64(w.rng.IntN(200_000))
	w.fs.SetDirect(seed%5 != 0)
	cfg := DefaultConfig()
	cfg.SegmentBytes = int64(4000 << w.rng.IntN(7))
	cfg.IndexInterval = int64(w.rng.IntN(3000))
	w.topic(1, 3, cfg)
	w.was = []cutState{{}}
	return w
}

func (w *cutWorld) state() []modelBatch { return w.was[len(w.was)-1].batches }

func ends(batches []modelBatch) int64 {
	if n := len(batches); n > 0 {
		return batches[n-1].next
	}
	return 0
}

// act appends a batch, moves the start, or cuts the log somewhere.
func (w *cutWorld) act() {
	l := w.log(w.tp)
	s, now := homeOf(l), w.state()
	if s.frozen(l) {
		return
	}
	if w.was[len(w.was)-1].seq == never {
		w.was = []cutState{{0, now}} // the cut is durable, and so is all before it
	}
	m := l.Marks()
	switch n := w.rng.IntN(60); {
	case n == 0 && m.High > m.Start:
		w.start = m.Start + 1 + w.rng.Int64N(m.High-m.Start)
		s.SetStart(l, w.start)
	case n < 4 && m.End > m.Start:
		to := m.Start + w.rng.Int64N(m.End-m.Start)
		if n < 3 { // most are shallow
			to = max(to, m.End-1-w.rng.Int64N(8))
		}
		if _, where := l.Locate(to, m.End, 1, false, nil); where == Cold {
			w.deep++
		}
		if !s.Truncate(l, to) {
			w.t.Fatal("a log that stays cannot be cut")
		}
		k := 0
		for k < len(now) && now[k].next <= to {
			k++
		}
		w.was, w.next = append(w.was, cutState{never, now[:k:k]}), nil
		w.cuts++
	default:
		pid := w.rng.Int64N(5) - 1
		v := makeProducerBatch(w.t, 1+w.rng.IntN(5), w.rng.IntN(2500), w.now.Wall-w.rng.Int64N(20), w.fill, pid, 0,
			w.sequences()[pid])
		w.fill++
		if s.Admit(len(v)) != Admitted {
			return
		}
		base, seq := s.AppendLeader(l, v, int32(1+w.fill/50), w.now.Wall)
		w.next[pid] = v.BaseSequence() + v.LastOffsetDelta() + 1
		w.was = append(w.was, cutState{seq, append(now, modelBatch{base: base, next: v.NextOffset(), bytes: bytes.Clone(v)})})
	}
}

func (w *cutWorld) sequences() map[int64]int32 {
	if w.next == nil {
		w.next = map[int64]int32{}
		for _, b := range w.state() {
			v := batch.View(b.bytes)
			w.next[v.ProducerID()] = v.BaseSequence() + v.LastOffsetDelta() + 1
		}
	}
	return w.next
}

func (w *cutWorld) live(steps int) {
	for range steps {
		for range w.rng.IntN(5) {
			w.act()
		}
		if w.rng.IntN(12) == 0 {
			homeOf(w.log(w.tp)).checkpoint.first = true
		}
		w.turn()
		w.perform(w.rng.IntN(5))
		if err := homeOf(w.log(w.tp)).Err(); err != nil && !w.fs.Off() {
			w.t.Fatal(err)
		}
	}
}

// move brings the log to the other core, where it is as it is now. It may be cut on the way:
// then it stays.
func (w *cutWorld) move() {
	l := w.log(w.tp)
	s, to := homeOf(l), w.shards[1-homeOf(l).core]
	if !s.BeginMove(l, to.core) {
		return
	}
	for i := range 20_000 {
		switch s.MoveStage() {
		case MoveFlushing:
			w.act()
		case MoveReady:
			s.FreezeMove()
		case MoveDone:
			to.Import(s.TakeMoved(), l.cfg)
			w.was = []cutState{{0, w.state()}}
			return
		case MoveFailed:
			if !l.Frozen() {
				w.t.Fatal("the move fails")
			}
			s.CancelMove()
			return
		}
		w.turn()
		w.perform(1 + w.rng.IntN(5))
		if i == 19_999 {
			w.dump()
			w.t.Fatal("a move takes for ever")
		}
	}
}

// check finds out what the log is after an opening: something that it has been since what was
// last durable.
func (w *cutWorld) check(durable Seq) {
	w.t.Helper()
	l := w.log(w.tp)
	if l.Fault() != nil {
		w.t.Fatalf("set aside: %v", l.Fault())
	}
	m := l.Marks()
	if m.Start > w.start {
		w.t.Fatalf("start %d, only %d was asked for", m.Start, w.start)
	}
	w.start = m.Start
	var got []byte
	if m.End > m.Start {
		got = w.readAll(l, m.Start, m.End, 1+w.rng.IntN(20_000))
	}
	for i := len(w.was) - 1; i >= 0; i-- {
		state := w.was[i].batches
		if max(ends(state), m.Start) == m.End {
			var want []byte
			for _, b := range state {
				if b.next > m.Start {
					want = append(want, b.bytes...)
				}
			}
			if bytes.Equal(want, got) {
				w.was, w.next = []cutState{{0, state}}, nil
				w.checkProducers(l)
				return
			}
		}
		if w.was[i].seq <= durable {
			break
		}
	}
	w.t.Fatalf("the log ends at %d; it was never so since what was durable", m.End)
}

// checkProducers: every producer goes on where its last batch ended, and nowhere else.
func (w *cutWorld) checkProducers(l *Log) {
	w.t.Helper()
	for pid, next := range w.sequences() {
		if pid < 0 {
			continue
		}
		check := func(seq, count int32, want producer.Code) {
			if v := l.Producers().Check(producer.Batch{PID: pid, BaseSeq: seq, Count: count}, 0, w.now.Wall); v.Code != want {
				w.t.Fatalf("sequence %d of producer %d, which goes on with %d, is %v", seq, pid, next, v.Code)
			}
		}
		check(next, 1, producer.Accept)
		check(next+1, 1, producer.OutOfOrder)
	}
}

// TestTruncations cuts a log at any offset and time: in memory and in sealed segments, beside
// checkpoints, new starts and moves. However its life ends, it opens as it was.
func TestTruncations(t *testing.T) {
	cuts, deep := 0, 0
	for seed := range uint64(80) {
		ok := t.Run("", func(t *testing.T) {
			w := newCutWorld(t, seed)
			w.open()
			for range 4 {
				w.live(20 + w.rng.IntN(250))
				if w.rng.IntN(4) == 0 {
					w.move()
					w.live(w.rng.IntN(60))
				}
				durable := homeOf(w.log(w.tp)).Durable()
				if w.was[len(w.was)-1].seq == never && !w.log(w.tp).Frozen() {
					w.was = w.was[len(w.was)-1:]
				}
				switch how := w.rng.IntN(4); {
				case how == 0:
					w.settle()
					w.was = w.was[len(w.was)-1:]
					w.stop()
				case how == 1 && w.o.Durability == Fsync:
					w.crash(true)
				default:
					w.crash(false)
				}
				w.open()
				w.check(durable)
			}
			w.settle()
			w.check(0)
			w.stop()
			cuts += w.cuts
			deep += w.deep
		})
		if !ok {
			t.Fatalf("seed %d", seed)
		}
	}
	t.Logf("%d cuts, %d of them below memory", cuts, deep)
	if cuts < 500 || deep < 100 {
		t.Fatal("too few")
	}
}

// TestTruncateUnderACheckpoint: a checkpoint that has noted the log ends after it was cut.
func TestTruncateUnderACheckpoint(t *testing.T) {
	r := newRig(t, 1)
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.fill(5, 3000)
	r.settle()
	s, l := r.shards[0], r.log(firstTP)
	high := l.Marks().High
	for i := range 4 {
		s.AppendLeader(l, makeBatch(t, 1, 3000, r.now.Wall, uint64(i)), 1, r.now.Wall)
	}
	s.checkpoint.first = true
	r.turn() // the commit flies, and the checkpoint notes the log
	s.Truncate(l, high)
	r.settle()
	if l.Frozen() || l.Marks().End != high {
		t.Fatalf("frozen %v, %+v, cut to %d", l.Frozen(), l.Marks(), high)
	}
	r.crash(false)
	r.open()
	if end := r.log(firstTP).Marks().End; end != high {
		t.Fatalf("the log ends at %d, it was cut to %d", end, high)
	}
	r.settle()
	r.stop()
}

// TestTruncateMany: thousands of logs are cut by few writes, while another one is appended to.
func TestTruncateMany(t *testing.T) {
	r := newRig(t, 2)
	const logs = 3000
	r.budget, r.o.JournalMax = 256<<20, 64<<20
	r.topic(1, logs+1, DefaultConfig())
	r.open()
	s := r.shards[0]
	tp := func(p int32) protocol.TopicPartition { return protocol.TopicPartition{Topic: topicID(1), Partition: p} }
	add := func(p int32) {
		s.AppendLeader(r.log(tp(p)), makeBatch(t, 1, 100, r.now.Wall, uint64(p)), 1, r.now.Wall)
	}
	for p := range int32(logs) {
		for range 3 {
			add(p)
		}
		if p%100 == 0 {
			r.settle()
		}
	}
	r.settle()
	before := s.shared.manifest.Generation()
	for p := range int32(logs) {
		s.Truncate(r.log(tp(p)), 2)
	}
	appended := int64(0)
	for frozen := true; frozen; frozen = r.log(tp(0)).Frozen() || r.log(tp(logs-1)).Frozen() {
		add(logs)
		appended++
		r.turn()
		r.perform(len(r.waiting))
		if appended > 5000 {
			t.Fatal("it takes for ever")
		}
	}
	r.settle()
	if n := s.shared.manifest.Generation() - before; n > 3 {
		t.Errorf("%d writes", n)
	}
	r.now.Mono += clock.Instant(1e9)
	r.crash(true)
	r.open()
	for p := range int32(logs) {
		if end := r.log(tp(p)).Marks().End; end != 2 {
			t.Fatalf("log %d ends at %d", p, end)
		}
	}
	if end := r.log(tp(logs)).Marks().End; end != appended {
		t.Fatalf("the other log ends at %d of %d", end, appended)
	}
	r.settle()
	r.stop()
}

// TestTruncateBeforeAStop: a clean stop does not wait for cuts that have not begun, and ends those
// that have.
func TestTruncateBeforeAStop(t *testing.T) {
	for turns := range 12 {
		r := newRig(t, uint64(turns))
		r.topic(1, 40, DefaultConfig())
		r.open()
		s := r.shards[0]
		for _, l := range s.Logs() {
			for i := range 3 {
				s.AppendLeader(l, makeBatch(t, 1, 2000, r.now.Wall, uint64(i)), 1, r.now.Wall)
			}
		}
		r.settle()
		for _, l := range s.Logs() {
			s.Truncate(l, 1)
		}
		for range turns {
			r.turn()
			r.perform(1)
		}
		s.Drain()
		for i := 0; !s.Drained(); i++ {
			r.turn()
			r.perform(len(r.waiting))
			if i > 10_000 {
				t.Fatal("the stop never ends")
			}
		}
		r.close()
		r.open()
		for _, l := range r.shards[0].Logs() {
			if end := l.Marks().End; !r.rep.Clean || end != 1 && end != 3 || turns == 0 && end == 1 {
				t.Fatalf("after %d turns: log %d ends at %d, clean %v", turns, l.TP.Partition, end, r.rep.Clean)
			}
		}
		r.stop()
	}
}
