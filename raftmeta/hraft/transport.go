package hraft

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/peerport"
)

// book has where members said that they are. Raft knows them by who they are alone, so addresses may change.
type book struct{ known sync.Map }

func (b *book) note(node protocol.NodeID, id raftmeta.Identity) {
	b.known.Store(serverOf(node, id.Directory).ID, id)
}

// lookUp is the newest that is known of a server; without an address if that is nothing.
func (n *Node) lookUp(id raft.ServerID) raftmeta.Server {
	var s raftmeta.Server
	s.Node, s.Directory = parseID(id)
	if said, ok := n.book.known.Load(id); ok {
		s.Identity = said.(raftmeta.Identity)
	}
	if b := n.Image().Broker(s.Node); b != nil && b.Directory == s.Directory && b.Starts > s.Starts {
		s.Identity = b.Identity
	}
	return s
}

// admit keeps other clusters away, and old copies of a directory: they have forgotten their votes.
func (n *Node) admit(h peerport.Hello) error {
	own := n.self.Load().Cluster
	if b := n.Image().Broker(h.Node); b != nil && b.Directory == h.Directory && h.Starts < b.Starts {
		return fmt.Errorf("the data directory of node %d is an old copy: it knows of %d starts, the cluster of %d. "+
			"Empty it, and it joins as a new one", h.Node, h.Starts, b.Starts)
	}
	switch {
	case h.Kind == peerport.Survey:
	case own == "":
		return fmt.Errorf("node %d has not joined a cluster yet", n.o.Node)
	case h.Cluster != own:
		return fmt.Errorf("node %d is of cluster %q, node %d of %q", h.Node, h.Cluster, n.o.Node, own)
	}
	n.book.note(h.Node, h.Identity)
	return nil
}

// taken gives a connection to who it is for.
func (n *Node) taken(c net.Conn, from peerport.Hello) {
	switch in, take := n.run.Load(), n.take.Load(); {
	case in != nil && from.Kind == peerport.Raft:
		in.streams.give(c)
	case in != nil && from.Kind == peerport.Control:
		n.serve(c, from)
	case n.c.Console != nil && from.Kind == peerport.Console:
		n.c.Console(bind(n.ctx, c))
	case take != nil && from.Kind == peerport.Data:
		if s, err := peerport.Detach(c); err == nil {
			(*take)(from.Node, from.Route, s)
		}
	default:
		_ = c.Close()
	}
}

// dial connects to that very directory.
func (n *Node) dial(id raft.ServerID, kind peerport.Kind, r raftmeta.Route) (net.Conn, error) {
	s := n.lookUp(id)
	if s.Peer == "" {
		_, silent := n.survey()
		if s = n.lookUp(id); s.Peer == "" {
			err := errors.Join(fmt.Errorf("hraft: no peer answers as node %d with its data directory", s.Node), silent)
			n.unreachable(s, err)
			return nil, err
		}
	}
	c, h, err := n.port.Dial(s.Peer, kind, s.Node, r)
	if err == nil && h.Directory != s.Directory {
		_ = c.Close()
		c, err = nil, fmt.Errorf("hraft: node %d has another data directory now", s.Node)
	}
	if err != nil {
		n.unreachable(s, err)
	}
	return c, err
}

// tellEvery is how often the log says that a node cannot be reached.
const tellEvery = time.Minute

// unreachable tells why: those who dial try again, and keep it to themselves.
func (n *Node) unreachable(s raftmeta.Server, err error) {
	if last, told := n.told.Load(s.Node); n.ctx.Err() == nil && (!told || time.Since(last.(time.Time)) > tellEvery) {
		n.told.Store(s.Node, time.Now())
		n.o.Log.Warn("a peer cannot be reached", "node", s.Node, "address", s.Peer, "err", oneLine(err))
	}
}

// oneLine is for the log, of errors that were joined.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// Dial is part of raftmeta.Peers.
func (n *Node) Dial(to protocol.NodeID, r raftmeta.Route, done func(s raftmeta.Socket, err error)) {
	b := n.Image().Broker(to)
	if b == nil {
		done(raftmeta.Socket{}, protocol.BrokerIdNotRegistered)
		return
	}
	go func() {
		c, err := n.dial(serverOf(to, b.Directory).ID, peerport.Data, r)
		if err != nil {
			done(raftmeta.Socket{}, err)
			return
		}
		done(peerport.Detach(c))
	}()
}

// Accept is part of raftmeta.Peers.
func (n *Node) Accept(take func(from protocol.NodeID, r raftmeta.Route, s raftmeta.Socket)) {
	n.take.Store(&take)
}

// streams is the peer port as the library's transport wants it.
type streams struct {
	node     *Node
	accepted chan net.Conn
	ctx      context.Context
	end      context.CancelFunc
}

func newStreams(n *Node) *streams {
	s := &streams{node: n, accepted: make(chan net.Conn)}
	s.ctx, s.end = context.WithCancel(n.ctx)
	return s
}

// bound is a connection that ends with a context at the latest.
type bound struct {
	net.Conn
	free func() bool
}

func bind(ctx context.Context, c net.Conn) net.Conn {
	return bound{c, context.AfterFunc(ctx, func() { _ = c.Close() })}
}

func (b bound) Close() error {
	b.free()
	return b.Conn.Close()
}

func (s *streams) give(c net.Conn) {
	select {
	case s.accepted <- bind(s.ctx, c):
	case <-s.ctx.Done():
	}
}

func (s *streams) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (s *streams) Close() error {
	s.end()
	return nil
}

func (s *streams) Addr() net.Addr {
	return &net.UnixAddr{Net: "raft", Name: string(s.node.server().Address)}
}

// Dial does not give a member up for as long as this node leads. The library would pause for up to ten seconds after
// failures, and a broker that is back would wait that long for its metadata.
func (s *streams) Dial(to raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	n, id := s.node, raft.ServerID(to)
	for {
		c, err := n.dial(id, peerport.Raft, raftmeta.Route{})
		if err == nil {
			return &outbound{Conn: bind(s.ctx, c), node: n}, nil
		}
		if in := n.run.Load(); in == nil || s.ctx.Err() != nil || in.raft.State() != raft.Leader || !n.has(id) ||
			!n.pause(n.c.Timeout/8) {
			return nil, err
		}
	}
}

func (n *Node) has(id raft.ServerID) bool {
	return slices.ContainsFunc(n.servers(), func(s raft.Server) bool { return s.ID == id })
}

// campaign has this node stand for election without waiting for its timer.
func (n *Node) campaign() {
	self := n.server()
	n.book.note(n.o.Node, n.self.Load().Identity)
	header := headerOf(self.ID, self.Address)
	_ = n.run.Load().net.TimeoutNow(self.ID, self.Address, &raft.TimeoutNowRequest{RPCHeader: header},
		new(raft.TimeoutNowResponse)) // else the timer does it
}

// forgetSilentLeader does for a candidate what the library does for followers only. One that was told to stand stays a
// candidate when it hears of a leader. If that one dies, the candidate would refuse all votes for good, as having a
// leader. Telling it to stand once more makes it forget.
func (n *Node) forgetSilentLeader() {
	r := n.raft()
	if id := n.leader(); id != "" && r.State() == raft.Candidate && time.Since(r.LastContact()) > n.c.Timeout {
		n.campaign()
	}
}

// gone says that nothing listens at an address. A dying process may accept once more.
func (n *Node) gone(addr string) bool {
	for range 3 {
		_, err := n.greet(addr)
		if refused := errors.Is(err, syscall.ECONNREFUSED); refused || err == nil || !n.pause(10*time.Millisecond) {
			return refused
		}
	}
	return false
}

// succeed has the voters stand, one after the other, when the leader's process is gone. Once for each start of it:
// a firewall may refuse connections to a leader that lives.
func (n *Node) succeed(dead raft.ServerID) {
	s := n.lookUp(dead)
	others := slices.DeleteFunc(n.voters(), func(id raft.ServerID) bool { return id == dead })
	rank := slices.Index(others, n.server().ID)
	if rank < 0 || n.leader() != dead || !n.gone(s.Peer) || n.uplink.mourned.Swap(s) == s {
		return
	}
	if n.pause(time.Duration(rank)*n.c.Timeout/5) && (n.leader() == dead || n.leader() == "") {
		n.campaign()
	}
}
