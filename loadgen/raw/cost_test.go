package raw

import (
	"context"
	"runtime"
	"testing"
	"time"

	"millrace/loadgen/result"
	"millrace/loadgen/stub"
	"millrace/loadgen/workload"
)

// No allocation per request, looked at between two intervals: at their borders the collector
// encodes histograms. The stub's part is in it, too.
func TestNoAllocationPerRequest(t *testing.T) {
	for _, mode := range []string{"max", "paced", "linger", "stamped"} {
		s := startStub(t, stub.Options{})
		w := load(workload.Produce, s)
		w.Batch, w.Interval = workload.Batch{Records: 4}, time.Minute
		w.Warmup, w.Duration = 0, time.Minute
		switch mode {
		case "paced":
			w.Rate, w.Arrival = workload.Rate{PerSecond: 100_000}, workload.Poisson
		case "linger":
			w.Rate, w.Linger = workload.Rate{PerSecond: 100_000}, time.Millisecond
		case "stamped":
			w.Stamp = true
		}
		ctx, stop := context.WithCancel(t.Context())
		each := make(chan float64)
		go func() {
			from, before := mallocsAfter(ctx, s, 10_000)
			to, after := mallocsAfter(ctx, s, from+20_000)
			stop()
			each <- float64(after-before) / float64(to-from)
		}()
		r := mustRunIn(t, ctx, w, nil)
		stop()
		if n := <-each; n > 0.02 || r.Partial != "stopped" || len(r.Errors) > 0 {
			t.Errorf("%s: %.3f allocations per request; partial %q, errors %+v", mode, n, r.Partial, r.Errors)
		}
	}
}

// mallocsAfter waits until the stub has served so many requests.
func mallocsAfter(ctx context.Context, s *stub.Stub, requests int64) (served int64, mallocs uint64) {
	for ; served < requests && ctx.Err() == nil; served, _, _ = s.Counts() {
		time.Sleep(10 * time.Millisecond)
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return served, m.Mallocs
}

// The generator's own latency floor: 1 000 requests a second. What it adds by itself is in every interval; what other
// programs on the machine add is not.
func TestLatencyFloor(t *testing.T) {
	s := startStub(t, stub.Options{})
	w := load(workload.Produce, s)
	w.Rate, w.Batch = workload.Rate{PerSecond: 1000}, workload.Batch{Records: 1}
	best := time.Hour
	defer func() { t.Logf("median of the best interval: %v", best) }()
	prompt := func(v result.Interval) bool {
		if l := v.Latencies[result.Response]; l.Count >= 50 {
			best = min(best, time.Duration(l.P50*1e3))
		}
		return best > 0 && best <= 2*time.Millisecond
	}
	if r := runUntil(t, w, prompt); len(r.Errors) > 0 {
		t.Errorf("errors %+v", r.Errors)
	}
}
