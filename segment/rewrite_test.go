package segment

import (
	"bytes"
	"slices"
	"syscall"
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/checksum"
	"millrace/segment/partdir"
)

// What makes new files, or a new record, of old bytes meets damage and trouble here.

// newFlatLog has so many batches of one size on the disk.
func newFlatLog(t *testing.T, segmentBytes int64, batches, size int) (d *dirtyLog, at []int64) {
	d = newEmptyLog(t, segmentBytes)
	for range batches {
		at = append(at, d.log.tail.end)
		d.record(0, "k", size)
	}
	d.reopen()
	return d, at
}

// refuses says whether the batch of an offset is known to be damaged.
func (d *dirtyLog) refuses(offset int64) bool {
	if d.settle(); d.log.Damaged() {
		return true
	}
	res := d.await(d.shard, d.shard.Read(d.log, offset, offset+1, 1, false))
	d.take(d.shard, res)
	return res.Code == protocol.CorruptMessage
}

// Kafka's CRC leaves the offset out. One that has grown is not taken for where the cut is.
func TestTruncationAtADamagedOffset(t *testing.T) {
	for damaged := range 5 {
		d, at := newFlatLog(t, 1<<20, 8, checksum.PieceBytes/2)
		if err := d.fs.Flip(d.log.segs[0].path(partdir.Log), at[damaged]+6, 1); err != nil {
			t.Fatal(err)
		}
		if d.shard.Truncate(d.log, 5); !d.refuses(int64(damaged)) {
			t.Errorf("batch %d: the log ends at %d, with %d bytes", damaged, d.log.marks.End, d.log.segs[0].size)
		}
		d.stop()
	}
}

// The last part of a block goes into the tail, which nobody checks. It may begin in the piece before.
func TestTruncationChecksItsTail(t *testing.T) {
	d, at := newFlatLog(t, 1<<20, 1000, 100)
	first := 2 * slices.IndexFunc(at, func(pos int64) bool { return pos >= checksum.PieceBytes }) // of the third piece
	if floor(at[first+2]) > at[first]-10 {
		t.Fatalf("the third piece begins at %d", at[first])
	}
	d.flip(d.log.segs[0].path(partdir.Log), at[first]-10)
	d.shard.Truncate(d.log, int64(first+2))
	if !d.refuses(int64(first - 1)) {
		t.Error("a damaged batch is served")
	}
	d.stop()
}

func TestIndexIsMadeAnewOfADamagedOffset(t *testing.T) {
	d, at := newFlatLog(t, 100_000, 20, 8000)
	g := d.log.segs[0]
	d.flip(g.path(partdir.Log), at[2]+3)
	if err := d.fs.Remove(g.path(partdir.Index)); err != nil {
		t.Fatal(err)
	}
	if !d.refuses(0) {
		t.Error("a damaged piece is served")
	}
	d.stop()
}

// A transaction began behind damage, and the .txnindex of its marker's segment is lost.
func TestAbortsAreNotGuessed(t *testing.T) {
	d := newEmptyLog(t, 150_000)
	d.record(0, "a", checksum.PieceBytes)
	d.record(1, "aborted", checksum.PieceBytes)
	d.record(0, "b", checksum.PieceBytes)
	d.abort(1)
	d.record(0, "c", 100_000)
	d.reopen()
	d.flip(d.log.segs[0].path(partdir.Log), 1000)
	if err := d.fs.Remove(d.log.segs[1].path(partdir.Aborts)); err != nil {
		t.Fatal(err)
	}
	res := d.await(d.shard, d.shard.Read(d.log, 1, 2, 1<<20, true))
	if got := d.take(d.shard, res); bytes.Contains(got, []byte("aborted")) && len(res.Aborted) == 0 {
		t.Error("an aborted record passes for a committed one")
	}
	d.settle()
	d.stop()
}

// The manifest keeps a swap until its files have their names, however many starts fail at that.
func TestSwapOfALogThatStaysAside(t *testing.T) {
	d, faults := newMergingLog(t)
	faults.Add(&vfs.Rule{Name: "/t1-0", Calls: vfs.CallRename, Err: syscall.EACCES})
	d.cleanUntil(func() bool { return d.log.Fault() != nil })
	for range 2 {
		if d.reopen(); d.log.Fault() == nil {
			t.Fatal("it is not set aside")
		}
	}
	faults.Clear()
	for range 2 {
		d.reopen()
		d.hasMerged()
	}
	d.stop()
}

// newMergingLog has two sealed segments that the cleaner is going to make one of. Offset 2 is in the second.
func newMergingLog(t *testing.T) (*dirtyLog, *vfs.Faults) {
	d := newEmptyLog(t, 4000)
	faults := vfs.Faulty(d.fs)
	d.use = faults
	for _, key := range []string{"a", "a", "only here", "a", "a"} {
		d.record(0, key, 1500)
	}
	d.reopen()
	d.shard.Configure(d.log, cleanConfig(8000))
	return d, faults
}

func (d *dirtyLog) hasMerged() {
	d.t.Helper()
	if d.log.Fault() != nil {
		d.t.Fatal(d.log.Fault())
	}
	res := d.await(d.shard, d.shard.Read(d.log, 2, 3, 1<<20, false))
	if got := d.take(d.shard, res); !bytes.Contains(got, []byte("only here")) {
		d.t.Fatalf("%v, %d bytes", res.Code, len(got))
	}
}

// A start sees names that a killed process has given and not synced. It syncs them before the swap is forgotten.
func TestSwapWhoseNamesAreNotDurable(t *testing.T) {
	d, faults := newMergingLog(t)
	synced := &vfs.Rule{Name: "/t1-0", Calls: vfs.CallSyncDir, Skip: 1, Err: syscall.EIO}
	faults.Add(synced)
	d.cleanUntil(func() bool { return faults.Hits(synced) > 0 })
	d.crash(false)
	faults.Clear()
	synced = &vfs.Rule{Name: "/t1-0", Calls: vfs.CallSyncDir}
	faults.Add(synced)
	if d.open(); faults.Hits(synced) == 0 {
		t.Error("the directory is not synced")
	}
	d.settle()
	d.crash(true)
	d.resume()
	d.hasMerged()
	d.stop()
}

// Who waits for the files of a swap is answered when they cannot be put in place.
func TestReaderOfASwapThatFails(t *testing.T) {
	d, faults := newMergingLog(t)
	faults.Add(&vfs.Rule{Name: "/t1-0", Calls: vfs.CallRename, Err: syscall.EACCES})
	d.cleanUntil(func() bool { return d.shard.clean.now != nil && d.shard.clean.now.state == cleanPutting })
	id := d.shard.Read(d.log, 2, 3, 1<<20, false)
	d.turn()
	if res := d.await(d.shard, id); res.Code != protocol.KafkaStorageError {
		t.Errorf("code %v", res.Code)
	}
	d.now.Mono += 5e9
	d.stop()
}
