package loadgen

import (
	"testing"

	"millrace/loadgen/result"
)

func TestSaturated(t *testing.T) {
	for _, c := range []struct {
		what       string
		cpu, delay float64
		void       bool
	}{{"busy and behind", 19, 2e6, true}, {"behind a slow broker", 5, 2e6, false}, {"busy and on time", 19, 50, false}} {
		r := &result.Run{Rate: 1000, Generator: &result.Cost{Seconds: 10, CPUSeconds: c.cpu},
			Latencies: map[result.Kind]result.Summary{result.Delay: {Mean: c.delay}, result.Service: {Mean: 3000}}}
		if got := saturated(r, 2); (got != "") != c.void {
			t.Errorf("%s: %q", c.what, got)
		}
	}
}
