package streams

import (
	"maps"
	"slices"

	"millrace/engine/group/record"
)

// Group is one streams group: what its records say, and counts of that.
type Group struct {
	name     string
	epoch    *record.StreamsEpoch
	target   *record.TargetEpoch
	topology *record.Topology
	members  map[string]*Member

	joined    int             // members that have metadata
	active    map[task]int    // who processes it, or gives it back
	processes map[holding]int // which processes have it, in which role
	sources   map[string]string
	bytes     int

	// What follows is of this process only.
	plan       *plan
	seen       int64  // version of the topics that the plan is for
	delayed    bool   // it waits for others to join
	assigning  *Job   // a helper computes targets
	reserved   int    // tasks of the last targets: they count before members have taken them
	endpoints  int32  // rises when the tasks of members that have endpoints change, or their topics
	shutdownBy string // who wants the application to shut down
}

// Member is one member, by the records that there are of it.
type Member struct {
	ID      string
	Info    *record.StreamsMember
	Target  *record.StreamsTarget
	Current *record.StreamsCurrent
}

type task struct {
	subtopology string
	partition   int32
}

type holding struct {
	task
	role    int
	process string
}

// New returns a group without records.
func New(name string) *Group {
	return &Group{
		name: name, members: make(map[string]*Member), active: make(map[task]int),
		processes: make(map[holding]int), seen: -1,
	}
}

// Apply gives a key another value; nil: none. It returns the one before.
func (g *Group) Apply(k record.Key, v record.Value) (before record.Value) {
	switch k.Kind {
	case record.KindStreamsEpoch:
		before = record.Swap(&g.epoch, v)
	case record.KindStreamsTargetEpoch:
		before = record.Swap(&g.target, v)
	case record.KindTopology:
		before = record.Swap(&g.topology, v)
		g.plan, g.sources = nil, readers(g.topology)
	default:
		before = g.applyMember(k, v)
	}
	g.bytes += size(k, v) - size(k, before)
	return before
}

// readers says which subtopology reads a topic.
func readers(t *record.Topology) map[string]string {
	if t == nil {
		return nil
	}
	all := make(map[string]string)
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, name := range s.Sources {
			all[name] = s.ID
		}
		for j := range s.Repartitions {
			all[s.Repartitions[j].Name] = s.ID
		}
	}
	return all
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
	g.count(m, -1)
	switch k.Kind {
	case record.KindStreamsMember:
		before = record.Swap(&m.Info, v)
	case record.KindStreamsTarget:
		before = record.Swap(&m.Target, v)
	case record.KindStreamsCurrent:
		before = record.Swap(&m.Current, v)
	}
	g.count(m, 1)
	if m.Info == nil && m.Target == nil && m.Current == nil {
		delete(g.members, k.ID)
	}
	if g.joined == 0 {
		g.reserved = 0
	}
	return before
}

// count notes what a member adds to the group. In the middle of a load several may have a task.
func (g *Group) count(m *Member, by int) {
	if m.Info == nil {
		return
	}
	g.joined += by
	if m.Current == nil {
		return
	}
	for _, roles := range []*record.Roles{&m.Current.Assigned, &m.Current.Revoking} {
		for role, tasks := range roles {
			for _, s := range tasks {
				for _, n := range s.Partitions {
					t := task{s.Subtopology, n}
					if role == record.Active {
						record.Count(g.active, t, by)
					}
					record.Count(g.processes, holding{t, role, m.Info.Process}, by)
				}
			}
		}
	}
}

// What things take beside their strings and numbers, by estimate.
const (
	groupCost  = 900
	recordCost = 120
	memberCost = 270 // beside its records: with the time that it has left
	listCost   = 64
	textCost   = 16
	taskCost   = 8
	heldCost   = 160 // of a task in active and processes
)

// size is what a record takes of the heap, by estimate.
func size(k record.Key, v record.Value) int {
	n := recordCost + len(k.ID)
	switch v := v.(type) {
	case nil:
		return 0
	case *record.StreamsMember:
		n += memberCost + len(v.ClientID) + len(v.ClientHost) + len(v.Rack) + len(v.Process) + pairs(v.Tags)
		if v.Endpoint != nil {
			n += listCost + len(v.Endpoint.Host)
		}
	case *record.StreamsTarget:
		n += listCost + v.Len()*taskCost
	case *record.StreamsCurrent:
		n += 2*listCost + (v.Assigned.Len()+v.Revoking.Len())*heldCost
	case *record.Topology:
		for _, name := range topicsOf(v) {
			n += 3 * (listCost + len(name))
		}
		for i := range v.Subtopologies {
			n += subtopologySize(&v.Subtopologies[i])
		}
	}
	return n
}

// subtopologySize counts a name each time that it is there.
func subtopologySize(s *record.Subtopology) int {
	n := 3*listCost + len(s.ID)
	for _, name := range slices.Concat(s.Sources, s.SourceRegexes, s.Sinks) {
		n += textCost + len(name)
	}
	for _, info := range slices.Concat(s.Repartitions, s.Changelogs) {
		n += listCost + len(info.Name) + pairs(info.Configs)
	}
	for _, c := range s.Copartitioned {
		n += listCost + 2*(len(c.Sources)+len(c.SourceRegexes)+len(c.Repartitions))
	}
	return n
}

func pairs(list []record.Pair) (n int) {
	for _, p := range list {
		n += listCost + len(p.Key) + len(p.Value)
	}
	return n
}

// Bytes is what the group takes of the heap, by estimate.
func (g *Group) Bytes() int {
	return groupCost + len(g.name) + g.bytes + max(g.reserved-len(g.processes), 0)*heldCost
}

// forget ends a load: what is left of members that are none goes, as a broken log may have.
func (g *Group) forget() {
	for id, m := range g.members {
		if m.Info == nil {
			g.Apply(record.Key{Kind: record.KindStreamsTarget, ID: id}, nil)
			g.Apply(record.Key{Kind: record.KindStreamsCurrent, ID: id}, nil)
		}
	}
}

// Exists says whether there is such a group: a load may have met records that others undid.
func (g *Group) Exists() bool { return g.epoch != nil || g.joined > 0 }

// Len is the number of members.
func (g *Group) Len() int { return g.joined }

// Epoch is the group epoch. A new group begins with 1.
func (g *Group) Epoch() int32 {
	if g.epoch == nil {
		return 1
	}
	return g.epoch.Epoch
}

// TargetEpoch is the group epoch that the targets are for. Those of the first are empty.
func (g *Group) TargetEpoch() int32 {
	if g.target == nil {
		return 1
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

// current is what the member has; a new one has nothing.
func (m *Member) current() *record.StreamsCurrent {
	if m.Current == nil {
		return &record.StreamsCurrent{}
	}
	return m.Current
}

// target is what the member is to have.
func (m *Member) target() *record.Roles {
	if m.Target == nil {
		return &record.Roles{}
	}
	return &m.Target.Roles
}
