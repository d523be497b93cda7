package request

import (
	"millrace/internal/clock"
	"millrace/internal/list"
	"millrace/protocol"
)

// timeouts are the requests that wait for a group's coordinator, the oldest first.
type timeouts struct {
	waiting list.List[Request]
	armed   bool
	overdue int // weight of those that have timed out, and that the coordinator still has
}

// overdueMost bounds that weight, which no connection is charged for any more. Beyond it requests go on waiting, and so
// keep their clients from sending others.
const overdueMost = 16 << 20

// weight is about the heap that a request holds: decoded, and copied by its coordinator.
func (rq *Request) weight() int { return 1<<10 + 8*rq.size }

// timeout is a request's part of that.
type timeout struct {
	place list.Elem[Request]
	due   clock.Instant
	over  bool // its client has been told so
}

// LimitWait has the client told COORDINATOR_NOT_AVAILABLE unless Answer is called within Core.CommitTimeout, so that
// it looks for another coordinator. As in Kafka the request may take effect all the same. Message must not change
// from here on.
func (rq *Request) LimitWait() {
	c := rq.core
	if c.CommitTimeout == 0 {
		return
	}
	rq.timeout.due = c.Now().Add(c.CommitTimeout)
	if c.timeouts.waiting.Push(rq, &rq.timeout.place); !c.timeouts.armed {
		c.timeouts.armed = true
		c.After(rq.timeout.due, c.expire)
	}
}

func (c *Core) expire() {
	waiting := &c.timeouts.waiting
	for rq := waiting.First(); rq != nil; rq = waiting.First() {
		if rq.timeout.due > c.Now() {
			c.After(rq.timeout.due, c.expire)
			return
		}
		waiting.Remove(&rq.timeout.place)
		if rq.timeout.over = c.timeouts.overdue < overdueMost; rq.timeout.over {
			c.timeouts.overdue += rq.weight()
			rq.send(Refusal(rq.Message, protocol.CoordinatorNotAvailable))
		}
	}
	c.timeouts.armed = false
}

// end forgets a request that its handler has answered.
func (t *timeouts) end(rq *Request) {
	switch {
	case rq.timeout.place.In():
		t.waiting.Remove(&rq.timeout.place)
	case rq.timeout.over:
		t.overdue -= rq.weight()
	}
}
