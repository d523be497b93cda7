package main

import (
	"context"
	"os"
	"slices"
	"strconv"
	"time"

	"millrace/bench/record"
	"millrace/bench/workspace"
	"millrace/loadgen/result"

	"golang.org/x/sys/unix"
)

// shortFile has the loads for whoever changes the code.
const shortFile = "short.yaml"

var (
	builds = []string{durable, otherCores, before, kafkaPlain}
	flushy = append(builds[:len(builds):len(builds)], kafkaFlush)
	looks  = []string{"plain", "full", "header", before}
)

// short makes a load of that file's, with its own name.
func short(name, title string, variants []string, asked ...record.Asked) *record.Load {
	l := scenario(0, record.Quick, title, shortFile, name, variants, asked)
	l.Name = name
	return l
}

const (
	batchTitle  = "100 B × 64 per batch, 4 connections × 8 in flight"
	singleTitle = "100 B, one per request, 4 × 16 in flight"
	largeTitle  = "1 KB × 512 per batch, 4 × 4 in flight"
)

func produceShort(b *brokers) []*record.Load {
	reference := kafkaPlain
	if b.jars == nil {
		reference = durable
	}
	half := short("half", "as batch, at half of the maximum of "+reference, builds, goal(record.CPUPerMillion, 1/2.2),
		goal(record.P99, 1.0/2))
	under(half, shortFile, "half", "batch", reference, 0.5)
	return []*record.Load{
		short("batch", batchTitle, flushy, goal(record.CPUPerMillion, 1.0/7), goal(record.CPUPerGB),
			goal(record.Messages, 2, 12), goal(record.P99)),
		short("single", singleTitle, flushy, goal(record.CPUPerMillion, 1.0/10), goal(record.Messages, 2, 12),
			goal(record.P99)),
		short("wide", "100 B, one per request, 64 × 1 in flight", builds, goal(record.CPUPerMillion, 1.0/6),
			goal(record.Messages), goal(record.P99)),
		short("large", largeTitle, builds, goal(record.CPUPerMillion), largeGoal(), goal(record.Bytes),
			goal(record.P99)),
		half,
		short("deep", "100 B × 150 per batch, 8 × 5 in flight", builds, goal(record.Messages),
			goal(record.CPUPerMillion), goal(record.P99)),
	}
}

// overloadShort has more producers than storage keeps up with: p99 is near the median where they take turns.
func overloadShort(*brokers) []*record.Load {
	asked := []record.Asked{goal(record.Bytes), goal(record.P50), goal(record.P99), goal(record.Resident),
		goal(record.CPUPerGB)}
	return []*record.Load{
		short("many-large", "1 KB × 900 per batch, 500 × 1 in flight", builds, asked...),
		short("many-small", "1 KB × 16 per batch, 2 000 × 5 in flight", builds, asked...),
	}
}

// codecsShort has batches that cannot be stored without a codec's work.
func codecsShort(*brokers) (loads []*record.Load) {
	for _, l := range [][2]string{
		{"compacted-small", "100 B × 10 per batch in LZ4, to a compacted topic"},
		{"compacted-lz4", "100 B × 150 in LZ4, to a compacted topic"},
		{"compacted-zstd", "100 B × 150 in zstd, to a compacted topic"},
		{"compacted-gzip", "100 B × 150 in gzip, to a compacted topic"},
		{"to-lz4", "100 B × 150, to a topic with compression.type=lz4"},
		{"to-zstd", "100 B × 150, to a topic with compression.type=zstd"},
	} {
		loads = append(loads, short(l[0], l[1], builds, goal(record.Messages), goal(record.CPUPerMillion),
			goal(record.P99)))
	}
	return loads
}

// largeGoal is a sixth of Kafka's cost where that is over 3 CPU-s/GB, and 1/3.5 where it is under 1.5: the kernel's
// copy from the socket is most of ours on any host. In between it is in proportion.
func largeGoal() record.Asked {
	a := goal(record.CPUPerGB, 1.0/6)
	a.Scale = func(dear, kafka float64) float64 {
		const cheap = 1 / 3.5
		return cheap + (dear-cheap)*min(max((kafka-1.5)/1.5, 0), 1)
	}
	return a
}

// alike is a load under which ours may be 2 % worse than a contestant.
func alike(name, title, contestant string, variants ...string) *record.Load {
	l := short(name, title, variants,
		record.Asked{Figure: record.CPUPerMillion, Goals: map[string]float64{contestant: 1.02}},
		record.Asked{Figure: record.Messages, Goals: map[string]float64{contestant: 0.98}})
	l.Interleaved, l.Remark = true, "interleaved: each has half of the time"
	return l
}

// buildLoads are those of produceShort and fetchShort that can be interleaved.
func buildLoads(b *brokers) (loads []*record.Load) {
	for _, l := range append(produceShort(b), fetchShort(b)...) {
		if l.Name != "half" && l.Name != "behind" {
			same := alike(l.Name, l.Title, earlier, durable, before)
			same.Before = l.Before
			loads = append(loads, same)
		}
	}
	return loads
}

// The topics that fetchShort reads, as the scenario file names them.
const tailTopic, behindTopic = "tail", "filled"

func fetchShort(*brokers) []*record.Load {
	asked := []record.Asked{goal(record.CPUPerMillion), goal(record.CPUPerGB, 1.05), goal(record.Bytes, 1)}
	tail := short("tail", "64 MB of the newest again and again, 1 MB per answer", builds, asked...)
	tail.Before = written(tailTopic, "64MB")
	behind := short("behind", "once 1 GB of old data, 1 MB per answer", builds, goal(record.CPUPerGB, 1.3),
		goal(record.Bytes))
	behind.Before, behind.Measure = written(behindTopic, "5GB"), readBehind
	return []*record.Load{tail, behind}
}

// readBehind writes a gigabyte, and reads the one that lies five behind it: another one in each round.
func readBehind(ctx context.Context, c *record.Experiment, _ *record.Load, v *record.Variant, round int) (
	*record.Sample, error) {
	const offsets = 120_000 // of each partition
	if err := failure(c.Load(ctx, v, shortFile, "fill", "--max-bytes", "1GB")); err != nil {
		return nil, err
	}
	workspace.Rest(ctx, c.Settle, c.Patience)
	span := []string{"--from", strconv.Itoa(round * offsets), "--to", strconv.Itoa((round + 1) * offsets)}
	if v.JVM { // into its page cache: a host that reclaims idle pages would leave it there in some rounds only
		if err := failure(c.Load(ctx, v, shortFile, "behind", span...)); err != nil {
			return nil, err
		}
	}
	return c.Load(ctx, v, shortFile, "behind", span...)
}

// written makes what is read, once per start, and warms a JVM on the path that is measured.
func written(topic, most string, args ...string) func(context.Context, *record.Experiment, *record.Variant) error {
	return func(ctx context.Context, c *record.Experiment, v *record.Variant) error {
		s, err := c.Load(ctx, v, shortFile, "fill", append([]string{"--topic", topic, "--max-bytes", most}, args...)...)
		if err == nil && s.Failed == "" && v.JVM {
			s, err = c.Load(ctx, v, shortFile, "tail", "--topic", topic, "--duration", (c.WarmJVM / 2).String())
		}
		return failure(s, err)
	}
}

func endToEndShort(*brokers) []*record.Load {
	return []*record.Load{short("e2e", "2 000 messages/s of 100 B, one per request", builds, goal(record.EndToEnd50),
		goal(record.EndToEnd99, 1/1.5), goal(record.Cores))}
}

// steadyLoads are all of these on brokers that have written more than the machine has memory.
func steadyLoads(b *brokers) []*record.Load {
	loads := slices.Concat(produceShort(b), endToEndShort(b), fetchShort(b))
	if b.jars == nil {
		return loads
	}
	tool := b.producerLoad(builds, goal(record.Messages, 1), goal(record.P99, 1))
	tool.Row, tool.Name = 0, "perf-test"
	return append(loads, tool)
}

// age writes so much. Kafka keeps it, for its memory is the page cache, which a deleted topic would leave empty.
func age(ctx context.Context, c *record.Experiment, v *record.Variant) error {
	var host unix.Sysinfo_t
	if err := unix.Sysinfo(&host); err != nil {
		return err
	}
	amount := strconv.FormatUint(host.Totalram*uint64(host.Unit)/1e9+1, 10) + "GB"
	c.Say("writing %s to %s\n", amount, v.Name)
	if err := failure(c.Load(ctx, v, shortFile, "memory", "--max-bytes", amount, "--duration", "1h")); err != nil {
		return err
	}
	if v.JVM {
		return nil
	}
	return v.DeleteTopic(ctx, "memory")
}

// txnLoads are transactions that follow one another, some at the same time, and some with time between. What
// Kafka does with them is compiled only under such a load.
func txnLoads(*brokers) []*record.Load {
	asked := []record.Asked{goal(record.TxnCost, 1.0/4), goal(record.Transactions), goal(record.TxnP50, 1),
		goal(record.TxnP99), goal(record.TxnCommits)}
	loads := []*record.Load{
		short("txn", "100 messages of 100 B each, one producer, one after the other", builds, asked...),
		short("txn-many", "the same, 8 producers at the same time", builds, asked...),
		short("txn-paced", "the same, one producer, 25 transactions/s", builds, asked...),
	}
	for _, l := range loads {
		l.Before = func(ctx context.Context, c *record.Experiment, v *record.Variant) error {
			if !v.JVM || c.Once("transactions "+v.Name) {
				return nil
			}
			return failure(c.Load(ctx, v, shortFile, "txn-many", "--warmup", "0s", "--duration", c.WarmJVM.String()))
		}
	}
	return loads
}

func validationLoads(*brokers) []*record.Load {
	most := func(figure string, ratio float64) record.Asked {
		return record.Asked{Figure: figure, Goals: map[string]float64{header: ratio, earlier: ratio}}
	}
	return []*record.Load{
		short("batch", batchTitle, looks, most(record.CPUPerMillion, 1.08)),
		short("large", largeTitle, looks, most(record.CPUPerGB, 1.03)),
		short("lz4", batchTitle+", lz4", looks, most(record.CPUPerMillion, 1.08)),
	}
}

// coldLoads show what a reader of old data does to writers. Ours has little memory, so that what is
// read is old for it.
func (b *brokers) coldLoads() []*record.Load {
	cold := func(name, what, reader string, lead time.Duration, asked ...record.Asked) *record.Load {
		l := short(name, "100 B × 64 at 2 000 requests/s beside a reader of "+what, both,
			append(asked, goal(record.P99), goal(record.OldCost))...)
		l.Command, l.Length = "bin/loadgen run bench/scenarios/"+shortFile+" --only paced,"+reader, 20*time.Second
		l.Measure = func(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant, _ int) (
			*record.Sample, error) {
			return beside(ctx, c, l, v, reader, lead)
		}
		return l
	}
	const old = " of old data"
	few := cold("cold", gigabytes(20)+old, "old", 0, most(record.Beside, 1.2), least(record.OldBytes, 0.3e9))
	few.Before = written("filled", gigabytes(20))
	wide := cold("cold-1000", gigabytes(10)+old+" in 1 000 partitions, with the limits of Kafka's consumer",
		"old-wide", 0, goal(record.Beside), goal(record.OldBytes))
	wide.Before = written("scattered", gigabytes(10), "--partitions", "1000")
	again := cold("again", "800MB"+old+", from its third pass on", "old-again", 7*time.Second,
		goal(record.Beside), goal(record.OldBytes))
	again.Before = written("again", "800MB")
	one := cold("cold-1", gigabytes(4)+old+" in one partition", "old-one", 0,
		goal(record.Beside), goal(record.OldBytes))
	one.Before = written("lone", gigabytes(4), "--partitions", "1")
	return []*record.Load{few, wide, again, one}
}

// gigabytes are written before, unless GB says how many.
func gigabytes(usual int) string {
	if n, err := strconv.Atoi(os.Getenv("GB")); err == nil && n > 0 {
		usual = n
	}
	return strconv.Itoa(usual) + "GB"
}

// beside puts a paced load on a broker, alone and then beside a consumer that reads what only the disk has. The
// consumer begins in the writer's warm-up and ends just before it. Alone it would be faster, and would leave ours with
// mapped pages that DropCache cannot take. Their warm-up together is longer by lead.
func beside(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant, old string,
	lead time.Duration) (*record.Sample, error) {
	load := func(name string, warmup time.Duration) (*record.Sample, error) {
		return c.Load(ctx, v, shortFile, name, "--warmup", warmup.String(), "--duration", c.For(l).String())
	}
	workspace.DropCache(ctx, c.Patience)
	alone, err := load("paced", 2*time.Second)
	if err != nil || alone.Failed != "" {
		return alone, err
	}
	workspace.DropCache(ctx, c.Patience)
	type outcome struct {
		s   *record.Sample
		err error
	}
	reader := make(chan outcome, 1)
	go func() {
		time.Sleep(time.Second)
		s, err := load(old, lead+900*time.Millisecond)
		reader <- outcome{s, err}
	}()
	s, err := load("paced", lead+2*time.Second)
	read := <-reader
	if err := failure(read.s, read.err); err != nil {
		return nil, err
	}
	if err != nil || s.Failed != "" {
		return s, err
	}
	got, writing := read.s.Run, alone.Run.Broker.CPUSeconds/alone.Run.Seconds*read.s.Run.Seconds
	s.Figures = map[string]float64{
		record.OldBytes: float64(got.ReceivedBytes) / got.Seconds,
		record.OldCost:  (got.Broker.CPUSeconds - writing) / float64(got.ReceivedBytes) * 1e9,
	}
	with, without := s.Run.Latencies[result.Response], alone.Run.Latencies[result.Response]
	p99, _ := with.At(0.99)
	// No reader halves a p99: then the run alone has met a stall, and the ratio would flatter.
	if a, known := without.At(0.99); known && p99 > a/2 {
		s.Figures[record.Beside] = p99 / a
	}
	m := *s.Run.Machine
	m.Foreign -= got.Generator.CPUSeconds
	s.Disturbed = alone.Disturbed
	s.Disturb(record.Disturbance(&m, s.Run.Seconds))
	return s, nil
}
