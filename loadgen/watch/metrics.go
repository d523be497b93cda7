package watch

import (
	"strings"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/prometheus/client_golang/prometheus"
)

// bounds are the upper ends of the latency buckets, in seconds.
var bounds = []float64{
	50e-6, 100e-6, 200e-6, 300e-6, 500e-6, 750e-6, .001, .0015, .002, .003, .005, .0075, .01, .02, .05, .1, .2, .5,
	1, 2, 5, 10, 30,
}

func (s *Server) collect(out chan<- prometheus.Metric) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.name == "" {
		return
	}
	labels := prometheus.Labels{"load": strings.ToValidUTF8(s.name, "?"), "phase": "measurement"}
	if s.warmup {
		labels["phase"] = "warmup"
	}
	put := func(kind prometheus.ValueType, name, help string, v float64) {
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc("loadgen_"+name, help, nil, labels), kind, v)
	}
	counter := func(name, help string, n int64) { put(prometheus.CounterValue, name+"_total", help, float64(n)) }
	r := &s.run
	counter("sent_messages", "Messages sent.", r.Sent)
	counter("acked_messages", "Messages acknowledged.", r.Acked)
	counter("acked_bytes", "Bytes of the record batches acknowledged.", r.AckedBytes)
	counter("received_messages", "Messages received by consumers.", r.Received)
	counter("received_bytes", "Bytes received by consumers.", r.ReceivedBytes)
	counter("catch_up_messages", "Messages received by readers that catch up.", r.CatchUp)
	counter("transactions", "Transactions committed.", r.Transactions)
	counter("errors", "Errors in responses and of connections.", s.errors)
	put(prometheus.GaugeValue, "target_rate", "Messages per second asked for; 0 is as many as go.", r.Rate)
	if n := len(r.Intervals); n > 0 {
		last := &r.Intervals[n-1]
		put(prometheus.GaugeValue, "requests_in_flight", "Requests without a response.", float64(last.InFlight))
		put(prometheus.GaugeValue, "lag_messages", "Messages written and not yet read.", float64(last.Lag))
	}
	desc := prometheus.NewDesc("loadgen_latency_seconds", "Latencies by their kind.", []string{"kind"}, labels)
	for kind, h := range s.latencies {
		n := h.TotalCount()
		out <- prometheus.MustNewConstHistogram(desc, uint64(n), h.Mean()*float64(n)/1e9, buckets(h), string(kind))
	}
}

// buckets are the cumulative counts of a histogram of nanoseconds.
func buckets(h *hdrhistogram.Histogram) map[float64]uint64 {
	counts := make(map[float64]uint64, len(bounds))
	bars, sum := h.Distribution(), uint64(0)
	for _, bound := range bounds {
		for ; len(bars) > 0 && float64(bars[0].From) <= bound*1e9; bars = bars[1:] {
			sum += uint64(bars[0].Count)
		}
		counts[bound] = sum
	}
	return counts
}
