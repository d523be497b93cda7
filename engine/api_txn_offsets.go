package engine

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/group"
	"millrace/engine/request"
	"millrace/engine/txn"
	"millrace/protocol"
	"millrace/segment/producer"
)

// Offsets that a transaction commits.

// txnOffsetCommit commits offsets as part of a transaction: the group's partition of __consumer_offsets
// has to belong to it, as any partition with records of it.
func (c *Core) txnOffsetCommit(rq *request.Request, req *kmsg.TxnOffsetCommitRequest) {
	if req.Group == "" || !c.namesPartition(req) { // nothing to commit begins no transaction
		rq.Answer(c.refuseOffsets(req, protocol.InvalidGroupId))
		return
	}
	c.groups.ensureTopic(c, func(c *Core) {
		home := c.id
		c.call(c.groups.coreOf(c, req.Group), func(on *Core) {
			on.guardOffsets(req, func(on *Core, t coord.Txn, code protocol.Code) {
				reply := func(resp kmsg.Response) { on.call(home, func(*Core) { rq.Answer(resp) }) }
				if code != protocol.None {
					reply(on.refuseOffsets(req, txn.OffsetsCode(rq.Version, code)))
					return
				}
				on.call(home, func(*Core) { rq.LimitWait() }) // not sooner: the client's next commit might overtake it
				on.groups.Ask(on.groupReply(rq, req.Group, reply), func(tok group.Token, out *group.Effects) {
					on.groups.rules.CommitInTxn(on.now, tok, t, req, out)
				})
			})
		})
	})
}

// guardOffsets asks for the group's partition, unless the transaction is open there.
func (c *Core) guardOffsets(req *kmsg.TxnOffsetCommitRequest, then func(c *Core, t coord.Txn, code protocol.Code)) {
	t := coord.Txn{Open: true, Producer: req.ProducerID, Epoch: req.ProducerEpoch}
	where, known := txn.OffsetsPartition(imageTopics{c}, req.Group)
	part := c.topics.find(protocol.TopicPartition{Topic: where.ID, Partition: where.Index})
	if !known || part == nil || !part.Leads() {
		then(c, t, protocol.NotCoordinator)
		return
	}
	b := producer.Batch{PID: req.ProducerID, Epoch: req.ProducerEpoch, Transactional: true, Count: 1}
	producers, epoch := part.Log.Producers(), part.epoch
	if producers.CheckOwn(b, 0) != producer.NeedsGuard { // what else is wrong is said when it is stored
		then(c, t, protocol.None)
		return
	}
	verify := txn.OffsetsVerify(req.Version)
	if t.Guard = producers.Guard(b, !verify, c.now.Wall); t.Guard == 0 {
		then(c, t, protocol.CoordinatorNotAvailable)
		return
	}
	c.enlistAt(&txn.Enlist{
		TransactionalID: req.TransactionalID, Producer: req.ProducerID, Epoch: req.ProducerEpoch,
		Partitions: []txn.Partition{where}, Verify: verify,
	}, func(c *Core, codes []protocol.Code) {
		if codes[0] != protocol.None { // it keeps no order of sequences here, and all groups share the places
			producers.Unguard(b.PID, t.Guard)
		}
		if part.epoch != epoch {
			codes[0] = protocol.NotCoordinator
		}
		if codes[0] == protocol.None && (part.gone || producers.CheckOwn(b, t.Guard) == producer.NeedsGuard) {
			c.guardOffsets(req, then) // meanwhile the log has moved, or the marker of the transaction before came
			return
		}
		then(c, t, codes[0])
	})
}

// namesPartition says that at least one is there.
func (c *Core) namesPartition(req *kmsg.TxnOffsetCommitRequest) bool {
	for i := range req.Topics {
		top := c.topics.image.Topic(req.Topics[i].Topic)
		for _, p := range req.Topics[i].Partitions {
			if top.Has(p.Partition) {
				return true
			}
		}
	}
	return false
}

// refuseOffsets says why nothing was committed: the code is for the partitions that are there.
func (c *Core) refuseOffsets(req *kmsg.TxnOffsetCommitRequest, code protocol.Code) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	for i := range req.Topics {
		t := kmsg.NewTxnOffsetCommitResponseTopic()
		t.Topic = req.Topics[i].Topic
		top := c.topics.image.Topic(t.Topic)
		for _, p := range req.Topics[i].Partitions {
			code := code
			if !top.Has(p.Partition) {
				code = protocol.UnknownTopicOrPartition
			}
			t.Partitions = append(t.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{
				Partition: p.Partition, ErrorCode: int16(code),
			})
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
