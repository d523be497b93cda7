package sample

import (
	"testing"
	"time"

	"millrace/internal/admin/status"
	"millrace/internal/clock"
)

func TestStages(t *testing.T) {
	var s Sampler
	var state State
	fetch, produce := s.Begin(true, 100), s.Begin(false, 100)
	fetch.Began, fetch.State = 100, func() State { return state }
	produce.Began, produce.Replicated, produce.State = 93, true, func() State {
		if state == Parked {
			return Working
		}
		return state
	}
	s.AfterTurn(func(end clock.Instant) { produce.End(status.StageStep, end) })
	produce.End(status.StageJournal, 200)
	if s.Begin(true, 101) != nil {
		t.Error("two samples without a gap")
	}
	for i, after := range []State{Parked, Working, Answered, Answered, Sent} { // turns of 10 at 100, 200, …
		state = after
		s.Turn(clock.Instant(110+100*i), clock.Instant(200+100*i))
	}
	type stages = [status.Stages]time.Duration
	if got := s.Samples(); len(got) != 2 || got[0].Stages != (stages{7, 0, 0, 10, 90, 100, 200}) || got[1].Stages != (stages{0, 100, 100, 10, 0, 0, 190}) {
		t.Errorf("%+v", got)
	}
}
