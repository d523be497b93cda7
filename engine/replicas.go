package engine

import (
	"time"

	"millrace/engine/peer"
	"millrace/engine/replica"
	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/replication"
	"millrace/segment"
)

// A core's side of its replicas (engine/replica): what it means to clients and coordinators that a partition gets the
// lead, or loses it.

// tagPeer is the kind of tag of the operations of links to other brokers.
const tagPeer = tagShard + 1

func (c *Core) initReplicas() {
	session := c.cfg.Cluster.Session
	c.peers = peer.New(peer.Options{
		Core: int32(c.id), Pool: c.pool, Ops: &c.ops, Tag: tagPeer, Silence: session * 2 / 3, Dial: c.dial,
		Yield: func(n int) bool { return c.shard != nil && c.shard.Yield(n) },
		Warn: func(node protocol.NodeID, why string) {
			c.seldom.Say(c.now.Mono, why, c.log.Warn, "a connection to a broker is closed", "node", node, "why", why)
		},
	})
	c.caller.Links = c.peers
	c.replicas = replica.New(replica.Options{
		Self: c.member.self, Core: int32(c.id), Shard: c.shard, Pool: c.pool, Links: c.peers, Log: c.log,
		Patience: replication.Patience{
			Lag: clock.Millis(c.setting("replica.lag.time.max.ms")), Absent: session * 2 / 3},
	}, services{c})
}

func (c *Core) dial(to protocol.NodeID, r raftmeta.Route, then func(raftmeta.Socket)) {
	c.tell(func() {
		c.others.Dial(to, r, func(s raftmeta.Socket, err error) {
			if err != nil {
				s.Fd = -1
			}
			c.inbox.Post(func(*Core) { then(s) })
		})
	})
}

// dialled takes a socket from a core of another broker.
func (c *Core) dialled(from protocol.NodeID, r raftmeta.Route, s raftmeta.Socket) {
	c.peers.Adopt(from, r, s, func(l *peer.Link) peer.Handler {
		if r.Calls {
			return peer.Callee{Link: l, Serve: c.called}
		}
		return c.replicas.Accept(l)
	})
}

// assign gives a partition of this core the role that the image has for it.
func (c *Core) assign(p *partition) {
	if out := c.moves.out; out != nil && out.part == p && c.callOff() {
		return // that has assigned it
	}
	if epoch := p.topic.meta.Partitions[p.tp.Partition].LeaderEpoch; epoch != p.epoch {
		led := p.Leads()
		p.epoch = epoch
		if c.replicas.Pause(&p.Replica, true); led {
			c.deposed(p)
		}
	}
	if p.frozen {
		return // its next core does the rest
	}
	c.replicas.Assign(&p.Replica, p.topic.meta, p.topic.policy)
	if p.Leads() && !p.Leader.Enough() && p.commits.first != nil {
		c.unload(p) // what it has appended may be committed some day, or never: it has to read that in the log
		waits := p.commits.take(func(*commitWait) bool { return true })
		waits.settle(c, 0, protocol.NotEnoughReplicasAfterAppend)
	}
	if co := c.coordinatorOf(p); co != nil {
		co.own(c, p)
	}
	c.reads.wake(c, p)
}

// handoverPatience is how long producers wait at a leader that is one no more.
const handoverPatience = time.Second

// deposed follows the end of a leader epoch. Producers are not told at once: as a follower the replica learns within
// moments whether their records were committed or cut, and who does not number its batches is spared a duplicate.
func (c *Core) deposed(p *partition) {
	c.unload(p)
	c.endShares(p)
	own := p.commits.take(func(w *commitWait) bool {
		w.due = min(w.due, c.now.Mono.Add(handoverPatience))
		c.expireAt(w.due)
		return w.fn != nil
	})
	own.settle(c, 0, protocol.NotLeaderOrFollower)
}

func (c *Core) unload(p *partition) {
	if co := c.coordinatorOf(p); co != nil {
		co.Leave(p.tp.Partition, false)
	}
}

// mayAppend says why a partition takes no records that are to be acknowledged so.
func (c *Core) mayAppend(p *partition, acks int16) protocol.Code {
	switch code := p.fault(); {
	case code != protocol.None || !p.Shared():
		return code
	case acks == acksAll && !p.Leader.Enough():
		return protocol.NotEnoughReplicas
	case acks != acksAll && !c.sure(p):
		return protocol.NotLeaderOrFollower
	}
	return protocol.None
}

// sure says that no other broker can have taken a partition over for this one's silence.
func (c *Core) sure(p *partition) bool {
	return p.Leads() && (!p.Shared() || c.now.Mono < c.member.lease || mutant.NoLease)
}

// Find is part of replica.Core.
func (s services) Find(tp protocol.TopicPartition) (*replica.Replica, int32) {
	top := s.c.topics.byID[tp.Topic]
	if !top.has(tp.Partition) {
		return nil, int32(s.c.id)
	}
	own := &top.parts[tp.Partition]
	if own.part == nil {
		return nil, int32(own.core)
	}
	return &own.part.Replica, int32(own.core)
}

// Publish is part of replica.Core.
func (s services) Publish(r *replica.Replica, high int64) {
	s.c.publish(s.c.topics.partitionOf(r.Log), high)
}

// Cut is part of replica.Core.
func (s services) Cut(r *replica.Replica, from int64) {
	p := s.c.topics.partitionOf(r.Log)
	p.cutting = true
	lost := p.commits.take(func(w *commitWait) bool { return w.end > from })
	lost.settle(s.c, 0, protocol.NotLeaderOrFollower)
}

// Read is part of replica.Core.
func (s services) Read(r *replica.Replica, from, limit int64, most, among int, then func(segment.Result)) {
	id := s.c.shard.ReadAmong(r.Log, from, limit, most, false, segment.Among{Logs: among})
	s.c.results[id] = waiter{part: s.c.topics.partitionOf(r.Log), fn: func(_ *Core, got segment.Result) { then(got) }}
}

// Throttled is part of replica.Core.
func (s services) Throttled(side replica.Side, more int64) int64 {
	s.c.changed.throttled[side] += more
	return s.c.seen.throttled[side] + more
}
