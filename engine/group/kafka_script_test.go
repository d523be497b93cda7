package group

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// script has players ask somebody, and notes what is answered.
type script struct {
	side
	group  string
	people map[string]*player
	t      protocol.TopicID // of topic t
	topics []string         // that classic players subscribe to
	lines  []string

	subscribed, assigned []byte // user data of their assignor
}

// player is a consumer of either protocol.
type player struct {
	id       string
	instance *string
	epoch    int32 // or generation
	has      map[[16]byte][]int32
	owns     []int32 // classic: of t; nil: it is eager, and gives back all before it joins
}

type heartbeat = kmsg.ConsumerGroupHeartbeatRequest

func (s *script) say(f string, a ...any) { s.lines = append(s.lines, fmt.Sprintf(f, a...)) }

func (s *script) who(name string) *player {
	if s.people[name] == nil {
		s.people[name] = &player{id: name}
	}
	return s.people[name]
}

// epoch has a heartbeat say another epoch.
func epoch(e int32) func(*heartbeat) { return func(r *heartbeat) { r.MemberEpoch = e } }

func topics(names ...string) func(*heartbeat) {
	return func(r *heartbeat) { r.SubscribedTopicNames = append([]string{}, names...) }
}

func regex(text string) func(*heartbeat) {
	return func(r *heartbeat) { r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, &text }
}

func (s *script) hb(name string, changes ...func(r *heartbeat)) {
	p := s.who(name)
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Group, r.MemberID, r.MemberEpoch, r.InstanceID = s.group, p.id, p.epoch, p.instance
	r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if p.epoch == 0 {
		r.RebalanceTimeoutMillis, r.SubscribedTopicNames, p.has = 60_000, []string{"t"}, nil
	}
	for id, n := range p.has {
		r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: id, Partitions: n})
	}
	for _, change := range changes {
		change(r)
	}
	x := s.ask(r).(*kmsg.ConsumerGroupHeartbeatResponse)
	line := fmt.Sprintf("%s heartbeat %d: %s", name, r.MemberEpoch, code(x.ErrorCode))
	if x.ErrorCode == 0 {
		p.epoch = max(x.MemberEpoch, 0)
		line += fmt.Sprintf(" epoch=%d interval=%d", x.MemberEpoch, x.HeartbeatIntervalMillis)
	}
	if x.Assignment != nil {
		n := 0
		p.has = map[[16]byte][]int32{}
		for _, t := range x.Assignment.Topics {
			p.has[t.TopicID] = t.Partitions
			n += len(t.Partitions)
		}
		line += fmt.Sprintf(" has=%d", n)
	}
	s.say("%s", line)
}

func code(c int16) string { return protocol.Code(c).String() }

// commit is one of a partition that the player has, or has not.
func (s *script) commit(name string, epoch int32, has bool) {
	p := s.who(name)
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Group, r.MemberID, r.Generation = s.group, p.id, epoch
	part := kmsg.NewOffsetCommitRequestTopicPartition()
	for part.Partition < 3 && slices.Contains(p.has[s.t], part.Partition) != has {
		part.Partition++
	}
	r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: s.t, Partitions: []kmsg.OffsetCommitRequestTopicPartition{part}}}
	x := s.ask(r).(*kmsg.OffsetCommitResponse)
	s.say("%s commit %d %v: %s", name, epoch, has, code(x.Topics[0].Partitions[0].ErrorCode))
}

func (s *script) fetch(id *string, epoch int32) {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group, g.MemberID, g.MemberEpoch = s.group, id, epoch
	g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", TopicID: s.t, Partitions: []int32{0}}}
	r := kmsg.NewPtrOffsetFetchRequest()
	r.Groups = append(r.Groups, g)
	s.say("fetch %s %d: %s", str(id), epoch, code(s.ask(r).(*kmsg.OffsetFetchResponse).Groups[0].ErrorCode))
}

func (s *script) describe() {
	r := kmsg.NewPtrConsumerGroupDescribeRequest()
	r.Groups = []string{s.group}
	g := s.ask(r).(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
	s.say("describe: %s %s %d/%d %s", code(g.ErrorCode), g.State, g.Epoch, g.AssignmentEpoch, g.AssignorName)
	var all []string
	for _, m := range g.Members {
		name := m.MemberID
		for n, p := range s.people {
			if p.id == m.MemberID {
				name = n
			}
		}
		slices.Sort(m.SubscribedTopics)
		all = append(all, fmt.Sprintf("  %s type=%d epoch=%d has=%d to=%d topics=%v regex=%q rack=%s instance=%s", name, m.MemberType,
			m.MemberEpoch, count(m.Assignment), count(m.TargetAssignment), m.SubscribedTopics, str(m.SubscribedTopicRegex),
			str(m.RackID), str(m.InstanceID)))
	}
	slices.Sort(all)
	s.lines = append(s.lines, all...)
}

// classic makes a player one of the classic protocol, without an id.
func (s *script) classic(name string, owns []int32) {
	s.who(name).id, s.who(name).owns = "", owns
}

func (s *script) join(name string) {
	p := s.who(name)
	m := kmsg.NewConsumerMemberMetadata()
	m.Version, m.Topics, m.UserData = 3, []string{"t"}, s.subscribed
	if s.topics != nil {
		m.Topics = s.topics
	}
	if p.owns != nil {
		o := kmsg.NewConsumerMemberMetadataOwnedPartition()
		o.Topic, o.Partitions = "t", p.owns
		m.OwnedPartitions = append(m.OwnedPartitions, o)
	}
	r := kmsg.NewPtrJoinGroupRequest()
	r.Group, r.MemberID, r.InstanceID, r.ProtocolType = s.group, p.id, p.instance, "consumer"
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = 10_000, 20_000
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: m.AppendTo(nil)}}
	x := s.ask(r).(*kmsg.JoinGroupResponse)
	if x.MemberID != "" {
		p.id = x.MemberID
	}
	if x.ErrorCode == 0 {
		p.epoch = x.Generation
	}
	s.say("%s join: %s generation=%d leads=%v %s/%s members=%d", name, code(x.ErrorCode), x.Generation,
		x.LeaderID != "" && x.LeaderID == x.MemberID, str(x.ProtocolType), str(x.Protocol), len(x.Members))
}

// sync of a leader gives itself so many partitions of t.
func (s *script) sync(name string, all int32) {
	p := s.who(name)
	r := kmsg.NewPtrSyncGroupRequest()
	r.Group, r.MemberID, r.Generation, r.InstanceID = s.group, p.id, p.epoch, p.instance
	r.ProtocolType, r.Protocol = new("consumer"), new("range")
	if all > 0 {
		v := kmsg.NewConsumerMemberAssignment()
		v.UserData = s.assigned
		v.Topics = []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0, 1, 2, 3}[:all]}}
		r.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: p.id, MemberAssignment: v.AppendTo(nil)}}
	}
	x := s.ask(r).(*kmsg.SyncGroupResponse)
	v, n := kmsg.NewConsumerMemberAssignment(), 0
	if v.ReadFrom(x.MemberAssignment) == nil {
		for _, t := range v.Topics {
			n += len(t.Partitions)
			if p.owns != nil {
				p.owns = t.Partitions
			}
		}
	}
	s.say("%s sync: %s has=%d version=%d", name, code(x.ErrorCode), n, v.Version)
}

func (s *script) beat(name string) {
	p := s.who(name)
	r := kmsg.NewPtrHeartbeatRequest()
	r.Group, r.MemberID, r.Generation, r.InstanceID = s.group, p.id, p.epoch, p.instance
	s.say("%s beat: %s", name, code(s.ask(r).(*kmsg.HeartbeatResponse).ErrorCode))
}

func (s *script) leave(name string) {
	p := s.who(name)
	r := kmsg.NewPtrLeaveGroupRequest()
	r.Group, r.Members = s.group, []kmsg.LeaveGroupRequestMember{{MemberID: p.id, InstanceID: p.instance}}
	x := s.ask(r).(*kmsg.LeaveGroupResponse)
	s.say("%s leave: %s %s", name, code(x.ErrorCode), code(x.Members[0].ErrorCode))
}

// admin asks what administrators ask, and tries to delete the group.
func (s *script) admin() {
	d := kmsg.NewPtrDescribeGroupsRequest()
	d.Groups = []string{s.group}
	g := s.ask(d).(*kmsg.DescribeGroupsResponse).Groups[0]
	s.say("classic describe: %s %s %q/%q members=%d %s", code(g.ErrorCode), g.State, g.ProtocolType, g.Protocol, len(g.Members),
		strings.ReplaceAll(str(g.ErrorMessage), s.group, "G"))
	for _, l := range s.ask(kmsg.NewPtrListGroupsRequest()).(*kmsg.ListGroupsResponse).Groups {
		if l.Group == s.group {
			s.say("list: %s %s %s", l.ProtocolType, l.GroupState, l.GroupType)
		}
	}
	o := kmsg.NewPtrOffsetDeleteRequest()
	o.Group = s.group
	for _, topic := range []string{"t", "u"} {
		o.Topics = append(o.Topics, kmsg.OffsetDeleteRequestTopic{Topic: topic, Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)})
	}
	x := s.ask(o).(*kmsg.OffsetDeleteResponse)
	line := "delete offsets: " + code(x.ErrorCode)
	for _, t := range x.Topics {
		line += " " + t.Topic + "=" + code(t.Partitions[0].ErrorCode)
	}
	s.say("%s", line)
	r := kmsg.NewPtrDeleteGroupsRequest()
	r.Groups = []string{s.group}
	s.say("delete: %s", code(s.ask(r).(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode))
}

// pause is longer than group.consumer.assignment.interval.ms.
func (s *script) pause() { s.sleep(1200 * time.Millisecond) }
