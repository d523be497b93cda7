package vfs

import (
	"errors"
	"runtime"
	"runtime/debug"
	"slices"
	"sort"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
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
	written  unix.Timespec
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
		slices.ContainsFunc(*all, func(r region) bool { return r.file == inodeOf(&st) })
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
	regions.add(region{uintptr(unsafe.Pointer(&p.mem[0])), uintptr(len(p.mem)), int32(fd), p.file})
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
	p.mem, p.file, p.written = mem, inodeOf(&st), st.Mtim
	return nil
}

// Fill reads and maps.
func (p *osPages) Fill(off, n int64, ahead bool) ([]byte, time.Duration, error) {
	if err := p.open(); err != nil {
		return nil, 0, err
	}
	size, _ := p.look()
	if off+n > min(size, p.size) { // touching what is behind the end is a fault
		return nil, 0, ErrNoPages
	}
	mem := p.mem[off : off+n : off+n]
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
		err = touch(mem)
	}
	cost := threadTime() - began
	switch {
	case errors.Is(err, unix.EINVAL): // older than Linux 5.14
		return nil, cost, ErrNoPages
	case err != nil: // EFAULT: the disk failed
		return nil, cost, pathError("read", p.name, err)
	}
	return mem, cost, nil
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

// touch looks at every page: where a hypervisor has yet to give the memory that they lie in, it does so now,
// and not when a core comes to them.
func touch(mem []byte) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			err = unix.EFAULT
		}
	}()
	sum := byte(0)
	for i := 0; i < len(mem); i += BlockSize {
		sum ^= mem[i]
	}
	runtime.KeepAlive(sum)
	return nil
}

func threadTime() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &ts)
	return time.Duration(ts.Nano())
}

// look is how large the file is, and whether somebody has written to it since it was opened.
func (p *osPages) look() (size int64, touched bool) {
	var st unix.Stat_t
	if unix.Fstat(p.fd, &st) != nil {
		return 0, true
	}
	return st.Size, st.Mtim != p.written
}

// Here looks at the mapping.
func (p *osPages) Here(mem []byte) bool {
	const size, word, present = pageSize, 8, 1 << 63
	var pages [PageWindow / size]uint64
	fd, err := pagemap()
	if err != nil {
		return false
	}
	if p.still {
		if _, touched := p.look(); touched {
			return false
		}
	}
	from := uintptr(unsafe.Pointer(&mem[0])) / size
	for left := (len(mem) + size - 1) / size; left > 0; {
		some := pages[:min(left, len(pages))]
		n, _, errno := unix.RawSyscall6(unix.SYS_PREAD64, uintptr(fd), uintptr(unsafe.Pointer(&some[0])),
			uintptr(len(some)*word), from*word, 0, 0)
		if errno != 0 || int(n) != len(some)*word {
			return false
		}
		for _, e := range some {
			if e&present == 0 {
				return false
			}
		}
		from += uintptr(len(some))
		left -= len(some)
	}
	return true
}

// Cold leaves the pages mapped, at the end where the kernel takes some when it needs memory.
func (p *osPages) Cold(mem []byte) { _ = unix.Madvise(mem, unix.MADV_COLD) }

// Drop unmaps first: the kernel keeps what is mapped.
func (p *osPages) Drop(mem []byte) {
	off := uintptr(unsafe.Pointer(&mem[0])) - uintptr(unsafe.Pointer(&p.mem[0]))
	_ = unix.Madvise(mem, unix.MADV_DONTNEED)
	_ = unix.Fadvise(p.fd, int64(off), int64(len(mem)), unix.FADV_DONTNEED)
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

// region is where a file is mapped.
type region struct {
	at, size uintptr
	fd       int32
	file     inode
}

// regionList is read by every core and written by helpers: it is replaced as a whole.
type regionList struct {
	mu  sync.Mutex
	all atomic.Pointer[[]region] // by address
}

var regions regionList

func (l *regionList) change(f func(all []region) []region) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []region
	if old := l.all.Load(); old != nil {
		all = slices.Clone(*old)
	}
	all = f(all)
	l.all.Store(&all)
}

func (l *regionList) add(r region) {
	l.change(func(all []region) []region { return slices.Insert(all, search(all, r.at), r) })
}

func (l *regionList) remove(at uintptr) {
	l.change(func(all []region) []region {
		i := search(all, at+1) - 1
		return slices.Delete(all, i, i+1)
	})
}

// search is the index of the first region that begins at or behind an address.
func search(all []region, at uintptr) int {
	return sort.Search(len(all), func(i int) bool { return all[i].at >= at })
}

// Mapped says which open file has the bytes at an address, and where, if they lie in Pages of the
// real file system: sendfile takes them from there without a copy.
func Mapped(at uintptr) (fd int32, off int64, ok bool) {
	all := regions.all.Load()
	if all == nil {
		return 0, 0, false
	}
	i := search(*all, at+1) - 1
	if i < 0 || at-(*all)[i].at >= (*all)[i].size {
		return 0, 0, false
	}
	return (*all)[i].fd, int64(at - (*all)[i].at), true
}
