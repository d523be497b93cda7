package engine

import (
	"millrace/engine/conn"
	"millrace/internal/clock"
	"millrace/protocol"
)

// What a core with connections does while a partition moves from one core to another.

// moves is a core's part in it. There is one move at a time.
type moves struct {
	busy   bool   // core 0: a move is on its way
	number uint64 // core 0: of the last one
	out    *moveOut

	askFrom clock.Instant // when endRelocation may be called again

	tp       protocol.TopicPartition // that is closed
	closed   bool
	produces []*produceTask  // wait for it to be opened, in order
	waiting  []func(c *Core) // and so do these
}

// closes says that nothing may begin on a partition.
func (m *moves) closes(tp protocol.TopicPartition) bool { return m.closed && m.tp == tp }

// closePartition lets no request begin on a partition; then is called when those are over that
// had begun.
func (c *Core) closePartition(tp protocol.TopicPartition, then func(c *Core)) {
	c.moves.tp, c.moves.closed = tp, true
	c.mark(tp, true, -1)
	c.produces.fence, c.produces.turned = then, false
	c.produces.pass(c)
}

// openPartition lets them begin again, on the core that has the partition now.
func (c *Core) openPartition(tp protocol.TopicPartition, core int) {
	m := &c.moves
	c.mark(tp, false, core)
	c.replicas.Moved()
	if !m.closes(tp) { // the next move's close, from another core, may have overtaken this
		return
	}
	m.closed, c.produces.fence = false, nil
	produces, waiting := m.produces, m.waiting
	m.produces, m.waiting = nil, nil
	for _, t := range produces {
		c.resumeProduce(t)
	}
	for _, begin := range waiting {
		begin(c)
	}
}

// mark notes where a partition is, as far as the topic is still there.
func (c *Core) mark(tp protocol.TopicPartition, closed bool, core int) {
	top := c.topics.byID[tp.Topic]
	if top == nil || int(tp.Partition) >= len(top.parts) {
		return
	}
	pl := &top.parts[tp.Partition]
	pl.migrating = closed
	if core >= 0 {
		pl.core = core
	}
}

// holdProduce keeps a request until the partition is opened. Later ones of its connection
// wait behind it: they may name the same partitions.
func (c *Core) holdProduce(t *produceTask) {
	c.net.Pause(t.to, conn.PauseMoving)
	c.moves.produces = append(c.moves.produces, t)
}

// resumeProduce starts a request that was held: its partitions may be elsewhere by now.
func (c *Core) resumeProduce(t *produceTask) {
	c.net.Unpause(t.to, conn.PauseMoving)
	for i := range t.subs {
		t.subs[i].used = false
	}
	for i := range t.parts {
		p := &t.parts[i]
		if p.core < 0 {
			continue
		}
		top := c.topics.byID[p.tp.Topic]
		if top == nil {
			p.core, p.code = -1, protocol.UnknownTopicOrPartition
			continue
		}
		core := top.parts[p.tp.Partition].core
		p.core = int32(core)
		t.subs[core].used = true
	}
	c.start(t)
}

// pass calls what waits for the requests that had begun. Tasks are counted by two ages in
// turn, so that those that begin meanwhile do not matter.
func (b *produceTable) pass(c *Core) {
	if b.fence == nil {
		return
	}
	if !b.turned && b.flying[1-b.age] == 0 {
		b.age, b.turned = 1-b.age, true
	}
	if b.turned && b.flying[1-b.age] == 0 {
		then := b.fence
		b.fence = nil
		then(c)
	}
}

// onOwner runs fn on the core that has a partition, when no move of it is on its way; with
// nil when it is gone.
func (c *Core) onOwner(tp protocol.TopicPartition, fn func(on *Core, p *partition)) {
	top := c.topics.byID[tp.Topic]
	switch {
	case c.moves.closes(tp):
		c.moves.waiting = append(c.moves.waiting, func(c *Core) { c.onOwner(tp, fn) })
	case !top.has(tp.Partition):
		fn(c, nil)
	case top.parts[tp.Partition].core != c.id:
		c.call(top.parts[tp.Partition].core, func(on *Core) { on.onOwner(tp, fn) })
	default:
		fn(c, top.parts[tp.Partition].part)
	}
}

// hasMoved says of a partition that is not here that it is on another core, or on its way.
func (c *Core) hasMoved(tp protocol.TopicPartition) bool {
	top := c.topics.byID[tp.Topic]
	return top.has(tp.Partition) && (top.parts[tp.Partition].core != c.id || top.parts[tp.Partition].migrating)
}
