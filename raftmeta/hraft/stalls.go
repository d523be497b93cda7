package hraft

import (
	"errors"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// Networks that carry some things and not others, or carry them slowly.

// slowestLink is how many bytes a second a request of the library is given time for.
const slowestLink = 16 << 10

// outbound is a connection that the library has dialled. Its deadline is the same for a thousand entries as for none,
// so a member behind a slow link would never get the first thousand. Where nothing moves at all, the kernel gives up
// (peerport).
type outbound struct {
	net.Conn
	node     *Node
	deadline time.Time
}

func (c *outbound) SetDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

var errSilent = errors.New("hraft: this node is silent, so that another one leads")

func (c *outbound) Write(b []byte) (int, error) {
	if c.node.silent.Load() {
		return 0, errSilent
	}
	if !c.deadline.IsZero() {
		_ = c.SetDeadline(c.deadline.Add(time.Duration(len(b)) * time.Second / slowestLink)) // else Write fails
	}
	return c.count(c.Conn.Write(b))
}

func (c *outbound) Read(b []byte) (int, error) { return c.count(c.Conn.Read(b)) }

func (c *outbound) count(n int, err error) (int, error) {
	if err != nil {
		c.node.broken.Add(1)
	}
	return n, err
}

// watchCommits has a leader fall silent that is followed, commits nothing, and whose requests break off, as when only
// its small packets arrive. One that is only slow with a snapshot goes on. It cannot hand the lead on: that needs its
// last entry. Nor can the loop do this: it waits for that entry.
func (n *Node) watchCommits() {
	const steps = 10 // as in latch.watch
	var committed uint64
	for stuck := 0; n.pause(n.latch.patience / steps); {
		r, before, broken := n.raft(), committed, n.broken.Swap(0)
		if committed = r.CommitIndex(); committed != before || committed >= r.LastIndex() || r.State() != raft.Leader {
			stuck = 0
		} else if stuck++; stuck >= steps && broken > 0 {
			n.o.Log.Error("the other voters answer, but new metadata does not reach them: one of them is left to " +
				"lead. Are large packets lost?")
			n.silent.Store(true)
			n.pause(5 * n.c.Timeout) // they notice after three at most
			n.silent.Store(false)
			stuck = 0
		}
	}
}
