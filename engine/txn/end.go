package txn

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/protocol"
)

// endBumps is the version of EndTxn that TV2 came with.
const endBumps = 5

// End answers EndTxn when it is durable that the transaction ends that way; markers follow. A
// client of TV2 gets the producer id and epoch that it has for its next transaction.
func (c *Coordinator) End(now clock.Now, tok Token, req *kmsg.EndTxnRequest, out *Effects) {
	c.begin(now, out)
	version := req.Version
	answer := func(o owner, code protocol.Code) {
		resp := kmsg.NewPtrEndTxnResponse()
		resp.Version, resp.ErrorCode = version, int16(sayFenced(code, version, txnSaysFenced))
		resp.ProducerID, resp.ProducerEpoch = -1, -1
		if code == protocol.None && version >= endBumps {
			resp.ProducerID, resp.ProducerEpoch = o.producer, o.epoch
		}
		c.reply(tok, resp)
	}
	t, code := c.find(req.TransactionalID)
	if code != protocol.None {
		answer(owner{}, code)
		return
	}
	speaks, fresh := int16(0), int64(-1)
	var proceed bool
	if version >= endBumps {
		speaks = epochBump
		proceed, code = c.ending(t, req)
	} else {
		proceed, code = c.endingOld(t, req)
	}
	if proceed && speaks >= epochBump {
		fresh, code = c.successor(t)
	}
	if !proceed || code != protocol.None {
		answer(owner{t.producer, t.epoch}, code)
		return
	}
	next := t.prepared(req.Commit, speaks, fresh, now.Wall)
	after := next.completed(now.Wall)
	end := Aborted
	if req.Commit {
		end = Committed
	}
	c.prepare(t, next, end, func(code protocol.Code) { answer(owner{after.producer, after.epoch}, code) })
}

// ending decides EndTxn of TV2. What is on its way counts first: a client that is ahead of the
// markers of its last transaction has to come again, and is not fenced.
func (c *Coordinator) ending(t *transaction, req *kmsg.EndTxnRequest) (proceed bool, code protocol.Code) {
	if t.busy() {
		return false, protocol.ConcurrentTransactions
	}
	return t.end(owner{req.ProducerID, req.ProducerEpoch}, req.Commit)
}

// endingOld decides EndTxn of TV1.
func (c *Coordinator) endingOld(t *transaction, req *kmsg.EndTxnRequest) (proceed bool, code protocol.Code) {
	switch {
	case req.ProducerID != t.producer:
		return false, protocol.InvalidProducerIdMapping
	case req.ProducerEpoch != t.epoch:
		return false, protocol.ProducerFenced
	case t.busy():
		return false, protocol.ConcurrentTransactions
	}
	return t.endOld(req.Commit)
}

// successor is the producer id that follows when the epochs of the present one are used up, else -1.
func (c *Coordinator) successor(t *transaction) (int64, protocol.Code) {
	if !t.exhausted() {
		return -1, protocol.None
	}
	if id, ok := c.ids.take(); ok {
		return id, protocol.None
	}
	return -1, protocol.CoordinatorLoadInProgress
}

// prepare makes it durable how the transaction ends; then runs, and after it come the markers.
func (c *Coordinator) prepare(t *transaction, next state, end End, then func(protocol.Code)) {
	c.change(t, next, func(code protocol.Code) {
		then(code)
		if code == protocol.None {
			c.ended[end]++
			c.issue(t)
		}
	})
}

// fence aborts an open transaction for the coordinator's own reasons.
func (c *Coordinator) fence(t *transaction, end End, then func(protocol.Code)) {
	version, fresh := c.o.Version(), int64(-1)
	if version >= epochBump {
		var code protocol.Code
		if fresh, code = c.successor(t); code != protocol.None {
			then(code)
			return
		}
	}
	c.prepare(t, t.fenced(version, fresh, c.now.Wall), end, func(code protocol.Code) {
		if code == protocol.None {
			c.o.Entered(PrepareEpochFence) // its record is that of PrepareAbort
		}
		then(code)
	})
}

// abortPause is how long a transaction that took too long goes on if it could not be aborted.
const abortPause = time.Second

// timeOut aborts a transaction that is open for longer than its client said it would be.
func (c *Coordinator) timeOut(t *transaction) {
	const what = "a transaction took too long and is aborted"
	c.seldom.Say(c.now.Mono, what, c.o.Log.Info, what, "id", t.id, "producer", t.producer,
		"epoch", t.epoch, "timeout", t.timeout)
	c.fence(t, TimedOut, func(code protocol.Code) {
		if code != protocol.None && !t.home.gone {
			t.deadline = c.now.Mono.Add(abortPause)
			c.arm(&t.alarm, t.deadline)
		}
	})
}
