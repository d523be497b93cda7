package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/consumer"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// A group is of one type at a time. It changes its type while members use it, so that they can be
// rolled from one protocol to the other: always in one batch that deletes the records of one type
// and has those of the other.

// establish makes a consumer group where there is none, or one of the other type. join has the first
// member join; if it cannot, nothing has changed. It says why a classic group stays one.
func (c *Coordinator) establish(p *partition, old *group, name string,
	join func(t *consumer.Turn) bool, done func(protocol.Code)) (why string) {
	state := consumer.New(name)
	t := state.Begin(c.world(name))
	if old != nil && len(old.members) > 0 {
		if why := old.upgrade(t); why != "" {
			return why
		}
	}
	if !join(t) {
		return "" // it has said why
	}
	if old != nil {
		p.remove(old)
		for m := old.first; m != nil; m = m.next {
			old.failJoin(m, m.id, protocol.RebalanceInProgress)
			old.failSync(m, protocol.RebalanceInProgress)
		}
	}
	g := c.newGroup(p, name)
	if old != nil {
		g.inherit(old.offsets)
	}
	s := newConsumers(g, state)
	s.open, s.now, s.fresh, s.was, s.done = true, t, true, old, []func(protocol.Code){done}
	if old != nil && old.recorded() {
		s.add(Record{Key: groupKey(name)})
	}
	s.note(0)
	s.store()
	return ""
}

// upgrade makes the state of a consumer group of the classic one's, or says why not.
func (g *group) upgrade(t *consumer.Turn) (why string) {
	switch o := &g.c.o.Consumer; {
	case !o.Upgrade:
		return "group.consumer.migration.policy forbids it"
	case g.protocolType != consumerType:
		return "its members are no consumers"
	case len(g.members) > o.MaxSize:
		return "it is larger than group.consumer.max.size"
	}
	chosen := g.protocol
	if chosen == nil {
		name := g.selectProtocol()
		chosen = &name
	}
	heard := make([]consumer.Heard, 0, len(g.members))
	for m := g.first; m != nil; m = m.next {
		info := &record.Member{
			ClientID: m.client.ID, ClientHost: m.client.Host, RebalanceTimeout: int32(m.rebalance.Milliseconds()),
			Classic: &record.Classic{SessionTimeout: int32(m.session.Milliseconds())},
		}
		if m.instance != nil {
			info.Instance = *m.instance
		}
		for _, p := range m.protocols {
			at := len(info.Classic.Protocols)
			if p.name == *chosen { // it was told this one, and from now on its SyncGroup must name its first
				at = 0
			}
			offer := record.Protocol{Name: p.name, Metadata: p.metadata}
			info.Classic.Protocols = slices.Insert(info.Classic.Protocols, at, offer)
		}
		heard = append(heard, consumer.Heard{ID: m.id, Info: info, Assignment: m.assignment})
	}
	return t.Convert(g.generation, *chosen, g.state == Stable, heard)
}

// downgrade makes the turn under way the last one: only members of the classic protocol are left. The
// epoch that they know becomes their generation.
func (s *consumers) downgrade(epoch int32) {
	c := s.g.c
	members := s.group.Members()
	if !c.o.Consumer.Downgrade || len(members) > c.o.MaxSize {
		return
	}
	chosen := common(members)
	if chosen == "" {
		return
	}
	v := kmsg.GroupMetadataValue{
		Version: groupValueVersion, ProtocolType: consumerType, Generation: epoch,
		Protocol: &chosen, CurrentStateTimestamp: c.now.Wall,
	}
	toldOther := func(m *consumer.Member) bool { return m.Info.Classic.Protocols[0].Name != chosen }
	if s.group.Epoch() == epoch && s.group.State() == consumer.Stable && !slices.ContainsFunc(members, toldOther) {
		v.Leader = &members[0].ID // a static member came back, and nothing else
	}
	for _, m := range members {
		r := kmsg.NewGroupMetadataValueMember()
		r.MemberID, r.ClientID, r.ClientHost = m.ID, m.Info.ClientID, m.Info.ClientHost
		if m.Info.Instance != "" {
			r.InstanceID = &m.Info.Instance
		}
		r.RebalanceTimeoutMillis, r.SessionTimeoutMillis = m.Info.RebalanceTimeout, m.Info.Classic.SessionTimeout
		r.Subscription, _ = m.Info.Classic.Metadata(chosen)
		r.Assignment = s.now.Bytes(m, m.Holds())
		v.Members = append(v.Members, r)
	}
	var all []Record
	for _, k := range s.group.Keys() {
		all = append(all, Record{Key: k.AppendTo(nil)})
	}
	becomes := v.AppendTo(nil)
	all = append(all, Record{Key: groupKey(s.g.name), Value: becomes})
	if chunk(all, c.o.BatchMax()-s.size) < len(all) {
		return // it stays a consumer group: else the member that goes could never be removed
	}
	s.becomes = becomes
	for _, r := range all {
		s.add(r)
	}
}

// common is a protocol that all members support.
func common(members []*consumer.Member) string {
	for _, p := range members[0].Info.Classic.Protocols {
		all := true
		for _, m := range members {
			_, supports := m.Info.Classic.Metadata(p.Name)
			all = all && supports
		}
		if all {
			return p.Name
		}
	}
	return ""
}

// decided is part of turning. It ends a conversion, if there was one: the group that holds takes the place.
func (s *consumers) decided(code protocol.Code) {
	g, fresh, was, becomes := s.g, s.fresh, s.was, s.becomes
	s.fresh, s.was, s.becomes = false, nil, nil
	switch {
	case g.dead:
	case fresh && code != protocol.None:
		g.giveBack(was)
	case becomes != nil && code == protocol.None:
		g.home.remove(g)
		n := g.c.newGroup(g.home, g.name)
		n.inherit(g.offsets)
		var v kmsg.GroupMetadataValue
		if v.ReadFrom(becomes) == nil {
			n.restore(&v)
		}
		n.resume()
	}
}

// giveBack puts what a group was before in its place: it could not be stored.
func (g *group) giveBack(was *group) {
	g.home.remove(g)
	if was == nil {
		was = g.c.newGroup(g.home, g.name)
		was.inherit(g.offsets)
		was.forgetIfBlank()
		return
	}
	g.home.insert(was)
	was.rejoin("the group stays as it was")
}

// rejoin has all members join again, in a group that comes into its place with them.
func (g *group) rejoin(why string) {
	for m := g.first; m != nil; m = m.next {
		g.alive(m)
	}
	if len(g.members) > 0 || g.state != Empty {
		g.prepare(why)
	}
}

// vacate deletes an empty group for a member of a classic one, who joins then.
func (s *writes) vacate(j *joining) {
	g, c := s.g, s.g.c
	var records []Record
	for _, k := range g.other.keys() {
		records = append(records, Record{Key: k})
	}
	s.flying = true
	c.append(g.home, records, func(code protocol.Code) {
		s.flying = false
		if code != protocol.None {
			c.refuseJoin(j, "", storeError(code))
		} else {
			if !g.dead {
				g.home.remove(g)
				n := c.newGroup(g.home, g.name)
				n.inherit(g.offsets)
				n.forgetIfBlank()
			}
			c.join(j)
		}
		s.resume()
	})
}
