package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/share"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
)

// simSharer is a member of a share group. It accepts, releases, rejects and renews what it gets, by itself or
// with its next fetch; it takes too long, closes its session and vanishes.
type simSharer struct {
	b       *brokerRun
	g       *shareGroup
	link    *link
	id      string
	epoch   int32         // in the group; 0: it has to join
	session int32         // epoch of its next request
	mine    []*sharedPart // that it was ever assigned: so several members read one partition
	has     []*delivery
}

func newSharer(b *brokerRun, g *shareGroup) *simSharer {
	m := &simSharer{b: b, g: g}
	m.begin()
	m.link = newLink(b, m.next, m.letGo)
	return m
}

// begin makes it another member.
func (m *simSharer) begin() {
	m.g.named++
	m.id, m.epoch, m.mine = fmt.Sprint("sharer-", m.g.named), 0, nil
	m.letGo()
}

// letGo is the end of a session.
func (m *simSharer) letGo() {
	for _, d := range m.has {
		d.given = true
	}
	m.has, m.session = nil, share.Initial
}

func (m *simSharer) soon() { m.link.soon(3*time.Millisecond, m.next) }

func (m *simSharer) next() {
	n := m.b.rng.IntN(100)
	if m.b.ending {
		n = max(n, 4)
	}
	switch {
	case m.g.over:
	case n == 0:
		m.begin()
		m.link.vanish()
	case n == 1:
		m.begin()
		m.link.drop()
	case n == 2:
		m.link.soon(shareLock, m.next)
	case n == 3 && m.session > 0:
		m.session = share.Final
		m.acknowledge()
	case n < 15 || m.epoch == 0 || len(m.mine) == 0:
		m.beat()
	case n < 70 && len(m.has) > 0:
		m.acknowledge()
	default:
		m.fetch()
	}
}

// beat is a heartbeat that says everything, and so is told the assignment: an earlier answer may be lost.
func (m *simSharer) beat() {
	b := m.b
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.SetVersion(1)
	req.GroupID, req.MemberID, req.MemberEpoch = shareName(b.losses), m.id, m.epoch
	req.SubscribedTopicNames = m.g.topics
	m.link.ask(req, func(r kmsg.Response) {
		defer m.soon()
		resp := r.(*kmsg.ShareGroupHeartbeatResponse)
		switch code := protocol.Code(resp.ErrorCode); code {
		case protocol.None:
			b.check(resp.MemberEpoch >= m.epoch, "%s: its epoch goes from %d to %d", m.id, m.epoch, resp.MemberEpoch)
			m.epoch = resp.MemberEpoch
		case protocol.FencedMemberEpoch, protocol.UnknownMemberId:
			m.epoch = 0
		default:
			b.check(loading(code) || b.refused(code), "heartbeat of %s in epoch %d: %v", m.id, m.epoch, code)
		}
		if resp.Assignment == nil {
			return
		}
		for _, t := range resp.Assignment.TopicPartitions {
			for _, index := range t.Partitions {
				if p := m.g.find(b, t.TopicID, index); !slices.Contains(m.mine, p) {
					m.mine = append(m.mine, p)
				}
			}
		}
	})
}

// verdict is what a member says of a delivery: one type for all records, or one for each.
type verdict struct {
	*delivery
	types []int8
}

func (v verdict) of(offset int64) int8 { return v.types[int(offset-v.first)%len(v.types)] }

// judge decides on the oldest delivery.
func (m *simSharer) judge() verdict {
	rng := m.b.rng
	v := verdict{m.has[0], make([]int8, 1)}
	m.has = m.has[1:]
	if rng.IntN(3) == 0 {
		v.types = make([]int8, v.last-v.first+1)
	}
	for i := range v.types {
		v.types[i] = share.Accept
		if v.count < 4 && !m.b.ending {
			v.types[i] = []int8{share.Accept, share.Accept, share.Release, share.Reject}[rng.IntN(4)]
		}
	}
	for o := v.first; o <= v.last; o++ {
		r := v.part.records[o]
		r.finished = r.finished || v.of(o) != share.Release
	}
	v.given = true
	return v
}

// confirmed takes the broker's answer to a verdict.
func (m *simSharer) confirmed(v verdict, code protocol.Code) {
	b := m.b
	held := *v.delivery
	held.given = false
	if !held.locked(b) {
		return // others may have had the records since
	}
	if code != protocol.None {
		b.check(m.passing(code), "%v: %s acknowledges %d…%d: %v", v.part, m.id, v.first, v.last, code)
		return
	}
	for o := v.first; o <= v.last; o++ {
		if r := v.part.records[o]; v.of(o) == share.Release {
			r.released = max(r.released, v.count)
		} else {
			r.settled = b.w.now.Mono
			b.w.Tally[Settled]++
		}
	}
}

// passing says whether a partition's code is one after which a client asks again.
func (m *simSharer) passing(code protocol.Code) bool {
	return loading(code) || code == protocol.NotLeaderOrFollower || m.b.refused(code) || m.b.excused(code)
}

// acknowledge says what has become of a delivery, or that it needs more time; or it closes the session.
func (m *simSharer) acknowledge() {
	b := m.b
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.SetVersion(int16(1 + b.rng.IntN(2)))
	req.GroupID, req.MemberID, req.ShareSessionEpoch = new(shareName(b.losses)), &m.id, m.session
	var v verdict
	if len(m.has) > 0 {
		if req.IsRenewAck = req.Version > 1 && m.session > 0 && b.rng.IntN(8) == 0; req.IsRenewAck {
			v = verdict{m.has[0], []int8{share.Renew}}
		} else {
			v = m.judge()
		}
		req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: v.part.tp.Topic,
			Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{Partition: v.part.tp.Partition,
				AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
					{FirstOffset: v.first, LastOffset: v.last, AcknowledgeTypes: v.types}}}}}}
	}
	if m.session++; req.ShareSessionEpoch == share.Final {
		m.letGo()
	}
	sent := b.w.now.Mono
	m.link.ask(req, func(r kmsg.Response) {
		defer m.soon()
		resp := r.(*kmsg.ShareAcknowledgeResponse)
		b.check(resp.ErrorCode == 0, "ShareAcknowledge of %s: %v", m.id, protocol.Code(resp.ErrorCode))
		if v.delivery == nil {
			return
		}
		code := protocol.Code(resp.Topics[0].Partitions[0].ErrorCode)
		if !req.IsRenewAck {
			m.confirmed(v, code)
		} else if code == protocol.None && v.locked(b) {
			v.until = sent.Add(shareLock)
		}
	})
}

// fetch asks for records of all its partitions, with a verdict on the way.
func (m *simSharer) fetch() {
	b := m.b
	req := kmsg.NewPtrShareFetchRequest()
	req.SetVersion(int16(1 + b.rng.IntN(2)))
	req.GroupID, req.MemberID, req.ShareSessionEpoch = new(shareName(b.losses)), &m.id, m.session
	req.MaxWaitMillis, req.MinBytes = int32(b.rng.IntN(20)), int32(1+b.rng.IntN(4)/3*b.rng.IntN(5000))
	req.MaxBytes, req.MaxRecords = int32(1+b.rng.IntN(200_000)), int32(1+b.rng.IntN(60))
	req.BatchSize, req.ShareAcquireMode = int32(1+b.rng.IntN(60)), int8(b.rng.IntN(2))
	if b.ending {
		req.MaxRecords, req.BatchSize = 500, 500
	}
	var v verdict
	if len(m.has) > 0 {
		v = m.judge()
	}
	for _, p := range m.mine {
		asked := kmsg.ShareFetchRequestTopicPartition{Partition: p.tp.Partition}
		if v.delivery != nil && v.part == p {
			asked.AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
				{FirstOffset: v.first, LastOffset: v.last, AcknowledgeTypes: v.types}}
		}
		req.Topics = append(req.Topics, kmsg.ShareFetchRequestTopic{TopicID: p.tp.Topic,
			Partitions: []kmsg.ShareFetchRequestTopicPartition{asked}})
	}
	m.session++
	sent := b.w.now.Mono
	m.link.ask(req, func(r kmsg.Response) {
		resp := r.(*kmsg.ShareFetchResponse)
		b.check(resp.ErrorCode == 0, "ShareFetch of %s: %v", m.id, protocol.Code(resp.ErrorCode))
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				got := &t.Partitions[i]
				p := m.g.find(b, t.TopicID, got.Partition)
				if v.delivery != nil && v.part == p {
					m.confirmed(v, protocol.Code(got.AcknowledgeErrorCode))
				}
				m.fetched(p, got, sent)
			}
		}
		m.soon()
	})
}

// fetched takes what an answer has of a partition.
func (m *simSharer) fetched(p *sharedPart, got *kmsg.ShareFetchResponseTopicPartition, sent clock.Instant) {
	b, code := m.b, protocol.Code(got.ErrorCode)
	b.check(code == protocol.None || m.passing(code), "%v: ShareFetch of %s: %v", p, m.id, code)
	there := map[int64]bool{}
	for rest := got.Records; len(rest) > 0; {
		v, more, err := batch.Next(rest)
		b.check(err == nil, "%v: ShareFetch of %s: %v", p, m.id, err)
		rest = more
		for it := v.Records(plainOf(v)); it.Next(); {
			if there[it.Record.Offset] = true; p.data != nil {
				p.data.read(b, &it.Record, "share fetch")
			}
		}
	}
	for _, a := range got.AcquiredRecords {
		d := &delivery{part: p, first: a.FirstOffset, last: a.LastOffset, count: a.DeliveryCount, member: m.id,
			asked: sent, until: sent.Add(shareLock)}
		for o := d.first; o <= d.last; o++ {
			b.check(there[o], "%v: %s has acquired %d, which is not in the answer", p, m.id, o)
		}
		d.note(b)
		// What it would say of an earlier delivery of these records would count for this one.
		m.has = append(slices.DeleteFunc(m.has, func(old *delivery) bool {
			old.given = old.part == p && old.first <= d.last && d.first <= old.last
			return old.given
		}), d)
	}
}
