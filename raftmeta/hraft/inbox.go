package hraft

import (
	"context"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"millrace/raftmeta/peerport"
)

// inbox is the library's transport, but for the way that heartbeats come in. The library would carry them out beside
// its main goroutine, where one that changes term or role can have a deposed leader write entries in its successor's
// term (hashicorp/raft #695). Here all requests are carried out by the main goroutine. A heartbeat that changes nothing
// is answered ahead of that, so that a follower's slow disk does not cost the leader its office.
type inbox struct {
	*raft.NetworkTransport
	ctx      context.Context
	raft     atomic.Pointer[raft.Raft] // nil until the library runs
	requests chan raft.RPC             // for the main goroutine
	answered chan raft.RPC             // a heartbeat that it has yet to hear of
	contacts contacts
}

// newInbox passes requests on until ctx ends.
func newInbox(ctx context.Context, net *raft.NetworkTransport) *inbox {
	b := &inbox{NetworkTransport: net, ctx: ctx, requests: make(chan raft.RPC), answered: make(chan raft.RPC, 1)}
	net.SetHeartbeatHandler(b.heartbeat)
	go func() {
		for {
			select {
			case rpc := <-net.Consumer():
				b.pass(rpc)
			case rpc := <-b.answered:
				b.pass(rpc)
			case <-ctx.Done():
				return
			}
		}
	}()
	return b
}

// Consumer is part of raft.Transport.
func (b *inbox) Consumer() <-chan raft.RPC { return b.requests }

// SetHeartbeatHandler is part of raft.Transport, which leaves it to the transport whether it uses the handler.
func (b *inbox) SetHeartbeatHandler(func(raft.RPC)) {}

// TimeoutNow is part of raft.Transport. A leader refuses all commands until it returns, and dials a member for ever.
func (b *inbox) TimeoutNow(id raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest,
	_ *raft.TimeoutNowResponse) error {
	done := make(chan error, 1)
	go func() { done <- b.NetworkTransport.TimeoutNow(id, to, q, new(raft.TimeoutNowResponse)) }()
	select {
	case err := <-done:
		return err
	case <-time.After(peerport.Patience):
		return os.ErrDeadlineExceeded
	}
}

// pass waits for the main goroutine. A request that it never gets is given up when the transport closes.
func (b *inbox) pass(rpc raft.RPC) {
	select {
	case b.requests <- rpc:
	case <-b.ctx.Done():
	}
}

func (b *inbox) heartbeat(rpc raft.RPC) {
	q := rpc.Command.(*raft.AppendEntriesRequest)
	r := b.raft.Load()
	// The term is read last: while it is the sender's, this node has voted in no later one.
	if r == nil || r.State() != raft.Follower || r.CurrentTerm() != q.Term {
		b.pass(rpc)
		return
	}
	rpc.Respond(&raft.AppendEntriesResponse{Term: q.Term, LastLog: r.LastIndex(), Success: true,
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}, nil)
	rpc.RespChan = make(chan raft.RPCResponse, 1)
	select {
	case b.answered <- rpc:
	default: // one is waiting, and says the same
	}
}
