package engine

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"millrace/engine/group/record"
	shares "millrace/engine/group/share"
	"millrace/engine/share/state"
	"millrace/internal/admin/status"
	"millrace/protocol"
)

// ExplainGroup says what a group waits for, nil if there is none.
func (b *Broker) ExplainGroup(name string) (*status.GroupState, error) {
	s, err := b.groupState(name)
	if s == nil {
		return nil, err
	}
	snap, err := b.Snapshot()
	if err != nil {
		return nil, err
	}
	for _, g := range snap.Groups {
		if g.Name == name {
			s.Offsets = g.Offsets
		}
	}
	worst := s.Furthest()
	if worst == nil || worst.Lag <= 0 {
		return s, nil
	}
	readers, err := ask(b, func(c *Core) []status.GroupMember {
		return c.groups.rules.Readers(name, worst.Topic, worst.Partition)
	}, func(*[]status.GroupMember) {})
	s.Behind = slices.Concat(readers...)
	return s, err
}

// groupState is that without offsets.
func (b *Broker) groupState(name string) (*status.GroupState, error) {
	type answer struct {
		state *status.GroupState
		code  protocol.Code
	}
	answers, err := ask(b, func(c *Core) (a answer) {
		a.state, a.code = c.groups.rules.Explain(c.now, name)
		return a
	}, func(*answer) {})
	for _, a := range answers {
		if a.code == protocol.CoordinatorLoadInProgress {
			return nil, errors.New("its coordinator is loading")
		} else if a.state != nil {
			return a.state, nil
		}
	}
	return nil, err
}

func (c *Core) groupFigures() []status.Group {
	listed, _ := c.groups.rules.List(nil, nil, nil) // of the partitions that are loaded
	byName := make(map[string]*status.Group, len(listed))
	groups := make([]status.Group, len(listed))
	for i, g := range listed {
		members, balancer := c.groups.rules.Count(g.Group)
		groups[i] = status.Group{
			Name: g.Group, Type: strings.ToLower(g.GroupType), State: g.GroupState, Protocol: balancer,
			Members: members, Rebalances: c.groups.rules.Rebalances(g.Group),
		}
		byName[g.Group] = &groups[i]
		if m, _ := c.groups.rules.Members(shares.Name, g.Group); m != nil {
			groups[i].Offsets = unknownOffsets(m.(*shares.Group).Initialized())
		}
	}
	counts := make(map[string]int, len(listed)) // lists that grow would leave twice their size as garbage
	c.groups.rules.Each(func(group, _ string, _ int32, _, _ int64) { counts[group]++ })
	for i := range groups {
		groups[i].Offsets = slices.Grow(groups[i].Offsets, counts[groups[i].Name])
	}
	c.groups.rules.Each(func(group, topic string, partition int32, offset, _ int64) {
		if g := byName[group]; g != nil {
			g.Offsets = append(g.Offsets, status.GroupOffset{
				Topic: topic, Partition: partition, Committed: offset, Lag: -1, LagTime: -1,
			})
		}
	})
	return groups
}

// shareOffsets are those of the states on this core, by group. The groups themselves may be on others.
func (c *Core) shareOffsets() map[string][]status.GroupOffset {
	all := make(map[string][]status.GroupOffset)
	c.shares.rules.Each(func(k state.Key, first, settled int64) {
		if top := c.topics.image.TopicByID(k.Topic); top != nil {
			all[k.Group] = append(all[k.Group], status.GroupOffset{
				Topic: top.Name, Partition: k.Partition, Committed: first, Settled: settled, Lag: -1, LagTime: -1,
			})
		}
	})
	return all
}

func unknownOffsets(topics []record.Named) (list []status.GroupOffset) {
	for _, t := range topics {
		for _, n := range t.Partitions {
			list = append(list, status.GroupOffset{Topic: t.Name, Partition: n, Committed: -1, Lag: -1, LagTime: -1})
		}
	}
	return list
}

// joinShares gives share groups the offsets that are known here, and sorts those of all groups.
func joinShares(s *status.Snapshot, known map[string][]status.GroupOffset) {
	byPlace := func(a, b status.GroupOffset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}
	for i := range s.Groups {
		g := &s.Groups[i]
		g.Offsets = append(g.Offsets, known[g.Name]...)
		slices.SortFunc(g.Offsets, func(a, b status.GroupOffset) int {
			return cmp.Or(byPlace(a, b), cmp.Compare(b.Committed, a.Committed))
		})
		g.Offsets = slices.CompactFunc(g.Offsets, func(a, b status.GroupOffset) bool { return byPlace(a, b) == 0 })
		delete(known, g.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(known)) {
		slices.SortFunc(known[name], byPlace)
		s.Shares = append(s.Shares, status.Group{Name: name, Offsets: known[name]})
	}
}
