package streams

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// KindName is how ListGroups spells the type.
const KindName = "streams"

// Service is what the streams groups of a core need of it.
type Service struct {
	World func(group string) World // but for Now and Spare
}

// Kind is how streams groups are among the groups of a coordinator.
func (s *Service) Kind() group.Kind {
	return group.Kind{
		Name: KindName, Replaces: true,
		Records: []int16{
			int16(record.KindStreamsEpoch), int16(record.KindStreamsMember), int16(record.KindStreamsTargetEpoch),
			int16(record.KindStreamsTarget), int16(record.KindStreamsCurrent), int16(record.KindTopology),
		},
		New: func(name string) group.Members { return &members{New(name), s} },
	}
}

// members is a group as the coordinator has it.
type members struct {
	*Group
	service *Service
}

// turn does something with the group, and hands on what comes of it.
func (m *members) turn(t *group.Turn, do func(t *Turn)) {
	w := m.service.World(m.name)
	w.Now, w.Spare = t.Now.Wall, t.Spare
	own := m.Begin(w)
	do(own)
	for _, c := range own.Changes {
		t.Store(group.Record{Key: c.Key.AppendTo(nil), Value: record.Encode(c.Value)}, func() { m.undo(c) })
	}
	for _, v := range own.Timers {
		t.Timer(v.Name, time.Duration(v.After)*time.Millisecond)
	}
	if j := own.Assign; j != nil {
		t.Work(func() any { return j.Run() }, func(t *group.Turn, v any) {
			m.turn(t, func(t *Turn) { t.Assigned(j, v.([]record.Roles)) })
		})
	}
}

// Load takes a record of the log.
func (m *members) Load(key, value []byte) bool {
	k, ok := record.ReadStreamsKey(key)
	if !ok {
		return false
	}
	var v record.Value
	if value != nil {
		if v, ok = record.DecodeStreams(k.Kind, value); !ok {
			return false
		}
	}
	m.Apply(k, v)
	return true
}

// Loaded ends a load.
func (m *members) Loaded(t *group.Turn) { m.turn(t, (*Turn).Loaded) }

// Expired does what a timer was set for.
func (m *members) Expired(t *group.Turn, timer string) { m.turn(t, func(t *Turn) { t.Expired(timer) }) }

// Keys are those of all records.
func (m *members) Keys() [][]byte {
	keys := m.Group.Keys()
	all := make([][]byte, len(keys))
	for i, k := range keys {
		all[i] = k.AppendTo(nil)
	}
	return all
}

// MayCommit says whether somebody may commit offsets.
func (m *members) MayCommit(c group.Commits) protocol.Code {
	return m.Group.MayCommit(c.Version, c.Member, c.Epoch, m.service.World(m.name).Topics, c.Partitions)
}

// Heartbeat is a StreamsGroupHeartbeat, which Check has let pass, as the coordinator serves it.
func Heartbeat(c Client, r *Request) group.Ask {
	name, leaves := strings.Clone(r.Group), r.MemberEpoch < 0
	return group.Ask{
		Kind: KindName, Group: name, Request: r, Create: r.MemberEpoch == Join,
		Growth: func(m group.Members, req kmsg.Request) int { return m.(*members).growth(c, req.(*Request)) },
		Serve: func(m group.Members, t *group.Turn, req kmsg.Request) (resp kmsg.Response) {
			s := m.(*members)
			s.turn(t, func(t *Turn) {
				if resp = t.Heartbeat(c, req.(*Request)); c.Misses != nil {
					c.Misses(t.Missing)
				}
			})
			return resp
		},
		Refuse: func(version int16, code protocol.Code) kmsg.Response {
			why := code.Message()
			if code == protocol.GroupIdNotFound {
				if why = "Streams group " + name + " not found."; leaves {
					why = "Group " + name + " not found."
				}
			}
			return refused(newResponse(version), &refusal{code, why})
		},
	}
}

// Describe answers for one group of StreamsGroupDescribe.
func Describe(c *group.Coordinator, name string) kmsg.StreamsGroupDescribeResponseGroup {
	m, code := c.Members(KindName, name)
	if code == protocol.None {
		return m.(*members).Group.Describe()
	}
	resp := kmsg.NewStreamsGroupDescribeResponseGroup()
	resp.Group, resp.ErrorCode, resp.ErrorMessage = strings.Clone(name), int16(code), c.Why(KindName, name, code)
	return resp
}

// Create is an internal topic as CreateTopics has it.
func Create(t record.TopicInfo) *kmsg.CreateTopicsRequestTopic {
	v := kmsg.NewCreateTopicsRequestTopic()
	v.Topic, v.NumPartitions, v.ReplicationFactor = t.Name, t.Partitions, t.Replication
	if t.Replication == 0 {
		v.ReplicationFactor = -1 // the broker's default
	}
	for i := range t.Configs {
		p := &t.Configs[i]
		v.Configs = append(v.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: p.Key, Value: &p.Value})
	}
	return &v
}
