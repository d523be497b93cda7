package watch

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"millrace/loadgen/result"
	"millrace/loadgen/view"
)

func second(warmup bool, n int64, latency time.Duration) result.Interval {
	h := result.NewHistogram()
	_ = h.RecordValues(int64(latency), n)
	return result.Interval{Seconds: 1, Warmup: warmup, Errors: 1, Counts: result.Counts{Acked: n},
		Latencies: map[result.Kind]result.Window{result.Response: result.Observe(h)}}
}

func TestPhasesAndLoads(t *testing.T) {
	s, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	shows := func(path string, wanted ...string) {
		t.Helper()
		resp, err := http.Get("http://" + s.Addr + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		for _, want := range wanted {
			if !strings.Contains(string(body), want) {
				t.Errorf("%s lacks %q", path, want)
			}
		}
	}
	shows("/", "Preparing")
	s.Begin("a", view.LiveOptions{Load: "produce", Warmup: 1, Duration: 10})
	s.Interval(second(true, 7, time.Second))
	shows("/", "Warming up")
	shows("/metrics", `acked_messages_total{load="a",phase="warmup"} 7`+"\n")

	v := second(false, 1000, 900*time.Microsecond)
	s.Interval(v)
	s.Interval(second(false, 500, 4*time.Millisecond))
	if v.Latencies[result.Response].Histogram == "" {
		t.Error("the result's own interval has lost its histogram")
	}
	shows("/", "Running", ">750<", ">4.00 ms<", "2 errors", "Latency over time")
	shows("/metrics", `acked_messages_total{load="a",phase="measurement"} 1500`,
		`le="0.00075"} 0`, `le="0.001"} 1000`, `le="0.003"} 1000`, `le="0.005"} 1500`, `le="+Inf"} 1500`)

	s.Begin("<b>\xff", view.LiveOptions{Load: "produce"})
	shows("/", "<h1>&lt;b&gt;")
	shows("/metrics", `acked_messages_total{load="<b>?",phase="measurement"} 0`)
}
