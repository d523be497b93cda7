package segment

import (
	"strings"
	"testing"
	"time"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
	"millrace/segment/partdir"
)

// A segment is read, or begins to be, and then grows. What came later is found as quickly and checked as well: a
// batch's CRC does not cover its leader epoch.
func TestTablesFollowTheirSegment(t *testing.T) {
	const epochAt = 12
	for _, k := range []struct{ loading, damaged bool }{{}, {loading: true}, {damaged: true}, {true, true}} {
		r := newRig(t, 0)
		r.o.CacheBytes = 1
		r.topic(1, 1, DefaultConfig())
		r.open()
		s, l, v := r.shards[0], r.log(firstTP), makeBatch(t, 1, 5000, r.now.Wall, 1)
		grow := func(batches int) {
			for range batches {
				r.put(l, v)
			}
			r.checkpoint()
		}
		grow(40 * (checksum.PieceBytes/len(v) + 1)) // a piece ends behind the last block that is written
		if k.damaged {
			r.flip(l.active().path(partdir.Sums), checksum.HeaderSize)
		}
		id := s.Read(l, 0, 1, 1, false)
		if k.loading {
			load := r.holdBack(jobIndex)
			grow(1000)
			r.waiting = append(r.waiting, load)
		}
		r.take(s, r.await(s, id))
		grow(2000)
		before := s.Stats().ColdChecked
		if got := r.take(s, r.await(s, s.Read(l, 2000, 2001, 1, false))); batch.View(got).BaseOffset() != 2000 {
			t.Error("another batch")
		}
		if n := s.Stats().ColdChecked - before; n > 256<<10 {
			t.Errorf("%d bytes were gone through for one batch", n)
		}
		if err := r.fs.Flip(l.active().path(partdir.Log), int64(2200*len(v)+epochAt), 1); err != nil {
			t.Fatal(err)
		}
		res := r.await(s, s.Read(l, 2200, 2201, 1, false))
		if r.take(s, res); res.Code != protocol.CorruptMessage {
			t.Errorf("a batch with a wrong epoch: %v", res.Code)
		}
		r.stop()
	}
}

// loadCounter counts how often files of one kind are loaded.
type loadCounter struct {
	vfs.FS
	ending string
	loads  int
}

func (c *loadCounter) ReadFile(name string) ([]byte, error) {
	if strings.HasSuffix(name, c.ending) {
		c.loads++
	}
	return c.FS.ReadFile(name)
}

func (c *loadCounter) Open(name string, mode vfs.Mode, direct bool) (vfs.File, error) {
	if mode == vfs.ReadOnly && strings.HasSuffix(name, c.ending) {
		c.loads++
	}
	return c.FS.Open(name, mode, direct)
}

// Who goes round many large segments has their tables loaded once. They go when nobody comes any more, and where there
// is no room at all every reading still comes to an end.
func TestTablesStayWhileTheyAreRead(t *testing.T) {
	const logs, batches = 12, 6
	r := newRig(t, 0)
	r.topic(1, logs, DefaultConfig())
	files := &loadCounter{FS: r.fs, ending: partdir.Sums}
	r.use = files
	r.open()
	for _, l := range r.shards[0].Logs() {
		for range batches {
			r.put(l, makeBatch(t, 1, 70_000, r.now.Wall, 1))
		}
	}
	r.stop()
	r.open()
	s := r.shards[0]
	rounds := func() {
		for at := range int64(batches) {
			var ids []uint32
			for _, l := range s.Logs() {
				ids = append(ids, s.Read(l, at, at+1, 1, false))
			}
			for _, id := range ids {
				if got := r.take(s, r.await(s, id)); len(got) == 0 {
					t.Fatalf("nothing at %d", at)
				}
			}
			r.now.Mono = r.now.Mono.Add(time.Second)
			r.settle()
		}
	}
	s.rd.tables.idle = 0
	if rounds(); files.loads != logs {
		t.Errorf("%d loads for %d segments", files.loads, logs)
	}
	r.now.Mono = r.now.Mono.Add(tablesUsed)
	if r.settle(); s.rd.tables.bytes != 0 {
		t.Errorf("%d bytes are kept for nobody", s.rd.tables.bytes)
	}
	s.rd.tables.most = 0
	if rounds(); s.rd.tables.bytes != 0 {
		t.Errorf("%d bytes are kept beyond the limit", s.rd.tables.bytes)
	}
	r.stop()
}
