package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/procctl"
	"millrace/bench/record"
)

const (
	committers = 100 // groups that commit
	wideCommit = 8   // offsets
)

// committing is a load of OffsetCommits, shaped as those of single Produce requests are. One in flight is what
// commitSync does, more what commitAsync does.
type committing struct{ connections, inFlight int }

func (b *brokers) commitLoad(name string, l committing) *record.Load {
	title := fmt.Sprintf("commits of %d groups, %d connections × %d in flight", committers, l.connections, l.inFlight)
	return alone(0, name, title, "", both, b.withCrowd(l.measure), goal(record.Commits, 5), goal(record.WideCommits, 5))
}

// measure counts commits of one offset, and of eight, for a second of the broker's processor time.
func (l committing) measure(c *crowd, ctx context.Context, n *procctl.Node, warm time.Duration) (figures, error) {
	if err := n.CreateTopic(ctx, "crowd-0", wideCommit*crowdWorkers); err != nil {
		return nil, err
	}
	for _, offsets := range []int{wideCommit, 1} {
		if _, err := l.run(ctx, c, warm/2, offsets); err != nil {
			return nil, err
		}
	}
	found := figures{}
	for _, shape := range []struct {
		figure  string
		offsets int
	}{{record.Commits, 1}, {record.WideCommits, wideCommit}} {
		var commits int64
		cost, err := during(ctx, n, func() (err error) {
			commits, err = l.run(ctx, c, crowdFor/2, shape.offsets)
			return err
		})
		if err != nil {
			return nil, err
		}
		found[shape.figure] = float64(commits) / cost.CPUSeconds
	}
	return found, nil
}

// run sends a commit for each one that is answered, each by a write of its own, and counts those that were stored.
func (l committing) run(ctx context.Context, c *crowd, length time.Duration, offsets int) (int64, error) {
	var sent, stored atomic.Int64
	end := time.Now().Add(length)
	err := c.each(ctx, func(ctx context.Context, i int) error {
		for flying, n := 0, 0; i < l.connections && ctx.Err() == nil; flying-- {
			for ; flying < l.inFlight && time.Now().Before(end); flying, n = flying+1, n+1 {
				if err := c.conns[i].Send(commit(i*l.inFlight+n%l.inFlight, offsets, sent.Add(1))); err != nil {
					return err
				}
			}
			if flying == 0 {
				break
			}
			resp, err := c.conns[i].Take()
			if err != nil {
				return err
			}
			if code := resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode; code == 0 {
				stored.Add(1)
			} else if !notLoaded(code) {
				return kerr.ErrorForCode(code)
			}
		}
		return ctx.Err()
	})
	return stored.Load(), err
}

// commit is that of a member with so many partitions.
func commit(member, partitions int, offset int64) kmsg.Request {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group = 9, fmt.Sprintf("commits-%d", offset%committers)
	t := kmsg.OffsetCommitRequestTopic{Topic: "crowd-0"}
	for k := range partitions {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset = int32(member+k*crowdWorkers), offset
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req
}
