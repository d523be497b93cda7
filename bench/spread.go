package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"millrace/bench/procctl"
	"millrace/bench/record"
)

// Batches over 8 partitions and over 10 000 go to a broker each, in turns: a shared disk changes its speed by half
// within a minute. They are not interleaved, for checkpoints would be written in the other's time.

// spreadTurn is measured of each turn, after a second in which checkpoints get going again.
const spreadTurn = 2 * time.Second

// spreadLoad has brokers with a setting, "" for none. warm is as much as makes the files of 10 000 partitions and lets
// the journal grow. At last that broker is killed: what a longer journal gains, it costs in memory and in this start.
func (b *brokers) spreadLoad(name, setting, warm string, resident record.Asked) *record.Load {
	title := "100 B × 64 per batch, 4 × 32 in flight, over " + manyTitle
	var args []string
	if setting != "" {
		title, args = title+", "+setting, []string{"--set", setting}
	}
	measure := func(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant, round int) (
		*record.Sample, error) {
		var sides [2]spreadSide
		for i, x := range []struct{ partitions, warm string }{{"8", "1GB"}, {"10000", warm}} {
			n := b.node(v, fmt.Sprintf("%s-%s-%d", name, x.partitions, round), args...)
			defer discard(n)
			if _, err := n.Start(ctx, procctl.Answers); err != nil {
				return nil, err
			}
			sides[i] = spreadSide{c, n, x.partitions}
			if _, err := sides[i].run(ctx, "--max-bytes", x.warm, "--duration", "5m"); err != nil {
				return nil, err
			}
		}
		s, err := spreadTurns(ctx, sides, max(int(c.For(l)/spreadTurn), 1))
		if err != nil {
			return nil, err
		}
		sides[1].n.Kill()
		return s, timedStart(ctx, sides[1].n, procctl.Serves("spread", 0), s, record.StartKilled)
	}
	l := alone(0, name, title, "bin/loadgen run bench/scenarios/"+shortFile+" --only spread --partitions 10000",
		[]string{durable, before}, measure, goal(record.Bytes), least(record.SpreadShare, 0.8), goal(record.P99),
		resident, goal(record.StartKilled))
	l.Length = 25 * time.Second // some ten times what the journals hold
	return l
}

// filledLoad has partitions that fill at the same time: first at full speed, which lets journal and memory grow, then
// at a rate that leaves the disk most of its time. The answers of that part should not depend on how many they are.
func (b *brokers) filledLoad(partitions string) *record.Load {
	paced := []string{"--partitions", partitions, "--rate", "450000"}
	measure := func(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant, round int) (
		*record.Sample, error) {
		p, err := b.begin(ctx, c, v, fmt.Sprintf("%s-%d", l.Name, round))
		defer discard(p.n)
		if err != nil {
			return nil, err
		}
		full, err := p.run(ctx, "spread", "--partitions", partitions, "--max-bytes", "2GB", "--duration", "5m")
		if err != nil {
			return nil, err
		}
		s, err := c.LoadAt(ctx, p.n, shortFile, "spread", append(paced, "--duration", c.For(l).String())...)
		if err == nil {
			s.Figures = map[string]float64{record.Resident: record.Find(record.Resident).Of(full)}
		}
		return s, err
	}
	l := alone(0, "filled-"+partitions, "100 B × 64 per batch, 450 000 a second, over "+partitions+" partitions",
		"bin/loadgen run bench/scenarios/"+shortFile+" --only spread "+strings.Join(paced, " "), both, measure,
		goal(record.P99), goal(record.CPUPerMillion), most(record.Resident, 512<<20))
	l.Length = 12 * time.Second // three checkpoints
	return l
}

// spreadSide is one of the two brokers.
type spreadSide struct {
	c          *record.Experiment
	n          *procctl.Node
	partitions string
}

func (x spreadSide) run(ctx context.Context, args ...string) (*record.Sample, error) {
	s, err := x.c.LoadAt(ctx, x.n, shortFile, "spread", append([]string{"--partitions", x.partitions}, args...)...)
	return s, failure(s, err)
}

// spreadTurns is the turn of the second side whose share of the first one's rate is the median, or the lower of the two
// in the middle. It has the most memory that any turn saw, and is disturbed if any was.
func spreadTurns(ctx context.Context, sides [2]spreadSide, turns int) (*record.Sample, error) {
	var all []*record.Sample
	resident, disturbed := 0.0, ""
	for turn := range turns {
		var over [2]*record.Sample
		for _, i := range []int{turn % 2, 1 - turn%2} {
			s, err := sides[i].run(ctx, "--warmup", "1s", "--duration", spreadTurn.String())
			if err != nil {
				return nil, err
			}
			over[i], disturbed = s, cmp.Or(disturbed, s.Disturbed)
		}
		over[1].Figures = map[string]float64{record.SpreadShare: rateShare(over[1], over[0])}
		all, resident = append(all, over[1]), max(resident, record.Find(record.Resident).Of(over[1]))
	}
	slices.SortFunc(all, func(a, b *record.Sample) int {
		return cmp.Compare(a.Figures[record.SpreadShare], b.Figures[record.SpreadShare])
	})
	s := all[(len(all)-1)/2]
	s.Figures[record.Resident], s.Disturbed = resident, disturbed
	return s, nil
}
