package clock

import "time"

// Steady is a wall clock for what is deleted because it is old: it does not follow a jump
// forward before that has stood for an hour of monotonic time, so that a clock which was
// set wrong can be set right again. Back it goes at once: to delete late is safe.
// Nor does it run ahead of a cluster, where all replicas lose what one of them deletes.
type Steady struct {
	wall  int64
	mono  Instant
	since Instant // when the jump was noticed; 0: there is none
	jump  int64   // its size
	began bool
}

const steadySettle = time.Hour

// Wall is the time in milliseconds since the epoch. The first call believes the clock.
func (c *Steady) Wall(n Now) int64 {
	passed := int64(n.Mono-c.mono) / int64(time.Millisecond)
	c.mono += Instant(passed) * Instant(time.Millisecond)
	c.wall += passed
	switch ahead := n.Wall - c.wall; {
	case !c.began:
		c.began, c.mono, c.wall = true, n.Mono, n.Wall
	case ahead <= Slack:
		c.wall, c.since = n.Wall, 0
	case c.since == 0, ahead > c.jump+Slack: // a further jump has an hour of its own
		c.since, c.jump = n.Mono, ahead
	case n.Mono.Sub(c.since) >= steadySettle:
		c.wall, c.since = n.Wall, 0
	}
	if n.Majority != 0 {
		return min(c.wall, n.Majority+Slack)
	}
	return c.wall
}
