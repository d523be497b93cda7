package segment

import (
	"errors"
	"syscall"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/partdir"
)

// A sync tells of a loss once. Whoever hears of it ends acknowledgement (D4).

// newWritten has two topics of two segments each.
func newWritten(t *testing.T, durability Durability) (*rig, *vfs.Faults) {
	r := newRig(t, 0)
	faults := vfs.Faulty(r.fs)
	r.use, r.o.Durability, r.o.JournalFile, r.o.JournalMax = faults, durability, 16<<20, 64<<20
	cfg := DefaultConfig()
	cfg.SegmentBytes = 2 << 20
	r.topic(1, 1, cfg)
	r.topic(2, 1, cfg)
	r.open()
	for _, tp := range []protocol.TopicPartition{firstTP, secondTP} {
		for i := range 15 {
			r.put(r.log(tp), makeBatch(t, 1, 200_000, r.now.Wall, uint64(i)))
			r.settle()
		}
	}
	r.checkpoint()
	return r, faults
}

// failsWith goes on for some time, and ends the test.
func (r *rig) failsWith(errno syscall.Errno) {
	r.t.Helper()
	for range 200 {
		r.now.Mono = r.now.Mono.Add(retrySpace / 4)
		r.turn()
		r.perform(len(r.waiting))
	}
	if !errors.Is(r.shards[0].err, errno) {
		r.t.Errorf("%v: the shard's error is %v", errno, r.shards[0].err)
	}
	r.crash(true)
	r.abandon()
}

func TestFailedSyncBehindAnErrorThatPasses(t *testing.T) {
	r, faults := newWritten(t, Fsync)
	for _, tp := range []protocol.TopicPartition{firstTP, secondTP} {
		r.put(r.log(tp), makeBatch(t, 1, 20_000, r.now.Wall, 1))
	}
	r.shards[0].checkpoint.first = true
	job := r.holdBack(jobCheckpoint)
	faults.Add(&vfs.Rule{Calls: vfs.CallOpen, Name: partdir.Log, Err: syscall.EMFILE, Count: 1})
	faults.Add(&vfs.Rule{Calls: vfs.CallSync, Name: partdir.Log, Err: syscall.EIO, Count: 1})
	r.waiting = append(r.waiting, job)
	r.failsWith(syscall.EIO)
}

func TestFailedSyncOfATruncationWhoseOtherLogGoes(t *testing.T) {
	r, faults := newWritten(t, Fsync)
	s := r.shards[0]
	s.markDirty(r.log(secondTP).active())
	s.Truncate(r.log(firstTP), 13)
	s.Truncate(r.log(secondTP), 13)
	if r.turn(); len(s.cut.taken) < 2 {
		t.Fatal("one log at a time")
	}
	s.Drop(r.log(firstTP))
	faults.Add(&vfs.Rule{Calls: vfs.CallSync, Name: "/t2-0/", Err: syscall.EIO, Count: 1})
	r.failsWith(syscall.EIO)
}

func TestFailedSyncOfARemoval(t *testing.T) {
	r, faults := newWritten(t, Write)
	r.shards[0].SetStart(r.log(firstTP), 14)
	job := r.holdBack(jobRemove)
	faults.Add(&vfs.Rule{Calls: vfs.CallSyncFS, Err: syscall.EIO, Count: 1})
	r.shards[0].JobDone(job.job.ID, job.job.Run())
	faults.Clear()
	r.failsWith(syscall.EIO)
}

// A reader whose index cannot be opened hears of it; else it would have it tried again at once, and again.
func TestIndexWithoutDescriptors(t *testing.T) {
	r, faults := newWritten(t, Fsync)
	r.stop()
	r.open()
	r.settle()
	faults.Add(&vfs.Rule{Calls: vfs.CallOpen | vfs.CallRead, Name: partdir.Sums, Err: syscall.EMFILE, Count: 100})
	l := r.log(firstTP)
	res := r.await(homeOf(l), homeOf(l).Read(l, 3, 4, 1, false))
	if r.take(homeOf(l), res); res.Code != protocol.KafkaStorageError || l.Damaged() {
		t.Errorf("%v, damaged: %v", res.Code, l.Damaged())
	}
	r.stop()
}
