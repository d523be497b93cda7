package engine

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/conn"
	"millrace/engine/request"
	"millrace/protocol"
	"millrace/protocol/hot"
	"millrace/segment"
)

// finish answers when all is done.
func (t *shareFetch) finish(c *Core) {
	if !t.read || t.acks > 0 {
		return
	}
	c.shares.parked.Remove(&t.slot)
	for _, row := range t.rows.list {
		if len(row.extents) > 0 {
			t.denied(c, row.tp)
		}
	}
	resp := kmsg.NewPtrShareFetchResponse()
	resp.ErrorCode, resp.ErrorMessage = int16(t.code), errorText(t.code)
	if t.session != nil {
		if t.session.Waiting == t {
			t.session.Waiting = nil
		}
		resp.AcquisitionLockTimeoutMillis = int32(c.shareSetOf(t.session.Group).Lock.Milliseconds())
		if t.session.Over() || t.final {
			c.endShareSession(t.session) // also what was acquired since its connection ended
		}
	}
	c.scratch.hints.reset()
	at, bytes := make(map[protocol.TopicID]int), 0
	for _, row := range t.rows.list {
		bytes += segment.Size(row.extents)
		i, is := at[row.tp.Topic]
		if !is {
			i = len(resp.Topics)
			at[row.tp.Topic] = i
			resp.Topics = append(resp.Topics, kmsg.ShareFetchResponseTopic{TopicID: row.tp.Topic})
		}
		c.leaderOfShare(t.rq, row.tp, &row.CurrentLeader.LeaderID, &row.CurrentLeader.LeaderEpoch,
			row.ErrorCode, row.AcknowledgeErrorCode)
		resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, row.ShareFetchResponseTopicPartition)
	}
	for _, e := range c.scratch.hints.nodes {
		resp.NodeEndpoints = append(resp.NodeEndpoints, shareEndpoint(e))
	}
	if t.metered {
		c.net.Fetched(t.rq.Conn(), bytes)
	}
	t.send(c, resp, bytes)
}

// send has the answer sent with so many bytes of records, from where those lie.
func (t *shareFetch) send(c *Core, resp *kmsg.ShareFetchResponse, records int) {
	size := func(tp protocol.TopicPartition) int { return segment.Size(t.rows.by[tp].extents) }
	sent := t.rq.AnswerShares(resp, t, size, func(mem []byte, gaps []hot.Gap) conn.Pieces {
		p, at := conn.Pieces{Size: len(mem) + records, Scarce: t.scarce}, 0
		for _, gap := range gaps {
			p.Vec, at = append(p.Vec, conn.Piece(mem[at:gap.At])), gap.At
			addExtents(&p, t.rows.by[gap.TP].extents)
		}
		p.Vec = append(p.Vec, conn.Piece(mem[at:]))
		return p
	})
	if !sent {
		t.letGo(c)
	}
}

// letGo gives the records back when the answer is out, or its client gone.
func (t *shareFetch) letGo(c *Core) {
	for _, row := range t.rows.list {
		row.letGo(c)
	}
}

func (r *shareRow) letGo(c *Core) {
	if exts := r.extents; len(exts) > 0 {
		r.extents = nil
		c.call(r.core, func(on *Core) { on.reads.giveBack(on, exts) })
	}
}

// leaderOfShare tells clients of a partition that is not where they believed.
func (c *Core) leaderOfShare(rq *request.Request, tp protocol.TopicPartition, node, epoch *int32, codes ...int16) {
	if !slices.Contains(codes, int16(protocol.NotLeaderOrFollower)) {
		return
	}
	*node, *epoch = -1, -1
	if leader := c.hint(rq.Session, tp, protocol.NotLeaderOrFollower); leader.Known {
		*node, *epoch = leader.ID, leader.Epoch
	}
}

func shareEndpoint(e hot.Endpoint) kmsg.ShareFetchResponseNodeEndpoint {
	return kmsg.ShareFetchResponseNodeEndpoint{NodeID: e.ID, Host: e.Host, Port: e.Port, Rack: admin.Nullable(e.Rack)}
}

func errorText(code protocol.Code) *string {
	if code == protocol.None || code == protocol.TopicAuthorizationFailed { // Kafka has no words for that here
		return nil
	}
	text := code.Message()
	return &text
}
