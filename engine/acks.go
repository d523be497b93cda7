package engine

import (
	"time"

	"millrace/internal/clock"
	"millrace/internal/queue"
	"millrace/internal/spare"
	"millrace/protocol"
	"millrace/segment"
)

// What an answer waits for. With acks=1 and acks=0, and for what is no record, it is this core's
// journal: ackQueue, in the order of its entries. With acks=all it is that every replica in sync
// has the records: commitQueue of their partition, in the order of offsets.

// ackQueue is what waits for durability here.
type ackQueue struct {
	queue.Queue[ack]
	due   clock.Instant             // when the waits for commits are looked at, 0: there is no need
	waits spare.Structs[commitWait] // for batches of the broker's own
}

// ack is one thing to do when seq is durable.
type ack struct {
	seq segment.Seq
	sub *produceSub
	fn  func(c *Core)
}

// push adds one. It waits for those before it, too, so that the queue stays ordered.
func (q *ackQueue) push(a ack) {
	if n := q.Len(); n > 0 {
		a.seq = max(a.seq, q.At(n-1).seq)
	}
	q.Push(a)
}

// ready says that the first waits for nothing any more.
func (q *ackQueue) ready(durable segment.Seq) bool { return q.Len() > 0 && q.Front().seq <= durable }

func (q *ackQueue) settle(c *Core) {
	durable := c.shard.Durable()
	for q.ready(durable) {
		if a := q.Pop(); a.sub != nil {
			c.subSettled(a.sub)
		} else {
			a.fn(c)
		}
	}
}

// await calls then once everything that this core has staged up to seq is durable.
func (c *Core) await(seq segment.Seq, then func(c *Core)) { c.acks.push(ack{seq: seq, fn: then}) }

// commitWait is an append that is answered once High has reached its end.
type commitWait struct {
	end  int64
	due  clock.Instant // it is answered then in any case
	sub  *produceSub
	code *protocol.Code           // of its part
	fn   func(code protocol.Code) // instead
	next *commitWait
}

// commitQueue are the waits of one partition. They lie in what waits: nothing is allocated.
type commitQueue struct{ first, last *commitWait }

// push adds one. What was sent again waits for what came after it, too.
func (q *commitQueue) push(w *commitWait) {
	w.next = nil
	if q.last == nil {
		q.first = w
	} else {
		w.end = max(w.end, q.last.end)
		q.last.next = w
	}
	q.last = w
}

// take removes some of the waits.
func (q *commitQueue) take(which func(w *commitWait) bool) (taken commitQueue) {
	waits := q.first
	*q = commitQueue{}
	for w := waits; w != nil; w = waits {
		if waits = w.next; which(w) {
			taken.push(w)
		} else {
			q.push(w)
		}
	}
	return taken
}

// settle answers what High has reached, or all with the code why it never will.
func (q *commitQueue) settle(c *Core, high int64, code protocol.Code) {
	for w := q.first; w != nil && (w.end <= high || code != protocol.None); w = q.first {
		if q.first = w.next; q.first == nil {
			q.last = nil
		}
		if w.fn != nil {
			w.fn(code)
			w.fn = nil
			c.acks.waits.Put(w)
			continue
		}
		*w.code = code
		c.subSettled(w.sub)
	}
}

// commitLeast is the least that a client's timeout counts for, in ms. Kafka's begins when the
// leader has the records, ours with the write that makes them durable there.
const commitLeast = 1000

// awaitCommit lets w wait for High of its partition.
func (c *Core) awaitCommit(part *partition, w *commitWait) {
	part.commits.push(w)
	c.expireAt(w.due)
}

// expireAt sees that the waits are looked at then, or before.
func (c *Core) expireAt(due clock.Instant) {
	if due < clock.Never && (c.acks.due == 0 || due < c.acks.due) {
		c.acks.due = due
		c.timers.after(due, (*Core).expireCommits)
	}
}

// expireCommits answers the waits that took too long. It walks all partitions, so not for each deadline:
// those of a stalled partition follow each other closely.
func (c *Core) expireCommits() {
	if c.now.Mono < c.acks.due {
		return // it was done sooner, for an earlier one
	}
	c.acks.due = 0
	next := clock.Never
	for _, p := range c.topics.parts {
		if p == nil {
			continue
		}
		late := p.commits.take(func(w *commitWait) bool {
			if w.due > c.now.Mono {
				next = min(next, w.due)
			}
			return w.due <= c.now.Mono
		})
		if p.Leads() {
			late.settle(c, 0, protocol.RequestTimedOut)
		} else {
			late.settle(c, 0, protocol.NotLeaderOrFollower)
		}
	}
	c.expireAt(max(next, c.now.Mono.Add(expirePause)))
}

const expirePause = 50 * time.Millisecond

// advanced follows a log of which more is durable, or that was cut or set aside.
func (c *Core) advanced(l *segment.Log) {
	switch p := c.topics.partitionOf(l); {
	case p == nil || l.Frozen():
	case p.cutting:
		p.cutting = false
		c.assign(p)
	default:
		if c.publish(p, c.replicas.Advanced(&p.Replica)); l.Fault() != nil {
			c.reads.wake(c, p)
		}
	}
}

// publish tells storage and everybody who waits how much of a partition is committed.
func (c *Core) publish(p *partition, high int64) {
	was, published := p.Log.Marks(), p.Log.Published()
	if high == was.High {
		return
	}
	c.shard.Publish(p.Log, high)
	if p.Shared() {
		c.replicas.Published(&p.Replica)
	}
	c.reads.grown(c, p, was, int(p.Log.Published()-published)) // first: no watch is to outlast an acknowledgement
	p.commits.settle(c, high, protocol.None)
}
