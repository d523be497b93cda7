package plan

import (
	"bytes"
	"context"
	"math"
	"strings"
	"testing"
)

// A search that runs out of steps has no capacity: it says what was kept at least, stays out of fits
// and plans, and goes on with more steps.
func TestASearchOutOfStepsHasNoCapacity(t *testing.T) {
	w := newWorld(4)
	s, _ := newSweep(t, w)
	c := Config{Size: 100, Records: 64, Partitions: 8, Acks: "1", Connections: 4, InFlight: 8}
	full := s.Model.Search.MaxSteps
	for steps := 2; steps < 8; steps++ {
		s.Model.Search.MaxSteps = steps
		if err := s.Run(context.Background(), []Config{c}); err != nil {
			t.Fatal(err)
		}
		x := &s.Model.Measured[0]
		if x.Done || x.Capacity != nil || len(x.Steps) != steps || !strings.Contains(x.Bound, "not converged") ||
			x.AtLeast > w.capacity(c)*1.1 {
			t.Fatalf("after %d steps: %+v", steps, x)
		}
		if capacity, _, _, _ := s.Model.observed(s.Model.Objectives); len(capacity) != 0 {
			t.Fatalf("a fit would take %+v", capacity)
		}
	}
	x := &s.Model.Measured[0]
	var text bytes.Buffer
	if err := s.Model.Text(&text); err != nil || x.AtLeast < w.capacity(c)/4 ||
		!strings.Contains(text.String(), "not converged in 7 steps, at least") {
		t.Errorf("%v, at least %.0f of %.0f\n%s", err, x.AtLeast, w.capacity(c), &text)
	}
	if _, err := s.Model.Plan(Demand{Rate: 1, Size: 100, Replication: 1, Compression: 1,
		Objectives: s.Model.Objectives}); err == nil {
		t.Error("a plan rests on it")
	}
	s.Model.Search.MaxSteps = full
	if err := s.Run(context.Background(), []Config{c}); err != nil {
		t.Fatal(err)
	}
	if x := s.Model.Measured[0]; !x.Done || x.Capacity == nil || x.Bound != "" || x.AtLeast != 0 {
		t.Errorf("with more steps: %+v", x)
	}
}

// The published model holds nothing that its own steps do not support.
func TestThePublishedModelHasConverged(t *testing.T) {
	m, err := ReadModel("../../bench/results/capacity.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range m.Measured {
		if p := m.Search.replay(x.Steps); x.Done && !p.done {
			t.Errorf("%s: %d steps without an end", x.Config, p.steps)
		}
	}
}

// searched is what a sweep finds of one configuration, and the truth.
func searched(t *testing.T, w *world, objective string) (x Measured, truth float64) {
	t.Helper()
	s, _ := newSweep(t, w)
	s.Model.Objectives, s.Save = p99(t, objective), func() error { return nil }
	c := Config{Size: 100, Records: 64, Partitions: 8, Acks: "1", Connections: 4, InFlight: 8}
	if err := s.Run(context.Background(), []Config{c}); err != nil {
		t.Fatal(err)
	}
	return s.Model.Measured[0], w.capacity(c)
}

// Where no rate keeps the objective the search ends when a step is too short for the next lower one.
func TestASearchDownwardsEnds(t *testing.T) {
	silent := newWorld(1)
	silent.awake = map[int]float64{}
	for step := range DefaultSearch.MaxSteps {
		silent.awake[1+step] = 0
	}
	for name, w := range map[string]*world{"slow": newWorld(1), "silent": silent} {
		x, _ := searched(t, w, "p99=500us")
		if len(x.Steps) > 20 || !x.Done || x.Capacity != nil || x.Bound != "no rate was kept" {
			t.Errorf("%s: %q after %d steps, the last %+v", name, x.Bound, len(x.Steps), x.Steps[len(x.Steps)-1])
		}
	}
}

// A broker that pauses for a step, as in a failover, has a capacity all the same.
func TestAPauseDoesNotEndASearch(t *testing.T) {
	for name, awake := range map[string]map[int]float64{
		"the first step":          {1: 0},
		"the first two":           {1: 0, 2: 0},
		"the first at a rate":     {2: 0},
		"the first two at a rate": {2: 0, 3: 0},
		"one of the staircase":    {8: 0},
	} {
		w := newWorld(4)
		w.awake = awake
		x, truth := searched(t, w, "p99=10ms")
		if x.Capacity == nil || math.Abs(x.Capacity.Value/truth-1) > 0.1 || len(x.Steps) > 25 {
			t.Errorf("%s: %+v of %.0f after %d steps, %q", name, x.Capacity, truth, len(x.Steps), x.Bound)
		}
	}
	// From a single batch the way up is long: it may take more steps, but is no answer.
	w := newWorld(4)
	w.awake = map[int]float64{1: 4e-6}
	if x, _ := searched(t, w, "p99=10ms"); x.Steps[1].Why != tooLow || x.Done && x.Capacity == nil {
		t.Errorf("a short first step: %q after %+v", x.Bound, x.Steps)
	}
}
