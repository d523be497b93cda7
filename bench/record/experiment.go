package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"millrace/bench/procctl"
	"millrace/bench/workspace"
	"millrace/loadgen/limits"
)

// Experiment is a plan on its way.
type Experiment struct {
	*Plan
	Store    *Store
	Limits   *limits.Limits
	loads    []*Load
	variants []*Variant

	began   time.Time
	up      map[string]bool // variants that run
	before  map[string]bool // what was done once in this start
	spent   time.Duration   // on runs
	runs    int
	stopped string        // why there are fewer pairs than planned
	turn    chan struct{} // full while one of interleaved generators runs; nil: there are none
}

// NewExperiment opens the store of p's runs by the programs as they are. Loads are left with those of
// their variants that there are.
func NewExperiment(ctx context.Context, p *Plan, variants []*Variant, loads []*Load) (*Experiment, error) {
	if err := p.publishable(); err != nil {
		return nil, err
	}
	programs := []string{}
	for _, name := range []string{"millrace", "loadgen"} {
		id, err := Program(ctx, p.Repo, name)
		if err != nil {
			return nil, err
		}
		programs = append(programs, id)
	}
	store, err := OpenStore(p.Cache+"/record/"+p.id(), p.comparable(programs), p.Fresh)
	if err != nil {
		return nil, err
	}
	c := &Experiment{Plan: p, Store: store, began: time.Now(), up: map[string]bool{}, before: map[string]bool{}}
	used := map[string]bool{}
	for _, l := range loads {
		l.Variants = slices.DeleteFunc(slices.Clone(l.Variants), func(name string) bool {
			return !slices.ContainsFunc(variants, func(v *Variant) bool { return v.Name == name })
		})
		if c.takes(l, loads) && len(l.Variants) > 0 {
			c.loads = append(c.loads, l)
			for _, name := range l.Variants {
				used[name] = true
			}
		}
	}
	if len(c.loads) == 0 {
		return nil, errors.New("record: there is no such load")
	}
	c.variants = slices.DeleteFunc(slices.Clone(variants), func(v *Variant) bool { return !used[v.Name] })
	return c, nil
}

// Say prints what is going on.
func (c *Experiment) Say(format string, args ...any) { fmt.Fprintf(c.Out, format, args...) }

// Variant finds one by its name.
func (c *Experiment) Variant(name string) *Variant {
	i := slices.IndexFunc(c.variants, func(s *Variant) bool { return s.Name == name })
	if i < 0 {
		return nil
	}
	return c.variants[i]
}

// Once says whether something was done before in this start, and notes that it is now.
func (c *Experiment) Once(what string) bool {
	was := c.before[what]
	c.before[what] = true
	return was
}

// Run measures what the plan still lacks. What was measured is in the store also when it ends with
// an error, or early.
func (c *Experiment) Run(ctx context.Context) error {
	standing, alone := c.lacking(false), c.lacking(true)
	if len(standing)+len(alone) == 0 {
		c.Say("everything has been measured; FRESH=1 begins anew\n")
		return nil
	}
	c.estimate(append(slices.Clone(standing), alone...))
	if err := c.hostLimits(ctx); err != nil {
		return err
	}
	err := c.standing(ctx, standing)
	if stopErr := c.stopAll(); err == nil {
		err = stopErr
	}
	if err == nil {
		err = c.rounds(ctx, alone)
	}
	if errors.Is(err, errBudget) {
		c.stopped = fmt.Sprintf("the %v that it might take were over", c.Budget)
		c.Say("\n%s; the same command again goes on from here\n", c.stopped)
		return nil
	}
	if ctx.Err() != nil && !c.Short {
		return errors.New("record: interrupted; the same command again goes on behind the last whole round")
	}
	return err
}

func (c *Experiment) standing(ctx context.Context, loads []*Load) error {
	if len(loads) == 0 {
		return nil
	}
	for _, v := range c.variants {
		if !slices.ContainsFunc(loads, func(l *Load) bool { return slices.Contains(l.Variants, v.Name) }) {
			continue
		}
		c.Say("starting %s\n", v.Name)
		c.up[v.Name] = true
		if _, err := v.Start(ctx, procctl.Answers); err != nil {
			return err
		}
	}
	for _, v := range c.variants {
		if !c.up[v.Name] {
			continue
		}
		if v.JVM {
			c.Say("warming %s for %v\n", v.Name, c.WarmJVM)
		}
		if err := c.Warm(ctx, c, v); err != nil {
			return err
		}
	}
	return c.rounds(ctx, loads)
}

func (c *Experiment) stopAll() (err error) {
	for _, s := range c.variants {
		if c.up[s.Name] {
			_, stopErr := s.Stop()
			err = errors.Join(err, stopErr)
			delete(c.up, s.Name)
		}
	}
	return err
}

// rounds is C3: all loads once, then again; behind them what did not count.
func (c *Experiment) rounds(ctx context.Context, loads []*Load) error {
	for round := range c.Rounds + c.MaxRepeats {
		for _, l := range loads {
			if round < c.Rounds {
				if round < c.roundsOf(l) && !c.whole(l, round) {
					if err := c.round(ctx, l, round, l.Variants); err != nil {
						return err
					}
				}
				continue
			}
			// Ours is the first variant, and half of every pair.
			if lack := c.shortOf(l); len(lack) > 0 && c.Store.Find(l.Name, l.Variants[0], round) == nil {
				if err := c.round(ctx, l, round, lack); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *Experiment) roundsOf(l *Load) int {
	if l.MaxRounds > 0 {
		return min(l.MaxRounds, c.Rounds)
	}
	return c.Rounds
}

// whole says whether all variants have had their turn in a round.
func (c *Experiment) whole(l *Load, round int) bool {
	for _, name := range l.Variants {
		if c.Store.Find(l.Name, name, round) == nil {
			return false
		}
	}
	return true
}

// lacking are the loads of the plan for which something is left to do, even if only repeats.
func (c *Experiment) lacking(alone bool) (out []*Load) {
	for _, l := range c.loads {
		if l.Alone != alone {
			continue
		}
		missing := false
		for round := range c.roundsOf(l) {
			missing = missing || !c.whole(l, round)
		}
		repeated := c.Store.Find(l.Name, l.Variants[0], c.Rounds+c.MaxRepeats-1) != nil
		if missing || len(c.shortOf(l)) > 0 && !repeated {
			out = append(out, l)
		}
	}
	return out
}

// shortOf are the variants that a load's repeat needs: of pairs of which too few count (C4).
func (c *Experiment) shortOf(l *Load) []string {
	if len(l.Variants) < 2 || c.Keep {
		return nil
	}
	need := map[string]bool{}
	for _, p := range pairs(c.variants, l) {
		if c.count(l, p) < c.roundsOf(l) {
			need[p.ours], need[p.theirs] = true, true
		}
	}
	if len(need) == 0 {
		return nil
	}
	need[l.Variants[0]] = true
	return slices.DeleteFunc(slices.Clone(l.Variants), func(name string) bool { return !need[name] })
}

func (c *Experiment) count(l *Load, p pair) (n int) {
	for round := range c.Rounds + c.MaxRepeats {
		ours, theirs := c.Store.Find(l.Name, p.ours, round), c.Store.Find(l.Name, p.theirs, round)
		if ours != nil && theirs != nil && ours.counts() && theirs.counts() {
			n++
		}
	}
	return n
}

var errBudget = errors.New("record: no time is left")

// round gives each variant its turn, every second time in reverse order (ABBA).
func (c *Experiment) round(ctx context.Context, l *Load, round int, variants []string) error {
	if c.Budget > 0 {
		need := time.Duration(len(variants)) * c.each(l)
		if time.Since(c.began)+need > c.Budget {
			return errBudget
		}
	}
	c.Say("\n%s, round %d\n", l.title(), round+1)
	order := slices.Clone(variants)
	if round%2 == 1 {
		slices.Reverse(order)
	}
	run, begin := c.inSequence, time.Now()
	if l.Interleaved {
		run = c.interleaved
	}
	samples, err := run(ctx, l, round, order)
	if err != nil {
		return err
	}
	c.spent, c.runs = c.spent+time.Since(begin), c.runs+len(samples)
	for _, s := range samples { // a round that was cut short leaves nothing (C1)
		s.Awake = c.awake != nil
		if err := c.Store.Keep(s); err != nil {
			return err
		}
	}
	return nil
}

func (c *Experiment) inSequence(ctx context.Context, l *Load, round int, order []string) (all []*Sample, _ error) {
	for _, name := range order {
		if err := c.prepare(ctx, l, name); err != nil {
			return nil, err
		}
		s, err := c.measure(ctx, l, round, name)
		if err != nil {
			return nil, err
		}
		c.row(l, s)
		all = append(all, s)
		if c.Patience > 0 {
			workspace.Rest(ctx, c.Settle, c.Patience)
		}
	}
	return all, nil
}

func (c *Experiment) prepare(ctx context.Context, l *Load, variant string) error {
	if l.Before == nil || c.Once(l.Name+" "+variant) {
		return nil
	}
	return l.Before(ctx, c, c.Variant(variant))
}

func (c *Experiment) measure(ctx context.Context, l *Load, round int, variant string) (*Sample, error) {
	s, err := l.Measure(ctx, c, l, c.Variant(variant), round)
	if err = cmp.Or(err, ctx.Err()); err != nil { // what a signal cut short is no figure
		return nil, err
	}
	s.Load, s.Variant, s.Round = l.Name, variant, round
	return s, nil
}

// each is what a run of a load takes, by experience when there is some.
func (c *Experiment) each(l *Load) time.Duration {
	planned := c.For(l) + c.Warmup + c.Settle + 3*time.Second
	if c.runs == 0 || l.Alone {
		return planned
	}
	return max(planned, c.spent/time.Duration(c.runs))
}

func (c *Experiment) estimate(loads []*Load) {
	total := time.Duration(0)
	runs := 0
	for _, l := range loads {
		for round := range c.roundsOf(l) {
			if !c.whole(l, round) {
				runs += len(l.Variants)
				total += time.Duration(len(l.Variants)) * c.each(l)
			}
		}
	}
	for _, s := range c.variants {
		if s.JVM {
			total += c.WarmJVM + 10*time.Second
		}
	}
	c.Say("%s: %d loads, %d runs, about %v", c.id(), len(loads), runs, total.Round(time.Minute))
	if c.Budget > 0 {
		c.Say("; it ends after %v at the latest", c.Budget)
	}
	c.Say("\n")
}

// hostLimits measures the host's limits once for all runs of a store.
func (c *Experiment) hostLimits(ctx context.Context) error {
	if c.Short {
		return nil
	}
	path := c.Store.File("limits", "json")
	l, err := limits.ReadFile(path)
	if err != nil {
		c.Say("measuring the host's limits\n")
		if l, err = limits.Measure(ctx, limits.Quick(c.Work)); err != nil {
			return err
		}
		if err := l.WriteFile(path); err != nil {
			return err
		}
	}
	c.Limits = l
	return nil
}

// row prints one run.
func (c *Experiment) row(l *Load, s *Sample) {
	c.Say("  %-16s", s.Variant)
	if s.Failed != "" {
		c.Say(" FAILED: %s\n", s.Failed)
		return
	}
	for _, a := range l.Figures {
		if f := Find(a.Figure); f != nil {
			v := viewRow(f)
			c.Say("  %s %s", a.Figure, v.Show(f.Of(s)))
		}
	}
	switch {
	case s.Disturbed != "":
		c.Say("  ! %s", s.Disturbed)
	case s.Void() != "":
		c.Say("  ! %s", s.Void())
	}
	if s.Reports > 0 {
		c.Say("  (free page reports: %d)", s.Reports)
	}
	c.Say("\n")
}
