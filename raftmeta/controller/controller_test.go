package controller

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
)

type fleet struct {
	t   testing.TB
	m   *raftmeta.Image
	c   *Controller
	now clock.Instant
}

func (f *fleet) do(cmd raftmeta.Command) {
	var out raftmeta.Outcome
	if f.m, out = raftmeta.Suppose(f.m, cmd); out.Code() != protocol.None {
		f.t.Fatalf("%T: %v", cmd, out.Code())
	}
}

// pass lets time go by, in which brokers say what index has for them; nothing for 0.
func (f *fleet) pass(d time.Duration, index func(b *raftmeta.Broker) uint64) {
	for until := f.now.Add(d); f.now < until; f.now = f.now.Add(300 * time.Millisecond) {
		for _, b := range f.m.Brokers() {
			if i := index(&b); i > 0 {
				f.c.Heartbeat(f.now, f.m, raftmeta.Heartbeat{Broker: raftmeta.Member{ID: b.ID, Epoch: b.Epoch}, Index: i})
			}
		}
		for _, cmd := range f.c.Step(f.now, f.m) {
			f.do(cmd)
		}
	}
}

func (f *fleet) current(*raftmeta.Broker) uint64 { return f.m.Index() }

func newFleet(t testing.TB, brokers, topics, partitions int) *fleet {
	f := &fleet{t: t, m: raftmeta.Empty(), c: New(Options{Session: 3 * time.Second, Rebalance: time.Minute}, 0)}
	f.do(raftmeta.SetFeatures{Features: []raftmeta.Feature{{Name: raftmeta.Rules, Level: 1}}})
	for id := range protocol.NodeID(brokers) {
		f.do(raftmeta.Register{Broker: raftmeta.Broker{ID: id, Rack: fmt.Sprint("rack-", id%4),
			Supports: []raftmeta.FeatureRange{{Name: raftmeta.Rules, Max: 1}}}})
	}
	f.pass(time.Second, f.current)
	for i := range topics {
		replicas, _ := raftmeta.Assign(f.m, partitions, 3)
		f.do(raftmeta.CreateTopics{Topics: []raftmeta.NewTopic{{ID: protocol.TopicID{1, byte(i)}, Name: fmt.Sprint(i), Replicas: replicas}}})
	}
	return f
}

func TestThousandBrokersLoseARack(t *testing.T) {
	f := newFleet(t, 1000, 200, 1000)
	before, began := f.m.Index(), time.Now()
	f.pass(3300*time.Millisecond, func(b *raftmeta.Broker) uint64 {
		if b.Rack == "rack-2" {
			return 0
		}
		return f.m.Index()
	})
	t.Logf("250 brokers fenced, of 200 000 partitions, in %v", time.Since(began))
	leads := map[protocol.NodeID]int{}
	for _, topic := range f.m.Topics() {
		for _, p := range topic.Partitions {
			if leads[p.Leader]++; len(p.ISR) < 2 || !f.m.Broker(p.Leader).Active() {
				t.Fatalf("%+v", p)
			}
		}
	}
	if most := slices.Max(slices.Collect(maps.Values(leads))); f.m.Index() != before+1 || len(leads) != 750 || most > 320 {
		t.Errorf("%d commands; %d leaders, of %d partitions at most", f.m.Index()-before, len(leads), most)
	}
}

func BenchmarkSnapshotOf200000Partitions(b *testing.B) {
	snapshot := raftmeta.EncodeImage(newFleet(b, 1000, 200, 1000).m)
	for b.Loop() {
		if m, err := raftmeta.DecodeImage(snapshot); err != nil || m.PartitionCount() != 200_000 {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(len(snapshot)), "bytes")
}

func TestStuckImageAndPreferredLeaders(t *testing.T) {
	f := newFleet(t, 3, 1, 1)
	stuck, tp := f.m.Index()-1, protocol.TopicPartition{Topic: protocol.TopicID{1}}
	f.pass(10*time.Second, func(b *raftmeta.Broker) uint64 {
		if b.ID == 0 {
			return stuck
		}
		return f.m.Index()
	})
	if p := f.m.Partition(tp); !f.m.Broker(0).Fenced || p.Leader != 1 {
		t.Fatalf("a broker that does not follow the metadata: %+v", p)
	}
	f.pass(time.Second, f.current)
	var all []raftmeta.Member
	for _, b := range f.m.Brokers() {
		all = append(all, raftmeta.Member{ID: b.ID, Epoch: b.Epoch})
	}
	f.do(raftmeta.AlterPartition{Leader: all[1], Partitions: []raftmeta.InSync{{Of: tp, LeaderEpoch: 1, PartitionEpoch: 1, ISR: all}}})
	if f.pass(time.Minute, f.current); f.m.Partition(tp).Leader != 0 {
		t.Fatalf("%+v", f.m.Partition(tp))
	}
}

// A partition whose brokers are lost is given to another. Its leader has no cause to name its replicas in sync.
func TestElectionEndsReassignment(t *testing.T) {
	f := newFleet(t, 4, 1, 1)
	tp := protocol.TopicPartition{Topic: protocol.TopicID{1}}
	lost := f.m.Partition(tp).Replicas
	other := 0 + 1 + 2 + 3 - lost[0] - lost[1] - lost[2]
	alone := func(b *raftmeta.Broker) uint64 {
		if b.ID != other {
			return 0
		}
		return f.m.Index()
	}
	f.pass(5*time.Second, alone)
	f.do(raftmeta.Reassign{Partitions: []raftmeta.Target{{Of: tp, Replicas: []protocol.NodeID{other}}}})
	f.do(raftmeta.ElectLeaders{Unclean: true, Partitions: []protocol.TopicPartition{tp}})
	before := f.m.Index()
	f.pass(5*time.Second, alone)
	if p := f.m.Partition(tp); p.Reassigning() || p.Leader != other || len(p.Replicas) != 1 || f.m.Index() != before+1 {
		t.Fatalf("after %d commands: %+v", f.m.Index()-before, p)
	}
}

func TestMajorityTime(t *testing.T) {
	for _, k := range []struct {
		walls []int64 // 0: not heard by this controller; −1: dead
		want  int64
	}{
		{[]int64{5}, 5}, {[]int64{5, 9}, 5}, {[]int64{9, 1, 5}, 5}, {[]int64{9, 9, 5, 5}, 5},
		{[]int64{9, 0, 0}, 0}, {[]int64{9, 5, 0}, 5}, {[]int64{9, -1, -1}, 0}, {[]int64{9, 9, 5, -1, -1}, 9},
	} {
		f := newFleet(t, len(k.walls), 0, 0)
		f.c = New(f.c.o, f.now)
		var last raftmeta.Heartbeat
		for i, b := range slices.Backward(f.m.Brokers()) {
			last = raftmeta.Heartbeat{Broker: raftmeta.Member{ID: b.ID, Epoch: b.Epoch}, Wall: k.walls[i]}
			if f.c.Heartbeat(f.now, f.m, last); last.Wall < 0 {
				f.c.Gone(f.now, f.m, last.Broker)
			}
		}
		f.c.Step(f.now, f.m)
		if got := f.c.Heartbeat(f.now, f.m, last).Majority; got != k.want {
			t.Errorf("%v: %d, want %d", k.walls, got, k.want)
		}
	}
}

// Else a leader that is cut off takes acks=1 beside its successor.
func TestNoLeaseOutlastsTheFencing(t *testing.T) {
	for _, session := range []time.Duration{time.Second, 3 * time.Second, 30 * time.Second} {
		f := newFleet(t, 3, 1, 1)
		f.c = New(Options{Node: 0, Session: session}, f.now)
		var ends [3]clock.Instant
		for _, b := range f.m.Brokers() {
			h := raftmeta.Heartbeat{Broker: raftmeta.Member{ID: b.ID, Epoch: b.Epoch}, Index: f.m.Index()}
			ends[b.ID] = f.now.Add(f.c.Heartbeat(f.now, f.m, h).For)
		}
		f.c = New(Options{Node: 1, Session: 3 * time.Second}, f.now)
		f.c.Succeed(f.now, f.m, 0, ends[1].Sub(f.now))
		f.pass(time.Millisecond, func(b *raftmeta.Broker) uint64 { return f.m.Index() * uint64(b.ID/2) }) // whose answer is lost
		for range 110 {
			at := f.now
			f.pass(time.Millisecond, func(*raftmeta.Broker) uint64 { return 0 })
			for _, b := range f.m.Brokers() {
				if b.Fenced && at < ends[b.ID] {
					t.Fatalf("after sessions of %v broker %d is fenced %v early", session, b.ID, ends[b.ID].Sub(at))
				}
			}
		}
		if slices.ContainsFunc(f.m.Brokers(), func(b raftmeta.Broker) bool { return !b.Fenced }) {
			t.Errorf("after sessions of %v: %+v", session, f.m.Brokers())
		}
	}
}
