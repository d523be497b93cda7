package streams

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// State is the group's state as ListGroups and StreamsGroupDescribe spell it.
func (g *Group) State() string {
	switch {
	case g.joined == 0:
		return "Empty"
	case g.topology == nil || g.epoch == nil || g.epoch.Validated != g.topology.Epoch:
		return "NotReady"
	case g.Epoch() > g.TargetEpoch():
		return "Assigning"
	}
	for _, m := range g.members {
		if now := m.current(); now.Epoch != g.TargetEpoch() || now.State != record.Stable {
			return "Reconciling"
		}
	}
	return "Stable"
}

// answer fills in what a member is told of its tasks, and where those of others are.
func (t *Turn) answer(c Client, r *Request, resp *Response, m *Member, has *record.Roles, moved bool) {
	g := t.g
	resp.MemberID, resp.MemberEpoch, resp.HeartbeatIntervalMillis = m.ID, m.current().Epoch, t.HeartbeatInterval
	assigned, news := &m.current().Assigned, r.MemberEpoch == Join || moved
	// Who names other tasks may have missed an answer, and would wait for it until the next rebalance.
	if news || has != nil && !(ownsOnly(has, assigned) && ownsOnly(assigned, has)) {
		resp.ActiveTasks, resp.StandbyTasks = ids(assigned[record.Active]), ids(assigned[record.Standby])
		resp.WarmupTasks = ids(assigned[record.Warmup])
	}
	if news && m.Info.Endpoint != nil {
		g.endpoints++
	}
	if resp.EndpointInformationEpoch = g.endpoints; g.endpoints != r.EndpointInformationEpoch {
		resp.PartitionsByUserEndpoint = t.places(m)
	}
	if p := g.plan; p.status != ready {
		say(resp, p.status, "%s%s", p.detail, t.create(c, p.missing))
	}
	if g.shutdownBy != "" {
		say(resp, ShutDown, "Streams group member %s encountered a fatal error "+
			"and requested a shutdown for the entire application.", g.shutdownBy)
	}
}

// create asks for the missing topics, if the client may create all of them, and says what stands in the way.
func (t *Turn) create(c Client, missing []record.TopicInfo) string {
	var denied []string
	for i := range missing {
		if c.Creates != nil && !c.Creates(missing[i].Name) {
			denied = append(denied, missing[i].Name)
		}
	}
	if len(denied) > 0 {
		return "; Unauthorized to CREATE on topics " + strings.Join(denied, ", ") + "."
	}
	t.Missing = missing
	return t.failures(missing)
}

// failures says which topics could not be created.
func (t *Turn) failures(missing []record.TopicInfo) string {
	var all []string
	for i := range missing {
		if t.Failed == nil {
			break
		}
		if why := t.Failed(missing[i].Name); why != "" {
			all = append(all, missing[i].Name+" ("+why+")")
		}
	}
	const most = 3
	switch {
	case len(all) == 0:
		return ""
	case len(all) > most:
		return fmt.Sprintf("; Creation failed: %s and %d more.", strings.Join(all[:most], ", "), len(all)-most)
	}
	return "; Creation failed: " + strings.Join(all, ", ") + "."
}

// ids are tasks as a response has them: none is not the same as no change.
func ids(tasks record.Tasks) []kmsg.TaskIDs {
	list := make([]kmsg.TaskIDs, 0, len(tasks))
	for _, s := range tasks {
		list = append(list, kmsg.TaskIDs{SubtopologyID: s.Subtopology, Partitions: s.Partitions})
	}
	return list
}

type (
	activeAt  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
	standbyAt = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
	tag       = kmsg.StreamsGroupDescribeResponseGroupMemberClientTag
	info      = kmsg.TopicInfo
)

// routes says whether a member with an endpoint has tasks.
func (g *Group) routes() bool {
	return slices.ContainsFunc(g.Members(), func(m *Member) bool {
		return m.Info.Endpoint != nil && m.current().Assigned.Len() > 0
	})
}

// places says at which endpoints the partitions are: those of others, and then the member's own.
func (t *Turn) places(last *Member) []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint {
	all := []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint{}
	members := t.g.Members()
	members = append(slices.DeleteFunc(members, func(m *Member) bool { return m == last }), last)
	for _, m := range members {
		if m.Info.Endpoint == nil {
			continue
		}
		v := kmsg.NewStreamsGroupHeartbeatResponsePartitionsByUserEndpoint()
		v.UserEndpoint = kmsg.Endpoint{Host: m.Info.Endpoint.Host, Port: m.Info.Endpoint.Port}
		t.read(m.current().Assigned[record.Active], func(topic string, partitions []int32) {
			v.ActivePartitions = append(v.ActivePartitions, activeAt{Topic: topic, Partitions: partitions})
		})
		t.read(m.current().Assigned[record.Standby], func(topic string, partitions []int32) {
			v.StandbyPartitions = append(v.StandbyPartitions, standbyAt{Topic: topic, Partitions: partitions})
		})
		all = append(all, v)
	}
	return all
}

// read visits the partitions that tasks read.
func (t *Turn) read(tasks record.Tasks, visit func(topic string, partitions []int32)) {
	for _, s := range tasks {
		p := t.g.plan.of(s.Subtopology)
		if p == nil {
			continue
		}
		for _, name := range p.reads {
			_, count, _ := t.Topics.ByName(name)
			if end, _ := slices.BinarySearch(s.Partitions, count); end > 0 {
				visit(name, s.Partitions[:end])
			}
		}
	}
}

// Describe answers for one group of StreamsGroupDescribe.
func (g *Group) Describe() kmsg.StreamsGroupDescribeResponseGroup {
	resp := kmsg.NewStreamsGroupDescribeResponseGroup()
	resp.Group, resp.State = g.name, g.State()
	resp.Epoch, resp.AssignmentEpoch = g.Epoch(), g.TargetEpoch()
	if g.topology != nil {
		resp.Topology = g.describeTopology()
	}
	for _, m := range g.Members() {
		d := kmsg.NewStreamsGroupDescribeResponseGroupMember()
		d.MemberID, d.MemberEpoch, d.TopologyEpoch = m.ID, m.current().Epoch, m.Info.TopologyEpoch
		d.ClientID, d.ClientHost, d.ProcessID = m.Info.ClientID, m.Info.ClientHost, m.Info.Process
		if m.Info.Rack != "" {
			d.RackID = &m.Info.Rack
		}
		if e := m.Info.Endpoint; e != nil {
			d.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.Host, Port: e.Port}
		}
		for _, p := range m.Info.Tags {
			d.ClientTags = append(d.ClientTags, tag{Key: p.Key, Value: p.Value})
		}
		d.Assignment, d.TargetAssignment = described(&m.current().Assigned), described(m.target())
		resp.Members = append(resp.Members, d)
	}
	return resp
}

func described(r *record.Roles) kmsg.StreamsAssignment {
	v := kmsg.NewStreamsAssignment()
	v.ActiveTasks, v.StandbyTasks, v.WarmupTasks = ids(r[record.Active]), ids(r[record.Standby]), ids(r[record.Warmup])
	return v
}

// describeTopology is the topology; internal topics have their partitions once it can run.
func (g *Group) describeTopology() *kmsg.StreamsGroupDescribeResponseGroupTopology {
	v := kmsg.NewStreamsGroupDescribeResponseGroupTopology()
	v.Epoch = g.topology.Epoch
	infos := func(list []record.TopicInfo) []info {
		var all []info
		for i := range list {
			t := info{Topic: list[i].Name, NumPartitions: list[i].Partitions, ReplicationFactor: list[i].Replication}
			if g.plan != nil && g.plan.status == ready && t.NumPartitions == 0 {
				t.NumPartitions = g.plan.counts[t.Topic]
			}
			for _, p := range list[i].Configs {
				t.Configs = append(t.Configs, kmsg.TopicInfoConfig{Key: p.Key, Value: p.Value})
			}
			all = append(all, t)
		}
		slices.SortFunc(all, func(a, b info) int { return cmp.Compare(a.Topic, b.Topic) })
		return all
	}
	for i := range g.topology.Subtopologies {
		s := &g.topology.Subtopologies[i]
		v.Subtopologies = append(v.Subtopologies, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID: s.ID, SourceTopics: slices.Sorted(slices.Values(s.Sources)),
			RepartitionSinkTopics:   slices.Sorted(slices.Values(s.Sinks)),
			RepartitionSourceTopics: infos(s.Repartitions), StateChangelogTopics: infos(s.Changelogs),
		})
	}
	slices.SortFunc(v.Subtopologies, func(a, b kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology) int {
		return cmp.Compare(a.SubtopologyID, b.SubtopologyID)
	})
	return &v
}

// Subscribes says whether a member reads a topic.
func (g *Group) Subscribes(topic string) bool {
	_, reads := g.sources[topic]
	return g.joined > 0 && reads
}

// commitKnowsEpochs is the first version of OffsetCommit with codes for stale epochs.
const commitKnowsEpochs = 9

// MayCommit says whether a member may commit offsets of partitions, all of them or none. With an
// epoch that is not the newest it may for tasks that it has had since then (KIP-1251).
func (g *Group) MayCommit(version int16, id string, epoch int32, topics coord.Topics,
	partitions iter.Seq2[protocol.TopicID, int32]) protocol.Code {
	if epoch < 0 && g.joined == 0 {
		return protocol.None // an administrator
	}
	m := g.Member(id)
	switch {
	case m == nil:
		return protocol.UnknownMemberId
	case version < commitKnowsEpochs:
		return protocol.UnsupportedVersion
	}
	now := m.current()
	switch {
	case epoch == now.Epoch:
		return protocol.None
	case epoch > now.Epoch:
		return protocol.StaleMemberEpoch
	}
	for topic, n := range partitions {
		name, _, _ := topics.ByID(topic)
		subtopology, reads := g.sources[name]
		since, ok := now.Assigned[record.Active].Since(subtopology, n)
		if !ok {
			since, ok = now.Revoking[record.Active].Since(subtopology, n)
		}
		if !reads || !ok || since > epoch {
			return protocol.StaleMemberEpoch
		}
	}
	return protocol.None
}

// MayFetch says whether offsets may be fetched by a member, or by somebody who says that it is none.
// While changes are not durable nobody was told of a newer epoch: the one before is as good.
func (g *Group) MayFetch(id *string, epoch int32, changing bool) protocol.Code {
	if id == nil {
		if epoch < 0 {
			return protocol.None
		}
		return protocol.UnknownMemberId
	}
	m := g.Member(*id)
	switch {
	case m == nil:
		return protocol.UnknownMemberId
	case m.current().Epoch == epoch, changing && m.current().Previous == epoch:
		return protocol.None
	}
	return protocol.StaleMemberEpoch
}
