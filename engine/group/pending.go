package group

import (
	"cmp"
	"encoding/binary"
	"slices"

	"millrace/engine/coord"
	"millrace/protocol"
)

// Offsets that are committed within a transaction hold when it is committed, and only if nothing
// newer was committed for the partition meanwhile: the log's order counts, not that of the markers.

// place is a partition of a topic.
type place struct {
	topic     string
	partition int32
}

func (a place) compare(b place) int {
	return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}

// pendingOffset is an offset committed within a transaction that has no end yet.
type pendingOffset struct {
	producer int64
	commit   commit
	stored   bool // it is durable; all after it in its list are not, or later in the log
	over     bool // something newer holds: it will not
}

// pendingOffsetCost is what a pending offset takes beside its metadata, by estimate.
const pendingOffsetCost = 260

// openTxn is where a producer has pending offsets.
type openTxn struct {
	places []placeIn
	groups map[string]bool
}

type placeIn struct {
	*offsetStore
	place
}

// suspend returns the change that adds a pending offset, which nobody sees until it is durable.
func (o *offsetStore) suspend(topic string, partition int32, producer int64, c commit) change {
	if o.pending == nil {
		o.pending = make(map[place][]*pendingOffset)
	}
	n, at := &pendingOffset{producer: producer, commit: c}, place{topic, partition}
	o.pending[at] = append(o.pending[at], n)
	o.charge(pendingOffsetCost + o.key + len(c.metadata))
	return change{in: o, topic: topic, partition: partition, pending: n}
}

// settle makes a pending offset of a group known that is durable, or forgets it. It takes the place of
// an older one of the same transaction.
func (ch *change) settle(group string, code protocol.Code) {
	o, n, known := ch.in, ch.pending, false
	o.lift(place{ch.topic, ch.partition}, func(x *pendingOffset) bool {
		older := x != n && x.stored && x.producer == n.producer
		known = known || older
		return older && code == protocol.None || x == n && code != protocol.None
	})
	if code != protocol.None {
		return
	}
	n.stored = true
	if known || o.home.gone {
		return
	}
	p := o.home
	t := p.txns[n.producer]
	if t == nil {
		t = &openTxn{groups: make(map[string]bool)}
		if p.txns == nil {
			p.txns = make(map[int64]*openTxn)
		}
		p.txns[n.producer] = t
	}
	t.places = append(t.places, placeIn{o, place{ch.topic, ch.partition}})
	if !t.groups[group] {
		t.groups[group] = true
		p.open(group, 1)
	}
}

// lift removes those pending offsets of a partition that away says.
func (o *offsetStore) lift(at place, away func(n *pendingOffset) bool) {
	if o.pending[at] == nil {
		return
	}
	kept := slices.DeleteFunc(o.pending[at], func(n *pendingOffset) bool {
		gone := away(n)
		if gone {
			o.charge(-pendingOffsetCost - o.key - len(n.commit.metadata))
		}
		return gone
	})
	o.pending[at] = kept
	if len(kept) == 0 {
		delete(o.pending, at)
	}
}

// open counts the open transactions in which a group has, or had, pending offsets.
func (p *partition) open(group string, by int) {
	if p.opened == nil {
		p.opened = make(map[string]int)
	}
	if p.opened[group] += by; p.opened[group] == 0 {
		delete(p.opened, group)
	}
}

// overtake notes that an offset has become durable outside of the transactions that have pending ones
// of the partition; dropped: that it was deleted, and they with it.
func (o *offsetStore) overtake(topic string, partition int32, dropped bool) {
	if len(o.pending) == 0 {
		return
	}
	o.lift(place{topic, partition}, func(n *pendingOffset) bool {
		n.over = n.over || n.stored
		return n.stored && dropped
	})
}

// none says whether there are no offsets, nor may there be some when transactions end.
func (o *offsetStore) none() bool { return len(o.topics)+len(o.pending) == 0 }

// isPending says whether a transaction without an end has an offset of the partition.
func (o *offsetStore) isPending(topic string, partition int32) bool {
	list := o.pending[place{topic, partition}]
	return len(list) > 0 && list[0].stored
}

// Marker ends a transaction: in a load, and when a marker has become durable in the partition. What
// was pending of its producer holds now, or is forgotten. All batches before the marker must have been
// reported by Appended.
func (c *Coordinator) Marker(partitionID int32, m coord.Marker) {
	p := c.partitions[partitionID]
	if p == nil {
		return
	}
	t := p.txns[m.Producer]
	if t == nil {
		return
	}
	delete(p.txns, m.Producer)
	for _, at := range t.places {
		at.decide(at.place, m)
	}
	for name := range t.groups {
		p.open(name, -1) // a group that is left with nothing stays until it expires: a load would find it, too
	}
}

// decide ends what a transaction has pending of a partition.
func (o *offsetStore) decide(at place, m coord.Marker) {
	i := slices.IndexFunc(o.pending[at], func(n *pendingOffset) bool { return n.stored && n.producer == m.Producer })
	if i < 0 {
		return // it was deleted
	}
	n := o.pending[at][i]
	if m.Commit && !n.over {
		o.put(at.topic, at.partition, n.commit)
		for _, older := range o.pending[at][:i] {
			older.over = true
		}
	}
	o.lift(at, func(x *pendingOffset) bool { return x == n })
}

// loadPending takes an offset of a transaction from the log. False: it is none.
func (c *Coordinator) loadPending(p *partition, e coord.Entry) bool {
	name, topic, n, ok := parseOffsetKey(e.Key)
	if !ok || e.Value == nil || binary.BigEndian.Uint16(e.Key) > offsetKeyVersion {
		return false
	}
	to, ok := readCommit(e.Value)
	if !ok {
		return false
	}
	g := p.groups[string(name)]
	if g == nil {
		g = c.newGroup(p, string(name))
		g.since = -1
	}
	ch := g.offsets.suspend(string(topic), n, e.Producer, to)
	ch.settle(g.name, protocol.None)
	return true
}
