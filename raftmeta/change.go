package raftmeta

import (
	"slices"

	"millrace/protocol"
)

// change is what somebody wants of a partition. Its leader, its eligible replicas and its epochs follow from that,
// by the rules of KIP-966, in one place: settle.
type change struct {
	Partition                   // as it is wanted
	lossy     []protocol.NodeID // may have lost records
	preferred bool              // the first replica leads if it can
	unclean   bool              // anybody leads rather than nobody
	newEpoch  bool              // of the leader, also when it stays
	touch     bool              // a new partition epoch, also when nothing changes
}

// settle is what comes of a change, and whether that is anything new.
func (b *builder) settle(old *Partition, y Policy, c change) (Partition, bool) {
	if active := keep(c.ISR, b.active); len(active) > 0 {
		c.ISR = active // who shuts down stays only while nobody can take over
	}
	c.finishReassignment(y)
	c.track(old.ISR, y.Min(&c.Partition))
	clean := b.elect(&c, c.unclean || y.Unclean || len(c.Replicas) == 1)
	c.track(nil, y.Min(&c.Partition))
	p := c.Partition
	p.Emptied = without(among(p.Emptied, p.Replicas), p.ISR...)
	if p.Leader != old.Leader || c.newEpoch || !clean || len(without(old.Replicas, p.Replicas...)) > 0 {
		p.LeaderEpoch++
	}
	if !clean {
		p.Unclean = p.LeaderEpoch
	}
	same := !c.touch && p.LeaderEpoch == old.LeaderEpoch && slices.Equal(p.Replicas, old.Replicas) &&
		slices.Equal(p.ISR, old.ISR) && slices.Equal(p.ELR, old.ELR) && slices.Equal(p.Adding, old.Adding) &&
		slices.Equal(p.Removing, old.Removing) && slices.Equal(p.LastKnownELR, old.LastKnownELR) &&
		slices.Equal(p.Emptied, old.Emptied)
	if !same {
		p.PartitionEpoch++
	}
	return p, !same
}

// finishReassignment lets the old replicas go once the new ones are in sync, and enough are.
func (c *change) finishReassignment(y Policy) {
	if !c.Reassigning() || len(without(c.Adding, c.ISR...)) > 0 {
		return
	}
	replicas, isr := without(c.Replicas, c.Removing...), without(c.ISR, c.Removing...)
	shrinks := len(c.Removing) > len(c.Adding)
	if len(isr) < min(y.MinInSync, len(replicas)) || shrinks && len(isr) < len(replicas) {
		return
	}
	c.Replicas, c.ISR, c.Adding, c.Removing = replicas, isr, nil, nil
}

// ReassignmentDue says that the next change of a partition, whichever, ends its reassignment. An election leaves it
// so when it brings the last new replica into sync.
func (m *Image) ReassignmentDue(t *Topic, p *Partition) bool {
	if !p.Reassigning() || !m.Broker(p.Leader).Active() {
		return false
	}
	c := change{Partition: *p}
	c.finishReassignment(m.Policy(t))
	return !c.Reassigning()
}

// track keeps the eligible replicas. With too few in sync nothing more is committed, so who was in sync until then
// has it all (I7).
func (c *change) track(wereInSync []protocol.NodeID, least int) {
	if len(c.ISR) >= least {
		c.ELR, c.LastKnownELR = nil, nil
		return
	}
	out, had := without(c.Replicas, c.ISR...), slices.Concat(c.ELR, wereInSync)
	c.ELR = without(among(out, had), c.lossy...)
	c.LastKnownELR = without(among(out, slices.Concat(had, c.LastKnownELR)), c.ELR...)
}

// elect chooses the leader. False: it may lack what was committed.
func (b *builder) elect(c *change, unclean bool) (clean bool) {
	first := func(of []protocol.NodeID) bool {
		for _, id := range c.Replicas {
			if slices.Contains(of, id) && b.active(id) {
				c.Leader = id
				return true
			}
		}
		return false
	}
	// The election of one that has nothing empties all the others: any of them is better.
	holder := func(of []protocol.NodeID) bool { return first(without(of, c.Emptied...)) }
	old := c.Replicas
	if b.m.Feature(Rules) >= EmptyRules {
		old = without(old, c.Adding...)
	}
	switch {
	case c.preferred && first(among(c.ISR, c.Replicas[:1])):
	case slices.Contains(c.ISR, c.Leader), first(c.ISR):
	case len(c.ISR) == 0 && first(c.ELR):
		c.ISR = []protocol.NodeID{c.Leader}
	case unclean && (holder(c.LastKnownELR) || holder(old) || holder(c.Replicas) || first(c.Replicas)):
		c.ISR, c.ELR, c.LastKnownELR = []protocol.NodeID{c.Leader}, nil, nil
		return false
	default:
		c.Leader = NoLeader
	}
	return true
}

func (b *builder) active(id protocol.NodeID) bool { return b.m.Broker(id).Active() }

// change settles a partition of a topic.
func (b *builder) change(t *Topic, y Policy, i int, c change) {
	if p, changed := b.settle(&t.Partitions[i], y, c); changed {
		b.setPartition(t.ID, i, p)
	}
}

// setPartition copies a topic's partitions once for each command.
func (b *builder) setPartition(id protocol.TopicID, i int, p Partition) {
	t := b.own[id]
	if t == nil {
		n := *b.m.TopicByID(id)
		n.Partitions = slices.Clone(n.Partitions)
		if t = &n; b.own == nil {
			b.own = map[protocol.TopicID]*Topic{}
		}
		b.own[id] = t
		b.put(t)
	}
	t.Partitions[i] = p
}

// eachPartition visits all, in no order: what is done to one must not depend on the others.
func (b *builder) eachPartition(visit func(t *Topic, y Policy, i int)) {
	b.m.ids.each(func(_ protocol.TopicID, t *Topic) {
		y := b.m.Policy(t)
		for i := range t.Partitions {
			visit(t, y, i)
		}
	})
}

// followPolicies settles the partitions of topics whose policy is another than it was: a lower minimum may end what
// made replicas eligible, and unclean elections may be wanted now.
func (b *builder) followPolicies(before *Image) {
	b.m.ids.each(func(id protocol.TopicID, t *Topic) {
		if y := b.m.Policy(t); y != before.Policy(before.TopicByID(id)) {
			for i, p := range t.Partitions {
				b.change(t, y, i, change{Partition: p})
			}
		}
	})
}

// keep is the part of a list that is wanted. Lists are shared (I1): it is the same one, or a new one.
func keep(list []protocol.NodeID, wanted func(protocol.NodeID) bool) (kept []protocol.NodeID) {
	if !slices.ContainsFunc(list, func(id protocol.NodeID) bool { return !wanted(id) }) {
		return list
	}
	for _, id := range list {
		if wanted(id) {
			kept = append(kept, id)
		}
	}
	return kept
}

func without(list []protocol.NodeID, others ...protocol.NodeID) []protocol.NodeID {
	return keep(list, func(id protocol.NodeID) bool { return !slices.Contains(others, id) })
}

func among(list, others []protocol.NodeID) []protocol.NodeID {
	return keep(list, func(id protocol.NodeID) bool { return slices.Contains(others, id) })
}
