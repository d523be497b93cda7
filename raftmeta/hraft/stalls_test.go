package hraft

import (
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/protocol"
	"millrace/raftmeta"
)

// filtered is a listener whose connections pass what they read by a function; false: nothing more arrives.
type filtered struct {
	net.Listener
	pass func(bytes int) bool
}

type filteredConn struct {
	net.Conn
	pass func(bytes int) bool
}

func (l filtered) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return filteredConn{c, l.pass}, err
}

func (c filteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), 4096)])
	if !c.pass(n) {
		_, _ = io.Copy(io.Discard, c.Conn)
		return 0, io.EOF
	}
	return n, err
}

// largeCommand has about so many bytes.
func largeCommand(bytes int) raftmeta.Command {
	var c raftmeta.CreateTopics
	for range bytes / 200 {
		id := randomID()
		c.Topics = append(c.Topics,
			raftmeta.NewTopic{ID: id, Name: strings.Repeat("t", 160) + id.String(), Replicas: [][]protocol.NodeID{{1}}})
	}
	return c
}

func TestLeaderWhoseLargePacketsAreLostIsReplaced(t *testing.T) {
	r := newTrio(t)
	var victim atomic.Pointer[Node]
	for i := range r.c {
		r.c[i].Stall = 3 * time.Second
		r.pass[i] = func(bytes int) bool { n := victim.Load(); return bytes < 1400 || n == nil || !n.inOffice() }
	}
	r.start(0, 1, 2).agree(raftmeta.RegisterBroker{ID: 1})
	r.until("three voters", func() bool { return len(r.nodes[r.leader()].Load().voters()) == 3 })
	victim.Store(r.nodes[r.leader()].Load())
	victim.Load().Propose(largeCommand(4000), func(raftmeta.Outcome, error) {})
	r.until("another leader", func() bool { return r.nodes[r.leader()].Load() != victim.Load() })
	r.same()
}

// Nothing is committed without it, for longer than a leader may take.
func TestMemberBehindASlowLinkCatchesUp(t *testing.T) {
	const rate = 4 << 20 // what sockets hold arrives in any case
	r := newTrio(t)
	for i := range r.c {
		r.c[i].Stall = 3 * time.Second
	}
	r.start(0, 1, 2).until("three voters", func() bool { return len(r.nodes[r.leader()].Load().voters()) == 3 })
	r.same()
	r.kill(0)
	for range 5 {
		proposed(r.nodes[r.leader()].Load(), largeCommand(rate)) // the log has it, refused or not
	}
	r.kill(3 - r.leader())
	r.pass[0] = func(bytes int) bool {
		time.Sleep(time.Duration(bytes) * time.Second / rate)
		return true
	}
	r.start(0).agree(raftmeta.SetFeatures{})
}
