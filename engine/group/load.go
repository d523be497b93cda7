package group

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/group/consumer"
	"millrace/engine/group/record"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/protocol"
)

// Loading begins to own a partition of __consumer_offsets: its groups are answered with
// COORDINATOR_LOAD_IN_PROGRESS until LoadDone. Before it and after Unload the answer is
// NOT_COORDINATOR.
func (c *Coordinator) Loading(partitionID, count int32) {
	invariant.Check(c.partitions[partitionID] == nil)
	p := &partition{id: partitionID, loading: true, groups: make(map[string]*group)}
	p.expiry.fire = func() { p.expireNow(c) }
	c.partitions[partitionID], c.count = p, count
	c.order = append(c.order, p)
}

// Load replays one record, in offset order. Offsets of a transaction are pending until its marker.
// Records of other kinds and those that cannot be read are counted and left out.
func (c *Coordinator) Load(partitionID int32, e coord.Entry) {
	p := c.partitions[partitionID]
	invariant.Check(p != nil && p.loading)
	if e.Producer == coord.NoTransaction || !c.loadPending(p, e) {
		c.load(p, e.Key, e.Value)
	}
}

func (c *Coordinator) load(p *partition, key, value []byte) {
	if len(key) < 2 {
		c.bad++
		return
	}
	ok := true
	switch int16(binary.BigEndian.Uint16(key)) {
	case 0, offsetKeyVersion:
		ok = c.loadPlain(p, key, value) || c.loadOffset(p, key, value)
	case groupKeyVersion:
		ok = c.loadGroup(p, key, value)
	case 3, 4, 5, 6, 7, 8, 16: // the kinds of package record
		ok = c.loadConsumers(p, key, value)
	default:
		kind := c.kindOf(int16(binary.BigEndian.Uint16(key)))
		if kind == nil {
			c.skipped++
		} else {
			ok = c.loadPlugged(p, kind, key, value)
		}
	}
	if !ok {
		c.bad++
	}
}

func (c *Coordinator) loadOffset(p *partition, key, value []byte) bool {
	var k kmsg.OffsetCommitKey
	if k.ReadFrom(key) != nil {
		return false
	}
	g := p.groups[k.Group]
	if value == nil {
		if g != nil {
			ch := g.offsets.reserve(k.Topic, k.Partition, true)
			ch.apply(protocol.None)
		}
		return true
	}
	to, ok := readCommit(value)
	if !ok {
		return false
	}
	if g == nil {
		g = c.newGroup(p, k.Group)
		g.since = -1
	}
	ch := g.offsets.reserve(k.Topic, k.Partition, false)
	ch.commit = to
	ch.apply(protocol.None)
	return true
}

// readCommit reads an OffsetCommitValue of any version.
func readCommit(value []byte) (to commit, ok bool) {
	v := kmsg.NewOffsetCommitValue()
	if !knownVersion(value, offsetValueVersion) || v.ReadFrom(value) != nil {
		return to, false
	}
	to = commit{
		offset: v.Offset, at: v.CommitTimestamp, deadline: -1, epoch: -1,
		metadata: v.Metadata, topicID: v.TopicID,
	}
	if v.Version >= 3 {
		to.epoch = v.LeaderEpoch
	}
	if v.Version == offsetValueWithDeadline {
		to.deadline = v.ExpireTimestamp
	}
	return to, true
}

// knownVersion says whether a value is of a version that can be read, up to the newest.
func knownVersion(value []byte, newest uint16) bool {
	return len(value) >= 2 && binary.BigEndian.Uint16(value) <= newest
}

// groupValueRead is the newest GroupMetadataValue: flexible, not written by anybody yet.
const groupValueRead = 4

func (c *Coordinator) loadGroup(p *partition, key, value []byte) bool {
	var k kmsg.GroupMetadataKey
	if k.ReadFrom(key) != nil {
		return false
	}
	old := p.groups[k.Group]
	if value == nil {
		if old != nil {
			p.replace(old, k.Group).forgetIfBlank()
		}
		return true
	}
	v := kmsg.NewGroupMetadataValue()
	if !knownVersion(value, groupValueRead) || v.ReadFrom(value) != nil ||
		!plausible(&v) {
		return false
	}
	g := old
	if old == nil {
		g = c.newGroup(p, k.Group)
	} else {
		g = p.replace(old, k.Group)
	}
	g.restore(&v)
	return true
}

// replace forgets the classic members of a group.
func (p *partition) replace(old *group, name string) *group {
	s, o := old.consumers, old.plugged
	old.consumers, old.plugged, old.other = nil, nil, nil
	p.remove(old)
	g := old.c.newGroup(p, name)
	g.inherit(old.offsets)
	if s != nil {
		newConsumers(g, s.group)
	}
	if o != nil {
		newPlugged(g, o.kind, o.members)
	}
	return g
}

// loadConsumers takes a record of a consumer group. In the middle of a log that was compacted a group
// may have records of both types; which one it is turns out at the end.
func (c *Coordinator) loadConsumers(p *partition, key, value []byte) bool {
	k, ok := record.ReadKey(key)
	if !ok {
		return false
	}
	g := p.groups[k.Group]
	if value == nil {
		if g != nil && g.consumers != nil {
			g.consumers.group.Apply(k, nil)
			g.consumers.weigh()
		}
		return true
	}
	v, ok := record.Decode(k.Kind, value)
	if !ok {
		return false
	}
	if g == nil {
		g = c.newGroup(p, k.Group)
		g.since = -1
	}
	if g.consumers == nil {
		newConsumers(g, consumer.New(g.name))
	}
	g.consumers.group.Apply(k, v)
	g.consumers.weigh()
	return true
}

// settle decides what type a loaded group has, and says whether there is anything left of it.
func (g *group) settle() bool {
	if s := g.plugged; s != nil {
		if s.members.Exists() {
			return g.become(s)
		}
		g.plugged, g.other = nil, nil
		g.charge(-s.charged)
		if g.consumers != nil {
			g.other = g.consumers
		}
		if g.consumers == nil {
			return g.recorded() || !g.offsets.none()
		}
	}
	s := g.consumers
	if s == nil {
		return true
	}
	s.group.Loaded()
	members, _ := s.group.Len()
	if !s.group.Exists() || members == 0 && (len(g.members) > 0 || g.generation > 0) {
		g.consumers, g.other = nil, nil
		g.charge(-s.charged)
		return g.recorded() || !g.offsets.none()
	}
	s.weigh()
	if len(g.members) > 0 {
		n := g.home.replace(g, g.name)
		s = n.consumers
	}
	for _, m := range s.group.Members() {
		s.attend(record.Key{Kind: record.KindCurrent, ID: m.ID})
	}
	return true
}

// become makes a loaded group one of a Kind, whatever else there was under its name.
func (g *group) become(s *plugged) bool {
	if c := g.consumers; c != nil {
		g.consumers = nil
		g.charge(-c.charged)
	}
	if g.recorded() {
		s = g.home.replace(g, g.name).plugged
	}
	s.g.other = s
	s.loaded()
	return true
}

// plausible says whether the members of a record can be members of one group.
func plausible(v *kmsg.GroupMetadataValue) bool {
	ids, instances := make(map[string]bool), make(map[string]bool)
	for i := range v.Members {
		m := &v.Members[i]
		if v.Protocol == nil || m.MemberID == "" || ids[m.MemberID] {
			return false
		}
		ids[m.MemberID] = true
		if m.InstanceID != nil {
			if instances[*m.InstanceID] {
				return false
			}
			instances[*m.InstanceID] = true
		}
	}
	return true
}

func (g *group) restore(v *kmsg.GroupMetadataValue) {
	g.protocolType, g.protocol, g.generation = v.ProtocolType, v.Protocol, v.Generation
	g.since, g.blankRecord = -1, true
	if v.Version >= 2 {
		g.since = v.CurrentStateTimestamp
	}
	if v.Leader != nil {
		g.leader = *v.Leader
	}
	for i := range v.Members {
		r := &v.Members[i]
		m := &member{
			g: g, id: r.MemberID, instance: r.InstanceID,
			client:     Client{r.ClientID, r.ClientHost},
			session:    time.Duration(max(r.SessionTimeoutMillis, 0)) * time.Millisecond,
			assignment: bytes.Clone(r.Assignment),
			protocols:  []memberProtocol{{*v.Protocol, bytes.Clone(r.Subscription)}},
		}
		m.rebalance = m.session
		if r.RebalanceTimeoutMillis >= 0 {
			m.rebalance = time.Duration(r.RebalanceTimeoutMillis) * time.Millisecond
		}
		m.timer.fire = func() { g.sessionTimeout(m) }
		g.add(m, v.ProtocolType)
	}
	switch {
	case len(g.members) == 0:
		g.protocol, g.leader = nil, ""
	case v.Leader == nil || g.members[g.leader] == nil: // I10
		g.leader, g.state = g.first.id, PreparingRebalance
	default:
		g.state = Stable
	}
	g.learnTopics()
}

// resume starts the timers of a group that was restored.
func (g *group) resume() {
	for m := g.first; m != nil; m = m.next {
		g.alive(m)
	}
	switch {
	case g.state == PreparingRebalance:
		g.prepare("the group was stored in a rebalance")
	case len(g.members) > g.c.o.MaxSize:
		g.prepare("the group is larger than group.max.size")
	}
}

// LoadDone opens the partition for requests and starts the members' timers.
func (c *Coordinator) LoadDone(now clock.Now, partitionID int32, out *Effects) {
	c.begin(now, out)
	p := c.partitions[partitionID]
	invariant.Check(p != nil && p.loading)
	p.loading = false
	for _, g := range slices.Clone(p.list) {
		if !g.settle() {
			p.remove(g)
		}
	}
	for _, g := range p.list {
		g.resume()
	}
	c.allowance.Loaded(c.bytes)
	c.arm(&p.expiry, c.o.RetentionCheck)
}

// Unload gives a partition up: waiting members are told NOT_COORDINATOR. Batches under way
// are still to be reported.
func (c *Coordinator) Unload(now clock.Now, partitionID int32, out *Effects) {
	c.begin(now, out)
	p := c.partitions[partitionID]
	invariant.Check(p != nil)
	delete(c.partitions, partitionID)
	c.order = slices.DeleteFunc(c.order, func(o *partition) bool { return o == p })
	c.timers.cancel(&p.expiry)
	for len(p.list) > 0 {
		g := p.list[0]
		p.remove(g)
		for m := g.first; m != nil; m = m.next {
			g.failJoin(m, m.id, protocol.NotCoordinator)
			g.failSync(m, protocol.NotCoordinator)
		}
	}
	p.gone = true
}
