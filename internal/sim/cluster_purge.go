package sim

import (
	"fmt"
	"time"

	"millrace/protocol"
	"millrace/protocol/batch"
)

// In a purging run compaction removes tombstones and markers at once, and a broker is away meanwhile. Replicas must
// end with the same keys, and with no transaction open.

// compaction is the settings of a compacted topic.
func (c *clusterRun) compaction(more ...string) []string {
	if c.purging {
		more = []string{"min.cleanable.dirty.ratio", "0.01", "segment.ms", "100",
			"delete.retention.ms", anyOf(c, []string{"0", "200"})}
	}
	return append(more, "cleanup.policy", "compact")
}

// writeAndDelete deletes each of its keys some time after it has written it, and never writes it again.
func (c *clusterRun) writeAndDelete(p *modelPart) {
	count, lifetime := 0, 1+c.rng.IntN(40)
	c.repeat(20*time.Millisecond, func(k *clusterClient, done func()) {
		count++
		var b batch.Builder
		b.Reset(batch.Options{})
		b.Add(c.w.now.Wall, fmt.Append(nil, "key ", count), fmt.Append(nil, p, "/", count), nil)
		b.Add(c.w.now.Wall, fmt.Append(nil, "key ", count-lifetime), nil, nil)
		v, _ := b.Finish()
		k.produce(c.leader(p), p, v, -1, func(int64, protocol.Code) { done() })
	})
}

// stayAway kills a broker for as long as some rounds of compaction take.
func (c *clusterRun) stayAway() {
	if n := anyOf(c, c.nodes); n.broker != nil {
		n.crash(false)
		c.w.After(2*time.Second+c.upTo(4*time.Second), n.start)
	}
}

// readBetweenPurges is readAll, done again if it may have missed a tombstone as any consumer would.
func (c *clusterRun) readBetweenPurges(p *modelPart, n *node, start int64) map[int64]string {
	for r, _ := n.broker.Replica(p.tp); ; {
		before := r.Log.Purge()
		if got := c.readAll(p, func() *node { return n }, start); r.Log.Purge() == before {
			return got
		}
	}
}
