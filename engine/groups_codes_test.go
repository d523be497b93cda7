package engine

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/protocol"
)

// groupCode is the first code of an answer that is not None.
func groupCode(t *testing.T, resp kmsg.Response) protocol.Code {
	var codes []int16
	switch x := resp.(type) {
	case *kmsg.JoinGroupResponse:
		codes = append(codes, x.ErrorCode)
	case *kmsg.SyncGroupResponse:
		codes = append(codes, x.ErrorCode)
	case *kmsg.HeartbeatResponse:
		codes = append(codes, x.ErrorCode)
	case *kmsg.LeaveGroupResponse:
		codes = append(codes, x.ErrorCode)
		for _, m := range x.Members {
			codes = append(codes, m.ErrorCode)
		}
	case *kmsg.OffsetCommitResponse:
		for code := range commitCodes(x) {
			codes = append(codes, int16(code))
		}
	case *kmsg.OffsetDeleteResponse:
		codes = append(codes, x.ErrorCode)
		for _, to := range x.Topics {
			for _, p := range to.Partitions {
				codes = append(codes, p.ErrorCode)
			}
		}
	case *kmsg.DeleteGroupsResponse:
		for _, g := range x.Groups {
			codes = append(codes, g.ErrorCode)
		}
	default:
		t.Fatalf("%T", resp)
	}
	for _, code := range codes {
		if code != 0 {
			return protocol.Code(code)
		}
	}
	return protocol.None
}

// groupStory makes requests of one group, g, and of one member of it.
type groupStory struct {
	id         string
	generation int32
}

func (s *groupStory) join(change func(r *kmsg.JoinGroupRequest)) kmsg.Request {
	r := kmsg.NewPtrJoinGroupRequest()
	r.Version, r.Group, r.ProtocolType = 9, "g", "consumer"
	r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = 10_000, 3_000
	r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	change(r)
	return r
}

// commit is one by the member, for partition 0 of topic wide.
func (s *groupStory) commit(change func(r *kmsg.OffsetCommitRequest)) kmsg.Request {
	r := commitRequest("g", 1, 0)
	r.MemberID, r.Generation = s.id, s.generation
	change(r)
	return r
}

// simple is a commit without a member; metadata is what it carries.
func (s *groupStory) simple(version int16, group, metadata string) kmsg.Request {
	r := commitRequest(group, 1, 0)
	r.Version, r.Topics[0].Partitions[0].Metadata = version, &metadata
	return r
}

func (s *groupStory) beat(group, id string, generation int32) kmsg.Request {
	r := kmsg.NewPtrHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.Generation = 4, group, id, generation
	return r
}

func (s *groupStory) sync(id string, generation int32) kmsg.Request {
	r := kmsg.NewPtrSyncGroupRequest()
	r.Version, r.Group, r.MemberID, r.Generation = 4, "g", id, generation
	return r
}

func (s *groupStory) leave(id string, instance *string) kmsg.Request {
	r := kmsg.NewPtrLeaveGroupRequest()
	r.Version, r.Group = 4, "g"
	r.Members = []kmsg.LeaveGroupRequestMember{{MemberID: id, InstanceID: instance}}
	return r
}

func (s *groupStory) remove(names ...string) kmsg.Request {
	r := kmsg.NewPtrDeleteGroupsRequest()
	r.Version, r.Groups = 2, names
	return r
}

func (s *groupStory) forget(group, topic string, partition int32) kmsg.Request {
	r := kmsg.NewPtrOffsetDeleteRequest()
	r.Group = group
	r.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: topic,
		Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: partition}}}}
	return r
}

type codeRow struct {
	what string
	req  kmsg.Request
	want protocol.Code
}

// strangers are requests of which nothing but a group without members comes.
func (s *groupStory) strangers() []codeRow {
	joins := func(change func(r *kmsg.JoinGroupRequest)) kmsg.Request { return s.join(change) }
	return []codeRow{
		{"commit without a group's name", s.simple(8, "", ""), 0},
		{"commit with 4096 characters", s.simple(8, "s", strings.Repeat("é", 4096)), 0},
		{"commit with 4097 characters", s.simple(8, "s", strings.Repeat("m", 4097)), protocol.OffsetMetadataTooLarge},
		{"commit with 2049 pairs", s.simple(8, "s", strings.Repeat("\U0001F600", 2049)), protocol.OffsetMetadataTooLarge},
		{"commit of a long name", s.simple(8, strings.Repeat("n", 32767), ""), 0},
		{"commit of an unknown topic id", s.simple(10, "s", ""), protocol.UnknownTopicId},
		{"commit with a new generation, v8", s.commit(func(r *kmsg.OffsetCommitRequest) {
			r.Group, r.Generation = "new", 0
		}), protocol.IllegalGeneration},
		{"commit with a new generation, v9", s.commit(func(r *kmsg.OffsetCommitRequest) {
			r.Version, r.Group, r.Generation = 9, "new", 0
		}), protocol.GroupIdNotFound},
		{"commit of generation -5", s.commit(func(r *kmsg.OffsetCommitRequest) { r.Group, r.Generation = "s", -5 }), 0},
		{"commit by an instance without a member", s.commit(func(r *kmsg.OffsetCommitRequest) {
			r.Group, r.Generation, r.InstanceID = "s", -1, new("i")
		}), 0},
		{"commit of offset -1 and below", s.commit(func(r *kmsg.OffsetCommitRequest) {
			r.Group, r.Generation, r.Topics[0].Partitions[0].Offset = "s", -1, -100
		}), 0},
		{"commit of partition -1", s.commit(func(r *kmsg.OffsetCommitRequest) {
			r.Group, r.Generation, r.Topics[0].Partitions[0].Partition = "s", -1, -1
		}), protocol.UnknownTopicOrPartition},
		{"join without a group's name", joins(func(r *kmsg.JoinGroupRequest) { r.Group = "" }), protocol.InvalidGroupId},
		{"join for 5999 ms", joins(func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 5999 }),
			protocol.InvalidSessionTimeout},
		{"join for 30 minutes", joins(func(r *kmsg.JoinGroupRequest) { r.Group, r.SessionTimeoutMillis = "x1", 1_800_000 }),
			protocol.MemberIdRequired},
		{"join for longer", joins(func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1_800_001 }),
			protocol.InvalidSessionTimeout},
		{"join of no type", joins(func(r *kmsg.JoinGroupRequest) { r.Group, r.ProtocolType = "x2", "" }),
			protocol.InconsistentGroupProtocol},
		{"join of any type", joins(func(r *kmsg.JoinGroupRequest) { r.Group, r.ProtocolType = "x3", "my \U0001F600" }),
			protocol.MemberIdRequired},
		{"join without protocols", joins(func(r *kmsg.JoinGroupRequest) { r.Group, r.Protocols = "x4", nil }),
			protocol.InconsistentGroupProtocol},
		{"join with a rebalance timeout of -1", joins(func(r *kmsg.JoinGroupRequest) {
			r.Group, r.RebalanceTimeoutMillis = "x5", -1
		}), protocol.MemberIdRequired},
		{"join with a strange id", joins(func(r *kmsg.JoinGroupRequest) { r.Group, r.MemberID = "x6", "m" }),
			protocol.UnknownMemberId},
		{"beat of no group", s.beat("", "m", 1), protocol.InvalidGroupId},
		{"beat of an unknown group", s.beat("u", "m", 1), protocol.UnknownMemberId},
		{"delete an unknown group", s.remove("u"), protocol.GroupIdNotFound},
		{"delete a group twice", s.remove("s", "s"), 0},
		{"forget an offset of no group", s.forget("", "wide", 0), protocol.InvalidGroupId},
		{"forget one of an unknown group", s.forget("u", "wide", 0), protocol.GroupIdNotFound},
	}
}

// members are requests to a stable group of one member with an instance.
func (s *groupStory) members() []codeRow {
	one, two := new("one"), new("two")
	return []codeRow{
		{"beat", s.beat("g", s.id, s.generation), 0},
		{"beat of an old generation", s.beat("g", s.id, s.generation-1), protocol.IllegalGeneration},
		{"beat of a stranger", s.beat("g", "m", s.generation), protocol.UnknownMemberId},
		{"sync of another generation", s.sync(s.id, s.generation+1), protocol.IllegalGeneration},
		{"commit", s.commit(func(*kmsg.OffsetCommitRequest) {}), 0},
		{"commit of generation -1", s.commit(func(r *kmsg.OffsetCommitRequest) { r.Generation = -1 }),
			protocol.IllegalGeneration},
		{"commit of nobody", s.simple(8, "g", ""), protocol.UnknownMemberId},
		{"commit of another's instance", s.commit(func(r *kmsg.OffsetCommitRequest) {
			r.MemberID, r.InstanceID = "m", one
		}), protocol.FencedInstanceId},
		{"commit of an unknown instance", s.commit(func(r *kmsg.OffsetCommitRequest) { r.InstanceID = two }),
			protocol.UnknownMemberId},
		{"join of another type", s.join(func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "connect" }),
			protocol.InconsistentGroupProtocol},
		{"join with other protocols", s.join(func(r *kmsg.JoinGroupRequest) { r.Protocols[0].Name = "mine" }),
			protocol.InconsistentGroupProtocol},
		{"forget an offset that is read", s.forget("g", "wide", 0), protocol.GroupSubscribedToTopic},
		{"delete a group with members", s.remove("g"), protocol.NonEmptyGroup},
		{"leave of a stranger", s.leave("m", nil), protocol.UnknownMemberId},
		{"leave with another's instance", s.leave("m", one), protocol.FencedInstanceId},
		{"leave of nobody", s.leave("", nil), protocol.UnknownMemberId},
		{"leave by instance", s.leave("", one), 0},
		{"commit of nobody, when all have left", s.simple(8, "g", ""), 0},
		{"forget a partition that is not there", s.forget("g", "wide", 99), protocol.UnknownTopicOrPartition},
		{"delete", s.remove("g"), 0},
	}
}

// Odd requests get the codes that Apache Kafka 4.3.1 gave to the same ones in the same order.
func TestGroupCodesAreKafkas(t *testing.T) {
	r := newRig(t, 1)
	r.create("wide", 4)
	fd := r.connect(0)
	r.ask(fd, commitRequest("first", 1, 0)) // makes __consumer_offsets
	s := new(groupStory)
	run := func(rows []codeRow) {
		for _, row := range rows {
			if got := groupCode(t, r.ask(fd, row.req)); got != row.want {
				t.Errorf("%s: %s, not %s", row.what, got, row.want)
			}
		}
	}
	run(s.strangers())
	join := s.join(func(r *kmsg.JoinGroupRequest) { r.InstanceID = new("one") })
	r.write(fd, formatter.AppendRequest(nil, join, 1))
	r.now.Mono += 4 * clock.Instant(1_000_000_000) // group.initial.rebalance.delay.ms
	r.run()
	joined := r.answer(fd, join).(*kmsg.JoinGroupResponse)
	s.id, s.generation = joined.MemberID, joined.Generation
	run([]codeRow{
		{"commit before the sync", s.commit(func(*kmsg.OffsetCommitRequest) {}), protocol.RebalanceInProgress},
		{"sync of a stranger", s.sync("m", s.generation), protocol.UnknownMemberId},
		{"sync", s.sync(s.id, s.generation), 0},
	})
	run(s.members())
}
