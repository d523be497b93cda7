package sim

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/protocol/batch"
)

// crowd has clients ask for more than brokers with little memory can do at once. What a leader holds for its producers
// comes free only by its followers, which have producers of their own.
func (c *clusterRun) crowd() {
	for range 2 + c.rng.IntN(4) {
		c.repeat(300*time.Millisecond, func(k *clusterClient, done func()) {
			p := anyOf(c, c.partsOf("bulk"))
			n, left := c.leader(p), 1+c.rng.IntN(12)
			answered := func() {
				if left--; left == 0 {
					done()
				}
			}
			for range left {
				if c.w.Chance(0.6) {
					k.produceBulk(n, answered)
					continue
				}
				k.fetch(n, p, c.rng.Int64N(int64(len(p.epochs)+1)), func(r *batch.Record, value string) {
					c.tell(p, r.Offset, value)
				}, func(int64, int64, protocol.Code) { answered() })
			}
		})
	}
}

// produceBulk writes a large batch to each of some partitions in one request, whoever leads them.
func (k *clusterClient) produceBulk(n *node, done func()) {
	c := k.run
	parts, name := c.partsOf("bulk"), fmt.Sprintf("bulk-%x/", c.rng.Uint64())
	req := produceTo(parts[0].tp.Topic, 0, nil)
	req.Topics[0].Partitions = nil
	for _, i := range c.rng.Perm(len(parts))[:1+c.rng.IntN(len(parts))] {
		var b batch.Builder
		b.Reset(batch.Options{})
		b.Add(c.w.now.Wall, []byte(strings.Repeat(name, c.rng.IntN(6000))), []byte(fmt.Sprint(name, i)), nil)
		v, _ := b.Finish()
		req.Topics[0].Partitions = append(req.Topics[0].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: v})
	}
	k.ask(n, req, func(r kmsg.Response) {
		defer done()
		if r == nil {
			return
		}
		for _, got := range r.(*kmsg.ProduceResponse).Topics[0].Partitions {
			code := protocol.Code(got.ErrorCode)
			c.check(code == protocol.None || code.Retriable(), "a greedy producer: %v", code)
			if code == protocol.None {
				c.w.Tally[Greedy]++
				c.tell(parts[got.Partition], got.BaseOffset, fmt.Sprint(name, got.Partition))
			}
		}
		if n.broker != nil && n.broker.Short() {
			c.w.Tally[Scarce]++
		}
	})
}
