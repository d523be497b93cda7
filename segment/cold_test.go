package segment

import (
	"bytes"
	"fmt"
	"syscall"
	"testing"
	"time"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
)

// coldLog is a rig whose first log is on disk but for its end, and what it holds.
type coldLog struct {
	*rig
	log     *Log
	batches []batch.View
	times   map[int64]int64 // of each offset
}

func newColdLog(t testing.TB, seed uint64, most int) *coldLog {
	r := newRig(t, seed)
	c := &coldLog{rig: r, times: map[int64]int64{}}
	r.budget = []int64{4 << 20, 8 << 20, 64 << 20}[seed%3]
	r.o.CacheBytes = 1
	r.o.JournalFile, r.o.JournalMax = 512<<10, 4<<20
	r.fs.SetDirect(seed%4 != 0)
	r.fs.SetPages(vfs.PageCache(seed / 4 % 3))
	cfg := DefaultConfig()
	cfg.SegmentBytes = int64(100_000 + r.rng.IntN(1_500_000))
	cfg.IndexInterval = int64(r.rng.IntN(10_000))
	r.topic(1, 1, cfg)
	r.open()
	for total := 0; total < 3_000_000; {
		size := 1 + r.rng.IntN([]int{100, 5000, 60_000, most}[r.rng.IntN(4)])
		v := makeBatch(t, 1+r.rng.IntN(4), size, r.now.Wall+int64(r.rng.IntN(5000)), r.rng.Uint64())
		total += len(v)
		c.append(v)
		r.now.Wall += int64(r.rng.IntN(300))
	}
	r.settle()
	if seed%5 == 4 {
		r.stop()
		r.open()
	}
	c.log = r.log(firstTP)
	return c
}

func (c *coldLog) append(v batch.View) {
	c.put(c.rig.log(firstTP), v)
	own := batch.View(bytes.Clone(v))
	c.batches = append(c.batches, own)
	for it := own.Records(own.RecordBytes()); it.Next(); {
		c.times[it.Record.Offset] = it.Record.Timestamp
	}
	c.turn()
	c.perform(c.rng.IntN(4))
}

// naive is what a read should find at most.
func (c *coldLog) naive(from, limit int64, most int) (b []byte) {
	for _, v := range c.batches {
		switch {
		case v.NextOffset() <= from:
		case v.NextOffset() > limit, len(b) > 0 && len(b)+len(v) > most:
			return b
		default:
			b = append(b, v...)
		}
	}
	return b
}

// TestColdReads: many readers at once, of any place and size, get whole batches in
// order, the first one whole unless it has to be within the limit, and never more than they asked for.
func TestColdReads(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newColdLog(t, seed, 400_000)
			s, m := homeOf(c.log), c.log.Marks()
			type asked struct {
				from, limit int64
				most        int
				within      bool
			}
			open := map[uint32]asked{}
			cold := 0
			for n := 0; n < 300 || len(open) > 0; n++ {
				if n < 300 {
					q := asked{c.rng.Int64N(m.End), m.High, 1 + c.rng.IntN(300_000), c.rng.IntN(3) == 0}
					if c.rng.IntN(3) == 0 {
						q.limit = q.from + 1 + c.rng.Int64N(m.High-q.from)
					}
					if _, where := c.log.Locate(q.from, q.limit, 1, false, nil); where == Cold {
						others := Among{Logs: 1000 * (n % 2), Follows: q.within}
						others.Until = c.now.Mono.Add(time.Duration(n%3) * time.Second)
						open[s.ReadAmong(c.log, q.from, q.limit, q.most, false, others)] = q
						cold++
					}
				}
				if n > 20_000 {
					t.Fatalf("%d readers wait for ever", len(open))
				}
				c.turn()
				c.perform(c.rng.IntN(4))
				for id, res := range c.results[s.core] {
					q := open[id]
					delete(open, id)
					got := c.take(s, res)
					want := c.naive(q.from, q.limit, q.most)
					if q.within && len(want) > q.most {
						want = nil
					}
					if res.Code != protocol.None || !bytes.HasPrefix(want, got) || len(got) == 0 && len(want) > 0 {
						t.Fatalf("%+v: %v, %d bytes, want %d", q, res.Code, len(got), len(want))
					}
				}
				clear(c.results[s.core])
			}
			if cold < 100 {
				t.Fatalf("only %d cold reads", cold)
			}
			c.settle()
			c.stop()
		})
	}
}

// TestColdReadsAreShared: readers of one range that follow one another cost the disk
// one read of it, and one check.
func TestColdReadsAreShared(t *testing.T) {
	c := newColdLog(t, 2, 30_000)
	s, end := homeOf(c.log), c.log.Marks().End
	size := uint64(0)
	ats := make([]int64, 5)
	for busy := true; busy; {
		busy = false
		for i := range ats {
			if _, where := c.log.Locate(ats[i], end, 1, false, nil); where != Cold {
				continue
			}
			busy = true
			res := c.await(s, s.Read(c.log, ats[i], end, 100_000, false))
			got := c.take(s, res)
			if want := c.naive(ats[i], end, 100_000); !bytes.HasPrefix(want, got) || len(got) == 0 {
				t.Fatalf("at %d: %d bytes, %v", ats[i], len(got), res.Code)
			}
			if i == 0 {
				size += uint64(len(got))
			}
			for b := got; len(b) > 0; {
				v, rest, _ := batch.Next(b)
				ats[i], b = v.NextOffset(), rest
			}
		}
	}
	st := s.Stats()
	if size < 2_000_000 || st.ColdBytes > size+size/10 || st.ColdChecked > size+size/10 {
		t.Fatalf("%d bytes cost %d from the disk, %d checked", size, st.ColdBytes, st.ColdChecked)
	}
	if st.ColdReads > size/(256<<10)+20 {
		t.Fatalf("%d reads for %d bytes", st.ColdReads, size)
	}
	c.settle()
	c.stop()
}

// TestDearPagesAreRecycled: a second pass finds all in the page cache, but where that is dear to grow.
func TestDearPagesAreRecycled(t *testing.T) {
	for _, kind := range []vfs.PageCache{vfs.UsualPages, vfs.DearPages} {
		c := newColdLog(t, 12, 30_000)
		c.fs.SetPages(kind)
		c.now.Mono = c.now.Mono.Add(time.Second) // nobody writes
		s, end := homeOf(c.log), c.log.Marks().End
		pass := func(to int64) (read uint64) {
			read = s.Stats().ColdBytes
			for at := int64(0); at < to; {
				got := c.take(s, c.await(s, s.Read(c.log, at, end, 30_000, false)))
				if !bytes.HasPrefix(c.naive(at, end, 30_000), got) || len(got) == 0 {
					t.Fatalf("at %d: %d other bytes", at, len(got))
				}
				for len(got) > 0 {
					v, rest, _ := batch.Next(got)
					at, got = v.NextOffset(), rest
				}
			}
			return s.Stats().ColdBytes - read
		}
		first, second := pass(end/4), pass(end/4)
		if again := second > first/3; again != (kind == vfs.DearPages) {
			t.Errorf("page cache of kind %d: %d bytes from the disk, then %d", kind, first, second)
		}
		c.settle()
		c.stop()
	}
}

// TestReadAgainBesideAWriter: the first pass bypasses the page cache, the second fills it, however dear that is, and
// the third leaves the disk to the writer. What is too much for the page cache is never brought there.
func TestReadAgainBesideAWriter(t *testing.T) {
	for _, k := range []struct {
		memory int64
		pages  vfs.PageCache
		kept   bool
	}{{64 << 20, vfs.UsualPages, true}, {64 << 20, vfs.DearPages, true}, {16 << 20, vfs.UsualPages, false}} {
		r := newRig(t, 1)
		r.cores, r.budget, r.o.CacheBytes = 1, k.memory, 1
		r.fs.SetPages(k.pages)
		r.topic(1, 1, DefaultConfig())
		r.open()
		c := &coldLog{rig: r, times: map[int64]int64{}, log: r.log(firstTP)}
		for range 500 {
			c.append(makeBatch(t, 1, 50_000, r.now.Wall, r.rng.Uint64()))
		}
		r.settle()
		s, end := homeOf(c.log), c.log.Marks().High
		pass := func() (read uint64) {
			read = s.Stats().ColdBytes
			for at := int64(0); at < end*4/5; {
				id := s.Read(c.log, at, end, 200_000, false)
				res, done := Result{}, false
				for ; !done; res, done = r.results[0][id] {
					c.append(makeBatch(t, 1, 1, r.now.Wall, 1))
				}
				delete(r.results[0], id)
				got := c.take(s, res)
				if !bytes.HasPrefix(c.naive(at, end, 200_000), got) || len(got) == 0 || s.rd.budget.Alone() {
					t.Fatalf("at %d: %d other bytes, or no writer", at, len(got))
				}
				at += int64(len(got) / len(c.batches[0]))
			}
			return s.Stats().ColdBytes - read
		}
		first := pass()
		mapped := s.rd.pageFiles
		second, third := pass(), pass()
		if mapped > 0 || (s.rd.pageFiles > 0) != k.kept || (third < first/10) != k.kept || second > first+first/10 {
			t.Errorf("%+v: %d, %d and %d bytes from the disk; %d files mapped, then %d", k, first, second, third,
				mapped, s.rd.pageFiles)
		}
		r.settle()
		r.stop()
	}
}

// TestPopularChunksGoToPages: what is read again and again leaves the tail, but not beside writers, and is the same.
func TestPopularChunksGoToPages(t *testing.T) {
	r := newRig(t, 1)
	r.budget, r.o.CacheBytes = 256<<20, 64<<20
	r.topic(1, 1, DefaultConfig())
	r.open()
	c := &coldLog{rig: r, times: map[int64]int64{}, log: r.log(firstTP)}
	write := func() { c.append(makeBatch(t, 1, 50_000, r.now.Wall, r.rng.Uint64())) }
	for range 100 {
		write()
	}
	r.settle()
	s, end := homeOf(c.log), c.log.Marks().High
	want := c.naive(0, end, 1<<20)
	locate := c.log.LocateToSend
	inMemory := func() bool {
		extents, where := locate(0, end, 1<<20, true, nil)
		if where == InMemory && !bytes.Equal(c.take(s, Result{Extents: extents}), want) {
			t.Fatal("other bytes")
		}
		return where == InMemory
	}
	for range 2 * popularReads {
		if !inMemory() {
			t.Fatal("it was given up beside a writer")
		}
		write()
	}
	r.settle()
	r.now.Mono = r.now.Mono.Add(time.Second)
	locate = c.log.Locate
	for range 2 * popularReads {
		if r.turn(); !inMemory() {
			t.Fatal("it was given up for a reader who copies in any case")
		}
	}
	locate = c.log.LocateToSend
	inMemory()
	if r.turn(); inMemory() {
		t.Fatal("it stays")
	}
	res := c.await(s, s.Read(c.log, 0, end, 1<<20, false))
	if len(res.Extents) == 0 || res.Extents[0].Buf.Size() != 0 || !bytes.HasPrefix(want, c.take(s, res)) {
		t.Fatalf("not from the page cache, or other bytes: %v", res.Code)
	}
	r.settle()
	r.stop()
}

// TestColdReadFails: an error of the disk ends the readings that wait for those bytes,
// and only them.
func TestColdReadFails(t *testing.T) {
	c := newColdLog(t, 2, 30_000)
	s, end := homeOf(c.log), c.log.Marks().End
	c.failIO = func(io IO) int32 {
		if io.Kind == IORead {
			return -int32(syscall.EIO)
		}
		return 0
	}
	first, second := s.Read(c.log, 0, end, 5000, false), s.Read(c.log, 1, end, 5000, false)
	for _, id := range []uint32{first, second} {
		if res := c.await(s, id); res.Code != protocol.KafkaStorageError || len(res.Extents) > 0 {
			t.Fatalf("%+v", res)
		}
	}
	c.failIO = nil
	if got := c.readAll(c.log, 0, end, 50_000); !bytes.Equal(got, c.naive(0, end, 1<<30)) {
		t.Fatal("bytes differ afterwards")
	}
	if s.Err() != nil {
		t.Fatalf("a read that failed stops the shard: %v", s.Err())
	}
	c.settle()
	c.stop()
}

// TestFindMatchesNaiveScan: searches by time give what reading everything would.
func TestFindMatchesNaiveScan(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newColdLog(t, seed, 100_000)
			s := homeOf(c.log)
			if seed%2 == 1 {
				s.SetStart(c.log, 1+c.rng.Int64N(c.log.Marks().End/2))
				c.settle()
			}
			start, end := c.log.Marks().Start, c.log.Marks().End
			for range 60 {
				ts := c.times[start+c.rng.Int64N(end-start)] + int64(c.rng.IntN(3)) - 1
				want := int64(-1)
				for o := start; o < end && want < 0; o++ {
					if c.times[o] >= ts {
						want = o
					}
				}
				res := c.await(s, s.FindTime(c.log, ts))
				if res.Code != protocol.None || res.Offset != want || want >= 0 && res.Time != c.times[want] {
					t.Fatalf("time %d: %+v, want offset %d", ts, res, want)
				}
			}
			want := c.log.segmentOf(start).base
			for o := want; o < end; o++ {
				if c.times[o] > c.times[want] {
					want = o
				}
			}
			if res := c.await(s, s.FindMaxTime(c.log)); res.Offset != want || res.Time != c.times[want] {
				t.Fatalf("max: %+v, want %d", res, want)
			}
			c.settle()
			c.stop()
		})
	}
}

// All records may be deleted at any step of a search. That is no error: it names no offset that could be out of range.
func TestFindWhileRecordsAreDeleted(t *testing.T) {
	for n := range 48 {
		c, turns := newColdLog(t, uint64(n/8), 100_000), n%8
		s, end := homeOf(c.log), c.log.Marks().End
		id := s.FindTime(c.log, c.times[end/2])
		for range turns {
			c.perform(len(c.waiting))
			c.turn()
		}
		s.SetStart(c.log, end)
		if res := c.await(s, id); res.Code != protocol.None {
			t.Errorf("after %d turns: %v", turns, res.Code)
		}
		c.settle()
		c.stop()
	}
}

// TestReadsAreBoundedPerTurn (a turn here may use up what another left): whatever is asked, a turn checks only so much, and with
// writers about the disk gets one small read at a time.
func TestReadsAreBoundedPerTurn(t *testing.T) {
	c := newColdLog(t, 2, 30_000)
	s, end := homeOf(c.log), c.log.Marks().End
	for from := int64(0); from < end; from += 3 {
		if _, where := c.log.Locate(from, end, 1, false, nil); where == Cold {
			s.Read(c.log, from, end, 1<<20, false)
		}
	}
	s.FindTime(c.log, c.now.Wall+1e6)
	small := false
	for n := 0; n < 60 || s.rd.readings+len(s.rd.results) > 0 || len(c.waiting) > 0; n++ {
		before := s.stats.ColdChecked
		writes := n%40 > 20
		if writes {
			v := makeBatch(t, 1, 100, c.now.Wall, uint64(n))
			if s.Admit(len(v)) == Admitted {
				s.AppendLeader(c.log, v, 1, c.now.Wall)
			}
		}
		c.turn()
		most := uint64(1 << 20)
		if s.rd.budget.Reads == 1 {
			most, small = 64<<10, true
			if n := eighthsInFlight(s); n > 2*8 {
				t.Fatalf("%d eighths of a read in flight", n)
			}
		}
		if did := s.stats.ColdChecked - before; did > 2*most+250_000 {
			t.Fatalf("a turn checked %d bytes", did)
		}
		for _, res := range c.results[s.core] {
			c.take(s, res)
		}
		clear(c.results[s.core])
		c.perform(len(c.waiting))
		if n > 20_000 {
			t.Fatal("no end")
		}
	}
	if !small {
		t.Fatal("reads never gave way to writers")
	}
	c.settle()
	c.stop()
}

// eighthsInFlight counts reads and the filling of windows; a small one is an eighth.
func eighthsInFlight(s *Shard) (n int) {
	for o := range s.ops.All {
		n += int(o.fill.load)
	}
	for job := range s.jobs.All {
		if job.kind == jobFill {
			n += int(job.arg.(fill).load)
		}
	}
	return n
}
