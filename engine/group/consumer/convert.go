package consumer

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// Heard is a member of a classic group that becomes a consumer group.
type Heard struct {
	ID         string
	Info       *record.Member // with Classic; Topics are still to be read
	Assignment []byte
}

// cooperativeSticky (KIP-429) needs no user data in assignments, though librdkafka sends that of subscriptions back.
const cooperativeSticky = "cooperative-sticky"

// Convert makes the group of a classic one, whose generation becomes the epoch. It says why if it cannot: what its
// members wrote is unreadable, or their assignor's data would be lost.
func (t *Turn) Convert(generation int32, assignor string, members []Heard) (why string) {
	for _, m := range members {
		subscription, _ := m.Info.Classic.Metadata(assignor)
		metadata, readable := Subscription(subscription)
		assigned := kmsg.NewConsumerMemberAssignment()
		if !readable || len(m.Assignment) > 0 && assigned.ReadFrom(m.Assignment) != nil {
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
		free := assign.Normalize(list).Keep(t.g.unowned) // two leaders may have been at work: I1
		m.Info.Topics = topicSet(metadata.Topics)
		update(&m.Info.Rack, metadata.Rack)
		t.set(record.KindMember, m.ID, own(m.Info))
		t.set(record.KindTarget, m.ID, &record.Target{Assignment: free})
		t.set(record.KindCurrent, m.ID, &record.Current{
			Epoch: generation, Previous: generation, Assigned: record.Owned(nil).Become(free, generation),
		})
	}
	t.set(record.KindGroupEpoch, "", &record.GroupEpoch{Epoch: generation, Hash: t.g.hash(t.Topics)})
	t.set(record.KindTargetEpoch, "", &record.TargetEpoch{Epoch: generation})
	return ""
}

func (g *Group) unowned(topic protocol.TopicID, partition int32) bool {
	return g.owners[place{topic, partition}] == 0
}
