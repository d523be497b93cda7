package engine

import "millrace/engine/txn"

// A failpoint is a moment at which a test lets the broker die (Config.Failpoint). Each step of a
// transaction has two: when the journal has its record and the disk does not, and when that is durable.

// Steps that are no state of the coordinator.
const (
	stepMarker        = "Marker"
	stepOffsetsMarker = "OffsetsMarker" // in __consumer_offsets
)

// Endings of the names of failpoints.
const (
	pointStaged  = "/staged"
	pointDurable = "/durable"
)

// Failpoints are the names of all of them.
func Failpoints() (names []string) {
	steps := []string{stepMarker, stepOffsetsMarker}
	for s := txn.Empty; s <= txn.PrepareEpochFence; s++ {
		steps = append(steps, s.String())
	}
	for _, step := range steps {
		names = append(names, step+pointStaged, step+pointDurable)
	}
	return names
}

// failpoint follows a step whose record was just stored.
func (c *Core) failpoint(step string) {
	reached := c.cfg.Failpoint
	if reached == nil {
		return
	}
	c.tell(func() { reached(step + pointStaged) })
	c.whenDurable(func(c *Core) { c.tell(func() { reached(step + pointDurable) }) })
}
