package plan

import (
	"context"
	"fmt"
	"time"

	"millrace/loadgen/cluster"
	"millrace/loadgen/result"
	"millrace/loadgen/workload"
)

// Load is the Driver that makes real load: every step on a topic of its own, which goes with it,
// so that no step pays for what another has stored.
type Load struct {
	// Base has everything that is the same in all steps: brokers, security, duration, warm-up,
	// topic configuration, whose cost is measured.
	Base workload.Workload
	Run  func(context.Context, *workload.Workload, ...result.Observer) (*result.Run, error)

	steps int
}

// Check says whether the load of a configuration can be made.
func (l *Load) Check(c Config) error {
	w := l.workload(c, 1000)
	if err := w.Check(); err != nil {
		return fmt.Errorf("%s: %w", c, err)
	}
	return nil
}

// Step is one run.
func (l *Load) Step(ctx context.Context, c Config, rate float64) (*result.Run, error) {
	w := l.workload(c, rate)
	return l.Run(ctx, &w)
}

func (l *Load) workload(c Config, rate float64) workload.Workload {
	w := l.Base.Clone()
	w.Mode = workload.Produce
	if c.FanOut > 0 {
		w.Mode = workload.Mixed
		w.Groups, w.Consumers, w.CatchUp, w.Stamp, w.From = c.FanOut, 1, 0, true, workload.FromEnd
	}
	w.Interval = max(100*time.Millisecond, min(w.Interval, w.Duration/5)) // a growing lag shows between intervals
	l.steps++
	w.Topic = fmt.Sprintf("%s-%d-%d", l.Base.Topic, time.Now().UnixMilli(), l.steps)
	w.Topics, w.Create, w.Delete = 1, true, true
	w.Partitions, w.Connections, w.InFlight = c.Partitions, c.Connections, c.InFlight
	w.Size, w.Batch = workload.FixedSize(c.Size), workload.Batch{Records: c.Records}
	w.Acks = workload.AcksLeader
	if c.Acks == "all" {
		w.Acks = workload.AcksAll
	}
	w.Rate = workload.Rate{PerSecond: rate}
	if w.BrokerPid != 0 {
		w.Admin = "" // one source of the cost is enough; flushes are read apart
	}
	return w
}

// flushCounter is the metric of millrace that counts group commits, each of which made the disk
// flush once.
const flushCounter = "millrace_commit_duration_seconds_count"

// Flushes reads them from the admin address, where there is one.
func (l *Load) Flushes(ctx context.Context) float64 {
	source, err := cluster.CostSource(&l.Base)
	if err != nil || l.Base.Admin == "" {
		return 0
	}
	// A broker that does not tell is no reason to end a sweep.
	told, _ := source.Scrape(ctx, flushCounter)
	return told[flushCounter]
}
