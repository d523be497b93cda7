package consumer

import (
	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// Heard is a member of a classic group that becomes a consumer group.
type Heard struct {
	ID         string
	Info       *record.Member // with Classic, the group's protocol first if it has that; Topics are still to be read
	Assignment []byte
}

// cooperativeSticky (KIP-429) needs no user data in assignments, though librdkafka sends that of subscriptions back.
const cooperativeSticky = "cooperative-sticky"

// Convert makes the group of a classic one, whose generation becomes the epoch. It says why if it cannot: what its
// members wrote is unreadable, or their assignor's data would be lost. A rebalance that was under way goes on here.
func (t *Turn) Convert(generation int32, assignor string, stable bool, members []Heard) (why string) {
	claims := make([]*owned, len(members))
	for i, m := range members {
		metadata, subscribed := protocol.Subscription(m.Info.Classic.Protocols[0].Metadata)
		assigned, readable := protocol.Assignment(m.Assignment)
		if !subscribed || !readable {
			return "a member's subscription or assignment cannot be read"
		}
		if len(assigned.UserData) > 0 && assignor != cooperativeSticky {
			return "its assignor sends user data, which would be lost"
		}
		var list []assign.TopicPartitions
		for _, a := range assigned.Topics {
			if id, _, known := t.Topics.ByName(a.Topic); known {
				list = append(list, assign.TopicPartitions{Topic: id, Partitions: a.Partitions})
			}
		}
		free := assign.Normalize(list).Keep(t.vacant) // two leaders may have been at work: I1
		m.Info.Topics = topicSet(metadata.Topics)
		update(&m.Info.Rack, metadata.Rack)
		t.set(record.KindMember, m.ID, own(m.Info))
		t.set(record.KindTarget, m.ID, &record.Target{Assignment: free})
		t.grant(m.ID, free, generation)
		claims[i] = t.ownedClassic(&metadata)
	}
	for i, m := range members { // a cooperative member reads on while it joins, whatever became of its assignment
		if more := claims[i].Keep(t.vacant); len(more) > 0 {
			t.grant(m.ID, t.had(m.ID).Union(more), generation)
			stable = false
		}
	}
	epoch := record.GroupEpoch{Epoch: generation, Hash: t.hash()}
	if !stable {
		epoch.Epoch++
	} else if !t.allOwned() {
		epoch.Hash = 0 // the leader would have noticed new partitions: now the join does, as any change of topics
	}
	t.set(record.KindGroupEpoch, "", &epoch)
	if generation > 0 { // else there are no targets yet, and the first ones come with the join
		t.set(record.KindTargetEpoch, "", &record.TargetEpoch{Epoch: generation})
	}
	return ""
}

// vacant says that nobody has a partition, and that it is there: a topic may have been made anew with fewer.
func (t *Turn) vacant(topic protocol.TopicID, partition int32) bool {
	_, count, _ := t.Topics.ByID(topic)
	return 0 <= partition && partition < count && t.g.owners[place{topic, partition}] == 0
}

// allOwned says that each partition of the subscribed topics is with a member.
func (t *Turn) allOwned() bool {
	for name := range t.g.names {
		id, count, _ := t.Topics.ByName(name)
		for n := range count {
			if t.g.owners[place{id, n}] == 0 {
				return false
			}
		}
	}
	return true
}

func (t *Turn) grant(id string, partitions assign.Assignment, epoch int32) {
	t.set(record.KindCurrent, id,
		&record.Current{Epoch: epoch, Previous: epoch, Assigned: record.Owned(nil).Become(partitions, epoch)})
}

// Holds are the partitions that a member may be reading: those that it has yet to give back, too.
func (m *Member) Holds() assign.Assignment {
	return m.current().Assigned.Set().Union(m.current().Revoking.Set())
}
