package broker

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/test/traffic"
	"millrace/test/wire"
)

// askUntil repeats a request until its answer is good.
func askUntil[R kmsg.Response](t *testing.T, p *Process, req kmsg.Request, good func(R) bool) {
	t.Helper()
	c, err := wire.Dial(p.Addr, readyWait)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var resp kmsg.Response
	if late := traffic.WaitFor(t.Context(), 20*time.Second, kmsg.NameForKey(req.Key()), func() bool {
		resp, err = c.Ask(req)
		return err == nil && good(resp.(R))
	}); late != nil {
		t.Fatalf("%v: %+v, %v", late, resp, err)
	}
}

func beatShare(t *testing.T, p *Process, group string, epoch int32) {
	t.Helper()
	askUntil(t, p, &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: group, MemberID: "worker", MemberEpoch: epoch, SubscribedTopicNames: []string{"t"},
	}, func(r *kmsg.ShareGroupHeartbeatResponse) bool { return r.ErrorCode == 0 })
}

func streamsJoin(group, source string) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: group, MemberID: "worker", RebalanceTimeoutMillis: 60_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{source}}}},
	}
}

func joinStreams(t *testing.T, p *Process, group, source string) {
	t.Helper()
	askUntil(t, p, streamsJoin(group, source), func(r *kmsg.StreamsGroupHeartbeatResponse) bool { return r.ErrorCode == 0 })
}

// A group that has the name of a deleted one of another kind outlives the broker.
func TestGroupInPlaceOfAnotherKind(t *testing.T) {
	p := Start(t, "")
	beatShare(t, p, "g", 0)
	beatShare(t, p, "g", -1)
	askUntil(t, p, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}},
		func(r *kmsg.DeleteGroupsResponse) bool { return r.Groups[0].ErrorCode == 0 })
	joinStreams(t, p, "g", "t")
	askUntil(t, p.Again(t, true), &kmsg.StreamsGroupDescribeRequest{Groups: []string{"g"}},
		func(r *kmsg.StreamsGroupDescribeResponse) bool { return len(r.Groups[0].Members) == 1 })
}

// The commands know the members and the lag of groups that are not classic.
func TestCommandsKnowAllKindsOfGroups(t *testing.T) {
	p := Start(t, "", "--cores", "2", "--set", "group.streams.initial.rebalance.delay.ms=0")
	says := func(command, want string) {
		t.Helper()
		cmd := exec.Command(Binary(t), append(strings.Fields(command), "--brokers", p.Addr)...)
		cmd.Stdin = strings.NewReader("a\nb\nc\n")
		if out, err := cmd.CombinedOutput(); err != nil || !regexp.MustCompile("(?s)"+want).Match(out) {
			t.Errorf("%s: %v\n%s\nwant %s", command, err, out, want)
		}
	}
	says("topic create t --partitions 1", "")
	says("topic produce t", "offset 2")
	for _, group := range []string{"consumer", "streams"} {
		askUntil(t, p, &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t",
				Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}},
		}, func(r *kmsg.OffsetCommitResponse) bool { return r.Topics[0].Partitions[0].ErrorCode == 0 })
	}
	askUntil(t, p, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "share",
		Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "t",
			Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 1}}}},
	}, func(r *kmsg.AlterShareGroupOffsetsResponse) bool { return r.ErrorCode == 0 })
	askUntil(t, p, &kmsg.ConsumerGroupHeartbeatRequest{Group: "consumer", MemberID: "worker",
		RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t"},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}, func(r *kmsg.ConsumerGroupHeartbeatResponse) bool { return r.ErrorCode == 0 })
	beatShare(t, p, "share", 0)
	joinStreams(t, p, "streams", "t")
	for _, group := range []string{"consumer", "share", "streams"} {
		says("group describe "+group, `Stable +\S+ +1 +2\n.*t +0 +1 +0 +3 +2 +worker`)
		says("group explain --admin "+p.Admin+" "+group, "is a "+group+" group.*lags by 2 records.*read by worker")
	}
	joinStreams(t, p, "stuck", "absent")
	says("group explain stuck --admin "+p.Admin, "NotReady.*It cannot begin: Source topics absent are missing")
}
