package netio

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Bytes of a file that is mapped need not be copied to be sent: sendfile hands the page cache's own pages
// to the socket. The ring has no such operation, and its splice goes to a worker thread each time; so both
// engines call sendfile at once, without waiting. Who sends sees to it that the pages are in memory.

const (
	// mappedLeast is from where on sendfile is cheaper than a copy.
	mappedLeast = 32 << 10
	// mappedFirst is what the ring sends, copied, of an op whose socket is full: it waits for room.
	mappedFirst = 16 << 10
)

// work is what a ring has cost.
type work struct {
	calls    uint64 // of the system
	uncopied uint64 // bytes that were sent without a copy
}

// mapped says which file has a piece, if it is to be sent from there.
func (o *Options) mapped(p iovec) (fd int32, off int64, ok bool) {
	if p.len < mappedLeast {
		return 0, 0, false
	}
	return o.Mapped(p.base)
}

// hasMapped says whether some piece is.
func (o *Options) hasMapped(vec []iovec) bool {
	if o.Mapped == nil {
		return false
	}
	for _, p := range vec {
		if _, _, ok := o.mapped(p); ok {
			return true
		}
	}
	return false
}

// sendMapped sends what the socket takes now. An error comes only when nothing was sent.
func (o *Options) sendMapped(fd int32, vec []iovec, w *work) (n int, errno unix.Errno) {
	for len(vec) > 0 {
		var sent, want int
		file, off, ok := o.mapped(vec[0])
		k := 1
		if ok {
			want = int(vec[0].len)
			sent, errno = sendfile(fd, file, off, want)
		} else {
			for ; k < len(vec); k++ {
				if _, _, ok := o.mapped(vec[k]); ok {
					break
				}
			}
			want = int(totalLen(vec[:k]))
			sent, errno = sendPieces(fd, vec[:k], k < len(vec))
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
		if ok {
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
