package result

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// together is the share of the merged time in which all runs must have been under way.
const together = 0.9

// Merge makes one result of what several machines measured at the same time against the same
// target: counts are added, histograms are merged, intervals are laid on one clock. Clocks of the
// machines need to agree to about a tenth of an interval.
func Merge(runs []*Run) (*Run, error) {
	if len(runs) == 0 {
		return nil, errors.New("result: merge: nothing to merge")
	}
	if err := mergeable(runs); err != nil {
		return nil, err
	}
	m := &Run{Format: Format, Name: runs[0].Name, Version: runs[0].Version, Host: runs[0].Host,
		Target: runs[0].Target, Options: options(runs), Latencies: map[Kind]Summary{}}
	ids, loads, clients := sha256.New(), []string{}, []string{}
	m.Command = []string{"loadgen", "merge"}
	for _, r := range runs {
		ids.Write([]byte(r.ID + "\n"))
		loads, clients = appendNew(loads, r.Load), appendNew(clients, r.Client)
		m.Command = append(m.Command, r.ID)
		m.addCounts(r)
		m.Parts = append(m.Parts, Part{ID: r.ID, Host: r.Host, Command: r.Command,
			Started: r.Started, Seconds: r.Seconds, Acked: r.Acked, Void: r.Void,
			Partial: r.Partial})
	}
	m.ID = hex.EncodeToString(ids.Sum(nil)[:6])
	m.Load, m.Client = strings.Join(loads, " + "), strings.Join(clients, " + ")
	m.span(runs)
	if err := m.mergeLatencies(runs); err != nil {
		return nil, err
	}
	brokers, hosts := sources(runs), map[string]bool{}
	for _, r := range runs {
		m.Generator = addCost(m.Generator, r.Generator)
		if brokers[r] {
			m.Broker = addCost(m.Broker, r.Broker)
		}
		if r.Machine != nil && (r.Host.Name == "" || !hosts[r.Host.Name]) { // two generators see one machine
			if m.Machine == nil {
				m.Machine = &Machine{}
			}
			Add(m.Machine, r.Machine)
		}
		hosts[r.Host.Name] = true
	}
	for _, c := range []*Cost{m.Broker, m.Generator} {
		if c != nil {
			c.Seconds = m.Seconds
		}
	}
	if err := m.mergeIntervals(runs, brokers); err != nil {
		return nil, err
	}
	if err := m.Check(); err != nil {
		return nil, err
	}
	return m, nil
}

// mergeable refuses runs that are no parts of one load: the same one twice, others' targets, other
// times, and schedules beside none, whose latencies are not of one kind.
func mergeable(runs []*Run) error {
	for i, r := range runs {
		for _, x := range runs[:i] {
			a, b, why := r.Target.ClusterID, x.Target.ClusterID, ""
			switch {
			case r.ID == x.ID && r.Host.Name == x.Host.Name && r.Started.Equal(x.Started):
				return fmt.Errorf("result: merge: %s is there twice", r.ID)
			case r.includes(x) || x.includes(r):
				why = "share a run: one is merged from it"
			case a != "" && b != "" && a != b:
				why = fmt.Sprintf("ran against different clusters (%s, %s)", b, a)
			case !r.Started.Before(x.ended()) || !x.Started.Before(r.ended()):
				why = "were not under way at the same time: report puts them side by side"
			case r.Sent > 0 && x.Sent > 0 && (r.Rate > 0) != (x.Rate > 0):
				why = "have latencies that are not of one kind: only one of them kept to a rate"
			}
			if why != "" {
				return fmt.Errorf("result: merge: %s and %s %s", x.ID, r.ID, why)
			}
		}
	}
	return nil
}

// includes says whether r was merged from x, or from a part of x.
func (r *Run) includes(x *Run) bool {
	return slices.ContainsFunc(r.Parts, func(p Part) bool {
		same := func(q Part) bool { return p.ID == q.ID && p.Host.Name == q.Host.Name && p.Started.Equal(q.Started) }
		return same(Part{ID: x.ID, Host: x.Host, Started: x.Started}) || slices.ContainsFunc(x.Parts, same)
	})
}

// options are those of all runs; where they differ, every value.
func options(runs []*Run) map[string]any {
	out := map[string]any{}
	for _, r := range runs {
		for name := range r.Options {
			var values []string
			for _, x := range runs {
				if v, given := x.Options[name]; given {
					values = appendNew(values, fmt.Sprint(v))
				}
			}
			if out[name] = r.Options[name]; len(values) > 1 {
				out[name] = strings.Join(values, " | ")
			}
		}
	}
	return out
}

func appendNew(list []string, v string) []string {
	if v == "" || slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}

// label names a run among others.
func (r *Run) label() string {
	if r.Host.Name != "" {
		return r.Host.Name
	}
	return r.ID
}

func (m *Run) addCounts(r *Run) {
	m.Rate += r.Rate
	Add(&m.Counts, &r.Counts)
	m.Aborted += r.Aborted
	m.WarmupSeconds = max(m.WarmupSeconds, r.WarmupSeconds)
	for _, t := range r.Target.Topics {
		m.Target.Topics = appendNew(slices.Clone(m.Target.Topics), t)
	}
	join := func(to *string, why string) {
		if why == "" {
			return
		}
		if *to != "" {
			*to += "; "
		}
		*to += r.label() + ": " + why
	}
	join(&m.Void, r.Void)
	join(&m.Partial, r.Partial)
	for _, e := range r.Errors {
		i := slices.IndexFunc(m.Errors, func(x ErrorCount) bool {
			return x.Code == e.Code && x.Name == e.Name
		})
		if i < 0 {
			m.Errors = append(m.Errors, e)
			continue
		}
		m.Errors[i].Count += e.Count
		m.Errors[i].FirstAt = min(m.Errors[i].FirstAt, e.FirstAt)
	}
	if v := r.Verified; v != nil {
		if m.Verified == nil {
			m.Verified = &Verified{}
		}
		m.Verified.Add(v)
	}
	for _, g := range r.Readers {
		if r.Host.Name != "" {
			g.Name = r.Host.Name + " " + g.Name
		}
		m.Readers = append(m.Readers, g)
	}
}

func (r *Run) ended() time.Time {
	return r.Started.Add(time.Duration(r.Seconds * float64(time.Second)))
}

// span is from the first begin to the last end; what was not measured together is said.
func (m *Run) span(runs []*Run) {
	began := func(a, b *Run) int { return a.Started.Compare(b.Started) }
	ended := func(a, b *Run) int { return a.ended().Compare(b.ended()) }
	first, last := slices.MinFunc(runs, began).Started, slices.MaxFunc(runs, ended).ended()
	allFrom, allTo := slices.MaxFunc(runs, began).Started, slices.MinFunc(runs, ended).ended()
	m.Started, m.Seconds = first, last.Sub(first).Seconds()
	if common := max(allTo.Sub(allFrom).Seconds(), 0); common < together*m.Seconds {
		why := fmt.Sprintf("the runs were under way together for %.0f %% of the time only",
			100*common/m.Seconds)
		if m.Partial != "" {
			why = m.Partial + "; " + why
		}
		m.Partial = why
	}
}

func (m *Run) mergeLatencies(runs []*Run) error {
	sums := map[Kind]*hdrhistogram.Histogram{}
	for _, r := range runs {
		for kind, s := range r.Latencies {
			if s.Count == 0 {
				continue
			}
			if s.Histogram == "" {
				return fmt.Errorf("result: merge: %s has no histogram of %s: quantiles cannot be "+
					"merged without", r.label(), kind)
			}
			if err := addText(sums, kind, s.Histogram); err != nil {
				return fmt.Errorf("%s: %w", r.label(), err)
			}
		}
	}
	for kind, h := range sums {
		m.Latencies[kind] = Summarize(h)
	}
	return nil
}

// addText adds an encoded histogram to the sum of its kind.
func addText(sums map[Kind]*hdrhistogram.Histogram, kind Kind, text string) error {
	h, err := Decode(text)
	if err != nil {
		return err
	}
	if sums[kind] == nil {
		sums[kind] = NewHistogram()
	}
	if dropped := sums[kind].Merge(h); dropped > 0 {
		return fmt.Errorf("result: merge: %d samples of %s beyond a minute", dropped, kind)
	}
	return nil
}

// sources picks the runs whose broker figures count: machines that looked at the same broker tell
// of it once, the one that looked longest.
func sources(runs []*Run) map[*Run]bool {
	best := map[string]*Run{}
	for _, r := range runs {
		if r.Broker == nil {
			continue
		}
		key := r.Broker.Source
		if r.Target.Brokers == 1 { // by whatever way it was asked
			key = ""
		} else if strings.HasPrefix(key, "pid ") {
			key = r.Host.Name + " " + key
		}
		if b := best[key]; b == nil || r.Broker.Seconds > b.Broker.Seconds {
			best[key] = r
		}
	}
	out := map[*Run]bool{}
	for _, r := range best {
		out[r] = true
	}
	return out
}

// addCost adds what another process has used in the same time.
func addCost(to, c *Cost) *Cost {
	if c == nil {
		return to
	}
	if to == nil {
		to = &Cost{Source: c.Source, Work: c.Work}
	} else {
		to.Work = to.Work.and(c.Work)
	}
	seconds := max(to.Seconds, c.Seconds)
	Add(to, c)
	to.Seconds = seconds
	for _, name := range c.Unknown {
		to.Unknown = appendNew(to.Unknown, name)
	}
	if c.Source != "" && c.Source != to.Source {
		to.Source += ", " + c.Source
	}
	return to
}

// resident leaves memory out of a cost that is not the last one of its run in a cell.
func (c *Cost) resident(latest bool) *Cost {
	if c == nil || latest {
		return c
	}
	out := *c
	out.RSS = 0
	return &out
}

// gridStep is the length that most intervals have, to a tenth of a second.
func gridStep(runs []*Run) float64 {
	var lengths []float64
	for _, r := range runs {
		for i := range r.Intervals {
			lengths = append(lengths, r.Intervals[i].Seconds)
		}
	}
	if len(lengths) == 0 {
		return 0
	}
	slices.Sort(lengths)
	return max(0.1, math.Round(lengths[len(lengths)/2]*10)/10)
}

// entry is an interval of a run in a cell of the merged clock.
type entry struct {
	run    *Run
	of     *Interval
	latest bool // the last one of its run in this cell
}

// mergeIntervals lays all intervals on one grid: each goes to the cell that its middle is in.
func (m *Run) mergeIntervals(runs []*Run, brokers map[*Run]bool) error {
	step := gridStep(runs)
	grid := map[int][]entry{}
	for _, r := range runs {
		shift := r.Started.Sub(m.Started).Seconds()
		latest := -1
		for i := len(r.Intervals) - 1; i >= 0; i-- {
			v := &r.Intervals[i]
			k := max(0, int(math.Floor((shift+v.At+v.Seconds/2)/step)))
			if k >= maxIntervals {
				return errors.New("result: merge: the runs are too far apart")
			}
			grid[k] = append(grid[k], entry{r, v, k != latest})
			latest = k
		}
	}
	for _, k := range slices.Sorted(maps.Keys(grid)) {
		cell := Interval{At: float64(k) * step, Seconds: covered(grid[k], step)}
		sums := map[Kind]*hdrhistogram.Histogram{}
		for _, e := range grid[k] {
			cell.add(e.of, e.latest, brokers[e.run])
			for kind, w := range e.of.Latencies {
				if w.Count == 0 || w.Histogram == "" {
					continue
				}
				if err := addText(sums, kind, w.Histogram); err != nil {
					return fmt.Errorf("%s: %w", e.run.label(), err)
				}
			}
		}
		if len(sums) > 0 {
			cell.Latencies = map[Kind]Window{}
		}
		for kind, h := range sums {
			cell.Latencies[kind] = Observe(h)
		}
		m.Intervals = append(m.Intervals, cell)
	}
	return nil
}

// covered is the length of a cell: the last one may be shorter than the others.
func covered(list []entry, step float64) float64 {
	sums, most := map[*Run]float64{}, 0.0
	for _, e := range list {
		sums[e.run] += e.of.Seconds
		most = max(most, sums[e.run])
	}
	return min(most, step)
}

// add adds the figures of an interval, but for its latencies.
func (v *Interval) add(x *Interval, latest, broker bool) {
	Add(&v.Counts, &x.Counts)
	v.Errors += x.Errors
	if latest { // how far behind at the end of the cell
		v.InFlight += x.InFlight
		v.Lag += x.Lag
	}
	v.Generator = addCost(v.Generator, x.Generator.resident(latest))
	if broker {
		v.Broker = addCost(v.Broker, x.Broker.resident(latest))
	}
}

func sortedKinds[V any](of map[Kind]V) []Kind {
	rank := func(k Kind) int {
		if i := slices.Index(Kinds, k); i >= 0 {
			return i
		}
		return len(Kinds)
	}
	return slices.SortedFunc(maps.Keys(of), func(a, b Kind) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a, b))
	})
}
