package engine

import (
	"bytes"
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
			if d.reap(nil, &out, yield, clock.System{}); ring.slept {
				t.Errorf("%d ops, yield %v: the wake-up is lost", ops, yield)
			}
		}
	}
}

// A rest holds up no operation, and ends when the core wants to come back.
func TestRest(t *testing.T) {
	d := &driver{core: new(Core), ring: new(wokenRing)}
	d.reap(nil, &Output{Ops: make([]netio.Op, 1), Next: clock.Never, Rest: true}, false, clock.System{})
	out := Output{Next: clock.Mono() + 1_000_000, Rest: true}
	for range 100 { // a signal may end it early
		if d.reap(nil, &out, false, clock.System{}); clock.Mono() >= out.Next {
			return
		}
	}
	t.Error("it does not sleep")
}

// A core rests between the commits of a producer that does not wait for answers, but not while it has a reader.
func TestWhoEndsResting(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	producer, reader := r.connect(0), r.connect(0)
	request := formatter.AppendRequest(nil, produceRequest("t", 0, records(1, "v")), 42)
	const step = 100_000
	rests := func(steps int) (n int) {
		for i := range steps {
			r.now.Mono += step
			if i%3 == 0 { // so long a commit takes
				r.release()
			}
			r.held = true
			if r.write(producer, request); i%100 == 0 { // after a burst commits wait for many
				r.write(producer, bytes.Repeat(request, 32))
			}
			if r.ends[producer].got = nil; r.outs[0].Rest {
				n++
			}
		}
		return n
	}
	if rests(1000) == 0 {
		t.Fatal("it never rests")
	}
	r.ask(reader, fetchRequest("t", 0, 0, 0))
	if n := rests(int(alertFor/step) - 1); n > 0 {
		t.Errorf("it rests %d times after a fetch", n)
	}
	if rests(1000) == 0 {
		t.Error("it never rests again")
	}
}
