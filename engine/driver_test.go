package engine

import (
	"testing"

	"millrace/internal/clock"
	"millrace/netio"
)

// wokenRing has one wake-up, and room for one op at a time.
type wokenRing struct {
	netio.Ring
	taken, slept bool
}

func (r *wokenRing) Submit([]netio.Op) int { return 1 }

func (r *wokenRing) Reap(_ []netio.Completion, until clock.Instant) int {
	r.taken, r.slept = true, r.slept || r.taken && until > 0
	return 0
}

func TestNoCoreSleepsOnAWakeUp(t *testing.T) {
	for ops := range 3 {
		for _, yield := range []bool{false, true} {
			ring, out := new(wokenRing), Output{Ops: make([]netio.Op, ops), Next: clock.Never}
			d := &driver{core: new(Core), ring: ring}
			d.submit(&out, nil)
			if d.reap(nil, out.Next, yield); ring.slept {
				t.Errorf("%d ops, yield %v: the wake-up is lost", ops, yield)
			}
		}
	}
}
