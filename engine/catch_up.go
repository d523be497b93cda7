package engine

import (
	"math"
	"slices"

	"millrace/engine/request"
	"millrace/internal/mutant"
	"millrace/protocol"
)

// Kafka's brokers pass changes on to the controller (KIP-590), so a client counts on it that those which it has made
// through other brokers are known. Here the broker that is asked judges, once it knows as much as the controller did.

// catchUpSessions is how long a request waits for that. It outlasts an election.
const catchUpSessions = 2

// held is a request that waits for an image. It is zero when the wait is over.
type held struct {
	rq    *request.Request
	index uint64 // of that image; the highest until the controller has told it
	serve func()
}

// catchUp serves a request when the core's image has all that was agreed before. If that takes too long the answer is
// REQUEST_TIMED_OUT. If its client leaves it is dropped: it would escape that one's quota and memory budget.
func (c *Core) catchUp(rq *request.Request, serve func()) {
	if c.others == nil || c.admin.Local(rq.Message) || mutant.ChangeUnasked {
		serve()
		return
	}
	c.serveHeld()
	h := &held{rq, math.MaxUint64, serve}
	c.member.held = append(c.member.held, h)
	c.timers.after(c.now.Mono.Add(catchUpSessions*c.cfg.Cluster.Session), h.timeOut)
	h.ask(c)
}

func (h *held) ask(c *Core) {
	c.agreed(func(index uint64, err error) {
		switch {
		case h.rq == nil:
		case err != nil:
			c.timers.after(c.now.Mono.Add(eagerHeartbeat), h.ask)
		default:
			h.index = index
			h.try(c)
		}
	})
}

func (h *held) try(c *Core) {
	switch was := *h; {
	case h.rq == nil:
	case h.rq.Conn() == nil:
		*h = held{}
	case h.index <= c.topics.image.Index():
		*h = held{}
		was.serve()
	}
}

func (h *held) timeOut(*Core) {
	if rq := h.rq; rq != nil {
		*h = held{}
		rq.Deny(request.Refusal(rq.Message, protocol.RequestTimedOut))
	}
}

// serveHeld ends the waits that are over.
func (c *Core) serveHeld() {
	all := c.member.held
	c.member.held = nil
	for _, h := range all {
		h.try(c)
	}
	c.member.held = append(slices.DeleteFunc(all, func(h *held) bool { return h.rq == nil }), c.member.held...)
}
