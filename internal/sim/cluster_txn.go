package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/protocol"
	"millrace/protocol/batch"
)

// txnFate is what a client knows of its transaction.
type txnFate string

const (
	abortedTxn   txnFate = "aborted"
	doubtfulTxn  txnFate = "in doubt"
	committedTxn txnFate = "committed"
)

// clusterTxn writes its name to both partitions of the ledger, and commits as an offset that its transactional id has
// taken one more input.
type clusterTxn struct {
	name, id string
	input    int64
	fate     txnFate
}

// transactor is a transactional producer. It repeats requests as clients do, and now and then begins anew instead.
type transactor struct {
	*clusterClient
	id     string
	modern bool // transaction.version 2
	as     owner
	seq    int32 // the same for all partitions
	input  int64 // the next to take
	unsure bool  // a request of this epoch may yet arrive
	open   *clusterTxn
	ended  *kmsg.EndTxnRequest // the last that was granted
	done   func()
}

// transact starts one. Two with the same id fence each other.
func (c *clusterRun) transact(id string, modern bool, pause time.Duration) {
	t := &transactor{id: id, modern: modern, as: owner{-1, -1}}
	c.repeat(pause, func(k *clusterClient, done func()) {
		t.clusterClient, t.done = k, done
		// In the older protocol a late EndTxn would end the next transaction (KIP-890).
		if t.as.pid < 0 || t.unsure && !modern {
			t.init()
		} else {
			t.begin()
		}
	})
}

// endAgain starts one that ends a single transaction, and again whenever its coordinator is replaced. In the older
// protocol that one cannot tell this from the end of a later transaction, of which it has not heard.
func (c *clusterRun) endAgain() {
	t := &transactor{id: "once"}
	c.repeat(30*time.Millisecond, func(k *clusterClient, done func()) {
		t.clusterClient, t.done = k, done
		switch p := c.part(admin.TransactionsTopic); {
		case t.ended == nil:
			t.init()
		case c.replaced(p) != nil:
			t.insist(p, t.ended, func(kmsg.Response) { done() })
		default:
			done()
		}
	})
}

// insist sends a request to the leader of a partition until it is served.
func (t *transactor) insist(p *modelPart, req kmsg.Request, then func(kmsg.Response)) {
	c := t.run
	n, old := c.leader(p), c.replaced(p)
	if old != nil && p.topic == admin.TransactionsTopic && c.w.Chance(0.5) {
		n = old
	}
	current, meta := c.term(n, p), c.list.last().Partition(p.tp)
	t.ask(n, req, func(r kmsg.Response) {
		code := txnCode(r)
		if (req.Key() == int16(protocol.OffsetFetch) || code == protocol.OutOfOrderSequenceNumber) && !current() {
			code = protocol.NotLeaderOrFollower // generations and leader epochs keep clients away from there
		}
		t.unsure = t.unsure || r == nil
		again := code.Retriable() || code == protocol.ConcurrentTransactions
		replaced := p.topic == admin.TransactionsTopic && meta.Leader != n.id &&
			meta.LeaderEpoch == c.list.last().Partition(p.tp).LeaderEpoch
		switch {
		case code == protocol.None:
			c.check(!replaced || n != old, "%v of %s is granted by node %d, which lacks what is committed",
				protocol.Key(req.Key()), t.id, n.id)
			then(r)
		case again && (c.healing || !c.w.Chance(0.03)):
			c.w.After(c.upTo(30*time.Millisecond), func() { t.insist(p, req, then) })
		default:
			c.check(again || fenced(code) && !replaced, "%v of %s as %v at node %d, while %d leads: %v",
				protocol.Key(req.Key()), t.id, t.as, n.id, meta.Leader, code)
			if t.as = (owner{-1, -1}); fenced(code) {
				c.w.Tally[Fenced]++
			}
			t.done()
		}
	})
}

// txnCode is the first error of an answer.
func txnCode(r kmsg.Response) protocol.Code {
	code := int16(protocol.NetworkException)
	switch r := r.(type) {
	case *kmsg.InitProducerIDResponse:
		code = r.ErrorCode
	case *kmsg.OffsetFetchResponse:
		if code = r.ErrorCode; code == 0 {
			code = r.Topics[0].Partitions[0].ErrorCode
		}
	case *kmsg.AddPartitionsToTxnResponse:
		code = r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.ProduceResponse:
		code = r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.AddOffsetsToTxnResponse:
		code = r.ErrorCode
	case *kmsg.TxnOffsetCommitResponse:
		code = r.Topics[0].Partitions[0].ErrorCode
	case *kmsg.EndTxnResponse:
		code = r.ErrorCode
	}
	return protocol.Code(code)
}

// init gets an epoch, and learns how far the id is.
func (t *transactor) init() {
	c := t.run
	req := &kmsg.InitProducerIDRequest{Version: 5, TransactionalID: &t.id, ProducerID: -1, ProducerEpoch: -1,
		TransactionTimeoutMillis: anyOf(c, []int32{300, 1000, 3000})}
	t.insist(c.part(admin.TransactionsTopic), req, func(r kmsg.Response) {
		got := r.(*kmsg.InitProducerIDResponse)
		t.as, t.seq, t.unsure = owner{got.ProducerID, got.ProducerEpoch}, 0, false
		t.insist(c.part(admin.OffsetsTopic), positionOf("ledger", t.id), func(r kmsg.Response) {
			t.input = max(r.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset, 0)
			t.begin()
		})
	})
}

func (t *transactor) begin() {
	c := t.run
	t.open = &clusterTxn{name: fmt.Sprint("transfer-", len(c.txns)), id: t.id, input: t.input, fate: abortedTxn}
	c.txns = append(c.txns, t.open)
	to := c.partsOf("ledger")
	if c.purging {
		to = slices.Insert(to, 0, c.part("keyed"))
	}
	t.write(to)
}

// enlisted sends a request to a partition; in the older protocol another one adds that to the transaction first.
func (t *transactor) enlisted(add kmsg.Request, p *modelPart, req kmsg.Request, then func()) {
	send := func(kmsg.Response) { t.insist(p, req, func(kmsg.Response) { then() }) }
	if t.modern {
		send(nil)
	} else {
		t.insist(t.run.part(admin.TransactionsTopic), add, send)
	}
}

// version is that of a request, by the last one of the older protocol.
func (t *transactor) version(older int16) int16 {
	if t.modern {
		return older + 1
	}
	return older
}

// keyedPrefix is before a transaction's name in the compacted topic, where it may be overwritten.
const keyedPrefix = "keyed "

// write writes to one partition after the other, and goes on to the end of the transaction.
func (t *transactor) write(to []*modelPart) {
	if len(to) == 0 {
		t.book(t.end)
		return
	}
	p, value := to[0], t.open.name
	if p.compacted {
		value = keyedPrefix + value
	}
	req := produceTo(p.tp.Topic, p.tp.Partition, t.run.batchOf(batch.Options{Idempotent: true, Transactional: true,
		ProducerID: t.as.pid, ProducerEpoch: t.as.epoch, BaseSequence: t.seq}, value))
	req.Version, req.TransactionID, req.Topics[0].Topic = t.version(11), &t.id, p.topic
	t.enlisted(&kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: t.id, ProducerID: t.as.pid,
		ProducerEpoch: t.as.epoch,
		Topics:        []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.topic, Partitions: []int32{p.tp.Partition}}},
	}, p, req, func() { t.write(to[1:]) })
}

func (t *transactor) book(then func()) {
	req := &kmsg.TxnOffsetCommitRequest{Version: t.version(4), TransactionalID: t.id, Group: t.id,
		ProducerID: t.as.pid, ProducerEpoch: t.as.epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "ledger",
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: t.input + 1}}}}}
	t.enlisted(&kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: t.id, ProducerID: t.as.pid,
		ProducerEpoch: t.as.epoch, Group: t.id}, t.run.part(admin.OffsetsTopic), req, then)
}

func (t *transactor) end() {
	c, x := t.run, t.open
	req := &kmsg.EndTxnRequest{Version: t.version(4), TransactionalID: t.id, ProducerID: t.as.pid,
		ProducerEpoch: t.as.epoch, Commit: c.w.Chance(0.7)}
	if req.Commit {
		x.fate = doubtfulTxn
	}
	t.insist(c.part(admin.TransactionsTopic), req, func(r kmsg.Response) {
		c.w.Tally[Transactions]++
		t.ended = req
		if got := r.(*kmsg.EndTxnResponse); t.modern {
			t.as = owner{got.ProducerID, got.ProducerEpoch}
		} else {
			t.seq++
		}
		if req.Commit {
			x.fate, t.input = committedTxn, t.input+1
		}
		t.done()
	})
}

// exactlyOnce holds transactions against how often their names were read.
func (c *clusterRun) exactlyOnce(visible map[string]int) {
	taken := map[string]int64{}
	for _, x := range c.txns {
		n := visible[x.name]
		c.check(n == 0 && x.fate != committedTxn || n == 2 && x.fate != abortedTxn, "%s is %s, and has %d of 2 records",
			x.name, x.fate, n)
		c.check(n > 0 || visible[keyedPrefix+x.name] == 0, "%s is aborted, and read in a compacted topic", x.name)
		if n > 0 {
			c.check(x.input == taken[x.id], "%s of %s takes input %d, not %d", x.name, x.id, x.input, taken[x.id])
			taken[x.id]++
		}
	}
}
