package streams

import (
	"slices"
	"strconv"

	"millrace/engine/coord"
	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/internal/clock"
)

// Client is who sent a request.
type Client struct {
	ID   string
	Host string // as Java prints an InetAddress: "/127.0.0.1"
	// Creates says whether it may have a topic created; nil: any.
	Creates func(topic string) bool
	// Misses is told the internal topics that are to be created for it, with every heartbeat until they are there; nil:
	// nobody is.
	Misses func(topics []record.TopicInfo)
}

// Options of one group, in milliseconds; the names in the comments are Kafka's.
type Options struct {
	MaxSize            int   // group.streams.max.size
	HeartbeatInterval  int32 // group.streams.heartbeat.interval.ms
	SessionTimeout     int32 // group.streams.session.timeout.ms
	AssignmentInterval int32 // group.streams.assignment.interval.ms
	InitialDelay       int32 // group.streams.initial.rebalance.delay.ms
	Standbys           int   // group.streams.num.standby.replicas
}

// Defaults are Kafka's.
func Defaults() Options {
	return Options{
		MaxSize: 1<<31 - 1, HeartbeatInterval: 5000, SessionTimeout: 45_000,
		AssignmentInterval: 1000, InitialDelay: 3000,
	}
}

// World is what a turn sees beside the group.
type World struct {
	Options
	Now     int64 // milliseconds since the epoch
	Topics  coord.Topics
	Version int64 // of the topics: it rises with every change of them, and may rise without one
	// Failed says why an internal topic could not be created, lately; nil: all can.
	Failed func(topic string) string
	Spare  func(bytes int) bool // whether the group may hold so many more
}

// Turn serves requests of one group, whose changes are stored in one go.
type Turn struct {
	World
	g       *Group
	Changes record.Changes
	Timers  []Timer
	Missing []record.TopicInfo // internal topics that are to be created
	Assign  *Job               // a helper is to compute targets
}

// Change is a record that was applied.
type Change = record.Change

// Timer is to be handed to Expired after a time, in milliseconds, whatever it was set to before. What
// has become of no use since does no harm.
type Timer struct {
	Name  string
	After int32
}

// Names of timers; those of members are followed by their id.
const (
	timerDelay   = "delay"
	timerSession = "session "
	timerStep    = "step "
)

// Begin begins a turn of a group.
func (g *Group) Begin(w World) *Turn { return &Turn{World: w, g: g} }

// Undo takes back changes, the last ones that there were. What helpers compute is of no use then.
func (g *Group) Undo(changes []Change) {
	for _, c := range slices.Backward(changes) {
		g.undo(c)
	}
}

func (g *Group) undo(c Change) {
	g.Apply(c.Key, c.Before)
	g.assigning, g.plan, g.seen = nil, nil, -1
}

// set applies a record.
func (t *Turn) set(kind record.Kind, id string, v record.Value) {
	t.Changes.Set(t.g.Apply, record.Key{Kind: kind, Group: t.g.name, ID: id}, v)
}

// drop deletes a record, if there is one.
func (t *Turn) drop(kind record.Kind, id string) {
	t.Changes.Drop(t.g.Apply, record.Key{Kind: kind, Group: t.g.name, ID: id})
}

// Keys are those of all records of the group, in the order in which Kafka deletes them.
func (g *Group) Keys() []record.Key {
	var all []record.Key
	key := func(kind record.Kind, id string, is bool) {
		if is {
			all = append(all, record.Key{Kind: kind, Group: g.name, ID: id})
		}
	}
	for _, m := range g.Members() {
		key(record.KindStreamsCurrent, m.ID, m.Current != nil)
		key(record.KindStreamsTarget, m.ID, m.Target != nil)
	}
	key(record.KindStreamsTargetEpoch, "", g.target != nil)
	for _, m := range g.Members() {
		key(record.KindStreamsMember, m.ID, true)
	}
	key(record.KindStreamsEpoch, "", g.epoch != nil)
	key(record.KindTopology, "", g.topology != nil)
	return all
}

// hash is of all that makes an assignment wrong when it changes: the topics that there are, their ids
// and their numbers of partitions. 0: none.
func hash(t *record.Topology, topics coord.Topics) int64 {
	return assign.Hash(topicsOf(t), topics)
}

// configs are those of an assignment, as they are stored.
func (t *Turn) configs() []record.Pair {
	return []record.Pair{{Key: "num.standby.replicas", Value: strconv.Itoa(t.Standbys)}}
}

// follow raises the group epoch if it has to, or if something has changed that assignments depend upon.
func (t *Turn) follow(raise bool) {
	g := t.g
	was := record.StreamsEpoch{Epoch: 1}
	if g.epoch != nil {
		was = *g.epoch
	}
	now := record.StreamsEpoch{Epoch: was.Epoch + 1, Hash: was.Hash, Validated: -1, Configs: t.configs()}
	if g.seen != t.Version || g.epoch == nil {
		now.Hash = hash(g.topology, t.Topics)
		g.seen = t.Version
	}
	if g.plan.status == ready {
		now.Validated = g.topology.Epoch
	}
	if now.Hash != was.Hash && g.routes() { // tasks read other partitions, though none of them may move
		g.endpoints++
	}
	if raise || now.Hash != was.Hash || now.Validated != was.Validated || !slices.Equal(now.Configs, was.Configs) {
		t.set(record.KindStreamsEpoch, "", &now)
	}
}

// Job is the computation of new targets, from a copy of what it needs.
type Job struct {
	epoch    int32
	parts    []part
	members  []Member
	standbys int
}

// retarget begins new targets if the group has changed since the last ones. Their first ones wait for
// others to join, the next ones follow at intervals (KIP-1263). It says why there are none yet.
func (t *Turn) retarget() (wait string) {
	g := t.g
	if g.delayed {
		return "Assignment delayed due to the configured initial rebalance delay."
	}
	if g.TargetEpoch() >= g.Epoch() || g.assigning != nil {
		return ""
	}
	pause := int64(t.AssignmentInterval)
	if last := g.target; last != nil && last.At > 0 && clock.Within(t.Now, last.At, pause) {
		return "Assignment delayed due to the configured assignment interval."
	}
	j, tasks := &Job{epoch: g.Epoch(), parts: g.plan.parts, standbys: t.Standbys}, 0
	if g.plan.status != ready {
		j.parts = nil
	}
	for i := range j.parts {
		tasks += int(j.parts[i].tasks)
	}
	for _, m := range g.Members() {
		j.members = append(j.members, *m)
	}
	copies := j.copies()
	if !t.Spare((copies - max(g.reserved, len(g.processes))) * (taskCost + heldCost)) {
		return "Assignment delayed because the memory for groups is used up."
	}
	if g.reserved = copies; assign.Heavy(len(j.members), tasks) {
		g.assigning, t.Assign = j, j
		return ""
	}
	t.assigned(j, j.Run())
	return ""
}

// copies is how many tasks the targets will have, active and standby. A process has one of each at most.
func (j *Job) copies() (n int) {
	processes := make(map[string]bool)
	for i := range j.members {
		processes[j.members[i].Info.Process] = true
	}
	for _, p := range j.parts {
		if n += int(p.tasks); len(p.Changelogs) > 0 {
			n += int(p.tasks) * min(j.standbys, len(processes)-1)
		}
	}
	return n
}

// Run computes the targets of the members. It is pure, and may take milliseconds.
func (j *Job) Run() []record.Roles { return sticky(j.parts, j.members, j.standbys) }

// Assigned takes the targets that a helper has computed.
func (t *Turn) Assigned(j *Job, targets []record.Roles) {
	if t.g.assigning == j {
		t.g.assigning = nil
		t.assigned(j, targets)
	}
}

// assigned makes targets hold. Who has left since is left out: the group epoch says so.
func (t *Turn) assigned(j *Job, targets []record.Roles) {
	for i := range targets {
		m := t.g.Member(j.members[i].ID)
		if m != nil && (m.Target == nil || !m.Target.Equal(&targets[i])) {
			t.set(record.KindStreamsTarget, m.ID, &record.StreamsTarget{Roles: targets[i]})
		}
	}
	t.set(record.KindStreamsTargetEpoch, "", &record.TargetEpoch{Epoch: j.epoch, At: t.Now})
}
