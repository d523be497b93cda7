package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/group/consumer"
	"millrace/protocol"
)

// clusterGroup is a consumer group (KIP-848) or a streams group (KIP-1071) whose coordinator goes from broker to
// broker. No partition has two holders.
type clusterGroup struct {
	run     *clusterRun
	name    string
	holders map[int32]holder // of the partitions of "data"
}

type clusterMember struct {
	*clusterGroup
	id            string
	instance      *string // of a static one
	epoch         int32   // 0: it has to join; below: it leaves
	mine, standby []int32
}

// consume starts a group of three.
func (c *clusterRun) consume(name string) {
	g := &clusterGroup{run: c, name: name, holders: map[int32]holder{}}
	c.groups = append(c.groups, g)
	for i := range 3 {
		var m clusterMember
		static := c.harsh && name == consumerGroup && i > 0
		c.repeat(30*time.Millisecond, func(k *clusterClient, done func()) {
			switch n := c.rng.IntN(100); {
			case m.id == "" || m.epoch < 0 || n == 0 && !c.healing && !static:
				m = clusterMember{clusterGroup: g, id: fmt.Sprintf("member-%x", c.rng.Uint64()), instance: m.instance}
				if static && m.instance == nil {
					m.instance = new(m.id)
				}
			case m.epoch == 0 || c.healing:
			case static && n < 10:
				m.hold(consumer.LeaveStatic, nil)
			case n < 4:
				m.hold(consumer.Leave, nil)
			}
			m.beat(k, c.leader(c.part(admin.OffsetsTopic)), done)
		})
	}
}

// restartStatic restarts the only member of a group whenever there is a replaced coordinator. It leaves at the new one,
// and first comes back to the old one, which knows nothing of that.
func (c *clusterRun) restartStatic() {
	var m clusterMember
	c.repeat(20*time.Millisecond, func(k *clusterClient, done func()) {
		p := c.part(admin.OffsetsTopic)
		n, old, id := c.leader(p), c.replaced(p), fmt.Sprintf("alone-%x", c.rng.Uint64())
		switch {
		case m.id == "":
			g := &clusterGroup{run: c, name: id, holders: map[int32]holder{}}
			m = clusterMember{clusterGroup: g, id: id, instance: &id}
		case m.epoch < 0:
			n, m.id, m.epoch = cmp.Or(old, n), id, 0
		case m.epoch > 0 && old != nil && old != n && c.w.Chance(0.5):
			m.hold(consumer.LeaveStatic, nil)
		}
		m.beat(k, n, done)
	})
}

// hold gives up all other partitions.
func (m *clusterMember) hold(epoch int32, parts []int32) {
	m.epoch, m.mine, m.standby = epoch, parts, nil
	maps.DeleteFunc(m.holders, func(p int32, h holder) bool { return h.id == m.id && !slices.Contains(parts, p) })
}

// heartbeat says all that it may.
func (m *clusterMember) heartbeat() kmsg.Request {
	if m.name == streamsGroup {
		req := streamsHeartbeat(m.name, "data", m.id, m.epoch)
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = tasksOf(m.mine), tasksOf(m.standby), tasksOf(nil)
		return req
	}
	req := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: m.name, MemberID: m.id, MemberEpoch: m.epoch,
		InstanceID: m.instance, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"data"},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	if id := m.run.part("data").tp.Topic; len(m.mine) > 0 {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: id, Partitions: m.mine}}
	}
	return req
}

func (m *clusterMember) beat(k *clusterClient, n *node, done func()) {
	c, req := k.run, m.heartbeat()
	current, until := c.term(n, c.part(admin.OffsetsTopic)), c.w.now.Mono.Add(heartbeatSession)
	k.ask(n, req, func(r kmsg.Response) {
		defer done()
		if c.harsh && m.epoch > 0 && !c.healing && c.w.Chance(0.2) {
			return // the answer is lost
		}
		code := firstError(r)
		expelled := r != nil && code != protocol.None && c.expelled(req, code)
		switch {
		case m.epoch < 0 && code == protocol.None:
		case m.epoch < 0 || r == nil && m.epoch == 0:
			*m = clusterMember{} // a join may yet arrive, and say that it has nothing; its instance may stay taken
		case r == nil || !current():
		case code == protocol.None:
			m.assigned(r, holder{m.id, until})
		case expelled:
			m.hold(0, nil)
		}
	})
}

// told is what an answer leaves the member with.
func (m *clusterMember) told(r kmsg.Response) (epoch int32, parts, standby []int32) {
	if got, is := r.(*kmsg.StreamsGroupHeartbeatResponse); is {
		if got.ActiveTasks == nil {
			return got.MemberEpoch, m.mine, m.standby
		}
		return got.MemberEpoch, partitionsOf(got.ActiveTasks), partitionsOf(got.StandbyTasks)
	}
	got := r.(*kmsg.ConsumerGroupHeartbeatResponse)
	for _, t := range got.Assignment.Topics {
		parts = append(parts, t.Partitions...)
	}
	return got.MemberEpoch, parts, nil
}

func (m *clusterMember) assigned(r kmsg.Response, as holder) {
	c := m.run
	epoch, parts, standby := m.told(r)
	c.check(epoch >= m.epoch, "%s: its epoch goes from %d to %d", m.id, m.epoch, epoch)
	m.hold(epoch, parts)
	if m.standby = standby; len(standby) > 0 {
		c.w.Tally[Standbys]++
	}
	for _, p := range parts {
		if h := m.holders[p]; h.id != m.id {
			c.check(c.w.now.Mono >= h.until, "%s: partition %d is assigned to %s, %s has it", m.name, p, m.id, h.id)
			c.w.Tally[Handed]++
		}
		m.holders[p] = as
	}
}

// expelled says whether the error of a heartbeat has its member join again. Any other has to be one that passes.
func (c *clusterRun) expelled(req kmsg.Request, code protocol.Code) bool {
	if code == protocol.FencedMemberEpoch || code == protocol.UnknownMemberId || code == protocol.GroupIdNotFound {
		return true
	}
	c.check(loading(code), "%v: %v", protocol.Key(req.Key()), code)
	return false
}

// await waits until every partition has a holder who has been heard of since.
func (g *clusterGroup) await() {
	c := g.run
	since := c.w.now.Mono.Add(heartbeatSession)
	for _, p := range c.partsOf("data") {
		c.check(c.runFor(healPatience, func() bool { return g.holders[p.tp.Partition].until >= since }),
			"%s: %v is assigned to nobody", g.name, p)
	}
}
