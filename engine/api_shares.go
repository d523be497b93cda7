package engine

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/engine/share"
	"millrace/internal/clock"
	"millrace/protocol"
)

// memberIDMax is how long the id of a member of a share group may be.
const memberIDMax = 36

// shareAcks is what a request says of the records of one partition.
type shareAcks struct {
	tp   protocol.TopicPartition
	acks []share.Ack
	code protocol.Code // why none of them is taken
}

// shareCaller reads who sends a request.
func shareCaller(group, member *string) (k share.SessionKey, ok bool) {
	if group == nil || member == nil || *member == "" || len(*member) > memberIDMax {
		return k, false
	}
	return share.SessionKey{Group: *group, Member: *member}, true
}

// shareFetch serves ShareFetch: the records that nobody has, and acknowledgements on the way.
func (c *Core) shareFetch(rq *request.Request, req *kmsg.ShareFetchRequest) {
	rq.Forget()
	t := &shareFetch{
		each: int(req.BatchSize), exact: req.ShareAcquireMode == 1, final: req.ShareSessionEpoch == share.Final,
		rq: rq, records: int(req.MaxRecords), bytes: int(min(req.MaxBytes, c.cfg.FetchMaxBytes)),
		deadline: c.now.Mono + clock.Instant(max(req.MaxWaitMillis, 0))*1_000_000,
	}
	t.bytes = min(t.bytes, int(c.pool.Budget()/partShare))
	k, ok := shareCaller(req.GroupID, req.MemberID)
	renews := req.MaxWaitMillis == 0 && req.MinBytes == 0 && req.MaxBytes == 0 && req.MaxRecords == 0
	if !ok || req.IsRenewAck && !renews {
		t.refuse(c, protocol.InvalidRequest)
		return
	}
	var add, forget []protocol.TopicPartition
	var acks []shareAcks
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			p := &req.Topics[i].Partitions[j]
			tp := protocol.TopicPartition{Topic: req.Topics[i].TopicID, Partition: p.Partition}
			add = append(add, tp)
			if len(p.AcknowledgementBatches) == 0 {
				continue
			}
			a := shareAcks{tp: tp}
			for _, b := range p.AcknowledgementBatches {
				a.add(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes, req.IsRenewAck)
			}
			acks = append(acks, a)
		}
	}
	for _, f := range req.ForgottenTopicsData {
		for _, n := range f.Partitions {
			forget = append(forget, protocol.TopicPartition{Topic: f.TopicID, Partition: n})
		}
	}
	c.shares.sessions.Elsewhere = int(c.seen.shareSessions) - c.shares.counted
	session, code := c.shares.sessions.Open(k, req.ShareSessionEpoch, add, forget, len(acks) > 0)
	for code == protocol.None {
		excess := c.shares.sessions.Excess(session)
		if excess == nil {
			break
		}
		if c.endShareSession(excess); excess == session {
			code = protocol.ShareSessionLimitReached
		}
	}
	if t.session = session; code != protocol.None {
		t.refuse(c, code)
		return
	}
	switch req.ShareSessionEpoch {
	case share.Final:
		t.records = 0
	case share.Initial:
		c.holdShare(rq, t.session)
		for _, tp := range add {
			t.rows.row(tp) // the first answer names all
		}
		fallthrough
	default:
		t.turn = t.session.Turn(c.now.Mono)
	}
	t.begin(c, acks, int(req.MinBytes))
}

// refuse answers with a code. Who may not have a session waits as long as others do for records.
func (t *shareFetch) refuse(c *Core, code protocol.Code) {
	t.session, t.code = nil, code
	if code == protocol.ShareSessionLimitReached && t.deadline > c.now.Mono {
		t.park(c)
		return
	}
	t.read = true
	t.finish(c)
}

// add takes a batch of acknowledgements.
func (a *shareAcks) add(first, last int64, types []int8, renews bool) {
	if !renews && slices.Contains(types, share.Renew) {
		a.code = protocol.InvalidRequest
	}
	a.acks = append(a.acks, share.Ack{Range: share.Range{First: first, Last: last}, Types: types})
}

// holdShare has a session end with its connection.
func (c *Core) holdShare(rq *request.Request, s *share.Session) {
	cn := rq.Conn()
	if cn == nil {
		return
	}
	h, _ := cn.Left.(*share.Holder)
	if h == nil {
		h = &share.Holder{}
		cn.Left = h
	}
	h.Hold(s)
}

// shareLeft ends the sessions of a connection that is over.
func (c *Core) shareLeft(h *share.Holder) {
	for _, s := range h.Sessions() {
		c.endShareSession(s)
	}
}

// endShareSession releases all that a member has.
func (c *Core) endShareSession(s *share.Session) {
	c.shares.sessions.End(s)
	for _, had := range s.Touched {
		c.onOwner(had.TP, func(on *Core, p *partition) {
			if p != nil && p.shares[s.Group] != nil {
				p.shares[s.Group].leave(on, s)
			}
		})
	}
}

// acknowledgeShare takes what a member says of records, on the core that has their partition. then gets
// the code here.
func (c *Core) acknowledgeShare(rq *request.Request, k share.SessionKey, a *shareAcks,
	then func(c *Core, code protocol.Code)) {
	home := c.id
	if a.code = cmp.Or(a.code, c.authz.Share(rq, k.Group, a.tp.Topic)); a.code != protocol.None {
		then(c, a.code)
		return
	}
	c.onOwner(a.tp, func(on *Core, p *partition) {
		back := func(on *Core, code protocol.Code) { on.call(home, func(c *Core) { then(c, code) }) }
		if p == nil || !p.Leads() {
			back(on, on.topics.absentByID(a.tp))
			return
		}
		if p.shares[k.Group] == nil {
			back(on, protocol.UnknownTopicOrPartition)
			return
		}
		p.shares[k.Group].acknowledge(on, k.Member, a.acks, back)
	})
}

// shareAcknowledge serves ShareAcknowledge.
func (c *Core) shareAcknowledge(rq *request.Request, req *kmsg.ShareAcknowledgeRequest) {
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	k, ok := shareCaller(req.GroupID, req.MemberID)
	code := protocol.InvalidRequest
	var session *share.Session
	if ok {
		session, code = c.shares.sessions.Acknowledge(k, req.ShareSessionEpoch)
	}
	if code != protocol.None {
		resp.ErrorCode, resp.ErrorMessage = int16(code), errorText(code)
		rq.Answer(resp)
		return
	}
	left := 1
	settle := func(c *Core) {
		if left--; left > 0 {
			return
		}
		if req.ShareSessionEpoch == share.Final {
			c.endShareSession(session)
		}
		resp.AcquisitionLockTimeoutMillis = int32(c.shareSetOf(k.Group).Lock.Milliseconds())
		c.scratch.hints.reset()
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				p := &t.Partitions[i]
				tp := protocol.TopicPartition{Topic: t.TopicID, Partition: p.Partition}
				c.leaderOfShare(rq, tp, &p.CurrentLeader.LeaderID, &p.CurrentLeader.LeaderEpoch, p.ErrorCode)
			}
		}
		for _, e := range c.scratch.hints.nodes {
			resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint(shareEndpoint(e)))
		}
		rq.Answer(resp)
	}
	for i := range req.Topics {
		asked := &req.Topics[i]
		to := kmsg.ShareAcknowledgeResponseTopic{TopicID: asked.TopicID}
		to.Partitions = make([]kmsg.ShareAcknowledgeResponseTopicPartition, len(asked.Partitions))
		resp.Topics = append(resp.Topics, to)
		for j := range asked.Partitions {
			p, part := &asked.Partitions[j], &to.Partitions[j]
			*part = kmsg.NewShareAcknowledgeResponseTopicPartition()
			part.Partition = p.Partition
			a := &shareAcks{tp: protocol.TopicPartition{Topic: asked.TopicID, Partition: p.Partition}}
			for _, b := range p.AcknowledgementBatches {
				a.add(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes, req.IsRenewAck)
			}
			left++
			c.acknowledgeShare(rq, k, a, func(c *Core, code protocol.Code) {
				part.ErrorCode, part.ErrorMessage = int16(code), errorText(code)
				settle(c)
			})
		}
	}
	settle(c)
}
