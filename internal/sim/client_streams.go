package sim

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// Members of a streams group (KIP-1071) behave as those of the consumer protocol do. Their topology reads
// the group's topic into a store, whose changelog the broker has to make: an active task is a partition.

const subtopology = "0"

// beatStreams is their heartbeat.
func (m *simHeartbeater) beatStreams() {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = m.g.name, m.id, m.epoch, -1
	if m.epoch == 0 {
		m.standby = nil
		req.RebalanceTimeoutMillis, req.ProcessID = 60_000, kmsg.StringPtr(m.id)
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
				SubtopologyID: subtopology, SourceTopics: []string{m.g.topic.name},
				StateChangelogTopics: []kmsg.TopicInfo{{Topic: m.g.name + "-changelog"}},
			}},
		}
	}
	if m.tells() {
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = tasksOf(m.mine), tasksOf(m.standby), tasksOf(nil)
	}
	sent := m.b.w.now.Mono
	m.link.ask(req, func(r kmsg.Response) {
		resp := r.(*kmsg.StreamsGroupHeartbeatResponse)
		a := beatAnswer{code: protocol.Code(resp.ErrorCode), epoch: resp.MemberEpoch, sent: sent,
			told: req.ActiveTasks != nil, assigns: resp.ActiveTasks != nil, parts: m.partsOf(resp.ActiveTasks)}
		if a.code == protocol.None && a.assigns {
			m.standby = m.partsOf(resp.StandbyTasks)
			for _, p := range m.standby {
				m.b.check(!slices.Contains(a.parts, p), "%s has task %d, and its standby", m.id, p)
				m.b.w.Tally[Standbys]++
			}
		}
		m.answered(a, Tasks)
	})
}

func tasksOf(parts []int32) []kmsg.TaskIDs {
	if len(parts) == 0 {
		return []kmsg.TaskIDs{}
	}
	return []kmsg.TaskIDs{{SubtopologyID: subtopology, Partitions: parts}}
}

func (m *simHeartbeater) partsOf(tasks []kmsg.TaskIDs) (parts []int32) {
	for _, t := range tasks {
		m.b.check(t.SubtopologyID == subtopology, "%s is given tasks of subtopology %q", m.id, t.SubtopologyID)
		parts = append(parts, t.Partitions...)
	}
	return parts
}
