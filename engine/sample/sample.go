// Package sample follows a few of a core's requests, to tell where they spend their time.
//
// Not its job: reading a clock. Time stands still within a turn, so a stage begins and ends with a turn, and a
// request's step is the whole turn that it shares with others.
//
// A core has a Sampler only while somebody looks; until then it pays comparisons with nil.
package sample

import (
	"slices"
	"time"

	"millrace/internal/admin/status"
	"millrace/internal/clock"
)

const (
	gap     = 20 * time.Millisecond // between two samples of a kind
	openMax = 16                    // of a kind
	kept    = 250                   // of a kind
)

// State is how far a request has come.
type State uint8

// The states.
const (
	Working State = iota
	Parked        // a fetch that waits for records
	Answered
	Sent
	Lost // with its connection
)

// Trace is a request that is followed.
type Trace struct {
	status.Sample
	Began clock.Instant
	Ends  [status.Stages]clock.Instant // 0: it has no such stage
	State func() State

	Replicated bool
	answered   bool
}

// End notes that a stage lasted at least until then.
func (t *Trace) End(stage int, at clock.Instant) { t.Ends[stage] = max(t.Ends[stage], at) }

// Sampler has the traces of one core.
type Sampler struct {
	Until clock.Instant // when nobody looks any more

	produce, fetch kind
	last           clock.Instant // when the last turn began
	after          []func(end clock.Instant)
}

type kind struct {
	next clock.Instant
	open []*Trace
	done []status.Sample
}

// Begin gives a trace to fill in, or nil if none is due.
func (s *Sampler) Begin(fetch bool, now clock.Instant) *Trace {
	k := &s.produce
	if fetch {
		k = &s.fetch
	}
	if now < k.next || len(k.open) == openMax {
		return nil
	}
	t := &Trace{Sample: status.Sample{Fetch: fetch}}
	t.End(status.StageReceive, now)
	k.next, k.open, s.last = now.Add(gap), append(k.open, t), now
	return t
}

// AfterTurn has fn called in the next turn with the end of this one.
func (s *Sampler) AfterTurn(fn func(end clock.Instant)) { s.after = append(s.after, fn) }

// Turn notes what has become of the requests in the last turn, which ended at end.
func (s *Sampler) Turn(end, now clock.Instant) {
	for _, fn := range s.after {
		fn(end)
	}
	for _, k := range [...]*kind{&s.produce, &s.fetch} {
		k.open = slices.DeleteFunc(k.open, func(t *Trace) bool {
			state := t.State()
			if t.note(state, s.last, end, now); state == Sent {
				k.done = append(k.done[max(0, len(k.done)+1-kept):], t.finish(s.last))
			}
			return state >= Sent
		})
	}
	s.last, s.after = now, nil
}

func (t *Trace) note(state State, began, end, now clock.Instant) {
	switch {
	case state == Parked:
		t.End(status.StageWait, now)
	case state == Working || t.answered:
	case t.Fetch:
		t.End(status.StageRead, began)
		t.End(status.StageStep, end)
	case t.Replicated:
		t.End(status.StageReplicas, began)
	}
	t.answered = state >= Answered
}

func (t *Trace) finish(at clock.Instant) status.Sample {
	t.End(status.StageSend, at)
	from := t.Began
	for stage, end := range t.Ends {
		end = max(end, from)
		t.Stages[stage], from = time.Duration(end-from), end
	}
	return t.Sample
}

// Samples is a copy of the latest.
func (s *Sampler) Samples() []status.Sample { return slices.Concat(s.produce.done, s.fetch.done) }
