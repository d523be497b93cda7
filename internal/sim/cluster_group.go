package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/protocol"
)

// clusterMember is in a group of the consumer protocol (KIP-848) whose coordinator goes from broker to broker.
type clusterMember struct {
	id    string
	epoch int32 // 0: it has to join; −1: it leaves
	mine  []int32
}

// consume starts three. No partition has two holders.
func (c *clusterRun) consume() {
	c.holders = map[int32]holder{}
	for range 3 {
		var m clusterMember
		c.repeat(30*time.Millisecond, func(k *clusterClient, done func()) {
			switch n := c.rng.IntN(100); {
			case m.id == "" || m.epoch < 0 || n == 0 && !c.healing:
				m = clusterMember{id: fmt.Sprintf("member-%x", c.rng.Uint64())}
			case n < 4 && m.epoch > 0 && !c.healing:
				m.hold(c, -1, nil)
			}
			m.beat(k, done)
		})
	}
}

// hold gives up all other partitions.
func (m *clusterMember) hold(c *clusterRun, epoch int32, parts []int32) {
	m.epoch, m.mine = epoch, parts
	maps.DeleteFunc(c.holders, func(p int32, h holder) bool { return h.id == m.id && !slices.Contains(parts, p) })
}

// beat says everything, and so is told the assignment.
func (m *clusterMember) beat(k *clusterClient, done func()) {
	c := k.run
	req := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: consumerGroup, MemberID: m.id, MemberEpoch: m.epoch,
		RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"data"},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	if len(m.mine) > 0 {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: c.part("data").tp.Topic, Partitions: m.mine}}
	}
	p := c.part(admin.OffsetsTopic)
	n, until := c.leader(p), c.w.now.Mono.Add(heartbeatSession)
	current := c.term(n, p)
	k.ask(n, req, func(r kmsg.Response) {
		defer done()
		got, _ := r.(*kmsg.ConsumerGroupHeartbeatResponse)
		switch {
		case m.epoch < 0:
		case got == nil && m.epoch == 0:
			*m = clusterMember{} // it may yet arrive, and say that the member has nothing
		case got == nil || !current():
		case got.ErrorCode == 0:
			m.assigned(c, got, holder{m.id, until})
		case c.expelled(req, protocol.Code(got.ErrorCode)):
			m.hold(c, 0, nil)
		}
	})
}

func (m *clusterMember) assigned(c *clusterRun, got *kmsg.ConsumerGroupHeartbeatResponse, as holder) {
	c.check(got.MemberEpoch >= m.epoch, "%s: its epoch goes from %d to %d", m.id, m.epoch, got.MemberEpoch)
	var parts []int32
	for _, t := range got.Assignment.Topics {
		parts = append(parts, t.Partitions...)
	}
	m.hold(c, got.MemberEpoch, parts)
	for _, p := range parts {
		if h := c.holders[p]; h.id != m.id {
			c.check(c.w.now.Mono >= h.until, "partition %d is assigned to %s, %s has it", p, m.id, h.id)
			c.w.Tally[Handed]++
		}
		c.holders[p] = as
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

// awaitHolders waits until every partition has a holder who has been heard of since.
func (c *clusterRun) awaitHolders() {
	since := c.w.now.Mono.Add(heartbeatSession)
	for _, p := range c.partsOf("data") {
		c.check(c.runFor(healPatience, func() bool { return c.holders[p.tp.Partition].until >= since }),
			"%v is assigned to nobody", p)
	}
}
