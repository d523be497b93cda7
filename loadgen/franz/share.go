package franz

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The members of a share group (KIP-932) have no partitions and offsets of their own, so F2 is settled with the
// coordinator. They accept each record by polling again.

// askAgain is the pause between two such questions.
const askAgain = 100 * time.Millisecond

// setStarts lets a share group without members begin where the load does.
func (g *group) setStarts(ctx context.Context) error {
	l := g.l
	req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	req.GroupID = g.name
	for place, start := range l.starts {
		topic, p := l.places.At(place)
		if p == 0 {
			req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p, StartOffset: start})
		g.next[place].Store(start)
	}
	ctx, cancel := context.WithTimeout(ctx, assignLimit)
	defer cancel()
	for {
		err := startsSet(req.RequestWith(ctx, l.admin))
		if err == nil {
			return nil
		}
		if !kerr.IsRetriable(err) || !pause(ctx, askAgain) { // the coordinator may not know a new topic yet
			return fmt.Errorf("loadgen: setting the start offsets of share group %s: %w", g.name, err)
		}
	}
}

func startsSet(resp *kmsg.AlterShareGroupOffsetsResponse, err error) error {
	if err != nil {
		return err
	}
	code := resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			code = cmp.Or(code, p.ErrorCode)
		}
	}
	return kerr.ErrorForCode(code)
}

// assigned is how many partitions of a share group have a member, 0 as long as the assignment is still changing.
func (g *group) assigned(ctx context.Context) int64 {
	req := kmsg.NewPtrShareGroupDescribeRequest()
	req.GroupIDs = []string{g.name}
	resp, err := req.RequestWith(ctx, g.l.admin)
	if err != nil || len(resp.Groups) != 1 || len(resp.Groups[0].Members) != len(g.consumers) {
		return 0
	}
	places := map[int]bool{}
	for _, m := range resp.Groups[0].Members {
		if m.MemberEpoch != resp.Groups[0].GroupEpoch {
			return 0
		}
		for _, t := range m.Assignment.TopicPartitions {
			for _, p := range t.Partitions {
				places[g.l.places.Of(t.Topic, p)] = true
			}
		}
	}
	delete(places, -1) // more partitions than the load knows of
	return int64(len(places))
}

// accepted counts the acknowledgements that were refused as errors of the run.
func (c *consumer) accepted(_ *kgo.Client, results kgo.ShareAckResults) {
	if err := results.Error(); err != nil {
		c.fail(err)
	}
}

// deliveries tell first ones from repeated ones, which come in any order and to any member.
type deliveries struct {
	mu    sync.Mutex
	ahead map[delivery]bool // those that came before a lower offset of their partition
}

type delivery struct {
	place  int
	offset int64
}

// aheadMost is far more than brokers let a partition have in flight. What has not come by then is no message: the
// marker of a transaction, or compacted away.
const aheadMost = 1 << 17

// first notes a record. next is the lowest offset of its partition that has not come.
func (d *deliveries) first(next *atomic.Int64, at delivery) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	low := delivery{at.place, next.Load()}
	switch {
	case at.offset < low.offset || d.ahead[at]:
		return false
	case at == low:
		low.offset++
	default:
		d.ahead[at] = true
	}
	for n := 0; n <= aheadMost && low.offset < at.offset-aheadMost; n++ { // no more than so many are noted
		delete(d.ahead, low)
		low.offset++
	}
	for low.offset = max(low.offset, at.offset-aheadMost); d.ahead[low]; low.offset++ {
		delete(d.ahead, low)
	}
	next.Store(low.offset)
	return true
}
