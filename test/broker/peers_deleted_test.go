package broker

import (
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/brokers"
	"millrace/protocol"
)

// The answers are those of Kafka 4.3.1.
func TestDeleteRecordsBesideASilentFollower(t *testing.T) {
	c := planTrio(t)
	c.Settings["broker.session.timeout.ms"] = "300000" // it is not fenced meanwhile
	c.Settings["replica.lag.time.max.ms"] = "300000"
	must(t, c.start().Create(t.Context(), "plain", 3))
	leader, err := c.Controller() // so that the quorum keeps its own
	must(t, err)
	follower, part := c.Nodes[leader.ID%3], c.ledBy(leader)
	newCluster(t, leader.Addr).produce("plain", part, 100, 100)
	expect := func(offset int64, timeoutMs int32, low int64, code protocol.Code) {
		t.Helper()
		resp, err := brokers.Ask[*kmsg.DeleteRecordsResponse](leader, &kmsg.DeleteRecordsRequest{
			Version: 2, TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "plain",
				Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: part, Offset: offset}}}}})
		must(t, err)
		if got := resp.Topics[0].Partitions[0]; got.LowWatermark != low || protocol.Code(got.ErrorCode) != code {
			t.Errorf("before %d: low watermark %d and code %d, want %d and %v",
				offset, got.LowWatermark, got.ErrorCode, low, code)
		}
	}
	expect(16, 60_000, 16, protocol.None)
	must(t, follower.Freeze())
	expect(30, 1500, 16, protocol.RequestTimedOut)
	expect(3, 60_000, 16, protocol.None)
	follower.Signal(syscall.SIGCONT)
	expect(30, 60_000, 30, protocol.None)
}

// Kafka tells where the log begins with this refusal, too.
func TestTooFewReplicasTellTheLogStart(t *testing.T) {
	c := planTrio(t)
	c.Settings["min.insync.replicas"] = "3"
	c.start().do("topic create plain -p 1 -r 3")
	leader := c.firstLeader()
	newCluster(t, leader.Addr).produce("plain", 0, 100, 100)
	c.do("topic trim-prefix plain -o 16")
	_, err := c.Nodes[leader.ID%3].Stop(readyWait)
	must(t, err)
	var got kmsg.ProduceResponseTopicPartition
	await(t, "a refusal", func() bool {
		resp, err := brokers.Ask[*kmsg.ProduceResponse](leader, produceOne("plain", 100))
		must(t, err)
		got = resp.Topics[0].Partitions[0]
		return protocol.Code(got.ErrorCode) == protocol.NotEnoughReplicas
	})
	if got.LogStartOffset != 16 || got.BaseOffset != -1 {
		t.Errorf("log start %d, base offset %d", got.LogStartOffset, got.BaseOffset)
	}
}

// firstLeader leads the first partition that is listed of the only topic.
func (c trio) firstLeader() *brokers.Node {
	m, err := c.Nodes[0].Metadata()
	must(c.t, err)
	return c.Nodes[m.Topics[0].Partitions[0].Leader-1]
}

// ledBy is a partition of the only topic.
func (c trio) ledBy(n *brokers.Node) (partition int32) {
	await(c.t, "a partition that it leads", func() bool {
		m, err := n.Metadata()
		must(c.t, err)
		for _, p := range m.Topics[0].Partitions {
			if partition = p.Partition; p.Leader == n.ID {
				return true
			}
		}
		return false
	})
	return partition
}
