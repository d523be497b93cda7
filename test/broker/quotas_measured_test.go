//go:build quotas

package broker

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// setQuota limits the default entity of a type.
func setQuota(t *testing.T, p *Process, entity, key string, rate float64) {
	t.Helper()
	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: entity}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: rate}},
	}}}
	if e := exchange(t, p.Dial(t), req).(*kmsg.AlterClientQuotasResponse).Entries[0]; e.ErrorCode != 0 {
		t.Fatalf("%+v", e)
	}
}

// TestQuotasMeasured has 50 real clients share each quota on 4 cores: make quota-check.
func TestQuotasMeasured(t *testing.T) {
	var topics atomic.Int64
	value := randomBytes(10_000)
	put := func(ctx context.Context, _ *Process, c *kgo.Client) int {
		if c.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: value}).FirstErr() != nil {
			return 0
		}
		return len(value)
	}
	for _, c := range []struct {
		entity, key string
		rate        float64
		use         func(context.Context, *Process, *kgo.Client) int
	}{
		{"user", "producer_byte_rate", 1e6, put},
		{"client-id", "consumer_byte_rate", 1e6, func(ctx context.Context, _ *Process, c *kgo.Client) int {
			c.AddConsumeTopics("t")
			return c.PollFetches(ctx).NumRecords() * len(value)
		}},
		{"user", "controller_mutation_rate", 10, func(ctx context.Context, _ *Process, c *kgo.Client) int {
			resp, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{
				{Topic: fmt.Sprint("t", topics.Add(1)), NumPartitions: 1, ReplicationFactor: 1}}}).RequestWith(ctx, c)
			if err != nil || resp.Topics[0].ErrorCode != 0 {
				return 0
			}
			return 1
		}},
		{"ip", "connection_creation_rate", 100, func(_ context.Context, p *Process, _ *kgo.Client) int { return visit(p) }},
	} {
		t.Run(c.key, func(t *testing.T) {
			onEngines(t, func(t *testing.T, io string) {
				p := Start(t, "", "--io", io, "--cores", "4")
				first := client(t, p)
				createTopic(t, first, "t", 1, nil)
				for range 200 {
					put(t.Context(), p, first)
				}
				setQuota(t, p, c.entity, c.key, c.rate)
				share := usedBy50(t, p, c.use) / c.rate
				if t.Logf("%.1f %% of the quota", 100*share); share < 0.9 || share > 1.1 {
					t.Fail()
				}
			})
		})
	}
}

// usedBy50 is what they use in a second, over ten seconds that begin when they have all had time to connect.
func usedBy50(t *testing.T, p *Process, use func(context.Context, *Process, *kgo.Client) int) float64 {
	var all sync.WaitGroup
	var used atomic.Int64
	from, ctx := time.Now().Add(2*time.Second), within(t, 12*time.Second)
	for range 50 {
		c := client(t, p)
		all.Go(func() {
			for n := use(ctx, p, c); ctx.Err() == nil; n = use(ctx, p, c) {
				if time.Now().After(from) {
					used.Add(int64(n))
				}
			}
		})
	}
	all.Wait()
	return float64(used.Load()) / 10
}
