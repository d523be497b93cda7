package engine

import (
	"millrace/internal/clock"
	"millrace/internal/heap"
)

// timers are what a core does at some time.
type timers struct {
	deadlines heap.Heap[*readPlan] // of parked fetches; they go with them, since they may lie weeks ahead
	calls     heap.Heap[func(c *Core)]
}

func (t *timers) next() clock.Instant { return min(t.deadlines.Next(), t.calls.Next()) }

// after arms a cold timer.
func (t *timers) after(at clock.Instant, fn func(c *Core)) { t.calls.Push(at, fn, nil) }

// expire fires what is due. What is armed meanwhile may fire, too, but no more than there was at
// first: nothing can keep a turn from ending.
func (t *timers) expire(c *Core) {
	for n := t.deadlines.Len(); n > 0 && t.deadlines.Next() <= c.now.Mono; n-- {
		c.reads.due(c, t.deadlines.Pop())
	}
	for n := t.calls.Len(); n > 0 && t.calls.Next() <= c.now.Mono; n-- {
		t.calls.Pop()(c)
	}
}

// turnSoon sees to it that the core comes to Core.settle without waiting.
func (c *Core) turnSoon() { c.timers.after(c.now.Mono, func(*Core) {}) }
