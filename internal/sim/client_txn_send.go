package sim

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/segment/producer"
)

// push sends what is not acknowledged, in order: in requests with a few batches of different partitions,
// without waiting for the answers.
func (c *simTxn) push() {
	var left []*moving
	behind := map[*ledgerPart]int{} // batches from the oldest one without an answer on
	for _, m := range c.queue {
		if !m.acked || behind[m.part] > 0 {
			behind[m.part]++
		}
		if !m.acked && behind[m.part] <= producer.Window { // no broker knows more of them again
			left = append(left, m)
		}
	}
	version := int16(12 + c.b.rng.IntN(2))
	if !c.modern {
		version = int16(3 + c.b.rng.IntN(9))
	}
	for len(left) > 0 {
		n := 1
		for n < len(left) && c.b.rng.IntN(3) > 0 && !together(left[:n], left[n].part) {
			n++
		}
		c.send(left[:n:n], version)
		left = left[n:]
	}
	if !c.commit && c.aside.conn != nil && c.b.rng.IntN(3) == 0 {
		c.hasty, c.stale = true, true
		c.aside.ask(c.ending(), func(kmsg.Response) {})
	}
}

func together(batches []*moving, part *ledgerPart) bool {
	for _, m := range batches {
		if m.part == part {
			return true
		}
	}
	return false
}

func (c *simTxn) send(batches []*moving, version int16) {
	b, l := c.b, c.b.ledger
	req := kmsg.NewPtrProduceRequest()
	req.SetVersion(version)
	req.Acks, req.TimeoutMillis, req.TransactionID = -1, 30_000, &c.id
	t := kmsg.ProduceRequestTopic{Topic: l.name, TopicID: l.id}
	for _, m := range batches {
		t.Partitions = append(t.Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: m.part.index, Records: m.raw})
		b.w.Tally[Produced]++
		if m.sent {
			b.w.Tally[Resent]++
		}
		m.sent = true
	}
	req.Topics = []kmsg.ProduceRequestTopic{t}
	c.asking++
	move := c.move
	c.link.ask(req, func(r kmsg.Response) {
		if c.move != move {
			return // it has been given up since
		}
		got := r.(*kmsg.ProduceResponse).Topics[0].Partitions
		b.check(len(got) == len(batches), "%d answers for %d batches", len(got), len(batches))
		for i := range got {
			if !c.sent(batches[i], &got[i], version) {
				c.lose()
				c.soon()
				return
			}
		}
		if c.asking--; c.asking > 0 {
			return
		}
		pause := time.Millisecond
		if c.failed {
			pause = 20 * time.Millisecond
		}
		c.failed = false
		c.link.soon(pause, c.next)
	})
}

// sent takes the answer for a batch; false: the transaction is lost.
func (c *simTxn) sent(m *moving, r *kmsg.ProduceResponseTopicPartition, version int16) bool {
	b := c.b
	switch code := protocol.Code(r.ErrorCode); {
	case code == protocol.None:
		m.acked = true
		b.w.Tally[Acked]++
		for k := range m.count {
			at := &c.move.places[m.from+k].offset
			b.check(*at < 0 || *at == r.BaseOffset+int64(k),
				"%v: record %d of transfer %d is at %d, and acknowledged at %d", m.part, m.from+k, c.move.serial, *at,
				r.BaseOffset+int64(k))
			*at = r.BaseOffset + int64(k)
		}
	case c.hasty && (fenced(code) || code == protocol.TransactionAbortable || code == protocol.InvalidTxnState ||
		code == protocol.OutOfOrderSequenceNumber):
		c.failed = true // it came too late
	case fenced(code):
		b.w.Tally[Fenced]++
		return false
	case c.again(code), code == protocol.OutOfOrderSequenceNumber && c.failed:
		c.failed = true
	default:
		b.fail("%v: produce v%d of %s as %v: %v", m.part, version, c.id, c.as, code)
	}
	return true
}

// ending says how the transaction is to end.
func (c *simTxn) ending() *kmsg.EndTxnRequest {
	req := kmsg.NewPtrEndTxnRequest()
	req.SetVersion(5)
	if !c.modern {
		req.SetVersion(int16(c.b.rng.IntN(5)))
	}
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = c.id, c.as.pid, c.as.epoch, c.commit
	return req
}

// end ends the transaction, and sometimes says so twice.
func (c *simTxn) end() {
	b, req := c.b, c.ending()
	c.asks++
	c.link.ask(req, func(r kmsg.Response) {
		c.ended(r.(*kmsg.EndTxnResponse))
		c.soon()
	})
	if b.rng.IntN(10) == 0 {
		c.link.ask(req, func(kmsg.Response) {})
	}
}

func (c *simTxn) ended(r *kmsg.EndTxnResponse) {
	b, m := c.b, c.move
	switch code := protocol.Code(r.ErrorCode); {
	case code == protocol.None:
		b.w.Tally[Transactions]++
		m.fate = aborted
		if c.commit {
			m.fate = committed
			c.input++
		}
		c.move, c.queue = nil, nil
		if c.modern {
			next := owner{r.ProducerID, r.ProducerEpoch}
			b.check(next != c.as, "EndTxn of %s: the epoch stays: %v", c.id, next)
			c.become(next)
		}
	case fenced(code): // it took too long
		b.w.Tally[Fenced]++
		c.asks-- // this one did nothing
		c.lose()
	default:
		b.check(c.again(code), "EndTxn v%d of %s as %v: %v", r.Version, c.id, c.as, code)
	}
}
