package peerport

import (
	"net"
	"syscall"
	"time"
)

// deadAfter is for how long the other host may acknowledge nothing on a connection of raft.
const deadAfter = 3 * Patience

// tcpUserTimeout is TCP_USER_TIMEOUT of tcp(7), which package syscall lacks.
const tcpUserTimeout = 18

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
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(deadAfter.Milliseconds()))
		})
	}
}
