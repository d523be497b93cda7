package measure

import (
	"context"
	"fmt"
	"math"
	"time"

	"millrace/internal/sched"
	"millrace/loadgen/result"
)

// collector makes intervals of what recorders hand over.
type collector struct {
	m           *Measurement
	warm, cur   pile   // of the running interval: the warm-up's and the measurement's
	before      Counts // of all the warm-up
	total       pile
	gauges      []gauge  // by recorder
	ahead       []*sheet // by recorder: one that was handed over for a later interval than the running one
	intervals   []result.Interval
	broker      result.Usage // at the last border
	generator   result.Usage
	first, last reading
	peak        int64 // the broker's resident memory
}

type gauge struct{ inFlight, lag int64 }

// reading is everything that is read of the machine at one moment.
type reading struct {
	broker, generator result.Usage
	hasBroker         bool
	machine           result.Machine
	hasMachine        bool
}

func newCollector(m *Measurement) *collector {
	c := &collector{m: m, gauges: make([]gauge, len(m.recorders)), ahead: make([]*sheet, len(m.recorders))}
	c.first = c.read()
	c.readWork(&c.first)
	c.last = c.first
	c.broker, c.generator = c.first.broker, c.first.generator
	return c
}

// read looks at broker, generator and machine. A broker that is gone is no error here: the load
// will say so.
func (c *collector) read() (r reading) {
	r.generator = result.SelfUsage()
	if cost := c.m.o.Cost; cost != nil {
		u, err := cost.Read(context.Background())
		r.broker, r.hasBroker = u, err == nil
		if err != nil {
			c.m.Fail(0, "cost of the broker", err.Error())
		}
	}
	machine, err := result.ReadMachine()
	r.machine, r.hasMachine = machine, err == nil
	return r
}

// readWork completes a reading at an end of the measurement.
func (c *collector) readWork(r *reading) {
	if !r.hasBroker {
		return
	}
	if err := c.m.o.Cost.ReadWork(context.Background(), &r.broker); err != nil {
		c.m.Fail(0, "work of the broker", err.Error())
	}
}

// run ends when every recorder is closed.
func (c *collector) run() {
	m := c.m
	for k := 0; ; k++ {
		from, to := m.border(k), m.border(k+1)
		c.sleep(to)
		if end := m.end.Load(); end <= to {
			c.sleepUntilClosed(from, end, k)
			return
		}
		r := c.read()
		if to == m.start {
			c.readWork(&r)
			c.first = r
		}
		c.await(k)
		c.emit(k, from, to, r)
	}
}

// sleepUntilClosed makes the last interval: its counters end with the measurement, its latencies
// with the drain.
func (c *collector) sleepUntilClosed(from, end int64, k int) {
	r := c.read()
	c.readWork(&r)
	for !c.whole(int64(k) + 1<<40) {
		c.gather(math.MaxInt)
		time.Sleep(time.Millisecond)
		c.turn()
	}
	c.gather(math.MaxInt)
	if end <= c.m.start { // it never came to the measurement
		c.first, c.last = r, r
		result.Add(&c.before, &c.warm.counts)
		return
	}
	c.emit(k, from, max(end, from+1), r)
}

func (c *collector) sleep(to int64) {
	d := time.Duration(min(to, c.m.end.Load()) - c.m.Now())
	if d <= 0 {
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-c.m.ended:
	}
}

// patience with a thread that is busy: its figures then belong to the next interval.
const patience = 300 * time.Millisecond

// await gives every recorder the time to hand interval k over.
func (c *collector) await(k int) {
	c.turn()
	for deadline := time.Now().Add(patience); !c.whole(int64(k)+1) && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	c.gather(k)
}

func (c *collector) turn() {
	now := c.m.Now()
	for _, s := range c.m.shared {
		s.turn(now)
	}
}

func (c *collector) whole(below int64) bool {
	for _, r := range c.m.recorders {
		if r.whole.Load() < below {
			return false
		}
	}
	return true
}

// gather adds up what has been handed over for the intervals up to k. A collector that is late finds more (M2).
func (c *collector) gather(k int) {
	for i, r := range c.m.recorders {
		for c.ahead[i] != nil || len(r.full) > 0 {
			if c.ahead[i] == nil {
				c.ahead[i] = <-r.full
			}
			s := c.ahead[i]
			if s.index > k {
				break
			}
			c.gauges[i] = gauge{s.inFlight, s.lag}
			if s.index < c.m.warmups {
				c.warm.add(&s.pile)
			} else {
				c.cur.add(&s.pile)
			}
			c.ahead[i] = nil
			r.free <- s
		}
	}
}

// emit makes an interval and tells the observers.
func (c *collector) emit(k int, from, to int64, r reading) {
	p, warmup := &c.cur, k < c.m.warmups
	if warmup {
		p = &c.warm
	}
	n := &p.counts
	v := result.Interval{At: float64(from-c.m.start) / 1e9, Seconds: float64(to-from) / 1e9,
		Warmup: warmup, Counts: n.Counts, Errors: n.Errors, Latencies: map[result.Kind]result.Window{}}
	for _, g := range c.gauges {
		v.InFlight, v.Lag = v.InFlight+g.inFlight, v.Lag+g.lag
	}
	for kind, h := range p.latencies {
		if name := names[kind]; name != "" && h != nil && h.TotalCount() > 0 {
			v.Latencies[name] = result.Observe(h)
			sched.Yield()
		}
	}
	v.Generator = r.generator.Since(c.generator)
	if r.hasBroker && c.last.hasBroker {
		v.Broker = r.broker.Since(c.broker)
		c.peak = max(c.peak, r.broker.RSS)
	}
	c.broker, c.generator, c.last = r.broker, r.generator, r
	if warmup {
		result.Add(&c.before, n)
	} else {
		c.intervals = append(c.intervals, v)
		c.total.add(p)
	}
	p.reset()
	for _, o := range c.m.o.Observers {
		o.Interval(v)
	}
}

// result is the whole run.
func (c *collector) result() *result.Run {
	m, n := c.m, &c.total.counts
	started := m.Wall(m.start)
	r := &result.Run{Format: result.Format, ID: newID(started), Started: started,
		Seconds:       max(0, float64(m.end.Load()-m.start)/1e9),
		WarmupSeconds: float64(min(m.start, m.end.Load())-m.begin) / 1e9,
		Rate:          m.o.Rate, Counts: n.Counts, Aborted: n.Aborted,
		Latencies: map[result.Kind]result.Summary{}, Intervals: c.intervals}
	for kind, h := range c.total.latencies {
		if name := names[kind]; name != "" && h != nil && h.TotalCount() > 0 {
			r.Latencies[name] = result.Summarize(h)
		}
	}
	r.Generator = c.last.generator.Since(c.first.generator)
	if c.first.hasBroker && c.last.hasBroker {
		r.Broker = c.last.broker.Since(c.first.broker)
		r.Broker.RSS, r.Broker.Source = max(c.peak, r.Broker.RSS), m.o.Cost.Name()
	}
	if c.first.hasMachine && c.last.hasMachine {
		here := r.Broker
		if here != nil && !m.o.Cost.Local() {
			here = nil
		}
		r.Machine = c.last.machine.Since(c.first.machine, here, r.Generator)
	}
	if m.o.Rate > 0 {
		r.Void = verdict(&c.total.latencies)
	}
	return r
}

// nothing says why there is no figure; "" when there is one.
func (c *collector) nothing(r *result.Run) string {
	switch {
	case r.Sent+r.Acked+r.Received+r.CatchUp > 0, !c.m.o.Reading && len(r.Latencies) > 0:
		return ""
	case !c.m.o.Reading:
		return "nothing was sent within the measurement"
	case c.before.Received > 0:
		return fmt.Sprintf("nothing was left to read after the warm-up, which had read %d messages: "+
			"leave it out (--warmup 0), or read them again and again (--again)", c.before.Received)
	}
	return "nothing was received: there was nothing to read"
}
