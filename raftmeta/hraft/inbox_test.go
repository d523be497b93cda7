package hraft

import (
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

// heartbeatOf is what a leader sends when it has nothing to say.
func heartbeatOf(leader raft.Server, term uint64) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{Term: term, RPCHeader: headerOf(leader.ID, leader.Address)}
}

// send has a heartbeat come in over the peer port.
func send(to *Node, q *raft.AppendEntriesRequest) (a raft.AppendEntriesResponse, err error) {
	self := to.server()
	to.book.note(to.o.Node, to.self.Load().Identity)
	err = to.run.Load().net.AppendEntries(self.ID, self.Address, q, &a)
	return a, err
}

// hold keeps the library's main goroutine busy, as a slow disk does, until release is called.
func hold(n *Node) (release func()) {
	answer := make(chan raft.RPCResponse)
	n.run.Load().net.requests <- raft.RPC{Command: heartbeatOf(n.server(), 0), RespChan: answer}
	return func() { <-answer }
}

func TestHeartbeatsBesideABusyMainGoroutine(t *testing.T) {
	r := newTrio(t).start(0, 1, 2)
	var n *Node
	var release func()
	var leader raft.Server
	r.until("a follower that is held", func() bool {
		i := r.leader()
		n, leader = r.nodes[(i+1)%3].Load(), r.nodes[i].Load().server()
		if release = hold(n); n.raft().State() != raft.Follower {
			release()
			return false
		}
		return true
	})
	term := n.raft().CurrentTerm()
	var later sync.WaitGroup
	later.Go(func() { _, _ = send(n, heartbeatOf(leader, term+100)) }) // may time out
	for range 200 {
		if a, err := send(n, heartbeatOf(leader, term)); err != nil || !a.Success || a.Term != term {
			t.Errorf("a heartbeat of its term %d: %+v, %v", term, a, err)
			break
		}
	}
	if got := n.raft().CurrentTerm(); got != term {
		t.Errorf("the term went from %d to %d behind the back of the main goroutine", term, got)
	}
	release()
	later.Wait()
	if a, err := send(n, heartbeatOf(leader, term+100)); err != nil || a.Term < term+100 {
		t.Errorf("a heartbeat of a later term than %d: %+v, %v", term, a, err)
	}
}

// One that was told to stand stays a candidate when it hears of a leader, who may die before it hears of it again.
func TestCandidateForgetsASilentLeader(t *testing.T) {
	r := newTrio(t).start(0, 1, 2)
	n, dead := r.nodes[2].Load(), serverOf(4, randomID()) // not one to whom a connection breaks: see succeed
	r.same()
	r.kill(0)
	r.kill(1)
	r.until("a candidate that knows of a leader", func() bool {
		n.campaign()
		_, err := send(n, heartbeatOf(dead, n.raft().CurrentTerm()))
		return err == nil && n.leader() == dead.ID && n.raft().State() == raft.Candidate
	})
	r.until("no leader, so that it can vote", func() bool { return n.leader() == "" })
}
