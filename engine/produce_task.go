package engine

import (
	"millrace/engine/authz"
	"millrace/engine/conn"
	"millrace/engine/sample"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/internal/spare"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/protocol/hot"
	"millrace/segment"
)

// produceTask is one Produce request on its way. Its home is the connection's core;
// each core that owns some of the partitions has a sub-request.
type produceTask struct {
	to          conn.Ref
	host        string // of the client
	version     int16
	acks        int16
	timeout     int32 // ms
	correlation int32
	rx          *arena.Buf // the request's bytes, held while other cores read them
	aligned     *arena.Buf // as its frame's; valid as long as those bytes
	names       []byte     // copies of topic names, for the answer
	txn         []byte     // transactional id, if there is one
	topics      []produceTopic
	parts       []producePart
	subs        []produceSub  // by core
	pending     int           // sub-requests that are not done
	age         uint8         // see produceTable.pass
	pipelined   bool          // as its frame
	waits       bool          // one of the partitions is on its way to another core
	trace       *sample.Trace // nil unless it is sampled; only its home looks into it
	notBefore   clock.Instant // the latest of its sub-requests'
	size        int           // of the request, in bytes
	width       int           // that it was taken for
}

type produceTopic struct {
	name  [2]int // range of names
	id    protocol.TopicID
	parts int
}

// producePart is one partition of the request. Its owner fills in the result.
type producePart struct {
	tp        protocol.TopicPartition
	part      *partition // its owner's, once it was looked up
	core      int32      // −1: refused at home
	overtakes bool       // it comes behind a first batch that was refused here, see firsts
	records   []byte
	code      protocol.Code
	base      int64
	millis    int64
	logStart  int64
	faults    []hot.RecordError // because of which the batch is refused (KIP-467)
	message   string
	leader    hot.Leader
	commit    commitWait // acks=all
}

// refuse has a batch refused. Of bad records and of too few replicas Kafka says where the log begins,
// of bad batches it does not.
func (p *producePart) refuse(part *partition, code protocol.Code) {
	p.code = code
	if code == protocol.InvalidRecord || code == protocol.InvalidTimestamp || code == protocol.NotEnoughReplicas {
		p.logStart = part.Log.Marks().Start
	}
}

// produceSub is the parts of one core. Only that core touches it between the message
// that brings it and the one that takes it home.
type produceSub struct {
	task *produceTask
	home int
	core int
	at   int         // the part to append next
	last segment.Seq // the newest entry of those appended that it waits for
	open int         // appends that are awaited, and one while they are being made
	used bool

	faults    int           // records that helpers have found fault with
	holdsUp   bool          // its connection: see Core.transform
	notBefore clock.Instant // the answer is held back until then: see transformPool.holdAnswer
}

// produceTable is a core's Produce requests.
type produceTable struct {
	spare spare.Sized[produceTask]
	produceHold

	flying [2]int // tasks that have begun, by age
	age    uint8
	turned bool
	fence  func(c *Core)
}

func (b *produceTable) init(c *Config) {
	b.heldOf, b.queued, b.spare.Most = make([]int, c.Cores), map[sender]int{}, c.mostPartitions()
}

func (b *produceTable) take(c *Core, rq *hot.ProduceRequest) *produceTask {
	width := max(rq.Partitions, rq.Topics, (rq.NameBytes+len(rq.TransactionalID))/nameBytes)
	t := b.spare.Get(width)
	if t.subs == nil {
		t.subs = make([]produceSub, c.cores())
		for i := range t.subs {
			t.subs[i] = produceSub{task: t, home: c.id, core: i}
		}
	}
	t.width, t.rx, t.pending, t.waits, t.notBefore = width, nil, 0, false, 0
	t.names, t.txn, t.topics, t.parts = t.names[:0], t.txn[:0], t.topics[:0], t.parts[:0]
	for i := range t.subs {
		s := &t.subs[i]
		*s = produceSub{task: t, home: s.home, core: s.core}
	}
	return t
}

func (b *produceTable) put(c *Core, t *produceTask) {
	clear(t.parts)
	clear(t.topics)
	b.spare.Put(t, t.width)
	b.end(c, t.age)
}

// begin counts something that a partition cannot leave its core before: see pass.
func (b *produceTable) begin() (age uint8) {
	b.flying[b.age]++
	return b.age
}

func (b *produceTable) end(c *Core, age uint8) {
	b.flying[age]--
	if b.fence != nil {
		b.pass(c)
	}
}

// transactions says why a request with batches of transactions is refused: it does not name its own, or has
// several producers.
func (t *produceTask) transactions(view *authz.View) protocol.Code {
	var one batch.View
	for i := range t.parts {
		v := batch.View(t.parts[i].records)
		switch {
		case len(v) < batch.HeaderSize || !v.IsTransactional():
		case len(t.txn) == 0, view != nil && !mutant.AnyTransactionalID && view.LacksTransaction(t.txn):
			return protocol.TransactionalIdAuthorizationFailed
		case one == nil:
			one = v
		case v.ProducerID() != one.ProducerID() || v.ProducerEpoch() != one.ProducerEpoch():
			return protocol.InvalidProducerIdMapping
		}
	}
	return protocol.None
}

// refuse has no partition of the request served.
func (t *produceTask) refuse(code protocol.Code) {
	for i := range t.parts {
		t.parts[i].core, t.parts[i].code = -1, code
	}
	for i := range t.subs {
		t.subs[i].used = false
	}
}

// answerMax is the room that the answer takes at most.
func (t *produceTask) answerMax() int {
	n := hot.ProduceAnswerMax + len(t.topics)*hot.ProduceTopicMax +
		len(t.parts)*hot.ProducePartitionMax + len(t.names)
	for i := range t.parts {
		p := &t.parts[i]
		n += len(p.message)
		for j := range p.faults {
			n += hot.RecordErrorMax + len(p.faults[j].Message)
		}
	}
	return n
}
