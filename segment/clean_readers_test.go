package segment

import (
	"bytes"
	"log/slog"
	"slices"
	"strconv"
	"testing"
	"time"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/compact"
	"millrace/segment/partdir"
)

// dirtyLog is about to be compacted.
type dirtyLog struct {
	*rig
	shard *Shard
	log   *Log
}

func newEmptyLog(t *testing.T, segmentBytes int64) *dirtyLog {
	r := newRig(t, 0)
	cfg := DefaultConfig()
	cfg.SegmentBytes, cfg.IndexInterval = segmentBytes, 1
	r.topic(1, 1, cfg)
	r.open()
	return &dirtyLog{rig: r, log: r.log(firstTP), shard: homeOf(r.log(firstTP))}
}

// newDirtyLog is on the disk. Its first segment has records of two transactions. One is aborted in the second segment,
// which will stay as it is, and one in the third, which will not.
func newDirtyLog(t *testing.T) *dirtyLog {
	d := newEmptyLog(t, 4000)
	d.record(0, "a", 3000)
	d.record(1, "aborted", 1)
	d.record(2, "b", 1)
	d.record(0, "c", 3000)
	d.abort(2)
	d.record(0, "d", 3000)
	d.record(0, "d", 1)
	d.abort(1)
	d.record(0, "e", 3000)
	d.reopen()
	return d
}

func (d *dirtyLog) reopen() {
	d.stop()
	d.resume()
}

func (d *dirtyLog) resume() {
	d.open()
	d.log = d.rig.log(firstTP)
	d.shard = homeOf(d.log)
}

func (d *dirtyLog) append(v batch.View) {
	d.put(d.log, v)
	d.settle()
}

// record appends one, in a transaction unless pid is 0.
func (d *dirtyLog) record(pid int64, key string, size int) { d.append(d.keyed(pid, key, size)) }

func (d *dirtyLog) keyed(pid int64, key string, size int) batch.View {
	var b batch.Builder
	b.Reset(batch.Options{Transactional: pid > 0, Idempotent: pid > 0, ProducerID: pid})
	b.Add(d.now.Wall+d.log.marks.End, []byte(key), make([]byte, size), nil)
	v, _ := b.Finish()
	return v
}

func (d *dirtyLog) abort(pid int64) {
	d.append(batch.EndTxn(new(batch.Builder), batch.Abort, pid, 0, 3, d.now.Wall))
}

// cleanUntil has the cleaner work, in single steps.
func (d *dirtyLog) cleanUntil(done func() bool) {
	d.t.Helper()
	if !d.log.cfg.Compact {
		d.shard.Configure(d.log, cleanConfig(d.log.cfg.SegmentBytes))
	}
	for range 10_000 {
		if d.turn(); done() {
			return
		}
		if len(d.waiting) == 0 {
			d.now.Mono = d.now.Mono.Add(100 * time.Millisecond)
		}
		d.perform(1)
	}
	d.t.Fatal("the cleaner does not get there")
}

// While a job reads the .txnindex of one segment, those of the answer's batches and of their marker are compacted.
func TestAbortSearchBesideTheCleaner(t *testing.T) {
	d := newDirtyLog(t)
	segs := slices.Clone(d.log.segs)
	id := d.shard.Read(d.log, 0, d.log.marks.LastStable, 1<<20, true)
	search := d.holdBack(jobAborts)
	if d.cleanUntil(func() bool { return segs[2].gone }); segs[1].gone {
		t.Fatal("the second segment is replaced, too")
	}
	d.waiting = append(d.waiting, search)
	d.hidesAborted(id)
}

// hidesAborted ends a test with the answer to a read of what is committed.
func (d *dirtyLog) hidesAborted(id uint32) {
	d.t.Helper()
	res := d.await(d.shard, id)
	got, told := d.take(d.shard, res), slices.ContainsFunc(res.Aborted, func(a Abort) bool { return a.PID == 1 })
	if len(got) == 0 || bytes.Contains(got, []byte("aborted")) && !told {
		d.t.Errorf("%v: %d bytes, of which are said to be aborted: %+v", res.Code, len(got), res.Aborted)
	}
	d.settle()
	d.stop()
}

// A round that can decide nothing is not repeated before there is more to see.
func TestCleanerWaitsForAMarker(t *testing.T) {
	d := newEmptyLog(t, 4000)
	d.record(1, "aborted", 3000)
	d.record(0, "a", 3000)
	d.abort(1)
	old, until := d.log.segs[0], d.now.Mono.Add(2*time.Minute)
	if d.cleanUntil(func() bool { return d.now.Mono > until || d.shard.clean.stats.Runs > 1 }); d.now.Mono <= until {
		t.Error("a second round")
	}
	d.record(0, "b", 3000)
	d.cleanUntil(func() bool { return old.gone })
	d.hidesAborted(d.shard.Read(d.log, 0, d.log.marks.LastStable, 1<<20, true))
}

// The map of keys is full before the first transaction comes, in a segment that is rewritten all the same.
func TestAbortedBehindAFullMap(t *testing.T) {
	d, cleaner := newEmptyLog(t, 2<<20), DefaultCleaner()
	cleaner.DedupeBytes = leastKeys
	d.shard.ConfigureCleaner(cleaner)
	d.record(0, "0", 1)
	for key := 0; key < leastKeys/compact.SlotSize; {
		var b batch.Builder
		b.Reset(batch.Options{})
		for end := key + 1000; key < end; key++ {
			b.Add(d.now.Wall, []byte(strconv.Itoa(key)), []byte{}, nil)
		}
		v, _ := b.Finish()
		d.append(v)
	}
	from := d.log.marks.End
	d.record(1, "aborted", 1)
	d.abort(1)
	for len(d.log.segs) == 1 {
		d.record(0, "0", 30_000)
	}
	old := d.log.segs[0]
	d.cleanUntil(func() bool { return old.gone })
	d.shard.clean.cfg.Disabled = true
	d.hidesAborted(d.shard.Read(d.log, from, d.log.marks.LastStable, 1<<20, true))
}

// What only the sums find of damage does not get new sums from who reads the log for work of its own.
func TestDamageGetsNoNewSums(t *testing.T) {
	for name, work := range map[string]func(d *dirtyLog){
		"compaction": func(d *dirtyLog) {
			d.cleanUntil(func() bool { return d.log.clean.corrupt || d.shard.clean.stats.Runs > 0 })
		},
		"truncation":   func(d *dirtyLog) { d.shard.Truncate(d.log, 1) },
		"a lost index": func(d *dirtyLog) { _ = d.fs.Remove(d.log.segs[0].path(partdir.Index)) },
	} {
		d := newDirtyLog(t)
		d.shard.o.Log = slog.New(slog.DiscardHandler)
		d.flip(d.log.segs[0].path(partdir.Log), 12) // the leader epoch
		work(d)
		d.settle()
		res := d.await(d.shard, d.shard.Read(d.log, 0, 1, 1, false))
		if d.take(d.shard, res); res.Code != protocol.CorruptMessage && !d.log.Damaged() {
			t.Errorf("after %s: %v", name, res.Code)
		}
		d.stop()
	}
}

// A .txnindex goes with its last entry.
func TestNoStaleAbortsFile(t *testing.T) {
	for name, work := range map[string]func(d *dirtyLog){
		"compaction": func(d *dirtyLog) { d.cleanUntil(func() bool { return d.shard.clean.stats.Runs > 0 }) },
		"truncation": func(d *dirtyLog) { d.shard.Truncate(d.log, d.log.segs[2].base+1) },
	} {
		d := newDirtyLog(t)
		file := d.log.segs[2].path(partdir.Aborts)
		_, before := d.fs.Stat(file)
		work(d)
		d.settle()
		d.stop()
		if _, after := d.fs.Stat(file); before != nil || after == nil {
			t.Errorf("before %s: %v; after: %v", name, before, after)
		}
	}
}
