package engine

import (
	"millrace/engine/admin"
	"millrace/engine/coord"
	"millrace/engine/txn"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/replication"
	"millrace/segment"
	"millrace/segment/producer"
)

// endTxn writes a marker of this core's coordinator, and reports it there. In a partition of this core it
// comes behind the record that decides the transaction, and before the one that says that all markers
// are written; any other core must not have it before the decision is durable.
func (c *Core) endTxn(m txn.Marker) {
	report := func(c *Core, code protocol.Code) {
		c.txns.Do(func(out *txn.Effects) { c.txns.rules.Marked(c.now, m.Number, code, out) })
	}
	if c.others != nil { // journals of several brokers have no common order
		c.routeMarker(m, report)
		return
	}
	if p := c.topics.find(markerPartition(m)); p != nil && !c.moves.closes(p.tp) {
		c.writeMarker(p, m, func(code protocol.Code) { report(c, code) }, nil)
		return
	}
	if mutant.MarkerEarly {
		c.sendMarker(m, -1, report)
		return
	}
	c.whenDurable(func(c *Core) { c.sendMarker(m, -1, report) })
}

func markerPartition(m txn.Marker) protocol.TopicPartition {
	return protocol.TopicPartition{Topic: m.ID, Partition: m.Index}
}

// sendMarker has a marker written on the core that has its partition. then runs here once readers see it,
// and with it what it decides; or with the reason why it is not written.
func (c *Core) sendMarker(m txn.Marker, leaderEpoch int32, then func(c *Core, code protocol.Code)) {
	home := c.id
	c.onOwner(markerPartition(m), func(on *Core, p *partition) {
		done := func(code protocol.Code) { on.call(home, func(c *Core) { then(c, code) }) }
		if p == nil || replication.Fence(leaderEpoch, p.epoch) != protocol.None {
			done(on.topics.absent(markerPartition(m)))
			return
		}
		on.writeMarker(p, m, func(code protocol.Code) {
			if code != protocol.None {
				done(code)
			}
		}, done)
	})
}

// writeMarker ends a transaction in a partition of this core. stored hears at once whether it is in the log,
// committed when it is there for good.
func (c *Core) writeMarker(p *partition, m txn.Marker, stored, committed func(code protocol.Code)) {
	kind := batch.Abort
	if m.Commit {
		kind = batch.Commit
	}
	v := batch.EndTxn(&c.txns.builder, kind, m.Producer, m.Epoch, m.CoordinatorEpoch, c.now.Wall)
	if code := c.admitMarker(p, v, m.Version); code != protocol.None {
		stored(code)
		return
	}
	age := c.produces.begin()
	c.appendOwn(p, v, func(code protocol.Code) {
		if code == protocol.None && p.topic.meta.Name == admin.OffsetsTopic {
			c.groups.Marker(p.tp.Partition, coord.Marker{Producer: m.Producer, Epoch: m.Epoch, Commit: m.Commit})
		}
		c.produces.end(c, age)
		if committed != nil {
			committed(code)
		}
	})
	if p.topic.meta.Name == admin.OffsetsTopic {
		c.failpoint(stepOffsetsMarker)
	} else {
		c.failpoint(stepMarker)
	}
	stored(protocol.None)
}

// admitMarker says why a marker cannot be written, or not yet.
func (c *Core) admitMarker(p *partition, v batch.View, version int16) protocol.Code {
	if c.draining {
		return protocol.NotLeaderOrFollower
	}
	if code := c.mayAppend(p, acksAll); code != protocol.None {
		return code
	}
	m, _, _ := producer.MarkerOf(v)
	if verdict := p.Log.Producers().CheckMarker(m, txn.RaisesEpoch(version)); verdict != producer.Accept {
		return verdictCode(verdict)
	}
	if c.shard.AdmitMarker(len(v)) != segment.Admitted {
		return protocol.KafkaStorageError
	}
	return protocol.None
}
