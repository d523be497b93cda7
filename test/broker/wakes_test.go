package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/test/wire"
)

// patientFetch is of partition 0 of t, and waits for longer than any test.
func patientFetch(offset int64, epoch int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes = 12, 3_600_000, 1
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.CurrentLeaderEpoch, p.PartitionMaxBytes = offset, epoch, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

// park returns when a fetch waits. The function gives the code of its answer.
func (p *Process) park(t *testing.T, conn *wire.Conn, req *kmsg.FetchRequest) (answer func() int16) {
	must(t, conn.Send(req))
	await(t, "a fetch that waits", func() bool { return p.metric(t, "millrace_fetches_parked") > 0 })
	return func() int16 {
		resp, err := conn.Take()
		must(t, err)
		return resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
	}
}

func (p *Process) dial(t *testing.T) *wire.Conn {
	conn, err := wire.Dial(p.Addr, 20*time.Second)
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// A client may hear of a new leader before that does.
func TestFetchThatCameEarlyEndsWithTheNewEpoch(t *testing.T) {
	c := planTrio(t).start()
	c.do("topic create t -p 1")
	must(t, send(t, nodeProcess(c.Nodes[0]), "t", "one"))
	m, err := c.Nodes[0].Metadata()
	must(t, err)
	part := m.Topics[0].Partitions[0]
	next := nodeProcess(c.Nodes[part.Replicas[1]-1])
	conn, req := next.dial(t), patientFetch(0, part.LeaderEpoch+1)
	resp, err := conn.Ask(req)
	must(t, err)
	if code := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode; code != kerr.UnknownLeaderEpoch.Code {
		t.Fatal(kerr.ErrorForCode(code))
	}
	answer := next.park(t, conn, req)
	_, err = c.Nodes[part.Leader-1].Stop(readyWait)
	must(t, err)
	if code := answer(); code == kerr.UnknownLeaderEpoch.Code {
		t.Error("the epoch is still not known")
	}
}
