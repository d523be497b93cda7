package engine

import (
	"millrace/internal/clock"
	"millrace/internal/mutant"
)

// Stopping: stop accepting and reading, let requests in flight finish, close connections,
// flush storage, end. Storage is drained when no core has a connection left: until then
// its requests may need this core.

const (
	// stopGrace is how long requests in flight may take at a stop.
	stopGrace = 3_000_000_000
	// drainGrace is how much longer a core waits for the others before it drains anyway.
	drainGrace = 500_000_000
	stopPause  = 5_000_000
)

// stop begins the clean end of this core.
func (c *Core) stop() {
	if c.stopping {
		return
	}
	c.stopping = true
	c.net.Stop()
	c.drainUntil = c.now.Mono + stopGrace
	c.timers.after(c.now.Mono+stopPause, (*Core).stopStep)
	c.hangUpIdle(false)
	if mutant.DrainAlone {
		c.stopStep()
	}
}

// stopStep closes connections that have nothing in flight, all of them when the grace
// is over. Storage is drained when no core had a connection at this step and at the one
// before: what their requests sent here has been handled in between, unless it waits for room or for a helper.
func (c *Core) stopStep() {
	c.hangUpIdle(c.now.Mono >= c.drainUntil)
	c.calm++
	if c.seen.conns > 0 || c.seen.moving > 0 || c.produces.held() || c.transforms.bytes > 0 {
		c.calm = 0
	}
	late := (c.now.Mono >= c.drainUntil+drainGrace || mutant.DrainAlone) && c.net.Figures().Live == 0
	if !c.draining && (c.calm > 1 || late) {
		c.draining = true
		c.replicas.Stop()
		c.peers.Stop()
		if c.shard != nil {
			c.shard.Drain()
		}
	}
	c.timers.after(c.now.Mono+stopPause, (*Core).stopStep)
}

// ending is how far the end of a core has come.
type ending struct {
	stopping   bool
	calm       int // steps of stopping at which no core had a connection
	draining   bool
	drainUntil clock.Instant
	failed     error // storage is dead
}

// ended says whether the driver may leave: everything is flushed, or nothing can be.
func (c *Core) ended() bool {
	return c.draining && c.peers.Quiet() && (c.shard == nil || c.shard.Drained() || c.shard.Err() != nil)
}
