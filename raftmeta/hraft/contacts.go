package hraft

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// contacts are the last requests at which other members took this one for their leader. The library's VerifyLeader
// also counts members without a vote, and answers to requests that had left before it was called.
type contacts struct {
	mu   sync.Mutex
	last map[raft.ServerID]contact
	news chan struct{} // is closed with the next one; nil: nobody waits
}

type contact struct {
	term uint64
	sent time.Time
}

func (c *contacts) note(id raft.ServerID, k contact) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == nil {
		c.last = map[raft.ServerID]contact{}
	}
	if k.sent.After(c.last[id].sent) { // heartbeats overtake entries
		c.last[id] = k
	}
	if c.news != nil {
		close(c.news)
		c.news = nil
	}
}

// majority says whether most of the voters have followed leader in a term since a time, and when to ask again.
func (c *contacts) majority(voters []raft.ServerID, leader raft.ServerID, since contact) (bool, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, id := range voters {
		if k := c.last[id]; id == leader || k.term == since.term && !k.sent.Before(since.sent) {
			n++
		}
	}
	if c.news == nil {
		c.news = make(chan struct{})
	}
	return 2*n > len(voters), c.news
}

// AppendEntries is part of raft.Transport.
func (b *inbox) AppendEntries(id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest,
	a *raft.AppendEntriesResponse) error {
	k := contact{q.Term, time.Now()}
	err := b.NetworkTransport.AppendEntries(id, to, q, a)
	if err == nil && a.Success {
		b.contacts.note(id, k)
	}
	return err
}

// verifyLeader says that this node had no successor when it was called.
func (n *Node) verifyLeader() bool {
	in := n.run.Load()
	since := contact{in.raft.CurrentTerm(), time.Now()}
	if n.await(in.raft.VerifyLeader()) != nil { // it has heartbeats sent at once
		return false
	}
	for late := time.After(n.c.Timeout); ; {
		enough, news := in.net.contacts.majority(n.voters(), n.server().ID, since)
		if enough {
			return true
		}
		select {
		case <-news:
		case <-late:
			return false
		}
	}
}
