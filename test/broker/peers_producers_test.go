package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/brokers"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/test/wire"
)

// Two producers send their first batch to a follower, which then becomes the leader. It waits for the first batch of
// one of them, and not for that of the other, which it has got from the leader meanwhile.
func TestNewLeaderAwaitsOnlyFirstBatchesThatItLacks(t *testing.T) {
	c := planTrio(t).start()
	must(t, c.Create(t.Context(), "t", 1))
	m, err := c.Nodes[0].Metadata()
	must(t, err)
	leader := m.Topics[0].Partitions[0].Leader
	follower := c.Nodes[leader%3]
	conns := map[int32]*wire.Conn{}
	for _, n := range c.Nodes {
		conns[n.ID], err = wire.Dial(n.Addr, time.Minute)
		must(t, err)
		defer conns[n.ID].Close()
	}
	produce := func(to int32, producer int64, sequence int32) protocol.Code {
		var b batch.Builder
		b.Reset(batch.Options{Idempotent: true, ProducerID: producer, BaseSequence: sequence})
		b.Add(time.Now().UnixMilli(), nil, []byte("v"), nil)
		v, err := b.Finish()
		must(t, err)
		resp, err := conns[to].Ask(&kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000,
			Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: v}}}}})
		must(t, err)
		return protocol.Code(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	}
	const stored, lacking, other = 1, 2, 3
	await(t, "a leader", func() bool { return produce(leader, other, 0) == protocol.None })
	began := time.Now()
	if produce(follower.ID, stored, 0) == protocol.None || produce(follower.ID, lacking, 0) == protocol.None ||
		produce(leader, stored, 0) != protocol.None {
		t.Fatal("the leader has changed")
	}
	_, err = brokers.Ask[*kmsg.AlterPartitionAssignmentsResponse](follower, &kmsg.AlterPartitionAssignmentsRequest{
		TimeoutMillis: 30_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{follower.ID}}}}}})
	must(t, err)
	await(t, "the new leader", func() bool { return produce(follower.ID, other, 1) == protocol.None })

	if code := produce(follower.ID, stored, 1); code != protocol.None {
		t.Errorf("the second batch behind one that is stored: %v", code)
	}
	const patience = 4 * time.Second // the broker's is longer
	if code := produce(follower.ID, lacking, 1); code == protocol.None && time.Since(began) < patience {
		t.Error("a second batch has taken the place of the first")
	}

	await(t, "the former replica, whose log is emptied, to refuse to describe producers", func() bool {
		resp, err := conns[leader].Ask(&kmsg.DescribeProducersRequest{
			Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}})
		must(t, err)
		return protocol.Code(resp.(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ErrorCode) == protocol.NotLeaderOrFollower
	})
}
