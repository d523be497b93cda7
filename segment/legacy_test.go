package segment

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"millrace/internal/framed"
	"millrace/segment/manifest"
)

// le is the byte order of every format of our own.
var le = binary.LittleEndian

// older writes what the manifest says as the five files that there were before it.
func (r *rig) older() {
	r.t.Helper()
	s, _, err := manifest.Read(r.fs, "/data", r.o.Directory)
	if err != nil || s == nil {
		r.t.Fatal(s, err)
	}
	head := func(b []byte, magic uint32, version uint16) {
		le.PutUint32(b, magic)
		le.PutUint16(b[4:], version)
		copy(b[8:], r.o.Directory[:])
	}
	sum := func(b []byte) []byte { return le.AppendUint32(b, crc32.Checksum(b, castagnoli)) }
	mark := make([]byte, 40)
	head(mark, 0x5442524d, 2)
	le.PutUint64(mark[24:], s.OpenEpoch)
	le.PutUint64(mark[32:], s.Complete)

	list := make([]byte, 32)
	head(list, 0x534c4a4d, 1)
	le.PutUint32(list[24:], uint32(len(s.Journals)))
	for _, n := range s.Journals {
		list = le.AppendUint64(list, n)
	}

	moves, moved := make([]byte, manifest.HeadSize), uint32(0)
	clean := make([]byte, 48)
	for tp, l := range s.Logs {
		if l.Record != nil {
			moves, moved = manifest.AppendRecord(moves, l.Record), moved+1
		}
		flags := uint64(0)
		if l.Plain {
			flags = 1
		}
		clean = append(clean, tp.Topic[:]...)
		clean = le.AppendUint32(clean, uint32(tp.Partition))
		clean = le.AppendUint32(clean, uint32(len(l.Swaps)))
		clean = le.AppendUint64(le.AppendUint64(clean, uint64(l.Dirty)), flags)
		for i := range l.Swaps {
			clean = manifest.AppendSegment(le.AppendUint64(clean, l.Swaps[i].Generation), &l.Swaps[i].Segment)
		}
	}
	h := manifest.Head{Logs: moved, Generation: s.Generation}
	h.Put(moves)
	moves = framed.Seal(moves, 0x564f4d4d, 4, r.o.Directory)
	head(clean, 0x4e4c434d, 1)
	le.PutUint16(clean[6:], manifest.SegmentSize)
	le.PutUint64(clean[24:], uint64(len(clean)))
	le.PutUint32(clean[32:], uint32(len(s.Logs)))
	le.PutUint32(clean[44:], crc32.Checksum(clean, castagnoli))

	for _, path := range manifest.Paths("/data") {
		if err := r.fs.Remove(path); err != nil {
			r.t.Fatal(err)
		}
	}
	for i, b := range [][]byte{sum(mark), []byte(s.JournalDir + "\n"), sum(list), moves, clean} {
		if err := r.fs.WriteFile(oldFiles[i], b); err != nil {
			r.t.Fatal(err)
		}
	}
}

var oldFiles = []string{"/data/journal/boot", "/data/journal/place", "/data/checkpoint/journals",
	"/data/checkpoint/moves", "/data/checkpoint/cleaner"}

// TestOldDirectory: a directory from before the manifest is taken over, with logs that moved and
// compacted ones, and whatever call the power fails at; the old files go.
func TestOldDirectory(t *testing.T) {
	for cut := int64(0); ; cut += 1 + cut/40 {
		w := newMoveWorld(t, uint64(cut), Fsync)
		w.open()
		w.work(60)
		if !w.move((homeOf(w.home()).core + 1) % w.cores) {
			t.Fatal("no move")
		}
		w.work(20)
		at := homeOf(w.home()).core
		if cut%2 == 0 {
			w.stop()
		} else {
			w.crash(true)
		}
		w.older()
		w.fs.PowerOffAfter(cut)
		over := w.openErr() == nil && !w.fs.Off()
		if over {
			w.fs.PowerOffAfter(1 << 40)
			w.check()
		}
		w.again(true)
		if homeOf(w.home()).core != at {
			t.Fatalf("cut %d: on core %d, it was on %d", cut, homeOf(w.home()).core, at)
		}
		w.work(20)
		w.again(cut%3 == 0)
		for _, name := range oldFiles {
			if _, err := w.fs.Stat(name); err == nil {
				t.Fatalf("cut %d: %s is still there", cut, name)
			}
		}
		w.stop()
		if over {
			t.Logf("%d calls", cut)
			return
		}
	}
}

// TestOldCompacted: the same for swaps that no checkpoint has yet.
func TestOldCompacted(t *testing.T) {
	swaps := 0
	for seed := range uint64(12) {
		w := newCleanWorld(t, seed)
		w.open()
		for range 4 {
			w.eager()
			acked := w.life(400)
			w.crash(seed%2 == 0)
			state, _, err := manifest.Read(w.fs, w.o.Dir, w.o.Directory)
			if err != nil {
				t.Fatal(err)
			}
			for _, l := range state.Logs {
				swaps += len(l.Swaps)
			}
			w.older()
			w.open()
			w.check(acked)
			for _, m := range w.logs {
				for i := range m.recs {
					m.recs[i].core, m.recs[i].seq = 0, 0
				}
			}
		}
		w.stop()
	}
	if swaps == 0 {
		t.Fatal("no swap was taken over")
	}
	t.Logf("%d swaps", swaps)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
