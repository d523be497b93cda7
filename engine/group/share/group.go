package share

import (
	"maps"
	"slices"
	"time"

	"millrace/engine/group"
	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/internal/admin/status"
	"millrace/protocol"
)

// Name is the type of these groups, and their protocol type.
const Name = "share"

// Options of share groups; the names in the comments are Kafka's.
type Options struct {
	Topics  group.Topics
	Version func() int64 // rises with every change of topics; it may rise without one
	MaxSize int          // group.share.max.size
	Retry   time.Duration
	// Config is what holds for one group.
	Config func(group string) Config
}

// Config is what may be set for each group.
type Config struct {
	SessionTimeout     time.Duration // share.session.timeout.ms
	HeartbeatInterval  time.Duration // share.heartbeat.interval.ms
	AssignmentInterval time.Duration // share.assignment.interval.ms
}

// Defaults returns Kafka's defaults. Topics and Version are still to be set.
func Defaults() Options {
	return Options{
		MaxSize: 200,
		Retry:   30 * time.Second, // group.share.initialize.retry.interval.ms
		Config:  func(string) Config { return Config{45 * time.Second, 5 * time.Second, time.Second} },
	}
}

// Kind is for Options.Kinds of package group.
func Kind(o Options) group.Kind {
	return group.Kind{
		Name: Name, NoOffsets: true, // what it has read is with the share coordinators
		Records: []int16{
			int16(record.KindShareMember), int16(record.KindShareGroupEpoch), int16(record.KindShareTargetEpoch),
			int16(record.KindShareTarget), int16(record.KindShareCurrent), int16(record.KindShareStates),
		},
		New: func(name string) group.Members { return New(name, &o) },
	}
}

// Group is one share group: what its records say, and when the making of states was begun.
type Group struct {
	o       *Options
	name    string
	epoch   *record.ShareGroupEpoch
	target  *record.TargetEpoch
	states  *record.ShareStates
	members map[string]*member
	joined  int                        // members with metadata
	seen    int64                      // version of the topics that the hash is of; -1: none
	begun   map[protocol.TopicID]int64 // when the states of a topic were to be made, in milliseconds since the epoch
	ends    map[protocol.TopicID]int64 // and when they were to be deleted
	had     map[protocol.TopicID]int32 // see Begin.Had; it is replaced, never changed
	readers map[string]int             // how many members subscribe to a topic
	settled int64                      // version of the topics at which all had a state and a target; -1: none
	bytes   int
}

// member is one member, by the records that there are of it.
type member struct {
	id      string
	info    *record.ShareMember
	target  *record.Target
	current *record.ShareCurrent
}

var _ group.Members = (*Group)(nil)

// New returns a group without records.
func New(name string, o *Options) *Group {
	return &Group{
		o: o, name: name, members: make(map[string]*member), seen: -1, begun: make(map[protocol.TopicID]int64),
		readers: make(map[string]int), settled: -1,
	}
}

// apply gives a key another value; nil: none. It returns the one before.
func (g *Group) apply(k record.Key, v record.Value) (before record.Value) {
	switch k.Kind {
	case record.KindShareGroupEpoch:
		before = record.Swap(&g.epoch, v)
	case record.KindShareTargetEpoch:
		before = record.Swap(&g.target, v)
	case record.KindShareStates:
		before = record.Swap(&g.states, v)
	default:
		before = g.applyMember(k, v)
	}
	if k.Kind != record.KindShareCurrent {
		g.settled = -1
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
		m = &member{id: k.ID}
		g.members[k.ID] = m
	}
	switch k.Kind {
	case record.KindShareMember:
		g.count(m.info, -1)
		before = record.Swap(&m.info, v)
		g.count(m.info, 1)
	case record.KindShareTarget:
		before = record.Swap(&m.target, v)
	case record.KindShareCurrent:
		before = record.Swap(&m.current, v)
	}
	if m.info == nil && m.target == nil && m.current == nil {
		delete(g.members, k.ID)
	}
	return before
}

// count takes a member in or out; info may be nil.
func (g *Group) count(info *record.ShareMember, by int) {
	if info == nil {
		return
	}
	g.joined += by
	for _, topic := range info.Topics {
		if g.readers[topic] += by; g.readers[topic] == 0 {
			delete(g.readers, topic)
		}
	}
}

// size is what a record takes of the heap, by estimate.
func size(k record.Key, v record.Value) int {
	if v == nil {
		return 0
	}
	n := 150 + len(k.ID)
	sets := func(a assign.Assignment) {
		for i := range a {
			n += 40 + 4*len(a[i].Partitions)
		}
	}
	switch v := v.(type) {
	case *record.ShareMember:
		n += 200 + len(v.Rack) + len(v.ClientID) + len(v.ClientHost)
		for _, t := range v.Topics {
			n += 16 + len(t)
		}
	case *record.Target:
		sets(v.Assignment)
	case *record.ShareCurrent:
		sets(v.Assignment)
	case *record.ShareStates:
		for _, list := range [][]record.Named{v.Initializing, v.Initialized, v.Deleting} {
			for i := range list {
				n += 60 + len(list[i].Name) + 4*len(list[i].Partitions)
			}
		}
	}
	return n
}

// set applies a record and has it stored.
func (g *Group) set(t *group.Turn, kind record.Kind, id string, v record.Value) {
	k := record.Key{Kind: kind, Group: g.name, ID: id}
	before := g.apply(k, v)
	t.Store(group.Record{Key: k.AppendTo(nil), Value: record.Encode(v)}, func() {
		g.seen = -1
		g.apply(k, before)
	})
}

// firstEpoch is that of a group before anything has happened to it.
const firstEpoch = 1

// Epoch is the group's.
func (g *Group) Epoch() int32 {
	if g.epoch == nil {
		return firstEpoch
	}
	return g.epoch.Epoch
}

func (g *Group) targetEpoch() int32 {
	if g.target == nil {
		return 0
	}
	return g.target.Epoch
}

// subscribed are the topics that somebody reads, in order.
func (g *Group) subscribed() []string { return sorted(g.readers) }

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// hash is of the subscribed topics that there are, their ids and numbers of partitions. 0: none.
func (g *Group) hash() int64 {
	return assign.Hash(g.subscribed(), g.o.Topics)
}

// Load is part of group.Members.
func (g *Group) Load(key, bytes []byte) bool {
	k, ok := record.ReadKey(key)
	if !ok {
		return false
	}
	if bytes == nil {
		g.apply(k, nil)
		return true
	}
	v, ok := record.Decode(k.Kind, bytes)
	if ok {
		g.apply(k, v)
	}
	return ok
}

// Loaded is part of group.Members. Of a log that was compacted in the middle there may be records of
// members that left.
func (g *Group) Loaded(t *group.Turn) {
	for id, m := range g.members {
		if m.info == nil {
			delete(g.members, id)
		}
	}
	for _, id := range sorted(g.members) {
		t.Timer(id, g.o.Config(g.name).SessionTimeout)
	}
}

// Expired is part of group.Members: the timers are members' sessions.
func (g *Group) Expired(t *group.Turn, timer string) {
	if m := g.members[timer]; m != nil {
		g.remove(t, m)
	}
}

// Exists is part of group.Members.
func (g *Group) Exists() bool { return g.epoch != nil || g.states != nil }

// Len is part of group.Members.
func (g *Group) Len() int { return g.joined }

// State is part of group.Members.
func (g *Group) State() string {
	if g.joined == 0 {
		return "Empty"
	}
	return "Stable"
}

// Bytes is part of group.Members.
func (g *Group) Bytes() int { return 300 + len(g.name) + g.bytes }

// Keys is part of group.Members.
func (g *Group) Keys() [][]byte {
	var all [][]byte
	add := func(kind record.Kind, id string, is bool) {
		if is {
			all = append(all, record.Key{Kind: kind, Group: g.name, ID: id}.AppendTo(nil))
		}
	}
	for _, id := range sorted(g.members) {
		m := g.members[id]
		add(record.KindShareCurrent, id, m.current != nil)
		add(record.KindShareTarget, id, m.target != nil)
		add(record.KindShareMember, id, m.info != nil)
	}
	add(record.KindShareTargetEpoch, "", g.target != nil)
	add(record.KindShareStates, "", g.states != nil)
	add(record.KindShareGroupEpoch, "", g.epoch != nil)
	return all
}

// Subscribes is part of group.Members.
func (g *Group) Subscribes(topic string) bool { return g.readers[topic] > 0 }

// MayCommit is part of group.Members: share groups have no offsets of this kind.
func (g *Group) MayCommit(group.Commits) protocol.Code { return protocol.GroupIdNotFound }

// MayFetch is part of group.Members: who asks hears that there are none.
func (g *Group) MayFetch(*string, int32, bool) protocol.Code { return protocol.None }

// Explain is part of group.Members: no member has to wait for another.
func (g *Group) Explain(*status.GroupState, func(string) float64) {}

// Readers is part of group.Members.
func (g *Group) Readers(topic string, partition int32) (all []status.GroupMember) {
	id, _, _ := g.o.Topics.ByName(topic)
	for _, name := range sorted(g.members) {
		if m := g.members[name]; m.has().Has(id, partition) {
			all = append(all, status.GroupMember{ID: name, Client: m.info.ClientID, Host: m.info.ClientHost})
		}
	}
	return all
}
