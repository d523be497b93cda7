package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/consumer"
	"millrace/engine/group/record"
)

// native is what a consumer of the consumer protocol knows of itself.
type native struct {
	epoch int32
	has   map[string][]int32 // what it was given last
}

// catalog is the stage's topics; the version is of what they are now.
func (s *stage) catalog() consumer.Catalog {
	names := slices.Sorted(maps.Keys(s.topics))
	if now := fmt.Sprint(s.topics); now != s.seen {
		s.seen = now
		s.version++
	}
	return consumer.Catalog{Version: s.version, Names: slices.Values(names)}
}

// heartbeat is hb WHO [join|leave|away] [topics=t+u] [regex=x] [instance=i] [epoch=n] [owns=-]: a member
// that says nothing has what it was given last; owns=- does not say.
func (s *stage) heartbeat(who, what string, a args) {
	n := s.natives[who]
	if n == nil {
		n = &native{}
		s.natives[who] = n
	}
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.InstanceID = 1, a.or("group", "g"), a.or("id", who), instance(a)
	r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	switch what {
	case "join":
		*n = native{}
		r.RebalanceTimeoutMillis = int32(a.number("rebalance", 60_000))
		if a["regex"] == "" {
			a["topics"] = a.or("topics", "t")
		}
	case "leave":
		n.epoch = consumer.Leave
	case "away":
		n.epoch = consumer.LeaveStatic
	default:
		for _, topic := range sortedKeys(n.has) {
			r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{
				TopicID: s.topics[topic].id, Partitions: n.has[topic],
			})
		}
	}
	if a["owns"] == "-" {
		r.Topics = nil
	}
	if a["topics"] != "" {
		r.SubscribedTopicNames = strings.Split(a["topics"], "+")
	}
	if v, ok := a["regex"]; ok {
		r.SubscribedTopicRegex = &v
	}
	r.MemberEpoch = int32(a.number("epoch", int(n.epoch)))
	s.c.ConsumerHeartbeat(s.now, s.ask(who+" hb"), consumer.Client{ID: who, Host: "/127.0.0.1"}, r, &s.out)
}

func (s *stage) beaten(what string, x *kmsg.ConsumerGroupHeartbeatResponse) {
	line := fmt.Sprintf("%s: %v", what, name(x.ErrorCode))
	n := s.natives[strings.Fields(what)[0]]
	if x.ErrorCode == 0 {
		n.epoch = x.MemberEpoch
		line += fmt.Sprintf(" epoch=%d", x.MemberEpoch)
	}
	if x.Assignment != nil {
		n.has = map[string][]int32{}
		line += " has"
		for _, t := range x.Assignment.Topics {
			topic, _, _ := s.topics.ByID(t.TopicID)
			n.has[topic] = t.Partitions
		}
		for _, topic := range sortedKeys(n.has) {
			line += fmt.Sprintf(" %s%v", topic, n.has[topic])
		}
	}
	s.say("%s", line)
}

// consumerRecord tells of a record of a consumer group.
func (s *stage) consumerRecord(k record.Key, b []byte) string {
	kinds := map[record.Kind]string{
		record.KindGroupEpoch: "epoch", record.KindMember: "member", record.KindTargetEpoch: "target epoch",
		record.KindTarget: "target of", record.KindCurrent: "current of", record.KindRegex: "regex",
	}
	at := strings.TrimSpace(fmt.Sprintf("%s %s %s", k.Group, kinds[k.Kind], k.ID))
	if b == nil {
		return at + " deleted"
	}
	v, ok := record.Decode(k.Kind, b)
	if !ok {
		s.t.Fatalf("%s cannot be read: %x", at, b)
	}
	switch v := v.(type) {
	case *record.GroupEpoch:
		return fmt.Sprintf("%s %d", at, v.Epoch)
	case *record.TargetEpoch:
		return fmt.Sprintf("%s %d", at, v.Epoch)
	case *record.Current:
		return fmt.Sprintf("%s epoch=%d state=%d %d+%d", at, v.Epoch, v.State, v.Assigned.Set().Len(), v.Revoking.Set().Len())
	case *record.Target:
		return fmt.Sprintf("%s %d", at, v.Len())
	}
	return at
}

// members tells what ConsumerGroupDescribe says.
func (s *stage) members(group string) {
	d := s.c.ConsumerDescribe(group)
	line := fmt.Sprintf("%s: %v", d.Group, name(d.ErrorCode))
	if d.ErrorCode == 0 {
		line += fmt.Sprintf(" %s epoch=%d/%d %s", d.State, d.Epoch, d.AssignmentEpoch, d.AssignorName)
	}
	for _, m := range d.Members {
		line += fmt.Sprintf(" %s(type=%d epoch=%d has=%d to=%d)", s.person(m.MemberID), m.MemberType, m.MemberEpoch,
			count(m.Assignment), count(m.TargetAssignment))
	}
	s.say("%s", line)
}

// person is a member's alias, or its id, where people make that themselves.
func (s *stage) person(id string) string {
	if a := s.who[id]; a != "" {
		return a
	}
	return id
}

func count(a kmsg.Assignment) (n int) {
	for _, t := range a.TopicPartitions {
		n += len(t.Partitions)
	}
	return n
}

// readClassic is what a classic consumer reads in its assignment.
func (s *stage) readClassic(b []byte) string {
	v := kmsg.NewConsumerMemberAssignment()
	if v.ReadFrom(b) != nil {
		return string(b)
	}
	var all []string
	for _, t := range v.Topics {
		all = append(all, fmt.Sprint(t.Topic, t.Partitions))
	}
	return strings.Join(all, " ")
}

// assignment is t0+t1 as a classic consumer reads it.
func assignment(list string) []byte {
	v := kmsg.NewConsumerMemberAssignment()
	for one := range strings.SplitSeq(list, "+") {
		t := kmsg.NewConsumerMemberAssignmentTopic()
		t.Topic = one[:1]
		t.Partitions = []int32{int32(one[1] - '0')}
		v.Topics = append(v.Topics, t)
	}
	return v.AppendTo(nil)
}
