package engine

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/request"
	"millrace/engine/txn"
	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
)

// txnCoordinator coordinates the transactional ids whose partition of __transaction_state is on this
// core, and asks for the partitions that this core has records for.
type txnCoordinator struct {
	coordinator
	rules   *txn.Coordinator
	enlists []enlisting     // of this turn
	unfed   []func(c *Core) // wait for producer ids
	builder batch.Builder   // of markers
}

func (t *txnCoordinator) init(c *Core) {
	t.rules = newTxnRules(c)
	t.topic, t.Runtime = admin.TransactionsTopic, c.runtimeOf(admin.TransactionsTopic, t.rules)
}

// txnMemoryPart of the memory is what transactions may hold.
const txnMemoryPart = 16

func newTxnRules(c *Core) *txn.Coordinator {
	millis := func(name string) time.Duration { return clock.Millis(c.setting(name)) }
	return txn.New(txn.Options{
		MaxTimeout:      millis("transaction.max.timeout.ms"),
		Expiration:      millis("transactional.id.expiration.ms"),
		ExpirationCheck: millis("transaction.remove.expired.transaction.cleanup.interval.ms"),
		AddWait:         millis("add.partitions.to.txn.retry.backoff.max.ms"),
		Version:         func() int16 { return c.topics.image.Feature("transaction.version") },
		BatchMax:        func() int { return c.batchMax(c.topics.byName[admin.TransactionsTopic]) },
		Memory:          int(c.cfg.MemoryBytes/txnMemoryPart) / max(c.cfg.Journals, 1),
		Topics:          imageTopics{c},
		Log:             c.log,
		Entered:         func(s txn.Status) { c.failpoint(s.String()) },
		Epoch: func(partition int32) int32 {
			return c.topics.byName[admin.TransactionsTopic].parts[partition].part.epoch
		},
	})
}

// serve does what the coordinator and the partitions of this core want of each other: once a turn.
func (t *txnCoordinator) serve(c *Core) {
	t.Retry()
	for {
		enlists, markers := t.enlists, t.rules.TakeMarkers()
		if len(enlists)+len(markers) == 0 {
			break
		}
		t.enlists = nil
		for i := range enlists {
			c.ask(&enlists[i])
		}
		for _, m := range markers {
			c.endTxn(m)
		}
	}
	if t.rules.WantsIDs() {
		c.feedIDs()
	}
}

// feedIDs gives the coordinator a block of producer ids.
func (c *Core) feedIDs() {
	c.propose(raftmeta.AllocateProducerIDs{Count: admin.ProducerBlock}, func(o raftmeta.Outcome, err error) {
		n := admin.ProducerBlock
		if err != nil || o.Code() != protocol.None {
			n = 0
		}
		c.txns.rules.Feed(o.FirstProducerID, n)
		waiting := c.txns.unfed
		c.txns.unfed = nil
		for _, then := range waiting {
			then(c)
		}
	})
}

// whenFed calls then once there are producer ids, or none are to be had.
func (t *txnCoordinator) whenFed(c *Core, then func(c *Core)) {
	if t.rules.LacksIDs() {
		t.unfed = append(t.unfed, then)
		return
	}
	then(c)
}

// enlisting asks for partitions of one transaction.
type enlisting struct {
	txn.Enlist
	version int16 // of Produce
	waits   []func(c *Core, code protocol.Code)
}

// enlist asks the coordinator of a transaction whether a batch for a partition of this core belongs
// to it; then runs with the answer for Produce of that version. What a request has for several
// partitions is asked at once.
func (t *txnCoordinator) enlist(part *partition, id []byte, version int16, v batch.View,
	then func(c *Core, code protocol.Code)) {
	p := txn.Partition{Topic: part.topic.meta.Name, ID: part.tp.Topic, Index: part.tp.Partition}
	if n := len(t.enlists); n > 0 {
		if e := &t.enlists[n-1]; e.TransactionalID == string(id) && e.version == version &&
			e.Producer == v.ProducerID() && e.Epoch == v.ProducerEpoch() {
			e.Partitions, e.waits = append(e.Partitions, p), append(e.waits, then)
			return
		}
	}
	t.enlists = append(t.enlists, enlisting{txn.Enlist{
		TransactionalID: string(id), Producer: v.ProducerID(), Epoch: v.ProducerEpoch(),
		Partitions: []txn.Partition{p}, Verify: txn.ProduceVerifies(version),
	}, version, []func(*Core, protocol.Code){then}})
}

// ask sends the question to the coordinator's core.
func (c *Core) ask(e *enlisting) {
	c.enlistAt(&e.Enlist, func(c *Core, codes []protocol.Code) {
		for k, then := range e.waits {
			if mutant.SkipGuard && e.Verify {
				codes[k] = protocol.None
			}
			then(c, txn.ProduceCode(e.version, codes[k]))
		}
	})
}

// enlistHere has a coordinator of this broker answer an Enlist. On its own core that is at once: records of the
// transaction come behind it in the journal.
func (c *Core) enlistHere(e *txn.Enlist, then func(c *Core, codes []protocol.Code)) {
	home := c.id
	c.call(c.txns.coreOf(c, e.TransactionalID), func(on *Core) {
		on.askTxn(e.TransactionalID, func(resp kmsg.Response) {
			codes := resp.(*txn.Enlisted).Codes
			if on.id == home {
				then(on, codes)
				return
			}
			if mutant.EnlistEarly {
				on.call(home, func(c *Core) { then(c, codes) })
				return
			}
			on.whenDurable(func(on *Core) { on.call(home, func(c *Core) { then(c, codes) }) })
		}, func(tok txn.Token, out *txn.Effects) { on.txns.rules.Enlist(on.now, tok, e, out) })
	})
}

// toTxn has a rule answer a client on the core that coordinates a transactional id, when the answer is
// durable.
func toTxn[R any](c *Core, rq *request.Request, id string, req R,
	rule func(t *txn.Coordinator, now clock.Now, tok txn.Token, req R, out *txn.Effects)) {
	home := c.id
	c.call(c.txns.coreOf(c, id), func(on *Core) {
		on.askTxn(id, func(resp kmsg.Response) {
			if mutant.DecideEarly {
				on.call(home, func(*Core) { rq.Answer(resp) })
				return
			}
			on.whenDurable(func(on *Core) { on.call(home, func(*Core) { rq.Answer(resp) }) })
		}, func(tok txn.Token, out *txn.Effects) { rule(on.txns.rules, on.now, tok, req, out) })
	})
}

// askTxn is Runtime.Ask for a request of one transactional id. A coordinator that was replaced knows an old state of
// it: it would fence its rightful producer, or take a commit for one that is sent again.
func (c *Core) askTxn(id string, reply func(kmsg.Response), ask func(txn.Token, *txn.Effects)) {
	if !mutant.FenceUnasked {
		reply = c.txns.confirming(c, id, txn.Verdicts, reply)
	}
	c.txns.Ask(reply, ask)
}

// whenDurable calls then once all is durable that this core has stored so far. In a cluster that is at once: the
// coordinator goes on only from what is committed.
func (c *Core) whenDurable(then func(c *Core)) {
	if c.shard == nil || c.others != nil || c.shard.Staged() <= c.shard.Durable() {
		then(c)
		return
	}
	c.await(c.shard.Staged(), then)
}
