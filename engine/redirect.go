package engine

import (
	"maps"
	"slices"
	"time"

	"millrace/engine/conn"
	"millrace/internal/bulk"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/protocol/hot"
)

// What clients are told who have come to the wrong broker.

// absent is why a partition is not on this broker.
func (t *topicTable) absent(tp protocol.TopicPartition) protocol.Code {
	if t.byID[tp.Topic].has(tp.Partition) {
		return protocol.NotLeaderOrFollower
	}
	return protocol.UnknownTopicOrPartition
}

// absentByID is the same for share groups, whose requests have a code for ids that no topic has.
func (t *topicTable) absentByID(tp protocol.TopicPartition) protocol.Code {
	if t.byID[tp.Topic] == nil {
		return protocol.UnknownTopicId
	}
	return t.absent(tp)
}

// hints are the brokers that one answer sends its client to (KIP-951).
type hints struct {
	nodes []hot.Endpoint
	bytes int // that they take at most
}

func (h *hints) reset() { h.nodes, h.bytes = h.nodes[:0], 0 }

// hint names the leader of a partition, if the code asks for that.
func (c *Core) hint(s *conn.Session, tp protocol.TopicPartition, code protocol.Code) hot.Leader {
	if code != protocol.NotLeaderOrFollower && code != protocol.FencedLeaderEpoch {
		return hot.Leader{}
	}
	h, p := &c.scratch.hints, c.topics.image.Partition(tp)
	if p == nil {
		return hot.Leader{}
	}
	if !slices.ContainsFunc(h.nodes, func(e hot.Endpoint) bool { return e.ID == p.Leader }) {
		e, ok := c.admin.Endpoint(s, p.Leader)
		if !ok {
			return hot.Leader{}
		}
		h.nodes, h.bytes = append(h.nodes, e), h.bytes+hot.EndpointsMax+hot.EndpointMax+len(e.Host)+len(e.Rack)
	}
	return hot.Leader{Known: true, ID: p.Leader, Epoch: p.LeaderEpoch}
}

// fetchHints is the first version of Fetch that gets a hint, as from Kafka. Those from 12 on have a field for the
// leader, but none for its address: a client may not know it yet, and kafka-python fails then.
const fetchHints = 16

// fromFollowers is the first version of Fetch whose clients may read there (KIP-392).
const fromFollowers = 11

// mayRead says why a partition is not read. A follower that falls behind is not.
func (c *Core) mayRead(p *partition, followers bool) protocol.Code {
	if followers && !p.Leads() && p.Follows() && slices.Contains(p.Meta().ISR, c.cfg.NodeID) {
		return protocol.None
	}
	return p.fault()
}

// nearest is the follower in a client's rack that it had better read from, −1: none.
func (c *Core) nearest(p *partition, rack []byte, offset int64) protocol.NodeID {
	best, furthest := protocol.NodeID(-1), int64(-1)
	if string(rack) == c.cfg.Rack || offset < p.Log.Marks().Start {
		return best
	}
	for _, id := range p.Meta().ISR {
		b := c.topics.image.Broker(id)
		if end, ok := p.Serves(id, offset); ok && end > furthest && b.Active() && b.Rack == string(rack) {
			best, furthest = id, end
		}
	}
	return best
}

// sendBack is the leader, for a consumer that was sent to a follower which cannot serve it; else −1. An error would
// not do: franz-go and librdkafka stay where they are for minutes, as long as the leader is the same.
func (c *Core) sendBack(p *partition, r *partitionRead) protocol.NodeID {
	m, leader := p.Log.Marks(), p.Meta().Leader
	if r.offset < m.Start {
		p.Missed()
	}
	if r.code == protocol.None && m.Start <= r.offset && r.offset <= m.End || leader == c.cfg.NodeID {
		return -1
	}
	return leader
}

// firsts are producers whose first batch for a partition came before this broker knew that it leads it: the client had
// the news from another. A partition takes any sequence of a producer that it does not know, so the batches that are on
// their way behind that one would take its place. Once the partition knows the producer, also by replication from the
// broker that took the batch instead, nothing is held up.
type firsts map[first]clock.Instant

type first struct {
	principal string // a stranger must not hold up a producer
	producer  int64
	topic     uint32 // a sum of its name or id
	partition int32
}

const (
	firstsMax      = 1 << 14
	firstsPatience = 5 * time.Second
)

// overtakes notes a first batch that is refused, and says whether another one has come in its place.
func (f firsts) overtakes(now clock.Instant, principal string, rq *hot.ProduceRequest, refused bool) bool {
	v := batch.View(rq.Partition.Records)
	if len(v) < batch.HeaderSize || v.ProducerID() < 0 {
		return false
	}
	k := first{principal, v.ProducerID(), bulk.CRC(bulk.CRC(0, rq.Topic.Name), rq.Topic.ID[:]), rq.Partition.Index}
	switch {
	case v.BaseSequence() != 0:
		return !refused && now < f[k]
	case !refused:
		delete(f, k)
	case len(f) < firstsMax:
		f[k] = now.Add(firstsPatience)
	}
	return false
}

func (f firsts) expire(now clock.Instant) {
	maps.DeleteFunc(f, func(_ first, until clock.Instant) bool { return until <= now })
}
