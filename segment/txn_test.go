package segment

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/beside"
	"millrace/segment/partdir"
	"millrace/segment/producer"
)

// txnWorld is a log with transactions of several producers.
type txnWorld struct {
	*rig
	tp   protocol.TopicPartition
	recs []txnBatch
	seqs map[int64]int32
}

// txnBatch is a batch of the log: of a transaction, or its end.
type txnBatch struct {
	pid        int64
	base, next int64
	ends       bool
	kind       batch.Marker
}

func newTxnWorld(t *testing.T, seed uint64) *txnWorld {
	w := &txnWorld{rig: newRig(t, seed), tp: protocol.TopicPartition{Topic: topicID(1)}, seqs: map[int64]int32{}}
	cfg := DefaultConfig()
	cfg.SegmentBytes, cfg.IndexInterval = int64(2000+w.rng.IntN(20_000)), 200
	w.topic(1, 1, cfg)
	w.o.CacheBytes = int64(w.rng.IntN(64 << 10))
	w.open()
	return w
}

// add appends a batch of a transaction, or a marker.
func (w *txnWorld) add() {
	if homeOf(w.log(w.tp)).Admit(8000) != Admitted {
		return
	}
	r := txnBatch{pid: w.rng.Int64N(6)}
	if r.ends = w.rng.IntN(5) == 0; r.ends {
		r.kind = batch.Marker(w.rng.IntN(2))
	}
	w.write(r)
}

// write appends what r says, for which there is room.
func (w *txnWorld) write(r txnBatch) {
	l := w.log(w.tp)
	s := homeOf(l)
	var b batch.Builder
	var v batch.View
	if r.ends {
		v = batch.EndTxn(&b, r.kind, r.pid, 0, 3, w.now.Wall)
	} else {
		b.Reset(batch.Options{Transactional: true, Idempotent: true, ProducerID: r.pid, BaseSequence: w.seqs[r.pid]})
		for range 1 + w.rng.IntN(3) {
			b.Add(w.now.Wall, nil, make([]byte, w.rng.IntN(500)), nil)
			w.seqs[r.pid]++
		}
		v, _ = b.Finish()
	}
	r.base, _ = s.AppendLeader(l, slices.Clone(v), 0, w.now.Wall)
	r.next = r.base + int64(v.Count())
	w.recs = append(w.recs, r)
}

// mend has the files beside a finished segment made anew.
func (w *txnWorld) mend(g *seg) {
	if g.finished() && w.fs.Remove(g.path(partdir.Times)) == nil {
		homeOf(g.log).rd.loadIndex(g, beside.ForSearch)
	}
}

// aborted are the transactions that were aborted, and how far the log is stable, by a plain reading.
func (w *txnWorld) aborted(high int64) (list []Abort, stable int64) {
	open := map[int64]int64{}
	stable = high
	for _, r := range w.recs {
		first, is := open[r.pid]
		switch {
		case !r.ends && !is:
			open[r.pid] = r.base
		case r.ends && is:
			if delete(open, r.pid); r.kind == batch.Abort {
				list = append(list, Abort{PID: r.pid, First: first, Last: r.base})
			}
			if r.base >= high {
				stable = min(stable, first)
			}
		}
	}
	for _, first := range open {
		stable = min(stable, first)
	}
	return list, stable
}

// check reads somewhere, as a consumer of what is committed.
func (w *txnWorld) check() (cold bool) {
	w.t.Helper()
	l := w.log(w.tp)
	_, stable := w.aborted(l.marks.High)
	if l.marks.LastStable != stable {
		w.t.Fatalf("stable up to %d, want %d: %+v", l.marks.LastStable, stable, l.marks)
	}
	if stable == 0 {
		return false
	}
	from, most := w.rng.Int64N(stable), 1+w.rng.IntN(20_000)
	exts, where := l.Locate(from, stable, most, true, nil)
	var got []Abort
	var mem []byte
	switch where {
	case InMemory:
		mem = w.take(homeOf(l), Result{Extents: exts})
		got = l.Aborted(from, len(mem), nil)
	case Cold:
		res := w.await(homeOf(l), homeOf(l).Read(l, from, stable, most, true))
		if res.Code != protocol.None {
			w.t.Fatalf("a read of %d: %v", from, res.Code)
		}
		mem, got = w.take(homeOf(l), res), res.Aborted
	default:
		return false // within a batch that is not stable as a whole
	}
	w.tells(from, mem, got)
	return where == Cold
}

// tells holds the aborted transactions of an answer against its batches.
func (w *txnWorld) tells(from int64, mem []byte, got []Abort) {
	w.t.Helper()
	all, _ := w.aborted(0)
	to := from
	for len(mem) > 0 {
		v, rest, err := batch.Next(mem)
		if err != nil {
			w.t.Fatal(err)
		}
		to, mem = v.NextOffset(), rest
	}
	for _, a := range all {
		same := func(b Abort) bool { return b.PID == a.PID && b.First == a.First && b.Last == a.Last }
		if a.First < to && a.Last >= from && !slices.ContainsFunc(got, same) {
			w.t.Fatalf("[%d, %d): %+v is missing among %+v", from, to, a, got)
		}
		got = slices.DeleteFunc(got, same)
	}
	if len(got) > 0 {
		w.t.Fatalf("[%d, %d): %+v was never aborted", from, to, got)
	}
}

// TestAborted: whoever reads what is committed is told of every aborted transaction in it, and of no
// other, wherever batches and markers are: in memory, in files, in other segments, after crashes and mends.
func TestAborted(t *testing.T) {
	cold := 0
	for seed := range uint64(40) {
		w := newTxnWorld(t, seed)
		for range 300 {
			switch k := w.rng.IntN(60); {
			case k == 0:
				w.settle()
				w.crash(w.rng.IntN(2) == 0)
				w.open()
				end := w.log(w.tp).marks.End
				w.recs = slices.DeleteFunc(w.recs, func(r txnBatch) bool { return r.base >= end })
			case k == 1:
				w.stop()
				w.open()
			case k < 5:
				w.shards[0].checkpoint.first = true
				w.settle()
			case k == 5 && len(w.log(w.tp).segs) > 0:
				segs := w.log(w.tp).segs
				w.mend(segs[w.rng.IntN(len(segs))])
			case k < 20:
				if w.check() {
					cold++
				}
			case k < 25:
				w.turn()
				w.perform(w.rng.IntN(len(w.waiting) + 1))
			default:
				w.add()
			}
		}
		w.stop()
	}
	if cold < 100 {
		t.Fatalf("%d reads came from files", cold)
	}
}

// While a job reads a .txnindex its log cannot leave the core. It can be deleted: then no damage is told.
func TestAbortSearchUnderWay(t *testing.T) {
	w := newTxnWorld(t, 1)
	for range 300 {
		w.add()
		w.settle()
	}
	w.stop()
	w.open()
	l := w.log(w.tp)
	s := homeOf(l)
	var told strings.Builder
	s.o.Log = slog.New(slog.NewTextHandler(&told, &slog.HandlerOptions{Level: slog.LevelWarn}))
	searches := func() (is bool) {
		for job := range s.rd.jobs.All {
			_, it := job.arg.(*abortSearch)
			is = is || it
		}
		return is
	}
	id := s.Read(l, 0, l.marks.LastStable, 1<<20, true)
	for turns := 0; !searches(); turns++ {
		if w.perform(len(w.waiting)); turns > 100 {
			t.Fatal("no file is asked")
		}
		w.turn()
	}
	for _, g := range l.segs { // as retention does: the batches of the answer then keep nothing
		s.rd.forget(g)
	}
	if !s.rd.reads(l) {
		t.Error("it may move")
	}
	job := w.waiting
	w.waiting = nil
	s.Drop(l)
	w.settle()
	w.waiting = job
	if w.take(s, w.await(s, id)); told.Len() > 0 {
		t.Error(told.String())
	}
	w.stop()
}

// A lost .txnindex is made of the logs, which may tell of fewer transactions: some had all their batches in deleted
// segments. And the last markers may be in no file. Readers learn of all that concern them nevertheless.
func TestAbortedWithoutTheirFiles(t *testing.T) {
	for seed := range uint64(24) {
		w := newTxnWorld(t, seed)
		for range 200 {
			w.add()
			w.settle()
		}
		l := w.log(w.tp)
		homeOf(l).SetStart(l, min(l.segs[len(l.segs)/2].base, l.marks.LastStable))
		w.stop()
		for _, g := range l.segs {
			_ = w.fs.Remove(g.path(partdir.Aborts)) // not each has one
		}
		w.open()
		l = w.log(w.tp)
		s := homeOf(l)
		s.o.Log = slog.New(slog.DiscardHandler)
		all, stable := w.aborted(l.marks.High)
		for _, b := range w.recs {
			if b.ends || b.base < l.marks.Start || b.next > stable {
				continue
			}
			res := w.await(s, s.Read(l, b.base, stable, 1, true))
			has := func(a Abort) bool { return a.PID == b.pid && a.First <= b.base && b.base < a.Last }
			want := slices.ContainsFunc(all, has)
			if w.take(s, res); res.Code != protocol.None || slices.ContainsFunc(res.Aborted, has) != want {
				t.Errorf("seed %d: offset %d, aborted %v: %v, %+v", seed, b.base, want, res.Code, res.Aborted)
				break
			}
		}
		w.stop()
	}
}

// While a job reads a .txnindex, more comes to be there alone.
func TestAbortSearchIsOvertaken(t *testing.T) {
	w := newTxnWorld(t, 1)
	l := w.log(w.tp)
	s := homeOf(l)
	s.Configure(l, DefaultConfig())
	grow := func() {
		for range 4000 {
			w.add()
			w.settle()
		}
		w.checkpoint()
	}
	grow()
	read := func() uint32 { return s.Read(l, 0, l.marks.LastStable, 20_000, true) }
	want := w.await(s, read())
	w.take(s, want)
	grow()
	id := read()
	search := w.holdBack(jobAborts)
	grow()
	w.waiting = append(w.waiting, search)
	got := w.await(s, id)
	if w.take(s, got); len(want.Aborted) == 0 || !slices.Equal(got.Aborted, want.Aborted) {
		t.Errorf("%v: %d aborted transactions, not %d", got.Code, len(got.Aborted), len(want.Aborted))
	}
	w.stop()
}

// While one transaction is open for long, readers have to ask every later segment. Its file is read for the first of
// them alone.
func TestAbortSearchesBehindALongTransaction(t *testing.T) {
	w := newTxnWorld(t, 1)
	const long = 6 // no producer of add
	for i := range 1000 {
		if (i == 0 || i == 900) && homeOf(w.log(w.tp)).Admit(8000) == Admitted {
			w.write(txnBatch{pid: long, ends: i > 0, kind: batch.Abort})
		}
		w.add()
		w.settle()
	}
	w.stop()
	w.open()
	l := w.log(w.tp)
	s := homeOf(l)
	files := 0
	for _, b := range w.recs[:900] {
		id := s.Read(l, b.base, l.marks.LastStable, 1, true)
		for w.turn(); len(w.waiting) > 0; w.turn() {
			for job := range s.rd.jobs.All {
				if job.kind == jobAborts {
					files++
				}
			}
			w.perform(len(w.waiting))
		}
		res := w.await(s, id)
		w.tells(b.base, w.take(s, res), res.Aborted)
	}
	if files < 10 || files > len(l.segs) {
		t.Errorf("%d files are read for %d segments", files, len(l.segs))
	}
	w.stop()
}

// The files beside a segment are made anew while its last batches are still in memory.
func TestAbortedInMemoryAfterAMend(t *testing.T) {
	w := newTxnWorld(t, 1)
	l := w.log(w.tp)
	s := homeOf(l)
	s.mem.reuse.Most = 1 << 30
	for range 300 {
		w.add()
		w.settle()
	}
	w.checkpoint()
	s.o.Log = slog.New(slog.DiscardHandler)
	for _, g := range l.segs {
		w.mend(g)
	}
	if w.settle(); l.segs[0].mends == 0 {
		t.Fatal("nothing was made anew")
	}
	for range 100 {
		if w.check() {
			t.Fatal("not in memory")
		}
	}
	w.stop()
}

// An answer in parts tells of the aborted transactions in all of them.
func TestAbortedInParts(t *testing.T) {
	w := newTxnWorld(t, 1)
	l := w.log(w.tp)
	s := homeOf(l)
	s.Configure(l, DefaultConfig())
	for range 4000 {
		w.add()
		w.settle()
	}
	w.checkpoint()
	read := func(until clock.Instant) int {
		s.rd.forget(l.active())
		res := w.await(s, s.ReadAmong(l, 100, l.marks.LastStable, 2<<20, true, Among{Until: until}))
		mem := w.take(s, res)
		w.tells(100, mem, res.Aborted)
		return len(mem)
	}
	if one, all := read(0), read(clock.Never); all <= one {
		t.Errorf("%d bytes in parts, %d at once", all, one)
	}
	w.stop()
}

// Producers whose transactions do not have a partition leave guards there, also if it never gets a batch.
func TestGuardsOfAnEmptyLogExpire(t *testing.T) {
	w := newTxnWorld(t, 1)
	producers, b := w.log(w.tp).Producers(), producer.Batch{PID: 1}
	first := producers.Guard(b, false, w.now.Wall)
	for range 20 {
		w.now.Mono, w.now.Wall = w.now.Mono.Add(time.Minute), w.now.Wall+60_000
		w.settle()
	}
	if producers.Guard(b, false, w.now.Wall) == first {
		t.Error("it is still there")
	}
}
