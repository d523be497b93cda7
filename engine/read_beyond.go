package engine

import (
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment"
)

// An offset beyond the end may be one that a newer leader has given, of which this broker has not heard: a lease keeps
// others from taking over for its silence, but not from being elected as preferred, or assigned. OFFSET_OUT_OF_RANGE
// would make the client give its position up. So the controller is asked first, after the fetch has come.

// beyondEnd are such reads of a core. One question is under way at a time.
type beyondEnd struct {
	asked, next []waiter
}

// refuseOffset answers a read outside of the log, now or later.
func (b *readTable) refuseOffset(c *Core, s *readSub, i int, part *partition, where segment.Where) {
	c.stats.FailedFetch++
	switch r := &s.reads[i]; {
	case !c.sure(part):
		r.code = protocol.NotLeaderOrFollower
	case where == segment.Below || !part.Shared() || mutant.BeyondUnasked:
		r.code = protocol.OffsetOutOfRange
	default:
		s.cold++
		b.beyond.next = append(b.beyond.next, waiter{sub: s, read: i})
		b.beyond.ask(c)
	}
}

func (x *beyondEnd) ask(c *Core) {
	if len(x.asked) > 0 || len(x.next) == 0 {
		return
	}
	x.asked, x.next = x.next, nil
	services{c}.Members(func(m raftmeta.Members, err error) {
		asked, current := x.asked, err == nil && c.topics.image.Index() >= m.Image
		x.asked = nil
		for _, w := range asked {
			r, code := &w.sub.reads[w.read], protocol.NotLeaderOrFollower
			if part := c.topics.look(&r.part, r.tp); current && part != nil && r.offset > part.Log.Marks().End {
				code = protocol.OffsetOutOfRange
			}
			c.reads.readCold(c, w.sub, w.read, segment.Result{Code: code})
		}
		x.ask(c)
	})
}
