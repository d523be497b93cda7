package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// bigMember is a member of a group whose metadata is large.
type bigMember struct {
	group, id  string
	generation int32
}

// become joins and syncs, and returns the code of the latter.
func (m *bigMember) become(t *testing.T, c *kgo.Client, metadata int) int16 {
	t.Helper()
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.InstanceID = m.group, "big", new("one")
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 60_000, 60_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: make([]byte, metadata)}}
	joined, err := join.RequestWith(within(t, time.Minute), c)
	if err != nil || joined.ErrorCode != 0 {
		t.Fatal("join", joined.ErrorCode, err)
	}
	m.id, m.generation = joined.MemberID, joined.Generation
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation = m.group, m.id, m.generation
	sync.InstanceID = join.InstanceID
	sync.ProtocolType, sync.Protocol = new("big"), new("p")
	synced, err := sync.RequestWith(within(t, time.Minute), c)
	if err != nil {
		t.Fatal("sync", err)
	}
	return synced.ErrorCode
}

func (m *bigMember) beat(t *testing.T, c *kgo.Client) int16 {
	t.Helper()
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Group, beat.MemberID, beat.Generation = m.group, m.id, m.generation
	beat.InstanceID = new("one")
	resp, err := beat.RequestWith(within(t, time.Minute), c)
	if err != nil {
		t.Fatal("beat", err)
	}
	return resp.ErrorCode
}

// commitAll commits the offset 7 with metadata for all partitions, and counts the codes.
func commitAll(t *testing.T, c *kgo.Client, parts int32, metadata int) map[int16]int {
	t.Helper()
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = "all"
	rt := kmsg.NewOffsetCommitRequestTopic()
	rt.Topic = "wide"
	for n := range parts {
		rp := kmsg.NewOffsetCommitRequestTopicPartition()
		rp.Partition, rp.Offset = n, 7
		rp.Metadata = new(strings.Repeat("m", metadata))
		rt.Partitions = append(rt.Partitions, rp)
	}
	req.Topics = append(req.Topics, rt)
	resp, err := req.RequestWith(within(t, time.Minute), c)
	must(t, err)
	codes := make(map[int16]int)
	for _, p := range resp.Topics[0].Partitions {
		codes[p.ErrorCode]++
	}
	return codes
}

// The largest record of a group is what max.message.bytes of __consumer_offsets says at the
// moment, and a commit may be larger than that. All of it is there after a kill.
func TestLargeGroups(t *testing.T) {
	p := Start(t, "", "--set", "group.initial.rebalance.delay.ms=0")
	byName := kgo.MaxVersions(kversion.V3_9_0())
	c := client(t, p, byName)
	const parts, metadata = 300, 4000
	createTopic(t, c, "wide", parts, nil)
	if codes := commitAll(t, c, parts, metadata); codes[0] != parts {
		t.Fatal("a commit of 1.2 MB:", codes)
	}
	m := &bigMember{group: "big"}
	if code := m.become(t, c, 3<<20); code != -1 {
		t.Error("a record of 3 MiB, where 1 MiB is the most: code", code)
	}
	alter(t, c, "__consumer_offsets", "max.message.bytes", "5000000")
	if code := m.become(t, c, 3<<20); code != 0 {
		t.Fatal("a record of 3 MiB, where 5 MB are the most: code", code)
	}
	for range 2 { // from plain records, then from compressed ones, too
		p = p.Again(t, true, "--set", "group.initial.rebalance.delay.ms=0", "--set", "offsets.topic.compression.codec=4")
		c = client(t, p, byName)
		await(t, "the member is known", func() bool { return m.beat(t, c) == 0 })
		if codes := committedCount(t, c, "all", metadata); codes != parts {
			t.Errorf("%d offsets are left", codes)
		}
		commitAll(t, c, parts, metadata)
	}
}

func committedCount(t *testing.T, c *kgo.Client, group string, metadata int) (n int) {
	t.Helper()
	all, err := kadm.NewClient(c).FetchOffsets(within(t, time.Minute), group)
	must(t, err)
	all.Each(func(o kadm.OffsetResponse) {
		if o.At == 7 && len(o.Metadata) == metadata {
			n++
		}
	})
	return n
}
