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

func (c *clusterRun) partsOf(topics ...string) []*modelPart {
	return slices.DeleteFunc(slices.Clone(c.parts), func(p *modelPart) bool {
		return !slices.Contains(topics, p.topic)
	})
}

func (c *clusterRun) startClients() {
	for i, p := range c.partsOf("data", "keyed") {
		c.writeInOrder(p, int64(1<<40+i))
	}
	c.writeLoosely(c.parts[0], 1)
	c.writeLoosely(c.partsOf("trim")[0], -1)
	c.writeLoosely(c.partsOf("unclean")[0], 1)
	c.read()
	c.trim(c.partsOf("trim")[0])
	c.commit(c.partsOf(admin.OffsetsTopic)[0])
	c.transfer(c.partsOf(admin.TransactionsTopic)[0], c.partsOf("ledger"))
}

// writeInOrder is an idempotent producer with up to three batches on their way, which it sends until they are taken.
func (c *clusterRun) writeInOrder(p *modelPart, pid int64) {
	var batches []batch.View
	sequence, last := int32(0), int64(-1)
	name := func(sequence int32) string { return fmt.Sprint(pid, "/", sequence) }
	c.repeat(30*time.Millisecond, func(k *clusterClient, done func()) {
		// Until one is taken, a broker cannot know which batch is the first.
		for len(batches) == 0 || last >= 0 && len(batches) < 3 && c.w.Chance(0.4) {
			o := batch.Options{Idempotent: true, ProducerID: pid, BaseSequence: sequence}
			batches, sequence = append(batches, c.batchOf(o, name(sequence), name(sequence+1))), sequence+2
		}
		n, left := c.leader(p), len(batches)
		for _, v := range batches {
			k.produce(n, p, v, -1, func(offset int64, code protocol.Code) {
				first := len(batches) > 0 && v.BaseSequence() == batches[0].BaseSequence()
				// A leader that is one no more has not seen what came since; a compacted log may not have it any more.
				c.check(code != protocol.OutOfOrderSequenceNumber || !first || p.compacted || !c.rightful(n, p),
					"%v: sequence %d is out of order", p, v.BaseSequence())
				if code == protocol.None && first {
					c.w.Tally[Acked]++
					c.check(offset > last, "%v: sequence %d is at %d, before %d", p, v.BaseSequence(), offset, last)
					c.tell(p, offset, name(v.BaseSequence()))
					batches, last = batches[1:], offset
				}
				if left--; left == 0 {
					done()
				}
			})
		}
	})
}

// rightful says that a broker leads a partition, and knows under which epoch.
func (c *clusterRun) rightful(n *node, p *modelPart) bool {
	if n.broker == nil {
		return false
	}
	r, _ := n.broker.Replica(p.tp)
	return r != nil && r.Leads() && r.Meta().LeaderEpoch == c.list.last().Partition(p.tp).LeaderEpoch
}

// writeLoosely is a producer that sends nothing again, and stays with a broker for as long as that takes its records.
func (c *clusterRun) writeLoosely(p *modelPart, acks int16) {
	count, n := 0, c.leader(p)
	c.repeat(25*time.Millisecond, func(k *clusterClient, done func()) {
		count++
		value, sent := fmt.Sprint(p, "/", count), c.w.now.Mono
		k.produce(n, p, c.batchOf(batch.Options{}, value, value+"+"), acks, func(offset int64, code protocol.Code) {
			switch {
			case code != protocol.None:
				n = c.leader(p)
			case acks == 1:
				c.check(sent < n.lease, "%v: node %d acknowledges beyond its lease", p, n.id)
			default:
				c.tell(p, offset, value)
			}
			done()
		})
	})
}

// read is a consumer that goes to any broker.
func (c *clusterRun) read() {
	at, parts := map[*modelPart]int64{}, c.partsOf("data", "ledger")
	c.repeat(20*time.Millisecond, func(k *clusterClient, done func()) {
		p := anyOf(c, parts)
		k.fetch(anyOf(c, c.nodes), p, at[p], func(r *batch.Record, value string) {
			c.w.Tally[Consumed]++
			c.tell(p, r.Offset, value)
		}, func(next, _ int64, code protocol.Code) {
			c.check(code != protocol.OffsetOutOfRange, "%v: offset %d, to which it was read, is out of range", p, at[p])
			at[p] = next
			done()
		})
	})
}

// trim deletes records, also within batches, so that followers that were away find nothing to go on from.
func (c *clusterRun) trim(p *modelPart) {
	c.repeat(200*time.Millisecond, func(k *clusterClient, done func()) {
		req := &kmsg.DeleteRecordsRequest{Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: p.topic,
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: int64(len(p.epochs) - c.rng.IntN(4))}}}}}
		k.ask(c.leader(p), req, func(r kmsg.Response) {
			if r != nil && r.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode == 0 {
				c.w.Tally[Trims]++
				p.trimmed = max(p.trimmed, req.Topics[0].Partitions[0].Offset)
			}
			done()
		})
	})
}

// commit commits ever higher offsets: the coordinator never tells of a lower one than it has acknowledged. After a
// commit without an answer, which may yet come, it goes on under another group's name.
func (c *clusterRun) commit(p *modelPart) {
	group, acked, next := 0, int64(-1), int64(0)
	c.repeat(15*time.Millisecond, func(k *clusterClient, done func()) {
		n, name := c.leader(p), fmt.Sprint("group-", group)
		epoch, rightful := c.list.last().Partition(p.tp).LeaderEpoch, c.rightful(n, p)
		fetch := &kmsg.OffsetFetchRequest{Version: 7, Group: name,
			Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "data", Partitions: []int32{0}}}}
		k.ask(n, fetch, func(r kmsg.Response) {
			got, _ := r.(*kmsg.OffsetFetchResponse)
			if got == nil || got.ErrorCode != 0 {
				done()
				return
			}
			told := got.Topics[0].Partitions[0].Offset
			c.check(told >= acked || !rightful || epoch != c.list.last().Partition(p.tp).LeaderEpoch,
				"a commit goes back from %d to %d", acked, told)
			next++
			k.ask(n, &kmsg.OffsetCommitRequest{Version: 8, Group: name, Generation: -1,
				Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "data",
					Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: next}}}},
			}, func(r kmsg.Response) {
				if r == nil {
					group, acked = group+1, -1
				} else if r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0 {
					c.w.Tally[Commits]++
					acked = next
				}
				done()
			})
		})
	})
}

// txnFate is what a client knows of its transaction.
type txnFate string

const (
	abortedTxn   txnFate = "aborted"
	doubtfulTxn  txnFate = "in doubt"
	committedTxn txnFate = "committed"

	transferID = "transfers"
)

// transfer writes one record to each of two partitions in a transaction, and begins anew after any failure.
func (c *clusterRun) transfer(coordinator *modelPart, to []*modelPart) {
	pid, epoch := int64(-1), int16(0)
	end := func(k *clusterClient, name string, done func()) {
		req := &kmsg.EndTxnRequest{Version: 5, TransactionalID: transferID, ProducerID: pid, ProducerEpoch: epoch}
		if req.Commit = c.w.Chance(0.7); req.Commit {
			c.transfers[name] = doubtfulTxn
		}
		k.ask(c.leader(coordinator), req, func(r kmsg.Response) {
			pid = -1
			if got, _ := r.(*kmsg.EndTxnResponse); got != nil && got.ErrorCode == 0 {
				c.w.Tally[Transactions]++
				if pid, epoch = got.ProducerID, got.ProducerEpoch; req.Commit {
					c.transfers[name] = committedTxn
				}
			}
			done()
		})
	}
	var write func(k *clusterClient, name string, left []*modelPart, done func())
	write = func(k *clusterClient, name string, left []*modelPart, done func()) {
		o := batch.Options{Idempotent: true, Transactional: true, ProducerID: pid, ProducerEpoch: epoch}
		k.produce(c.leader(left[0]), left[0], c.batchOf(o, name), -1, func(_ int64, code protocol.Code) {
			switch {
			case code != protocol.None:
				pid = -1
				done()
			case len(left) > 1:
				write(k, name, left[1:], done)
			default:
				end(k, name, done)
			}
		})
	}
	c.repeat(20*time.Millisecond, func(k *clusterClient, done func()) {
		if pid >= 0 {
			name := fmt.Sprint("transfer-", len(c.transfers))
			c.transfers[name] = abortedTxn
			write(k, name, to, done)
			return
		}
		k.ask(c.leader(coordinator), &kmsg.InitProducerIDRequest{Version: 5, TransactionalID: new(transferID),
			TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1}, func(r kmsg.Response) {
			if got, _ := r.(*kmsg.InitProducerIDResponse); got != nil && got.ErrorCode == 0 {
				pid, epoch = got.ProducerID, got.ProducerEpoch
			}
			done()
		})
	})
}
