package engine

import (
	"slices"

	"millrace/engine/conn"
)

// What storage has no room for waits, and may be a second's work for the disk: a request of each producer. Small
// requests go ahead of that, though never of their own connection's. They spend a credit that the others earn, byte for
// byte, so they cannot starve them (docs/decisions/0083-small-requests-go-ahead.md).

// aheadCredit is the most bytes of it.
const aheadCredit = 256 << 10

// produceHold is the sub-requests that wait until storage admits them.
type produceHold struct {
	hold   []*produceSub  // in order
	ahead  int            // the first so many have gone ahead
	queued map[sender]int // the others
	spent  int            // of the credit

	forCommit bool   // in this turn there was room, but not in the next commit
	commits   uint64 // how many were sent then

	// A core's heavy producers are not read while requests of its own are held, on whichever core. If only the owner's
	// were left unread, those of the others would keep its hold filled, and it would never read again.
	heldOf []int // by home core: how many of hold
	heldAt int   // how many cores hold some of this one's
}

// sender is a connection of any core.
type sender struct {
	home int
	conn conn.Ref
}

func (s *produceSub) sender() sender { return sender{s.home, s.task.to.Conn()} }

// held says that appends wait for storage.
func (h *produceHold) held() bool { return len(h.hold) > 0 }

// lacksRoom says that they wait for more than a commit.
func (h *produceHold) lacksRoom() bool { return h.held() && !h.forCommit }

// behind says that some core's storage or helpers have no room for what this one's producers have sent.
func (h *produceHold) behind() bool { return h.heldAt > 0 }

// admit appends a sub-request now, or holds what storage has no room for yet. Local bytes must not be overwritten
// meanwhile, so the request is held with it.
func (h *produceHold) admit(c *Core, s *produceSub) {
	s.open = 1
	at, size := len(h.hold), s.task.size
	passes := at > h.ahead && size < conn.HeavyFrom && h.spent+size <= aheadCredit && h.queued[s.sender()] == 0
	if passes {
		at, h.spent = h.ahead, h.spent+size
	}
	if at == 0 && c.appendSub(s) {
		return
	}
	c.holdRequest(s)
	if h.hold = slices.Insert(h.hold, at, s); passes {
		h.ahead++
	} else {
		h.queued[s.sender()]++
	}
	if h.heldOf[s.home]++; h.heldOf[s.home] == 1 {
		c.call(s.home, func(home *Core) { home.produces.heldAt++ })
	}
}

// retry appends what storage admits now, in order.
func (h *produceHold) retry(c *Core) {
	n := 0
	h.forCommit = false
	for ; n < len(h.hold); n++ {
		from, size := h.hold[n].sender(), h.hold[n].task.size // once appended, it may be on its way home
		if !c.appendSub(h.hold[n]) {
			break
		}
		if n >= h.ahead {
			h.spent = max(h.spent-size, 0)
			if h.queued[from]--; h.queued[from] == 0 {
				delete(h.queued, from)
			}
		}
		if h.heldOf[from.home]--; h.heldOf[from.home] == 0 {
			c.call(from.home, func(home *Core) { home.produces.heldAt-- })
		}
	}
	h.hold, h.ahead = slices.Delete(h.hold, 0, n), max(h.ahead-n, 0)
}
