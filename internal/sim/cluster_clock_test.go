package sim

import (
	"testing"
	"time"

	"millrace/protocol"
)

// What one broker deletes for its age all others delete, too, once it leads. So it takes a majority of clocks.
func TestOneClockAheadDeletesNothing(t *testing.T) {
	const years = 1 << 37
	for seed := range uint64(3) {
		w := New(seed)
		c := &clusterRun{w: w, rng: w.Rand(), cut: map[[2]protocol.NodeID]int{}}
		c.found(seed)
		p := c.part("data")
		c.writeInOrder(p, 1<<40)
		c.runFor(time.Second, never)
		c.ending = true
		c.runFor(time.Second, never)
		for i, n := range c.nodes {
			n.crash(false)
			n.w.ShiftWall(years)
			n.start()
			c.runFor(45*time.Second, never) // beyond log.initial.task.delay.ms
			deleted := false
			for _, id := range c.list.last().Partition(p.tp).Replicas {
				r, _ := c.nodes[id-1].broker.Replica(p.tp)
				deleted = deleted || r.Log.Marks().Start > 0
			}
			if deleted != (i+1 > len(c.nodes)/2) {
				t.Errorf("seed %d, %d of %d clocks ahead: deleted %v", seed, i+1, len(c.nodes), deleted)
			}
		}
		for _, n := range c.nodes {
			n.dropPools()
		}
	}
}
