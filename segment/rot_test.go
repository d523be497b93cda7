package segment

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"millrace/protocol"
	"millrace/segment/partdir"
)

// TestRotUnderReaders: bits of the disk flip and flip back while readers come and go, and parts of what they have
// checked are read again. Each gets what was written, or is told of the damage.
func TestRotUnderReaders(t *testing.T) {
	refused := 0
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newColdLog(t, seed, 400_000)
			for range 60 {
				g := c.log.segs[c.rng.IntN(len(c.log.segs))]
				limit, _ := c.log.memoryOf(g)
				if limit == 0 {
					continue
				}
				at, mask := c.rng.Int64N(limit), byte(1)<<c.rng.IntN(8)
				for range 2 {
					if err := c.fs.Flip(g.path(partdir.Log), at, mask); err != nil {
						t.Fatal(err)
					}
					refused += c.readAbout(g)
				}
			}
			c.settle()
			c.stop()
		})
	}
	if refused < 100 {
		t.Errorf("only %d reads have met damage", refused)
	}
}

// readAbout reads at some places of a segment, with so little memory that something is always given up.
func (c *coldLog) readAbout(g *seg) (refused int) {
	s, high := homeOf(c.log), c.log.Marks().High
	for range 6 {
		from, most := g.base+c.rng.Int64N(g.end-g.base), 1+c.rng.IntN(600_000)
		if _, where := c.log.Locate(from, high, 1, false, nil); where != Cold {
			continue
		}
		res := c.await(s, s.Read(c.log, from, high, most, false))
		got := c.take(s, res)
		switch {
		case res.Code == protocol.CorruptMessage:
			refused++
		case res.Code != protocol.None || len(got) == 0 || !bytes.HasPrefix(c.naive(from, high, most), got):
			c.t.Fatalf("from offset %d: %v, and %d bytes that are not those written", from, res.Code, len(got))
		}
		s.rd.cache.Evict()
	}
	return refused
}

// A window into a finished segment may go on behind the beginning of the tail. What the disk has there is not needed,
// and is never taken for the tail's bytes, which are not checked.
func TestRotBehindTheBeginningOfTheTail(t *testing.T) {
	for seed := range uint64(4) {
		r := newRig(t, seed)
		r.o.CacheBytes, r.o.PageWindow, r.o.JournalFile, r.o.JournalMax = 32<<20, 2<<20, 4<<20, 16<<20
		cfg := DefaultConfig()
		cfg.SegmentBytes = 1_500_000
		r.topic(1, 1, cfg)
		r.open()
		c := &coldLog{rig: r, log: r.log(firstTP), times: map[int64]int64{}}
		for i := range 400 {
			c.append(makeBatch(t, 1, 5000, r.now.Wall, uint64(i)))
		}
		c.checkpoint()
		c.checkpoint()
		s, g := homeOf(c.log), c.log.segs[0]
		for tail, _ := c.log.memoryOf(g); tail < 200_000 && s.mem.evictChunk(); tail, _ = c.log.memoryOf(g) {
		}
		tail, _ := c.log.memoryOf(g)
		if !g.finished() || tail == 0 || tail > g.size-300_000 {
			t.Fatalf("finished: %v; the tail begins at %d of %d", g.finished(), tail, g.size)
		}
		for at := tail + 6000; at < g.size; at += 20_000 {
			c.flip(g.path(partdir.Log), at)
		}
		for pass := range 3 { // a first window is for who comes again
			c.now.Mono = c.now.Mono.Add(time.Second) // nobody writes
			s.rd.cache.Drop(&s.rd.of(g).cold)
			if got := c.readAll(c.log, 0, g.end, 1<<20); !bytes.Equal(got, c.naive(0, g.end, 1<<30)) {
				t.Fatalf("seed %d, pass %d: %d bytes that are not those written", seed, pass, len(got))
			}
		}
		if s.rd.of(g).pages == nil {
			t.Errorf("seed %d: the page cache was not used", seed)
		}
		c.settle()
		c.stop()
	}
}

// A position out of a damaged index that has no sum may leave no room for a header.
func TestPositionTooCloseToTheEnd(t *testing.T) {
	c := newColdLog(t, 14, 5000)
	s, g := homeOf(c.log), c.log.segs[0]
	*s.rd.hint(g, g.end-1) = hint{seg: g, offset: g.end - 1, pos: g.size - 10}
	if res := c.await(s, s.Read(c.log, g.end-1, g.end, 5000, false)); res.Code != protocol.CorruptMessage {
		t.Errorf("code %v", res.Code)
	}
	c.settle()
	c.stop()
}

// A damaged batch that seems to end beyond the limit does not pass for none: a follower would take that for a gap.
func TestRotThatSeemsBeyondTheLimit(t *testing.T) {
	d, at := newFlatLog(t, 1<<20, 100, 1000)
	if err := d.fs.Flip(d.log.segs[0].path(partdir.Log), at[0]+26, 64); err != nil { // the last offset's delta
		t.Fatal(err)
	}
	if res := d.await(d.shard, d.shard.Read(d.log, 0, 10, 1<<20, false)); res.Code != protocol.CorruptMessage {
		t.Errorf("code %v, %d extents", res.Code, len(res.Extents))
	}
	d.settle()
	d.stop()
}
