package segment

import (
	"strings"
	"testing"

	"millrace/protocol/batch"
	"millrace/segment/partdir"
)

// What takes one turn or one job among few logs takes several among many, and things happen in between.

// newManyLogs has so many logs of three segments each, in a checkpoint.
func newManyLogs(t *testing.T, logs int32) *rig {
	r, cfg := newRig(t, 0), DefaultConfig()
	cfg.SegmentBytes = 1000
	r.topic(1, logs, cfg)
	r.open()
	var b batch.Builder
	b.Reset(batch.Options{})
	b.Add(r.now.Wall, []byte("key"), make([]byte, 600), nil)
	v, _ := b.Finish()
	for _, l := range r.shards[0].Logs() {
		for range 3 {
			r.put(l, v)
		}
	}
	r.checkpoint()
	return r
}

// Retention deletes the segments for whose sake the same walk has chosen a log for cleaning.
func TestChosenLogLosesItsSegments(t *testing.T) {
	r := newManyLogs(t, 8*retentionLogs)
	s, cfg := r.shards[0], cleanConfig(1000)
	cfg.Delete, cfg.RetentionBytes = true, 1
	l := s.list[0]
	s.Configure(l, cfg)
	if r.turn(); s.clean.best != l {
		t.Fatal("it is not chosen")
	}
	if r.settle(); l.marks.Start != 2 || s.clean.stats.Failed > 0 {
		t.Errorf("%+v, %+v", l.marks, s.clean.stats)
	}
	r.stop()
}

// A replay deletes segments again whose files are gone. The first checkpoint does not ask for them, though their
// removal is not over.
func TestDeletedSegmentsOfAReplay(t *testing.T) {
	r := newManyLogs(t, 2*renamedAtOnce)
	r.stop()
	r.o.JournalMax = 64 << 20 // it asks for no checkpoint
	r.open()
	r.put(r.shards[0].list[2*renamedAtOnce-1], makeBatch(t, 1, 600, r.now.Wall, 1)) // a replay seals the one before
	for _, l := range r.shards[0].Logs() {
		r.shards[0].SetStart(l, 3)
	}
	r.settle()
	r.crash(false)
	r.open()
	s, removal := r.shards[0], r.holdBack(jobRemove)
	for turns := 0; !s.checkpoint.done; turns++ {
		r.perform(len(r.waiting))
		if r.turn(); s.why != nil || turns > 1000 {
			t.Fatalf("no checkpoint: %v", s.why)
		}
	}
	r.waiting = append(r.waiting, removal)
	r.stop()
}

// A start after a clean stop looks into no directory if they are many. So no stop is clean before retention is through
// and its files are gone for good.
func TestCleanStopLeavesNoStaleFiles(t *testing.T) {
	r := newManyLogs(t, verifyAtOnce+1)
	s := r.shards[0]
	for _, l := range s.Logs() {
		cfg := l.cfg
		cfg.RetentionBytes = 1
		s.Configure(l, cfg)
	}
	slow := r.holdBack(jobRemove)
	s.Drain()
	for turns := 0; !s.checkpoint.final || s.checkpoint.state != checkpointIdle; turns++ {
		if r.turn(); turns == 1000 {
			r.waiting = append(r.waiting, slow)
		}
		r.perform(len(r.waiting))
	}
	r.crash(true)
	if r.open(); !r.shards[0].verify.on {
		t.Fatal("it has looked")
	}
	r.settle()
	for _, l := range r.shards[0].Logs() {
		names, err := r.fs.List(l.dir())
		if strings.Count(strings.Join(names, " "), partdir.Log) != len(l.segs) || l.fault != nil || err != nil {
			t.Fatalf("%d segments, and %v: %v, %v", len(l.segs), names, l.fault, err)
		}
	}
	r.stop()
}

// What such a start leaves out is done behind it, also while topics are deleted.
func TestLostFileIsFoundBehindTheStart(t *testing.T) {
	r := newManyLogs(t, 4*verifyLogs)
	lost := r.shards[0].list[3*verifyLogs]
	r.stop()
	if err := r.fs.Remove(lost.segs[1].path(partdir.Log)); err != nil {
		t.Fatal(err)
	}
	r.open()
	s, verify := r.shards[0], r.holdBack(jobVerify)
	r.settle()
	for _, l := range s.Logs() {
		if l.TP != lost.TP {
			s.leave(l)
		}
	}
	r.waiting = append(r.waiting, verify)
	if r.settle(); !r.log(lost.TP).Damaged() {
		t.Error("nobody misses it")
	}
	r.stop()
}
