package share

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group"
	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/internal/clock"
	"millrace/protocol"
)

// States of partitions: which ones the share coordinator has.

// union adds partitions to a list of topics, which is in the order of their ids.
func union(list []record.Named, more []record.Named) []record.Named {
	all := slices.Clone(list)
	for _, t := range more {
		i, ok := slices.BinarySearchFunc(all, t.Topic, func(n record.Named, id protocol.TopicID) int {
			return assign.Compare(n.Topic, id)
		})
		if !ok {
			all = slices.Insert(all, i, t)
			continue
		}
		both := slices.Concat(all[i].Partitions, t.Partitions)
		slices.Sort(both)
		all[i].Partitions = slices.Compact(both)
	}
	return all
}

// without takes partitions out of a list of topics; those without any go.
func without(list []record.Named, less []record.Named) []record.Named {
	var all []record.Named
	by := byTopic(less)
	for _, t := range list {
		gone := setOf(by[t.Topic])
		var left []int32
		for _, n := range t.Partitions {
			if !gone[n] {
				left = append(left, n)
			}
		}
		if t.Partitions = left; len(left) > 0 {
			all = append(all, t)
		}
	}
	return all
}

// among are the partitions of a list that another has, too.
func among(list []record.Named, other []record.Named) []record.Named {
	return without(list, without(list, other))
}

func drop(list []record.Named, topics []record.Named) []record.Named {
	by := byTopic(topics)
	return slices.DeleteFunc(slices.Clone(list), func(t record.Named) bool {
		_, named := by[t.Topic]
		return named
	})
}

func byTopic(list []record.Named) map[protocol.TopicID][]int32 {
	by := make(map[protocol.TopicID][]int32, len(list))
	for _, t := range list {
		by[t.Topic] = t.Partitions
	}
	return by
}

func setOf[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, v := range list {
		set[v] = true
	}
	return set
}

func (g *Group) known() record.ShareStates {
	if g.states == nil {
		return record.ShareStates{}
	}
	return *g.states
}

// begin names the partitions that are subscribed to and have no state. Those that were begun are left to
// that for a while.
func (g *Group) begin(t *group.Turn) *Begin {
	g.forget(t)
	now := g.known()
	var more []record.Named
	initialized, had := byTopic(now.Initialized), map[protocol.TopicID]int32{}
	for id := range initialized {
		had[id] = g.had[id]
	}
	for _, name := range g.subscribed() {
		id, count, ok := g.o.Topics.ByName(name)
		if !ok {
			continue
		}
		if len(initialized[id]) >= int(count) {
			had[id] = count
		}
		all := record.Named{Topic: id, Name: name}
		for n := range count {
			all.Partitions = append(all.Partitions, n)
		}
		more = append(more, all)
	}
	g.had = had
	lately := slices.DeleteFunc(slices.Clone(now.Initializing), func(n record.Named) bool {
		at, begun := g.begun[n.Topic]
		return !begun || !clock.Within(t.Now.Wall, at, g.o.Retry.Milliseconds())
	})
	if more = drop(without(without(more, now.Initialized), lately), g.ending(t)); len(more) == 0 {
		return nil
	}
	b := g.start(t, more, nil)
	b.Had = g.had
	return b
}

const (
	// TriesFor is for how long the making or the deletion of a state may be tried again.
	TriesFor = 10 * time.Second
	// overWithin is after how long the last try is over, too.
	overWithin = 2 * TriesFor
)

// ending are the topics whose states may be deleted at any moment: one that was begun now might go, too.
func (g *Group) ending(t *group.Turn) []record.Named {
	g.noteEnds(t)
	return slices.DeleteFunc(slices.Clone(g.known().Deleting), func(n record.Named) bool {
		return !clock.Within(t.Now.Wall, g.ends[n.Topic], overWithin.Milliseconds())
	})
}

// noteEnds has deletions that are new to it begin now: the coordinator before may still be at them.
func (g *Group) noteEnds(t *group.Turn) {
	ends := map[protocol.TopicID]int64{}
	for _, n := range g.known().Deleting {
		at, known := g.ends[n.Topic]
		if !known {
			at = t.Now.Wall
		}
		ends[n.Topic] = at
	}
	g.ends = ends
}

// gone says that a topic is no more.
func (g *Group) gone(n record.Named) bool {
	_, _, ok := g.o.Topics.ByID(n.Topic)
	return !ok
}

// forget drops such topics: the share coordinator does so, too.
func (g *Group) forget(t *group.Turn) {
	now, gone := g.known(), g.gone
	if !slices.ContainsFunc(slices.Concat(now.Initialized, now.Initializing, now.Deleting), gone) {
		return
	}
	now.Initialized = slices.DeleteFunc(slices.Clone(now.Initialized), gone)
	now.Initializing = slices.DeleteFunc(slices.Clone(now.Initializing), gone)
	now.Deleting = slices.DeleteFunc(slices.Clone(now.Deleting), gone)
	g.set(t, record.KindShareStates, "", &now)
}

// start notes that states are being made.
func (g *Group) start(t *group.Turn, topics []record.Named, starts map[Place]int64) *Begin {
	now := g.known()
	now.Initializing = union(now.Initializing, topics)
	if len(now.Deleting) > 0 { // what a deletion has left of the other partitions must not be forgotten
		left := without(g.States(), now.Initialized)
		now.Initializing = union(now.Initializing, drop(left, drop(left, topics)))
	}
	now.Deleting = drop(now.Deleting, topics)
	g.set(t, record.KindShareStates, "", &now)
	for i := range topics {
		g.begun[topics[i].Topic] = t.Now.Wall
	}
	return &Begin{Epoch: g.Epoch(), Topics: topics, Starts: starts}
}

// Begun ends what was begun: the states are there, or not all could be made. Then they are tried again, and still
// count as States.
func (g *Group) Begun(t *group.Turn, b *Begin, made bool) {
	now := g.known()
	if made {
		now.Initialized = union(now.Initialized, among(b.Topics, now.Initializing))
	}
	now.Initializing = without(now.Initializing, among(b.Topics, now.Initialized))
	for i := range b.Topics {
		delete(g.begun, b.Topics[i].Topic)
	}
	g.set(t, record.KindShareStates, "", &now)
}

// Initialized are the partitions that have a state.
func (g *Group) Initialized() []record.Named {
	return slices.DeleteFunc(slices.Clone(g.known().Initialized), g.gone)
}

// States are the partitions that have a state, or may have one.
func (g *Group) States() []record.Named {
	now := g.known()
	more := slices.Clone(now.Initializing)
	for _, t := range now.Deleting {
		if _, count, ok := g.o.Topics.ByID(t.Topic); ok {
			for n := range count {
				t.Partitions = append(t.Partitions, n)
			}
			more = append(more, t)
		}
	}
	return slices.DeleteFunc(union(now.Initialized, more), g.gone)
}

// Ends notes that the states of topics are being deleted; all is of States. When they are gone Ended says so.
// NON_EMPTY_GROUP: somebody has joined since they were chosen. COORDINATOR_LOAD_IN_PROGRESS: some are being made.
func (g *Group) Ends(t *group.Turn, topics []record.Named) protocol.Code {
	if g.joined > 0 {
		return protocol.NonEmptyGroup
	}
	for _, n := range topics {
		if at, begun := g.begun[n.Topic]; begun && clock.Within(t.Now.Wall, at, overWithin.Milliseconds()) {
			return protocol.CoordinatorLoadInProgress
		}
	}
	now := g.known()
	now.Initialized, now.Initializing = drop(now.Initialized, topics), drop(now.Initializing, topics)
	bare := slices.Clone(topics)
	for i := range bare {
		bare[i].Partitions = nil
	}
	g.had = maps.Clone(g.had)
	for _, n := range topics {
		delete(g.had, n.Topic)
		delete(g.ends, n.Topic)
	}
	now.Deleting = union(drop(now.Deleting, bare), bare)
	g.set(t, record.KindShareStates, "", &now)
	g.noteEnds(t)
	return protocol.None
}

// Ended notes that states are gone.
func (g *Group) Ended(t *group.Turn, topics []record.Named) {
	now := g.known()
	if left := drop(now.Deleting, topics); len(left) < len(now.Deleting) {
		now.Deleting = left
		g.set(t, record.KindShareStates, "", &now)
	}
}

// Alter begins the states of partitions anew, at offsets that an admin chose. Nobody may be in the group.
func (g *Group) Alter(t *group.Turn, r *kmsg.AlterShareGroupOffsetsRequest) (*kmsg.AlterShareGroupOffsetsResponse,
	*Begin) {
	resp := r.ResponseKind().(*kmsg.AlterShareGroupOffsetsResponse)
	if g.joined > 0 {
		resp.ErrorCode, resp.ErrorMessage = int16(protocol.NonEmptyGroup), text(protocol.NonEmptyGroup)
		return resp, nil
	}
	starts := make(map[Place]int64)
	for i := range r.Topics {
		asked := &r.Topics[i]
		id, count, ok := g.o.Topics.ByName(asked.Topic)
		to := kmsg.NewAlterShareGroupOffsetsResponseTopic()
		to.Topic, to.TopicID = asked.Topic, id
		for _, p := range asked.Partitions {
			part := kmsg.NewAlterShareGroupOffsetsResponseTopicPartition()
			part.Partition = p.Partition
			if !ok || p.Partition < 0 || p.Partition >= count {
				part.ErrorCode = int16(protocol.UnknownTopicOrPartition)
				part.ErrorMessage = text(protocol.UnknownTopicOrPartition)
			} else {
				starts[Place{id, p.Partition}] = p.StartOffset
			}
			to.Partitions = append(to.Partitions, part)
		}
		resp.Topics = append(resp.Topics, to)
	}
	topics := g.named(starts)
	if len(topics) == 0 {
		return resp, nil
	}
	if len(drop(topics, g.ending(t))) < len(topics) { // clients ask again
		code := protocol.CoordinatorLoadInProgress
		resp.Topics, resp.ErrorCode, resp.ErrorMessage = nil, int16(code), text(code)
		return resp, nil
	}
	g.forget(t)
	if g.states != nil { // a new epoch fences what leaders still write of the former ones
		g.follow(t, true)
	}
	return resp, g.start(t, topics, starts)
}

// named lists partitions by topics, all in order.
func (g *Group) named(places map[Place]int64) (list []record.Named) {
	for _, p := range slices.SortedFunc(maps.Keys(places), func(a, b Place) int {
		return cmp.Or(assign.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}) {
		if len(list) == 0 || list[len(list)-1].Topic != p.Topic {
			name, _, _ := g.o.Topics.ByID(p.Topic)
			list = append(list, record.Named{Topic: p.Topic, Name: name})
		}
		t := &list[len(list)-1]
		t.Partitions = append(t.Partitions, p.Partition)
	}
	return list
}

func text(code protocol.Code) *string {
	s := code.Message()
	return &s
}

// Describe answers for one group of ShareGroupDescribe.
func (g *Group) Describe() kmsg.ShareGroupDescribeResponseGroup {
	resp := kmsg.NewShareGroupDescribeResponseGroup()
	resp.GroupID, resp.GroupState = g.name, g.State()
	resp.GroupEpoch, resp.AssignmentEpoch, resp.Assignor = g.Epoch(), max(g.targetEpoch(), firstEpoch), "simple"
	for _, id := range sorted(g.members) {
		m := g.members[id]
		d := kmsg.NewShareGroupDescribeResponseGroupMember()
		d.MemberID, d.MemberEpoch = id, m.has().Epoch
		d.ClientID, d.ClientHost, d.SubscribedTopicNames = m.info.ClientID, m.info.ClientHost, m.info.Topics
		if m.info.Rack != "" {
			d.RackID = &m.info.Rack
		}
		for _, t := range m.has().Assignment {
			name, _, ok := g.o.Topics.ByID(t.Topic)
			if ok {
				d.Assignment.TopicPartitions = append(d.Assignment.TopicPartitions,
					kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{
						TopicID: t.Topic, Topic: name, Partitions: t.Partitions,
					})
			}
		}
		resp.Members = append(resp.Members, d)
	}
	return resp
}
