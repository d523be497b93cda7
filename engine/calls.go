package engine

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/peer"
	"millrace/engine/share/state"
	"millrace/engine/txn"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
)

// What coordinators and partitions ask of each other where they are on different brokers. Who is called passes a call
// on to another core, but never to another broker.

// Kinds of calls.
const (
	callEnlist = 1 + iota
	callMarker
	callState
	callShared
)

// elsewhere says which other broker leads a partition.
func (k *cluster) elsewhere(tp protocol.TopicPartition) (leader protocol.NodeID, epoch int32, is bool) {
	if top := k.topics.byID[tp.Topic]; top.has(tp.Partition) && top.parts[tp.Partition].elsewhere {
		p := &top.meta.Partitions[tp.Partition]
		return p.Leader, p.LeaderEpoch, p.Leader != raftmeta.NoLeader
	}
	return raftmeta.NoLeader, -1, false
}

// called serves a call.
func (c *Core) called(kind uint8, in *peer.Codec, reply func(peer.Fields)) bool {
	var call interface {
		request(*peer.Codec)
		answer(*peer.Codec)
		serve(c *Core, done func())
	}
	switch kind {
	case callEnlist:
		call = &enlistCall{Enlist: new(txn.Enlist)}
	case callMarker:
		call = new(markerCall)
	case callState:
		call = new(stateCall)
	case callShared:
		call = new(sharedCall)
	default:
		return false
	}
	if call.request(in); in.OK() {
		call.serve(c, func() { reply(call.answer) })
	}
	return in.OK()
}

func partitionFields(c *peer.Codec, p *txn.Partition) {
	c.String(&p.Topic)
	c.Partition(&p.ID, &p.Index)
}

// enlistCall asks the coordinator of a transaction about partitions.
type enlistCall struct {
	*txn.Enlist
	codes []protocol.Code
}

func (e *enlistCall) request(c *peer.Codec) {
	c.String(&e.TransactionalID)
	peer.Int(c, &e.Producer)
	peer.Int(c, &e.Epoch)
	c.Bool(&e.Verify)
	peer.List(c, &e.Partitions, func(p *txn.Partition) { partitionFields(c, p) })
}

func (e *enlistCall) answer(c *peer.Codec) {
	peer.List(c, &e.codes, func(code *protocol.Code) { peer.Int(c, code) })
}

func (e *enlistCall) serve(c *Core, done func()) {
	for _, p := range e.Partitions {
		if !c.topics.byID[p.ID].has(p.Index) { // not yet: it would be taken for deleted, and get no marker
			done()
			return
		}
	}
	c.enlistHere(e.Enlist, func(_ *Core, codes []protocol.Code) {
		e.codes = codes
		done()
	})
}

// enlistAt has the coordinator of a transaction answer, wherever it is.
func (c *Core) enlistAt(e *txn.Enlist, then func(c *Core, codes []protocol.Code)) {
	leader, _, far := c.elsewhere(c.txns.partitionOf(c, e.TransactionalID))
	if !far {
		c.enlistHere(e, then)
		return
	}
	call := &enlistCall{Enlist: e}
	c.caller.Call(leader, callEnlist, call.request, call.answer, func(answered bool) {
		if !answered || len(call.codes) != len(e.Partitions) {
			call.codes = slices.Repeat([]protocol.Code{protocol.CoordinatorNotAvailable}, len(e.Partitions))
		}
		then(c, call.codes)
	})
}

// markerCall has a marker written. It names the leader epoch: one that was given up and sent again must not arrive when
// the producer's next transaction has begun.
type markerCall struct {
	txn.Marker
	leaderEpoch int32
	code        protocol.Code
}

func (m *markerCall) request(c *peer.Codec) {
	partitionFields(c, &m.Partition)
	peer.Int(c, &m.leaderEpoch)
	peer.Int(c, &m.Producer)
	peer.Int(c, &m.Epoch)
	peer.Int(c, &m.CoordinatorEpoch)
	peer.Int(c, &m.Version)
	c.Bool(&m.Commit)
}

func (m *markerCall) answer(c *peer.Codec) { peer.Int(c, &m.code) }

func (m *markerCall) serve(c *Core, done func()) {
	c.sendMarker(m.Marker, m.leaderEpoch, func(_ *Core, code protocol.Code) {
		m.code = code
		done()
	})
}

// routeMarker is sendMarker to whichever broker leads.
func (c *Core) routeMarker(m txn.Marker, then func(c *Core, code protocol.Code)) {
	leader, epoch, far := c.elsewhere(markerPartition(m))
	if !far {
		c.sendMarker(m, -1, then)
		return
	}
	call := &markerCall{Marker: m, leaderEpoch: epoch}
	c.caller.Call(leader, callMarker, call.request, call.answer, func(answered bool) {
		if !answered {
			call.code = protocol.NotLeaderOrFollower
		}
		then(c, call.code)
	})
}

// stateCall is for the coordinator of a share group's state of one partition.
type stateCall struct {
	api   protocol.Key // whose answer it gets
	key   state.Key
	keep  bool // InitializeShareGroupState: one that is there stays
	state kmsg.WriteShareGroupStateRequestTopicPartition

	version  int16
	response string
}

func (s *stateCall) request(c *peer.Codec) {
	peer.Int(c, &s.api)
	keyFields(c, &s.key)
	c.Bool(&s.keep)
	peer.Int(c, &s.state.StateEpoch)
	peer.Int(c, &s.state.LeaderEpoch)
	peer.Int(c, &s.state.StartOffset)
	peer.Int(c, &s.state.DeliveryCompleteCount)
	peer.List(c, &s.state.StateBatches, func(b *kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch) {
		peer.Int(c, &b.FirstOffset)
		peer.Int(c, &b.LastOffset)
		peer.Int(c, &b.DeliveryState)
		peer.Int(c, &b.DeliveryCount)
	})
}

func keyFields(c *peer.Codec, k *state.Key) {
	c.String(&k.Group)
	c.Partition(&k.Topic, &k.Partition)
}

func (s *stateCall) answer(c *peer.Codec) {
	peer.Int(c, &s.version)
	c.String(&s.response)
}

func (s *stateCall) serve(c *Core, done func()) {
	c.stateHere(s, func(_ *Core, resp kmsg.Response) {
		s.version = protocol.VersionsOf(protocol.Key(resp.Key())).Max
		resp.SetVersion(s.version)
		s.response = string(resp.AppendTo(nil))
		done()
	})
}

// fromFirstRecord is the start offset of a call with keep whose new state begins at 0. With any other it begins where
// the group's config says.
const fromFirstRecord = -2

func (s *stateCall) ask(r *state.Coordinator, now clock.Now, tok coord.Token, out *coord.Effects) {
	switch p := &s.state; {
	case s.keep:
		r.Ensure(now, tok, s.key, p.StateEpoch, p.StartOffset == fromFirstRecord, out)
	case s.api == protocol.InitializeShareGroupState:
		r.Initialize(now, tok, s.key, p.StateEpoch, p.StartOffset, out)
	case s.api == protocol.ReadShareGroupState:
		r.Read(now, tok, s.key, p.LeaderEpoch, out)
	case s.api == protocol.WriteShareGroupState:
		r.Write(now, tok, s.key, p, out)
	case s.api == protocol.DeleteShareGroupState:
		r.Delete(now, tok, s.key, out)
	default:
		r.Summary(now, tok, s.key, out)
	}
}

// toState has the share coordinator answer, wherever it is. then gets the answer here.
func (c *Core) toState(s *stateCall, then func(c *Core, resp kmsg.Response)) {
	leader, _, far := c.elsewhere(c.shares.partitionOf(c, s.key.String()))
	if !far {
		c.stateHere(s, then)
		return
	}
	c.caller.Call(leader, callState, s.request, s.answer, func(answered bool) {
		resp := kmsg.ResponseForKey(int16(s.api))
		if resp.SetVersion(s.version); !answered || resp.ReadFrom([]byte(s.response)) != nil {
			c.stateHere(s, then) // which says that it is not the coordinator
			return
		}
		then(c, resp)
	})
}

// sharedCall asks the leader of a partition for High, and perhaps has it read a share group's state anew.
type sharedCall struct {
	key    state.Key
	forget bool
	high   int64 // −1: not known
}

func (s *sharedCall) request(c *peer.Codec) {
	keyFields(c, &s.key)
	c.Bool(&s.forget)
}

func (s *sharedCall) answer(c *peer.Codec) { peer.Int(c, &s.high) }

func (s *sharedCall) serve(c *Core, done func()) {
	c.onOwner(protocol.TopicPartition{Topic: s.key.Topic, Partition: s.key.Partition}, func(on *Core, p *partition) {
		if s.high = -1; p != nil && p.Leads() {
			if s.high = p.Log.Marks().High; s.forget && p.shares[s.key.Group] != nil {
				p.shares[s.key.Group].end(on)
			}
		}
		on.call(c.id, func(*Core) { done() })
	})
}

func (c *Core) toShared(k state.Key, forget bool, then func(high int64)) {
	s := &sharedCall{key: k, forget: forget, high: -1}
	if leader, _, far := c.elsewhere(protocol.TopicPartition{Topic: k.Topic, Partition: k.Partition}); far {
		c.caller.Call(leader, callShared, s.request, s.answer, func(bool) { then(s.high) })
		return
	}
	s.serve(c, func() { then(s.high) })
}
