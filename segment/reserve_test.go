package segment

import (
	"bytes"
	"testing"
	"time"

	"millrace/segment/journal"
)

// fillDisk fills a log on a disk that has just become full, until storage refuses.
func (r *rig) fillDisk(want []byte) []byte {
	r.t.Helper()
	s, l := r.shards[0], r.log(firstTP)
	r.fs.SetCapacity(r.fs.Used())
	for i := range 20_000 {
		v := makeBatch(r.t, 1, 4000, r.now.Wall, uint64(i))
		switch s.Admit(len(v)) {
		case Admitted:
			s.AppendLeader(l, v, 1, r.now.Wall)
			want = append(want, v...)
		case Full:
			return want
		case Dead:
			r.t.Fatal(s.Err())
		}
		r.turn()
		r.perform(len(r.waiting))
	}
	r.t.Fatal("never refused")
	return nil
}

// A clean stop on a full disk ends by itself, and the journal has what segments lack. So
// does the next start, there too; with space there is a reserve for another one.
func TestStopAndStartOnFullDisk(t *testing.T) {
	r := newRig(t, 10)
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.settle()
	has := func() bool {
		info, err := r.fs.Stat(reserveName(journal.Dir(r.o.Dir)))
		return err == nil && info.Size() == r.shards[0].o.reserveSize(r.cores)
	}
	if !has() {
		t.Fatal("no reserve")
	}
	want := r.fillDisk(r.fill(30, 4000))
	for _, s := range r.shards {
		s.Drain()
	}
	began, s := r.now.Mono, r.shards[0]
	for !s.Drained() {
		if r.turn(); s.Err() != nil || r.now.Mono.Sub(began) > 2*drainPatience {
			t.Fatalf("drain: not drained after %s, err %v", r.now.Mono.Sub(began), s.Err())
		}
		r.perform(len(r.waiting))
	}
	if !s.Partly() {
		t.Fatal("all was written to a full disk")
	}
	r.close()

	r.fs.SetCapacity(r.fs.Used())
	r.open()
	if has() {
		t.Fatal("the reserve was not needed")
	}
	for range 100 {
		r.turn()
		r.perform(len(r.waiting))
	}
	l := r.log(firstTP)
	if got := r.readAll(l, 0, l.Marks().High, 50_000); !bytes.Equal(got, want) {
		t.Fatal("bytes differ after a start on the full disk")
	}
	r.fs.SetCapacity(0)
	for i := 0; r.shards[0].Admit(5000) != Admitted || !has(); i++ {
		if i > 20_000 {
			t.Fatalf("it does not heal; reserve %v", has())
		}
		r.turn()
		r.perform(len(r.waiting))
	}
	want = append(want, r.fill(10, 4000)...)
	r.stop()
	r.open()
	l = r.log(firstTP)
	if got := r.readAll(l, 0, l.Marks().End, 50_000); !bytes.Equal(got, want) {
		t.Fatal("bytes differ after healing")
	}
	r.stop()
}

// Who finds a full disk may restart the broker more than once before making room. Each run leaves entries in its
// journal file, so that the next needs another.
func TestStartsInARowOnFullDisk(t *testing.T) {
	r := newRig(t, 10)
	r.o.JournalFile, r.o.JournalMax = journal.FirstFile, 3*journal.FirstFile
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.settle()
	r.fillDisk(r.fill(30, 4000))
	for start := range int64(6) {
		r.crash(false)
		r.fs.SetCapacity(r.fs.Used())
		r.open()
		r.fs.SetCapacity(r.fs.Used())
		s, l := r.shards[0], r.log(firstTP)
		if l.Marks().Start != start {
			t.Fatalf("start %d: the log begins at %d", start, l.Marks().Start)
		}
		s.SetStart(l, start+1)
		for range 100 {
			r.turn()
			r.perform(len(r.waiting))
		}
	}
	r.crash(false)
}

// A start on a full disk with more cores than the reserve was made for: each begins with a
// smaller file.
func TestMoreCoresOnFullDisk(t *testing.T) {
	r := newRig(t, 9)
	r.o.JournalFile, r.o.JournalMax = 1<<20, 8<<20
	r.topic(1, 6, DefaultConfig())
	r.open()
	r.settle()
	want := r.fillDisk(r.fill(30, 4000))
	r.crash(false)
	r.cores = 3
	r.fs.SetCapacity(r.fs.Used())
	r.open()
	l := r.log(firstTP)
	if got := r.readAll(l, 0, l.Marks().High, 50_000); !bytes.Equal(got, want[:len(got)]) || len(got) == 0 {
		t.Fatal("bytes differ after a start on the full disk")
	}
	r.fs.SetCapacity(0)
	r.settle()
	r.stop()
}

// Entries that need no admission may use up what is left of the journal. A stop ends all the same.
func TestStopWithAJournalThatIsUsedUp(t *testing.T) {
	r := newRig(t, 10)
	r.topic(1, 1, DefaultConfig())
	r.open()
	s, l := r.shards[0], r.log(firstTP)
	for range 300 {
		r.put(l, makeBatch(t, 1, 10, r.now.Wall, 1))
	}
	r.settle()
	r.fillDisk(nil)
	for s.Durable() == s.Staged() {
		if l.marks.Start == l.marks.High {
			t.Fatal("the journal has room")
		}
		s.SetStart(l, l.marks.Start+1)
		for range 10 {
			r.turn()
			r.perform(len(r.waiting))
		}
	}
	s.Drain()
	for began := r.now.Mono; !s.Drained(); r.perform(len(r.waiting)) {
		if r.turn(); r.now.Mono.Sub(began) > 2*drainPatience {
			t.Fatal("not drained")
		}
	}
	r.close()
	r.fs.SetCapacity(0)
	r.open()
	r.stop()
}

// Clients do not use the journal up, so that a start which frees a segment still becomes durable.
func TestRoomIsLeftToFreeSpace(t *testing.T) {
	r, cfg := newRig(t, 10), DefaultConfig()
	cfg.SegmentBytes = 32 << 10
	r.topic(1, 1, cfg)
	r.open()
	s, l := r.shards[0], r.log(firstTP)
	for len(l.segs) < 2 {
		r.put(l, makeBatch(t, 1, 10, r.now.Wall, 1))
	}
	r.settle()
	r.fillDisk(nil)
	start := func(offset int64) {
		s.SetStart(l, offset)
		for range 10 {
			r.turn()
			r.perform(len(r.waiting))
		}
		if s.Durable() != s.Staged() {
			t.Fatalf("the journal is used up at %d", offset)
		}
	}
	for s.AdmitStart(l, l.marks.Start+1) {
		if start(l.marks.Start + 1); len(l.segs) < 2 {
			t.Fatal("the journal has room")
		}
	}
	end := l.active().base
	if s.AdmitMarker(100) != Full || !s.AdmitStart(l, end) {
		t.Fatal("a marker is admitted, or the end of a segment is not")
	}
	if start(end); len(l.segs) != 1 || s.AdmitStart(l, l.marks.End) {
		t.Errorf("%d segments are left, or the active one counts", len(l.segs))
	}
	r.fs.SetCapacity(0)
	r.stop()
}

// Twice a second the ring tries to grow. No attempt, of however many, may meet a file that is in use.
func TestDiskIsFullForHours(t *testing.T) {
	r := newRig(t, 10)
	r.o.JournalMax = 64 << 20
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.settle()
	want := r.fillDisk(r.fill(30, 4000))
	for range 10 * time.Hour / (time.Second / 2) {
		r.now.Mono = r.now.Mono.Add(time.Second / 2)
		r.turn()
		r.perform(len(r.waiting))
		r.turn()
	}
	r.crash(false)
	r.fs.SetCapacity(0)
	r.open()
	l := r.log(firstTP)
	if got := r.readAll(l, 0, l.Marks().High, 50_000); !bytes.Equal(got, want) {
		t.Fatalf("%d bytes of %d are left", len(got), len(want))
	}
}
