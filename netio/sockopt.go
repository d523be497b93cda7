package netio

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Options of sockets are read and set at once by both engines: none of these calls waits.

// queued does OpQueued. SIOCOUTQ would go on counting what a reset has thrown away.
func queued(fd int32) int32 {
	var info [unix.SK_MEMINFO_VARS]uint32
	size := uint32(unsafe.Sizeof(info))
	_, _, errno := unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	return result(uintptr(info[unix.SK_MEMINFO_WMEM_QUEUED]), 0, errno)
}

// limitSocket does OpLimitUnsent and OpLimitReceived.
func limitSocket(op *Op) int32 {
	level, option, bytes := uintptr(unix.IPPROTO_TCP), uintptr(unix.TCP_NOTSENT_LOWAT), uint32(op.Off)
	if op.Kind == OpLimitReceived {
		level, option = unix.SOL_SOCKET, unix.SO_RCVBUF
		if bytes == 0 {
			option = unix.SO_BUF_LOCK
		}
	}
	return result(unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(op.Fd), level, option,
		uintptr(unsafe.Pointer(&bytes)), unsafe.Sizeof(bytes), 0))
}

// setNoDelay is inherited by accepted sockets, so that it is set once per listener.
// A listener without it (a Unix socket) refuses, which is no matter.
func setNoDelay(fd int32) {
	one := int32(1)
	_, _, _ = unix.RawSyscall6(unix.SYS_SETSOCKOPT, uintptr(fd), unix.IPPROTO_TCP,
		unix.TCP_NODELAY, uintptr(unsafe.Pointer(&one)), unsafe.Sizeof(one), 0)
}
