package peerport

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// deadAfter is for how long the other host may acknowledge nothing on a connection of raft.
const deadAfter = 3 * Patience

// watchHost has the kernel end a connection whose other end has gone without a word. The library reads a snapshot
// without a deadline, and does nothing else meanwhile; by default that would take minutes. A socket that refuses is
// left to the default.
func watchHost(c net.Conn) {
	tcp, is := c.(*net.TCPConn)
	if !is {
		return
	}
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: Patience, Interval: time.Second})
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(deadAfter.Milliseconds()))
		})
	}
}
