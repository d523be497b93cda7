package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"millrace/bench/procctl"
	"millrace/bench/record"
	"millrace/bench/workspace"
)

// memoryLoads put the same load on a broker that has just been started and on one that uses its memory
// again: what is used for the first time costs the kernel's time, and a short run shows little else.
func (b *brokers) memoryLoads() []*record.Load {
	amount, between := gigabytes(10), steadyAfter()
	contestants := []string{durable, before, kafkaPlain}
	scenario := "bin/loadgen run bench/scenarios/" + shortFile + " --only "
	return []*record.Load{
		alone(0, "write", largeTitle+", "+amount+", then again with "+between+" in between", scenario+"memory",
			contestants, b.writeTwice, goal(record.FreshCost), goal(record.SteadyCost), most(record.FreshShare, 1.2),
			most(record.FreshResident, 512<<20), goal(record.SteadyResident), goal(record.FreshMemory),
			goal(record.SteadyMemory)),
		alone(0, "read", "these "+amount+" from the start, four consumers, three times", scenario+"memory,pass",
			contestants, b.readThrice, goal(record.Pass1Cost, 1.3), goal(record.Pass2Cost, 1.05),
			goal(record.Pass3Cost, 1.05), goal(record.Pass1Bytes), goal(record.Pass2Bytes, 1),
			goal(record.Pass3Bytes, 1)),
	}
}

// steadyAfter is how much is written before memory is taken for steady: with what was measured first
// it should be more than a broker keeps.
func steadyAfter() string {
	if n, err := strconv.Atoi(os.Getenv("STEADY")); err == nil && n > 0 {
		return strconv.Itoa(n) + "GB"
	}
	return "10GB"
}

// phases are loads on one broker, one after the other, that make one sample.
type phases struct {
	c *record.Experiment
	n *procctl.Node
	s *record.Sample
}

// begin starts a new broker. A JVM is warmed by the same messages in small and large requests, and read back,
// at rates that leave the disk alone. They are deleted: its own memory is no longer fresh then, but the page
// cache is.
func (b *brokers) begin(ctx context.Context, c *record.Experiment, v *record.Variant, dir string) (*phases, error) {
	n := b.node(v, dir)
	p := &phases{c, n, &record.Sample{Figures: map[string]float64{}}}
	_, err := n.Start(ctx, procctl.Answers)
	if err != nil || !v.JVM {
		return p, err
	}
	third := max(c.WarmJVM/3, time.Second).String()
	for _, load := range [][]string{{"memory", "--batch", "16", "--rate", "100000"}, {"memory", "--rate", "200000"},
		{"pass", "--again"}} {
		args := append(load[1:], "--topic", "warm", "--duration", third)
		if err := failure(c.LoadAt(ctx, n, shortFile, load[0], args...)); err != nil {
			return p, err
		}
	}
	return p, n.DeleteTopic(ctx, "warm")
}

// afresh measures each round on a new broker, which is discarded afterwards.
func (b *brokers) afresh(name string, measure func(context.Context, *phases, *record.Load) (*record.Sample, error),
) func(context.Context, *record.Experiment, *record.Load, *record.Variant, int) (*record.Sample, error) {
	return func(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant, round int) (
		*record.Sample, error) {
		p, err := b.begin(ctx, c, v, fmt.Sprintf("%s-%d", name, round))
		defer discard(p.n)
		if err != nil {
			return nil, err
		}
		return measure(ctx, p, l)
	}
}

// run puts a load on it when the disks are at rest.
func (p *phases) run(ctx context.Context, only string, args ...string) (*record.Sample, error) {
	workspace.Rest(ctx, p.c.Settle, p.c.Patience)
	x, err := p.c.LoadAt(ctx, p.n, shortFile, only, args...)
	if err := failure(x, err); err != nil {
		return nil, err
	}
	p.s.Disturb(x.Disturbed)
	p.s.Reports += x.Reports
	return x, nil
}

// figures notes figures of a load by the names that they have here.
func (p *phases) figures(x *record.Sample, names map[string]string) {
	for of, name := range names {
		if v := record.Find(of).Of(x); v > 0 {
			p.s.Figures[name] = v
		}
	}
}

func (b *brokers) writeTwice(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant,
	round int) (*record.Sample, error) {
	p, err := b.begin(ctx, c, v, fmt.Sprintf("write-%d", round))
	defer discard(p.n)
	if err != nil {
		return nil, err
	}
	first, err := p.run(ctx, "memory", "--max-bytes", gigabytes(10))
	if err != nil {
		return nil, err
	}
	p.figures(first, map[string]string{record.CPUPerGB: record.FreshCost, record.Resident: record.FreshResident,
		record.MemoryPerGB: record.FreshMemory})
	if _, err := p.run(ctx, "memory", "--max-bytes", steadyAfter()); err != nil {
		return nil, err
	}
	p.s.Disturbed = first.Disturbed // who disturbed what was not measured did no harm
	again, err := p.run(ctx, "memory", "--max-bytes", gigabytes(10))
	if err != nil {
		return nil, err
	}
	p.figures(again, map[string]string{record.CPUPerGB: record.SteadyCost, record.Resident: record.SteadyResident,
		record.MemoryPerGB: record.SteadyMemory})
	p.s.Figures[record.FreshShare] = p.s.Figures[record.FreshCost] / p.s.Figures[record.SteadyCost]
	p.s.Command = l.Command
	return p.s, nil
}

func (b *brokers) readThrice(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant,
	round int) (*record.Sample, error) {
	p, err := b.begin(ctx, c, v, fmt.Sprintf("read-%d", round))
	defer discard(p.n)
	if err != nil {
		return nil, err
	}
	if _, err := p.run(ctx, "memory", "--max-bytes", gigabytes(10)); err != nil {
		return nil, err
	}
	return p.passes(ctx, l, "pass")
}

// backlog: what lies in two topics of so many partitions each is read three times, from the disk at first.
func (b *brokers) backlog(name, title, each string, args ...string) *record.Load {
	measure := b.afresh(name, func(ctx context.Context, p *phases, l *record.Load) (*record.Sample, error) {
		if _, err := p.run(ctx, "scatter", "--partitions", each); err != nil {
			return nil, err
		}
		workspace.DropCache(ctx, p.c.Patience)
		return p.passes(ctx, l, "gather", args...)
	})
	return alone(0, name, "1 GB in "+title+" from the start, three times",
		"bin/loadgen run bench/scenarios/"+shortFile+" --only scatter,gather", both, measure, passGoals()...)
}

func passGoals() []record.Asked {
	return []record.Asked{goal(record.Pass1Cost), goal(record.Pass2Cost), goal(record.Pass3Cost),
		goal(record.Pass1Bytes), goal(record.Pass2Bytes), goal(record.Pass3Bytes)}
}

// deepBacklog is read from the disk by consumers that go round their partitions: each answer needs other indexes.
func (b *brokers) deepBacklog(partitions string) *record.Load {
	name, amount := "deep-"+partitions, gigabytes(20)
	measure := b.afresh(name, func(ctx context.Context, p *phases, _ *record.Load) (*record.Sample, error) {
		if _, err := p.run(ctx, "pile", "--partitions", partitions, "--max-bytes", amount); err != nil {
			return nil, err
		}
		workspace.DropCache(ctx, p.c.Patience)
		return p.run(ctx, "catch-up")
	})
	return alone(0, name, amount+" in "+partitions+" partitions from the start, four consumers",
		"bin/loadgen run bench/scenarios/"+shortFile+" --only pile,catch-up", both, measure,
		goal(record.CPUPerGB, 1.3), goal(record.Bytes))
}

// shareBacklog is read from the disk by a share group, and then by two more.
func (b *brokers) shareBacklog(name, amount, size, batch string) *record.Load {
	measure := b.afresh(name, func(ctx context.Context, p *phases, l *record.Load) (*record.Sample, error) {
		if _, err := p.run(ctx, "enqueue", "--max-bytes", amount, "--size", size, "--batch", batch); err != nil {
			return nil, err
		}
		workspace.DropCache(ctx, p.c.Patience)
		return p.passes(ctx, l, "dequeue")
	})
	return alone(0, name, amount+" in messages of "+size+", three share groups of 8 one after the other",
		"bin/loadgen run bench/scenarios/"+shortFile+" --only enqueue,dequeue", both, measure, passGoals()...)
}

// smallBatches is old data as producers leave it that do not linger, read again once it is in the page cache.
func (b *brokers) smallBatches() *record.Load {
	measure := b.afresh("small", func(ctx context.Context, p *phases, _ *record.Load) (*record.Sample, error) {
		for _, load := range []string{"trickle", "reread"} {
			if _, err := p.run(ctx, load); err != nil {
				return nil, err
			}
		}
		return p.run(ctx, "reread")
	})
	return alone(0, "small-batches", "400 MB in batches of one record, again and again, four consumers",
		"bin/loadgen run bench/scenarios/"+shortFile+" --only trickle,reread", both, measure,
		goal(record.CPUPerGB, 1.05), goal(record.Bytes, 1))
}

// followed is a load with consumers at the end. Its second run counts: the first makes files, and warms a JVM.
func (b *brokers) followed(name, title string) *record.Load {
	measure := b.afresh(name, func(ctx context.Context, p *phases, _ *record.Load) (*record.Sample, error) {
		if _, err := p.run(ctx, name); err != nil {
			return nil, err
		}
		return p.run(ctx, name)
	})
	return alone(0, name, title, "bin/loadgen run bench/scenarios/"+shortFile+" --only "+name, both, measure,
		goal(record.Cores), goal(record.EndToEnd50), goal(record.EndToEnd99))
}

// mixed: consumers of one partition each beside one of thousands, after both have run alone.
func (b *brokers) mixed() *record.Load {
	const narrow, wide = "narrow", "sparse-full"
	measure := b.afresh("mixed", func(ctx context.Context, p *phases, _ *record.Load) (*record.Sample, error) {
		for _, name := range []string{narrow, wide} {
			if _, err := p.run(ctx, name); err != nil {
				return nil, err
			}
		}
		beside := make(chan error, 1)
		go func() { beside <- failure(p.c.LoadAt(ctx, p.n, shortFile, wide)) }()
		s, err := p.c.LoadAt(ctx, p.n, shortFile, narrow)
		return s, errors.Join(failure(s, err), <-beside)
	})
	return alone(0, "mixed", "1 000 consumers of one partition each, beside one of 3 000",
		"bin/loadgen run bench/scenarios/"+shortFile+" --only "+narrow+","+wide, both, measure,
		goal(record.Resident), goal(record.Cores), goal(record.EndToEnd99))
}

// passes make the sample of a load that reads, three times.
func (p *phases) passes(ctx context.Context, l *record.Load, only string, args ...string) (*record.Sample, error) {
	p.s.Disturbed = ""
	for _, pass := range []struct{ cost, bytes string }{{record.Pass1Cost, record.Pass1Bytes},
		{record.Pass2Cost, record.Pass2Bytes}, {record.Pass3Cost, record.Pass3Bytes}} {
		x, err := p.run(ctx, only, args...)
		if err != nil {
			return nil, err
		}
		p.figures(x, map[string]string{record.CPUPerGB: pass.cost, record.Bytes: pass.bytes})
	}
	p.s.Command = l.Command
	return p.s, nil
}
