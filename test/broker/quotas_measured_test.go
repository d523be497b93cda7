//go:build quotas

package broker

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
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
		{"user", "request_percentage", 5, func(ctx context.Context, _ *Process, c *kgo.Client) int {
			_, _ = kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, c)
			return 0 // the broker tells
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
				used, busy := usedBy50(t, p, c.use)
				if c.key == "request_percentage" {
					used = 100 * busy
				}
				share := used / c.rate
				if t.Logf("%.1f %% of the quota", 100*share); share < 0.9 || share > 1.1 {
					t.Fail()
				}
			})
		})
	}
}

// usedBy50 is what they use in a second, and for how much of it cores are busy: over ten seconds that begin when they
// have all had time to connect.
func usedBy50(t *testing.T, p *Process, use func(context.Context, *Process, *kgo.Client) int) (rate, busy float64) {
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
	defer all.Wait()
	time.Sleep(time.Until(from))
	before := busySeconds(t, p)
	<-ctx.Done()
	return float64(used.Load()) / 10, (busySeconds(t, p) - before) / 10
}

func busySeconds(t *testing.T, p *Process) (sum float64) {
	resp, err := http.Get("http://" + p.Admin + "/metrics")
	must(t, err)
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		var labels string
		var seconds float64
		if n, _ := fmt.Sscanf(lines.Text(), "millrace_core_busy_seconds_total%s %g", &labels, &seconds); n == 2 {
			sum += seconds
		}
	}
	return sum
}
