package franz

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"millrace/loadgen/result"
	"millrace/loadgen/workload"
	"millrace/test/broker"
)

// Each group has each message once, with more members than partitions, and none of an earlier run.
func TestShareGroups(t *testing.T) {
	t.Parallel()
	p := broker.Start(t, "")
	for _, members := range []int{1, 6} {
		w := unwarmed(short(workload.EndToEnd, p.Addr))
		w.Assign, w.Topics, w.Partitions, w.Groups, w.Consumers = workload.AssignShare, 2, 2, 2, members
		r := run(t, context.Background(), w)
		whole(t, r)
		got, want := r.Latencies[result.EndToEnd].Count, 2*r.Latencies[result.Response].Count
		if got != want || want < 1000 || r.ReceivedBytes < 100*r.Received {
			t.Errorf("%d members: %d end to end, want %d; %d bytes", members, got, want, r.ReceivedBytes)
		}
	}
}

func TestDeliveriesCountOnce(t *testing.T) {
	d := deliveries{ahead: map[delivery]bool{}}
	var next atomic.Int64
	for _, c := range []struct {
		offset int64
		first  bool
		next   int64
	}{{2, true, 0}, {0, true, 1}, {2, false, 1}, {3, true, 1}, {0, false, 1}, {1, true, 4}, {3, false, 4}} {
		if first := d.first(&next, delivery{0, c.offset}); first != c.first || next.Load() != c.next {
			t.Fatalf("%v and %d, want %+v", first, next.Load(), c)
		}
	}
	if len(d.ahead) > 0 {
		t.Errorf("%v is kept", d.ahead)
	}
}

func TestOffsetsWithoutMessagesArePassed(t *testing.T) {
	d := deliveries{ahead: map[delivery]bool{}}
	var next atomic.Int64
	for _, offset := range []int64{0, 2, 3, aheadMost + 1, 1 << 40} {
		if !d.first(&next, delivery{0, offset}) {
			t.Errorf("%d has come before", offset)
		}
	}
	if len(d.ahead) != 1 || next.Load() != 1<<40-aheadMost {
		t.Errorf("%v is kept, %d awaited", d.ahead, next.Load())
	}
}

func TestShareGroupReadsABacklog(t *testing.T) {
	t.Parallel()
	p := broker.Start(t, "")
	w := short(workload.Produce, p.Addr)
	w.Warmup, w.Duration, w.Messages = 0, time.Minute, 1000
	wrote := run(t, context.Background(), w)
	w = short(workload.Consume, p.Addr)
	w.Assign, w.Consumers, w.From, w.Warmup, w.Duration = workload.AssignShare, 3, workload.FromStart, 0, time.Minute
	r := run(t, context.Background(), w)
	if whole(t, r); r.Received < wrote.Acked || r.Seconds >= w.Duration.Seconds() {
		t.Errorf("%d of %d messages in %.0f s", r.Received, wrote.Acked, r.Seconds)
	}
}
