package segment

import (
	"strings"
	"testing"
	"time"

	"millrace/internal/vfs"
	"millrace/segment/checksum"
	"millrace/segment/partdir"
)

// Retention has let a log's only segment go, and the job that removes it is late. The log is emptied, and begins at
// the same offset again.
func TestLateRemovalSparesTheNextOfItsName(t *testing.T) {
	r, cfg := newRig(t, 0), DefaultConfig()
	cfg.RetentionMillis, cfg.SegmentMillis = 1000, 1000
	r.topic(1, 1, cfg)
	r.open()
	s, l := r.shards[0], r.log(firstTP)
	r.put(l, makeBatch(t, 1, 20_000, r.now.Wall, 1))
	r.checkpoint()
	r.now.Wall, r.now.Mono = r.now.Wall+time.Hour.Milliseconds(), r.now.Mono.Add(time.Hour)
	late := r.holdBack(jobRemove)
	s.Configure(l, DefaultConfig())
	s.Truncate(l, Nothing)
	if r.pass(2); !l.Frozen() {
		t.Error("the name is used again before the removal")
	}
	r.waiting = append(r.waiting, late)
	if r.settle(); l.Frozen() {
		t.Error("the log stays frozen")
	}
	r.stop()
}

// afterLog calls then, once, when a segment that was only read has been read to its end.
type afterLog struct {
	vfs.FS
	then func()
}

type watchedLog struct {
	vfs.File
	of *afterLog
}

func (a *afterLog) Open(name string, mode vfs.Mode, direct bool) (vfs.File, error) {
	f, err := a.FS.Open(name, mode, direct)
	if err == nil && a.then != nil && mode == vfs.ReadOnly && strings.HasSuffix(name, partdir.Log) {
		f = watchedLog{f, a}
	}
	return f, err
}

func (f watchedLog) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(b, at)
	if size, _ := f.Size(); at+int64(n) >= size && f.of.then != nil {
		then := f.of.then
		f.of.then = nil
		then()
	}
	return n, err
}

// A job has walked a segment to make its sums anew. Before it writes them, the log is cut there and grows again.
func TestLateRebuildSparesWhatCameAfterACut(t *testing.T) {
	r, cfg := newRig(t, 0), DefaultConfig()
	files := &afterLog{FS: r.fs}
	cfg.SegmentBytes, r.use, r.o.CacheBytes = 2<<20, files, 1
	r.topic(1, 1, cfg)
	r.open()
	for range 15 {
		r.put(r.log(firstTP), makeBatch(t, 1, 200_000, r.now.Wall, 1))
		r.settle()
	}
	r.checkpoint()
	r.stop()
	r.open()
	s, l := r.shards[0], r.log(firstTP)
	r.flip(l.segs[0].path(partdir.Sums), checksum.HeaderSize)
	id := s.Read(l, 0, 1, 1, false)
	r.waiting = append(r.waiting, r.holdBack(jobIndex))
	files.then = func() {
		s.Truncate(l, 3)
		r.pass(2)
		for range 12 { // beyond the segment, whose sums are in its file then
			r.put(l, makeBatch(t, 1, 200_000, r.now.Wall, 2))
			r.pass(1)
		}
		s.checkpoint.first = true
		r.pass(2)
	}
	r.take(s, r.await(s, id))
	if r.settle(); files.then != nil || l.marks.End != 15 {
		t.Fatalf("the log ends at %d", l.marks.End)
	}
	r.stop()
	r.open()
	r.readAll(r.log(firstTP), 0, 15, 1<<20)
	r.stop()
}
