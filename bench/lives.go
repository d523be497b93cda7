package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"millrace/bench/procctl"
	"millrace/bench/record"
	"millrace/bench/workspace"
	"millrace/loadgen/result"
)

// A load that starts and kills brokers of its own is alone: nothing else runs meanwhile.
func alone(row int, name, title, command string, variants []string,
	measure func(context.Context, *record.Experiment, *record.Load, *record.Variant, int) (*record.Sample, error),
	asked ...record.Asked) *record.Load {
	return &record.Load{Row: row, Name: name, Title: title, Set: record.Whole, Variants: variants, Alone: true,
		MaxRounds: 3, Measure: measure, Command: command, Figures: asked}
}

const (
	manyFile  = "12-many-partitions.yaml"
	manyTitle = "10 000 partitions"
	manyHow   = "bin/loadgen run bench/scenarios/" + manyFile + " --only idle,six,spread"
	killHow   = "kill -9, start, write and read one message"
	startHow  = "SIGTERM, start, write and read one message"
)

func (b *brokers) lives() []*record.Load {
	start := alone(14, "14 start", "one topic, after a clean stop", startHow, two, b.start,
		goal(record.StartClean, 1.0/10), goal(record.Resident, 1.0/5), goal(record.IdleCPU))
	start.MaxRounds = 0
	return []*record.Load{
		alone(12, "12 many", manyTitle, manyHow, two, b.many, goal(record.Creation, 1.0/5),
			goal(record.Resident, 1.0/10), goal(record.IdleCPU), goal(record.Messages, 100), goal(record.ManyShare),
			goal(record.StartKilled, 1.0/10)),
		alone(13, "13 recovery", gigabytes(10)+" in 1 000 partitions, killed under full load", killHow, two, b.recovery,
			goal(record.StartKilled, 1.0/10)),
		start,
	}
}

// most is what a figure of ours may be.
func most(figure string, v float64) record.Asked { return record.Asked{Figure: figure, Most: v} }

func least(figure string, v float64) record.Asked { return record.Asked{Figure: figure, Least: v} }

var both = []string{durable, before, kafkaPlain}

func (b *brokers) partitionLoads() []*record.Load {
	return []*record.Load{
		b.spreadLoad("spread", "", "2GB", most(record.Resident, 512<<20)),
		b.spreadLoad("spread-long", "journal.max.bytes=1073741824", "4GB", goal(record.Resident)),
		b.filledLoad("8"), b.filledLoad("200"), b.filledLoad("2000"),
		b.upkeepLoad(), b.keyedLoad(keyed{"keyed", 4, 5, 500, 100}), b.keyedLoad(keyed{"keyed", 100, 5, 500, 100}),
		b.keyedLoad(keyed{"keyed", 1000, 1, 500, 100}), b.keyedLoad(keyed{"saturating", 100, 5, 8, 16_000}),
		b.backlog("backlog", manyTitle, "5000"),
		b.backlog("backlog-1000", "1 000 partitions, 1 MB an answer,", "500", "--fetch-bytes", "1MiB"),
		b.deepBacklog("32"), b.deepBacklog("300"), b.smallBatches(),
		b.seekLoad("offset", history.byOffset), b.seekLoad("time", history.byTime), b.distantLoad(),
		b.followed("sparse", "200 messages/s over 3 000 partitions, fetched in a session"),
		b.followed("sparse-full", "200 messages/s over 3 000 partitions, fetched without a session"),
		b.followed("all-cores", "1 000 messages/s over 64 partitions, one consumer"),
		b.followed("fleet", "5 messages/s over 2 000 partitions, 40 consumers of all without sessions"), b.mixed(),
		b.followed("min-bytes", "4 000 messages/s over 128 partitions, four consumers that wait for 256 KiB"),
		b.followed("full-answers", "20 MB/s in one partition, a consumer that waits for all the 1 MiB that it may get"),
		b.followed("share-sparse", "200 messages/s over 200 partitions, a share group of one"),
		b.followed("share-members", "1 000 messages/s in one partition, a share group of 100"),
		b.followed("share-busy", "50 000 messages/s over 4 partitions, a share group of 8"),
		b.followed("share-large", "2 500 messages/s of 10 KiB, four share groups"),
		b.shareBacklog("queue-small", "600MB", "200B", "70"), b.shareBacklog("queue-large", "2GB", "15KiB", "4"),
		alone(0, "many", manyTitle, manyHow, both, b.many, goal(record.Creation), most(record.Resident, 150e6),
			most(record.Descriptors, 20_000), goal(record.IdleCPU), goal(record.Messages), least(record.ManyShare, 0.8),
			most(record.StartKilled, 1), most(record.Stop, 5), most(record.StartClean, 1)),
		alone(0, "huge", "100 000 partitions", "", []string{durable, before}, b.huge, goal(record.Creation),
			goal(record.Resident), most(record.Descriptors, 20_000), goal(record.StartKilled), goal(record.Stop),
			goal(record.StartClean)),
	}
}

func (b *brokers) restartLoads() []*record.Load {
	return []*record.Load{
		alone(0, "data", gigabytes(10)+" in 1 000 partitions, killed under full load", killHow, both, b.recovery,
			most(record.StartKilled, 1), most(record.Stop, 5), most(record.StartClean, 0.2)),
		alone(0, "offsets", "10 M records of committed offsets", "kill -9, start, OffsetFetch of every group", both,
			b.offsets, goal(record.StartKilled), most(record.OffsetsBehind, 1)),
	}
}

// keep is a node whose data stays between rounds, and whether it is new.
func (b *brokers) keep(v *record.Variant, dir string) (n *procctl.Node, fresh bool) {
	key := dir + " " + v.Name
	if n = b.kept[key]; n == nil {
		n, fresh = b.node(v, dir), true
		b.kept[key] = n
	}
	return n, fresh
}

// node makes a broker of a variant's kind with a new directory. args are for one of ours.
func (b *brokers) node(v *record.Variant, dir string, args ...string) *procctl.Node {
	dir = filepath.Join(b.plan.Work, dir+"-"+v.Name)
	program := b.plan.Millrace()
	switch v.Name {
	case kafkaPlain:
		// Both recover with as many threads as there are processors.
		return procctl.Kafka(b.jars, dir, v.Name, map[string]string{deleteDelay: "1000",
			"num.recovery.threads.per.data.dir": strconv.Itoa(runtime.NumCPU())})
	case before:
		program = os.Getenv("BEFORE")
	}
	return procctl.Millrace(program, dir, v.Name, b.serve("", args...)...)
}

const settleMemory = 5 * time.Second // after which an idle broker's figures are taken

// start: how long from the process to the first message, and what it costs to be idle.
func (b *brokers) start(ctx context.Context, c *record.Experiment, _ *record.Load, v *record.Variant,
	round int) (*record.Sample, error) {
	n := b.node(v, fmt.Sprintf("start-%d", round))
	defer discard(n)
	if _, err := n.Start(ctx, procctl.Answers); err != nil {
		return nil, err
	}
	if err := n.CreateTopic(ctx, "one", 1); err != nil {
		return nil, err
	}
	if _, err := n.Stop(); err != nil {
		return nil, err
	}
	workspace.Rest(ctx, 0, c.Patience)
	s := &record.Sample{Command: startHow, Figures: map[string]float64{}}
	if err := timedStart(ctx, n, procctl.Serves("one", 0), s, record.StartClean); err != nil {
		return nil, err
	}
	return s, idle(ctx, n, s)
}

// timedStart notes how long a start took until the probe succeeded, and what else went on.
func timedStart(ctx context.Context, n *procctl.Node, probe procctl.Probe, s *record.Sample,
	figure string) error {
	machine, err := result.ReadMachine()
	if err != nil {
		return err
	}
	self := result.SelfUsage()
	took, err := n.Start(ctx, probe)
	if err != nil {
		return err
	}
	s.Figures[figure] = took.Seconds()
	// What the process has used is its own, what this one has, the probes'.
	source, err := result.NewCostSource(n.Pid(), "")
	if err != nil {
		return err
	}
	used, err := source.Read(ctx)
	if err != nil {
		return err
	}
	then, err := result.ReadMachine()
	if err != nil {
		return err
	}
	// A tick of /proc is 10 ms: over less than half a second others cannot be told apart.
	if took > 500*time.Millisecond {
		m := then.Since(machine, &used.Cost, result.SelfUsage().Since(self))
		s.Disturb(record.Disturbance(m, took.Seconds()))
	}
	return nil
}

// idle notes what a broker takes that has nothing to do.
func idle(ctx context.Context, n *procctl.Node, s *record.Sample) error {
	if err := wait(ctx, settleMemory); err != nil {
		return err
	}
	source, err := result.NewCostSource(n.Pid(), "")
	if err != nil {
		return err
	}
	before, err := source.Read(ctx)
	if err != nil {
		return err
	}
	if err := wait(ctx, 2*settleMemory); err != nil {
		return err
	}
	after, err := source.Read(ctx)
	if err != nil {
		return err
	}
	cost := after.Since(before)
	s.Figures[record.IdleCPU] = cost.CPUSeconds / cost.Seconds
	s.Figures[record.Resident] = float64(after.RSS)
	s.Figures[record.Descriptors] = float64(n.Files())
	return nil
}

const perTopic = 5_000 // partitions: Kafka makes somewhat fewer than ten thousand in one request

// many: what ten thousand partitions cost, idle, written to, and at a start.
func (b *brokers) many(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant,
	round int) (*record.Sample, error) {
	return b.partitions(ctx, c, v, fmt.Sprintf("many-%d", round), 2, func(n *procctl.Node, s *record.Sample) (
		*record.Sample, error) {
		if v.JVM {
			x, err := c.LoadAt(ctx, n, manyFile, "six", "--duration", c.WarmJVM.String())
			if err != nil || x.Failed != "" {
				return x, err
			}
		}
		six, err := c.LoadAt(ctx, n, manyFile, "six", "--duration", c.For(l).String())
		if err != nil || six.Failed != "" {
			return six, err
		}
		spread, err := c.LoadAt(ctx, n, manyFile, "spread", "--delete=false", "--duration",
			c.For(l).String())
		if err != nil || spread.Failed != "" {
			return spread, err
		}
		spread.Figures = s.Figures
		spread.Figures[record.ManyShare] = rateShare(spread, six)
		spread.Disturb(six.Disturbed)
		return spread, nil
	})
}

// rateShare is the messages a second of one run ÷ those of another.
func rateShare(x, of *record.Sample) float64 {
	rate := record.Find(record.Messages)
	return rate.Of(x) / rate.Of(of)
}

// huge: ten times as many, idle.
func (b *brokers) huge(ctx context.Context, c *record.Experiment, _ *record.Load, v *record.Variant,
	round int) (*record.Sample, error) {
	return b.partitions(ctx, c, v, fmt.Sprintf("huge-%d", round), 20,
		func(_ *procctl.Node, s *record.Sample) (*record.Sample, error) { return s, nil })
}

// partitions makes topics with one message in each partition, looks at the idle broker, puts a load on
// it, and then kills, starts, stops and starts it, each partition written to since the start before.
func (b *brokers) partitions(ctx context.Context, c *record.Experiment, v *record.Variant, dir string, topics int,
	load func(*procctl.Node, *record.Sample) (*record.Sample, error)) (*record.Sample, error) {
	n := b.node(v, dir)
	defer discard(n)
	if _, err := n.Start(ctx, procctl.Answers); err != nil {
		return nil, err
	}
	began := time.Now()
	for i := range topics {
		if err := n.CreateTopic(ctx, fmt.Sprintf("many-%d", i), perTopic); err != nil {
			return nil, err
		}
	}
	s := &record.Sample{Figures: map[string]float64{record.Creation: time.Since(began).Seconds()}}
	each := func() error {
		return failure(c.LoadAt(ctx, n, manyFile, "spread", "--delete=false", "--warmup", "0s",
			"--duration", "5m", "--connections", "1", "--in-flight", "64", "--topics", strconv.Itoa(topics),
			"--messages", strconv.Itoa(topics*perTopic)))
	}
	if err := each(); err != nil {
		return nil, err
	}
	if err := idle(ctx, n, s); err != nil {
		return nil, err
	}
	s, err := load(n, s)
	if err != nil || s.Failed != "" {
		return s, err
	}
	n.Kill()
	probe := procctl.Serves(fmt.Sprintf("many-%d", topics-1), perTopic-1)
	if err := timedStart(ctx, n, probe, s, record.StartKilled); err != nil {
		return nil, err
	}
	if err := each(); err != nil {
		return nil, err
	}
	return s, stopAndStart(ctx, n, probe, s)
}

// stopAndStart notes how long a clean stop takes, and the start after it.
func stopAndStart(ctx context.Context, n *procctl.Node, probe procctl.Probe, s *record.Sample) error {
	took, err := n.Stop()
	if err != nil {
		return err
	}
	s.Figures[record.Stop] = took.Seconds()
	return timedStart(ctx, n, probe, s, record.StartClean)
}

const recoveryPartitions = 1000

// recovery: killed while it takes all that it can; the data stays between rounds.
func (b *brokers) recovery(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant,
	_ int) (*record.Sample, error) {
	n, fresh := b.keep(v, "recovery")
	if _, err := n.Start(ctx, procctl.Answers); err != nil {
		return nil, err
	}
	defer n.Kill()
	if fresh {
		if err := n.CreateTopic(ctx, "filled", recoveryPartitions); err != nil {
			return nil, err
		}
		c.Say("writing %s for %s\n", gigabytes(10), v.Name)
		fill := b.filling(ctx, n, "--max-bytes", gigabytes(10))
		if out, err := fill.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("bench: filling %s: %w: %s", v.Name, err, last(string(out)))
		}
	}
	fill := b.filling(ctx, n)
	if err := fill.Start(); err != nil {
		return nil, err
	}
	err := wait(ctx, 6*time.Second)
	n.Kill()
	_ = fill.Process.Kill()
	_ = fill.Wait() // it ends with an error: its broker went away
	if err != nil {
		return nil, err
	}
	s := &record.Sample{Command: l.Command, Figures: map[string]float64{}}
	probe := procctl.Serves("filled", recoveryPartitions-1)
	if err := timedStart(ctx, n, probe, s, record.StartKilled); err != nil {
		return nil, err
	}
	return s, stopAndStart(ctx, n, probe, s)
}

// filling is the load that fills, and that a broker is killed under.
func (b *brokers) filling(ctx context.Context, n *procctl.Node, args ...string) *exec.Cmd {
	argv := strings.Fields("produce --topic filled --partitions " + strconv.Itoa(recoveryPartitions) +
		" --connections 4 --in-flight 32 --batch 16 --size 1024 --warmup 0s --duration 600s --quiet")
	argv = append(argv, append([]string{"--brokers", n.Addr}, args...)...)
	return exec.CommandContext(ctx, b.plan.Loadgen(), argv...)
}

// failure is why a load that only prepares something has failed.
func failure(s *record.Sample, err error) error {
	if err == nil && s.Failed != "" {
		err = fmt.Errorf("bench: %s: %s", s.Command, s.Failed)
	}
	return err
}

// discard ends a broker and removes what it wrote.
func discard(n *procctl.Node) {
	n.Kill()
	_ = os.RemoveAll(n.Dir)
}

func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
