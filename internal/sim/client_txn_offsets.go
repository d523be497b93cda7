package sim

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// A transactional id takes in a row of inputs, one in each transaction, and commits as an offset how far it
// is. So each input is taken once, whoever has the id and whatever happens to it.

// position asks how far the id is: what is not decided yet may not count.
func (c *simTxn) position() {
	b := c.b
	c.link.ask(positionOf(b.ledger.name, c.id), func(r kmsg.Response) {
		resp := r.(*kmsg.OffsetFetchResponse)
		code := protocol.Code(resp.ErrorCode)
		if code == protocol.None {
			p := &resp.Topics[0].Partitions[0]
			if code = protocol.Code(p.ErrorCode); code == protocol.None {
				c.input = max(p.Offset, 0)
			}
		}
		b.check(code == protocol.None || code == protocol.UnstableOffsetCommit || c.again(code),
			"OffsetFetch of %s: %v", c.id, code)
		c.soon()
	})
}

func positionOf(topic, id string) *kmsg.OffsetFetchRequest {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.SetVersion(7)
	req.Group, req.RequireStable = id, true
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	return req
}

// list puts the group's partition into the transaction.
func (c *simTxn) list() {
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.SetVersion(int16(c.b.rng.IntN(4)))
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = c.id, c.as.pid, c.as.epoch, c.id
	c.link.ask(req, func(r kmsg.Response) {
		c.listed = c.passes("AddOffsetsToTxn", protocol.Code(r.(*kmsg.AddOffsetsToTxnResponse).ErrorCode))
		c.soon()
	})
}

// book commits the offset within the transaction.
func (c *simTxn) book() {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.SetVersion(5)
	if !c.modern {
		req.SetVersion(int16(c.b.rng.IntN(5)))
	}
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = c.id, c.as.pid, c.as.epoch, c.id
	req.Generation = -1
	p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Offset = c.input + 1
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: c.b.ledger.name,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p}}}
	c.link.ask(req, func(r kmsg.Response) {
		got := r.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0]
		c.booked = c.passes("TxnOffsetCommit", protocol.Code(got.ErrorCode))
		c.b.w.Tally[Commits]++
		c.soon()
	})
}

// passes says whether a step of the transaction is done.
func (c *simTxn) passes(what string, code protocol.Code) bool {
	switch {
	case code == protocol.None:
		return true
	case fenced(code):
		c.b.w.Tally[Fenced]++
		c.lose()
	default:
		c.b.check(c.again(code), "%s of %s as %v: %v", what, c.id, c.as, code)
	}
	return false
}
