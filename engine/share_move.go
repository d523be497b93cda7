package engine

import (
	"millrace/engine/share"
	"millrace/internal/clock"
)

// A core is no leader: what share groups have in flight of a partition goes with it to the next one, so that members
// keep their locks. Nothing of it may be on its way then, for that would come back to the old core.

// sharesRest says that no state is being read or written, and no records.
func (p *partition) sharesRest() bool {
	for _, s := range p.shares {
		if len(s.loading) > 0 || s.reading || s.writing > 0 {
			return false
		}
	}
	return true
}

// rests is told that a state was read or written, which a move may have waited for.
func (s *sharePart) rests(c *Core) {
	if out := c.moves.out; out != nil && out.part == s.part {
		c.turnSoon()
	}
}

// carryShares ends them here. Members that wait are woken, and ask the next core.
func (c *Core) carryShares(p *partition) (shares []*sharePart) {
	c.eachShare(p, func(s *sharePart, c *Core) {
		s.end(c)
		s.rules.Counts = share.Counts{} // this core keeps them
		shares = append(shares, &sharePart{
			key: s.key, rules: s.rules, epoch: s.epoch, size: s.size, members: s.members, wakes: clock.Never,
		})
		s.rules, s.members = nil, nil
	})
	return shares
}

// acceptShares goes on with them.
func (c *Core) acceptShares(p *partition, shares []*sharePart) {
	p.shares = make(map[string]*sharePart, len(shares))
	for _, s := range shares {
		s.part, p.shares[s.key.Group] = p, s
		s.arm(c)
	}
}
