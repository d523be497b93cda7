package segment

import (
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/vfs"
	"millrace/segment/partdir"
)

// newLongJournal has more in its journal than the next start has memory. The file is that of the first segment, which
// a checkpoint relies on. A second log has one batch, and no file.
func newLongJournal(t *testing.T) (d *dirtyLog, file string) {
	d = newEmptyLog(t, 1<<20)
	d.record(0, "a", 30_000)
	d.topic(2, 1, DefaultConfig())
	d.o.JournalFile, d.o.JournalMax = 4<<20, 128<<20
	d.reopen()
	d.checkpoint()
	d.shard.checkpoint.state = checkpointFlushing // the next one never ends
	d.shard.checkpoint.waiting = 1
	d.put(d.shard.list[1], makeBatch(t, 1, 30_000, d.now.Wall, 1))
	for range 400 {
		d.put(d.log, makeBatch(t, 1, 30_000, d.now.Wall, 1))
	}
	for d.log.marks.High < d.log.marks.End || d.log.tail.end-d.log.flushedAbs > 2<<20 {
		d.turn()
		d.perform(1)
	}
	d.budget = 8 << 20
	return d, d.log.segs[0].path(partdir.Log)
}

// recovered ends a test with a look at that log.
func (d *dirtyLog) recovered(start int64) {
	d.t.Helper()
	d.reopen()
	for at := start; at <= 400; at++ {
		if got := d.first(at); got != at {
			d.t.Fatalf("%d is read for %d", got, at)
		}
	}
	d.stop()
}

// trim deletes records, and goes on until a file is gone.
func (d *dirtyLog) trim(start int64, file string) {
	d.shard.SetStart(d.log, start)
	for _, err := d.fs.Stat(file); err == nil; _, err = d.fs.Stat(file) {
		d.turn()
		d.perform(1)
	}
}

func TestReplayBehindADeletedSegment(t *testing.T) {
	d, file := newLongJournal(t)
	d.trim(100, file)
	d.crash(false)
	d.open()
	d.recovered(100)
}

// The start cannot keep what the file lacks, so it leaves that in the journal.
func TestReplayBehindAMisplacedSegment(t *testing.T) {
	d, file := newLongJournal(t)
	d.crash(false)
	_ = d.fs.Rename(file, "/data/elsewhere")
	if err := d.openErr(); err == nil || !strings.Contains(err.Error(), file) {
		t.Fatal(err)
	}
	_ = d.fs.Rename("/data/elsewhere", file)
	d.open()
	d.recovered(0)
}

// The segment is there, and must get what the journal has.
func TestLongReplayWithoutMetadata(t *testing.T) {
	d, file := newLongJournal(t)
	d.crash(false)
	_ = d.fs.Remove(filepath.Join(filepath.Dir(file), partdir.Metadata))
	b, _ := d.fs.ReadFile(file)
	clear(b[floor(30_000):]) // no checkpoint has synced that
	_ = d.fs.WriteFile(file, b)
	d.open()
	d.recovered(0)
}

// No checkpoint has the second segment, so the replay would make its file anew.
func TestReplayBehindADeletedSegmentOnAFullDisk(t *testing.T) {
	d, _ := newLongJournal(t)
	d.trim(100, d.log.segs[1].path(partdir.Log))
	d.crash(false)
	d.fs.SetCapacity(d.fs.Used())
	d.open()
	d.fs.SetCapacity(0)
	d.recovered(100)
}

// Neither memory nor the disk takes the records: they stay in the journal.
func TestReplayWithNoRoomAtAll(t *testing.T) {
	d, _ := newLongJournal(t)
	d.crash(false)
	for _, g := range d.log.segs[1:] {
		_ = d.fs.Remove(g.path(partdir.Log))
	}
	d.fs.SetCapacity(d.fs.Used())
	if err := d.openErr(); !vfs.NoSpace(err) {
		t.Fatal(err)
	}
	d.fs.SetCapacity(0)
	d.open()
	d.recovered(0)
}

func TestLongReplayOnAFullDisk(t *testing.T) {
	d, _ := newLongJournal(t)
	d.crash(false)
	d.fs.SetCapacity(d.fs.Used())
	d.open()
	d.fs.SetCapacity(0)
	d.recovered(0)
}
