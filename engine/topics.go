package engine

import (
	"slices"

	"millrace/engine/coord"
	"millrace/engine/replica"
	"millrace/internal/admin/status"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
	"millrace/segment"
)

// topic is what a core knows of one topic. Every core has its own.
type topic struct {
	meta   *raftmeta.Topic
	cfg    *configdef.TopicConfig
	policy raftmeta.Policy
	parts  []owner

	traffic status.Traffic // on this core: it stays when partitions go
}

// owner says which core has a partition.
type owner struct {
	core      int
	part      *partition // nil on other cores, and where this broker has never had a replica
	elsewhere bool       // this broker does not lead it
	migrating bool       // it is on its way to another core: no request begins
}

// partition is one partition on the core that owns it.
type partition struct {
	tp    protocol.TopicPartition
	topic *topic
	replica.Replica
	version    int32 // the partition epoch that it was assigned by
	cutting    bool  // it is assigned again when storage has done that
	epoch      int32
	watchers   []watcher // parked fetches, and sessions in which it is idle
	delayed    delayed
	pinBlocked bool // see readTable.pinBlocked
	gone       bool // the topic was deleted, or it is another core's now
	frozen     bool // it is about to become another core's
	commits    commitQueue
	shares     map[string]*sharePart // by group

	messagesIn uint64
}

// has says whether the topic is there and has a partition of this number.
func (t *topic) has(index int32) bool {
	return t != nil && index >= 0 && int(index) < len(t.parts)
}

// fault is why nothing of the partition is served: another broker leads it, or storage has set it aside.
func (p *partition) fault() protocol.Code {
	if !p.Leads() {
		return protocol.NotLeaderOrFollower
	}
	if p.Log.Fault() != nil {
		return protocol.KafkaStorageError
	}
	return protocol.None
}

// cluster is what a core knows of the cluster, and of its broker's place in it.
type cluster struct {
	cfg       *Config
	topics    topicTable
	configs   *configdef.Resolver
	directory directoryIDs
}

// topicTable is the topics as one core sees them: the image, joined with storage.
type topicTable struct {
	image  *raftmeta.Image
	byName map[string]*topic
	byID   map[protocol.TopicID]*topic
	parts  []*partition // by Log.User
	free   []uint32
	placed map[protocol.TopicPartition]int // the cores of partitions that moved before this start
	opened *raftmeta.Image                 // by which storage has made its logs, until it is installed
	due    []*partition                    // to be assigned when the table is whole
}

func (t *topicTable) init(placed map[protocol.TopicPartition]int, opened *raftmeta.Image) {
	t.placed, t.opened = placed, opened
	t.image = raftmeta.Empty()
	t.byName = make(map[string]*topic)
	t.byID = make(map[protocol.TopicID]*topic)
}

// find returns a partition of this core, or nil.
func (t *topicTable) find(tp protocol.TopicPartition) *partition {
	top := t.byID[tp.Topic]
	if top == nil || tp.Partition < 0 || int(tp.Partition) >= len(top.parts) {
		return nil
	}
	return top.parts[tp.Partition].part
}

// look is find for who has looked before and noted the partition in had: it is looked up again only when
// it has gone.
func (t *topicTable) look(had **partition, tp protocol.TopicPartition) *partition {
	if *had == nil || (*had).gone {
		*had = t.find(tp)
	}
	return *had
}

// resolve finds a topic by name, or by id when the name is empty; no allocation.
func (t *topicTable) resolve(name []byte, id protocol.TopicID) *topic {
	if len(name) > 0 {
		return t.byName[string(name)]
	}
	return t.byID[id]
}

// install makes img the image of this core: new topics and partitions get their logs,
// deleted ones lose them.
func (c *Core) install(img *raftmeta.Image) {
	t := &c.topics
	if first := t.opened; first != nil && c.others != nil { // topics may have been deleted since
		t.opened = nil
		c.install(first)
	}
	if img.Index() <= t.image.Index() && t.image.Index() > 0 || c.draining {
		return
	}
	before, d := t.image, raftmeta.Diff(t.image, img)
	t.image = img
	c.configureStorage()
	c.limitConns()
	c.dropAll(d.Deleted)
	for _, meta := range d.Created {
		c.update(nil, meta)
	}
	if inherits(d.Configs) {
		for _, meta := range img.Topics() {
			c.update(t.byID[meta.ID], meta)
		}
	} else {
		for _, ch := range d.Changed {
			c.update(t.byID[ch.New.ID], ch.New)
		}
	}
	if c.others != nil && !before.Current(c.member.self) { // nothing was done with other brokers so far
		t.due = slices.DeleteFunc(slices.Clone(t.parts), func(p *partition) bool { return p == nil })
	}
	if out := c.moves.out; out != nil && slices.Contains(t.due, out.part) { // last: requests that name others go on
		t.due = append(slices.DeleteFunc(t.due, func(p *partition) bool { return p == out.part }), out.part)
	}
	for _, p := range t.due {
		c.assign(p)
	}
	if t.due = nil; d.Brokers && c.others != nil {
		c.followBrokers(before)
	}
	c.logins.Install(img.Credentials())
	c.replicas.Moved()
	c.groups.install(c)
	c.txns.install(c)
	changed := func(id protocol.TopicID) bool { return before.TopicByID(id) != img.TopicByID(id) }
	c.txns.Do(func(*coord.Effects) { c.txns.rules.TopicsChanged(c.now, changed) })
	c.shares.install(c)
	c.serveHeld()
}

// inherits says whether one of the resources is the brokers' configs, which every topic
// inherits.
func inherits(changed []raftmeta.Resource) bool {
	return slices.ContainsFunc(changed, func(r raftmeta.Resource) bool {
		return r.Type == raftmeta.ResourceBroker
	})
}

func (c *Core) update(top *topic, meta *raftmeta.Topic) {
	t := &c.topics
	if top == nil {
		top = &topic{}
		t.byID[meta.ID] = top
	}
	t.byName[meta.Name] = top
	old, policy := top.meta, top.policy
	top.meta, top.policy = meta, t.image.Policy(meta)
	top.cfg = c.topicConfig(meta)
	lc := logConfig(meta.Name, top.cfg)
	for i := len(top.parts); i < len(meta.Partitions); i++ {
		tp := protocol.TopicPartition{Topic: meta.ID, Partition: int32(i)}
		pl := owner{core: segment.CoreOf(tp, c.cfg.Journals)}
		if core, moved := t.placed[tp]; moved {
			pl.core = core
		}
		pl.migrating = c.moves.closes(tp)
		if pl.core == c.id && c.stores(top, tp) {
			pl.part = c.newPartition(top, tp, lc)
		}
		top.parts = append(top.parts, pl)
	}
	for i := range top.parts {
		pl, now := &top.parts[i], &meta.Partitions[i]
		if pl.elsewhere = now.Leader != c.cfg.NodeID; pl.core != c.id {
			continue
		}
		if old != nil && i < len(old.Partitions) {
			c.elected(meta, i, &old.Partitions[i])
		}
		if pl.part == nil && !pl.migrating && slices.Contains(now.Replicas, c.cfg.NodeID) {
			pl.part = c.newPartition(top, protocol.TopicPartition{Topic: meta.ID, Partition: int32(i)}, lc)
		}
		if p := pl.part; p != nil {
			c.shard.Configure(p.Log, lc)
			if p.version == now.PartitionEpoch && policy == top.policy {
				p.Same(meta)
			} else {
				p.version, t.due = now.PartitionEpoch, append(t.due, p)
			}
		}
	}
}

// stores says whether this broker has a replica of a partition that it hears of, or what is left of one.
func (c *Core) stores(top *topic, tp protocol.TopicPartition) bool {
	l := c.shard.Find(tp)
	return slices.Contains(top.meta.Partitions[tp.Partition].Replicas, c.cfg.NodeID) || l != nil && !c.shard.Forget(l)
}

// elected counts the elections that this broker wins, and says it aloud if one is unclean.
func (c *Core) elected(t *raftmeta.Topic, i int, was *raftmeta.Partition) {
	p := &t.Partitions[i]
	if p.Leader != c.cfg.NodeID || p.LeaderEpoch == was.LeaderEpoch {
		return
	}
	if c.stats.Replicas.Elections++; p.Unclean != was.Unclean {
		c.stats.Replicas.Unclean++
		c.log.Warn("unclean leader election: committed records may be lost", "topic", t.Name, "partition", i,
			"leader_epoch", p.Unclean)
	}
}

func (c *Core) newPartition(top *topic, tp protocol.TopicPartition, lc segment.LogConfig) *partition {
	l := c.shard.Find(tp)
	if l == nil {
		l = c.shard.Create(tp, top.meta.Name, lc)
	}
	p := &partition{tp: tp, topic: top, version: -1}
	p.Log = l
	p.Same(top.meta)
	t := &c.topics
	if n := len(t.free); n > 0 {
		l.User = t.free[n-1]
		t.free = t.free[:n-1]
		t.parts[l.User] = p
	} else {
		l.User = uint32(len(t.parts))
		t.parts = append(t.parts, p)
	}
	return p
}

// dropAll forgets deleted topics. Coordinators hear of them together: each time they go through all that they have.
func (c *Core) dropAll(deleted []*raftmeta.Topic) {
	t := &c.topics
	var gone []*topic
	var names []string
	var ids []protocol.TopicID
	for _, meta := range deleted {
		if top := t.byID[meta.ID]; top != nil {
			gone, names, ids = append(gone, top), append(names, meta.Name), append(ids, meta.ID)
			delete(t.byID, meta.ID)
			if t.byName[meta.Name] == top {
				delete(t.byName, meta.Name)
			}
		}
	}
	if len(gone) == 0 {
		return
	}
	for _, co := range []*coordinator{&c.groups.coordinator, &c.txns.coordinator, &c.shares.coordinator} {
		if slices.Contains(names, co.topic) {
			co.deleted()
		}
	}
	c.groups.Do(func(out *coord.Effects) { c.groups.rules.TopicsDeleted(c.now, names, out) })
	c.shares.Do(func(out *coord.Effects) { c.shares.rules.TopicsDeleted(c.now, ids, out) })
	for _, top := range gone {
		c.drop(top)
	}
}

// drop ends the partitions of a deleted topic: its logs go, parked fetches are told.
func (c *Core) drop(top *topic) {
	t := &c.topics
	for i := range top.parts {
		p := top.parts[i].part
		if p == nil {
			continue
		}
		p.gone = true
		c.replicas.Pause(&p.Replica, true)
		c.endShares(p)
		p.commits.settle(c, 0, protocol.UnknownTopicOrPartition)
		c.reads.wake(c, p)
		t.parts[p.Log.User] = nil
		t.free = append(t.free, p.Log.User)
		c.shard.Drop(p.Log)
	}
}

// partitionOf is the partition of a log, or nil.
func (t *topicTable) partitionOf(l *segment.Log) *partition {
	if int(l.User) < len(t.parts) {
		if p := t.parts[l.User]; p != nil && p.Log == l {
			return p
		}
	}
	return nil
}
