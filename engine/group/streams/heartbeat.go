package streams

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/record"
	"millrace/protocol"
)

// Heartbeat serves a StreamsGroupHeartbeat that Check has let pass, of a group that exists or, if
// the member joins, is to. The response holds when the changes are durable.
func (t *Turn) Heartbeat(c Client, r *Request) *Response {
	resp := newResponse(r.Version)
	if r.MemberEpoch < 0 {
		return t.leave(r, resp)
	}
	g, has := t.g, owned(r)
	topology, p, no := t.admit(r, has)
	if no != nil {
		return refused(resp, no)
	}
	id, isNew, wasEmpty := strings.Clone(r.MemberID), g.epoch == nil, g.joined == 0
	var before record.Roles
	m := g.Member(id)
	if m != nil {
		before = m.current().Assigned
	}
	wants := wanted(c, m, r)
	changed := m == nil || !same(m.Info, wants)
	if changed {
		t.set(record.KindStreamsMember, id, own(wants))
	}
	if g.topology == nil {
		t.set(record.KindTopology, "", topology)
	}
	g.plan = p
	t.follow(changed)
	if wasEmpty && t.InitialDelay > 0 && !g.delayed {
		g.delayed = true
		t.Timers = append(t.Timers, Timer{timerDelay, t.InitialDelay})
	}
	if wants.TopologyEpoch < g.topology.Epoch && !isNew {
		say(resp, StaleTopology, "The member's topology epoch %d is behind the group's topology epoch %d.",
			wants.TopologyEpoch, g.topology.Epoch)
	}
	if wait := t.retarget(); wait != "" {
		say(resp, Delayed, "%s", wait)
	}
	m = g.members[id]
	t.reconcile(m, has)
	t.Timers = append(t.Timers, Timer{timerSession + id, t.SessionTimeout})
	if r.ShutdownApplication && g.shutdownBy == "" {
		g.shutdownBy = id
	}
	t.answer(c, r, resp, m, has, !m.current().Assigned.Equal(&before))
	if isNew { // Kafka forgets what is not in records until there is a group
		resp.EndpointInformationEpoch, g.endpoints, g.shutdownBy = 0, 0, ""
	}
	return resp
}

// growth is how many bytes a heartbeat adds to what is held of its sender, and of the topology. It changes nothing.
func (g *Group) growth(c Client, r *Request) int {
	m, k := g.Member(r.MemberID), record.Key{ID: r.MemberID}
	if r.MemberEpoch < Join || m == nil && r.MemberEpoch != Join {
		return 0
	}
	n := size(k, wanted(c, m, r))
	if m != nil {
		n -= size(k, m.Info)
	}
	if g.topology == nil && r.Topology != nil {
		n += size(record.Key{}, topology(r.Topology))
	}
	return n
}

// newResponse has a list of statuses that is empty. With a null one a client would keep those that it has, and
// give up on source topics that have long been there.
func newResponse(version int16) *Response {
	resp := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	resp.Version, resp.Status = version, []kmsg.StreamsGroupHeartbeatResponseStatus{}
	return resp
}

func refused(resp *Response, no *refusal) *Response {
	resp.ErrorCode, resp.ErrorMessage = int16(no.code), &no.why
	return resp
}

func say(resp *Response, status Status, format string, a ...any) {
	v := kmsg.NewStreamsGroupHeartbeatResponseStatus()
	v.StatusCode, v.StatusDetail = int8(status), fmt.Sprintf(format, a...)
	resp.Status = append(resp.Status, v)
}

// admit says whether the sender may be, or stay, a member, and what the topology comes to.
func (t *Turn) admit(r *Request, has *record.Roles) (*record.Topology, *plan, *refusal) {
	g := t.g
	m := g.Member(r.MemberID)
	switch {
	case m == nil && r.MemberEpoch != Join:
		return nil, nil, g.unknown(r.MemberID)
	case m == nil && g.joined >= t.MaxSize:
		return nil, nil, refuse(protocol.GroupMaxSizeReached,
			"The streams group has reached its maximum capacity of %d members.", t.MaxSize)
	case m != nil:
		if no := m.fence(r.MemberEpoch, has); no != nil {
			return nil, nil, no
		}
	}
	topology, no := g.topologyOf(r)
	if no != nil {
		return nil, nil, no
	}
	p := g.plan
	if p == nil || g.seen != t.Version {
		var never string
		if p, never = planFor(topology, t.Topics); p == nil {
			return nil, nil, refuse(protocol.StreamsInvalidTopology, "%s", never)
		}
	}
	if p.status == ready {
		no = p.check(r)
	}
	return topology, p, no
}

func (g *Group) unknown(id string) *refusal {
	return refuse(protocol.UnknownMemberId, "Member %s is not a member of group %s.", id, g.name)
}

// fence refuses a member whose epoch is not its own.
func (m *Member) fence(epoch int32, has *record.Roles) *refusal {
	now := m.current()
	how := ""
	switch {
	case epoch == Join: // always: a fenced member begins anew
	case epoch > now.Epoch:
		how = "greater"
	case epoch < now.Epoch && (epoch != now.Previous || !ownsOnly(has, &now.Assigned)):
		how = "smaller" // else the response with the new epoch was lost
	}
	if how != "" {
		return refuse(protocol.FencedMemberEpoch, "The streams group member has a %s member epoch (%d) "+
			"than the one known by the group coordinator (%d). "+
			"The member must abandon all its partitions and rejoin.", how, epoch, now.Epoch)
	}
	if now.State == record.Unknown && (has == nil || has.Len() > 0) {
		return refuse(protocol.FencedMemberEpoch,
			"The streams group member is in a unknown state. The member must abandon all its tasks and rejoin.")
	}
	return nil
}

// topologyOf is the group's topology, or that of its first member. Members may be behind, not ahead.
func (g *Group) topologyOf(r *Request) (*record.Topology, *refusal) {
	if r.Topology == nil || g.topology != nil && r.Topology.Epoch < g.topology.Epoch {
		if g.topology == nil {
			return nil, refuse(protocol.UnknownServerError, "The group has no topology.")
		}
		return g.topology, nil
	}
	sent := topology(r.Topology)
	if g.topology != nil {
		if unordered(sent) != unordered(g.topology) {
			return nil, bad("Topology updates are not supported yet.")
		}
		return g.topology, nil
	}
	return sent, nil
}

// unordered is a topology without the orders that mean nothing: processes that run the same may name copartitioned
// topics in different ones.
func unordered(t *record.Topology) string {
	t = reread(record.KindTopology, t)
	slices.SortFunc(t.Subtopologies, func(a, b record.Subtopology) int { return strings.Compare(a.ID, b.ID) })
	for i := range t.Subtopologies {
		groups := t.Subtopologies[i].Copartitioned
		for _, c := range groups {
			slices.Sort(c.Sources)
			slices.Sort(c.Repartitions)
		}
		slices.SortFunc(groups, func(a, b record.Copartition) int {
			return cmp.Or(slices.Compare(a.Sources, b.Sources), slices.Compare(a.Repartitions, b.Repartitions))
		})
	}
	return string(record.Encode(t))
}

// check refuses tasks that there are not.
func (p *plan) check(r *Request) *refusal {
	for _, t := range slices.Concat(r.ActiveTasks, r.StandbyTasks) {
		part := p.of(t.SubtopologyID)
		if part == nil {
			return refuse(protocol.InvalidRequest, "Subtopology %s does not exist in the topology.", t.SubtopologyID)
		}
		for _, n := range t.Partitions {
			if n < 0 || n >= part.tasks {
				return refuse(protocol.InvalidRequest, "Task %d for subtopology %s is invalid. "+
					"Number of tasks for this subtopology: %d", n, part.ID, part.tasks)
			}
		}
	}
	return nil
}

// wanted is the member as the request has it: what it does not say stays.
func wanted(c Client, m *Member, r *Request) *record.StreamsMember {
	v := record.StreamsMember{RebalanceTimeout: -1, TopologyEpoch: -1}
	if m != nil {
		v = *m.Info
	}
	v.ClientID, v.ClientHost = c.ID, c.Host
	if r.RackID != nil {
		v.Rack = *r.RackID
	}
	if r.RebalanceTimeoutMillis != -1 {
		v.RebalanceTimeout = r.RebalanceTimeoutMillis
	}
	if r.Topology != nil {
		v.TopologyEpoch = r.Topology.Epoch
	}
	if r.ProcessID != nil {
		v.Process = *r.ProcessID
	}
	if r.UserEndpoint != nil {
		v.Endpoint = &record.Endpoint{Host: r.UserEndpoint.Host, Port: r.UserEndpoint.Port}
	}
	if r.ClientTags != nil {
		v.Tags = nil
		for i := range r.ClientTags {
			v.Tags = append(v.Tags, record.Pair{Key: r.ClientTags[i].Key, Value: r.ClientTags[i].Value})
		}
		slices.SortFunc(v.Tags, func(a, b record.Pair) int { return strings.Compare(a.Key, b.Key) })
	}
	return &v
}

func same(a, b *record.StreamsMember) bool {
	return string(record.Encode(a)) == string(record.Encode(b))
}

// own copies the strings, which are the request's.
func own(v *record.StreamsMember) *record.StreamsMember { return reread(record.KindStreamsMember, v) }

// reread is a copy that shares nothing.
func reread[V record.Value](kind record.Kind, v V) V {
	c, ok := record.DecodeStreams(kind, record.Encode(v))
	if !ok {
		panic("streams: a record cannot be read that was written")
	}
	return c.(V)
}

// topology is a request's as it is stored.
func topology(r *kmsg.StreamsGroupHeartbeatRequestTopology) *record.Topology {
	infos := func(list []kmsg.TopicInfo) []record.TopicInfo {
		var all []record.TopicInfo
		for i := range list {
			from := &list[i]
			t := record.TopicInfo{Name: from.Topic, Partitions: from.NumPartitions, Replication: from.ReplicationFactor}
			for _, c := range from.Configs {
				t.Configs = append(t.Configs, record.Pair{Key: c.Key, Value: c.Value})
			}
			all = append(all, t)
		}
		return all
	}
	v := &record.Topology{Epoch: r.Epoch}
	for i := range r.Subtopologies {
		from := &r.Subtopologies[i]
		s := record.Subtopology{
			ID: from.SubtopologyID, Sources: from.SourceTopics, Sinks: from.RepartitionSinkTopics,
			Repartitions: infos(from.RepartitionSourceTopics), Changelogs: infos(from.StateChangelogTopics),
		}
		for _, c := range from.CopartitionGroups {
			s.Copartitioned = append(s.Copartitioned, record.Copartition{
				Sources: c.SourceTopics, Repartitions: c.RepartitionSourceTopics,
			})
		}
		v.Subtopologies = append(v.Subtopologies, s)
	}
	return reread(record.KindTopology, v)
}

// leave serves a heartbeat that ends a membership.
func (t *Turn) leave(r *Request, resp *Response) *Response {
	g := t.g
	if r.ShutdownApplication && g.shutdownBy == "" {
		g.shutdownBy = strings.Clone(r.MemberID)
	}
	if g.Member(r.MemberID) == nil {
		return refused(resp, g.unknown(r.MemberID))
	}
	t.remove(r.MemberID)
	resp.MemberID, resp.MemberEpoch = strings.Clone(r.MemberID), r.MemberEpoch
	return resp
}

// remove ends a membership.
func (t *Turn) remove(id string) {
	g := t.g
	t.Timers = append(t.Timers, Timer{Name: timerSession + id}, Timer{Name: timerStep + id})
	t.drop(record.KindStreamsCurrent, id)
	t.drop(record.KindStreamsTarget, id)
	t.drop(record.KindStreamsMember, id)
	next := record.StreamsEpoch{Epoch: 1, Validated: -1}
	if g.epoch != nil {
		next = *g.epoch
	}
	next.Epoch++
	t.set(record.KindStreamsEpoch, "", &next)
	if g.joined == 0 {
		g.shutdownBy = ""
	}
}

// Expired does what a timer was set for.
func (t *Turn) Expired(timer string) {
	g := t.g
	if timer == timerDelay {
		g.delayed = false
		if g.joined > 0 && g.plan != nil {
			t.retarget()
		}
		return
	}
	id, session := strings.CutPrefix(timer, timerSession)
	if !session {
		id = strings.TrimPrefix(timer, timerStep)
	}
	m := g.Member(id)
	if m == nil || !session && m.current().State != record.Unrevoked {
		return
	}
	t.remove(id) // if this cannot be stored, Loaded sets the timers anew
}

// Loaded ends a load: members have their time from now on.
func (t *Turn) Loaded() {
	if t.g.forget(); len(t.g.Members()) == 0 { // one that was nearly deleted has lost its timer and its helper
		t.g.delayed, t.g.assigning = false, nil
	}
	t.g.reserved = max(t.g.reserved, len(t.g.processes))
	for _, m := range t.g.Members() {
		t.Timers = append(t.Timers, Timer{timerSession + m.ID, t.SessionTimeout})
		if m.current().State == record.Unrevoked {
			t.Timers = append(t.Timers, Timer{timerStep + m.ID, m.Info.RebalanceTimeout})
		}
	}
}
