package segment

import (
	"testing"

	"millrace/protocol/batch"
)

// skip appends billions of offsets without records.
func (d *dirtyLog) skip() {
	for range 7 {
		d.shard.AppendReplica(d.log, batch.Filler(d.log.marks.End, d.log.marks.End+1<<30, 0), true, d.now.Wall)
		d.settle()
	}
}

// first is the base offset of the first batch from an offset on.
func (d *dirtyLog) first(from int64) int64 {
	d.t.Helper()
	res := d.await(d.shard, d.shard.Read(d.log, from, d.log.marks.End, 1, false))
	got := batch.View(d.take(d.shard, res))
	if len(got) == 0 {
		d.t.Fatalf("nothing from %d on: %v", from, res.Code)
	}
	return got.BaseOffset()
}

// Compaction adds empty segments to the one before, until that spans more offsets than its files have bits for.
func TestGapOfBillions(t *testing.T) {
	for _, old := range []bool{true, false} {
		d := newEmptyLog(t, 4000)
		if old {
			d.record(0, "old", 1)
		}
		d.skip()
		behind := d.log.marks.End
		d.record(0, "new", 1)
		d.round()
		if d.round(); d.log.segs[0].end <= 1<<32+9 {
			t.Fatalf("the first segment ends at %d", d.log.segs[0].end)
		}
		check := func(when string) {
			d.reopen()
			if (d.first(0) == 0) != old || d.first(1) != behind || d.first(1<<32+1) != behind || !d.log.Compacted() {
				t.Errorf("%s: other batches are read", when)
			}
		}
		check("compacted")
		behind = 1<<32 + 9
		d.shard.Truncate(d.log, behind)
		d.settle()
		d.record(0, "a", 3000)
		d.record(0, "b", 3000)
		check("cut within the gap")
		d.stop()
	}
}
