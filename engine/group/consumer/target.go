package consumer

import (
	"maps"
	"slices"
	"strings"

	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/internal/clock"
)

// subscribed are the topics that somebody reads, in order.
func (g *Group) subscribed() []string {
	if len(g.patterns) == 0 {
		return sorted(g.names)
	}
	all := maps.Clone(g.names)
	for regex := range g.patterns {
		if r := g.regexes[regex]; r != nil {
			for _, t := range r.Topics {
				all[t] = 1
			}
		}
	}
	return sorted(all)
}

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// hash is of all that makes an assignment wrong when it changes: the subscribed topics that there
// are, their ids and their numbers of partitions. 0: none. It is kept: thousands of members may leave in one turn.
func (t *Turn) hash() int64 {
	g := t.g
	if g.hashedAt != t.Catalog.Version {
		g.hashed, g.hashedAt = assign.Hash(g.subscribed(), t.Topics), t.Catalog.Version
	}
	return g.hashed
}

// AssignJob is the computation of new targets, from a copy of what it needs.
type AssignJob struct {
	epoch    int32
	assignor string
	topics   []assign.Topic
	index    map[string]int32 // of the topics, by name
	members  []Member
	regexes  map[string]*record.Regex
}

// retarget begins new targets if the group has changed since the last ones. They follow at
// intervals, so that many members that join together cost one rebalance (KIP-1263).
func (t *Turn) retarget() {
	g := t.g
	if g.Epoch() <= g.TargetEpoch() && g.target != nil || g.assigning != nil || g.joined == 0 {
		return
	}
	if last := g.target; last != nil && last.At > 0 && clock.Within(t.Now, last.At, t.AssignmentInterval) {
		return
	}
	a, partitions := t.assigning()
	more := (partitions - max(g.reserved, len(g.owners))) * (ownedCost + partitionCost)
	if g.target != nil && !t.Spare(more) { // the first ones come with a join, and none is let in after too large ones
		return
	}
	if g.reserved = partitions; g.target != nil && assign.Heavy(len(a.members), partitions) {
		g.assigning, t.Assign = a, a
		return
	}
	t.assigned(a, a.Run())
}

// assigning copies what an assignor needs; records are not changed, so that they are shared.
func (t *Turn) assigning() (a *AssignJob, partitions int) {
	g := t.g
	a = &AssignJob{epoch: g.Epoch(), assignor: g.assignor(t.Assignors), index: make(map[string]int32)}
	for _, name := range g.subscribed() {
		if id, n, ok := t.Topics.ByName(name); ok {
			a.index[name] = int32(len(a.topics))
			a.topics = append(a.topics, assign.Topic{ID: id, Partitions: n})
			partitions += int(n)
		}
	}
	a.members = make([]Member, 0, g.joined)
	for _, m := range g.members {
		if m.Info != nil {
			a.members = append(a.members, Member{ID: m.ID, Info: m.Info, Target: m.Target})
		}
	}
	a.regexes = maps.Clone(g.regexes)
	return a, partitions
}

// Assignor is the group's, of those that are configured.
func (g *Group) Assignor(configured []string) string { return g.assignor(configured) }

// assignor is what most members wish for; of equals, the first that is configured.
func (g *Group) assignor(configured []string) string {
	best := configured[0]
	for _, name := range configured[1:] {
		if g.wishes[name] > g.wishes[best] {
			best = name
		}
	}
	return best
}

// Run computes the targets, by the ids of the members. It is pure, and may take milliseconds.
func (a *AssignJob) Run() []Member {
	slices.SortFunc(a.members, func(x, y Member) int { return strings.Compare(x.ID, y.ID) })
	byID := make([]int32, len(a.topics)) // the assignors have topics in the order of their ids
	for i := range byID {
		byID[i] = int32(i)
	}
	slices.SortFunc(byID, func(x, y int32) int { return assign.Compare(a.topics[x].ID, a.topics[y].ID) })
	place := make([]int32, len(byID))
	in := &assign.Group{Members: make([]assign.Member, len(a.members))}
	for i, was := range byID {
		place[was] = int32(i)
		in.Topics = append(in.Topics, a.topics[was])
	}
	for i := range a.members {
		m, to := &a.members[i], &in.Members[i]
		*to = assign.Member{ID: m.ID, Instance: m.Info.Instance, Last: m.target()}
		if i > 0 {
			if last := a.members[i-1].Info; m.Info.Regex == last.Regex && slices.Equal(m.Info.Topics, last.Topics) {
				to.Topics = in.Members[i-1].Topics
				continue
			}
		}
		to.Topics = a.topicsOf(m.Info, place)
	}
	for i, given := range assign.ByName(a.assignor)(in) {
		if m := &a.members[i]; m.Target == nil || !given.Equal(m.Target.Assignment) {
			m.Target = &record.Target{Assignment: given}
		}
	}
	return a.members
}

// topicsOf are the places of the topics that a member subscribes to.
func (a *AssignJob) topicsOf(m *record.Member, place []int32) []int32 {
	var list []int32
	names := [][]string{m.Topics}
	if r := a.regexes[m.Regex]; r != nil {
		names = append(names, r.Topics)
	}
	for _, some := range names {
		for _, name := range some {
			if i, ok := a.index[name]; ok {
				list = append(list, place[i])
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// Assigned takes the targets that a helper has computed.
func (t *Turn) Assigned(a *AssignJob, members []Member) {
	if t.g.assigning == a {
		t.g.assigning = nil
		t.assigned(a, members)
	}
}

// assigned makes targets hold. Who has left since is left out: the group epoch says so. A static
// member that came back under another id takes what was meant for it.
func (t *Turn) assigned(a *AssignJob, members []Member) {
	g := t.g
	for i := range members {
		m := g.Member(members[i].ID)
		if m == nil && members[i].Info.Instance != "" {
			m = g.static[members[i].Info.Instance]
		}
		if m == nil || m.Target != nil && m.Target.Equal(members[i].Target.Assignment) {
			continue
		}
		t.set(record.KindTarget, m.ID, members[i].Target)
	}
	t.set(record.KindTargetEpoch, "", &record.TargetEpoch{Epoch: a.epoch, At: t.Now})
}
