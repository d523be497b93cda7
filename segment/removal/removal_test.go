package removal

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/segment/partdir"
)

// steps watches how much one call takes off the disk.
type steps struct {
	vfs.FS
	t       *testing.T
	largest int64
}

func (f *steps) Remove(name string) error {
	if info, err := f.FS.Stat(name); err == nil {
		f.largest = max(f.largest, info.Size())
	}
	return f.FS.Remove(name)
}

func (f *steps) RemoveAll(name string) error {
	names, _ := f.FS.List(name)
	for _, n := range names {
		f.t.Errorf("%s is removed with %s in it", name, n)
	}
	return f.FS.RemoveAll(name)
}

// TestRemoveInSteps: whatever the sizes, no step frees more than it may, each makes
// progress, and in the end everything is gone.
func TestRemoveInSteps(t *testing.T) {
	mem := vfs.NewMem(1)
	files := &steps{FS: mem, t: t}
	if err := mem.MkdirAll("/d/t-0.x-delete"); err != nil {
		t.Fatal(err)
	}
	paths := []string{"/d/a.deleted", "/d/never.deleted", "/d/t-0.x-delete", "/d/b.deleted"}
	if err := vfs.Resize(mem, "/d/a.deleted", vfs.Create, 3*MostBytes+5); err != nil {
		t.Fatal(err)
	}
	if err := vfs.Resize(mem, "/d/b.deleted", vfs.Create, 7); err != nil {
		t.Fatal(err)
	}
	for i := range 2 * mostFiles {
		if err := vfs.Resize(mem, fmt.Sprintf("/d/t-0.x-delete/%020d.log", i), vfs.Create, int64(i)*MostBytes/99); err != nil {
			t.Fatal(err)
		}
	}
	used := mem.Used()
	n := 0
	for left := targets(paths); len(left) > 0; n++ {
		l := some(files, left, Budget{MostBytes, mostFiles, 0})
		if left = l.due; l.Err != nil {
			t.Fatal(l.Err)
		}
		if n > 5000 {
			t.Fatal("no end")
		}
	}
	if names, err := mem.List("/d"); err != nil || len(names) > 0 {
		t.Fatalf("left: %v, %v", names, err)
	}
	if files.largest > MostBytes || n < 8 {
		t.Fatalf("%d bytes at once, %d steps for %d", files.largest, n, used)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestWholePagesStay: whatever was deleted before in the same step, a file ends where a page does (I4).
func TestWholePagesStay(t *testing.T) {
	for _, before := range []int64{0, 1, vfs.PageWindow + 1, MostBytes - 1} {
		mem := vfs.NewMem(1)
		must(t, vfs.Resize(mem, "/a", vfs.Create, before))
		const size = 3*MostBytes + 12345
		must(t, vfs.Resize(mem, "/b", vfs.Create, size))
		for due := targets([]string{"/a", "/b"}); len(due) > 0; {
			used := sizeOf(mem, "/a") + sizeOf(mem, "/b")
			due = some(mem, due, Budget{MostBytes, mostFiles, 0}).due
			if n := sizeOf(mem, "/b"); n != size && n%vfs.PageWindow != 0 || used-n > MostBytes {
				t.Fatalf("after a file of %d: %d bytes are left of %d", before, n, used)
			}
		}
	}
}

func sizeOf(files vfs.FS, name string) int64 {
	if info, err := files.Stat(name); err == nil {
		return info.Size()
	}
	return 0
}

// TestReadFilesWait: until their pages are closed, a minute is over or the broker stops; others go meanwhile (I3).
func TestReadFilesWait(t *testing.T) {
	const size, name = 2 * MostBytes, "/d/read"
	for _, c := range []struct {
		name   string
		haste  Haste
		closed time.Duration // 0: never
		gone   time.Duration
	}{
		{"the reader leaves", Calm, 5 * time.Second, 5 * time.Second},
		{"it stays", Calm, 0, patience},
		{"on a full disk", ForSpace, 0, patience},
		{"at a stop", ForStop, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := vfs.NewMem(1)
			must(t, mem.MkdirAll("/d"))
			for _, name := range []string{name, "/d/unread", "/other"} {
				must(t, vfs.Resize(mem, name, vfs.Create, size))
			}
			pages := mem.Pages(name, size, true)
			_, err := pages.Fill(0, 1, false)
			must(t, err)
			var q Queue
			q.Add("/d", "/other")
			now, steps := clock.Instant(0), 0
			for ; !q.Empty(); steps++ {
				now = max(now, q.Next(now, c.haste))
				since := now.Sub(0)
				if c.closed > 0 && since >= c.closed {
					must(t, pages.Close())
				}
				q.Stepped(now, q.Step(mem, now, c.haste)())
				others := sizeOf(mem, "/d/unread") + sizeOf(mem, "/other")
				if since < c.gone && sizeOf(mem, name) != size || since > time.Second && others > 0 || steps > 1000 {
					t.Fatalf("after %v and %d steps: %d bytes of it, %d of others", since, steps, sizeOf(mem, name), others)
				}
			}
			if _, err := mem.Stat("/d"); err == nil || now.Sub(0) > c.gone+time.Second {
				t.Errorf("over after %v: %v", now.Sub(0), err)
			}
		})
	}
}

// A failed sync must stop storage, whatever else has failed in the same job.
func TestFailedSyncIsTold(t *testing.T) {
	mem := vfs.NewMem(1)
	must(t, mem.MkdirAll("/d"))
	faults := vfs.Faulty(mem)
	faults.Add(&vfs.Rule{Calls: vfs.CallRead, Name: "/d/a-0", Err: syscall.EACCES})
	faults.Add(&vfs.Rule{Calls: vfs.CallSyncDir, Name: "/d", Err: syscall.EIO})
	gone := []Directory{{"/d/a-0", "a"}, {"/d/b-0", "b"}}
	if l := Partitions(faults, &partdir.Owners{}, gone, Budget{}); !vfs.OfSync(l.Err) || len(l.due)+len(l.held) > 0 {
		t.Errorf("%+v", l)
	}
}
