package vfs

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/internal/bulk"
)

// contentOf is what a test's file has.
func contentOf(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(i * 7 / 3)
	}
	return b
}

// fill is the memory of a window.
func fill(t *testing.T, p Pages, off, n int64, ahead bool) []byte {
	t.Helper()
	w, err := p.Fill(off, n, ahead)
	must(t, err)
	if !slices.Equal(w.Sums, bulk.SumsOf(w.Mem)) {
		t.Fatal("sums of other bytes")
	}
	return w.Mem
}

func TestPages(t *testing.T) {
	forEach(t, func(t *testing.T, f FS, dir string) {
		name := filepath.Join(dir, "a")
		data := contentOf(PageWindow + 70_000)
		must(t, f.WriteFile(name, data))
		p := f.Pages(name, int64(len(data)), true)
		a := fill(t, p, 0, PageWindow, true)
		b := fill(t, p, PageWindow, 70_000, false)
		if !bytes.Equal(a, data[:PageWindow]) || !bytes.Equal(b, data[PageWindow:]) {
			t.Fatal("other bytes than the file has")
		}
		here := 0
		for range 20 { // one in memory takes windows back by chance
			if p.Here(b) {
				here++
			}
		}
		if here == 0 {
			t.Fatal("what was filled is never there")
		}
		if _, err := p.Fill(PageWindow, 70_001, true); !errors.Is(err, ErrNoPages) {
			t.Fatalf("behind the end: %v", err)
		}
		p.Cold(a)
		if !bytes.Equal(a, data[:PageWindow]) {
			t.Fatal("what is cold is lost")
		}
		moved := filepath.Join(dir, "b")
		must(t, f.Rename(name, moved))
		must(t, f.WriteFile(name, nil))
		if !f.HasPages(moved) || f.HasPages(name) {
			t.Fatal("pages are a name's, not a file's")
		}
		if must(t, p.Close()); f.HasPages(moved) {
			t.Fatal("pages after their end")
		}

		if _, err := f.Pages(filepath.Join(dir, "none"), 5, true).Fill(0, 5, true); !errors.Is(err, syscall.ENOENT) {
			t.Fatalf("of no file: %v", err)
		}
	})
}

// Who sends a window reads nothing from the disk, since that is a core.
func TestWindowsLeaveNothingToRead(t *testing.T) {
	const size = 12 * PageWindow
	runtime.LockOSThread() // whose reads are counted
	defer runtime.UnlockOSThread()
	for _, ahead := range []bool{false, true} {
		name := filepath.Join(t.TempDir(), "a")
		must(t, osFS{}.WriteFile(name, contentOf(size)))
		p := osFS{}.Pages(name, size, true).(*osPages)
		must(t, p.open())
		defer p.Close()
		must(t, unix.Fdatasync(p.fd))
		must(t, unix.Fadvise(p.fd, 0, 0, unix.FADV_DONTNEED))
		for off := int64(0); off < 3*PageWindow; off += PageWindow {
			_, err := p.Fill(off, PageWindow, ahead)
			must(t, err)
			var filled, sent unix.Rusage
			must(t, unix.Getrusage(unix.RUSAGE_THREAD, &filled))
			_, err = unix.Pread(p.fd, make([]byte, PageWindow), off)
			must(t, err)
			must(t, unix.Getrusage(unix.RUSAGE_THREAD, &sent))
			if sectors := sent.Inblock - filled.Inblock; sectors > 0 {
				t.Errorf("ahead %v: to send the window at %d read %d sectors", ahead, off, sectors)
			}
		}
	}
}

// Somebody writes to a file that should be still: nothing that was found in it holds.
func TestPagesOfAChangedFile(t *testing.T) {
	forEach(t, func(t *testing.T, f FS, dir string) {
		name := filepath.Join(dir, "a")
		must(t, f.WriteFile(name, contentOf(100_000)))
		p := f.Pages(name, 100_000, true)
		mem := fill(t, p, 0, 100_000, true)
		file, err := f.Open(name, ReadWrite, false)
		must(t, err)
		_, err = file.WriteAt([]byte("other"), 5000)
		must(t, err)
		must(t, file.Close())
		if p.Here(mem) {
			t.Fatal("changed, and nobody noticed")
		}
		must(t, p.Close())
	})
}

// A page that the kernel has taken back is noticed though somebody else has it read again: what lies there
// may be something else than what was checked.
func TestPagesThatCameBack(t *testing.T) {
	f, name := OS(), filepath.Join(t.TempDir(), "a")
	must(t, f.WriteFile(name, contentOf(PageWindow)))
	p := f.Pages(name, PageWindow, true)
	mem := fill(t, p, 0, PageWindow, true)
	if !p.Here(mem) {
		t.Fatal("not there at once")
	}
	must(t, unix.Madvise(mem, unix.MADV_DONTNEED))
	if _, err := f.ReadFile(name); err != nil { // it is in the page cache again
		t.Fatal(err)
	}
	if p.Here(mem) {
		t.Fatal("read by somebody else, and taken for what was there before")
	}
	fd, off, ok := Mapped{}.File(uintptr(unsafe.Pointer(&mem[4097])))
	if !ok || off != 4097 || fd < 3 {
		t.Fatalf("mapped: %d %d %v", fd, off, ok)
	}
	at := uintptr(unsafe.Pointer(&mem[0]))
	must(t, p.Close())
	if _, _, ok := (Mapped{}).File(at); ok {
		t.Fatal("still mapped after its end")
	}
}

// Who has yet to send a window gets it back as it was or not at all, whoever has it read again.
func TestWindowComesBackAsItWas(t *testing.T) {
	name, data := filepath.Join(t.TempDir(), "a"), contentOf(PageWindow+70_000)
	must(t, os.WriteFile(name, data, 0o600))
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	must(t, err)
	defer file.Close()
	p := OS().Pages(name, int64(len(data)), false) // its time of change tells nothing, as when the disk errs
	defer p.Close()
	mem := fill(t, p, PageWindow, 70_000, true)
	at, m := uintptr(unsafe.Pointer(&mem[60_000])), Mapped{}
	for _, flip := range []byte{0, 1, 0} {
		must(t, unix.Madvise(mem[:pageSize], unix.MADV_DONTNEED))
		_, err = file.WriteAt([]byte{data[len(data)-1] ^ flip}, int64(len(data)-1))
		must(t, err)
		if time.Sleep(LookLasts); m.Resident(at) {
			t.Fatal("taken back, and still believed")
		}
		same := flip == 0
		if err := m.Populate(at); (err == nil) != same || m.Resident(at) != same || p.Here(mem) != same {
			t.Fatalf("flip %d: %v, resident %t", flip, err, m.Resident(at))
		}
		if _, err := p.Fill(PageWindow, 70_000, true); (err == nil) != same || m.Resident(at) != same {
			t.Fatalf("flip %d: a fill says %v, resident %t", flip, err, m.Resident(at))
		}
	}
	must(t, file.Truncate(PageWindow))
	if err := m.Populate(at); !errors.Is(err, ErrNoPages) {
		t.Fatalf("behind the end: %v", err)
	}
}
