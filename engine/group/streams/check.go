package streams

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/record"
	"millrace/protocol"
	"millrace/raftmeta"
)

// Request and Response are StreamsGroupHeartbeat's.
type (
	Request  = kmsg.StreamsGroupHeartbeatRequest
	Response = kmsg.StreamsGroupHeartbeatResponse
)

// Member epochs with a meaning of their own (StreamsGroupHeartbeat.MemberEpoch).
const (
	Join        = 0
	Leave       = -1
	LeaveStatic = -2 // Kafka has no static members yet
)

// refusal is why a request is refused; nil: it is not.
type refusal struct {
	code protocol.Code
	why  string
}

func refuse(code protocol.Code, format string, a ...any) *refusal {
	return &refusal{code, fmt.Sprintf(format, a...)}
}

func bad(why string) *refusal { return &refusal{protocol.InvalidRequest, why} }

// internal are Kafka's own topics, which no application may touch.
var internal = []string{"__consumer_offsets", "__transaction_state", "__share_group_state"}

// Check refuses a heartbeat that is wrong whatever the group is like; nil: it is not.
func Check(r *Request) *Response {
	checks := []func(*Request) *refusal{checkTopics, checkUnserved, checkFields, checkEpoch, checkTopology}
	for _, check := range checks {
		if no := check(r); no != nil {
			return refused(newResponse(r.Version), no)
		}
	}
	return nil
}

// checkTopics looks at the names of a topology's topics.
func checkTopics(r *Request) *refusal {
	if r.Topology == nil {
		return nil
	}
	var own, invalid []string
	seen := make(map[string]bool)
	note := func(name string) {
		switch {
		case seen[name]:
		case slices.Contains(internal, name):
			own, seen[name] = append(own, name), true
		case !raftmeta.ValidTopicName(name):
			invalid, seen[name] = append(invalid, name), true
		}
	}
	for i := range r.Topology.Subtopologies {
		s := &r.Topology.Subtopologies[i]
		for _, name := range slices.Concat(s.SourceTopics, s.RepartitionSinkTopics) {
			note(name)
		}
		for _, infos := range [][]kmsg.TopicInfo{s.RepartitionSourceTopics, s.StateChangelogTopics} {
			for j := range infos {
				note(infos[j].Topic)
			}
		}
	}
	switch {
	case len(own) > 0:
		return refuse(protocol.StreamsInvalidTopology,
			"Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", strings.Join(own, ","))
	case len(invalid) > 0:
		return refuse(protocol.StreamsInvalidTopology,
			"Topic names %s are not valid topic names.", strings.Join(invalid, ","))
	}
	return nil
}

// checkUnserved refuses what the protocol has and Apache Kafka 4.3 does not serve.
func checkUnserved(r *Request) *refusal {
	switch {
	case r.InstanceID != nil:
		return bad("Static membership is not yet supported.")
	case r.TaskOffsets != nil:
		return bad("TaskOffsets are not supported yet.")
	case r.TaskEndOffsets != nil:
		return bad("TaskEndOffsets are not supported yet.")
	case len(r.WarmupTasks) > 0:
		return bad("WarmupTasks are not supported yet.")
	case r.Topology == nil:
		return nil
	}
	for i := range r.Topology.Subtopologies {
		if len(r.Topology.Subtopologies[i].SourceTopicRegex) > 0 {
			return bad("Regular expressions for source topics are not supported yet.")
		}
	}
	return nil
}

func checkFields(r *Request) *refusal {
	empty := func(s string) bool { return strings.TrimSpace(s) == "" }
	switch {
	case empty(r.MemberID):
		return bad("MemberId can't be empty.")
	case empty(r.Group):
		return bad("GroupId can't be empty.")
	case r.RackID != nil && empty(*r.RackID):
		return bad("RackId can't be empty.")
	}
	return nil
}

func checkEpoch(r *Request) *refusal {
	none := func(t []kmsg.TaskIDs) bool { return t != nil && len(t) == 0 }
	switch {
	case r.MemberEpoch == LeaveStatic:
		return bad("InstanceId can't be null.")
	case r.MemberEpoch < LeaveStatic:
		return refuse(protocol.InvalidRequest,
			"MemberEpoch is %d, but must be greater than or equal to -2.", r.MemberEpoch)
	case r.MemberEpoch == Join && r.RebalanceTimeoutMillis == -1:
		return bad("RebalanceTimeoutMs must be provided in first request.")
	case r.MemberEpoch == Join && !none(r.ActiveTasks):
		return bad("ActiveTasks must be empty when (re-)joining.")
	case r.MemberEpoch == Join && !none(r.StandbyTasks):
		return bad("StandbyTasks must be empty when (re-)joining.")
	case r.MemberEpoch == Join && !none(r.WarmupTasks):
		return bad("WarmupTasks must be empty when (re-)joining.")
	case r.MemberEpoch == Join && r.Topology == nil:
		return bad("Topology must be non-null when (re-)joining.")
	case owned(r) == nil && (r.ActiveTasks != nil || r.StandbyTasks != nil || r.WarmupTasks != nil):
		return bad("If one task-type is non-null, all must be non-null.")
	case r.MemberEpoch != Join && r.Topology != nil:
		return bad("Topology can only be provided when (re-)joining.")
	}
	return nil
}

// checkTopology looks at what a topology says of itself.
func checkTopology(r *Request) *refusal {
	if r.Topology == nil {
		return nil
	}
	wrong := func(format string, a ...any) *refusal { return refuse(protocol.StreamsInvalidTopology, format, a...) }
	if r.Topology.Epoch < 0 {
		return wrong("Topology epoch must be non-negative.")
	}
	seen := make(map[string]bool)
	for i := range r.Topology.Subtopologies {
		s := &r.Topology.Subtopologies[i]
		if seen[s.SubtopologyID] {
			return wrong("Subtopology %s is there twice.", s.SubtopologyID)
		}
		seen[s.SubtopologyID] = true
		for j := range s.StateChangelogTopics {
			if t := &s.StateChangelogTopics[j]; t.NumPartitions != 0 {
				return wrong("Changelog topic %s must have an undefined partition count, but it is set to %d.",
					t.Topic, t.NumPartitions)
			}
		}
		for j := range s.RepartitionSourceTopics {
			if t := &s.RepartitionSourceTopics[j]; t.NumPartitions < 0 {
				return wrong("Repartition topic %s cannot have %d partitions.", t.Topic, t.NumPartitions)
			}
		}
		for _, c := range s.CopartitionGroups {
			if !within(c.SourceTopics, len(s.SourceTopics)) || len(c.SourceTopicRegex) > 0 ||
				!within(c.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
				return wrong("A copartition group of subtopology %s has topics that it does not read.", s.SubtopologyID)
			}
		}
	}
	return nil
}

func within(places []int16, count int) bool {
	return !slices.ContainsFunc(places, func(n int16) bool { return n < 0 || int(n) >= count })
}

// owned are the tasks that a member says it has; nil: it does not say.
func owned(r *Request) *record.Roles {
	if r.ActiveTasks == nil || r.StandbyTasks == nil || r.WarmupTasks == nil {
		return nil
	}
	var all record.Roles
	for role, list := range [][]kmsg.TaskIDs{r.ActiveTasks, r.StandbyTasks, r.WarmupTasks} {
		tasks := make([]record.Subtasks, len(list))
		for i := range list {
			tasks[i] = record.Subtasks{Subtopology: list[i].SubtopologyID, Partitions: list[i].Partitions}
		}
		all[role] = record.SortTasks(tasks)
	}
	return &all
}

// owns says whether some of the tasks are owned. Not known is yes.
func owns(o, tasks *record.Roles) bool {
	return o == nil || slices.ContainsFunc([]int{record.Active, record.Standby, record.Warmup}, func(role int) bool {
		return len(o[role].Keep(tasks[role].Has)) > 0
	})
}

// ownsOnly says whether the tasks have all that is owned. Not known is no.
func ownsOnly(o, tasks *record.Roles) bool {
	if o == nil {
		return false
	}
	for role := range o {
		if o[role].Keep(tasks[role].Has).Len() < o[role].Len() {
			return false
		}
	}
	return true
}
