package broker

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"millrace/test/traffic"
)

// compactArgs make the cleaner look often, and checkpoints come soon.
var compactArgs = []string{"--set", "log.cleaner.backoff.ms=100"}

var compactTopic = traffic.Topic{Name: "c", Partitions: 1, Configs: map[string]string{
	"cleanup.policy": "compact", "internal.segment.bytes": "30000", "min.cleanable.dirty.ratio": "0.01",
	"delete.retention.ms": "0", "message.timestamp.type": "CreateTime"}}

// compaction is a broker that compacts a topic while it is written.
type compaction struct {
	t *testing.T
	p *Process
	c *traffic.Compacted
}

func compacting(t *testing.T, args ...string) *compaction {
	x := &compaction{t: t, p: Start(t, "", append(args, compactArgs...)...)}
	must(t, traffic.Create(t.Context(), client(t, x.p), compactTopic))
	x.c = traffic.StartCompacted(x.p.Addr, compactTopic, 1)
	t.Cleanup(x.c.Close)
	return x
}

// again starts the broker again, which has to have the last value of every key.
func (x *compaction) again(kill bool, io string) {
	x.t.Helper()
	x.p = x.p.Again(x.t, kill, append(compactArgs, "--io", io)...)
	x.check()
}

func (x *compaction) check() {
	x.t.Helper()
	must(x.t, errors.Join(x.c.Errors(), x.c.Check(within(x.t, time.Minute), x.p.Addr)))
	for _, a := range x.c.Checker.Anomalies() {
		x.t.Error(a)
	}
}

// metric is the sum of one over all cores; with a label, of those series that have it.
func (p *Process) metric(t *testing.T, name string, label ...string) (sum float64) {
	t.Helper()
	_, page := p.probe(t, "/metrics")
	labels := `(?:\{[^}]*\})?`
	if len(label) > 0 {
		labels = `\{[^}]*` + strings.Join(label, "") + `[^}]*\}`
	}
	series := regexp.MustCompile(`(?m)^` + name + labels + ` (\S+)$`)
	for _, m := range series.FindAllStringSubmatch(page, -1) {
		v, err := strconv.ParseFloat(m[1], 64)
		must(t, err)
		sum += v
	}
	return sum
}

// await waits until cond holds.
func await(t testing.TB, what string, cond func() bool) {
	t.Helper()
	ctx := within(t, 60*time.Second)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !cond() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("%s: never", what)
		}
	}
}

// logBytes is the size of the segments of the topic's only partition.
func logBytes(t *testing.T, p *Process, topic string) (size int64) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(p.Dir, "log", topic+"-0", "*.log"))
	must(t, err)
	for _, n := range names {
		if info, err := os.Stat(n); err == nil {
			size += info.Size()
		}
	}
	return size
}

// A compacted topic shrinks to its last values on both engines, and stays readable, also
// after restarts.
func TestCompaction(t *testing.T) {
	onEnginesAtOnce(t, func(t *testing.T, io string) {
		x := compacting(t, "--io", io)
		await(t, "records", func() bool { _, acked, _ := x.c.Checker.Counts(); return acked > 5000 })
		must(t, x.c.Finish(time.Minute))
		await(t, "compaction", func() bool {
			return x.p.metric(t, "millrace_cleaner_runs_total") > 0 && logBytes(t, x.p, "c") < 900_000
		})
		x.check()
		if _, acked, left := x.c.Checker.Counts(); left > 1500 {
			t.Errorf("%d records are left of %d of 300 keys", left, acked)
		}
		in, out := x.p.metric(t, "millrace_cleaner_records_in_total"),
			x.p.metric(t, "millrace_cleaner_records_out_total")
		if in <= out || x.p.metric(t, "millrace_cleaner_swaps_total") == 0 {
			t.Errorf("%v records looked at, %v kept", in, out)
		}
		x.again(true, io)
		x.again(false, io)
	})
}

// The process is killed again and again while it compacts, and now and then stopped. Each engine goes on
// with what the other has left.
func TestCompactionKilled(t *testing.T) {
	t.Parallel()
	rounds := 12
	if testing.Short() {
		rounds = 3
	}
	x := compacting(t)
	for round := range rounds {
		more := float64(1 + round%7)
		await(t, "swaps", func() bool { return x.p.metric(t, "millrace_cleaner_swaps_total") >= more })
		x.again(round%4 != 3, engines[round%2])
	}
}
