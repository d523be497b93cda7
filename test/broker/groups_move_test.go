package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"millrace/test/wire"
)

// movedGroup is a group that reads topic t while the core that coordinates it changes.
type movedGroup struct {
	t    *testing.T
	mu   sync.Mutex
	seen [movedParts]int64 // the next offset of each partition
	lost atomic.Int64      // partitions that were taken from a member
	over atomic.Bool
	end  atomic.Int64 // records of all partitions
}

// member reads and commits until all has been read.
func (g *movedGroup) member(p *Process) {
	c := client(g.t, p, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.OnPartitionsRevoked(g.taken), kgo.OnPartitionsLost(g.taken))
	for ctx := within(g.t, time.Minute); !g.done(); {
		poll, stop := context.WithTimeout(ctx, 100*time.Millisecond)
		f := c.PollFetches(poll)
		stop()
		if ctx.Err() != nil {
			g.t.Error("a member does not come to the end")
			return
		}
		f.EachRecord(func(r *kgo.Record) {
			g.mu.Lock()
			defer g.mu.Unlock()
			if r.Offset > g.seen[r.Partition] {
				g.t.Errorf("partition %d: offset %d after %d", r.Partition, r.Offset, g.seen[r.Partition]-1)
			}
			g.seen[r.Partition] = max(g.seen[r.Partition], r.Offset+1)
		})
		if err := c.CommitRecords(ctx, f.Records()...); err != nil {
			g.t.Error("commit:", err)
			return
		}
	}
}

// list asks for all groups again and again: an answer has this one, or says that it is not whole.
func (g *movedGroup) list(conn *wire.Conn) {
	for !g.done() {
		resp, err := conn.Ask(kmsg.NewPtrListGroupsRequest())
		if r, _ := resp.(*kmsg.ListGroupsResponse); err != nil || r.ErrorCode == 0 && len(r.Groups) == 0 {
			g.t.Error("the group is not listed:", err)
		}
	}
}

func (g *movedGroup) taken(_ context.Context, _ *kgo.Client, parts map[string][]int32) {
	if !g.done() {
		g.lost.Add(int64(len(parts["t"])))
	}
}

func (g *movedGroup) done() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	sum := int64(0)
	for _, n := range g.seen {
		sum += n
	}
	return g.over.Load() && sum >= g.end.Load() || g.t.Failed()
}

// A group's members read and commit while the partition with its state goes from core to core.
// They see every record, keep their partitions, and what they committed outlives a kill.
func TestGroupsMove(t *testing.T) {
	onEnginesAtOnce(t, func(t *testing.T, io string) {
		args := []string{"--cores", "2", "--set", "journal.count=2", "--io", io,
			"--set", "offsets.topic.num.partitions=1", "--set", "group.initial.rebalance.delay.ms=500"}
		m := &mover{t: t, p: Start(t, "", args...)}
		c := client(t, m.p, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.DefaultProduceTopic("t"))
		createTopic(t, c, "t", movedParts, nil)
		g := &movedGroup{t: t}
		var members sync.WaitGroup
		for range 2 {
			members.Go(func() { g.member(m.p) })
		}
		await(t, "the group is complete", func() bool {
			all, err := kadm.NewClient(c).DescribeGroups(within(t, time.Minute), "g")
			return err == nil && all["g"].State == "Stable" && len(all["g"].Members) == 2
		})
		g.lost.Store(0)
		lister := wire.Over(m.p.Dial(t), time.Minute)
		members.Go(func() { g.list(lister) })
		at, total := m.cores("__consumer_offsets")[0], int64(0)
		for until := time.Now().Add(3 * time.Second); time.Now().Before(until); {
			for range 10 {
				must(t, c.ProduceSync(within(t, time.Minute), kgo.StringRecord("x")).FirstErr())
				total++
			}
			if m.moveTo("__consumer_offsets", 0, 1-at) {
				at = 1 - at
			}
		}
		g.end.Store(total)
		g.over.Store(true)
		members.Wait()
		t.Logf("%d moves, the longest in %v; %d records", m.moved, m.slow, total)
		if m.moved < 10 || g.lost.Load() > 0 {
			t.Errorf("%d moves; %d partitions were taken from members", m.moved, g.lost.Load())
		}
		m.p = m.p.Again(t, true, args...)
		if got := m.cores("__consumer_offsets")[0]; got != at {
			t.Errorf("after a kill it is on core %d, not %d", got, at)
		}
		c = client(t, m.p, kgo.MaxVersions(kversion.V3_5_0()))
		all, err := kadm.NewClient(c).FetchOffsets(within(t, time.Minute), "g")
		if err != nil || len(all["t"]) == 0 {
			t.Fatal(all, err)
		}
		all.Each(func(o kadm.OffsetResponse) {
			if o.At != g.seen[o.Partition] {
				t.Errorf("partition %d: %d is committed, read was %d", o.Partition, o.At, g.seen[o.Partition])
			}
		})
	})
}
