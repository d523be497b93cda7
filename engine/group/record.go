package group

import (
	"encoding/binary"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// Versions of the records that are written: those of Kafka 4.3.
const (
	offsetKeyVersion        = 1
	offsetValueVersion      = 4
	offsetValueWithDeadline = 1 // has ExpireTimestamp: for clients that give a retention time
	groupKeyVersion         = 2
	groupValueVersion       = 3
)

// Upper bounds of a batch's header and of a record's beside key and value.
const (
	batchOverhead  = 61
	recordOverhead = 5 + 1 + 10 + 5 + 5 + 5 + 1
)

// Upper bounds of an offset's key and value beside their strings.
const (
	offsetKeyFixed   = 10
	offsetValueFixed = 48
)

func recordSize(r *Record) int { return recordOverhead + len(r.Key) + len(r.Value) }

func offsetKey(group, topic string, partition int32) []byte {
	k := kmsg.OffsetCommitKey{
		Version: offsetKeyVersion, Group: group, Topic: topic, Partition: partition,
	}
	return k.AppendTo(make([]byte, 0, offsetKeyFixed+len(group)+len(topic)))
}

func groupKey(group string) []byte {
	k := kmsg.GroupMetadataKey{Version: groupKeyVersion, Group: group}
	return k.AppendTo(nil)
}

// record makes that of an offset, in the memory of s.
func (s *staged) record(group, topic string, partition int32, c *commit) Record {
	v := kmsg.OffsetCommitValue{
		Version: offsetValueVersion, Offset: c.offset, LeaderEpoch: c.epoch,
		Metadata: c.metadata, CommitTimestamp: c.at, ExpireTimestamp: c.deadline,
		TopicID: c.topicID,
	}
	if c.deadline >= 0 {
		v.Version = offsetValueWithDeadline
	}
	n := offsetKeyFixed + len(group) + len(topic) + offsetValueFixed + len(c.metadata)
	if cap(s.bytes)-len(s.bytes) < n {
		s.bytes = make([]byte, 0, max(n, min(2*cap(s.bytes), pieceMax))) // earlier records keep theirs
	}
	k := kmsg.OffsetCommitKey{Version: offsetKeyVersion, Group: group, Topic: topic, Partition: partition}
	from, withKey := len(s.bytes), k.AppendTo(s.bytes)
	s.bytes = v.AppendTo(withKey)
	return Record{Key: withKey[from:], Value: s.bytes[len(withKey):]}
}

// emptyRecord is the record of a group that nobody joined yet.
func (g *group) emptyRecord() Record {
	v := kmsg.GroupMetadataValue{
		Version: groupValueVersion, CurrentStateTimestamp: g.since,
	}
	return Record{Key: groupKey(g.name), Value: v.AppendTo(nil)}
}

// record is the group as it is, with the assignments that are given, or the present ones.
func (g *group) record(given map[string][]byte) Record {
	v := kmsg.GroupMetadataValue{
		Version:      groupValueVersion,
		ProtocolType: g.protocolType,
		Generation:   g.generation,
		Protocol:     g.protocol,

		CurrentStateTimestamp: g.since,
	}
	if g.leader != "" && (given != nil || g.state == Stable) { // I10
		v.Leader = new(g.leader)
	}
	for m := g.first; m != nil; m = m.next {
		r := kmsg.NewGroupMetadataValueMember()
		r.MemberID, r.InstanceID = m.id, m.instance
		r.ClientID, r.ClientHost = m.client.ID, m.client.Host
		r.RebalanceTimeoutMillis = int32(m.rebalance.Milliseconds())
		r.SessionTimeoutMillis = int32(m.session.Milliseconds())
		r.Subscription = m.metadata(g.protocol)
		r.Assignment = m.assignment
		if given != nil {
			r.Assignment = given[m.id]
		}
		v.Members = append(v.Members, r)
	}
	return Record{Key: groupKey(g.name), Value: v.AppendTo(nil)}
}

// learnTopics reads what the members subscribed to, if they are consumers.
func (g *group) learnTopics() {
	g.topics, g.topicsKnown = nil, false
	if g.protocolType != consumerType || len(g.members) > 0 && g.protocol == nil {
		return
	}
	topics := make(map[string]bool)
	for m := g.first; m != nil; m = m.next {
		if !subscription(m.metadata(g.protocol), topics) {
			g.c.o.Log.Debug("group subscription is not readable", slog.String("group", g.name))
			return
		}
	}
	g.topics, g.topicsKnown = topics, true
}

// subscribes says whether the group reads a topic. Of consumers whose subscription is not
// readable every topic is believed to be read.
func (g *group) subscribes(topic string) bool {
	if g.other != nil {
		return g.other.subscribes(topic)
	}
	if g.topicsKnown {
		return g.topics[topic]
	}
	return g.protocolType == consumerType
}

// subscription adds the topics of a consumer's subscription. Version 0 is the beginning
// of all later ones: version, topics, user data.
func subscription(b []byte, topics map[string]bool) bool {
	if len(b) < 6 || int16(binary.BigEndian.Uint16(b)) < 0 {
		return false
	}
	n := int32(binary.BigEndian.Uint32(b[2:]))
	b = b[6:]
	if n < 0 || n > protocol.MaxElements {
		return false
	}
	for range n {
		if len(b) < 2 {
			return false
		}
		size := int(binary.BigEndian.Uint16(b))
		b = b[2:]
		if size > len(b) {
			return false
		}
		topics[string(b[:size])] = true
		b = b[size:]
	}
	if len(b) < 4 {
		return false
	}
	size := int32(binary.BigEndian.Uint32(b))
	return size < 0 || int64(size) <= int64(len(b)-4)
}
