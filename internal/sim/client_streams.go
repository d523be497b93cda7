package sim

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// Members of a streams group (KIP-1071) behave as those of the consumer protocol do. Their topology reads
// the group's topic into a store, whose changelog the broker has to make: an active task is a partition.

const subtopology = "0"

// streamsHeartbeat says nothing of tasks.
func streamsHeartbeat(group, topic, member string, epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = group, member, epoch, -1
	if epoch == 0 {
		req.RebalanceTimeoutMillis, req.ProcessID = 60_000, &member
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
				SubtopologyID: subtopology, SourceTopics: []string{topic},
				StateChangelogTopics: []kmsg.TopicInfo{{Topic: group + "-changelog"}},
			}},
		}
	}
	return req
}

func (m *simHeartbeater) beatStreams() {
	req := streamsHeartbeat(m.g.name, m.g.topic.name, m.id, m.epoch)
	if m.epoch == 0 {
		m.standby = nil
	}
	if m.tells() {
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = tasksOf(m.mine), tasksOf(m.standby), tasksOf(nil)
	}
	sent := m.b.w.now.Mono
	m.link.ask(req, func(r kmsg.Response) {
		resp := r.(*kmsg.StreamsGroupHeartbeatResponse)
		a := beatAnswer{code: protocol.Code(resp.ErrorCode), epoch: resp.MemberEpoch, sent: sent,
			told: req.ActiveTasks != nil, assigns: resp.ActiveTasks != nil, parts: partitionsOf(resp.ActiveTasks)}
		if a.code == protocol.None && a.assigns {
			m.standby = partitionsOf(resp.StandbyTasks)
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

func partitionsOf(tasks []kmsg.TaskIDs) (parts []int32) {
	for _, t := range tasks {
		if t.SubtopologyID != subtopology {
			panic(broken("a member is given tasks of subtopology " + t.SubtopologyID))
		}
		parts = append(parts, t.Partitions...)
	}
	return parts
}
