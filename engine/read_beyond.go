package engine

import (
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/segment"
)

// refuseOffset answers a read outside of the log, now or later. An offset beyond the end may be one that a newer
// leader has given, and OFFSET_OUT_OF_RANGE would make the client give its position up.
func (b *readTable) refuseOffset(c *Core, s *readSub, i int, part *partition, where segment.Where) {
	c.stats.FailedFetch++
	switch r := &s.reads[i]; {
	case !c.sure(part):
		r.code = protocol.NotLeaderOrFollower
	case where == segment.Below || !part.Shared() || mutant.BeyondUnasked:
		r.code = protocol.OffsetOutOfRange
	default:
		s.cold++
		c.confirm(func(current bool) {
			r, code := &s.reads[i], protocol.NotLeaderOrFollower
			if part := c.topics.look(&r.part, r.tp); current && part != nil && r.offset > part.Log.Marks().End {
				code = protocol.OffsetOutOfRange
			}
			b.readCold(c, s, i, segment.Result{Code: code})
		})
	}
}
