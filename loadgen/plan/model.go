package plan

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"millrace/loadgen/result"
)

// Format of the model file.
const Format = "loadgen-model/1"

// Model is what sweeps have measured: the evidence, from which everything else is computed again
// whenever it is asked for.
type Model struct {
	Format     string      `json:"format"`
	Changed    time.Time   `json:"changed"`
	Command    []string    `json:"command,omitempty"`
	Host       result.Host `json:"host"`
	Software   string      `json:"software,omitempty"` // of the broker
	Objectives Objectives  `json:"objectives"`
	Search     Search      `json:"search"`
	Measured   []Measured  `json:"measured"`
	Scaling    []Scaling   `json:"scaling,omitempty"`
	// Setups are the options that all steps with the same labels have had, by those labels.
	Setups map[string]string `json:"setups,omitempty"`
}

// Continue notes the options of a sweep with these labels, and refuses others than the last one had: its steps would
// count for the new ones.
func (m *Model) Continue(labels map[string]string, setup string) error {
	key := fmt.Sprint(labels)[len("map"):] // sorted
	begun := func(x Measured) bool { return len(x.Steps) > 0 && maps.Equal(x.Labels, labels) }
	if was, is := m.Setups[key]; is && was != setup && slices.ContainsFunc(m.Measured, begun) {
		return fmt.Errorf("was made with %s", was)
	}
	if m.Setups == nil {
		m.Setups = map[string]string{}
	}
	m.Setups[key] = setup
	return nil
}

// Measured is one configuration with its steps.
type Measured struct {
	Config
	Steps    []Step    `json:"steps"`
	Done     bool      `json:"done"`
	Capacity *Interval `json:"capacity,omitempty"` // messages per second within the objectives
	Bound    string    `json:"bound,omitempty"`    // why the capacity is a lower bound only, or there is none
	AtLeast  float64   `json:"at_least,omitempty"` // messages per second that were kept, of a search without an end
}

// Scaling is a series of closed loops over N: connections, each with one request in flight.
type Scaling struct {
	Over   string `json:"over"`
	Config Config `json:"config"` // of everything else
	Points []Point
	USL    *USL `json:"usl,omitempty"`
}

// find gives the entry of a configuration, a new one if need be.
func (m *Model) find(c Config) *Measured {
	i := slices.IndexFunc(m.Measured, func(x Measured) bool { return x.Key() == c.Key() })
	if i < 0 {
		m.Measured = append(m.Measured, Measured{Config: c})
		i = len(m.Measured) - 1
	}
	return &m.Measured[i]
}

// Has says whether a configuration has been measured to its end.
func (m *Model) Has(c Config) bool {
	return slices.ContainsFunc(m.Measured, func(x Measured) bool { return x.Done && x.Key() == c.Key() })
}

const maxModel = 256 << 20

// ReadModel reads a model, whole or half done.
func ReadModel(path string) (*Model, error) {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("plan: there is no model %s: loadgen sweep --out makes one (%w)", path, os.ErrNotExist)
	}
	if err != nil {
		return nil, fmt.Errorf("plan: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxModel+1))
	if err != nil {
		return nil, fmt.Errorf("plan: %w", err)
	}
	m, err := parseModel(data)
	if err != nil {
		return nil, fmt.Errorf("plan: %s: %w", filepath.Base(path), err)
	}
	return m, nil
}

func parseModel(data []byte) (*Model, error) {
	if len(data) > maxModel {
		return nil, fmt.Errorf("more than %d bytes", maxModel)
	}
	m := &Model{}
	if err := json.Unmarshal(data, m); err != nil {
		return nil, fmt.Errorf("this is no model of loadgen sweep: %w", err)
	}
	return m, m.check()
}

func (m *Model) check() error {
	if m.Format != Format {
		return fmt.Errorf("format %.40q is not %q", m.Format, Format)
	}
	if !(m.Search.Ratio > 1 && m.Search.Ratio <= 4) || m.Search.MaxSteps < 1 || m.Search.Reversals < 1 {
		return errors.New("search: a ladder without rungs")
	}
	seen := map[string]bool{}
	for i, x := range m.Measured {
		if err := x.check(); err != nil {
			return fmt.Errorf("measured[%d]: %w", i, err)
		}
		if seen[x.Key()] {
			return fmt.Errorf("measured[%d]: %s is there twice", i, x.Key())
		}
		seen[x.Key()] = true
		for j, s := range x.Steps {
			if !finite(s.Rate, s.Reached, s.Seconds, s.BrokerCPU, s.Flushes) ||
				s.Requests < 0 || s.Messages < 0 || s.Bytes < 0 || s.Written < 0 {
				return fmt.Errorf("measured[%d].steps[%d]: figures that cannot be", i, j)
			}
		}
		if c := x.Capacity; c != nil && (!finite(c.Value, c.Low, c.High) || c.Low > c.High) {
			return fmt.Errorf("measured[%d]: a capacity of %g", i, c.Value)
		}
	}
	return nil
}

func finite(v ...float64) bool {
	for _, x := range v {
		if !(x >= 0) || math.IsInf(x, 0) {
			return false
		}
	}
	return true
}

// WriteFile replaces a model's file, which is whole at any moment.
func (m *Model) WriteFile(path string) error {
	data, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("plan: model: %w", err)
	}
	// A line for each configuration and each step. Quotes within strings are escaped, so these
	// begin objects wherever they stand.
	for _, begin := range []string{`{"size":`, `{"rung":`} {
		data = bytes.ReplaceAll(data, []byte(begin), []byte("\n"+begin))
	}
	write := func(w io.Writer) error {
		_, err := w.Write(append(data, '\n'))
		return err
	}
	if err := result.ReplaceFile(path, write); err != nil {
		return fmt.Errorf("plan: model: %w", err)
	}
	return nil
}

// conclude puts down what the steps of a configuration amount to. A search that ran out of steps has
// no capacity: it may go on with more of them.
func (x *Measured) conclude(s Search) {
	x.Capacity, x.Bound, x.AtLeast = nil, "", 0
	p := s.replay(x.Steps)
	if x.Done = p.done; !p.done {
		x.Bound, x.AtLeast = fmt.Sprintf("not converged in %d steps", p.steps), x.undoubted()
		return
	}
	c, why := p.capacity()
	x.Bound = why
	if c.Value > 0 {
		x.Capacity = &c
	}
}

// undoubted is the highest rate that was kept below all that were missed; 0: none was.
func (x *Measured) undoubted() (rate float64) {
	missed := math.Inf(1)
	for _, s := range x.Steps {
		if s.Verdict == Missed {
			missed = math.Min(missed, s.Rate)
		}
	}
	for _, s := range x.Steps {
		if s.Verdict == Kept && !s.Max && s.Rate < missed {
			rate = math.Max(rate, s.Rate)
		}
	}
	return rate
}

// near are the steps that kept the objective closest below the capacity: what the broker used there
// is what it costs under full load.
func (x *Measured) near(o Objectives) []Step {
	best := 0.0
	for _, s := range x.Steps {
		if kept, known := s.kept(o.of(x.Config)); kept && known {
			best = math.Max(best, s.Rate)
		}
	}
	var out []Step
	for _, s := range x.Steps {
		if kept, known := s.kept(o.of(x.Config)); kept && known && s.Rate >= 0.75*best {
			out = append(out, s)
		}
	}
	return out
}

// capacityFor is the capacity for other objectives than those of the sweep, from the same steps:
// the rate that parts kept from missed with the fewest exceptions. Steps were taken where the
// sweep's own objective is decided, so its interval is wide elsewhere. ok is false when the steps
// do not reach there.
func (x *Measured) capacityFor(o Objectives) (c Interval, ok bool) {
	type seen struct {
		rate float64
		kept bool
	}
	var all []seen
	for _, s := range x.Steps {
		if kept, known := s.kept(o.of(x.Config)); known {
			all = append(all, seen{s.Rate, kept})
		}
	}
	slices.SortFunc(all, func(a, b seen) int { return cmp.Compare(a.rate, b.rate) })
	// Before cut i everything should be kept, from there on missed.
	best, at := len(all)+1, 0
	for i := range len(all) + 1 {
		wrong := 0
		for j, s := range all {
			if s.kept != (j < i) {
				wrong++
			}
		}
		if wrong < best || wrong == best && i < len(all) {
			best, at = wrong, i
		}
	}
	if at == 0 || at == len(all) {
		return Interval{}, false
	}
	low, high := all[at-1].rate, all[at].rate
	c = Interval{Value: math.Sqrt(low * high), Low: low, High: high}
	for j, s := range all { // the exceptions widen it
		switch {
		case j < at && !s.kept:
			c.Low = math.Min(c.Low, s.rate)
		case j >= at && s.kept:
			c.High = math.Max(c.High, s.rate)
		}
	}
	return c, true
}
