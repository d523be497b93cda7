package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/request"
	"millrace/protocol"
)

// What tools and dashboards ask of a cluster while it fails.

func (c *clusterRun) startTools() {
	c.listOffsets()
	c.takeProducerIDs()
	c.resetShares()
	c.inquire()
}

// granted says that there is an answer, without an error. Errors have to pass, or be among those named.
func (c *clusterRun) granted(r kmsg.Response, may ...protocol.Code) bool {
	if r == nil {
		return false
	}
	codes := request.Errors(r)
	for _, code := range codes {
		c.check(code.Retriable() || slices.Contains(may, code), "%v: %v", protocol.Key(r.Key()), code)
	}
	return len(codes) == 0
}

// listOffsets holds that the end is committed and does not go back (KIP-207), and that no epoch ends before a committed
// record of it, at which a consumer would go back or throw (KIP-320).
func (c *clusterRun) listOffsets() {
	c.repeat(20*time.Millisecond, func(k *clusterClient, done func()) {
		p := anyOf(c, c.partsOf("data", "trim", "ledger"))
		n, committed, when := c.leader(p), int64(len(p.epochs)), anyOf(c, []int64{-1, -1, -2, -3, c.w.now.Wall - 500})
		current, trimmed := c.term(n, p), p.trimmed
		if committed > 0 && p.topic != "trim" {
			c.validate(k, n, p, committed)
		}
		k.ask(n, &kmsg.ListOffsetsRequest{Version: 8, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
				{Partition: p.tp.Partition, CurrentLeaderEpoch: -1, Timestamp: when}}}},
		}, func(r kmsg.Response) {
			if c.granted(r) {
				at := r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
				c.check(at <= int64(len(p.epochs)), "%v: offset %d for %d is not committed", p, at, when)
				c.check(when != -1 || at >= committed || !current(), "%v: the end was %d, is %d", p, committed, at)
				c.check(when != -2 || at >= trimmed || !current(), "%v: the start was %d, is %d", p, trimmed, at)
			}
			done()
		})
	})
}

func (c *clusterRun) validate(k *clusterClient, n *node, p *modelPart, position int64) {
	epoch := p.epochs[position-1]
	k.ask(n, &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1,
		Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: p.topic,
			Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: p.tp.Partition,
				CurrentLeaderEpoch: c.list.last().Partition(p.tp).LeaderEpoch, LeaderEpoch: epoch}}}},
	}, func(r kmsg.Response) {
		if c.granted(r) {
			end := r.(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].EndOffset
			c.check(end >= position, "%v: epoch %d ends at %d, and was read up to %d", p, epoch, end, position)
		}
	})
}

// takeProducerIDs holds that none is given twice.
func (c *clusterRun) takeProducerIDs() {
	given := map[int64]bool{}
	c.repeat(100*time.Millisecond, func(k *clusterClient, done func()) {
		req := &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}
		k.ask(anyOf(c, c.nodes), req, func(r kmsg.Response) {
			if c.granted(r) {
				id := r.(*kmsg.InitProducerIDResponse).ProducerID
				c.check(!given[id], "producer id %d is given twice", id)
				given[id] = true
			}
			done()
		})
	})
}

// resetShares sets and deletes the offsets of a share group without members, and reads them back. After a change that
// may yet be carried out it goes on with another group.
func (c *clusterRun) resetShares() {
	number := 0
	c.repeat(60*time.Millisecond, func(k *clusterClient, done func()) {
		group, want := fmt.Sprint("reset-", number), c.rng.Int64N(20)
		to := []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: want}}
		var req kmsg.Request = &kmsg.AlterShareGroupOffsetsRequest{GroupID: group,
			Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "data", Partitions: to}, {Topic: "ledger", Partitions: to}}}
		switch c.rng.IntN(5) {
		case 0:
			req, want = &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{group}}, -1
		case 1:
			req, want = &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group,
				Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "data"}, {Topic: "ledger"}}}, -1
		}
		n := c.leader(c.part(admin.OffsetsTopic))
		k.ask(n, req, func(r kmsg.Response) {
			if got, is := r.(*kmsg.DeleteShareGroupOffsetsResponse); is && len(got.Topics) == 2 {
				if got.Topics[0].ErrorCode != 0 { // what it says of the other has to hold anyway
					got.Topics, number = got.Topics[1:], number+1
				}
			}
			if c.granted(r, protocol.GroupIdNotFound) {
				c.compareShareOffset(k, n, group, want, done)
				return
			}
			number++
			done()
		})
	})
}

func (c *clusterRun) compareShareOffset(k *clusterClient, n *node, group string, want int64, done func()) {
	k.ask(n, &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: group,
		Topics:  []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "ledger", Partitions: []int32{0}}}}},
	}, func(r kmsg.Response) {
		if c.granted(r, protocol.GroupIdNotFound) {
			at := r.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics[0].Partitions[0].StartOffset
			c.check(at == want, "share group %s begins at %d, not at %d", group, at, want)
		}
		done()
	})
}

// inquire asks for descriptions. None is refused for good.
func (c *clusterRun) inquire() {
	groups := []string{classicName, consumerGroup, clusterShares}
	all := []kmsg.Request{
		&kmsg.MetadataRequest{Version: 12}, &kmsg.DescribeClusterRequest{},
		&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 100}, &kmsg.DescribeLogDirsRequest{Version: 4},
		&kmsg.ListPartitionReassignmentsRequest{}, &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: groups},
		&kmsg.ListGroupsRequest{Version: 5}, &kmsg.DescribeGroupsRequest{Version: 5, Groups: groups},
		&kmsg.ConsumerGroupDescribeRequest{Groups: groups},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: groups}, &kmsg.ListTransactionsRequest{},
		&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"modern", "older"}},
		&kmsg.DescribeShareGroupOffsetsRequest{Version: 1,
			Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: clusterShares}}},
		&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{
			{Topic: "ledger", Partitions: []int32{0, 1}}, {Topic: "churn", Partitions: []int32{0}}}},
	}
	c.repeat(15*time.Millisecond, func(k *clusterClient, done func()) {
		k.ask(anyOf(c, c.nodes), anyOf(c, all), func(r kmsg.Response) {
			c.granted(r, protocol.GroupIdNotFound, protocol.TransactionalIdNotFound)
			done()
		})
	})
}
