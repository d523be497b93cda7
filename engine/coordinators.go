package engine

import (
	"time"

	"millrace/engine/admin"
	"millrace/engine/coord"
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
		Ordered: topic == admin.TransactionsTopic, Whole: topic == admin.SharesTopic,
		FS: c.cfg.FS, Dir: c.cfg.DataDir, Directory: c.directory, Log: c.log,
	}, services{c}, machine)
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

// install begins to coordinate the partitions that are new on this core.
func (co *coordinator) install(c *Core) {
	top := c.topics.byName[co.topic]
	if top == nil {
		return
	}
	if co.parts == 0 {
		co.parts = int32(len(top.parts))
	}
	for i := range co.parts {
		if p := top.parts[i].part; p != nil && !co.Owns(i) {
			co.Own(top.meta.ID, i, co.parts, local{c, p})
		}
	}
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
	co.asked = true
	topic, _ := c.admin.FirstUse(co.topic) // if it cannot be, the quorum says so, too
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
