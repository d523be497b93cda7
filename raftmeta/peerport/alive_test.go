package peerport

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"millrace/raftmeta"
)

func TestReadEndsWhenTheOtherHostIsGone(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	taken := make(chan net.Conn, 1)
	p := &Port{Self: func() (h Hello) { return h }, Admit: func(Hello) error { return nil },
		Take: func(c net.Conn, _ Hello) { taken <- c }}
	go p.Serve(l)
	c, _, err := p.Dial(l.Addr().String(), Raft, 0, raftmeta.Route{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	gone, other := c.(*net.TCPConn), <-taken
	defer other.Close()
	raw, _ := gone.SyscallConn()
	_ = raw.Control(func(fd uintptr) { // it hears nothing any more, and says nothing
		dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
	})
	if err = errors.Join(err, gone.SetKeepAlive(false), other.SetDeadline(time.Now().Add(time.Minute))); err != nil {
		t.Fatal(err)
	}
	if _, err := other.Read(make([]byte, 1)); !errors.Is(err, syscall.ETIMEDOUT) {
		t.Error(err)
	}
}
