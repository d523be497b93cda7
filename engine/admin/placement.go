package admin

import (
	"millrace/protocol"
	"millrace/raftmeta"
)

// placement is a part of a command that says on which brokers new partitions lie.
type placement[T any] struct {
	planned T
	replan  func() (T, raftmeta.Item) // by the image of the moment
	settle  func(img *raftmeta.Image, planned *T, it raftmeta.Item)
	tries   int
}

// replansMost is generous: each needs another broker to leave while a proposal is under way.
const replansMost = 5

// place is Cluster.decide for placements. One whose brokers have left before it was agreed is planned again: Kafka's
// controller chooses and decides in one step, so clients take that refusal for final.
func place[T any](k *Cluster, list []placement[T], command func([]T) raftmeta.Command, validateOnly bool, done func()) {
	if len(list) == 0 {
		done()
		return
	}
	var again []placement[T]
	parts := make([]T, len(list))
	for i := range list {
		parts[i] = list[i].planned
	}
	k.decide(command(parts), len(list), validateOnly, func(img *raftmeta.Image, i int, it raftmeta.Item) {
		p := &list[i]
		if p.tries++; it.Code == protocol.InvalidReplicaAssignment && p.tries <= replansMost {
			if p.planned, it = p.replan(); it.Code == protocol.None {
				again = append(again, *p)
				return
			}
		}
		p.settle(img, &p.planned, it)
	}, func() { place(k, again, command, validateOnly, done) })
}

func newTopics(list []raftmeta.NewTopic) raftmeta.Command { return raftmeta.CreateTopics{Topics: list} }

func morePartitions(list []raftmeta.MorePartitions) raftmeta.Command {
	return raftmeta.AddPartitions{Topics: list}
}
