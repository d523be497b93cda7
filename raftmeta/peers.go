package raftmeta

import (
	"time"

	"millrace/internal/tlsio/stage"
	"millrace/protocol"
)

// Peers is the Quorum of a broker that is one of several. No method blocks; each done is called exactly once, from any
// goroutine.
type Peers interface {
	Quorum
	// Self is the cluster that this broker has founded or joined, and who it is there.
	Self() (cluster string, id Identity)
	// Heartbeat tells the controller that this broker lives.
	Heartbeat(h Heartbeat, done func(Lease, error))
	// Describe asks the quorum's leader for its members.
	Describe(done func(Members, error))
	// SetVoter promotes or demotes a member. No directory stands for the one that the node has.
	SetVoter(node protocol.NodeID, directory [16]byte, votes bool, done func(Item))
	// Dial connects to a core of another broker. done owns the socket, which does not block.
	Dial(to protocol.NodeID, r Route, done func(s Socket, err error))
	// Accept has take called with what others dial, from now on.
	Accept(take func(from protocol.NodeID, r Route, s Socket))
	// Figures are this member's own view.
	Figures() QuorumFigures
}

// Socket is a connection to a core of another broker, after the greeting.
type Socket struct {
	Fd  int32
	TLS stage.Records // nil: plaintext
}

// Route is what a connection between two brokers' cores is for.
type Route struct {
	From, To int32 // cores: the one that dials, and the other
	Calls    bool  // requests and answers, and no replicas
}

// Heartbeat is a sign of life.
type Heartbeat struct {
	Broker Member
	Index  uint64 // of the image that all its cores have
	Wall   int64  // its clock, ms since the epoch. 0: an older build
}

// Lease answers it.
type Lease struct {
	Controller protocol.NodeID
	// For so long from the heartbeat on the broker is not fenced for its silence. 0: its image is too old.
	For time.Duration
	// Slowest is the oldest image of a broker that is not fenced; told to who shuts down.
	Slowest uint64
	// Majority is the time that the clocks of more than half of the live brokers have reached, in ms since the epoch.
	// 0: too few were heard.
	Majority int64
}

// Members are the quorum as its leader sees it.
type Members struct {
	Leader    protocol.NodeID
	Term      uint64
	Committed uint64
	Image     uint64   // index of its image
	List      []Server // by node
}

// Server is one of them.
type Server struct {
	Node protocol.NodeID
	Identity
	Votes           bool
	End             int64 // behind its last entry; −1: not known
	Heard, CaughtUp int64 // wall clock in ms; −1: not by this leader
}

// QuorumFigures are for metrics.
type QuorumFigures struct {
	Leader                protocol.NodeID // −1: none is known
	Term, Last, Committed uint64
	Voters                int
	ClockAhead            int64 // ms of this broker's clock beyond Lease.Majority, when that was last told
}
