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

// part is the first of a topic.
func (c *clusterRun) part(topic string) *modelPart {
	return c.parts[slices.IndexFunc(c.parts, func(p *modelPart) bool { return p.topic == topic })]
}

func (c *clusterRun) startClients() {
	for i, p := range c.partsOf("data", "keyed") {
		c.writeInOrder(p, int64(1<<40+i))
	}
	c.writeLoosely("data", 1)
	c.writeLoosely("trim", -1)
	c.writeLoosely("unclean", 1)
	c.writeLoosely("churn", -1)
	c.read()
	c.trim(c.part("trim"))
	c.commit(c.part(admin.OffsetsTopic))
	c.transact("modern", true, 20*time.Millisecond)
	c.transact("older", false, 20*time.Millisecond)
	if c.w.Chance(0.3) {
		c.transact(anyOf(c, []string{"modern", "older"}), c.w.Chance(0.5), 300*time.Millisecond)
	}
	c.readReplaced()
	c.endAgain()
	if c.little != nil {
		c.crowd()
	}
	if c.w.Chance(0.5) {
		c.share()
	}
	if c.w.Chance(0.5) {
		c.consume(consumerGroup)
	}
	if c.w.Chance(0.3) {
		c.administer()
	}
	if c.w.Chance(0.5) {
		c.consumeClassic()
	}
	if c.harsh {
		c.startTools()
		c.restartStatic()
		c.consume(streamsGroup)
	}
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

// term tells later whether a broker has been the rightful leader all the time. What any other one says may be old.
func (c *clusterRun) term(n *node, p *modelPart) (current func() bool) {
	epoch, rightful := c.list.last().Partition(p.tp).LeaderEpoch, c.rightful(n, p)
	return func() bool { return rightful && epoch == c.list.last().Partition(p.tp).LeaderEpoch }
}

// writeLoosely is a producer that sends nothing again, and stays with a broker for as long as that takes its records.
func (c *clusterRun) writeLoosely(topic string, acks int16) {
	count, n := 0, c.leader(c.part(topic))
	c.repeat(25*time.Millisecond, func(k *clusterClient, done func()) {
		count++
		p := c.part(topic)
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

// replaced is a broker that takes itself for the leader, and lacks what is committed; or nil.
func (c *clusterRun) replaced(p *modelPart) *node {
	for _, n := range c.nodes {
		if n.broker == nil || n.paused > 0 {
			continue
		}
		if r, _ := n.broker.Replica(p.tp); r != nil && r.Leads() && r.Log.Marks().End < int64(len(p.epochs)) {
			return n
		}
	}
	return nil
}

// readReplaced is a consumer that has all that is committed, and goes back to a replaced leader.
func (c *clusterRun) readReplaced() {
	c.repeat(20*time.Millisecond, func(k *clusterClient, done func()) {
		p := anyOf(c, c.partsOf("data"))
		n, at := c.replaced(p), int64(len(p.epochs))
		if n == nil {
			done()
			return
		}
		take := func(r *batch.Record, value string) { c.tell(p, r.Offset, value) }
		k.fetch(n, p, at, take, func(_, _ int64, code protocol.Code) {
			c.check(code != protocol.OffsetOutOfRange, "%v: %d is committed, and out of range at node %d", p, at, n.id)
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
		current := c.term(n, p)
		fetch := &kmsg.OffsetFetchRequest{Version: 7, Group: name,
			Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "data", Partitions: []int32{0}}}}
		k.ask(n, fetch, func(r kmsg.Response) {
			got, _ := r.(*kmsg.OffsetFetchResponse)
			if got == nil || got.ErrorCode != 0 {
				done()
				return
			}
			told := got.Topics[0].Partitions[0].Offset
			c.check(told >= acked || !current(), "a commit goes back from %d to %d", acked, told)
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
