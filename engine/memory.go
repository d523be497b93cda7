package engine

import (
	"millrace/internal/arena"
)

// A core's memory is shared by what is received, what is written and what readers hold.
// No part may take all of it. Requests that wait for storage hold their bytes, so storage
// must find room beside the largest heap of them; and on another core, too, whose requests
// may wait for this one.
// What connections may take is in engine/conn.

// pinPart: 1/8 is the hot tail that readers hold, before they wait for each other.
const pinPart = 8

// noteShort tells all cores whether memory is short here. Who holds it may be a connection
// of another core.
func (c *Core) noteShort() {
	short := c.net.Tight() || c.produces.lacksRoom() || len(c.transforms.ready) > 0 ||
		c.reads.pinned >= c.pinMax() || c.fetches.wide.crowded()
	if short != c.short {
		c.short = short
		c.changed.short++
		if !short {
			c.changed.short -= 2
		}
	}
}

// memoryShort says whether memory is short on some core.
func (c *Core) memoryShort() bool { return c.seen.short > 0 }

// pinMax is how many bytes of the hot tail readers may hold on this core.
func (c *Core) pinMax() int { return int(c.pool.Budget() / pinPart) }

// pinScarce is from how many of them on they get less at a time, and nothing is lent to sends.
func (c *Core) pinScarce() int { return c.pinMax() / 2 }

// trimStep is how much memory a core gives back to the kernel at a time.
const trimStep = 64 << 20

// limitMemory sets the core's budget, as far as requests under way allow. Written data that is kept for readers gives
// way, and free memory beyond the budget goes back to the kernel, a step at each call.
func (c *Core) limitMemory(limit int64) {
	budget := c.net.Shrink(limit)
	c.pool.SetBudget(budget)
	if c.pool.Mapped() <= budget {
		return
	}
	if c.shard != nil {
		c.shard.Yield(arena.MinSize)
	}
	c.tell(func() { c.pool.Trim(trimStep) })
}
