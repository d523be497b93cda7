package record

import (
	"fmt"
	"slices"
	"strings"

	"millrace/loadgen/view"
)

// pair are two variants that are compared.
type pair struct{ ours, theirs string }

// pairs of a load: each variant of ours against its rivals.
func pairs(variants []*Variant, l *Load) (out []pair) {
	for _, name := range l.Variants {
		ours := of(variants, name)
		if !ours.isOurs(variants) {
			continue
		}
		for _, theirs := range ours.rivals(variants, l) {
			out = append(out, pair{name, theirs.Name})
		}
	}
	return out
}

// rivals of a variant of ours in a load: never a page cache of ours against a flush of theirs.
func (s *Variant) rivals(variants []*Variant, l *Load) (out []*Variant) {
	for _, name := range l.Variants {
		theirs := of(variants, name)
		if !theirs.isOurs(variants) && (s.Durable || !theirs.Durable) {
			out = append(out, theirs)
		}
	}
	return out
}

func of(variants []*Variant, name string) *Variant {
	i := slices.IndexFunc(variants, func(s *Variant) bool { return s.Name == name })
	return variants[i]
}

// isOurs says whether a variant is a form of the first contestant.
func (s *Variant) isOurs(variants []*Variant) bool { return s.Of == variants[0].Of }

// Judge makes the campaign of what the store has.
func (c *Experiment) Judge() *view.Campaign {
	out := &view.Campaign{Format: view.CampaignFormat, Title: c.Title, Lead: c.lead()}
	for _, v := range c.variants {
		if !slices.ContainsFunc(out.Contestants, func(x view.Contestant) bool { return x.Name == v.Of }) {
			out.Contestants = append(out.Contestants, view.Contestant{Name: v.Of, Note: v.Note})
		}
	}
	for _, l := range c.loads {
		for _, name := range l.Variants {
			ours := c.Variant(name)
			if !ours.isOurs(c.variants) {
				continue
			}
			for _, a := range l.Figures {
				if row, ok := c.judge(l, ours, a); ok {
					out.Rows = append(out.Rows, row)
				}
			}
		}
	}
	slices.SortStableFunc(out.Rows, func(a, b view.Row) int { return group(a.Group) - group(b.Group) })
	for _, s := range c.Store.Samples {
		if s.Run != nil && s.Run.Started.After(out.Made) {
			out.Made = s.Run.Started
		}
	}
	return out
}

func group(name string) int {
	return slices.Index([]string{Throughput, Cost, Latency, Footprint}, name)
}

func viewRow(f *Figure) view.Row {
	return view.Row{Group: f.Group, Figure: f.Name, Unit: f.Unit, More: f.More}
}

// judge makes the row of one figure of a load on one variant of ours; false: nothing was measured.
func (c *Experiment) judge(l *Load, ours *Variant, a Asked) (view.Row, bool) {
	f := Find(a.Figure)
	row := viewRow(f)
	row.Load, row.Command = l.title(), l.Command
	if ours.Tag != "" && l.tagged(f) {
		row.Load += " · " + ours.Tag
	}
	v := view.NewValue(ours.Of, c.values(l, f, ours.Name))
	measured := v.Runs > 0
	row.Values = append(row.Values, v)
	remarks := []string{}
	if l.Remark != "" {
		remarks = append(remarks, l.Remark)
	}
	word := map[bool]string{true: "met", false: "MISSED"}
	if a.Most > 0 && measured {
		remarks = append(remarks, fmt.Sprintf("asked ≤ %s: %s", row.Show(a.Most), word[v.Median <= a.Most]))
	}
	if a.Least > 0 && measured {
		remarks = append(remarks, fmt.Sprintf("asked ≥ %s: %s", row.Show(a.Least), word[v.Median >= a.Least]))
	}
	if c.keeps(l) {
		remarks = append(remarks, "every run was disturbed")
	}
	late := c.countRuns(l, ours.Name, func(s *Sample) bool { return c.void(f, s) })
	for _, theirs := range ours.rivals(c.variants, l) {
		value := view.NewValue(theirs.Of, c.values(l, f, theirs.Name))
		row.Values = append(row.Values, value)
		r, voided := c.ratio(l, f, ours.Name, theirs)
		if r.Goal = a.Goals[theirs.Of]; r.Goal > 0 && a.Scale != nil {
			r.Goal = a.Scale(r.Goal, value.Median)
		}
		row.Ratios = append(row.Ratios, r)
		late = max(late, voided)
	}
	for _, s := range c.variants {
		if n := c.countRuns(l, s.Name, (*Sample).Behind); n > 0 {
			remarks = append(remarks, fmt.Sprintf("%s did not keep up in %d", s.Name, n))
		}
	}
	if late > 0 {
		remarks = append(remarks, fmt.Sprintf("generator late in %d", late))
	}
	if share := c.share(l, ours.Name); share > 0 && (f.Name == CPUPerGB || f.Name == CPUPerMillion) {
		remarks = append(remarks, fmt.Sprintf("%.0f %% of the host's limit", share*100))
	}
	row.Remark = strings.Join(remarks, "; ")
	return row, measured || late > 0
}

// title is a load's with its number, if it has one.
func (l *Load) title() string {
	if l.Row == 0 {
		return l.Title
	}
	return fmt.Sprintf("%d · %s", l.Row, l.Title)
}

// tagged says whether durability matters to a figure of the load.
func (l *Load) tagged(f *Figure) bool { return f.Name != IdleCPU && l.Row != 9 && l.Row != 14 }

// keeps says whether disturbed pairs count: also where a load has no other ones, in what is no record.
func (c *Experiment) keeps(l *Load) bool {
	if c.Keep || !c.Short && c.Set != Quick {
		return c.Keep
	}
	all := pairs(c.variants, l)
	if len(all) == 0 {
		counts := func(s *Sample) bool { return s.Load == l.Name && s.counts() }
		return !slices.ContainsFunc(c.Store.Samples, counts)
	}
	return !slices.ContainsFunc(all, func(p pair) bool { return c.count(l, p) > 0 })
}

// void says that a figure of a run is the generator's own. It does not count where disturbed ones do (C4).
func (c *Experiment) void(f *Figure, s *Sample) bool { return f.Latency && s.Void() != "" && !c.Keep }

// values of a figure in the runs that count.
func (c *Experiment) values(l *Load, f *Figure, variant string) (out []float64) {
	for round := range c.Rounds + c.MaxRepeats {
		s := c.Store.Find(l.Name, variant, round)
		if s == nil || s.Failed != "" || s.Disturbed != "" && !c.keeps(l) || c.void(f, s) {
			continue
		}
		if v := f.Of(s); v > 0 {
			out = append(out, v)
		}
	}
	return out
}

// ratio judges the pairs of two variants (C4); late is how many were left out for the generator.
func (c *Experiment) ratio(l *Load, f *Figure, ours string, theirs *Variant) (r view.Ratio, late int) {
	var a, b []float64
	disturbed, overrun, keep := 0, 0, c.keeps(l)
	for round := range c.Rounds + c.MaxRepeats {
		x, y := c.Store.Find(l.Name, ours, round), c.Store.Find(l.Name, theirs.Name, round)
		switch {
		case x == nil || y == nil || x.Failed != "" || y.Failed != "":
			continue
		case x.Disturbed+y.Disturbed != "" && !keep:
			disturbed++
			continue
		case c.void(f, x) || c.void(f, y):
			late++
			continue
		}
		a, b = append(a, f.Of(x)), append(b, f.Of(y))
		if y.Behind() {
			overrun++
		}
	}
	r = view.NewRatio(theirs.Of, a, b)
	if len(r.Pairs) == 1 && !c.Keep && !c.Short { // one pair has no interval (C5)
		r = view.Ratio{Against: theirs.Of}
	}
	r.Disturbed, r.Overrun = disturbed, f.Latency && 2*overrun > len(a)
	return r, late
}

// countRuns is for how many runs of a load on a variant something holds.
func (c *Experiment) countRuns(l *Load, variant string, holds func(*Sample) bool) (n int) {
	for _, s := range c.Store.Samples {
		if s.Load == l.Name && s.Variant == variant && holds(s) {
			n++
		}
	}
	return n
}

// share of the host's limit that ours has reached, the median.
func (c *Experiment) share(l *Load, variant string) float64 {
	var all []float64
	for round := range c.Rounds + c.MaxRepeats {
		if s := c.Store.Find(l.Name, variant, round); s != nil && s.Run != nil && s.Run.Limit != nil {
			all = append(all, s.Run.Limit.Fraction)
		}
	}
	return view.NewValue(variant, all).Median
}

// lead is what every figure depends on.
func (c *Experiment) lead() string {
	text := c.Lead
	for _, s := range c.Store.Samples {
		if s.Run != nil && s.Run.Host.Cores > 0 {
			h := s.Run.Host
			text = fmt.Sprintf("%d virtual processors (%s), %.0f GiB, Linux %s", h.Cores, h.CPU,
				float64(h.Memory)/(1<<30), h.Kernel)
			if h.Disk != nil {
				text += ", " + h.Disk.Filesystem
			}
			text += "; " + c.Lead
			break
		}
	}
	if c.Limits != nil && c.Limits.Steal > 0 {
		text += fmt.Sprintf(" While the limits were measured the hypervisor took %.2f cores.", c.Limits.Steal)
	}
	text += fmt.Sprintf(" Up to %d pairs of %v each, by the set “%s”%s.", c.Rounds, c.Length, c.Set, c.idling())
	if c.stopped != "" {
		text += " There are fewer pairs than planned: " + c.stopped + "."
	}
	if c.Keep {
		text += " DISTURBED PAIRS COUNT HERE: THIS IS NO RECORD."
	}
	return text
}
