package segment

import (
	"testing"
	"time"

	"millrace/protocol/batch"
	"millrace/segment/partdir"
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

// The active segment outlasts the deletion of all its records, but not its time.
func TestDeletedSegmentGoesWhenSealed(t *testing.T) {
	d := newEmptyLog(t, 4000)
	d.record(0, "a", 100)
	d.shard.SetStart(d.log, 1)
	d.settle()
	d.reopen()
	file := d.log.segs[0].path(partdir.Log)
	const month = 30 * 24 * time.Hour
	d.now.Mono, d.now.Wall = d.now.Mono.Add(month), d.now.Wall+month.Milliseconds()
	d.settle()
	d.checkpoint()
	if _, err := d.fs.Stat(file); err == nil || len(d.log.segs) > 0 {
		t.Error("it stays")
	}
	d.record(0, "b", 100)
	if d.reopen(); d.first(1) != 1 {
		t.Error("the log does not go on")
	}
	d.stop()
}

// The journal has records of a segment whose file was deleted, and more behind them than memory holds.
func TestReplayBehindADeletedSegment(t *testing.T) {
	d := newEmptyLog(t, 1<<20)
	d.record(0, "a", 30_000)
	d.o.JournalFile, d.o.JournalMax = 4<<20, 128<<20
	d.reopen()
	d.checkpoint()
	file := d.log.segs[0].path(partdir.Log)
	for range 400 {
		d.put(d.log, makeBatch(t, 1, 30_000, d.now.Wall, 1))
	}
	for _, err := d.fs.Stat(file); err == nil; _, err = d.fs.Stat(file) { // and no longer: a checkpoint would follow
		d.shard.SetStart(d.log, d.log.marks.High-300)
		d.turn()
		d.perform(1)
	}
	d.crash(false)
	d.budget = 8 << 20
	d.open()
	if d.reopen(); d.first(101) != 101 || d.first(300) != 300 {
		t.Error("other records are read")
	}
	d.stop()
}
