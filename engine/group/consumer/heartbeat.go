package consumer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// Member epochs with a meaning of their own (ConsumerGroupHeartbeat.MemberEpoch).
const (
	Join        = 0
	Leave       = -1
	LeaveStatic = -2 // a static member will be back
)

// Check says what is wrong with a heartbeat, whatever the group is like.
func Check(r *kmsg.ConsumerGroupHeartbeatRequest, assignors []string) (code protocol.Code, why string) {
	empty := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch {
	case strings.TrimSpace(r.MemberID) == "" && (r.Version >= 1 || r.MemberEpoch != Join):
		why = "MemberId can't be empty."
	case strings.TrimSpace(r.Group) == "":
		why = "GroupId can't be empty."
	case empty(r.InstanceID):
		why = "InstanceId can't be empty."
	case empty(r.RackID):
		why = "RackId can't be empty."
	case r.MemberEpoch < LeaveStatic:
		why = "MemberEpoch is invalid."
	case r.MemberEpoch == LeaveStatic && r.InstanceID == nil:
		why = "InstanceId can't be null."
	case r.MemberEpoch == Join && r.RebalanceTimeoutMillis == -1:
		why = "RebalanceTimeoutMs must be provided in first request."
	case r.MemberEpoch == Join && (r.Topics == nil || len(r.Topics) > 0):
		why = "TopicPartitions must be empty when (re-)joining."
	case r.MemberEpoch == Join && r.SubscribedTopicNames == nil && r.SubscribedTopicRegex == nil:
		why = "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
	case r.ServerAssignor != nil && !slices.Contains(assignors, *r.ServerAssignor):
		return protocol.UnsupportedAssignor, "ServerAssignor " + *r.ServerAssignor +
			" is not supported. Supported assignors: " + strings.Join(assignors, ", ") + "."
	default:
		return protocol.None, ""
	}
	return protocol.InvalidRequest, why
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// owned are the partitions that a member says it has; nil: it does not say.
type owned struct{ assign.Assignment }

func ownedBy(r *kmsg.ConsumerGroupHeartbeatRequest) *owned {
	if r.Topics == nil {
		return nil
	}
	list := make([]assign.TopicPartitions, len(r.Topics))
	for i := range r.Topics {
		list[i] = assign.TopicPartitions{Topic: r.Topics[i].TopicID, Partitions: r.Topics[i].Partitions}
	}
	return &owned{assign.Normalize(list)}
}

// Heartbeat serves a ConsumerGroupHeartbeat that Check has let pass, of a group that exists or, if
// the member joins, is to. The response holds when the changes are durable.
func (t *Turn) Heartbeat(c Client, r *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	resp := r.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
	if r.MemberEpoch < 0 {
		resp.ErrorCode = int16(t.leave(r))
		if resp.ErrorCode == 0 {
			resp.MemberID, resp.MemberEpoch = new(strings.Clone(r.MemberID)), r.MemberEpoch
		}
		return resp
	}
	if m := t.g.Member(r.MemberID); m != nil && t.atRest(c, m, r) {
		resp.MemberID, resp.MemberEpoch = &m.ID, r.MemberEpoch
		resp.HeartbeatIntervalMillis = int32(t.HeartbeatInterval)
		return resp
	}
	has := ownedBy(r)
	id := strings.Clone(r.MemberID)
	code := t.admit(r, has)
	if code == protocol.None && r.SubscribedTopicRegex != nil && t.g.patterns[*r.SubscribedTopicRegex] == 0 {
		code = checkRegex(*r.SubscribedTopicRegex)
	}
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp
	}
	if id == "" {
		id = t.MemberID()
	}
	if r.InstanceID != nil {
		t.replace(t.g.static[*r.InstanceID], id, r.MemberEpoch == Join)
	}
	before := t.had(id)
	t.beat(c, id, wanted(t.g.Member(id), c, r), has)
	m := t.g.members[id]
	resp.MemberID, resp.MemberEpoch = &id, m.Current.Epoch
	resp.HeartbeatIntervalMillis = int32(t.HeartbeatInterval)
	full := r.RebalanceTimeoutMillis != -1 && has != nil &&
		(r.SubscribedTopicNames != nil || r.SubscribedTopicRegex != nil)
	if now := m.Current.Assigned.Set(); r.MemberEpoch == Join || full || !now.Equal(before) {
		resp.Assignment = answer(now)
	}
	return resp
}

// atRest says that neither the member nor its group has any news for the other, as with nearly all heartbeats.
func (t *Turn) atRest(c Client, m *Member, r *kmsg.ConsumerGroupHeartbeatRequest) bool {
	g, now := t.g, m.Current
	return m.stays(c, r) && r.Topics == nil && now != nil && now.State == record.Stable && now.Epoch == r.MemberEpoch &&
		now.Epoch == g.Epoch() && now.Epoch == g.TargetEpoch() && g.seen == t.Catalog.Version && len(g.patterns) == 0
}

// stays says that a heartbeat has nothing to say of its member.
func (m *Member) stays(c Client, r *kmsg.ConsumerGroupHeartbeatRequest) bool {
	return r.InstanceID == nil && r.RackID == nil && r.RebalanceTimeoutMillis == -1 &&
		r.SubscribedTopicNames == nil && r.SubscribedTopicRegex == nil && r.ServerAssignor == nil &&
		m.Info.Classic == nil && m.Info.ClientID == c.ID && m.Info.ClientHost == c.Host
}

// Growth is how many bytes a heartbeat adds to what is held of its sender. It changes nothing.
func (g *Group) Growth(c Client, r *kmsg.ConsumerGroupHeartbeatRequest) int {
	m := g.sender(r.MemberID, r.InstanceID)
	if r.MemberEpoch < Join || m == nil && r.MemberEpoch != Join || m != nil && m.ID == r.MemberID && m.stays(c, r) {
		return 0
	}
	return growth(m, r.MemberID, wanted(m, c, r))
}

// sender is the member that a request is of, or whose place it takes; nil: a new one.
func (g *Group) sender(id string, instance *string) *Member {
	return cmp.Or(g.Member(id), g.static[text(instance)])
}

func growth(m *Member, id string, wants *record.Member) int {
	n := size(record.Key{ID: id}, wants)
	if m != nil {
		n -= size(record.Key{ID: m.ID}, m.Info)
	}
	return n
}

func (t *Turn) had(id string) assign.Assignment {
	if m := t.g.members[id]; m != nil {
		return m.current().Assigned.Set()
	}
	return nil
}

func answer(a assign.Assignment) *kmsg.ConsumerGroupHeartbeatResponseAssignment {
	out := &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
	for i := range a {
		out.Topics = append(out.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{
			TopicID: a[i].Topic, Partitions: a[i].Partitions,
		})
	}
	return out
}

// admit says whether the sender may be, or stay, a member.
func (t *Turn) admit(r *kmsg.ConsumerGroupHeartbeatRequest, has *owned) protocol.Code {
	g := t.g
	m := g.Member(r.MemberID)
	if t.full(r.MemberID, r.InstanceID) {
		return protocol.GroupMaxSizeReached
	}
	if r.InstanceID != nil {
		old := g.static[*r.InstanceID]
		switch {
		case old == m: // also if it joins: the answer was lost, or it was fenced
		case r.MemberEpoch == Join && old != nil && old.Info.Classic == nil && old.current().Epoch != LeaveStatic:
			return protocol.UnreleasedInstanceId
		case r.MemberEpoch == Join:
			return protocol.None
		case old == nil:
			return protocol.UnknownMemberId
		default:
			return protocol.FencedInstanceId
		}
	}
	switch {
	case r.MemberEpoch == Join:
		return protocol.None // always: a fenced member begins anew (KAFKA-19233)
	case m == nil:
		return protocol.UnknownMemberId
	}
	now := m.current()
	switch {
	case r.MemberEpoch == now.Epoch:
	case r.MemberEpoch == now.Previous && r.MemberEpoch < now.Epoch && has.within(now.Assigned.Set()):
		// The response with the new epoch was lost.
	default:
		return protocol.FencedMemberEpoch
	}
	if now.State == record.Unknown && (has == nil || len(has.Assignment) > 0) {
		return protocol.FencedMemberEpoch // written by a newer version: begin anew
	}
	return protocol.None
}

// full says that the sender would be one too many. A static member that comes back takes its own place (KAFKA-20601).
func (t *Turn) full(id string, instance *string) bool {
	return t.g.joined >= t.MaxSize && t.g.sender(id, instance) == nil
}

// within says whether all that is owned is in the set. Not known is no.
func (o *owned) within(set assign.Assignment) bool {
	return o != nil && len(o.Keep(func(id protocol.TopicID, n int32) bool { return !set.Has(id, n) })) == 0
}

// any says whether something of the set is owned. Not known is yes.
func (o *owned) any(set assign.Assignment) bool {
	return o == nil || len(o.Keep(set.Has)) > 0
}

// replace gives what a static member had to its new self.
func (t *Turn) replace(old *Member, id string, joins bool) {
	if old == nil || !joins {
		return
	}
	info, target, now := old.Info, old.Target, *old.current()
	now.Epoch, now.Previous = 0, 0
	t.dropMember(old.ID)
	t.set(record.KindMember, id, info)
	if target != nil {
		t.set(record.KindTarget, id, target)
	}
	t.set(record.KindCurrent, id, &now)
}

// wanted is the member as the request has it: what it does not say stays. m may be nil.
func wanted(m *Member, c Client, r *kmsg.ConsumerGroupHeartbeatRequest) *record.Member {
	var v record.Member
	if m != nil {
		v = *m.Info
	}
	v.Classic = nil
	v.ClientID, v.ClientHost = c.ID, c.Host
	update(&v.Instance, r.InstanceID)
	update(&v.Rack, r.RackID)
	update(&v.Regex, r.SubscribedTopicRegex)
	update(&v.Assignor, r.ServerAssignor)
	if r.RebalanceTimeoutMillis != -1 {
		v.RebalanceTimeout = r.RebalanceTimeoutMillis
	}
	if r.SubscribedTopicNames != nil {
		v.Topics = topicSet(r.SubscribedTopicNames)
	}
	return &v
}

func update(to, from *string) {
	if from != nil {
		*to = *from
	}
}

// topicSet is the names in order, each once.
func topicSet(names []string) []string {
	if len(names) == 0 {
		return nil
	}
	list := slices.Clone(names)
	slices.Sort(list)
	return slices.Compact(list)
}

// own copies the strings, which are the request's.
func own(v *record.Member) *record.Member {
	c := *v
	for _, s := range []*string{&c.Instance, &c.Rack, &c.ClientID, &c.ClientHost, &c.Regex, &c.Assignor} {
		*s = strings.Clone(*s)
	}
	c.Topics = slices.Clone(v.Topics)
	for i := range c.Topics {
		c.Topics[i] = strings.Clone(c.Topics[i])
	}
	return &c
}

func same(a, b *record.Member) bool {
	return a.Instance == b.Instance && a.Rack == b.Rack && a.ClientID == b.ClientID &&
		a.ClientHost == b.ClientHost && slices.Equal(a.Topics, b.Topics) && a.Regex == b.Regex &&
		a.RebalanceTimeout == b.RebalanceTimeout && a.Assignor == b.Assignor && sameClassic(a.Classic, b.Classic)
}

// beat is what heartbeats and the joins of classic members have in common: the member is as it
// wants to be, the group follows it, and it takes a step towards its target.
func (t *Turn) beat(c Client, id string, wants *record.Member, has *owned) {
	g := t.g
	var was record.Member
	m := g.Member(id)
	if m != nil {
		was = *m.Info
	}
	if m == nil || !same(m.Info, wants) {
		t.set(record.KindMember, id, own(wants))
	}
	named := !slices.Equal(was.Topics, wants.Topics)
	matched := t.regexChanged(c, was.Regex, wants)
	t.follow(named || matched)
	t.retarget()
	t.reconcile(g.members[id], has, named || was.Regex != wants.Regex)
}

// follow raises the group epoch if it has to, or if the subscribed topics are not what they were.
func (t *Turn) follow(raise bool) {
	g := t.g
	if !raise && g.epoch != nil && g.seen == t.Catalog.Version {
		return
	}
	hash := t.hash()
	g.seen = t.Catalog.Version
	if raise || g.epoch == nil || hash != g.epoch.Hash {
		epoch := g.Epoch()
		if raise || g.epoch != nil {
			epoch++
		}
		t.set(record.KindGroupEpoch, "", &record.GroupEpoch{Epoch: epoch, Hash: hash})
		t.drop(record.KindPartitionMetadata, "")
	}
}

// leave serves a heartbeat that ends a membership, or interrupts that of a static member.
func (t *Turn) leave(r *kmsg.ConsumerGroupHeartbeatRequest) protocol.Code {
	m := t.g.Member(r.MemberID)
	if r.InstanceID != nil {
		static := t.g.static[*r.InstanceID]
		switch {
		case static == nil:
			return protocol.UnknownMemberId
		case static != m:
			return protocol.FencedInstanceId
		}
	}
	switch {
	case m == nil:
		return protocol.UnknownMemberId
	case r.MemberEpoch == LeaveStatic:
		now := *m.current()
		now.Epoch, now.Revoking = LeaveStatic, nil
		now.Assigned = record.Owned(nil).Become(now.Assigned.Set(), 0) // it may commit until then
		t.set(record.KindCurrent, m.ID, &now)
	default:
		t.Remove(m.ID)
	}
	return protocol.None
}

// Remove ends memberships.
func (t *Turn) Remove(ids ...string) {
	g := t.g
	for _, id := range ids {
		regex := g.members[id].Info.Regex
		t.dropMember(id)
		if g.patterns[regex] == 0 {
			t.drop(record.KindRegex, regex)
		}
	}
	if g.joined == 0 && g.target != nil { // the next one need not wait for the interval (KAFKA-20442)
		t.set(record.KindTargetEpoch, "", &record.TargetEpoch{Epoch: g.target.Epoch})
	}
	t.follow(true)
}
