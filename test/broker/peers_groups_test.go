package broker

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/brokers"
	"millrace/engine/request"
	"millrace/protocol"
	"millrace/test/wire"
)

func commitOf(group string, offset int64) kmsg.Request {
	return &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "plain", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}}
}

// groupWrites prepares groups at their coordinator, and returns requests that have to store something there.
func groupWrites(t *testing.T, n *brokers.Node) []kmsg.Request {
	done := func(req kmsg.Request) (resp kmsg.Response) {
		await(t, fmt.Sprintf("%T", req), func() bool {
			var err error
			resp, err = brokers.Ask[kmsg.Response](n, req)
			return err == nil && request.Errors(resp) == nil
		})
		return resp
	}
	join := func(group string) kmsg.Request {
		return &kmsg.JoinGroupRequest{Version: 5, Group: group, InstanceID: new("one"), SessionTimeoutMillis: 300_000,
			RebalanceTimeoutMillis: 300_000, ProtocolType: "other", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}}}
	}
	sync := func(group string) kmsg.Request {
		j := done(join(group)).(*kmsg.JoinGroupResponse)
		return &kmsg.SyncGroupRequest{Version: 3, Group: group, Generation: j.Generation, MemberID: j.MemberID}
	}
	for _, req := range []kmsg.Request{sync("rejoined"), sync("left"), commitOf("emptied", 1)} {
		done(req)
	}
	return []kmsg.Request{
		commitOf("committed", 1), sync("synced"), join("rejoined"),
		&kmsg.LeaveGroupRequest{Version: 3, Group: "left", Members: []kmsg.LeaveGroupRequestMember{{InstanceID: new("one")}}},
		&kmsg.OffsetDeleteRequest{Group: "emptied", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "plain",
			Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}},
		&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "consumer", MemberID: "m", RebalanceTimeoutMillis: 1000,
			SubscribedTopicNames: []string{"plain"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}},
		&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "share", MemberID: "m", SubscribedTopicNames: []string{"plain"}},
	}
}

// A coordinator that does not hear from its replicas sends its clients on, and does not answer them twice.
func TestCoordinatorAloneTimesOut(t *testing.T) {
	c := planTrio(t)
	c.Settings["offsets.topic.num.partitions"], c.Settings["offsets.commit.timeout.ms"] = "1", "2000"
	c.Settings["broker.session.timeout.ms"] = "300000" // nobody takes over afterwards
	must(t, c.start().Create(t.Context(), "plain", 1))
	var at *brokers.Node
	await(t, "a coordinator", func() bool {
		r, err := brokers.Ask[*kmsg.FindCoordinatorResponse](c.Nodes[0], &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		if err == nil && r.ErrorCode == 0 {
			at = c.Nodes[r.NodeID-1]
		}
		return at != nil
	})
	others := func(s syscall.Signal) {
		for _, n := range c.Nodes {
			if n != at {
				n.Signal(s)
			}
		}
	}
	var conns []*wire.Conn
	writes := groupWrites(t, at)
	others(syscall.SIGSTOP)
	await(t, "a commit that fails", func() bool {
		resp, err := brokers.Ask[kmsg.Response](at, commitOf("first", 1))
		must(t, err)
		return request.Errors(resp) != nil
	})
	for _, req := range writes {
		conn, err := wire.Dial(at.Addr, time.Minute)
		must(t, err)
		defer conn.Close()
		must(t, conn.Send(req))
		conns = append(conns, conn)
	}
	for _, conn := range conns {
		resp, err := conn.Take()
		must(t, err)
		if !slices.Equal(request.Errors(resp), []protocol.Code{protocol.CoordinatorNotAvailable}) {
			t.Errorf("%T: %+v", resp, resp)
		}
	}
	others(syscall.SIGCONT)
	for _, conn := range conns {
		await(t, "a commit", func() bool {
			resp, err := conn.Ask(commitOf("committed", 2))
			must(t, err)
			return request.Errors(resp) == nil
		})
	}
	await(t, "word of the offsets whose client has gone", func() bool {
		return strings.Contains(at.Log(), "group=first offsets=plain/0")
	})
}

// Who asks another broker must not hear that the group has no offsets.
func TestShareOffsetsAreToldByTheCoordinatorAlone(t *testing.T) {
	c := planTrio(t).start()
	c.do("topic create plain")
	c.do("group seek other --to end --topic plain") // now there are coordinators
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}
	await(t, "one answers, and two refuse", func() bool {
		codes := map[protocol.Code]int{}
		for _, n := range c.Nodes {
			resp, err := brokers.Ask[*kmsg.DescribeShareGroupOffsetsResponse](n, req)
			must(t, err)
			codes[protocol.Code(resp.Groups[0].ErrorCode)]++
		}
		return codes[protocol.None] == 1 && codes[protocol.NotCoordinator] == 2
	})
}
