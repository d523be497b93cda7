package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/protocol"
)

// simHeartbeater is a member of a group of the consumer protocol (KIP-848): by heartbeats it is told which
// partitions it has. It gives up first what others are to get, counts offsets up and commits them, leaves,
// and vanishes now and then.
type simHeartbeater struct {
	b     *brokerRun
	g     *simGroup
	link  *link
	id    string
	epoch int32 // 0: it has to join
	mine  []int32
	at    map[int32]int64 // offsets of mine, once they are known
	told  bool            // the broker knows what it has

	standby []int32 // tasks, in a streams group
}

// holder is who has a partition of such a group, and until when at least: nobody else may get it before.
type holder struct {
	id    string
	until clock.Instant
}

// heartbeatSession is how long a member may be silent.
const heartbeatSession = 2 * time.Second

// groupSettings let groups do within the seconds that a run lasts what else takes minutes.
func groupSettings() map[string]string {
	set := map[string]string{
		"group.streams.initial.rebalance.delay.ms": "10", "group.streams.num.standby.replicas": "1",
		"group.share.min.record.lock.duration.ms": "1000", "group.share.record.lock.duration.ms": "1000",
		"group.share.max.delivery.count.limit": "25", "group.share.initialize.retry.interval.ms": "500",
		"share.coordinator.snapshot.update.records.per.snapshot": "10",
		"share.coordinator.state.topic.prune.interval.ms":        "100",
	}
	for _, kind := range []string{"group.consumer.", "group.streams.", "group.share."} {
		set[kind+"min.session.timeout.ms"], set[kind+"session.timeout.ms"] = "1000", "2000"
		set[kind+"min.heartbeat.interval.ms"], set[kind+"heartbeat.interval.ms"] = "10", "20"
		set[kind+"assignment.interval.ms"] = "20"
	}
	return set
}

// Names of the groups whose members are led by heartbeats.
const (
	consumerGroup = "heartbeaters"
	streamsGroup  = "streams"
)

// newHeartbeaters makes the members of these groups, each in every second run.
func newHeartbeaters(b *brokerRun) {
	rng := rand.New(rand.NewPCG(b.o.Seed, 0x6b6970383438))
	for _, name := range []string{consumerGroup, streamsGroup} {
		if rng.IntN(2) == 0 {
			continue
		}
		g := newGroup(b)
		g.name, g.holders = name, map[int32]holder{}
		b.beating = append(b.beating, g)
		for range 1 + rng.IntN(4) {
			m := &simHeartbeater{b: b, g: g}
			m.begin()
			m.link = newLink(b, m.beat, nil)
		}
	}
}

// begin makes it another member, which has nothing.
func (m *simHeartbeater) begin() {
	m.g.members++
	m.id, m.epoch, m.mine, m.told = fmt.Sprintf("member-%d", m.g.members), 0, nil, false
	m.at = map[int32]int64{}
}

// drop gives partitions up.
func (m *simHeartbeater) drop(parts []int32) {
	for _, p := range parts {
		if m.g.holders[p].id == m.id {
			delete(m.g.holders, p)
		}
		delete(m.at, p)
	}
	m.mine = slices.DeleteFunc(m.mine, func(p int32) bool { return slices.Contains(parts, p) })
	m.told = false
}

func (m *simHeartbeater) soon() { m.link.soon(10*time.Millisecond, m.next) }

func (m *simHeartbeater) next() {
	switch n := m.b.rng.IntN(60); {
	case m.b.ending:
	case n == 0: // it leaves
		m.drop(slices.Clone(m.mine))
		m.epoch = -1
		m.beat()
	case n == 1: // it is gone without a word, and another one comes
		m.begin()
		m.link.vanish()
	case n == 2: // it is away for a while
		m.link.soon(heartbeatSession, m.next)
	case n < 30 && len(m.mine) > 0 && m.epoch > 0:
		m.work(m.mine[m.b.rng.IntN(len(m.mine))])
	default:
		m.beat()
	}
}

// beat is a heartbeat. One that joins says all there is to say, others only what has changed.
func (m *simHeartbeater) beat() {
	b := m.b
	if b.ending {
		return
	}
	if m.g.name == streamsGroup {
		m.beatStreams()
		return
	}
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.SetVersion(1)
	req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = m.g.name, m.id, m.epoch, -1
	if m.epoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 60_000, []string{m.g.topic.name}
	}
	if m.tells() {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		if len(m.mine) > 0 {
			req.Topics = append(req.Topics,
				kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: m.g.topic.id, Partitions: slices.Clone(m.mine)})
		}
	}
	sent := b.w.now.Mono
	m.link.ask(req, func(r kmsg.Response) {
		resp := r.(*kmsg.ConsumerGroupHeartbeatResponse)
		a := beatAnswer{code: protocol.Code(resp.ErrorCode), epoch: resp.MemberEpoch, sent: sent,
			told: req.Topics != nil, assigns: resp.Assignment != nil}
		if a.assigns {
			for _, t := range resp.Assignment.Topics {
				b.check(protocol.TopicID(t.TopicID) == m.g.topic.id, "%s is assigned topic %v", m.id, t.TopicID)
				a.parts = append(a.parts, t.Partitions...)
			}
		}
		m.answered(a, Handed)
	})
}

// tells says whether the next heartbeat has to say what the member has.
func (m *simHeartbeater) tells() bool { return m.epoch == 0 || !m.told && m.epoch > 0 }

// passes says whether a request was served.
func (m *simHeartbeater) passes(what string, code protocol.Code) bool {
	switch code {
	case protocol.None:
		return true
	case protocol.FencedMemberEpoch, protocol.UnknownMemberId, protocol.GroupIdNotFound:
		m.drop(slices.Clone(m.mine))
		m.epoch = 0
	case protocol.StaleMemberEpoch: // the next heartbeat brings the present one
	default:
		m.b.check(loading(code) || m.b.refused(code), "%s of %s in epoch %d: %v", what, m.id, m.epoch, code)
	}
	return false
}

// beatAnswer is the answer to a heartbeat of either protocol.
type beatAnswer struct {
	code    protocol.Code
	epoch   int32
	sent    clock.Instant
	told    bool // the request said what the member has
	assigns bool // the answer says what it is to have:
	parts   []int32
}

// answered takes one, and counts the partitions that are new.
func (m *simHeartbeater) answered(a beatAnswer, got Counter) {
	b, now := m.b, a.parts
	defer m.soon()
	if !m.passes("heartbeat", a.code) {
		return
	}
	if m.epoch < 0 {
		m.begin()
		return
	}
	b.check(a.epoch >= m.epoch, "%s: its epoch goes from %d to %d", m.id, m.epoch, a.epoch)
	m.epoch, m.told = a.epoch, m.told || a.told
	if a.assigns {
		m.drop(slices.DeleteFunc(slices.Clone(m.mine), func(p int32) bool { return slices.Contains(now, p) }))
		for _, p := range now {
			if slices.Contains(m.mine, p) {
				continue
			}
			h, taken := m.g.holders[p]
			b.check(!taken || h.id == m.id || b.w.now.Mono >= h.until,
				"partition %d is assigned to %s in epoch %d, %s has it", p, m.id, m.epoch, h.id)
			m.mine = append(m.mine, p)
			b.w.Tally[got]++
		}
	}
	for _, p := range m.mine {
		m.g.holders[p] = holder{m.id, a.sent.Add(heartbeatSession)}
	}
}

// work counts an offset up and commits it; first it learns where the group stands.
func (m *simHeartbeater) work(p int32) {
	g := m.g
	at, known := m.at[p]
	if !known {
		m.position(p)
		return
	}
	offset := at + 1
	g.tried[p] = max(g.tried[p], offset)
	req := kmsg.NewPtrOffsetCommitRequest()
	req.SetVersion(9)
	req.Group, req.Generation, req.MemberID = g.name, m.epoch, m.id
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: g.topic.name, TopicID: g.topic.id,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p, Offset: offset, LeaderEpoch: -1}}}}
	m.link.ask(req, func(r kmsg.Response) {
		code := protocol.Code(r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
		if m.passes("commit", code) {
			m.b.check(offset >= g.sure[p], "%s commits %d for partition %d after %d", m.id, offset, p, g.sure[p])
			m.at[p], g.sure[p] = offset, offset
			m.b.w.Tally[Commits]++
		}
		m.soon()
	})
}

func (m *simHeartbeater) position(p int32) {
	g := m.g
	req := kmsg.NewPtrOffsetFetchRequest()
	req.SetVersion(9)
	req.Groups = []kmsg.OffsetFetchRequestGroup{{Group: g.name, MemberID: &m.id, MemberEpoch: m.epoch,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: g.topic.name, Partitions: []int32{p}}}}}
	m.link.ask(req, func(r kmsg.Response) {
		resp := &r.(*kmsg.OffsetFetchResponse).Groups[0]
		if m.passes("OffsetFetch", protocol.Code(resp.ErrorCode)) {
			got := resp.Topics[0].Partitions[0].Offset
			m.b.check(got >= g.sure[p] && got <= g.tried[p],
				"%s: the offset of partition %d is %d; acknowledged was %d, sent %d", m.id, p, got, g.sure[p],
				g.tried[p])
			m.at[p] = got
		}
		m.soon()
	})
}
