package vfs

import (
	"errors"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/internal/bulk"
	"millrace/internal/clock"
)

// osPages is a file's mapping. It wants huge pages: where the file system has large folios (ext4 from
// Linux 6.16 on, xfs, btrfs) one fault then reads and maps 2 MiB, which costs a fifth of what O_DIRECT
// does and a twentieth of what read-ahead in small pages does.
type osPages struct {
	name  string
	size  int64
	still bool

	advice sync.RWMutex // it holds for the whole mapping, and must not meet another Fill's fault

	mu       sync.Mutex // of the first Fill
	fd       int
	mem      []byte
	reserved []byte // mem lies in it, at a multiple of a huge page
	file     inode
	windows  []osWindow
}

// osWindow is what is known of PageWindow bytes of a mapping.
type osWindow struct {
	mu    sync.Mutex // of who loads it
	loads uint64     // that have ended well
	sum   uint32     // of what they found

	version atomic.Uint64 // loads; 0: what is mapped may be something else
	size    atomic.Int64
	written atomic.Int64 // the file's time of change before the last load
	looked  atomic.Int64 // a clock.Instant at which it was there
}

// Pages are a file's bytes in the kernel's page cache.
func (osFS) Pages(name string, size int64, still bool) Pages {
	return &osPages{name: name, size: size, still: still, fd: -1}
}

// HasPages is part of FS.
func (osFS) HasPages(name string) bool {
	var st unix.Stat_t
	all := regions.all.Load()
	return all != nil && unix.Stat(name, &st) == nil &&
		slices.ContainsFunc(*all, func(r region) bool { return r.pages.file == inodeOf(&st) })
}

// inode is a file, whatever its name.
type inode struct{ device, number uint64 }

func inodeOf(st *unix.Stat_t) inode { return inode{st.Dev, st.Ino} }

// pageSize is that of the kernels whose pages are used in place. With larger ones, pagemap has other places, and huge
// pages are more than a window.
const pageSize = 4096

// pagemap tells which pages of this process are mapped. The kernel takes a page out of all mappings
// before it gives it up, and puts it back only when somebody touches it: so one that is still mapped
// was never read from the disk again.
var pagemap = sync.OnceValues(func() (int, error) { return openFd("/proc/self/pagemap", unix.O_RDONLY|unix.O_CLOEXEC) })

func (p *osPages) open() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mem != nil {
		return nil
	}
	if _, err := pagemap(); err != nil || unix.Getpagesize() != pageSize {
		return errors.Join(ErrNoPages, err)
	}
	fd, err := openFd(p.name, unix.O_RDONLY|unix.O_CLOEXEC)
	if err != nil {
		return pathError("open", p.name, err)
	}
	if err = p.mapFile(fd); err != nil {
		_ = unix.Close(fd)
		return err
	}
	p.fd = fd
	regions.add(region{uintptr(unsafe.Pointer(&p.mem[0])), uintptr(len(p.mem)), p})
	return nil
}

func (p *osPages) mapFile(fd int) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return pathError("stat", p.name, err)
	}
	all := int(p.size) + PageWindow
	room, err := unix.MmapPtr(-1, 0, nil, uintptr(all), unix.PROT_NONE,
		unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_NORESERVE)
	if err != nil {
		return errors.Join(ErrNoPages, err)
	}
	p.reserved = unsafe.Slice((*byte)(room), all)
	at := unsafe.Add(room, -uintptr(room)%PageWindow)
	at, err = unix.MmapPtr(fd, 0, at, uintptr(p.size), unix.PROT_READ, unix.MAP_SHARED|unix.MAP_FIXED)
	if err != nil {
		_ = unix.MunmapPtr(room, uintptr(all))
		return errors.Join(ErrNoPages, err)
	}
	mem := unsafe.Slice((*byte)(at), p.size)
	_ = unix.Madvise(mem, unix.MADV_HUGEPAGE) // a wish
	p.mem, p.file, p.windows = mem, inodeOf(&st), make([]osWindow, (p.size+PageWindow-1)/PageWindow)
	return nil
}

// Fill reads and maps.
func (p *osPages) Fill(off, n int64, ahead bool) (Window, error) {
	if err := p.open(); err != nil {
		return Window{}, err
	}
	if off%PageWindow != 0 || n > PageWindow || off+n > p.size {
		return Window{}, ErrNoPages
	}
	w := p.windowAt(off)
	w.mu.Lock()
	defer w.mu.Unlock()
	return p.load(off, n, ahead)
}

// load brings a window in, whose lock is held. Each time after the first it must have the same bytes: others may still
// have to send what they checked then.
func (p *osPages) load(off, n int64, ahead bool) (Window, error) {
	w, mem := p.windowAt(off), p.mem[off:off+n:off+n]
	size, written := p.stat()
	if off+n > size { // touching what is behind the end is a fault
		return Window{}, ErrNoPages
	}
	w.version.Store(0) // before its pages are mapped
	cost, err := p.populate(mem, off, ahead)
	var sums bulk.Sums
	var sum uint32
	if err == nil {
		err = guarded(func() {
			sums = bulk.SumsOf(mem)
			sum = sums.CRC(0, mem, 0)
		})
	}
	switch {
	case errors.Is(err, unix.EINVAL): // older than Linux 5.14
		return Window{}, ErrNoPages
	case err != nil: // EFAULT: the disk failed
		return Window{}, pathError("read", p.name, err)
	case w.loads > 0 && (sum != w.sum || n != w.size.Load()):
		return Window{}, ErrNoPages
	}
	w.loads, w.sum = w.loads+1, sum
	w.size.Store(n)
	w.written.Store(written)
	w.looked.Store(int64(clock.Mono()))
	w.version.Store(w.loads)
	return Window{mem, sums, cost}, nil
}

// populate reads and maps memory, and says how much processor time that took.
func (p *osPages) populate(mem []byte, off int64, ahead bool) (time.Duration, error) {
	runtime.LockOSThread() // whose time is taken
	defer runtime.UnlockOSThread()
	began := threadTime()
	if !ahead {
		p.readExactly(mem, off)
	}
	p.advice.RLock()
	err := unix.Madvise(mem, unix.MADV_POPULATE_READ)
	p.advice.RUnlock()
	if err == nil {
		err = guarded(func() { touch(mem) })
	}
	return threadTime() - began, err
}

// readExactly has a window read and no more. A fault for a huge page reads up to three more, unless accesses are said
// to be random; that is not said for longer, since the kernel would not count them as use. It also leaves a mark at
// which the next reader goes on reading ahead, and that would be a core, in sendfile. A reader without a history takes
// the mark away, and finds nothing missing within its reach. All this is a wish: errors are met again.
func (p *osPages) readExactly(mem []byte, off int64) {
	p.advice.Lock()
	_ = unix.Madvise(p.mem, unix.MADV_RANDOM)
	_ = unix.Madvise(mem[:1], unix.MADV_POPULATE_READ)
	_ = unix.Madvise(p.mem, unix.MADV_NORMAL)
	p.advice.Unlock()
	_ = unix.Fadvise(p.fd, off, int64(len(mem)), unix.FADV_WILLNEED) // where that was a small page
	fd, err := openFd("/proc/self/fd/"+strconv.Itoa(p.fd), unix.O_RDONLY|unix.O_CLOEXEC)
	if err != nil {
		fd = p.fd // it reads ahead, but here
	} else {
		defer unix.Close(fd)
	}
	_, _ = unix.Pread(fd, make([]byte, 1), off)
}

// touch looks at every page: where a hypervisor has yet to give the memory that they lie in, it does so now, and that
// is part of their price.
func touch(mem []byte) {
	sum := byte(0)
	for i := 0; i < len(mem); i += BlockSize {
		sum ^= mem[i]
	}
	runtime.KeepAlive(sum)
}

// guarded runs what reads mapped memory.
func guarded(read func()) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			err = unix.EFAULT
		}
	}()
	read()
	return nil
}

func threadTime() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &ts)
	return time.Duration(ts.Nano())
}

// stat is how large the file is, and when it was written to, in nanoseconds.
func (p *osPages) stat() (size, written int64) {
	var st unix.Stat_t
	if unix.Fstat(p.fd, &st) != nil {
		return 0, 0
	}
	return st.Size, st.Mtim.Nano()
}

// Here looks at the mapping.
func (p *osPages) Here(mem []byte) bool { return p.here(p.offsetOf(mem)) }

// here is Here for the window that has a position.
func (p *osPages) here(off int64) bool {
	w := p.windowAt(off)
	version, now := w.version.Load(), clock.Mono()
	if version == 0 {
		return false
	}
	if p.still {
		if _, written := p.stat(); written != w.written.Load() {
			return false
		}
	}
	if !present(p.mem[off-off%PageWindow:][:w.size.Load()]) || w.version.Load() != version {
		return false
	}
	w.looked.Store(int64(now))
	return true
}

// present says whether all pages of a window are mapped.
func present(mem []byte) bool {
	const word, isPresent = 8, 1 << 63
	var all [PageWindow / pageSize]uint64
	pages, first := all[:(len(mem)+pageSize-1)/pageSize], uintptr(unsafe.Pointer(&mem[0]))/pageSize
	fd, _ := pagemap() // open has seen to it
	n, _, errno := unix.RawSyscall6(unix.SYS_PREAD64, uintptr(fd), uintptr(unsafe.Pointer(&pages[0])),
		uintptr(len(pages)*word), first*word, 0, 0)
	for _, e := range pages {
		if e&isPresent == 0 {
			return false
		}
	}
	return errno == 0 && int(n) == len(pages)*word
}

func (p *osPages) offsetOf(mem []byte) int64 {
	return int64(uintptr(unsafe.Pointer(&mem[0])) - uintptr(unsafe.Pointer(&p.mem[0])))
}

func (p *osPages) windowAt(off int64) *osWindow { return &p.windows[off/PageWindow] }

// Cold leaves the pages mapped, at the end where the kernel takes some when it needs memory.
func (p *osPages) Cold(mem []byte) { _ = unix.Madvise(mem, unix.MADV_COLD) }

// Drop unmaps first: the kernel keeps what is mapped.
func (p *osPages) Drop(mem []byte) {
	_ = unix.Madvise(mem, unix.MADV_DONTNEED)
	_ = unix.Fadvise(p.fd, p.offsetOf(mem), int64(len(mem)), unix.FADV_DONTNEED)
}

// Close takes long when the file was deleted: the kernel frees its pages now.
func (p *osPages) Close() error {
	if p.mem == nil {
		return nil
	}
	regions.remove(uintptr(unsafe.Pointer(&p.mem[0])))
	err := unix.MunmapPtr(unsafe.Pointer(&p.reserved[0]), uintptr(len(p.reserved)))
	p.mem, p.reserved = nil, nil
	return pathError("unmap", p.name, errors.Join(err, unix.Close(p.fd)))
}
