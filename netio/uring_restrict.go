package netio

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// restriction is the kernel's struct io_uring_restriction.
type restriction struct {
	kind  uint16
	value uint8
	_     [13]byte
}

// Kinds of restrictions: io_uring_register(2).
const (
	allowRegister = iota
	allowCode
	allowFlags
)

// restrict takes from a ring that is not enabled yet all that this package does not use, for good: seccomp does not
// see what goes through a ring, which could else open files and make connections.
func (k *kring) restrict(codes []uint8) unix.Errno {
	list := []restriction{{kind: allowFlags, value: sqeSkipSuccess | sqeProvided}}
	for _, call := range []uint32{registerRingFDs, unregisterRingFDs, registerMaxWorkers} {
		list = append(list, restriction{kind: allowRegister, value: uint8(call)})
	}
	for _, code := range codes {
		list = append(list, restriction{kind: allowCode, value: code})
	}
	_, _, errno := unix.Syscall6(unix.SYS_IO_URING_REGISTER, uintptr(k.fd), uintptr(registerRestrictions),
		uintptr(unsafe.Pointer(&list[0])), uintptr(len(list)), 0, 0)
	return errno
}
