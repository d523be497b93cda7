package engine

import (
	"slices"
	"time"

	"millrace/engine/admin"
	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
)

// coordinator is one kind of coordinator on a core: the topic that has its records, and the
// runtime that serves the partitions of it which are here.
type coordinator struct {
	*coord.Runtime
	topic  string
	parts  int32 // of the topic, as it was when this core met it; 0: there is none
	asked  bool  // the topic is being created
	askers []func(c *Core)
}

// runtimeOf is what a coordinator's runtime needs of this core, but for the machine.
func (c *Core) runtimeOf(topic string, machine coord.Machine) *coord.Runtime {
	return coord.New(coord.Options{
		Topic: topic, AppendTimeout: time.Duration(c.cfg.Groups.CommitTimeoutMs) * time.Millisecond,
		Codec: batch.Codec(c.cfg.Groups.Codec), SnapshotEach: c.cfg.snapshotEach,
		Ordered: topic == admin.TransactionsTopic && c.others == nil, Whole: topic == admin.SharesTopic,
		FS: c.cfg.FS, Dir: c.cfg.DataDir, Directory: c.directory.storage, Log: c.log,
	}, services{c}, machine)
}

// commitTimeout is how long groups' clients wait for replicas; 0: there are none.
func (c *Core) commitTimeout() time.Duration {
	if c.others == nil {
		return 0
	}
	return clock.Millis(int64(c.cfg.Groups.CommitTimeoutMs))
}

// coordinatorOf is whose records a partition has, nil: those of none.
func (c *Core) coordinatorOf(p *partition) *coordinator {
	if p.gone {
		return nil
	}
	return c.coordinatorWith(p.topic.meta.Name)
}

// coordinatorWith is the one whose records a topic has, nil: it has none.
func (c *Core) coordinatorWith(topic string) *coordinator {
	switch topic {
	case c.groups.topic:
		return &c.groups.coordinator
	case c.txns.topic:
		return &c.txns.coordinator
	case c.shares.topic:
		return &c.shares.coordinator
	}
	return nil
}

// install notes the topic, if it is there.
func (co *coordinator) install(c *Core) {
	if top := c.topics.byName[co.topic]; top != nil && co.parts == 0 {
		co.parts = int32(len(top.parts))
	}
}

// own begins to coordinate a partition, if this core has got the lead of it.
func (co *coordinator) own(c *Core, p *partition) {
	if co.install(c); p.Leads() && p.tp.Partition < co.parts && !co.Owns(p.tp.Partition) {
		co.Own(p.tp.Topic, p.tp.Partition, co.parts, local{c, p})
	}
}

// partitionOf has the records of a group or a transactional id; it is none while the topic does not exist.
func (co *coordinator) partitionOf(c *Core, id string) (tp protocol.TopicPartition) {
	if top := c.topics.byName[co.topic]; top != nil && co.parts > 0 {
		tp = protocol.TopicPartition{Topic: top.meta.ID, Partition: coord.PartitionOf(id, co.parts)}
	}
	return tp
}

// deleted gives all partitions up: the topic is gone.
func (co *coordinator) deleted() {
	for i := range co.parts {
		co.Leave(i, true)
	}
	co.parts = 0
}

// coreOf is the core that coordinates a group or a transactional id; this one while the topic does
// not exist: its machine says so.
func (co *coordinator) coreOf(c *Core, id string) int {
	if top := c.topics.byName[co.topic]; top != nil && co.parts > 0 {
		return top.parts[coord.PartitionOf(id, co.parts)].core
	}
	return c.id
}

// incomplete is the code for a list of all while a partition goes to another core: for a moment none has it.
func (co *coordinator) incomplete(c *Core) protocol.Code {
	if top := c.topics.byName[co.topic]; top != nil &&
		slices.ContainsFunc(top.parts, func(o owner) bool { return o.migrating }) {
		return protocol.CoordinatorLoadInProgress
	}
	return protocol.None
}

// hasTopic says that nobody has to wait for it.
func (co *coordinator) hasTopic() bool { return co.parts > 0 && !co.asked }

// ensureTopic creates the topic if it is absent, and calls then once its coordinators are ready.
func (co *coordinator) ensureTopic(c *Core, then func(c *Core)) {
	if co.hasTopic() {
		then(c)
		return
	}
	co.askers = append(co.askers, then)
	if co.asked {
		return
	}
	topic, it := c.admin.FirstUse(co.topic)
	if co.asked = it.Code == protocol.None; !co.asked {
		c.seldom.Say(c.now.Mono, co.topic, c.log.Warn, "no coordinators yet", "topic", co.topic, "why", it.Message)
		co.askers = nil
		then(c)
		return
	}
	c.propose(raftmeta.CreateTopics{Topics: []raftmeta.NewTopic{topic}}, func(o raftmeta.Outcome, err error) {
		if err == nil && o.Items[0].Code == protocol.None {
			c.log.Info("topic created by its first use", "topic", topic.Name, "partitions", len(topic.Replicas))
		}
		c.gather(c.everyCore(), func(on *Core, _ int, ok func()) {
			on.coordinatorWith(co.topic).WhenLoaded(ok)
		}, func() {
			co.asked = false
			askers := co.askers
			co.askers = nil
			for _, then := range askers {
				then(c)
			}
		})
	})
}
