package state

import (
	"cmp"
	"slices"

	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/protocol"
)

// Loading is part of coord.Machine.
func (c *Coordinator) Loading(partitionID, count int32) {
	invariant.Check(c.partitions[partitionID] == nil)
	c.partitions[partitionID] = &partition{id: partitionID, loading: true, entries: make(map[Key]*entry)}
	c.count = count
}

// Load is part of coord.Machine. What cannot be read is counted and left out.
func (c *Coordinator) Load(partitionID int32, r coord.Entry) {
	p := c.partitions[partitionID]
	invariant.Check(p != nil && p.loading)
	p.log += recordOverhead + len(r.Key) + len(r.Value)
	k, kind, known, ok := readKey(r.Key)
	if !ok || r.Producer != coord.NoTransaction {
		if known {
			c.bad++
		}
		return
	}
	e := p.entries[k]
	if r.Value == nil {
		if e != nil && kind == snapshotKind {
			p.remove(c, e)
		}
		return
	}
	v, ok := readValue(kind, r.Value)
	if !ok {
		c.bad++
		return
	}
	if e == nil {
		e = p.insert(c, k)
	}
	switch {
	case kind == snapshotKind || !e.known:
		v.batches = merge(nil, v.batches, v.start)
		e.value, e.updates = *v, 0
	default:
		e.take(v)
		e.updates++
	}
	e.known = true
	c.weigh(e)
}

// Marker is part of coord.Machine: nobody writes here within a transaction.
func (c *Coordinator) Marker(int32, coord.Marker) {}

// LoadDone is part of coord.Machine.
func (c *Coordinator) LoadDone(now clock.Now, partitionID int32, out *coord.Effects) {
	c.begin(now, out)
	p := c.partitions[partitionID]
	p.loading = false
	for _, e := range slices.Clone(p.list) {
		if _, _, ok := c.o.Topics.ByID(e.key.Topic); !ok { // it was deleted while nobody had the partition
			c.bury(e)
		}
	}
}

// Unload is part of coord.Machine.
func (c *Coordinator) Unload(now clock.Now, partitionID int32, out *coord.Effects) {
	c.begin(now, out)
	p := c.partitions[partitionID]
	invariant.Check(p != nil)
	delete(c.partitions, partitionID)
	p.gone = true
	for len(p.list) > 0 {
		p.remove(c, p.list[len(p.list)-1])
	}
}

// rewriteFrom is how much log is worth to be cut, if Options do not say it.
const rewriteFrom = 1 << 20

// Crowded says whether the log of a partition is much longer than what it has to say.
func (c *Coordinator) Crowded(partitionID int32) bool {
	p := c.partitions[partitionID]
	return p != nil && !p.loading && p.log > cmp.Or(c.o.RewriteFrom, rewriteFrom)+4*p.live
}

// Rewrite writes all states of a partition anew, and calls done when they are durable (None): what was
// in the log before the call is needed no more.
func (c *Coordinator) Rewrite(now clock.Now, partitionID int32, out *coord.Effects, done func(protocol.Code)) {
	c.begin(now, out)
	p := c.partitions[partitionID]
	if p == nil || p.loading {
		done(protocol.NotCoordinator)
		return
	}
	p.log = 0
	left, result := 1, protocol.None
	settle := func(code protocol.Code) {
		if result == protocol.None {
			result = code
		}
		if left--; left == 0 {
			done(result)
		}
	}
	for _, e := range slices.Clone(p.list) {
		left++
		c.rewrite(e, settle)
	}
	settle(protocol.None)
}

func (c *Coordinator) rewrite(e *entry, settle func(protocol.Code)) {
	switch {
	case e.wait(func() { c.rewrite(e, settle) }):
	case e.home.gone:
		settle(protocol.NotCoordinator)
	case !e.known:
		settle(protocol.None)
	default:
		next := e.value
		c.whole(e, &next, settle)
	}
}

// TopicsDeleted ends the states of topics that are no more.
func (c *Coordinator) TopicsDeleted(now clock.Now, topics []protocol.TopicID, out *coord.Effects) {
	c.begin(now, out)
	gone := make(map[protocol.TopicID]bool, len(topics))
	for _, id := range topics {
		gone[id] = true
	}
	for id := range c.count {
		if p := c.partitions[id]; p != nil && !p.loading {
			for _, e := range slices.Clone(p.list) {
				if gone[e.key.Topic] {
					c.bury(e)
				}
			}
		}
	}
}

func (c *Coordinator) bury(e *entry) {
	if e.wait(func() { c.bury(e) }) || e.home.gone || !e.known {
		return
	}
	c.store(e, e.key.record(snapshotKind, nil), nil, func(protocol.Code) {})
}
