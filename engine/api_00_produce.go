package engine

import (
	"slices"

	"millrace/engine/authz"
	"millrace/engine/conn"
	"millrace/internal/bulk"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/protocol/hot"
	"millrace/segment"
	"millrace/segment/producer"
)

// acksAll is what a client sends that wants every replica in sync to have its records.
const acksAll = -1

// produce serves Produce v3–13. Versions 0–2 are advertised, since librdkafka turns
// compression off otherwise, and refused (KAFKA-18659).
//
//hot:noalloc
func (c *Core) produce(f *conn.Frame) {
	rq := &c.scratch.produce
	if err := rq.Parse(f.Version, f.Body); err != nil {
		c.net.Malformed(f)
		return
	}
	c.net.Batches(f, rq.Partitions)
	t := c.produces.take(c, rq)
	t.parts = slices.Grow(t.parts, rq.Partitions) // at once: doubling leaves four times as much garbage
	t.to, t.version, t.correlation, t.size = f.To, f.Version, f.Correlation, len(f.Body)
	t.acks, t.timeout, t.host, t.pipelined = rq.Acks, rq.TimeoutMillis, f.Session.Host, f.Pipelined
	t.txn, t.aligned = append(t.txn, rq.TransactionalID...), f.Aligned
	if t.trace = nil; c.sampler != nil {
		t.trace = c.trace(f)
	}
	refuse := protocol.None
	if rq.Acks < acksAll || rq.Acks > 1 {
		refuse = protocol.InvalidRequiredAcks
	}
	internal := f.Session.ClientID == "__admin_client"
	view, remote := c.authz.ViewOf(f, c.topics.image), false
	for rq.NextTopic() {
		remote = c.planTopic(t, rq, view, f.Session, refuse, internal) || remote
	}
	if code := t.transactions(view); code != protocol.None {
		t.refuse(code)
	}
	if remote || t.waits {
		t.rx = c.net.Hold(t.to)
	}
	if t.waits {
		c.holdProduce(t)
		return
	}
	c.start(t)
}

// planTopic looks up the partitions of the request's topic and sorts them into sub-requests.
// It says whether another core is involved.
func (c *Core) planTopic(t *produceTask, rq *hot.ProduceRequest, view *authz.View, by *conn.Session,
	refuse protocol.Code, internal bool) bool {
	from := len(t.names)
	t.names = append(t.names, rq.Topic.Name...)
	top := c.topics.resolve(rq.Topic.Name, rq.Topic.ID)
	t.topics = append(t.topics, produceTopic{
		name: [2]int{from, len(t.names)}, id: rq.Topic.ID, parts: rq.Topic.Partitions,
	})
	allowed := view == nil || top != nil && view.Wrote(top.meta)
	denied, remote := !allowed && mayNotWrite(view, top, rq.Topic.Name), false
	if denied {
		refuse = protocol.TopicAuthorizationFailed
	}
	for rq.NextPartition() {
		t.parts = t.parts[:len(t.parts)+1] // there is room, and it is cleared: a part is too large to be copied
		p := &t.parts[len(t.parts)-1]
		p.core, p.base, p.millis, p.logStart = -1, -1, -1, -1
		p.tp.Partition, p.records = rq.Partition.Index, rq.Partition.Records
		switch {
		case refuse != protocol.None:
			p.code = refuse
		case top == nil && t.version >= 13: // topics have ids (KIP-516)
			p.code = protocol.UnknownTopicId
		case top == nil || p.tp.Partition < 0 || int(p.tp.Partition) >= len(top.parts):
			p.code = protocol.UnknownTopicOrPartition
		case top.meta.Internal && !internal:
			p.code = protocol.InvalidTopicException
		case top.parts[p.tp.Partition].elsewhere:
			p.tp.Topic, p.code = top.meta.ID, protocol.NotLeaderOrFollower
		default:
			p.tp.Topic = top.meta.ID
			pl := &top.parts[p.tp.Partition]
			p.core, p.part = int32(pl.core), pl.part
			p.overtakes = len(c.firsts) > 0 && c.firsts.overtakes(c.now.Mono, by.Principal, rq, false)
			t.subs[pl.core].used = true
			t.waits = t.waits || pl.migrating
			remote = remote || pl.core != c.id
		}
		if p.code != protocol.None && c.firsts != nil && !denied {
			c.firsts.overtakes(c.now.Mono, by.Principal, rq, true)
		}
	}
	return remote
}

// start hands the sub-requests to their cores.
func (c *Core) start(t *produceTask) {
	t.age = c.produces.begin()
	for i := range t.subs {
		if t.subs[i].used {
			t.pending++
		}
	}
	if t.pending == 0 {
		c.finishProduce(t)
		return
	}
	for i := range t.subs {
		s := &t.subs[i]
		if s.used && i != c.id {
			c.sendTo(i, message{kind: msgProduce, produce: s})
		}
	}
	if s := &t.subs[c.id]; s.used {
		c.produces.admit(c, s)
	}
}

// holdRequest keeps the bytes of a request until it is answered. For other cores they are held already.
func (c *Core) holdRequest(s *produceSub) {
	if t := s.task; s.home == c.id && t.rx == nil {
		t.rx = c.net.Hold(t.to)
	}
}

// appendSub appends the parts of a sub-request that this core owns, from where the last
// call ended. False: storage wants the rest to wait. A request may so be larger than
// what storage has room for at one time.
func (c *Core) appendSub(s *produceSub) bool {
	for ; s.at < len(s.task.parts); s.at++ {
		p := &s.task.parts[s.at]
		if int(p.core) != c.id {
			continue
		}
		if c.appendPart(s, p) == segment.Wait {
			return false
		}
	}
	if s.task.trace != nil {
		c.traceAppended(s.task.trace, s.home)
	}
	if s.last > c.shard.Durable() {
		c.acks.push(ack{seq: s.last, sub: s})
	} else {
		c.subSettled(s)
	}
	return true
}

// appendPart checks one partition's batch and stages it, or says Wait.
func (c *Core) appendPart(s *produceSub, p *producePart) segment.Admission {
	part := c.topics.look(&p.part, p.tp)
	if part == nil {
		p.code = c.topics.absent(p.tp)
		return segment.Admitted
	}
	bulk.Prefetch(part)
	c.shard.Expect(part.Log)
	if code := c.mayAppend(part, s.task.acks); code != protocol.None {
		p.refuse(part, code)
		c.stats.FailedProduce++
		c.refused(part, p.records, p.code)
		return segment.Admitted
	}
	code, wait := c.mayStore(part, len(p.records))
	if wait || part.mayTransform() && c.transforms.full(c) {
		return segment.Wait
	}
	if s.task.size >= conn.HeavyFrom && code == protocol.None && !c.shard.TakeShare(len(p.records)) {
		c.produces.forCommit, c.produces.commits = true, c.shard.Commits()
		return segment.Wait
	}
	var v batch.View
	closer := false
	if code == protocol.None {
		v, code, closer = c.oneBatch(part, p.records, s.task.version)
	}
	switch {
	case code != protocol.None:
		if p.code = code; v != nil {
			p.refuse(part, code)
		}
		c.stats.FailedProduce++
		c.refused(part, p.records, code)
	case closer || part.needsTransform(v):
		c.transform(part, s, p, v, closer)
	case part.delayed.Len() > 0 || !c.stage(part, s, p, v, 0):
		c.delay(part, s, p, v)
	}
	return segment.Admitted
}

// refused keeps the order of a producer whose first batch cannot be taken at the
// moment: the client sends it again, behind others that are on their way.
func (c *Core) refused(part *partition, records []byte, code protocol.Code) {
	switch code {
	case protocol.KafkaStorageError:
		c.replicas.Full(&part.Replica)
	case protocol.NotEnoughReplicas, protocol.NotLeaderOrFollower, protocol.RequestTimedOut:
	default:
		return
	}
	v, _, err := batch.Next(records)
	if err == nil && v.ProducerID() > batch.NoProducer && v.BaseSequence() == 0 {
		part.Log.Producers().Await(v.ProducerID(), v.ProducerEpoch(), c.now.Wall)
	}
}

// partShare of a core's memory is the most that one batch may take: a larger one could
// wait for room for ever.
const partShare = 4

// anyFollowerTakes a batch of so many bytes, with the least memory that a core may have.
const anyFollowerTakes = 1 << 20

// spreads says whether a batch can be committed. One that cannot would end the partition's acks=all for good.
func (c *Core) spreads(p *partition, bytes int) bool {
	return bytes <= anyFollowerTakes || !p.Shared() || p.Spreads(bytes, p.topic.policy.Min(p.Meta()))
}

// mayStore says whether so many bytes can be stored, or later.
func (c *Core) mayStore(p *partition, bytes int) (code protocol.Code, wait bool) {
	switch {
	case c.draining:
		return protocol.NotLeaderOrFollower, false // retriable: the broker is about to end
	case int64(bytes) > c.pool.Budget()/partShare, !c.spreads(p, bytes):
		return protocol.MessageTooLarge, false
	}
	switch c.shard.Admit(bytes) {
	case segment.Admitted:
		return protocol.None, false
	case segment.Wait:
		return protocol.None, true
	}
	return protocol.KafkaStorageError, false
}

// oneBatch checks the bytes of one partition of a request: exactly one valid batch.
// Closer says that a helper has to look at its records, too.
func (c *Core) oneBatch(part *partition, records []byte, version int16) (v batch.View, code protocol.Code,
	closer bool) {
	cfg := part.topic.cfg
	l := &c.scratch.limits
	l.Level = batch.Level(cfg.Validation)
	l.MaxBytes, l.Version, l.Now = int(cfg.MaxMessageBytes), version, c.now.Wall
	l.BeforeMax, l.AfterMax, l.Near = cfg.TimestampBeforeMs, cfg.TimestampAfterMs, cfg.TimestampNearMs
	l.LogAppendTime, l.Compacted = cfg.LogAppendTime, cfg.CleanupCompact
	if v, code = batch.One(records, l); code == protocol.None {
		code, closer = batch.Validate(v, l)
	}
	if closer && !part.needsTransform(v) {
		closer = !c.transforms.glance(c, v, l)
	}
	return v, code, closer
}

// stage gives a valid batch its offset and hands it to storage. The sub-request waits for it. False: it
// would begin a transaction, for which the guard is missing.
func (c *Core) stage(part *partition, s *produceSub, p *producePart, v batch.View, g producer.Guard) bool {
	if p.overtakes && !part.Log.Producers().Knows(v.ProducerID()) { // else its sequence tells what is missing
		p.code = protocol.NotLeaderOrFollower
		return true
	}
	p.logStart = part.Log.Marks().Start
	if v.ProducerID() >= 0 {
		d := part.Log.Producers().Check(producer.Of(v), g, c.now.Wall)
		switch d.Code {
		case producer.Accept:
		case producer.NeedsGuard:
			p.logStart = -1 // as long as nobody has looked at the log
			return false
		case producer.Duplicate:
			p.base, p.millis = d.BaseOffset, d.Timestamp
			c.awaitPart(part, s, p, d.LastOffset+1)
		default:
			if p.code = verdictCode(d.Code); d.Code == producer.StaleEpoch && v.IsTransactional() {
				p.logStart = -1 // Kafka has that from the coordinator
			}
			c.stats.FailedProduce++
		}
		if d.Code != producer.Accept {
			return true
		}
	}
	if part.topic.cfg.LogAppendTime {
		v.StampLogAppendTime(c.now.Wall)
		p.millis = c.now.Wall
	}
	p.base = c.appendBatch(part, s, v)
	if part.Shared() {
		c.replicas.Appended(&part.Replica)
	} else if s.task.pipelined {
		c.shard.Pipelined()
	}
	n := uint64(v.Count())
	part.messagesIn += n
	part.topic.traffic.MessagesIn += n
	part.topic.traffic.BytesIn += uint64(len(v))
	c.stats.MessagesIn += n
	c.stats.BytesIn += uint64(len(v))
	c.awaitPart(part, s, p, v.NextOffset())
	return true
}

// awaitPart has the sub-request wait for what the request's acks ask for, of the log up to end.
func (c *Core) awaitPart(part *partition, s *produceSub, p *producePart, end int64) {
	marks := part.Log.Marks()
	switch t := s.task; {
	case t.acks == acksAll && end > marks.High:
		s.open++
		due := c.now.Mono + clock.Instant(max(t.timeout, commitLeast))*1_000_000
		p.commit = commitWait{end: end, due: due, sub: s, code: &p.code}
		c.awaitCommit(part, &p.commit)
	case t.acks != acksAll && end > marks.Durable:
		s.last = c.shard.Staged()
	}
}

func verdictCode(v producer.Code) protocol.Code {
	switch v {
	case producer.StaleEpoch:
		return protocol.InvalidProducerEpoch
	case producer.OutOfOrder:
		return protocol.OutOfOrderSequenceNumber
	case producer.Crowded:
		return protocol.KafkaStorageError
	case producer.Fenced:
		return protocol.TransactionCoordinatorFenced
	}
	return protocol.InvalidTxnState
}

// subSettled counts a durable append; the last one sends the sub-request home.
func (c *Core) subSettled(s *produceSub) {
	s.open--
	if s.open > 0 {
		return
	}
	c.deliver(s.home, message{kind: msgProduced, produce: s})
}

// produced counts the sub-requests that are done; the last one answers.
func (c *Core) produced(s *produceSub) {
	t := s.task
	if s.holdsUp {
		c.net.Helped(t.to)
	}
	t.pending--
	t.notBefore = max(t.notBefore, s.notBefore)
	if t.pending == 0 {
		c.finishProduce(t)
	}
}

// finishProduce encodes the answer.
func (c *Core) finishProduce(t *produceTask) {
	if t.rx != nil {
		c.net.Release(t.rx)
		t.rx = nil
	}
	if t.notBefore > c.now.Mono && c.net.Find(t.to) != nil {
		c.finishLater(t)
		return
	}
	defer c.produces.put(c, t)
	cn := c.net.Find(t.to)
	if cn == nil {
		return
	}
	failed := false
	c.scratch.hints.reset()
	for i := range t.parts {
		if code := t.parts[i].code; code != protocol.None {
			failed, t.parts[i].leader = true, c.hint(cn.Session(), t.parts[i].tp, code)
			c.requests.Count(protocol.Produce, code)
			c.noteRefusal(cn.Session(), &t.parts[i])
		}
	}
	if t.acks == 0 {
		if failed {
			c.net.HangUp(cn) // the only way to tell; Kafka does the same
			return
		}
		c.net.Silent(cn, t.to)
		return
	}
	c.net.MeterAcked(cn)
	if mem := c.net.Room(cn, t.to, t.answerMax()+c.scratch.hints.bytes); mem != nil {
		c.net.Respond(cn, t.to, c.encodeProduce(t, mem, c.net.ThrottleMillis(cn)))
	}
}

func (c *Core) finishLater(t *produceTask) {
	c.timers.after(t.notBefore, func(c *Core) { c.finishProduce(t) })
}

func (c *Core) encodeProduce(t *produceTask, dst []byte, throttleMillis int32) []byte {
	w := &c.scratch.produceAnswer
	w.Begin(dst, t.version, t.correlation, len(t.topics))
	at := 0
	for i := range t.topics {
		top := &t.topics[i]
		w.Topic(t.names[top.name[0]:top.name[1]], top.id, top.parts)
		for range top.parts {
			p := &t.parts[at]
			at++
			w.Partition(&hot.ProduceResult{
				Index: p.tp.Partition, Code: p.code, BaseOffset: p.base,
				AppendMillis: p.millis, LogStart: p.logStart,
				RecordErrors: p.faults, Message: p.message, Leader: p.leader,
			})
		}
	}
	return w.End(throttleMillis, c.scratch.hints.nodes)
}
