package engine

import (
	"millrace/engine/txn"
	"millrace/internal/queue"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/producer"
)

// A batch cannot be stored at once while a helper has it (transform.go), or while the coordinator of a
// transaction that it would begin is being asked. Those that come behind it wait, too: a partition's
// batches are stored in the order in which they came.

// delayed are the batches of a partition that could not be stored at once, in order.
type delayed struct {
	queue.Queue[delayedBatch]
	first uint32 // number of the oldest
	waits bool   // it is done, and waits for storage
}

// numbered is the batch that push gave that number.
func (d *delayed) numbered(n uint32) *delayedBatch { return d.At(int(n - d.first)) }

// delayedBatch is one batch on its way.
type delayedBatch struct {
	sub   *produceSub
	part  *producePart
	done  bool
	epoch int32          // of the leader, when it came
	bytes int            // of the batch, as the pool counts it
	guard producer.Guard // with it it may begin a transaction
	transformed
}

// push lets a batch wait, and its sub-request for it.
func (c *Core) push(part *partition, s *produceSub, p *producePart, bytes int) (number uint32) {
	s.open++
	d := &part.delayed
	number = d.first + uint32(d.Len())
	d.Push(delayedBatch{sub: s, part: p, bytes: bytes, epoch: part.epoch})
	c.transforms.bytes += bytes
	return number
}

// delay lets a batch wait that can be stored as it came, when its turn is there. Its bytes are those of
// the request, which is held with it.
func (c *Core) delay(part *partition, s *produceSub, p *producePart, v batch.View) {
	c.holdRequest(s)
	b := part.delayed.numbered(c.push(part, s, p, len(v)))
	b.done, b.view = true, v
	if part.delayed.Len() == 1 {
		c.storeDelayed(part)
	}
}

// storeDelayed stages what is done, from the front, as far as storage has room.
func (c *Core) storeDelayed(part *partition) {
	d := &part.delayed
	for d.Len() > 0 && d.Front().done {
		b := d.Front()
		if b.code == protocol.None {
			if b.code = c.mayAppend(part, b.sub.task.acks); b.epoch != part.epoch {
				b.code = protocol.NotLeaderOrFollower
			}
		}
		if b.code == protocol.None && !part.gone {
			code, wait := c.mayStore(part, len(b.view))
			if wait {
				c.transforms.wait(part)
				return
			}
			b.code = code
		}
		if !part.gone {
			c.refused(part, b.view, b.code)
		}
		if !c.storeBatch(part, b) {
			b.done = false
			c.askGuard(part, b, d.first)
			return
		}
		c.transforms.bytes -= b.bytes
		d.Pop()
		d.first++
	}
}

// storeBatch stages a batch, or has its request told why not. False: it has to have a guard.
func (c *Core) storeBatch(part *partition, b *delayedBatch) bool {
	p := b.part
	p.refuse(part, b.code)
	p.faults, p.message = b.faults, b.message
	switch {
	case part.gone:
		p.code = protocol.UnknownTopicOrPartition
	case b.code != protocol.None:
		c.stats.FailedProduce++
	case !c.stage(part, b.sub, p, b.view, b.guard):
		return false
	}
	c.acks.push(ack{seq: b.sub.last, sub: b.sub})
	return true
}

// askGuard asks the coordinator of a transaction whether the batch at the front belongs to it.
func (c *Core) askGuard(part *partition, b *delayedBatch, number uint32) {
	t := b.sub.task
	answer := func(c *Core, code protocol.Code) {
		b := part.delayed.numbered(number)
		if b.done, b.code = true, code; code == protocol.InvalidTxnState {
			b.message = "Partition was not added to the transaction"
		}
		if code == protocol.InvalidProducerIdMapping {
			part.Log.Producers().Unguard(b.view.ProducerID(), b.guard)
		}
		c.storeDelayed(part)
	}
	code := protocol.InvalidTxnState
	if len(t.txn) > 0 {
		b.guard = part.Log.Producers().Guard(producer.Of(b.view), !txn.ProduceVerifies(t.version), c.now.Wall)
		code = protocol.KafkaStorageError // too many are being asked about
	}
	if b.guard == 0 {
		c.later(func(c *Core) { answer(c, code) })
		return
	}
	c.txns.enlist(part, t.txn, t.version, b.view, answer)
}

// wait lets a partition's batches wait for storage.
func (t *transformPool) wait(part *partition) {
	if !part.delayed.waits {
		part.delayed.waits = true
		t.ready = append(t.ready, part)
	}
}

// serve stores what had to wait for room.
func (t *transformPool) serve(c *Core) {
	waiting := t.ready
	t.ready = nil
	for _, part := range waiting {
		part.delayed.waits = false
		c.storeDelayed(part)
	}
}
