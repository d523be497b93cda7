package netio

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Bytes of a file that is mapped need not be copied to be sent: sendfile hands the page cache's own pages
// to the socket. The ring has no such operation, and its splice goes to a worker thread each time; so both
// engines call sendfile at once, without waiting. Nor is the kernel left to copy such bytes when a socket has room at
// last: it would read what is gone by then from the disk, on this thread, and nobody would check it (I6).

const (
	// MappedLeast is from how many bytes on a piece goes by sendfile, which is cheaper than a copy then.
	MappedLeast = 32 << 10
	// mappedRun is about how many bytes are looked at for one copy, of which the socket may take few.
	mappedRun = 256 << 10
)

// work is what a ring has cost.
type work struct {
	calls    uint64 // of the system
	uncopied uint64 // bytes that were sent without a copy
}

// hasMapped says whether some piece is a file's.
func (o *Options) hasMapped(vec []iovec) bool {
	if o.Mapped == nil {
		return false
	}
	for _, p := range vec {
		if _, _, ok := o.Mapped.File(p.base); ok {
			return true
		}
	}
	return false
}

// byFile says whether a piece that is a file's goes by sendfile.
func byFile(p iovec, f Flags) bool { return p.len >= MappedLeast && f&CopyMapped == 0 }

// toCopy is how many pieces from the first on are sent together, as memory.
func (o *Options) toCopy(vec []iovec, f Flags) int {
	bytes := uint64(0)
	for k, p := range vec {
		if _, _, ok := o.Mapped.File(p.base); !ok {
			continue
		}
		if byFile(p, f) || bytes >= mappedRun || !o.Mapped.Resident(p.base) {
			return k
		}
		bytes += p.len
	}
	return len(vec)
}

// sendMapped sends what the socket takes now, as far as it is resident. An error comes only when nothing was sent.
func (o *Options) sendMapped(fd int32, f Flags, vec []iovec, w *work) (n int, errno unix.Errno) {
	for len(vec) > 0 {
		var sent, want int
		k := o.toCopy(vec, f)
		uncopied := k == 0
		switch {
		case !uncopied:
			want = int(totalLen(vec[:k]))
			sent, errno = sendPieces(fd, vec[:k], k < len(vec))
		case byFile(vec[0], f) && o.Mapped.Resident(vec[0].base):
			file, off, _ := o.Mapped.File(vec[0].base)
			k, want = 1, int(vec[0].len)
			sent, errno = sendfile(fd, file, off, want)
		default:
			errno = unix.ENODATA
		}
		w.calls++
		if errno == unix.EINTR {
			continue
		}
		if errno != 0 {
			if n > 0 {
				errno = 0 // the next op will say it
			}
			return n, errno
		}
		n += sent
		if uncopied {
			w.uncopied += uint64(sent)
		}
		if sent < want {
			break
		}
		vec = vec[k:]
	}
	return n, 0
}

func sendfile(fd, file int32, off int64, n int) (int, unix.Errno) {
	r, _, errno := unix.Syscall6(unix.SYS_SENDFILE, uintptr(fd), uintptr(file), uintptr(unsafe.Pointer(&off)),
		uintptr(n), 0, 0)
	if r == 0 && errno == 0 { // the file has become shorter: so a copy would end, too
		return 0, unix.EFAULT
	}
	return int(r), errno
}

// sendFlags are those of a send that does not wait. more: something follows at once.
func sendFlags(more bool) uintptr {
	if more {
		return unix.MSG_NOSIGNAL | unix.MSG_DONTWAIT | unix.MSG_MORE
	}
	return unix.MSG_NOSIGNAL | unix.MSG_DONTWAIT
}

// sendPieces sends memory.
func sendPieces(fd int32, vec []iovec, more bool) (int, unix.Errno) {
	h := msghdr{iov: uintptr(unsafe.Pointer(unsafe.SliceData(vec))), iovlen: uint64(len(vec))}
	r, _, errno := unix.Syscall(unix.SYS_SENDMSG, uintptr(fd), uintptr(unsafe.Pointer(&h)), sendFlags(more))
	return int(r), errno
}
