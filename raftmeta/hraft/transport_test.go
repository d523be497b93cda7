package hraft

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"millrace/raftmeta"
	"millrace/raftmeta/peerport"
)

// The error is what the log tells an operator.
func TestDialSaysWhyItFails(t *testing.T) {
	r := newTrio(t).start(0, 1, 2)
	n, third := r.nodes[0].Load(), r.nodes[2].Load().self.Load().Directory
	r.kill(2)

	_, err := n.dial(serverOf(4, [16]byte{4}).ID, peerport.Raft, raftmeta.Route{})
	if why := fmt.Sprint(err); !strings.Contains(why, "no peer answers as node 4") || !strings.Contains(why, r.c[2].Address) {
		t.Errorf("a member whose address is not known: %v", err)
	}

	r.kill(1)
	r.o[2].Dir, r.c[2].Peers = t.TempDir(), r.c[2].Peers[1:] // it waits for the second, and finds no cluster
	ended := make(chan error)
	go func() { ended <- r.try(2, time.Minute) }()
	t.Cleanup(func() { <-ended })
	r.until("word that it has not joined", func() bool {
		_, err := n.dial(serverOf(3, third).ID, peerport.Raft, raftmeta.Route{})
		return strings.Contains(fmt.Sprint(err), "node 3 has not joined a cluster yet")
	})
}
