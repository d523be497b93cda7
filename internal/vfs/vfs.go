package vfs

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"millrace/internal/bulk"
)

// ErrLocked says that somebody else holds the lock.
var ErrLocked = errors.New("vfs: locked by another process")

// passing are errors that go away when somebody deletes or closes something.
var passing = []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM}

// NoSpace says whether an error is one of them: nothing is broken.
func NoSpace(err error) bool { return isOneOf(err, passing) }

// The operations that make something durable, as errors name them.
const opSync, opSyncDir, opSyncFS = "sync", "sync directory", "syncfs"

// OfSync says that a sync has failed. That never passes, whatever reason it gives: what was written before may be lost,
// and the next sync would not tell (docs/ASSUMPTIONS.md, D4).
func OfSync(err error) bool {
	e, ok := errors.AsType[*fs.PathError](err)
	return ok && (e.Op == opSync || e.Op == opSyncDir || e.Op == opSyncFS)
}

func isOneOf(err error, kinds []error) bool {
	return !OfSync(err) && slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}

// OfNames are errors that say something of one name, and nothing of the medium.
var OfNames = []error{
	syscall.ENAMETOOLONG, syscall.EACCES, syscall.EPERM, syscall.ENOTDIR, syscall.EISDIR,
	syscall.EEXIST, syscall.ENOTEMPTY, syscall.ELOOP, syscall.EBUSY, syscall.ETXTBSY,
	syscall.EXDEV, syscall.EMLINK, syscall.EFBIG,
}

// OfName says whether an error is one of them.
func OfName(err error) bool { return isOneOf(err, OfNames) }

// Passes says whether an error of a file operation may go away while the process runs: there
// is no space, or somebody has to mend a name or a right. All others are the medium's.
func Passes(err error) bool { return NoSpace(err) || OfName(err) }

// BlockSize is what memory, offset and length of a transfer on a Direct file are
// multiples of.
const BlockSize = 4096

// Mode of an open.
type Mode uint8

const (
	ReadOnly Mode = iota
	ReadWrite
	Create // read and write, created if absent; the caller syncs the directory
)

// Resize cuts a file to size, or fills it up with zeros.
func Resize(files FS, name string, mode Mode, size int64) error {
	f, err := files.Open(name, mode, false)
	if err != nil {
		return err
	}
	err = f.Truncate(size)
	if e := f.Close(); err == nil {
		err = e
	}
	return err
}

// File is an open file. Methods block: only helpers call them (Fd and Size of a
// cached value excepted).
type File interface {
	// Fd is what netio ops name. An in-memory file's number means something only
	// to the simulator's ring.
	Fd() int32
	// Direct says whether the file was opened with O_DIRECT: then memory, offset
	// and length of every transfer are multiples of 4096.
	Direct() bool
	Name() string
	ReadAt(p []byte, off int64) (int, error)
	WriteAt(p []byte, off int64) (int, error)
	Size() (int64, error)
	Truncate(size int64) error
	// Preallocate makes [off, off+n) allocated and extends the size to cover it.
	Preallocate(off, n int64) error
	Sync() error // fdatasync
	// WriteOut has the kernel begin to write what it has cached of [off, off+n), and does not wait
	// for the disk. It makes nothing durable.
	WriteOut(off, n int64) error
	Close() error
}

// Write is memory in pieces that follow each other in a file, from Off on.
type Write struct {
	File   File
	Off    int64
	Pieces [][]byte
	Err    error // the result; nil: all of it is written
}

func writeEach(writes []Write) {
	for i := range writes {
		w := &writes[i]
		w.Err = writePieces(w.File, w.Pieces, 0, w.Off)
	}
}

// writePieces writes p at off, but for its first done bytes, which are there.
func writePieces(f File, p [][]byte, done int, off int64) error {
	for _, b := range p {
		n := min(done, len(b))
		if _, err := f.WriteAt(b[n:], off+int64(n)); err != nil {
			return err
		}
		done, off = done-n, off+int64(len(b))
	}
	return nil
}

// FS is a file system. Names are full paths.
type FS interface {
	// Open opens a file; with direct it tries O_DIRECT and falls back to buffered
	// where the file system has none (File.Direct tells).
	Open(name string, mode Mode, direct bool) (File, error)
	MkdirAll(dir string) error
	Remove(name string) error
	RemoveAll(name string) error
	Rename(from, to string) error
	List(dir string) ([]string, error) // sorted; a missing directory is an fs.ErrNotExist
	Stat(name string) (fs.FileInfo, error)
	// WriteAll does writes that do not overlap, to files that it has opened, in any order, and waits for all.
	WriteAll(writes []Write)
	SyncDir(dir string) error
	// SyncFS makes everything on the file system that holds dir durable (syncfs).
	SyncFS(dir string) error
	ReadFile(name string) ([]byte, error)
	// WriteFile replaces name atomically and durably: temporary file, fdatasync,
	// rename, directory sync. Parts go to the disk one by one: who else waits for it, waits for one at most.
	WriteFile(name string, parts ...[]byte) error
	// Lock takes an exclusive advisory lock (flock); the second taker gets ErrLocked.
	Lock(name string) (unlock func() error, err error)
	// Space is that of a directory's file system. Of one that hangs it is what that said last.
	Space(dir string) (Space, error)
	// Pages are the first size bytes of a file, or as many as it has, as the page cache has them. still:
	// nobody writes to it any more. Nothing is opened before the first Fill.
	Pages(name string, size int64, still bool) Pages
	// HasPages says whether any of a file, by whatever name, were filled in this process and are not closed.
	HasPages(name string) bool
	// Uncache asks the kernel to free what the page cache has of a file. No byte of it changes.
	Uncache(name string)
}

// Pages are a file's bytes in memory that is the kernel's: it may take them back at any moment, and
// then touching them waits for the disk, or faults. For bytes that are not written any more.
type Pages interface {
	// Fill has [off, off+n) read, where it is not in memory. It waits for the disk. A page of the result is the same
	// until Here says otherwise. ahead: the kernel may read what follows, too. ErrNoPages: this is not to be had.
	Fill(off, n int64, ahead bool) (Window, error)
	// Here says whether memory that Fill gave was never taken back since, and nobody has written to
	// a file that is still: what was found in it then holds. It does not wait.
	Here(mem []byte) bool
	// Cold says that memory which Fill gave is what the kernel had best take first. It does not wait.
	Cold(mem []byte)
	// Drop gives such memory to the kernel now, as far as no socket has it. Nobody touches it before another Fill.
	Drop(mem []byte)
	Close() error // nobody touches the memory any more
}

// Window is what Fill gives.
type Window struct {
	Mem  []byte
	Sums bulk.Sums     // of Mem, as it was then
	Cost time.Duration // the processor time that it took to bring it in
}

// PageWindow is how much of a real file Fill is asked for, from a multiple of it on: one huge page.
// The page cache has no larger ones.
const PageWindow = 2 << 20

// LookLasts is how long it is believed that a window is there. What was used just now the kernel takes last.
const LookLasts = 5 * time.Millisecond

// ErrNoPages says that a file's pages cannot be used in place.
var ErrNoPages = errors.New("vfs: no pages in place")

// ByFd is an FS whose open files can be read and written by number, for the
// simulator's ring. Errors are a bare syscall.Errno.
type ByFd interface {
	FS
	ReadFd(fd int32, p []byte, off int64) (int, error)
	WriteFd(fd int32, p []byte, off int64, dsync bool) (int, error)
	SyncFd(fd int32) error
}
