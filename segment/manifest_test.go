package segment

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"millrace/internal/vfs"
	"millrace/segment/journal"
	"millrace/segment/manifest"
)

// One of the two files of the manifest may be lost or damaged, after a clean stop and after a
// kill. Without both, nothing can be proved.
func TestLostManifest(t *testing.T) {
	paths := manifest.Paths("/data")
	for _, c := range []struct {
		damage string
		file   int // 2: both
		kill   bool
	}{{"remove", 0, false}, {"flip", 0, true}, {"cut", 0, true}, {"remove", 1, true}, {"flip", 1, false},
		{"remove", 2, false}, {"remove", 2, true}, {"cut", 2, true}} {
		r := newRig(t, 9)
		r.topic(1, 1, DefaultConfig())
		r.open()
		want := r.fill(40, 9000) // more than the journal: a checkpoint made a checkpoint
		r.settle()
		if c.kill {
			r.crash(false)
		} else {
			r.stop()
		}
		for i, path := range paths {
			if c.file != i && c.file != 2 {
				continue
			}
			var err error
			switch c.damage {
			case "remove":
				err = r.fs.Remove(path)
			case "flip":
				r.flip(path, 25)
			case "cut":
				err = r.fs.WriteFile(path, []byte("MMAN"))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		err := r.openErr()
		if c.file == 2 {
			if bad := (*CorruptError)(nil); !errors.As(err, &bad) {
				t.Fatalf("%+v: %v", c, err)
			}
			continue
		}
		if err != nil || r.rep.Clean == c.kill {
			t.Fatalf("%+v: %v, %+v", c, err, r.rep)
		}
		l := r.shards[0].list[0]
		if got := r.readAll(l, 0, l.Marks().End, 1<<20); !bytes.Equal(got, want) {
			t.Fatalf("%+v: %d bytes of %d", c, len(got), len(want))
		}
		r.stop()
	}
}

// Without the checkpoints, or without the journals, nothing can be proved either.
func TestLostDirectoriesRefuse(t *testing.T) {
	for _, name := range []string{"/data/checkpoint", "/data/journal"} {
		r := newRig(t, 9)
		r.topic(1, 1, DefaultConfig())
		r.open()
		r.fill(5, 3000)
		r.settle()
		r.stop()
		if err := r.fs.RemoveAll(name); err != nil {
			t.Fatal(err)
		}
		if err := r.openErr(); err == nil {
			t.Fatalf("without %s", name)
		}
	}
}

// The journal may be elsewhere; a start that does not find it is refused, one that finds it
// in yet another place is not.
func TestJournalDir(t *testing.T) {
	r := newRig(t, 9)
	r.topic(1, 1, DefaultConfig())
	r.o.JournalDir = "/fast/journal"
	r.open()
	want := r.fill(5, 3000)
	r.settle()
	r.crash(false)
	for _, wrong := range []string{"", "/other"} {
		r.o.JournalDir = wrong
		if err := r.openErr(); err == nil || !strings.Contains(err.Error(), "/fast/journal") {
			t.Fatalf("with journal.dir %q: %v", wrong, err)
		}
	}
	for _, name := range r.list("/fast/journal") {
		from := filepath.Join("/fast/journal", name)
		if err := r.fs.Rename(from, filepath.Join("/data/journal", name)); err != nil {
			t.Fatal(err)
		}
	}
	r.o.JournalDir = ""
	for range 2 {
		r.open()
		l := r.shards[0].list[0]
		if got := r.readAll(l, 0, l.Marks().End, 1<<20); !bytes.Equal(got, want) {
			t.Fatalf("%d bytes of %d", len(got), len(want))
		}
		r.stop()
	}
}

// Journal files were copied to their new place, not moved, and a start has the old setting.
func TestOldCopyOfTheJournalIsRefused(t *testing.T) {
	r := newRig(t, 9)
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.stop()
	copyAll := func(from, to string) {
		for _, name := range slices.DeleteFunc(r.list(from), func(n string) bool { return !journal.IsName(n) }) {
			b, err := r.fs.ReadFile(filepath.Join(from, name))
			if err = errors.Join(err, r.fs.MkdirAll(to), r.fs.WriteFile(filepath.Join(to, name), b)); err != nil {
				t.Fatal(err)
			}
		}
	}
	copyAll("/data/journal", "/fast")
	r.o.JournalDir = "/fast"
	r.open()
	want := r.fill(5, 3000)
	r.settle()
	r.crash(false)
	r.o.JournalDir = ""
	if err := r.openErr(); err == nil || !strings.Contains(err.Error(), "newer ones are in /fast") {
		t.Fatal(err)
	}
	copyAll("/fast", "/data/journal")
	r.open()
	l := r.shards[0].list[0]
	if got := r.readAll(l, 0, l.Marks().End, 1<<20); !bytes.Equal(got, want) {
		t.Fatalf("%d bytes of %d", len(got), len(want))
	}
	r.stop()
}

// copyTree copies a directory of the rig's disk.
func (r *rig) copyTree(from, to string) {
	r.t.Helper()
	err := r.fs.MkdirAll(to)
	for _, name := range r.list(from) {
		from, to := filepath.Join(from, name), filepath.Join(to, name)
		if info, _ := r.fs.Stat(from); info.IsDir() {
			r.copyTree(from, to)
			continue
		}
		b, bad := r.fs.ReadFile(from)
		err = errors.Join(err, bad, r.fs.WriteFile(to, b))
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) rename(from, to string) {
	r.t.Helper()
	if err := r.fs.Rename(from, to); err != nil {
		r.t.Fatal(err)
	}
}

// The journal's disk is not mounted after a crash, and a copy from before its time shows in its place.
func TestOldJournalBelowTheMountIsRefused(t *testing.T) {
	r := newRig(t, 9)
	r.topic(1, 1, DefaultConfig())
	r.o.JournalDir = "/fast"
	r.open()
	r.fill(5, 3000) // from then on the files are the same ones
	r.stop()
	r.copyTree("/fast", "/below")
	r.open()
	r.fill(5, 3000)
	r.settle()
	r.crash(false)
	r.rename("/fast", "/unmounted")
	r.rename("/below", "/fast")
	if err := r.openErr(); err == nil || !strings.Contains(err.Error(), "delete /fast/journal.opened") {
		t.Fatal(err)
	}
	if err := r.fs.Remove("/fast/journal.opened"); err != nil {
		t.Fatal(err)
	}
	r.open()
	r.stop()
}

// The data directory alone comes from a backup. What the journal has got since must not be replayed one day.
func TestJournalOfALaterStartIsRefused(t *testing.T) {
	r := newRig(t, 9)
	r.topic(1, 1, DefaultConfig())
	r.o.JournalDir = "/fast"
	r.open()
	want := r.fill(5, 3000)
	r.stop()
	r.copyTree("/data", "/backup")
	r.open()
	r.fill(9, 2000)
	r.stop()
	r.rename("/data", "/newer")
	r.rename("/backup", "/data")
	if err := r.openErr(); err == nil || !strings.Contains(err.Error(), "delete the files *.journal") {
		t.Fatal(err)
	}
	for _, name := range slices.DeleteFunc(r.list("/fast"), func(n string) bool { return !journal.IsName(n) }) {
		if err := r.fs.Remove("/fast/" + name); err != nil {
			t.Fatal(err)
		}
	}
	for skip, err := 0, errors.New(""); err != nil; skip++ { // and wherever the next start ends
		faults := vfs.Faulty(r.fs)
		faults.Add(&vfs.Rule{Skip: skip, Err: syscall.EIO})
		if r.use = faults; skip > 1000 {
			t.Fatal(err)
		}
		err = r.openErr()
	}
	r.use = r.fs
	r.crash(false)
	r.open()
	want = append(want, r.fill(2, 1000)...)
	r.settle()
	r.crash(false)
	r.open()
	l := r.shards[0].list[0]
	if got := r.readAll(l, 0, l.Marks().End, 1<<20); !bytes.Equal(got, want) {
		t.Fatalf("%d bytes of %d", len(got), len(want))
	}
	r.stop()
}

// TestLostJournalFile: a journal file that had acknowledged batches and is lost, or cut,
// is noticed; after a clean stop it does no harm.
func TestLostJournalFile(t *testing.T) {
	for i, clean := range []bool{false, true, false} {
		r := newRig(t, uint64(i))
		r.topic(1, 1, DefaultConfig())
		r.open()
		for range 20 {
			add(r, 2, 3000)
		}
		r.settle()
		if clean {
			r.stop()
		} else {
			r.crash(false)
		}
		names, err := r.fs.List(journal.Dir("/data"))
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range names {
			name := filepath.Join(journal.Dir("/data"), n)
			if !journal.IsName(n) {
				continue
			}
			if i < 2 {
				err = r.fs.Remove(name)
			} else {
				err = r.fs.WriteFile(name, make([]byte, 0))
			}
			if err != nil {
				t.Fatal(err)
			}
			break
		}
		err = r.openErr()
		var bad *CorruptError
		switch {
		case !clean && (!errors.As(err, &bad) || !strings.HasSuffix(bad.File, ".journal")):
			t.Fatalf("run %d: %v", i, err)
		case clean && (err != nil || len(r.rep.Notes) != 1):
			t.Fatalf("run %d: %v, %q", i, err, r.rep.Notes)
		}
	}
}
