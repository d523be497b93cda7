package hraft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"millrace/internal/tlsio"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/controller"
	"millrace/raftmeta/peerport"
)

// Cluster is what a member of a quorum of several is started with, beside Options.
type Cluster struct {
	Listener net.Listener // the peer port; the node closes it
	Address  string       // at which others reach it
	Peers    []string     // addresses of the founders, or of any members
	Secret   []byte
	TLS      *tlsio.Server // nil: plaintext
	// ID is the cluster that the data directory belongs to or shall found; "": any.
	ID string
	// Directory is the id that the data directory has; zero: it is a new one.
	Directory  [16]byte
	Controller controller.Options
	// Timeout is how long followers do without a leader: they notice after one to three of it. 0: 750 ms.
	Timeout time.Duration
	// Stall is how long a write of the log may take; 0: 10 s. A leader whose disk hangs would go on with its
	// heartbeats, so that nobody takes over (hashicorp/raft #503): it ends instead. One that commits nothing for so
	// long may leave the lead to others.
	Stall time.Duration

	Console func(net.Conn) // serves and closes what another broker's console has dialled; may be nil
}

// clusterTrailing entries stay behind a snapshot, so that members seldom need one.
const clusterTrailing = 1 << 16

// Node is a raftmeta.Peers.
type Node struct {
	o     Options
	c     Cluster
	latch *latch
	store *store
	fsm   *fsm
	port  peerport.Port
	self  atomic.Pointer[peerport.Hello]
	run   atomic.Pointer[instance] // nil before the first
	take  atomic.Pointer[func(protocol.NodeID, raftmeta.Route, raftmeta.Socket)]

	book    book
	uplink  uplink
	office  office
	waiting atomic.Int32 // proposals
	ahead   atomic.Int64 // QuorumFigures.ClockAhead
	broken  atomic.Int32 // requests of raft, since watchCommits last looked
	silent  atomic.Bool  // it sends nothing of raft: see watchCommits
	told    sync.Map     // by node: when the log last said that it cannot be reached

	ctx   context.Context // ends with Close
	end   context.CancelFunc
	poke  chan raft.Observation // has the loop look now
	loops sync.WaitGroup
}

// instance is the library from one start of it to its end.
type instance struct {
	*Quorum
	log     *snapshotLog
	streams *streams
	net     *inbox
}

var _ raftmeta.Peers = (*Node)(nil)

// Join founds a cluster, joins it, or comes back to it. It waits for as long as that takes, or ctx lasts, and
// returns with an image that has all that was agreed before.
func Join(ctx context.Context, o Options, c Cluster) (*Node, error) {
	o.Trailing = cmp.Or(o.Trailing, clusterTrailing)
	o.defaults()
	c.Timeout, c.Controller.Node = cmp.Or(c.Timeout, 750*time.Millisecond), o.Node
	n := &Node{o: o, c: c, latch: newLatch(o.OnFatal), poke: make(chan raft.Observation, 1)}
	n.latch.patience, n.fsm = cmp.Or(c.Stall, 10*time.Second), newFSM(n.latch)
	n.port = peerport.Port{Secret: c.Secret, TLS: c.TLS, Self: func() peerport.Hello { return *n.self.Load() },
		Admit: n.admit, Take: n.taken}
	var err error
	if n.store, err = openGuarded(o, n.latch); err != nil {
		return nil, errors.Join(err, c.Listener.Close())
	}
	n.ctx, n.end = context.WithCancel(context.Background())
	defer context.AfterFunc(ctx, n.end)()
	if err := n.join(); err != nil {
		if n.latch.check() == nil { // else the library's goroutines are held
			_ = n.Close()
		}
		return nil, fmt.Errorf("hraft: %s: %w", o.Dir, err)
	}
	if in := n.run.Load(); in.snapshotDue(o) {
		_ = n.await(in.raft.Snapshot()) // as in Open
	}
	if o.OnImage != nil {
		n.fsm.onImage.Store(&o.OnImage)
	}
	return n, nil
}

// start runs the library on what the directory has.
func (n *Node) start() error {
	words := &logger{to: n.o.Log, name: "raft", chatty: true}
	log, err := openLog(n.o, logStore{n.store, n.latch}, words)
	if err != nil {
		return err
	}
	in := &instance{log: log, streams: newStreams(n)}
	// One request at a time: pipelines do not recover from a refusal (grafana/pyroscope #5518).
	in.net = newInbox(in.streams.ctx, raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: in.streams, Logger: words, MaxPool: 2, MaxRPCsInFlight: 1, Timeout: peerport.Patience}))
	c := config(n.o, n.server().ID, words, nil)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = n.c.Timeout, n.c.Timeout, n.c.Timeout*2/3
	c.CommitTimeout, c.ShutdownOnRemove = n.c.Timeout/5, false
	n.fsm.applied = raftmeta.Empty()
	r, err := newRaft(n.latch, c, n.fsm, log, stableStore{n.store, n.latch}, log, in.net)
	if err != nil {
		return errors.Join(err, in.net.Close())
	}
	in.net.raft.Store(r)
	r.RegisterObserver(raft.NewObserver(n.poke, false, func(o *raft.Observation) bool {
		_, is := o.Data.(raft.LeaderObservation)
		return is
	}))
	in.Quorum = newQuorum(n.o, r, n.fsm, n.store.fs)
	n.run.Store(in)
	return nil
}

func (in *instance) end() error {
	_ = in.streams.Close() // who waits for a member that is away gives up
	defer in.net.CloseStreams()
	return in.stop()
}

func (n *Node) raft() *raft.Raft { return n.run.Load().raft }

// loop does what time asks for.
func (n *Node) loop() {
	tick := time.NewTicker(n.c.Timeout / 8)
	defer tick.Stop()
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-tick.C:
		case <-n.poke:
		}
		if in := n.run.Load(); in.log.diverged.Load() {
			n.o.Log.Info("the metadata log has entries that were never agreed: it begins anew behind a snapshot")
			if err := errors.Join(in.end(), n.start()); err != nil {
				_ = n.latch.poison("restart", err)
				return
			}
		} else if in.spare.left.Load() < spareFiles {
			in.Quorum.poke() // a follower proposes nothing by which it would put space aside again
		}
		n.forgetSilentLeader()
		n.govern()
		n.resignIfFull()
	}
}

func (n *Node) wake() {
	select {
	case n.poke <- raft.Observation{}:
	default:
	}
}

// pause waits; false: the node is closed.
func (n *Node) pause(d time.Duration) bool {
	select {
	case <-n.ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Image is part of raftmeta.Quorum.
func (n *Node) Image() *raftmeta.Image { return n.fsm.image.Load() }

// Self is part of raftmeta.Peers.
func (n *Node) Self() (string, raftmeta.Identity) {
	h := n.self.Load()
	return h.Cluster, h.Identity
}

// Figures is part of raftmeta.Peers.
func (n *Node) Figures() raftmeta.QuorumFigures {
	r := n.raft()
	leader, _ := parseID(n.leader())
	return raftmeta.QuorumFigures{Leader: leader, Term: r.CurrentTerm(), Last: r.LastIndex(),
		Committed: r.CommitIndex(), Voters: len(n.voters()), ClockAhead: n.ahead.Load()}
}

func (n *Node) leader() raft.ServerID {
	_, id := n.raft().LeaderWithID()
	return id
}

// servers are the members as this one last heard of them.
func (n *Node) servers() []raft.Server { return n.raft().GetConfiguration().Configuration().Servers }

func (n *Node) voters() (ids []raft.ServerID) {
	for _, s := range n.servers() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// Close hands the lead to another voter, if it has it, and stops.
func (n *Node) Close() error {
	if in := n.run.Load(); in != nil && n.ctx.Err() == nil {
		for try := 0; try < 3 && in.raft.State() == raft.Leader && len(n.voters()) > 1; try++ {
			_ = in.raft.LeadershipTransfer().Error()
		}
	}
	n.end()
	err := n.c.Listener.Close()
	n.loops.Wait()
	if in := n.run.Load(); in != nil {
		err = errors.Join(err, in.end())
	}
	return errors.Join(err, n.store.Close())
}
