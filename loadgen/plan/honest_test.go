package plan

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"millrace/loadgen/result"
	"millrace/loadgen/workload"
)

// What a sweep has not shown must not make a plan smaller.

func modest(t *testing.T) Demand {
	return Demand{Rate: 5e6, Size: 1000, Records: 100, Replication: 1, Objectives: p99(t, "p99=10ms"), Compression: 1}
}

func swept(t *testing.T, change func(*Matrix, *Search)) *Model {
	s, _ := newSweep(t, newWorld(1))
	s.Save = func() error { return nil }
	matrix := testMatrix()
	change(&matrix, &s.Model.Search)
	configs, err := matrix.Configs()
	if err == nil {
		err = s.Run(t.Context(), Sample(configs, 24, 1))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s.Model
}

type threeBrokers struct{ *world }

func (c threeBrokers) Step(ctx context.Context, config Config, rate float64) (*result.Run, error) {
	r, err := c.world.Step(ctx, config, rate)
	r.Target.Brokers = 3
	return r, err
}

func TestAClusterIsNotOneHost(t *testing.T) {
	s, _ := newSweep(t, threeBrokers{newWorld(1)})
	configs, _ := testMatrix().Configs()
	if err := s.Run(t.Context(), configs[:1]); !errors.Is(err, ErrCluster) {
		t.Error(err)
	}
}

func TestOneFanOutMakesNothingFree(t *testing.T) {
	for _, fanOut := range []int{1, 2, 3} {
		m := swept(t, func(m *Matrix, _ *Search) { m.FanOut, m.Labels["cores"] = []int{fanOut}, "16" })
		d := modest(t)
		d.FanOut = 50
		a, err := m.Plan(d)
		if err != nil {
			t.Fatal(err)
		}
		if truth := newWorld(1).capacity(a.Config); a.PerHost.Value > truth || a.HostCores != 16 {
			t.Errorf("swept with %d: a host of %d cores takes %.0f, in truth %.0f", fanOut, a.HostCores, a.PerHost.Value, truth)
		}
		d.FanOut = fanOut
		if a, err = m.Plan(d); err != nil || math.Abs(a.PerHost.Value/newWorld(1).capacity(a.Config)-1) > 0.15 {
			t.Errorf("swept and planned with %d: %+v, %v", fanOut, a, err)
		}
	}
}

func TestNoEndToEndWithoutReaders(t *testing.T) {
	m := swept(t, func(*Matrix, *Search) {})
	for _, text := range []string{"e2e-p99=1us", "p99=10ms,e2e-p99=1us"} {
		if _, err := m.Fit(p99(t, text)); err == nil || !strings.Contains(err.Error(), "nobody has read") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestNoFallingBackToWhatWasEasier(t *testing.T) {
	m := swept(t, func(*Matrix, *Search) {})
	for i := range m.Measured {
		if x := &m.Measured[i]; x.Acks == "all" {
			x.Capacity, x.Bound = nil, "no rate was kept"
		}
	}
	d := modest(t)
	if _, err := m.Plan(d); err == nil || !strings.Contains(err.Error(), "acks=all") {
		t.Error(err)
	}
	d.Acks = "1"
	if a, err := m.Plan(d); err != nil || !strings.Contains(strings.Join(a.Warns, ""), "rests on the others") {
		t.Error(a, err)
	}
}

func TestAFineLadderIsAsLong(t *testing.T) {
	m := swept(t, func(_ *Matrix, s *Search) { s.Ratio, s.MaxSteps = 1.01, 200 })
	for _, x := range m.Measured {
		if truth := newWorld(1).capacity(x.Config); x.Capacity == nil || math.Abs(x.Capacity.Value/truth-1) > 0.1 {
			t.Errorf("%s: %v, in truth %.0f", x.Config, x.Capacity, truth)
		}
	}
}

func TestAShortStepShowsAGrowingLag(t *testing.T) {
	l := Load{Base: workload.New(workload.Produce)}
	l.Base.Duration = time.Second
	w := l.workload(Config{}, 1e5)
	r := &result.Run{Seconds: 1, Counts: result.Counts{Acked: 1e5}}
	for at := w.Interval; at <= w.Duration; at += w.Interval { // readers get two thirds
		r.Intervals = append(r.Intervals, result.Interval{Lag: int64(at.Seconds() * 1e5 / 3)})
	}
	if why := missed(1e5, r, nil); !strings.Contains(why, "fell behind") {
		t.Errorf("%q", why)
	}
}
