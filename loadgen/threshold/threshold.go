package threshold

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"millrace/loadgen/result"
	"millrace/loadgen/view"
	"millrace/loadgen/workload"
)

// List is the conditions of which none may come true. It is the value of a repeatable flag.
type List []condition

type condition struct {
	figure
	text    string
	limit   float64
	orEqual bool
}

// figure is a number that can be read from a run.
type figure struct {
	bad   string // ">" or "<"
	unit  string
	parse func(limit string) (float64, error)
	read  func(*result.Run) float64 // NaN: not measured
}

var figures = map[string]figure{
	"rate": {"<", "messages/s", parseCount, func(r *result.Run) float64 { return float64(r.Messages()) / r.Seconds }},
	"lag": {">", "messages", parseCount, func(r *result.Run) float64 {
		if r.Received == 0 || r.Acked == 0 {
			return math.NaN()
		}
		var most int64
		for i := range r.Intervals {
			most = max(most, r.Intervals[i].Lag)
		}
		return float64(most)
	}},
	"broker-cpu": {">", "cores", parseCount,
		cost("cpu_seconds", func(c *result.Cost) float64 { return c.CPUSeconds / c.Seconds })},
	"broker-memory": {">", "MB", parseMegabytes,
		cost("rss_bytes", func(c *result.Cost) float64 { return float64(c.RSS) / 1e6 })},
}

// kinds are the prefixes of latencies; the first two are those of --slo.
var kinds = map[string]result.Kind{
	"": result.Response, "e2e-": result.EndToEnd, "service-": result.Service, "connect-": result.Connect,
	"commit-": result.Commit,
}

var (
	conditionForm = regexp.MustCompile(`^([^<> ]+) *([<>])(=?) *(.+)$`)
	latencyForm   = regexp.MustCompile(`^(\w+-)?(mean|max|p([1-9]\d?(?:\.\d+)?))$`)
)

// Set adds conditions, separated by commas.
func (l *List) Set(text string) error {
	for part := range strings.SplitSeq(text, ",") {
		m := conditionForm.FindStringSubmatch(strings.TrimSpace(part))
		if m == nil {
			return errors.New("want a condition such as 'p99>5ms' or 'rate<100k', in quotes for the shell")
		}
		f, known := figures[m[1]]
		if !known {
			f, known = latency(m[1])
		}
		if !known {
			return errors.New("want rate, lag, broker-cpu, broker-memory, or a latency: p99, p99.9, mean, max, " +
				"alone or after e2e-, service-, connect- or commit-")
		}
		if m[2] != f.bad {
			return fmt.Errorf("want what makes the run fail: '%s%s%s'", m[1], f.bad, m[4])
		}
		limit, err := f.parse(m[4])
		if err != nil {
			return err
		}
		*l = append(*l, condition{figure: f, text: m[0], limit: limit, orEqual: m[3] != ""})
	}
	return nil
}

func (l *List) String() string {
	var texts []string
	for _, c := range *l {
		texts = append(texts, c.text)
	}
	return strings.Join(texts, ",")
}

// Type names the flag's value in the help.
func (*List) Type() string { return "condition" }

// Check returns a line for each condition that the run fails, or nil.
func (l *List) Check(r *result.Run) error {
	var failed []error
	for _, c := range *l {
		switch v := c.read(r); {
		case math.IsNaN(v):
			failed = append(failed, fmt.Errorf("loadgen: failed: %s: this run did not measure it", c.text))
		case c.bad == ">" && v > c.limit, c.bad == "<" && v < c.limit, c.orEqual && v == c.limit:
			failed = append(failed, fmt.Errorf("loadgen: failed: %s: %s %s", c.text, view.Three(v), c.unit))
		}
	}
	return errors.Join(failed...)
}

func latency(name string) (figure, bool) {
	m := latencyForm.FindStringSubmatch(name)
	if m == nil || kinds[m[1]] == "" {
		return figure{}, false
	}
	return figure{">", "ms", parseMillis, func(r *result.Run) float64 {
		s := r.Latencies[kinds[m[1]]]
		switch {
		case s.Count == 0:
			return math.NaN()
		case m[2] == "mean":
			return s.Mean / 1e3
		case m[2] == "max":
			return s.Max / 1e3
		}
		percent, _ := strconv.ParseFloat(m[3], 64) // the pattern has checked it
		return s.AtMost(percent/100) / 1e3
	}}, true
}

func cost(field string, of func(*result.Cost) float64) func(*result.Run) float64 {
	return func(r *result.Run) float64 {
		if r.Broker == nil || !r.Broker.Tells(field) {
			return math.NaN()
		}
		return of(r.Broker)
	}
}

func parseMillis(text string) (float64, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, errors.New("want a time with its unit, such as 5ms")
	}
	return float64(d) / 1e6, nil
}

func parseCount(text string) (float64, error) {
	v, err := workload.ParseCount(text)
	if err != nil || v < 0 {
		return 0, errors.New("want a number, such as 0.5 or 100k")
	}
	return v, nil
}

func parseMegabytes(text string) (float64, error) {
	n, err := workload.ParseBytes(text)
	return float64(n) / 1e6, err
}
