package engine

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/replication"
)

// send writes a produce request on a connection of its own.
func (r *rig) send(topic string, part int32, acks int16, timeout int32) (answer func() *kmsg.ProduceResponseTopicPartition) {
	fd := r.connect(0)
	req := produceRequest(topic, part, records(3, "value"))
	req.Acks, req.TimeoutMillis = acks, timeout
	r.write(fd, formatter.AppendRequest(nil, req, 1))
	return func() *kmsg.ProduceResponseTopicPartition {
		if len(r.ends[fd].got) == 0 {
			return nil
		}
		return &r.answer(fd, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	}
}

// TestAcksAll: it is answered when every replica in sync has the records, acks=1 when this one has.
func TestAcksAll(t *testing.T) {
	r := newRig(t, 1)
	id := r.create("t", 1)
	c := r.cores[0]
	p := c.topics.find(protocol.TopicPartition{Topic: id})
	other := protocol.NodeID(9)
	both := []protocol.NodeID{c.cfg.NodeID, other}
	p.Leader.Install(replication.View{Self: c.cfg.NodeID, Replicas: both, ISR: both}, replication.Marks{}, 0)
	all, one := r.send("t", 0, -1, 30_000), r.send("t", 0, 1, 30_000)
	if a := one(); a == nil || a.ErrorCode != 0 || a.BaseOffset != 3 {
		t.Fatalf("acks=1: %+v", a)
	}
	if a := all(); a != nil || p.Log.Marks().High != 0 {
		t.Fatalf("acks=all before the follower has it: %+v, %+v", a, p.Log.Marks())
	}
	c.publish(p, p.Leader.Acked(other, 3))
	r.run()
	if a := all(); a == nil || a.ErrorCode != 0 || a.BaseOffset != 0 || p.Log.Marks().High != 3 {
		t.Fatalf("acks=all: %+v, %+v", a, p.Log.Marks())
	}
}

// TestProduceTimeout: acks=all waits as long as the client says, and the records stay.
func TestProduceTimeout(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 2)
	r.held = true
	none, short, long := r.send("t", 0, -1, 0), r.send("t", 1, -1, 5_000), r.send("t", 0, -1, 30_000)
	one := r.send("t", 1, 1, 0)
	after := func(millis int64) {
		r.now.Mono += clock.Instant(millis) * 1_000_000
		r.run()
	}
	after(900)
	if none() != nil {
		t.Fatal("0 ms leave no time for a write")
	}
	after(200)
	if a := none(); a == nil || protocol.Code(a.ErrorCode) != protocol.RequestTimedOut || a.BaseOffset != 0 {
		t.Fatalf("0 ms: %+v", a)
	}
	if short() != nil {
		t.Fatal("answered too soon")
	}
	after(4000)
	if a := short(); a == nil || protocol.Code(a.ErrorCode) != protocol.RequestTimedOut {
		t.Fatalf("5 s: %+v", a)
	}
	r.release()
	for i, answer := range []func() *kmsg.ProduceResponseTopicPartition{long, one} {
		if a := answer(); a == nil || a.ErrorCode != 0 || a.BaseOffset != 3 {
			t.Fatalf("%d: %+v", i, a)
		}
	}
}

// TestDeletedWhileAwaited: who waits for a topic that goes is told.
func TestDeletedWhileAwaited(t *testing.T) {
	r := newRig(t, 1)
	id := r.create("t", 1)
	r.held = true
	all := r.send("t", 0, -1, 30_000)
	r.quorum.Propose(raftmeta.DeleteTopics{IDs: []protocol.TopicID{id}}, func(raftmeta.Outcome, error) {})
	r.run()
	if a := all(); a == nil || protocol.Code(a.ErrorCode) != protocol.UnknownTopicOrPartition {
		t.Fatalf("%+v", a)
	}
}

// The record with the greatest time is told once it is committed, and not before.
func TestMaxTimeWaitsForCommit(t *testing.T) {
	const other = 9
	for name, tc := range map[string]struct {
		then  func(c *Core, p *partition)
		code  protocol.Code
		found bool
	}{
		"committed": {func(c *Core, p *partition) { c.publish(p, p.Leader.Acked(other, 3)) }, protocol.None, true},
		"too late":  {func(*Core, *partition) {}, protocol.None, false},
		"new epoch": {func(_ *Core, p *partition) { p.epoch++ }, protocol.NotLeaderOrFollower, false},
	} {
		r := newRig(t, 1)
		c, fd := r.cores[0], r.connect(0)
		p := c.topics.find(protocol.TopicPartition{Topic: r.create("t", 1)})
		both := []protocol.NodeID{c.cfg.NodeID, other}
		p.Leader.Install(replication.View{Self: c.cfg.NodeID, Replicas: both, ISR: both}, replication.Marks{}, 0)
		r.send("t", 0, 1, 30_000)
		req := listOffsetRequest("t", 0, admin.MaxTime)
		r.write(fd, formatter.AppendRequest(nil, req, 42))
		tc.then(c, p)
		r.elapse(2 * foundPatience)
		got := r.answer(fd, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		if protocol.Code(got.ErrorCode) != tc.code || got.Offset >= 0 != tc.found {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// Who has read at a successor is not told by the old leader that the log was cut.
func TestPresentEpochEndsWithTheLog(t *testing.T) {
	r := newRig(t, 1)
	c := r.cores[0]
	p := c.topics.find(protocol.TopicPartition{Topic: r.create("t", 1)})
	both := []protocol.NodeID{c.cfg.NodeID, 9}
	p.Leader.Install(replication.View{Self: c.cfg.NodeID, Replicas: both, ISR: both}, replication.Marks{}, 0)
	r.send("t", 0, 1, 30_000)
	req := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{}}}}}
	got := r.ask(r.connect(0), req).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
	if high := p.Log.Marks().High; got.ErrorCode != 0 || got.EndOffset != 3 || high != 0 {
		t.Errorf("%+v, committed up to %d", got, high)
	}
}
