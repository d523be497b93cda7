package stub

import "millrace/loadgen/result"

// Step is something that is done to a load, once the load has shown what the step waits for.
type Step struct {
	When func(result.Interval) bool // is shown each interval from the step before on, until it says yes
	Do   func()                     // must not wait for the load
}

// Script observes a load and takes the steps in order, at most one for each measured interval. A timer would not do:
// on a busy machine it runs out before the load has begun.
func Script(steps ...Step) result.Observer { return &script{steps} }

type script struct{ left []Step }

func (s *script) Interval(v result.Interval) {
	if !v.Warmup && len(s.left) > 0 && s.left[0].When(v) {
		s.left[0].Do()
		s.left = s.left[1:]
	}
}

// Acked waits until so many messages were acknowledged.
func Acked(messages int64) func(result.Interval) bool {
	return func(v result.Interval) bool {
		messages -= v.Acked
		return messages <= 0
	}
}

// Failed waits for an error.
func Failed(v result.Interval) bool { return v.Errors > 0 }

// Served waits for an interval with acknowledgements and without errors.
func Served(v result.Interval) bool { return v.Acked > 0 && v.Errors == 0 }
