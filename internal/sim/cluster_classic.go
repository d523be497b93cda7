package sim

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/protocol"
)

// classicGroup is a group of the classic protocol whose coordinator goes from broker to broker. A generation has one
// plan, and no member commits once a later generation has been told its own.
type classicGroup struct {
	run     *clusterRun
	members [3]classicMember
	plans   map[int32]string // by generation
	latest  int32            // of those

	// A first join of the static member may yet arrive, and looks like one of a second process.
	abandoned bool
}

type classicMember struct {
	id         string
	instance   *string // of a static one (KIP-345)
	generation int32   // 0: it has to join
	confirmed  int32   // that of its last commit
}

const (
	classicName    = "classic"
	classicTimeout = 600 // ms, of sessions and of rebalances
)

func (c *clusterRun) consumeClassic() {
	g := &classicGroup{run: c, plans: map[int32]string{}}
	c.classic, g.members[0].instance = g, new("static")
	for i := range g.members {
		m := &g.members[i]
		c.repeat(30*time.Millisecond, func(k *clusterClient, done func()) {
			if !c.healing && c.w.Chance(0.02) { // it is started again
				*m = classicMember{instance: m.instance}
			}
			if n := c.leader(c.part(admin.OffsetsTopic)); m.generation == 0 {
				g.join(k, n, m, done)
			} else {
				g.beat(k, n, m, done)
			}
		})
	}
}

// goesOn takes the code of an answer as a client does, and says whether it is none.
func (g *classicGroup) goesOn(m *classicMember, api protocol.Key, code int16) bool {
	switch code := protocol.Code(code); {
	case code == protocol.None:
		return true
	case code == protocol.RebalanceInProgress || code == protocol.IllegalGeneration:
		m.generation = 0
	case code == protocol.UnknownMemberId:
		m.id, m.generation = "", 0
	case code == protocol.FencedInstanceId:
		g.run.check(g.abandoned, "%v: the only instance is fenced", api)
		m.id, m.generation = "", 0
	default:
		g.run.check(loading(code), "%v: %v", api, code)
	}
	return false
}

func (g *classicGroup) join(k *clusterClient, n *node, m *classicMember, done func()) {
	k.ask(n, &kmsg.JoinGroupRequest{Version: 9, Group: classicName, MemberID: m.id, InstanceID: m.instance,
		SessionTimeoutMillis: classicTimeout, RebalanceTimeoutMillis: classicTimeout,
		ProtocolType: "sim", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "plan"}},
	}, func(r kmsg.Response) {
		switch got, _ := r.(*kmsg.JoinGroupResponse); {
		case got == nil:
			g.abandoned = g.abandoned || m.instance != nil && m.id == ""
		case protocol.Code(got.ErrorCode) == protocol.MemberIdRequired:
			m.id = got.MemberID
		case g.goesOn(m, protocol.JoinGroup, got.ErrorCode):
			m.id = got.MemberID
			g.sync(k, n, m, got, done)
			return
		}
		done()
	})
}

func (g *classicGroup) sync(k *clusterClient, n *node, m *classicMember, joined *kmsg.JoinGroupResponse, done func()) {
	c, generation := g.run, joined.Generation
	req := &kmsg.SyncGroupRequest{Version: 5, Group: classicName, Generation: generation, MemberID: m.id,
		InstanceID: m.instance, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
	plan := fmt.Appendf(nil, "%x", c.rng.Uint64())
	for _, other := range joined.Members {
		req.GroupAssignment = append(req.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: other.MemberID, MemberAssignment: plan})
	}
	k.ask(n, req, func(r kmsg.Response) {
		defer done()
		got, _ := r.(*kmsg.SyncGroupResponse)
		if got == nil || !g.goesOn(m, protocol.SyncGroup, got.ErrorCode) {
			return
		}
		told, was := string(got.MemberAssignment), g.plans[generation]
		c.check(told != "" && (was == "" || was == told), "generation %d has plans %q and %q", generation, was, told)
		g.plans[generation], g.latest, m.generation = told, max(g.latest, generation), generation
		c.w.Tally[Assigned]++
	})
}

// beat is a heartbeat, and a commit whatever that says.
func (g *classicGroup) beat(k *clusterClient, n *node, m *classicMember, done func()) {
	generation, latest := m.generation, g.latest
	k.ask(n, &kmsg.HeartbeatRequest{Version: 4, Group: classicName, Generation: generation, MemberID: m.id,
		InstanceID: m.instance}, func(r kmsg.Response) {
		if r != nil {
			g.goesOn(m, protocol.Heartbeat, r.(*kmsg.HeartbeatResponse).ErrorCode)
		}
	})
	k.ask(n, &kmsg.OffsetCommitRequest{Version: 8, Group: classicName, Generation: generation, MemberID: m.id,
		InstanceID: m.instance, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "data",
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(generation)}}}},
	}, func(r kmsg.Response) {
		got, _ := r.(*kmsg.OffsetCommitResponse)
		if got != nil && g.goesOn(m, protocol.OffsetCommit, got.Topics[0].Partitions[0].ErrorCode) {
			g.run.check(generation >= latest, "generation %d commits after %d has begun", generation, latest)
			m.confirmed = generation
		}
		done()
	})
}

// await waits until all members commit in one generation.
func (g *classicGroup) await() {
	m := &g.members
	m[0].confirmed, m[1].confirmed, m[2].confirmed = -1, -1, -1
	g.run.check(g.run.runFor(healPatience, func() bool {
		return m[0].confirmed == g.latest && m[1].confirmed == g.latest && m[2].confirmed == g.latest
	}), "the classic group does not come to rest: %+v", m)
}
