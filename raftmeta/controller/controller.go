package controller

import (
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
)

// Options are named as Kafka's server properties.
type Options struct {
	Node      protocol.NodeID
	Session   time.Duration // broker.session.timeout.ms
	Rebalance time.Duration // leader.imbalance.check.interval.seconds; 0: never
}

// electionsMax is for how many partitions one command asks, as in Kafka.
const electionsMax = 1000

// Controller lasts for one term of the quorum's leader.
type Controller struct {
	o         Options
	sessions  map[protocol.NodeID]*session
	rebalance clock.Instant
	settled   uint64    // index of the last image in which no reassignment was due to end
	majority  clock.Now // the wall time of Lease.Majority, as of the last step
}

// session is one start of a broker.
type session struct {
	epoch  int64
	until  clock.Instant
	heard  bool
	index  uint64        // of its image
	target uint64        // which it has to reach
	by     clock.Instant // then
	clock  clock.Now     // its wall time, when it was last heard
}

// New gives all brokers a session's time to be heard.
func New(o Options, now clock.Instant) *Controller {
	return &Controller{o: o, sessions: map[protocol.NodeID]*session{}, rebalance: now.Add(o.Rebalance)}
}

// Succeed sits out the leases of its predecessor, whose sessions may have been longer: granted is one that it gave. It
// has been silent for an election already, and gave itself only half.
func (c *Controller) Succeed(now clock.Instant, m *raftmeta.Image, predecessor protocol.NodeID, granted time.Duration) {
	for i := range m.Brokers() {
		b, left := &m.Brokers()[i], max(c.o.Session, granted)
		if b.ID == predecessor {
			left /= 2
		}
		c.session(now, b).until = now.Add(left)
	}
}

func (c *Controller) session(now clock.Instant, b *raftmeta.Broker) *session {
	s := c.sessions[b.ID]
	if s == nil || s.epoch != b.Epoch {
		s = &session{epoch: b.Epoch, until: now.Add(c.o.Session)}
		c.sessions[b.ID] = s
	}
	return s
}

// Heartbeat renews a session, unless the broker does not follow the metadata: it would lead nothing that it is given.
func (c *Controller) Heartbeat(now clock.Instant, m *raftmeta.Image, h raftmeta.Heartbeat) raftmeta.Lease {
	lease := raftmeta.Lease{Controller: c.o.Node, Majority: c.majority.WallAt(now)}
	if !m.Current(h.Broker) {
		return lease
	}
	b := m.Broker(h.Broker.ID)
	s := c.session(now, b)
	s.clock = clock.Now{Mono: now, Wall: h.Wall}
	if s.index = max(s.index, h.Index); s.index >= s.target {
		s.target, s.by = m.Index(), now.Add(c.o.Session)
	}
	if now < s.by && (!b.Fenced || h.Index >= b.Changed) {
		s.heard, s.until, lease.For = true, max(s.until, now.Add(c.o.Session)), c.o.Session
		if b.ID == c.o.Node {
			lease.For /= 2 // see Succeed
		}
	}
	if b.ShuttingDown {
		lease.Slowest = m.Index()
		for i := range m.Brokers() {
			if other := &m.Brokers()[i]; other.Active() {
				lease.Slowest = min(lease.Slowest, c.session(now, other).index)
			}
		}
	}
	return lease
}

// Gone ends the session of a broker whose process is known to be so.
func (c *Controller) Gone(now clock.Instant, m *raftmeta.Image, who raftmeta.Member) {
	if m.Current(who) {
		s := c.session(now, m.Broker(who.ID))
		s.until = min(s.until, now)
	}
}

// Step says what is to be proposed. Who calls it again before that is decided is told again.
func (c *Controller) Step(now clock.Instant, m *raftmeta.Image) (commands []raftmeta.Command) {
	c.majority = clock.Now{Mono: now, Wall: c.majorityTime(now, m)}
	fence, unfence := raftmeta.BrokerState{State: raftmeta.Fenced}, raftmeta.BrokerState{State: raftmeta.Unfenced}
	for i := range m.Brokers() {
		b := &m.Brokers()[i]
		s, who := c.session(now, b), raftmeta.Member{ID: b.ID, Epoch: b.Epoch}
		switch lives := now < s.until; {
		case !lives && !b.Fenced:
			fence.Brokers = append(fence.Brokers, who)
		case lives && b.Fenced && !b.ShuttingDown && s.heard && s.index >= b.Changed: // I2
			unfence.Brokers = append(unfence.Brokers, who)
		}
	}
	for _, cmd := range []raftmeta.BrokerState{unfence, fence} {
		if len(cmd.Brokers) > 0 {
			commands = append(commands, cmd)
		}
	}
	if c.o.Rebalance > 0 && now >= c.rebalance {
		list := displaced(m)
		if len(list) < electionsMax {
			c.rebalance = now.Add(c.o.Rebalance)
		}
		if len(list) > 0 {
			commands = append(commands, raftmeta.ElectLeaders{Partitions: list})
		}
	}
	if m.Index() != c.settled {
		ends := endReassignments(m)
		if commands = append(commands, ends...); len(ends) == 0 {
			c.settled = m.Index()
		}
	}
	return commands
}

// majorityTime is Lease.Majority. The last live broker of several is no witness for itself.
func (c *Controller) majorityTime(now clock.Instant, m *raftmeta.Image) int64 {
	var times []int64
	for i := range m.Brokers() {
		if s := c.session(now, &m.Brokers()[i]); now < s.until {
			times = append(times, s.clock.WallAt(now)) // 0 of one that was not heard
		}
	}
	if len(times) < min(len(m.Brokers()), 2) || len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[(len(times)-1)/2]
}

// endReassignments names the replicas in sync once more, for their leaders: the epochs make that void if anything
// has changed meanwhile.
func endReassignments(m *raftmeta.Image) (commands []raftmeta.Command) {
	due := map[protocol.NodeID][]raftmeta.InSync{}
	for _, t := range m.Topics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if !m.ReassignmentDue(t, p) || len(due[p.Leader]) == electionsMax {
				continue
			}
			s := raftmeta.InSync{Of: protocol.TopicPartition{Topic: t.ID, Partition: int32(i)},
				LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
			for _, id := range p.ISR {
				s.ISR = append(s.ISR, raftmeta.Member{ID: id}) // only those that enter need an epoch
			}
			due[p.Leader] = append(due[p.Leader], s)
		}
	}
	for _, b := range m.Brokers() {
		if list := due[b.ID]; list != nil {
			leader := raftmeta.Member{ID: b.ID, Epoch: b.Epoch}
			commands = append(commands, raftmeta.AlterPartition{Leader: leader, Partitions: list})
		}
	}
	return commands
}

// displaced are partitions whose preferred leader could lead, and does not.
func displaced(m *raftmeta.Image) (list []protocol.TopicPartition) {
	for _, t := range m.Topics() {
		for i := 0; i < len(t.Partitions) && len(list) < electionsMax; i++ {
			p := &t.Partitions[i]
			if first := p.Replicas[0]; p.Leader != first && slices.Contains(p.ISR, first) && m.Broker(first).Active() {
				list = append(list, protocol.TopicPartition{Topic: t.ID, Partition: int32(i)})
			}
		}
	}
	return list
}
