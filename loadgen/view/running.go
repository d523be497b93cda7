package view

import (
	"cmp"
	_ "embed"
	"html/template"
	"io"

	"millrace/loadgen/result"
)

//go:embed running.js
var runningScript string

// Running writes the page of a load that is under way, which keeps itself up to date. r is the sum of the
// intervals so far: those of the warm-up, or those after it.
func Running(w io.Writer, r *result.Run, o LiveOptions, warmup bool) error {
	p := &sheetOfPage{Title: cmp.Or(r.Name, "loadgen"), Running: true, Style: template.CSS(pageStyle),
		Script: template.JS(pageScript + runningScript)}
	if len(r.Intervals) == 0 {
		p.Notices = []notice{{"", "Preparing", "The first figures come after one interval."}}
		return p.write(w)
	}
	state := notice{"good", "Running", clock(r.Seconds) + " measured."}
	if warmup {
		state = notice{"warn", "Warming up", "These figures will not count."}
	}
	p.Notices = []notice{state}
	var failures int64
	for i := range r.Intervals {
		failures += r.Intervals[i].Errors
	}
	if failures > 0 {
		p.Notices = append(p.Notices, notice{"bad", "Errors", plural(failures, "error") + " so far."})
	}
	p.Lead, p.Tiles = o.title(), tiles(r)
	s := latest(*r)
	if len(s.windows) < len(r.Intervals) {
		p.Lead += " · charts over time show the last " + span(s.run.Seconds)
	}
	p.Plots = s.plots()
	return p.write(w)
}

// latest is the last intervals, a point for each: without their histograms they cannot be put together.
func latest(r result.Run) series {
	s := series{run: &r, kind: r.Headline()}
	r.Seconds, r.Broker = 0, r.Intervals[0].Broker // which says what costs are known
	for _, v := range r.Intervals[max(0, len(r.Intervals)-maxPoints):] {
		l := v.Latencies[s.kind]
		v.At = r.Seconds
		r.Seconds += v.Seconds
		s.windows = append(s.windows, window{Interval: v, p50: orNone(l.P50), p99: orNone(l.P99), high: orNone(l.Max)})
	}
	return s
}
