package engine

import (
	"millrace/protocol/batch"
	"millrace/protocol/hot"
)

// alignFrom is from which size on frames are aligned. That takes one receive more, and a chunk for each: the copy of a
// smaller one is hardly dearer.
const alignFrom = 256 << 10

// align is conn.Core.Align. It only guesses from what the client says: the request is checked when it is whole.
//
//hot:noalloc
func (c *Core) align(head []byte, size int) (at int, ok bool) {
	b, ok := hot.OnlyBatch(head, size)
	if !ok {
		return 0, false
	}
	top := c.topics.resolve(b.Topic.Name, b.Topic.ID)
	if top == nil || b.Partition < 0 || int(b.Partition) >= len(top.parts) {
		return 0, false
	}
	pl := &top.parts[b.Partition]
	if pl.elsewhere || pl.core != c.id || pl.part == nil || pl.part.gone {
		return 0, false
	}
	at, ok = pl.part.Log.Alignment(size)
	return at - b.At, ok
}

// appendBatch hands a batch to storage, with its receive buffer if it was aligned there.
func (c *Core) appendBatch(part *partition, s *produceSub, v batch.View) (base int64) {
	if in := s.task.aligned; in != nil && s.home == c.id {
		base, taken := c.shard.AppendReceived(part.Log, v, in, part.epoch, c.now.Wall)
		if taken {
			c.net.Given(in)
		}
		return base
	}
	base, _ = c.shard.AppendLeader(part.Log, v, part.epoch, c.now.Wall)
	return base
}
