package hraft

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/rpc"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/peerport"
)

// What only the quorum's leader can answer goes there by net/rpc, which wants these types exported.

// Request has one of its fields set.
type Request struct {
	Command   []byte
	Heartbeat *Beat
	Join      *Joining
	Voter     *raftmeta.Server // as it shall be
	Describe  bool
}

// Beat is a heartbeat, and the last entry of the log of who sends it.
type Beat struct {
	raftmeta.Heartbeat
	Last uint64
	Want Want
}

// Want is how short of room a node is, by what it would refuse as the leader (I6).
type Want uint8

const (
	wantsNothing Want = iota
	wantsRoom         // it refuses what makes the image grow
	wantsSpares       // it refuses all
)

// Joining asks to be a member.
type Joining struct{ Votes bool }

// Answer has what the request asked for, or a Failure.
type Answer struct {
	Failure int             // in failures
	Leader  raftmeta.Server // as one knows it that does not lead
	Outcome raftmeta.Outcome
	Lease   raftmeta.Lease
	Item    raftmeta.Item
	Members raftmeta.Members
}

// errElsewhere says that nothing was done, so that the request may go to another.
var errElsewhere = fmt.Errorf("%w", raftmeta.ErrNoLeader)

// failures are the errors that travel. The last stands for all others.
var failures = []error{nil, errElsewhere, raftmeta.ErrNoSpace, raftmeta.ErrBusy, raftmeta.ErrNoLeader}

// proposalPatience outlasts an election.
const proposalPatience = 5 * time.Second

// uplink is the connection to the leader.
type uplink struct {
	mu      sync.Mutex
	to      raft.ServerID
	client  *rpc.Client
	mourned atomic.Value // the last leader that was found dead
}

// watched is a connection that tells when it breaks.
type watched struct {
	net.Conn
	broken func()
}

func (w watched) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if err != nil && !errors.Is(err, net.ErrClosed) {
		go w.broken()
	}
	return n, err
}

func (n *Node) connect(id raft.ServerID) (*rpc.Client, error) {
	u := &n.uplink
	u.mu.Lock()
	to, client := u.to, u.client
	u.mu.Unlock()
	if client != nil && to == id {
		return client, nil
	}
	c, err := n.dial(id, peerport.Control, raftmeta.Route{}) // without the lock: another may lead before it fails
	if err != nil {
		return nil, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.client != nil && u.to == id {
		return u.client, c.Close()
	}
	if u.client != nil {
		_ = u.client.Close()
	}
	u.to, u.client = id, rpc.NewClient(watched{bind(n.ctx, c), func() { n.succeed(id) }})
	return u.client, nil
}

func (u *uplink) drop(client *rpc.Client) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if _ = client.Close(); u.client == client {
		u.client = nil
	}
}

// askOf sends a request once.
func (n *Node) askOf(id raft.ServerID, q *Request, patience time.Duration) (*Answer, error) {
	a := new(Answer)
	if id == n.server().ID {
		_ = service{n, *n.self.Load()}.Ask(q, a)
		return a, failures[a.Failure]
	}
	client, err := n.connect(id)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", errElsewhere, err)
	}
	defer time.AfterFunc(patience, func() { n.uplink.drop(client) }).Stop()
	if err := client.Call("Leader.Ask", q, a); err != nil {
		n.uplink.drop(client)
		return nil, fmt.Errorf("%w: %v", raftmeta.ErrNoLeader, err)
	}
	return a, failures[min(uint(a.Failure), uint(len(failures)-1))]
}

// ask finds the leader. A request that may have been carried out is not sent again.
func (n *Node) ask(q *Request) (a *Answer, err error) {
	for until := time.Now().Add(proposalPatience); ; {
		if id := n.leader(); id != "" {
			if a, err = n.askOf(id, q, proposalPatience); !errors.Is(err, errElsewhere) {
				return cmp.Or(a, new(Answer)), err
			}
		}
		if time.Now().After(until) || !n.pause(10*time.Millisecond) {
			return new(Answer), raftmeta.ErrNoLeader
		}
	}
}

// Propose is part of raftmeta.Quorum. Proposals that are under way together are agreed in any order.
func (n *Node) Propose(cmd raftmeta.Command, done func(raftmeta.Outcome, error)) {
	if n.waiting.Load() >= MaxPending {
		done(raftmeta.Outcome{}, raftmeta.ErrBusy)
		return
	}
	n.waiting.Add(1)
	go func() {
		defer n.waiting.Add(-1)
		b, err := raftmeta.Encode(cmd)
		if err = cmp.Or(err, n.Image().Admits(cmd)); err != nil {
			done(raftmeta.Outcome{}, err)
			return
		}
		a, err := n.ask(&Request{Command: b})
		if err == nil && !n.fsm.await(n.ctx, a.Outcome.Index, proposalPatience) { // I1
			err = raftmeta.ErrNoLeader
		}
		done(a.Outcome, err)
	}()
}

// Heartbeat is part of raftmeta.Peers.
func (n *Node) Heartbeat(h raftmeta.Heartbeat, done func(raftmeta.Lease, error)) {
	go func() {
		id := n.leader()
		if id == "" {
			done(raftmeta.Lease{}, raftmeta.ErrNoLeader)
			return
		}
		beat := &Beat{h, n.raft().LastIndex(), n.want()}
		a, err := n.askOf(id, &Request{Heartbeat: beat}, peerport.Patience)
		lease := cmp.Or(a, new(Answer)).Lease
		n.office.leased(lease.For)
		if lease.Majority != 0 {
			n.ahead.Store(h.Wall - lease.Majority)
		}
		done(lease, err)
	}()
}

// Describe is part of raftmeta.Peers.
func (n *Node) Describe(done func(raftmeta.Members, error)) {
	go func() {
		a, err := n.ask(&Request{Describe: true})
		done(a.Members, err)
	}()
}

// SetVoter is part of raftmeta.Peers.
func (n *Node) SetVoter(node protocol.NodeID, directory [16]byte, votes bool, done func(raftmeta.Item)) {
	s := &raftmeta.Server{Node: node, Identity: raftmeta.Identity{Directory: directory}, Votes: votes}
	go func() {
		a, err := n.ask(&Request{Voter: s})
		if err != nil {
			a.Item = raftmeta.Item{Code: protocol.RequestTimedOut, Message: err.Error()}
		}
		done(a.Item)
	}()
}

// serve answers a member until its connection ends, which is a reason to look whether it lives.
func (n *Node) serve(c net.Conn, from peerport.Hello) {
	s := rpc.NewServer()
	_ = s.RegisterName("Leader", service{n, from}) // fails for a wrong type only
	s.ServeConn(watched{bind(n.ctx, c), func() { n.probe(from.Node) }})
}

// service answers one member.
type service struct {
	n    *Node
	from peerport.Hello
}

// Ask is the one method that is called from afar.
func (s service) Ask(q *Request, a *Answer) error {
	var err error
	switch n := s.n; {
	case !n.inOffice():
		a.Leader, err = n.lookUp(n.leader()), errElsewhere
	case q.Heartbeat != nil:
		a.Lease, err = n.heard(s.from, q.Heartbeat)
	case q.Join != nil:
		a.Item, err = n.takeIn(s.from, q.Join.Votes)
		a.Outcome.Index = n.Image().Index()
	case q.Voter != nil:
		a.Item, err = n.setVoter(q.Voter)
	case q.Describe:
		a.Members, err = n.describe()
	default:
		var cmd raftmeta.Command
		if cmd, err = raftmeta.Decode(q.Command); err == nil {
			a.Outcome, err = n.agree(cmd)
		}
	}
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		err = errElsewhere
	}
	if a.Failure = slices.IndexFunc(failures, func(f error) bool { return errors.Is(err, f) }); a.Failure < 0 {
		a.Failure = len(failures) - 1
	}
	return nil
}
