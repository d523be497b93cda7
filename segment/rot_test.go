package segment

import (
	"bytes"
	"fmt"
	"testing"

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
