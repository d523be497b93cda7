package segment

import (
	"math"
	"testing"
	"time"

	"millrace/protocol/batch"
)

// round has compaction go over all that there is, when the time of older tombstones is over.
func (d *dirtyLog) round() {
	runs := d.shard.clean.stats.Runs
	d.now.Mono, d.now.Wall = d.now.Mono.Add(time.Second), d.now.Wall+1000
	d.record(0, "filler", 3000)
	d.record(0, "filler", 3000)
	d.cleanUntil(func() bool { return d.shard.clean.stats.Runs > runs })
}

func (d *dirtyLog) tombstone(key string) {
	var b batch.Builder
	b.Reset(batch.Options{})
	b.Add(d.now.Wall, []byte(key), nil, nil)
	v, _ := b.Finish()
	d.append(v)
}

func TestPurge(t *testing.T) {
	d := newEmptyLog(t, 4000)
	d.record(1, "a", 1)
	d.append(batch.EndTxn(new(batch.Builder), batch.Commit, 1, 0, 3, d.now.Wall))
	d.record(0, "b", 1)
	d.tombstone("b")
	d.record(1, "c", 1) // the producer's last batch, which would keep the first marker
	d.append(batch.EndTxn(new(batch.Builder), batch.Commit, 1, 0, 3, d.now.Wall))
	last := d.log.Purge()
	expect := func(when string, end int64, overtakes bool) {
		t.Helper()
		p := d.log.Purge()
		if p.End != end || p.Overtakes(1, last.Version) != overtakes || p.Overtakes(0, 0) || p.Overtakes(end, 0) {
			t.Fatalf("%s: %+v after %+v", when, p, last)
		}
		last = p
	}
	d.round()
	expect("with a horizon", 0, false)
	d.log.DelayPurge(1, d.now.Mono.Add(time.Hour))
	d.round()
	expect("while it is copied", 0, false)
	d.now.Mono = d.now.Mono.Add(time.Hour)
	d.round()
	expect("without the tombstone", 4, true)
	d.record(0, "a", 1)
	d.round()
	d.round()
	expect("without the record of the transaction", 4, false)
	d.round()
	expect("without its marker", 4, true)
	d.reopen()
	expect("after a start", 4, true)
	for _, end := range []int64{77, 0} {
		d.shard.Empty(d.log, end)
		d.settle()
		expect("emptied", end, false)
		d.reopen()
		expect("emptied, after a start", end, end > 0)
	}
	d.stop()
}

func TestTombstonesForEver(t *testing.T) {
	d, cfg := newEmptyLog(t, 4000), cleanConfig(4000)
	cfg.DeleteRetentionMillis = math.MaxInt64
	d.shard.Configure(d.log, cfg)
	d.tombstone("a")
	d.round()
	if d.round(); d.first(0) != 0 {
		t.Error("it is gone")
	}
	d.stop()
}

// A machine starts with its clock behind, and has it set at once.
func TestTombstonesOutlastAClockThatIsSet(t *testing.T) {
	d, cfg := newEmptyLog(t, 4000), cleanConfig(4000)
	cfg.DeleteRetentionMillis = day.Milliseconds()
	d.shard.Configure(d.log, cfg)
	d.settle()
	d.now.Wall += 30 * day.Milliseconds()
	d.tombstone("a")
	d.round()
	for _, after := range []time.Duration{day / 4, day} {
		d.elapse(after)
		d.elapse(after)
		if d.round(); (d.first(0) == 0) != (after < day) {
			t.Errorf("after twice %v the first record is %d", after, d.first(0))
		}
	}
	d.stop()
}

// A machine starts with its clock years ahead, and has it set at once.
func TestNothingAgesBeforeTheClockIsSet(t *testing.T) {
	const years = 1 << 37
	for _, ahead := range []int64{years, 1000} {
		d := newEmptyLog(t, 4000)
		d.append(makeProducerBatch(t, 1, 10, d.now.Wall, 1, 7, 0, 0))
		for range 3 {
			d.record(0, "a", 3000)
		}
		d.stop()
		d.o.Grace, d.now.Wall = 30*retentionEvery, d.now.Wall+ahead
		d.resume()
		d.shard.Configure(d.log, cleanConfig(4000))
		for _, over := range []bool{false, true} {
			d.elapse(d.o.Grace / 3)
			d.elapse(d.o.Grace / 3)
			cleaned, forgotten := d.shard.clean.stats.Runs > 0, d.log.producers.Len() == 0
			if cleaned != (over || ahead < years) || forgotten != (over && ahead == years) {
				t.Errorf("%d ms ahead, over %v: cleaned %v, forgotten %v", ahead, over, cleaned, forgotten)
			}
		}
		d.stop()
	}
}
