package segment

import (
	"syscall"
	"testing"
	"time"

	"millrace/segment/partdir"
)

const day = 24 * time.Hour

func (r *rig) elapse(d time.Duration) {
	r.now.Mono, r.now.Wall = r.now.Mono.Add(d), r.now.Wall+d.Milliseconds()
	r.settle()
}

// The active segment outlasts the deletion of all its records, but not its time.
func TestDeletedSegmentGoesWhenSealed(t *testing.T) {
	d := newEmptyLog(t, 4000)
	d.record(0, "a", 100)
	d.shard.SetStart(d.log, 1)
	d.settle()
	d.reopen()
	file := d.log.segs[0].path(partdir.Log)
	d.elapse(30 * day)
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

// Records without timestamps are kept for a week from the last append to their segment.
func TestRetentionWithoutTimestamps(t *testing.T) {
	for _, restart := range []bool{false, true} {
		d := newEmptyLog(t, 4000)
		d.append(makeBatch(t, 1, 10, -1, 1))
		d.elapse(6 * day)
		if d.append(makeBatch(t, 1, 10, -1, 1)); restart {
			d.reopen()
			d.settle()
		}
		d.elapse(6 * day)
		early := d.log.marks.Start
		if d.elapse(2 * day); early != 0 || d.log.marks.Start != 2 {
			t.Errorf("restart %v: it starts at %d, then at %d", restart, early, d.log.marks.Start)
		}
		d.stop()
	}
}

// A start finishes logs side by side, and they give back memory of one core. This tells under the race detector.
func TestStartAfterAllHasExpired(t *testing.T) {
	r := newManyLogs(t, 128)
	r.stop()
	r.o.JournalMax = 64 << 20 // it asks for no checkpoint
	r.open()
	r.settle()
	r.elapse(8 * day)
	r.crash(false)
	r.open()
	if s := r.shards[0]; s.Stats().Segments > 0 || s.mem.exist > 0 {
		t.Errorf("%d segments, %d chunks", s.Stats().Segments, s.mem.exist)
	}
	r.stop()
}

// Records without timestamps are not compacted before the lag has passed since their append.
func TestCompactionLagWithoutTimestamps(t *testing.T) {
	d := newEmptyLog(t, 4000)
	d.log.cfg.MinLagMillis = day.Milliseconds()
	for range 3 {
		d.append(makeBatch(t, 1, 3000, -1, 1))
	}
	if d.shard.judge(d.log, true).Due {
		t.Error("it is due at once")
	}
	if d.elapse(2 * day); !d.shard.judge(d.log, true).Due {
		t.Error("it is never due")
	}
	d.stop()
}

// A machine starts with its clock years ahead, and has it set a little later.
func TestRetentionWaitsForTheClock(t *testing.T) {
	const years = 1 << 37
	r := newRig(t, 3)
	r.o.Grace = 3 * retentionEvery
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.fill(5, 3000)
	r.settle()
	for _, corrected := range []bool{true, false} {
		r.stop()
		r.now.Wall += years
		r.open()
		if r.elapse(retentionEvery); corrected {
			r.now.Wall -= years
		}
		r.elapse(r.o.Grace + retentionEvery)
		if m := r.shards[0].list[0].Marks(); (m.Start == 0) != corrected {
			t.Errorf("corrected %v: %+v", corrected, m)
		}
	}
	r.stop()
}

// Records with old timestamps can be read for a while. A shorter retention takes others at once.
func TestBackfilledRecordsStayForOneCheck(t *testing.T) {
	r, cfg := newRig(t, 0), DefaultConfig()
	r.o.RetentionCheck, cfg.RetentionMillis = 5*time.Minute, 1000
	r.topic(1, 1, cfg)
	r.topic(2, 1, cfg)
	r.open()
	old, recent := r.log(firstTP), r.log(secondTP)
	r.put(old, makeBatch(t, 1, 100, 1, 1))
	r.put(recent, makeBatch(t, 1, 100, r.now.Wall-5000, 1))
	r.settle()
	if r.elapse(4 * time.Minute); old.Marks().Start != 0 || recent.Marks().Start != 1 {
		t.Errorf("after four minutes they begin at %d and %d", old.Marks().Start, recent.Marks().Start)
	}
	if r.elapse(time.Minute + retentionEvery); old.Marks().Start != 1 {
		t.Error("it stays for good")
	}
	r.stop()
}

func TestBackfilledRecordsDoNotHoldAFullDisk(t *testing.T) {
	r := newRig(t, 0)
	r.o.RetentionCheck = 5 * time.Minute
	r.topic(1, 1, DefaultConfig())
	r.open()
	s, l := r.shards[0], r.log(firstTP)
	r.put(l, makeBatch(t, 1, 100, 1, 1))
	r.settle()
	if r.elapse(time.Minute); l.Marks().Start != 0 {
		t.Fatal("it goes while there is room")
	}
	s.wait("writing", syscall.ENOSPC)
	if s.enforceRetention(l); l.Marks().Start != 1 {
		t.Error("it stays")
	}
	r.elapse(time.Minute)
	r.stop()
}

func TestBackfillWithoutEndIsDeleted(t *testing.T) {
	r := newRig(t, 0)
	r.o.RetentionCheck = 5 * time.Minute
	r.topic(1, 1, DefaultConfig())
	r.open()
	l := r.log(firstTP)
	for range 12 {
		r.put(l, makeBatch(t, 1, 100, 1, 1))
		r.settle()
		r.elapse(time.Minute)
	}
	if m := l.Marks(); m.Start == 0 || m.End-m.Start < 4 {
		t.Errorf("[%d, %d) is left", m.Start, m.End)
	}
	r.stop()
}

// A restart forgets when the last record came; a clock that was a year ahead holds nothing for a year.
func TestBackfillAcrossRestartsAndClocks(t *testing.T) {
	for _, ahead := range []int64{0, 365 * day.Milliseconds()} {
		r := newRig(t, 0)
		r.o.RetentionCheck = 5 * time.Minute
		r.topic(1, 1, DefaultConfig())
		r.now.Wall += ahead
		r.open()
		for range 4 {
			r.put(r.log(firstTP), makeBatch(t, 1, 100, 1, 1))
			r.settle()
			r.elapse(time.Minute)
		}
		r.stop()
		r.now.Wall -= ahead
		r.open()
		if r.elapse(2 * time.Minute); (r.log(firstTP).Marks().Start == 0) != (ahead == 0) {
			t.Errorf("%d ms ahead: %+v", ahead, r.log(firstTP).Marks())
		}
		if r.elapse(5 * time.Minute); r.log(firstTP).Marks().Start != 4 {
			t.Errorf("%d ms ahead: they stay", ahead)
		}
		r.stop()
	}
}

func TestRetentionLooksAsOftenAsItIsAskedTo(t *testing.T) {
	r, cfg := newRig(t, 0), DefaultConfig()
	r.o.RetentionCheck, cfg.RetentionMillis = time.Second, 1000
	r.topic(1, 1, cfg)
	r.open()
	r.put(r.log(firstTP), makeBatch(t, 1, 100, r.now.Wall, 1))
	r.settle()
	if r.elapse(3 * time.Second); r.log(firstTP).Marks().Start != 1 {
		t.Error("it is still there")
	}
	r.stop()
}
