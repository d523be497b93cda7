package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/test/traffic"
	"millrace/test/wire"
)

// A group that has the name of a deleted one of another kind outlives the broker.
func TestGroupInPlaceOfAnotherKind(t *testing.T) {
	p := Start(t, "")
	until := func(what string, req kmsg.Request, good func(kmsg.Response) bool) {
		t.Helper()
		c, err := wire.Dial(p.Addr, readyWait)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := traffic.WaitFor(t.Context(), 20*time.Second, what, func() bool {
			resp, err := c.Ask(req)
			return err == nil && good(resp)
		}); err != nil {
			t.Fatal(err)
		}
	}
	for _, epoch := range []int32{0, -1} {
		until("a member of a share group comes and goes", &kmsg.ShareGroupHeartbeatRequest{
			Version: 1, GroupID: "g", MemberID: "a", MemberEpoch: epoch, SubscribedTopicNames: []string{"t"},
		}, func(r kmsg.Response) bool { return r.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode == 0 })
	}
	until("the group is deleted", &kmsg.DeleteGroupsRequest{Groups: []string{"g"}},
		func(r kmsg.Response) bool { return r.(*kmsg.DeleteGroupsResponse).Groups[0].ErrorCode == 0 })
	none := []kmsg.TaskIDs{}
	until("a member of a streams group joins", &kmsg.StreamsGroupHeartbeatRequest{
		Group: "g", MemberID: "b", RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{"t"}}}},
	}, func(r kmsg.Response) bool { return r.(*kmsg.StreamsGroupHeartbeatResponse).ErrorCode == 0 })
	p = p.Again(t, true)
	until("it is a member still", &kmsg.StreamsGroupDescribeRequest{Groups: []string{"g"}},
		func(r kmsg.Response) bool { return len(r.(*kmsg.StreamsGroupDescribeResponse).Groups[0].Members) == 1 })
}
