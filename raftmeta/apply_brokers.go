package raftmeta

import (
	"fmt"
	"slices"
	"sort"

	"millrace/internal/mutant"
	"millrace/protocol"
)

func (c Register) apply(b *builder) Outcome {
	k, old := c.Broker, b.m.Broker(c.Broker.ID)
	out := one(protocol.None, "")
	if old != nil && old.Incarnation == k.Incarnation { // the same start, told twice
		out.BrokerEpoch = old.Epoch
		return out
	}
	// One that registered without peers has named no directory. It is the one that holds this log.
	same := old != nil && (old.Directory == k.Directory || old.Starts == 0)
	switch {
	case same && k.Starts <= old.Starts:
		return one(protocol.StaleBrokerEpoch, fmt.Sprintf("This is start %d of the data directory of node %d, and "+
			"start %d is known: it is an old copy.", k.Starts, k.ID, old.Starts))
	case old != nil && !same && !old.Fenced:
		return one(protocol.DuplicateBrokerRegistration, fmt.Sprintf("Node %d runs at %s.", k.ID, old.Peer))
	}
	for _, f := range b.m.features {
		if !k.Can(f) {
			return one(protocol.UnsupportedVersion, fmt.Sprintf(
				"The cluster has finalized %s=%d, which this program does not have.", f.Name, f.Level))
		}
	}
	k.Epoch, k.Changed, k.Fenced, k.ShuttingDown = int64(b.index), b.index, true, false
	if out.BrokerEpoch = k.Epoch; mutant.SameEpochRestart && same && c.Lossless && old.Active() {
		k.Fenced = old.Fenced
		b.putBroker(k)
		return out
	}
	b.putBroker(k)
	b.restarted(k.ID, func(w *change) {
		if same && c.Lossless || mutant.LossyEligible {
			return
		}
		switch w.lossy = []protocol.NodeID{k.ID}; {
		case c.Empty:
			w.Emptied = among(w.Replicas, slices.Concat(w.Emptied, w.lossy))
		case !same: // as when a start found the disk unmounted, and this one has it again
			w.Emptied = without(w.Emptied, k.ID)
		}
	})
	return out
}

// restarted takes a broker out of all in-sync sets, and with that ends its leader epochs (I8). loss adds what it
// may lack.
func (b *builder) restarted(id protocol.NodeID, loss func(*change)) {
	b.eachPartition(func(t *Topic, y Policy, i int) {
		if !slices.Contains(t.Partitions[i].Replicas, id) {
			return
		}
		c := change{Partition: t.Partitions[i]}
		c.ISR = without(c.ISR, id)
		loss(&c)
		b.change(t, y, i, c)
	})
}

func (b *builder) putBroker(k Broker) {
	b.dropBroker(k.ID)
	at := sort.Search(len(b.m.brokers), func(i int) bool { return b.m.brokers[i].ID > k.ID })
	b.m.brokers = slices.Insert(b.m.brokers, at, k)
}

func (b *builder) dropBroker(id protocol.NodeID) {
	b.m.brokers = slices.DeleteFunc(slices.Clone(b.m.brokers), func(k Broker) bool { return k.ID == id })
}

// Current says whether that start of a broker is the one that is registered.
func (m *Image) Current(who Member) bool {
	k := m.Broker(who.ID)
	return k != nil && k.Epoch == who.Epoch
}

// Eligible says whether that start of a broker may join an in-sync set (KIP-841, KIP-903).
func (m *Image) Eligible(who Member) bool {
	return m.Broker(who.ID).Active() && (m.Current(who) || mutant.NoBrokerEpoch)
}

func (c BrokerState) apply(b *builder) Outcome {
	out := Outcome{Items: make([]Item, len(c.Brokers))}
	b.m.brokers = slices.Clone(b.m.brokers)
	for i, who := range c.Brokers {
		k := b.m.Broker(who.ID)
		switch {
		case !b.m.Current(who):
			out.Items[i].Code = protocol.StaleBrokerEpoch
		case c.State == ShuttingDown && !k.ShuttingDown:
			k.ShuttingDown, k.Changed = true, b.index
		case c.State == Fenced && !k.Fenced, c.State == Unfenced && k.Fenced && !k.ShuttingDown:
			k.Fenced, k.Changed = !k.Fenced, b.index
		}
	}
	b.eachPartition(func(t *Topic, y Policy, i int) {
		p := &t.Partitions[i]
		isr := keep(p.ISR, b.active)
		if len(isr) == len(p.ISR) && p.Leader != NoLeader {
			return
		}
		if k := b.m.Broker(p.Leader); len(isr) == 0 && k != nil && !k.Fenced {
			isr = []protocol.NodeID{p.Leader} // it shuts down, and serves to the end what nobody can take over
		}
		c := change{Partition: *p}
		c.ISR = isr
		b.change(t, y, i, c)
	})
	return out
}

func (c Unregister) apply(b *builder) Outcome {
	if b.m.Broker(c.ID) == nil {
		return one(protocol.BrokerIdNotRegistered, fmt.Sprintf("Broker ID %d is not currently registered", c.ID))
	}
	b.dropBroker(c.ID)
	b.restarted(c.ID, func(w *change) { w.lossy = []protocol.NodeID{c.ID} })
	purged := Purged{Broker: c.ID}
	for _, d := range b.m.DeletedTopics() {
		purged.IDs = append(purged.IDs, d.ID)
	}
	purged.apply(b)
	return one(protocol.None, "")
}
