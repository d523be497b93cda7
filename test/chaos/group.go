package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"millrace/test/checker"
	"millrace/test/traffic"
)

const (
	simpleGroup = "chaos-simple" // commits without being a member
	memberGroup = "chaos-member" // joins, reads, commits what it read
)

// groups commit offsets all the time.
type groups struct {
	h      *checker.History
	places []checker.Place
	simple *kgo.Client
	member *kgo.Client
	cancel context.CancelFunc
	wait   sync.WaitGroup

	refused atomic.Pointer[int16] // the code of the last commit that was
}

// byName keeps commits to the versions that know topics by name. Later ones have ids,
// which requests that we make ourselves would have to look up first.
func byName() kgo.Opt {
	v := kversion.Stable()
	v.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 9)
	v.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9)
	return kgo.MaxVersions(v)
}

func startGroups(h *checker.History, addr string, places []checker.Place) *groups {
	g := &groups{h: h, places: places, simple: traffic.Dial(addr, byName())}
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	// With the context it does not try to leave its group at the end, when the broker is gone already.
	g.member = traffic.Dial(addr, byName(), kgo.WithContext(ctx),
		kgo.ConsumerGroup(memberGroup), kgo.ConsumeTopics(traffic.Names(places)...),
		kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(500*time.Millisecond),
		kgo.FetchMaxWait(200*time.Millisecond))
	g.wait.Go(func() { g.runSimple(ctx) })
	g.wait.Go(func() { g.runMember(ctx) })
	return g
}

// runSimple commits 1, 2, 3 … for every place, one request at a time.
func (g *groups) runSimple(ctx context.Context) {
	offset := int64(0)
	_ = traffic.Every(ctx, 15*time.Millisecond, func() error {
		offset++
		all := kadm.Offsets{}
		for _, p := range g.places {
			all.AddOffset(p.Topic, p.Partition, offset, -1)
			g.h.CommitIntend(simpleGroup, p, offset)
		}
		if resp, err := kadm.NewClient(g.simple).CommitOffsets(ctx, simpleGroup, all); err == nil {
			resp.Each(func(o kadm.OffsetResponse) { g.acked(simpleGroup, o.Topic, o.Partition, o.Err, offset) })
		}
		return nil
	})
}

// acked notes what became of a commit. One that was not sent, or not answered, may be there or not.
func (g *groups) acked(group, topic string, partition int32, err error, offset int64) {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		g.refused.Store(&code.Code)
	} else if p, known := traffic.Find(g.places, topic, partition); known && err == nil {
		g.h.CommitAck(group, p, offset)
	}
}

// runMember reads as a group's only member and commits after every poll.
func (g *groups) runMember(ctx context.Context) {
	for ctx.Err() == nil {
		fetches := g.member.PollRecords(ctx, 500)
		next := map[string]map[int32]kgo.EpochOffset{}
		fetches.EachRecord(func(r *kgo.Record) {
			p, known := traffic.Find(g.places, r.Topic, r.Partition)
			if !known {
				return
			}
			g.h.Glimpse(p, r.Offset, r.Value)
			if next[r.Topic] == nil {
				next[r.Topic] = map[int32]kgo.EpochOffset{}
			}
			next[r.Topic][r.Partition] = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
		})
		if len(next) == 0 {
			continue
		}
		for topic, parts := range next {
			for part, at := range parts {
				p, _ := traffic.Find(g.places, topic, part)
				g.h.CommitIntend(memberGroup, p, at.Offset)
			}
		}
		g.member.CommitOffsetsSync(ctx, next, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest,
			resp *kmsg.OffsetCommitResponse, err error) {
			if err != nil {
				return
			}
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					g.acked(memberGroup, t.Topic, p.Partition, kerr.ErrorForCode(p.ErrorCode),
						next[t.Topic][p.Partition].Offset)
				}
			}
		})
	}
}

// check reads the committed offsets of both groups into the history.
func (g *groups) check(ctx context.Context, addr string) error {
	cl := traffic.Dial(addr, byName())
	defer cl.Close()
	return errors.Join(g.checkOne(ctx, cl, simpleGroup), g.checkOne(ctx, cl, memberGroup))
}

func (g *groups) checkOne(ctx context.Context, cl *kgo.Client, group string) error {
	floors := map[checker.Place]int64{}
	for _, p := range g.places {
		floors[p] = g.h.CommitFloor(group, p)
	}
	all, err := kadm.NewClient(cl).FetchOffsets(ctx, group)
	if err == nil {
		err = all.Error()
	}
	if err != nil {
		return fmt.Errorf("chaos: OffsetFetch of %s: %w", group, err)
	}
	for _, p := range g.places {
		o, there := all.Lookup(p.Topic, p.Partition)
		if !there {
			o.At = -1 // nothing is committed
		}
		g.h.CommitRead(group, p, floors[p], o.At)
	}
	return nil
}

// committed says whether each group had a commit acknowledged: else nothing was checked.
func (g *groups) committed() bool {
	for _, group := range []string{simpleGroup, memberGroup} {
		if !slices.ContainsFunc(g.places, func(p checker.Place) bool { return g.h.CommitFloor(group, p) > 0 }) {
			return false
		}
	}
	return true
}

func (g *groups) close() {
	g.cancel()
	g.simple.Close()
	g.wait.Wait()
	g.member.CloseAllowingRebalance()
}
