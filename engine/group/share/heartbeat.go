package share

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group"
	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/internal/clock"
	"millrace/protocol"
)

// Member epochs with a meaning of their own (ShareGroupHeartbeat.MemberEpoch).
const (
	Join  = 0
	Leave = -1
)

// Check says what is wrong with a heartbeat, whatever the group is like.
func Check(r *kmsg.ShareGroupHeartbeatRequest) (code protocol.Code, why string) {
	switch {
	case strings.TrimSpace(r.MemberID) == "":
		why = "MemberId can't be empty."
	case strings.TrimSpace(r.GroupID) == "":
		why = "GroupId can't be empty."
	case r.RackID != nil && strings.TrimSpace(*r.RackID) == "":
		why = "RackId can't be empty."
	case r.MemberEpoch == Join && len(r.SubscribedTopicNames) == 0:
		why = "SubscribedTopicNames must be set in first request."
	case r.MemberEpoch < Leave:
		why = "MemberEpoch is invalid."
	default:
		return protocol.None, ""
	}
	return protocol.InvalidRequest, why
}

// Refuse is the response with a code.
func Refuse(r *kmsg.ShareGroupHeartbeatRequest, code protocol.Code, why string) *kmsg.ShareGroupHeartbeatResponse {
	resp := r.ResponseKind().(*kmsg.ShareGroupHeartbeatResponse)
	if why == "" {
		why = code.Message()
	}
	resp.ErrorCode, resp.ErrorMessage = int16(code), &why
	return resp
}

// Begin are states that the share coordinator is to make.
type Begin struct {
	Epoch  int32 // of the states
	Topics []record.Named
	Starts map[Place]int64 // where they begin; not there: where the group's config says
	// Had is how many partitions a topic had when this coordinator last saw a state of each; 0: never. Further ones
	// begin at their first record, which may be older than any fetch (KAFKA-20742).
	Had map[protocol.TopicID]int32
}

// Place is a partition.
type Place struct {
	Topic     protocol.TopicID
	Partition int32
}

// Heartbeat serves a ShareGroupHeartbeat that Check has let pass, of a group that exists or, if the member
// joins, is to. The response holds when the changes are durable, and so does what is to begin.
func (g *Group) Heartbeat(t *group.Turn, c group.Client, r *kmsg.ShareGroupHeartbeatRequest) (
	*kmsg.ShareGroupHeartbeatResponse, *Begin) {
	m := g.members[r.MemberID]
	if code := g.admit(m, r); code != protocol.None {
		return Refuse(r, code, ""), nil
	}
	resp := r.ResponseKind().(*kmsg.ShareGroupHeartbeatResponse)
	id := strings.Clone(r.MemberID)
	resp.MemberID = &id
	if r.MemberEpoch == Leave {
		resp.MemberEpoch = Leave
		g.remove(t, m)
		return resp, nil
	}
	var before record.ShareCurrent
	var topics []string
	if m != nil {
		before, topics = m.has(), m.info.Topics
	}
	info := wanted(m, c, r)
	if m == nil || !same(m.info, info) {
		g.set(t, record.KindShareMember, id, info)
		m = g.members[id]
	}
	set := g.o.Config(g.name)
	bumped := g.follow(t, !slices.Equal(topics, info.Topics) || g.settled != g.o.Version() && g.idle())
	g.retarget(t, set.AssignmentInterval.Milliseconds())
	g.reconcile(t, m, bumped)
	t.Timer(id, set.SessionTimeout)

	now := m.has()
	resp.MemberEpoch, resp.HeartbeatIntervalMillis = now.Epoch, int32(set.HeartbeatInterval.Milliseconds())
	if r.MemberEpoch == Join || r.SubscribedTopicNames != nil || !now.Equal(before.Assignment) {
		resp.Assignment = answer(now.Assignment)
	}
	return resp, g.settle(t)
}

// Growth is how many bytes a heartbeat adds to what is held of its sender. It changes nothing.
func (g *Group) Growth(c group.Client, r *kmsg.ShareGroupHeartbeatRequest) int {
	m, k := g.members[r.MemberID], record.Key{ID: r.MemberID}
	switch {
	case r.MemberEpoch == Leave || g.admit(m, r) != protocol.None:
		return 0
	case m == nil:
		return size(k, wanted(nil, c, r))
	}
	return size(k, wanted(m, c, r)) - size(k, m.info)
}

// settle is begin, unless nothing has changed since all was in order: it goes through every partition.
func (g *Group) settle(t *group.Turn) *Begin {
	version := g.o.Version()
	if g.settled == version {
		return nil
	}
	b := g.begin(t)
	wanted := func(n record.Named) bool { return g.Subscribes(n.Name) }
	if !slices.ContainsFunc(slices.Concat(g.known().Initializing, g.ending(t)), wanted) && !g.idle() {
		g.settled = version
	}
	return b
}

func (m *member) has() record.ShareCurrent {
	if m.current == nil {
		return record.ShareCurrent{}
	}
	return *m.current
}

func answer(a assign.Assignment) *kmsg.ShareGroupHeartbeatResponseAssignment {
	out := &kmsg.ShareGroupHeartbeatResponseAssignment{}
	for i := range a {
		out.TopicPartitions = append(out.TopicPartitions, kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{
			TopicID: a[i].Topic, Partitions: a[i].Partitions,
		})
	}
	return out
}

// admit says whether the sender may be, or stay, a member.
func (g *Group) admit(m *member, r *kmsg.ShareGroupHeartbeatRequest) protocol.Code {
	switch {
	case m == nil && r.MemberEpoch != Join:
		return protocol.UnknownMemberId
	case m == nil && g.joined >= g.o.MaxSize:
		return protocol.GroupMaxSizeReached
	case m == nil || r.MemberEpoch == Join || r.MemberEpoch == Leave:
		return protocol.None
	}
	if now := m.has(); r.MemberEpoch > now.Epoch || r.MemberEpoch < now.Epoch && r.MemberEpoch != now.Previous {
		return protocol.FencedMemberEpoch
	}
	return protocol.None
}

// wanted is the member as the request has it: what it does not say stays. Its strings are the group's own.
func wanted(m *member, c group.Client, r *kmsg.ShareGroupHeartbeatRequest) *record.ShareMember {
	var v record.ShareMember
	if m != nil {
		v = *m.info
	}
	v.ClientID, v.ClientHost = strings.Clone(c.ID), strings.Clone(c.Host)
	if r.RackID != nil {
		v.Rack = strings.Clone(*r.RackID)
	}
	if r.SubscribedTopicNames != nil {
		v.Topics = nil
		for _, t := range r.SubscribedTopicNames {
			v.Topics = append(v.Topics, strings.Clone(t))
		}
		slices.Sort(v.Topics)
		v.Topics = slices.Compact(v.Topics)
	}
	return &v
}

func same(a, b *record.ShareMember) bool {
	return a.Rack == b.Rack && a.ClientID == b.ClientID && a.ClientHost == b.ClientHost &&
		slices.Equal(a.Topics, b.Topics)
}

// remove ends a membership.
func (g *Group) remove(t *group.Turn, m *member) {
	t.Timer(m.id, 0)
	if m.current != nil {
		g.set(t, record.KindShareCurrent, m.id, nil)
	}
	if m.target != nil {
		g.set(t, record.KindShareTarget, m.id, nil)
	}
	g.set(t, record.KindShareMember, m.id, nil)
	g.follow(t, true)
}

// follow raises the group epoch if it has to, or if the subscribed topics are not what they were.
func (g *Group) follow(t *group.Turn, raise bool) bool {
	version := g.o.Version()
	if !raise && g.seen == version {
		return false
	}
	hash := g.hash()
	g.seen = version
	if !raise && g.epoch != nil && g.epoch.Hash == hash {
		return false
	}
	g.set(t, record.KindShareGroupEpoch, "", &record.ShareGroupEpoch{Epoch: g.Epoch() + 1, Hash: hash})
	return true
}

// idle says whether partitions that have a state are nobody's target yet, and no new target is due.
func (g *Group) idle() bool {
	if g.states == nil || g.targetEpoch() < g.Epoch() {
		return false
	}
	given := make(map[Place]bool)
	for _, m := range g.members {
		if m.target != nil {
			for _, s := range m.target.Assignment {
				for _, n := range s.Partitions {
					given[Place{s.Topic, n}] = true
				}
			}
		}
	}
	for i := range g.states.Initialized {
		s := &g.states.Initialized[i]
		if id, _, ok := g.o.Topics.ByName(s.Name); ok && id == s.Topic && g.Subscribes(s.Name) {
			for _, n := range s.Partitions {
				if !given[Place{s.Topic, n}] {
					return true
				}
			}
		}
	}
	return false
}

// retarget computes new targets if the group has changed since the last ones, at intervals (KIP-1263).
func (g *Group) retarget(t *group.Turn, interval int64) {
	if g.targetEpoch() >= g.Epoch() {
		return
	}
	if last := g.target; last != nil && last.At > 0 && clock.Within(t.Now.Wall, last.At, interval) {
		return
	}
	for _, m := range g.assignment() {
		if now := g.members[m.id].target; now == nil || !now.Equal(m.has) {
			g.set(t, record.KindShareTarget, m.id, &record.Target{Assignment: m.has})
		}
	}
	g.set(t, record.KindShareTargetEpoch, "", &record.TargetEpoch{Epoch: g.Epoch(), At: t.Now.Wall})
}

// reconcile gives a member what its target has of its topics.
func (g *Group) reconcile(t *group.Turn, m *member, changed bool) {
	now := m.has()
	if !changed && m.current != nil && now.Epoch == g.targetEpoch() {
		return
	}
	next := record.ShareCurrent{Epoch: g.targetEpoch(), Previous: now.Previous}
	if next.Epoch != now.Epoch {
		next.Previous = now.Epoch
	}
	if m.target != nil {
		reads := setOf(m.info.Topics)
		next.Assignment = m.target.Keep(func(id protocol.TopicID, _ int32) bool {
			name, _, ok := g.o.Topics.ByID(id)
			return ok && reads[name]
		})
	}
	if m.current == nil || next.Epoch != now.Epoch || next.Previous != now.Previous || !next.Equal(now.Assignment) {
		g.set(t, record.KindShareCurrent, m.id, &next)
	}
}
