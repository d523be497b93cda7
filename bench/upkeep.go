package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"millrace/bench/procctl"
	"millrace/bench/record"
	"millrace/bench/workspace"
	"millrace/loadgen/result"
)

const (
	upkeepTopic = "upkeep"
	// upkeepFor is how long producers are watched, upkeepAfter when in that time the broker is told what to do.
	upkeepFor, upkeepAfter = "8s", 2 * time.Second
)

func (b *brokers) upkeepLoad() *record.Load {
	return alone(0, "upkeep", "producers beside what a broker does to all of "+manyTitle+" at once",
		"bin/loadgen run bench/scenarios/"+shortFile+" --only spread,paced", []string{durable, before}, b.upkeep,
		goal(record.AfterStart), goal(record.BesideRoll), goal(record.BesideRetention), goal(record.BesideDeletion))
}

// upkeep: the partitions have their files. The broker is started anew, and they roll, at full speed; then they lose all
// segments, and are deleted, beside a paced load on another topic.
func (b *brokers) upkeep(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant, round int) (
	*record.Sample, error) {
	p, err := b.begin(ctx, c, v, fmt.Sprintf("upkeep-%d", round))
	defer discard(p.n)
	if err != nil {
		return nil, err
	}
	spread := []string{"spread", "--topic", upkeepTopic, "--partitions", "10000", "--warmup", "0s"}
	if _, err := p.run(ctx, spread[0], append(spread[1:], "--max-bytes", "1GB", "--duration", "5m")...); err != nil {
		return nil, err
	}
	if _, err := p.n.Stop(); err != nil {
		return nil, err
	}
	if _, err := p.n.Start(ctx, procctl.Serves(upkeepTopic, 0)); err != nil {
		return nil, err
	}
	set := func(name, value string) func() error {
		return func() error { return p.n.SetTopicConfig(ctx, upkeepTopic, name, value) }
	}
	longest := func(x *record.Sample) float64 { return x.Run.Latencies[result.Response].Max }
	p99 := record.Find(record.P99).Of
	for _, step := range []struct {
		figure string
		of     func(*record.Sample) float64
		load   []string
		do     func() error
	}{
		{record.AfterStart, longest, spread, func() error { return nil }},
		{record.BesideRoll, longest, spread, set("segment.ms", "10000")},
		{record.BesideRetention, p99, []string{"paced"}, set("retention.ms", "1000")},
		{record.BesideDeletion, p99, []string{"paced"}, func() error { return p.n.DeleteTopic(ctx, upkeepTopic) }},
	} {
		x, err := p.during(ctx, step.load, step.do)
		if err != nil {
			return nil, err
		}
		p.s.Figures[step.figure] = step.of(x)
	}
	p.s.Command = l.Command
	return p.s, nil
}

// during runs a load, its name and arguments, and does something when that is under way.
func (p *phases) during(ctx context.Context, load []string, do func() error) (*record.Sample, error) {
	workspace.Rest(ctx, p.c.Settle, p.c.Patience)
	done := make(chan error, 1)
	time.AfterFunc(upkeepAfter, func() { done <- do() })
	x, err := p.c.LoadAt(ctx, p.n, shortFile, load[0], append([]string{"--duration", upkeepFor}, load[1:]...)...)
	if err := errors.Join(failure(x, err), <-done); err != nil {
		return nil, err
	}
	p.s.Disturb(x.Disturbed)
	return x, nil
}
