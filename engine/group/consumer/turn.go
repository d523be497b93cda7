package consumer

import (
	"iter"
	"slices"

	"millrace/engine/group/record"
	"millrace/protocol"
)

// Topics resolves topics, from the cluster image of the moment.
type Topics interface {
	ByName(name string) (id protocol.TopicID, partitions int32, ok bool)
	ByID(id protocol.TopicID) (name string, partitions int32, ok bool)
}

// Catalog is all topics at one moment. Helpers read it: it never changes.
type Catalog struct {
	Version int64 // rises with every change of topics; it may rise without one
	Names   iter.Seq[string]
}

// Client is who sent a request.
type Client struct {
	ID   string
	Host string // as Java prints an InetAddress: "/127.0.0.1"
	// Describes says whether it may know of a topic; nil: of all. Helpers call it.
	Describes func(topic string) bool
}

// Options of one group; the names in the comments are Kafka's.
type Options struct {
	MaxSize            int      // group.consumer.max.size
	Assignors          []string // group.consumer.assignors: the first is the default
	HeartbeatInterval  int64    // group.consumer.heartbeat.interval.ms
	AssignmentInterval int64    // group.consumer.assignment.interval.ms
	RegexRefresh       int64    // group.consumer.regex.refresh.interval.ms
}

// World is what a turn sees beside the group.
type World struct {
	Options
	Now      int64 // milliseconds since the epoch
	Topics   Topics
	Catalog  Catalog
	MemberID func() string        // a new one
	Spare    func(bytes int) bool // whether the group may hold so many more
}

// Turn serves requests of one group, whose changes are stored in one go.
type Turn struct {
	World
	g       *Group
	Changes record.Changes
	Assign  *AssignJob // a helper is to compute targets
	Match   *MatchJob  // a helper is to match regexes
}

// Change is a record that was applied.
type Change = record.Change

// Begin begins a turn of a group.
func (g *Group) Begin(w World) *Turn { return &Turn{World: w, g: g} }

// Undo takes back changes, the last ones that there were. What helpers compute is of no use then.
func (g *Group) Undo(changes []Change) {
	g.assigning, g.matching, g.matched, g.seen = nil, nil, 0, -1
	for _, c := range slices.Backward(changes) {
		g.Apply(c.Key, c.Before)
	}
}

// set applies a record.
func (t *Turn) set(kind record.Kind, id string, v record.Value) {
	t.Changes.Set(t.g.Apply, record.Key{Kind: kind, Group: t.g.name, ID: id}, v)
}

// drop deletes a record, if there is one.
func (t *Turn) drop(kind record.Kind, id string) {
	t.Changes.Drop(t.g.Apply, record.Key{Kind: kind, Group: t.g.name, ID: id})
}

// Keys are those of all records of the group, in the order in which Kafka expects them deleted.
func (g *Group) Keys() []record.Key {
	var all []record.Key
	key := func(kind record.Kind, id string, is bool) {
		if is {
			all = append(all, record.Key{Kind: kind, Group: g.name, ID: id})
		}
	}
	for _, id := range sorted(g.members) {
		m := g.members[id]
		key(record.KindCurrent, id, m.Current != nil)
		key(record.KindTarget, id, m.Target != nil)
		key(record.KindMember, id, m.Info != nil)
	}
	for _, regex := range sorted(g.regexes) {
		key(record.KindRegex, regex, true)
	}
	key(record.KindTargetEpoch, "", g.target != nil)
	key(record.KindPartitionMetadata, "", g.old)
	key(record.KindGroupEpoch, "", g.epoch != nil)
	return all
}

// dropMember deletes the records of a member, in the order in which Kafka expects that.
func (t *Turn) dropMember(id string) {
	t.drop(record.KindCurrent, id)
	t.drop(record.KindTarget, id)
	t.drop(record.KindMember, id)
}
