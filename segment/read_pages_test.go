package segment

import (
	"bytes"
	"testing"
	"time"

	"millrace/internal/arena/arenatest"
	"millrace/internal/bulk"
	"millrace/internal/vfs"
	"millrace/protocol"
)

// losingFS has a page cache that loses each window as soon as it is filled, over a disk that cannot give it again.
type losingFS struct {
	vfs.FS
	t testing.TB
}

type losingPages struct {
	vfs.Pages
	t testing.TB
}

func (f losingFS) Pages(name string, size int64, still bool) vfs.Pages {
	return losingPages{f.FS.Pages(name, size, still), f.t}
}

func (p losingPages) Fill(off, n int64, ahead bool) (vfs.Window, error) {
	w, err := p.Pages.Fill(off, n, ahead)
	if err == nil {
		w.Mem = arenatest.Faulty(p.t, w.Mem, 0)
	}
	return w, err
}

// A page that faults fails one read. The next goes past the page cache.
func TestPageThatFaults(t *testing.T) {
	c := newColdLog(t, 12, 30_000)
	s, end := homeOf(c.log), c.log.Marks().End
	s.rd.fs = losingFS{s.rd.fs, t}
	read := func() Result {
		c.now.Mono = c.now.Mono.Add(time.Second) // nobody writes
		return c.await(s, s.Read(c.log, 0, end, 5000, false))
	}
	if res := read(); res.Code != protocol.KafkaStorageError || len(res.Extents) > 0 {
		t.Fatalf("code %v, %d extents", res.Code, len(res.Extents))
	}
	if got := c.take(s, read()); len(got) == 0 || !bytes.HasPrefix(c.naive(0, end, 5000), got) {
		t.Fatalf("%d other bytes afterwards", len(got))
	}
	c.settle()
	c.stop()
}

// misreadFS has a page cache that keeps a wrong bit, which a good disk has given it once.
type misreadFS struct{ vfs.FS }

type misreadPages struct{ vfs.Pages }

func (f misreadFS) Pages(name string, size int64, still bool) vfs.Pages {
	return misreadPages{f.FS.Pages(name, size, still)}
}

func (p misreadPages) Fill(off, n int64, ahead bool) (vfs.Window, error) {
	w, err := p.Pages.Fill(off, n, ahead)
	if err == nil {
		w.Mem[len(w.Mem)/2] ^= 1
		w.Sums = bulk.SumsOf(w.Mem)
	}
	return w, err
}

// A wrong page fails one read, though the kernel keeps it.
func TestPageThatWasMisread(t *testing.T) {
	c := newColdLog(t, 12, 30_000)
	s, end := homeOf(c.log), c.log.segs[0].end
	s.rd.fs = misreadFS{s.rd.fs}
	read := func() Result {
		c.now.Mono = c.now.Mono.Add(time.Second) // nobody writes
		return c.await(s, s.Read(c.log, 0, end, 5000, false))
	}
	if res := read(); res.Code != protocol.CorruptMessage {
		t.Fatalf("code %v", res.Code)
	}
	if res := read(); res.Code != protocol.None {
		t.Fatalf("code %v afterwards", res.Code)
	} else if got := c.take(s, res); len(got) == 0 || !bytes.HasPrefix(c.naive(0, end, 5000), got) {
		t.Fatalf("%d other bytes afterwards", len(got))
	}
	c.settle()
	c.stop()
}
