package txn

import (
	"slices"

	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/protocol"
)

// Loading begins to own a partition of __transaction_state: its ids are answered with
// COORDINATOR_LOAD_IN_PROGRESS until LoadDone. Before it and after Unload the answer is
// NOT_COORDINATOR.
func (c *Coordinator) Loading(partitionID, count int32) {
	invariant.Check(c.partitions[partitionID] == nil)
	p := &partition{id: partitionID, loading: true, ids: make(map[string]*transaction)}
	p.expiry.fire = func() { p.expireNow(c) }
	c.partitions[partitionID], c.count = p, count
	c.order = append(c.order, p)
	c.ids.look()
}

// Load replays one record, in offset order. Those of other kinds and those that cannot be read are
// counted and left out.
func (c *Coordinator) Load(partitionID int32, e coord.Entry) {
	p := c.partitions[partitionID]
	invariant.Check(p != nil && p.loading)
	id, known, ok := idOf(e.Key)
	switch {
	case !known:
		c.skipped++
		return
	case !ok, e.Producer != coord.NoTransaction: // nobody writes these records within a transaction
		c.bad++
		return
	}
	t := p.ids[id]
	if e.Value == nil {
		if t != nil {
			p.remove(c, t)
		}
		return
	}
	s, ok := read(e.Value)
	if !ok {
		c.bad++
		return
	}
	if t == nil {
		t = p.insert(c, id)
	}
	t.state, t.known = s, true
	c.weigh(t)
}

// Marker is that of a transaction which wrote to __transaction_state: there is none.
func (c *Coordinator) Marker(int32, coord.Marker) {}

// LoadDone opens the partition for requests. Transactions whose end was decided come to it now, all
// others have the rest of their time.
func (c *Coordinator) LoadDone(now clock.Now, partitionID int32, out *Effects) {
	c.begin(now, out)
	p := c.partitions[partitionID]
	invariant.Check(p != nil && p.loading)
	p.loading, p.epoch = false, c.o.Epoch(partitionID)
	for _, t := range p.list {
		for i := range t.topics { // records have names alone
			t.topics[i].id, _, _ = c.o.Topics.ByName(t.topics[i].name)
		}
		if t.status == Ongoing {
			t.deadline = c.deadline(&t.state)
		}
		if t.status.decided() && !mutant.ForgetDecided {
			c.issue(t)
		}
		c.settled(t)
	}
	c.allowance.Loaded(c.bytes)
	c.arm(&p.expiry, now.Mono.Add(c.o.ExpirationCheck))
}

// Unload gives a partition up: requests that wait are told NOT_COORDINATOR. Batches and markers
// under way are still to be reported.
func (c *Coordinator) Unload(now clock.Now, partitionID int32, out *Effects) {
	c.begin(now, out)
	p := c.partitions[partitionID]
	invariant.Check(p != nil)
	delete(c.partitions, partitionID)
	c.order = slices.DeleteFunc(c.order, func(o *partition) bool { return o == p })
	c.alarms.Remove(&p.expiry.slot)
	p.gone = true
	for len(p.list) > 0 {
		t := p.list[len(p.list)-1]
		for len(t.waiting) > 0 {
			c.giveUp(t.waiting[0], protocol.NotCoordinator)
		}
		c.dropMarkers(t)
		p.remove(c, t)
	}
}

// insert makes a transactional id.
func (p *partition) insert(c *Coordinator, id string) *transaction {
	t := &transaction{id: id, home: p, index: len(p.list), state: unborn()}
	t.alarm.fire = func() { c.wake(t) }
	p.ids[id] = t
	p.list = append(p.list, t)
	c.weigh(t)
	return t
}

// remove forgets a transactional id.
func (p *partition) remove(c *Coordinator, t *transaction) {
	last := len(p.list) - 1
	p.list[t.index] = p.list[last]
	p.list[t.index].index = t.index
	p.list[last] = nil
	p.list = p.list[:last]
	delete(p.ids, t.id)
	c.alarms.Remove(&t.alarm.slot)
	c.bytes -= t.bytes
	t.bytes = 0
	c.owe(t, 0)
}
