package hraft

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/controller"
	"millrace/raftmeta/peerport"
)

// office is what a node has while it leads the quorum.
type office struct {
	mu         sync.Mutex
	controller *controller.Controller // nil: it has never led
	term       uint64                 // of that
	verified   time.Time              // when a majority last said that it leads
	progress   map[raft.ServerID]raftmeta.Server
	wants      map[raft.ServerID]Want // by their last heartbeats
	granted    time.Duration          // the longest lease of this broker that may not be over: others have the like
	grantedAt  time.Time

	members sync.Mutex    // one change of them at a time
	last    raft.ServerID // the last leader that the loop saw
	since   time.Time     // the loop took office
	stays   time.Time     // until then the loop does not look at the disk
}

func now() clock.Instant { return clock.System{}.Now().Mono }

func (o *office) leased(d time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if d > 0 && (d >= o.granted || time.Since(o.grantedAt) > 2*o.granted) {
		o.granted, o.grantedAt = d, time.Now()
	}
}

func (n *Node) inOffice() bool {
	o, r := &n.office, n.raft()
	o.mu.Lock()
	defer o.mu.Unlock()
	return r.State() == raft.Leader && o.term == r.CurrentTerm()
}

// govern runs the controller, if it is for this node to do so.
func (n *Node) govern() {
	o, r := &n.office, n.raft()
	before, _ := parseID(o.last)
	if id := n.leader(); id != "" && id != o.last {
		node, _ := parseID(id)
		n.o.Log.Info("the quorum has a new leader", "controller", node, "term", r.CurrentTerm())
		o.last = id
	}
	if r.State() != raft.Leader || !n.inOffice() && !n.takeOffice(before) {
		return
	}
	o.mu.Lock()
	commands := o.controller.Step(now(), n.Image())
	o.mu.Unlock()
	if !n.Image().Clustered() {
		return
	}
	for _, cmd := range commands {
		_, _ = n.agree(cmd) // else the next step asks again
	}
}

// resignIfFull hands the lead on while the disk is nearly full: this node would refuse the commands of all brokers
// (I6), at last those by which partitions fail over. Only to one that is better off: each election takes some of
// the last that there is, and disks may be full for days.
func (n *Node) resignIfFull() {
	o := &n.office
	if !n.inOffice() || time.Now().Before(o.stays) {
		return
	}
	o.stays = time.Now().Add(time.Second)
	own := n.want()
	if own == wantsNothing {
		return
	}
	all := n.servers()
	next := 1 + slices.IndexFunc(all, func(s raft.Server) bool { return s.ID == n.server().ID })
	for _, s := range slices.Concat(all[next:], all[:next]) { // in a ring, so that it comes to one with room
		if s.Suffrage != raft.Voter || s.ID == n.server().ID || !n.betterOff(s.ID, own) {
			continue
		}
		c, err := n.dial(s.ID, peerport.Raft, raftmeta.Route{}) // the library would as soon choose one that is away
		if err != nil {
			continue
		}
		_ = c.Close()
		o.stays = time.Now().Add(40 * n.c.Timeout)
		n.o.Log.Warn("the disk is nearly full: another voter is asked to lead the quorum", "dir", n.o.Dir)
		if n.await(n.raft().LeadershipTransferToServer(s.ID, s.Address)) == nil {
			return
		}
	}
}

func (n *Node) want() Want {
	switch {
	case !n.o.nearlyFull():
		return wantsNothing
	case n.store.fs.spent():
		return wantsSpares
	}
	return wantsRoom
}

// betterOff takes it for granted of a voter that has said nothing for a session.
func (n *Node) betterOff(id raft.ServerID, own Want) bool {
	o := &n.office
	o.mu.Lock()
	defer o.mu.Unlock()
	if want, heard := o.wants[id]; heard {
		return want < own
	}
	return time.Since(o.since) >= n.c.Controller.Session
}

// takeOffice begins once all that earlier leaders agreed on is applied.
func (n *Node) takeOffice(predecessor protocol.NodeID) bool {
	o, r := &n.office, n.raft()
	term := r.CurrentTerm()
	if n.await(r.Barrier(0)) != nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.controller, o.term = controller.New(n.c.Controller, now()), term
	o.progress, o.wants, o.since = map[raft.ServerID]raftmeta.Server{}, map[raft.ServerID]Want{}, time.Now()
	o.controller.Succeed(now(), n.Image(), predecessor, o.granted)
	go n.probe(predecessor)
	return true
}

// probe has a broker fenced at once if its process is gone.
func (n *Node) probe(node protocol.NodeID) {
	b := n.Image().Broker(node)
	if b == nil || b.Fenced || !n.inOffice() || !n.gone(b.Peer) {
		return
	}
	n.office.mu.Lock()
	defer n.office.mu.Unlock()
	n.office.controller.Gone(now(), n.Image(), raftmeta.Member{ID: b.ID, Epoch: b.Epoch})
	n.wake()
}

// await waits for the library until it ends: it never answers what is queued then.
func (n *Node) await(f raft.Future) error {
	ended, done := n.run.Load().streams.ctx.Done(), make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-ended:
		return raft.ErrRaftShutdown
	}
}

// agree has a command agreed on.
func (n *Node) agree(cmd raftmeta.Command) (out raftmeta.Outcome, err error) {
	in, done := n.run.Load(), make(chan struct{})
	in.Propose(cmd, func(o raftmeta.Outcome, e error) {
		out, err = o, e
		close(done)
	})
	if <-done; err != nil {
		return out, err
	}
	// Followers learn that an entry is committed with the next one. This one spares them the wait for a timer.
	_ = n.await(in.raft.Barrier(0))
	if gone, is := cmd.(raftmeta.Unregister); is && out.Code() == protocol.None {
		n.office.members.Lock()
		defer n.office.members.Unlock()
		_ = n.dismiss(gone.ID, "", raft.Nonvoter) // else it is listed, and has no say
	}
	return out, nil
}

func (n *Node) heard(from peerport.Hello, h *Beat) (raftmeta.Lease, error) {
	o, r, at := &n.office, n.raft(), time.Now()
	o.mu.Lock()
	doubt := at.Sub(o.verified) > n.c.Timeout // it may have been stopped, and another one lead by now
	o.mu.Unlock()
	if doubt && !n.verifyLeader() {
		return raftmeta.Lease{}, errElsewhere
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if doubt {
		o.verified = at
	}
	id := serverOf(from.Node, from.Directory).ID
	s := o.progress[id]
	if s.End, s.Heard = int64(h.Last)+1, at.UnixMilli(); h.Last >= r.CommitIndex() {
		s.CaughtUp = s.Heard
	}
	o.progress[id], o.wants[id] = s, h.Want
	if !n.Image().Broker(from.Node).Active() {
		defer n.wake()
	}
	return o.controller.Heartbeat(now(), n.Image(), h.Heartbeat), nil
}

// describe hears a majority first, for brokers take its index for all that was agreed, and a leader that was stopped or
// cut off does not know of its successor (the read index: Ongaro, Consensus: Bridging Theory and Practice, 6.4).
func (n *Node) describe() (raftmeta.Members, error) {
	o, r := &n.office, n.raft()
	if !n.verifyLeader() || !n.inOffice() {
		return raftmeta.Members{}, errElsewhere
	}
	m := raftmeta.Members{Leader: n.o.Node, Term: r.CurrentTerm(), Committed: r.CommitIndex(), Image: n.Image().Index()}
	o.mu.Lock()
	defer o.mu.Unlock()
	at := time.Now().UnixMilli()
	o.progress[n.server().ID] = raftmeta.Server{End: int64(r.LastIndex()) + 1, Heard: at, CaughtUp: at}
	for _, server := range n.servers() {
		s, p := n.lookUp(server.ID), o.progress[server.ID]
		s.Votes = server.Suffrage == raft.Voter
		s.End, s.Heard, s.CaughtUp = cmp.Or(p.End, -1), cmp.Or(p.Heard, -1), cmp.Or(p.CaughtUp, -1)
		m.List = append(m.List, s)
	}
	slices.SortStableFunc(m.List, func(a, b raftmeta.Server) int { return cmp.Compare(a.Node, b.Node) })
	return m, nil
}

// takeIn makes a directory a member. It gets a vote by itself if it is one of the leader's peers, and no other
// directory has the vote of its node.
func (n *Node) takeIn(from peerport.Hello, votes bool) (it raftmeta.Item, err error) {
	n.office.members.Lock()
	defer n.office.members.Unlock()
	r, s := n.raft(), serverOf(from.Node, from.Directory)
	if !n.has(s.ID) {
		if b := n.Image().Broker(from.Node); b != nil && !b.Fenced && b.Directory != from.Directory {
			return refusal(protocol.DuplicateBrokerRegistration, "node id %d is in use at %s", b.ID, b.Peer), nil
		}
		n.o.Log.Info("a node joins", "node", from.Node, "address", from.Peer)
		err = errors.Join(n.dismiss(from.Node, s.ID, raft.Nonvoter), n.await(r.AddNonvoter(s.ID, s.Address, 0, 0)))
	}
	switch voter := n.voterOf(from.Node); {
	case err != nil || !votes || voter == s.ID:
	case voter != "":
		n.o.Log.Warn("a voter is back with another data directory, which has no vote: millrace cluster voters add",
			"node", from.Node)
	case slices.Contains(n.c.Peers, from.Peer):
		err = n.await(r.AddVoter(s.ID, s.Address, 0, 0))
	}
	return it, errors.Join(err, n.await(r.Barrier(0)))
}

func refusal(code protocol.Code, format string, args ...any) raftmeta.Item {
	return raftmeta.Item{Code: code, Message: fmt.Sprintf(format, args...)}
}

// voterOf is the directory that has the vote of a node, "": none has.
func (n *Node) voterOf(node protocol.NodeID) raft.ServerID {
	for _, id := range n.voters() {
		if of, _ := parseID(id); of == node {
			return id
		}
	}
	return ""
}

// dismiss removes the directories of a node that have some suffrage, but for one.
func (n *Node) dismiss(node protocol.NodeID, but raft.ServerID, with raft.ServerSuffrage) (err error) {
	for _, s := range n.servers() {
		if of, _ := parseID(s.ID); of == node && s.ID != but && s.Suffrage == with {
			err = errors.Join(err, n.await(n.raft().RemoveServer(s.ID, 0, 0)))
		}
	}
	return err
}

// lives says that a directory is that of an active broker, which follows the metadata.
func (n *Node) lives(id raft.ServerID) bool {
	node, directory := parseID(id)
	b := n.Image().Broker(node)
	return b.Active() && b.Directory == directory
}

// setVoter refuses what would leave the quorum without a majority. A new voter takes the place of an earlier directory
// of its node.
func (n *Node) setVoter(want *raftmeta.Server) (it raftmeta.Item, err error) {
	n.office.members.Lock()
	defer n.office.members.Unlock()
	voter, named := n.voterOf(want.Node), want.Directory != [16]byte{}
	s := serverOf(want.Node, [16]byte{})
	if b := n.Image().Broker(want.Node); b != nil {
		s = serverOf(b.ID, b.Directory)
	}
	meant := func(id raft.ServerID) bool { return !named || id == serverOf(want.Node, want.Directory).ID }
	others := slices.DeleteFunc(n.voters(), func(id raft.ServerID) bool { return id == voter })
	away := len(slices.DeleteFunc(slices.Clone(others), n.lives))
	switch {
	case want.Votes && voter == s.ID:
		return refusal(protocol.DuplicateVoter, "Node %d is a voter already.", want.Node), nil
	case want.Votes && (!n.lives(s.ID) || !meant(s.ID)):
		return refusal(protocol.InvalidRequest, "No active broker is node %d with that directory.", want.Node), nil
	case want.Votes:
		if err := n.dismiss(want.Node, s.ID, raft.Voter); err != nil {
			return it, err
		}
		return it, n.await(n.raft().AddVoter(s.ID, s.Address, 0, 0))
	case voter == "" || !meant(voter):
		return refusal(protocol.VoterNotFound, "Node %d is no voter with that directory.", want.Node), nil
	case 2*away >= len(others):
		return refusal(protocol.InvalidRequest, "Without node %d no majority of the voters would run.", want.Node), nil
	case voter != s.ID:
		return it, n.await(n.raft().RemoveServer(voter, 0, 0))
	}
	return it, n.await(n.raft().DemoteVoter(voter, 0, 0))
}
