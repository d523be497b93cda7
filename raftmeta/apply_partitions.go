package raftmeta

import (
	"fmt"
	"slices"

	"millrace/protocol"
)

// alter settles what edit makes of a partition, unless that refuses.
func (b *builder) alter(tp protocol.TopicPartition, edit func(c *change, y Policy) Item) Item {
	p := b.m.Partition(tp)
	if p == nil {
		return Item{Code: protocol.UnknownTopicOrPartition}
	}
	t, c := b.m.TopicByID(tp.Topic), change{Partition: *p}
	y := b.m.Policy(t)
	it := edit(&c, y)
	if it.Code == protocol.None {
		b.change(t, y, int(tp.Partition), c)
	}
	return it
}

func (a AlterPartition) apply(b *builder) Outcome {
	out := Outcome{Items: make([]Item, len(a.Partitions))}
	for i := range a.Partitions {
		s := &a.Partitions[i]
		out.Items[i] = b.alter(s.Of, func(c *change, _ Policy) Item { return Item{Code: b.setISR(c, a.Leader, s)} })
	}
	return out
}

func (b *builder) setISR(c *change, leader Member, s *InSync) protocol.Code {
	switch {
	case !b.m.Current(leader):
		return protocol.StaleBrokerEpoch
	case s.LeaderEpoch != c.LeaderEpoch:
		return protocol.FencedLeaderEpoch
	case s.PartitionEpoch != c.PartitionEpoch:
		return protocol.InvalidUpdateVersion
	}
	var ids []protocol.NodeID
	for _, who := range s.ISR {
		if ids = append(ids, who.ID); !slices.Contains(c.ISR, who.ID) && !b.m.Eligible(who) {
			return protocol.IneligibleReplica
		}
	}
	c.ISR, c.touch = among(c.Replicas, ids), true
	if leader.ID != c.Leader || len(c.ISR) != len(ids) || !slices.Contains(ids, c.Leader) {
		return protocol.InvalidRequest
	}
	return protocol.None
}

func (r Resign) apply(b *builder) Outcome {
	return Outcome{Items: []Item{b.alter(r.Of, func(c *change, _ Policy) Item {
		// The new leader epoch voids what the replica has told the leader of its copy.
		if c.ISR, c.newEpoch = without(c.ISR, r.Broker.ID), true; r.Lost {
			c.lossy = []protocol.NodeID{r.Broker.ID}
		}
		switch {
		case !b.m.Current(r.Broker):
			return Item{Code: protocol.StaleBrokerEpoch}
		case !slices.ContainsFunc(c.ISR, b.active):
			return Item{Code: protocol.EligibleLeadersNotAvailable}
		}
		return Item{}
	})}}
}

func (e ElectLeaders) apply(b *builder) Outcome {
	out := Outcome{Items: make([]Item, len(e.Partitions))}
	for i, tp := range e.Partitions {
		out.Items[i] = b.alter(tp, func(c *change, _ Policy) Item {
			c.preferred, c.unclean = !e.Unclean, e.Unclean
			switch first := c.Replicas[0]; {
			case c.Leader == first, e.Unclean && c.Leader != NoLeader:
				return Item{Code: protocol.ElectionNotNeeded}
			case e.Unclean && !slices.ContainsFunc(c.Replicas, b.active):
				return Item{Code: protocol.EligibleLeadersNotAvailable}
			case !e.Unclean && !(slices.Contains(c.ISR, first) && b.active(first)):
				return Item{Code: protocol.PreferredLeaderNotAvailable}
			}
			return Item{}
		})
	}
	return out
}

func (r Reassign) apply(b *builder) Outcome {
	out := Outcome{Items: make([]Item, len(r.Partitions))}
	for i, to := range r.Partitions {
		out.Items[i] = b.alter(to.Of, func(c *change, _ Policy) Item {
			if len(to.Replicas) == 0 {
				return c.cancel(b.m.Feature(Rules) >= EmptyRules)
			}
			sorted := slices.Sorted(slices.Values(to.Replicas)) // Kafka names the lowest that is wrong
			if it := b.checkAssignment([][]protocol.NodeID{sorted}); it.Code != protocol.None {
				return it
			}
			if was := len(c.Replicas) - len(c.Removing); r.KeepFactor && was != len(to.Replicas) {
				return Item{Code: protocol.InvalidReplicationFactor,
					Message: fmt.Sprintf("The replication factor is changed from %d to %d", was, len(to.Replicas))}
			}
			// What an earlier reassignment has not brought into sync is no replica yet.
			have := without(c.Replicas, without(c.Adding, slices.Concat(c.ISR, c.ELR)...)...)
			c.Adding, c.Removing = without(to.Replicas, have...), without(have, to.Replicas...)
			c.Replicas = slices.Concat(to.Replicas, c.Removing)
			return Item{}
		})
	}
	return out
}

// cancel goes back to the replicas that a partition had. strict: an eligible one, which may be gone for good, does
// not make up for the only ones in sync.
func (c *change) cancel(strict bool) Item {
	if !c.Reassigning() {
		return Item{Code: protocol.NoReassignmentInProgress}
	}
	whole := slices.Concat(c.ISR, c.ELR)
	if strict && len(c.ISR) > 0 {
		whole = c.ISR
	}
	if len(whole) > 0 && len(without(whole, c.Adding...)) == 0 {
		return Item{Code: protocol.InvalidReplicaAssignment,
			Message: "Unable to revert the partition assignment because it would require an unclean leader election."}
	}
	c.Replicas, c.ISR = without(c.Replicas, c.Adding...), without(c.ISR, c.Adding...)
	c.Adding, c.Removing = nil, nil
	return Item{}
}
