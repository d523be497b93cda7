package threshold

import (
	"strings"
	"testing"

	"millrace/loadgen/result"
)

var run = &result.Run{
	Seconds: 2, Counts: result.Counts{Acked: 2000, Received: 2000},
	Intervals: []result.Interval{{Lag: 70}, {Lag: 3}},
	Broker:    &result.Cost{Seconds: 2, CPUSeconds: 1, RSS: 300e6},
	Latencies: map[result.Kind]result.Summary{
		result.Response: {Count: 2000, Mean: 1500, Max: 40_000,
			Quantiles: []result.Quantile{{Q: 0.5, Micros: 1000}, {Q: 0.99, Micros: 5000}}},
		result.EndToEnd: {Count: 5, Max: 60_000},
	},
}

func TestVerdicts(t *testing.T) {
	for text, want := range map[string]string{
		"p99>5ms, p50 > 1ms,mean>2ms,max>40ms,rate<1k,lag>70,broker-cpu>0.5,broker-memory>1GiB": "",

		"p99>=5ms":            "5.00 ms",
		"p99>4999us":          "5.00 ms",
		"p98>4ms":             "5.00 ms",
		"p99.9>30ms":          "40.0 ms",
		"mean>1ms":            "1.50 ms",
		"e2e-max>50ms":        "60.0 ms",
		"rate<1.1k":           "1000 messages/s",
		"lag>69":              "70.0 messages",
		"broker-cpu>0.4":      "0.500 cores",
		"broker-memory>200MB": "300 MB",
		"commit-p50>1h":       "did not measure it",
		"max>1ms,rate<1M":     "40.0 ms\nloadgen: failed: rate<1M: 1000 messages/s",
	} {
		var l List
		if err := l.Set(text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if err := l.Check(run); (err == nil) != (want == "") || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"p99": "in quotes", "p99>5ms,": "in quotes", "p99<5ms": "'p99>5ms'", "rate>1k": "'rate<1k'", "p99>5": "unit",
		"p999>1s": "p99.9", "x-p99>1s": "e2e-", "rate<NaN": "a number", "rate<-1": "a number",
	} {
		if err := new(List).Set(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// T1: whatever is accepted fails a run that measured nothing.
func FuzzSet(f *testing.F) {
	for _, seed := range []string{"e2e-p99.9>=5ms", "rate<1k", "lag>0", "broker-cpu>1", "broker-memory>1GB"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var l List
		if l.Set(text) == nil && l.Check(&result.Run{}) == nil {
			t.Errorf("%q passes an empty run", text)
		}
	})
}
