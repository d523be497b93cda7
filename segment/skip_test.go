package segment

import (
	"bytes"
	"fmt"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
)

// newSmallBatches is 4 MB on the disk in batches of one record. Their time goes on in steps.
func newSmallBatches(t *testing.T, pages vfs.PageCache) *coldLog {
	c := &coldLog{rig: newRig(t, uint64(pages)), times: map[int64]int64{}}
	c.budget, c.o.CacheBytes, c.o.JournalFile, c.o.JournalMax = 256<<20, 1, 4<<20, 32<<20
	c.fs.SetPages(pages)
	cfg := DefaultConfig()
	cfg.IndexInterval = 4096
	c.topic(1, 1, cfg)
	c.open()
	for i := range int64(20_000) {
		c.append(makeBatch(t, 1, 50+c.rng.IntN(200), c.now.Wall+i/sameTime*1000, uint64(i)))
	}
	c.stop()
	c.open()
	c.log = c.rig.log(firstTP)
	return c
}

// sameTime is how many batches such a step has.
const sameTime = 5000

// Whatever limits cut an answer of small batches short, it has the right ones.
func TestSmallBatchesAreServed(t *testing.T) {
	for pages := range vfs.NoPages + 1 {
		t.Run(fmt.Sprint(pages), func(t *testing.T) {
			c := newSmallBatches(t, pages)
			s, end := homeOf(c.log), c.log.Marks().End
			for range 150 {
				from, most := c.rng.Int64N(end), 1+c.rng.IntN(1<<20)
				limit := min(from+1+c.rng.Int64N(end/2), end)
				res := c.await(s, s.Read(c.log, from, limit, most, false))
				if got := c.take(s, res); len(got) == 0 || !bytes.HasPrefix(c.naive(from, limit, most), got) {
					t.Fatalf("%d bytes of [%d, %d): got %d, %v", most, from, limit, len(got), res.Code)
				}
			}
			c.stop()
		})
	}
}

// What was checked costs a look at each piece, not at each batch.
func TestCheckedBatchesAreSkipped(t *testing.T) {
	const most = 1 << 20
	c := newSmallBatches(t, vfs.NoPages)
	s, end := homeOf(c.log), c.log.Marks().End
	c.readAll(c.log, 0, end/3, most)
	s.Read(c.log, 0, end, most, false)
	s.rd.budget.Work = most
	results := s.rd.takeResults(s.rd.now)
	if len(results) != 1 || results[0].Code != protocol.None {
		t.Fatal(results)
	}
	if got, looks := len(c.take(s, results[0])), (most-s.rd.budget.Work)/walkWork; got < most-most/shortBy || looks > 20 {
		t.Errorf("%d bytes for %d looks", got, looks)
	}
	c.stop()
}
