package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/share"
	"millrace/protocol"
	"millrace/protocol/batch"
)

// In a cluster a share group has its members, its records and their states on three brokers, each of which may fail.

const clusterShares = "sharers"

// clusterSharer reads one partition for that group.
type clusterSharer struct {
	*clusterClient
	p       *modelPart
	id      string
	session int32 // epoch of its next request
	from    *node
}

// share starts a member that only keeps the group alive, and readers.
func (c *clusterRun) share() {
	epoch, assigned := int32(0), false
	c.repeat(40*time.Millisecond, func(k *clusterClient, done func()) {
		req := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: clusterShares, MemberID: "first",
			MemberEpoch: epoch, SubscribedTopicNames: []string{"data", "ledger"}}
		k.ask(c.leader(c.part(admin.OffsetsTopic)), req, func(r kmsg.Response) {
			if got, _ := r.(*kmsg.ShareGroupHeartbeatResponse); got != nil {
				if code := protocol.Code(got.ErrorCode); code == protocol.None || c.expelled(req, code) {
					epoch = got.MemberEpoch
				}
				assigned = assigned || got.Assignment != nil && len(got.Assignment.TopicPartitions) == 2
			}
			done()
		})
	})
	for _, p := range []*modelPart{c.part("data"), c.part("ledger")} {
		p.shared = map[int64]*sharedRecord{}
		for _, id := range []string{"first", "second"} {
			m := &clusterSharer{p: p, id: id + "-" + p.topic}
			c.repeat(30*time.Millisecond, func(k *clusterClient, done func()) {
				if m.clusterClient = k; assigned {
					m.acquire(done)
				} else {
					done()
				}
			})
		}
	}
}

// served takes the codes of an answer. After an error the member looks for the leader anew.
func (m *clusterSharer) served(req kmsg.Request, code int16) bool {
	if code := protocol.Code(code); code != protocol.None {
		m.run.check(code.Retriable() || code == protocol.InvalidRecordState, "%v: %v: %v", m.p,
			protocol.Key(req.Key()), code)
		m.session = share.Initial
	}
	return code == 0
}

func (m *clusterSharer) acquire(done func()) {
	c, p := m.run, m.p
	if m.session == share.Initial || m.conn == nil {
		m.from, m.session = c.leader(p), share.Initial
	}
	req := &kmsg.ShareFetchRequest{Version: 2, GroupID: new(clusterShares), MemberID: &m.id,
		ShareSessionEpoch: m.session, MaxWaitMillis: 30, MinBytes: 1, MaxBytes: 1 << 20,
		MaxRecords: int32(1 + c.rng.IntN(30)), BatchSize: 10, ShareAcquireMode: int8(c.rng.IntN(2)),
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: p.tp.Topic,
			Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: p.tp.Partition}}}}}
	m.session++
	sent, current := c.w.now.Mono, c.term(m.from, p)
	m.ask(m.from, req, func(r kmsg.Response) {
		resp, _ := r.(*kmsg.ShareFetchResponse)
		if resp == nil || !m.served(req, resp.ErrorCode) || len(resp.Topics) == 0 ||
			!m.served(req, resp.Topics[0].Partitions[0].ErrorCode) {
			done()
			return
		}
		got := &resp.Topics[0].Partitions[0]
		values := valuesOf(got.Records)
		for _, a := range got.AcquiredRecords {
			for o := a.FirstOffset; o <= a.LastOffset; o++ {
				if p.shared[o] == nil {
					p.shared[o] = new(sharedRecord)
				} else {
					c.w.Tally[Redelivered]++
				}
				c.w.Tally[Shared]++
				was := p.shared[o].settled
				c.check(was == 0 || was >= sent || !current(), "%v: %d was accepted, and is delivered again", p, o)
				if value, is := values[o]; is {
					c.tell(p, o, value) // so it must be among what is committed in the end
				}
			}
		}
		m.acknowledge(got.AcquiredRecords, done)
	})
}

// valuesOf are by offset. Markers have none.
func valuesOf(records []byte) map[int64]string {
	values := map[int64]string{}
	for v, rest, err := batch.Next(records); err == nil; v, rest, err = batch.Next(rest) {
		for it := v.Records(plainOf(v)); !v.IsControl() && it.Next(); {
			values[it.Record.Offset] = unpadded(&it.Record)
		}
	}
	return values
}

// acknowledge accepts records, releases them, or lets their locks run out.
func (m *clusterSharer) acknowledge(all []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, done func()) {
	c, p := m.run, m.p
	said := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p.tp.Partition}
	var accepted []*sharedRecord
	for _, a := range all {
		how := share.Accept
		if a.DeliveryCount < 4 && c.w.Chance(0.2) {
			if how = share.Release; c.w.Chance(0.2) {
				continue
			}
		}
		said.AcknowledgementBatches = append(said.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{int8(how)}})
		for o := a.FirstOffset; o <= a.LastOffset && how == share.Accept; o++ {
			p.shared[o].finished, accepted = true, append(accepted, p.shared[o])
		}
	}
	if len(said.AcknowledgementBatches) == 0 {
		done()
		return
	}
	req := &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: new(clusterShares), MemberID: &m.id,
		ShareSessionEpoch: m.session, Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: p.tp.Topic,
			Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{said}}}}
	m.session++
	m.ask(m.from, req, func(r kmsg.Response) {
		defer done()
		resp, _ := r.(*kmsg.ShareAcknowledgeResponse)
		if resp == nil || !m.served(req, resp.ErrorCode) || !m.served(req, resp.Topics[0].Partitions[0].ErrorCode) {
			return
		}
		for _, r := range accepted {
			c.check(r.settled == 0, "%v: a record of %+v is accepted twice", p, said.AcknowledgementBatches)
			r.settled = c.w.now.Mono
			c.w.Tally[Settled]++
		}
	})
}

// drainShares waits until the group has accepted every record that anybody knows of by now.
func (c *clusterRun) drainShares() {
	for _, p := range c.parts {
		if p.shared == nil {
			continue
		}
		for _, o := range slices.Sorted(maps.Keys(p.told)) {
			c.check(c.runFor(healPatience, func() bool { return p.shared[o] != nil && p.shared[o].finished }),
				"%v: a share group never gets %d", p, o)
		}
	}
}
