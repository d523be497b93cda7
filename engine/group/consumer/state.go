package consumer

import (
	"maps"
	"slices"

	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// Group is one consumer group: what its records say, and counts of that.
type Group struct {
	name    string
	epoch   *record.GroupEpoch
	target  *record.TargetEpoch
	members map[string]*Member
	regexes map[string]*record.Regex
	old     bool // there is a record of kind 4

	joined   int // members that have metadata
	classics int // of these, that use the classic protocol
	static   map[string]*Member
	names    map[string]int // subscribed topic → members
	patterns map[string]int // subscribed regex → members
	wishes   map[string]int // assignor → members
	owners   map[place]int  // partition → members that have it or give it back
	bytes    int

	// What follows is of this process only.
	assigning *AssignJob // a helper computes targets
	reserved  int        // partitions of the last targets: they count before members have taken them
	matching  *MatchJob  // a helper matches regexes
	matched   int64      // when it was begun last, in milliseconds since the epoch
	matchedAt int64      // version of the cluster's metadata then
	seen      int64      // version that the hash is of
	hashed    int64      // see Turn.hash
	hashedAt  int64      // version that it is of; -1: other topics are subscribed to since
}

// Member is one member, by the records that there are of it.
type Member struct {
	ID      string
	Info    *record.Member
	Target  *record.Target
	Current *record.Current
}

// place is a partition.
type place struct {
	topic     protocol.TopicID
	partition int32
}

// New returns a group without records.
func New(name string) *Group {
	return &Group{
		name: name, members: make(map[string]*Member), regexes: make(map[string]*record.Regex),
		static: make(map[string]*Member), names: make(map[string]int), patterns: make(map[string]int),
		wishes: make(map[string]int), owners: make(map[place]int), seen: -1, matchedAt: -1, hashedAt: -1,
	}
}

// Apply gives a key another value; nil: none. It returns the one before.
func (g *Group) Apply(k record.Key, v record.Value) (before record.Value) {
	switch k.Kind {
	case record.KindGroupEpoch:
		before = record.Swap(&g.epoch, v)
	case record.KindTargetEpoch:
		before = record.Swap(&g.target, v)
	case record.KindPartitionMetadata:
		if g.old {
			before = record.PartitionMetadata{}
		}
		g.old = v != nil
	case record.KindRegex:
		r := g.regexes[k.ID]
		before, g.hashedAt = record.Swap(&r, v), -1
		if g.regexes[k.ID] = r; r == nil {
			delete(g.regexes, k.ID)
		}
	default:
		before = g.applyMember(k, v)
	}
	g.bytes += size(k, v) - size(k, before)
	return before
}

func (g *Group) applyMember(k record.Key, v record.Value) (before record.Value) {
	m := g.members[k.ID]
	if m == nil {
		if v == nil {
			return nil
		}
		m = &Member{ID: k.ID}
		g.members[k.ID] = m
	}
	switch k.Kind {
	case record.KindMember:
		was, subscribed := m.Info, len(g.names)+len(g.patterns)
		g.count(m, -1)
		before = record.Swap(&m.Info, v)
		g.count(m, 1)
		if subscribed != len(g.names)+len(g.patterns) ||
			was != nil && m.Info != nil && (was.Regex != m.Info.Regex || !slices.Equal(was.Topics, m.Info.Topics)) {
			g.hashedAt = -1
		}
	case record.KindTarget:
		before = record.Swap(&m.Target, v)
	case record.KindCurrent:
		g.own(m, -1)
		before = record.Swap(&m.Current, v)
		g.own(m, 1)
	}
	if m.Info == nil && m.Target == nil && m.Current == nil {
		delete(g.members, k.ID)
	}
	if g.joined == 0 {
		g.reserved = 0
	}
	return before
}

// count notes what a member's metadata adds to the group.
func (g *Group) count(m *Member, by int) {
	if m.Info == nil {
		return
	}
	g.joined += by
	if m.Info.Classic != nil {
		g.classics += by
	}
	for _, t := range m.Info.Topics {
		record.Count(g.names, t, by)
	}
	if m.Info.Regex != "" {
		record.Count(g.patterns, m.Info.Regex, by)
	}
	if m.Info.Assignor != "" {
		record.Count(g.wishes, m.Info.Assignor, by)
	}
	switch {
	case m.Info.Instance == "":
	case by > 0:
		g.static[m.Info.Instance] = m
	case g.static[m.Info.Instance] == m:
		delete(g.static, m.Info.Instance)
	}
}

// own notes the partitions that a member has. In the middle of a load several may have one.
func (g *Group) own(m *Member, by int) {
	if m.Current == nil {
		return
	}
	for _, o := range []record.Owned{m.Current.Assigned, m.Current.Revoking} {
		for _, t := range o {
			for _, n := range t.Partitions {
				record.Count(g.owners, place{t.Topic, n}, by)
			}
		}
	}
}

// What things take beside their strings and numbers, by estimate.
const (
	groupCost     = 900
	recordCost    = 120
	memberCost    = 270 // beside its records: with the time that it has left
	topicCost     = 64
	partitionCost = 8
	ownedCost     = 60 // of a partition in owners, with its epoch
)

// size is what a record takes of the heap, by estimate.
func size(k record.Key, v record.Value) int {
	n := recordCost + len(k.ID)
	switch v := v.(type) {
	case nil:
		return 0
	case *record.Member:
		n += memberCost + 2*(len(v.Instance)+len(v.Regex))
		n += len(v.Rack) + len(v.ClientID) + len(v.ClientHost) + len(v.Assignor)
		for _, t := range v.Topics {
			n += topicCost + len(t)
		}
		if v.Classic != nil {
			for _, p := range v.Classic.Protocols {
				n += topicCost + len(p.Name) + len(p.Metadata)
			}
		}
	case *record.Target:
		n += len(v.Assignment)*topicCost + v.Len()*partitionCost
	case *record.Current:
		for _, o := range []record.Owned{v.Assigned, v.Revoking} {
			n += len(o)*topicCost + o.Set().Len()*ownedCost
		}
	case *record.Regex:
		for _, t := range v.Topics {
			n += topicCost + len(t)
		}
	}
	return n
}

// Bytes is what the group takes of the heap, by estimate.
func (g *Group) Bytes() int {
	return groupCost + len(g.name) + g.bytes + max(g.reserved-len(g.owners), 0)*ownedCost
}

// Loaded ends a load: what is left of members that are none is forgotten, as a broken log may have.
func (g *Group) Loaded() {
	g.reserved = len(g.owners)
	for id, m := range g.members {
		if m.Info == nil {
			g.Apply(record.Key{Kind: record.KindTarget, ID: id}, nil)
			g.Apply(record.Key{Kind: record.KindCurrent, ID: id}, nil)
		}
	}
}

// Exists says whether there is such a group: a load may have met records that others undid.
func (g *Group) Exists() bool { return g.epoch != nil || g.joined > 0 }

// Len is the number of members, and how many of them use the classic protocol.
func (g *Group) Len() (members, classic int) { return g.joined, g.classics }

// Epoch is the group epoch. A new group begins with 1.
func (g *Group) Epoch() int32 {
	if g.epoch == nil {
		return 1
	}
	return g.epoch.Epoch
}

// TargetEpoch is the group epoch that the targets are for.
func (g *Group) TargetEpoch() int32 {
	if g.target == nil {
		return 0
	}
	return g.target.Epoch
}

// Member finds a member by id.
func (g *Group) Member(id string) *Member {
	if m := g.members[id]; m != nil && m.Info != nil {
		return m
	}
	return nil
}

// Members are all members, by id.
func (g *Group) Members() []*Member {
	all := make([]*Member, 0, g.joined)
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		if m := g.members[id]; m.Info != nil {
			all = append(all, m)
		}
	}
	return all
}

// Subscribes says whether a member reads a topic.
func (g *Group) Subscribes(topic string) bool {
	if g.names[topic] > 0 {
		return true
	}
	for regex := range g.patterns {
		if r := g.regexes[regex]; r != nil && has(r.Topics, topic) {
			return true
		}
	}
	return false
}

func has(sorted []string, s string) bool {
	_, ok := slices.BinarySearch(sorted, s)
	return ok
}

// current is what the member has; a new one has nothing.
func (m *Member) current() *record.Current {
	if m.Current == nil {
		return &record.Current{Previous: -1}
	}
	return m.Current
}

// target is what the member is to have.
func (m *Member) target() assign.Assignment {
	if m.Target == nil {
		return nil
	}
	return m.Target.Assignment
}
