package state

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/share"
	"millrace/internal/clock"
	"millrace/protocol"
)

// Kafka's requests speak of many partitions, whose states many cores may have: each call here is for one
// of them, and so is its response.

func message(code protocol.Code) *string {
	if code == protocol.None {
		return nil
	}
	text := code.Message()
	return &text
}

// Initialize makes a state, or begins one anew: from start on nothing was delivered.
func (c *Coordinator) Initialize(now clock.Now, tok coord.Token, k Key, epoch int32, start int64, out *coord.Effects) {
	c.begin(now, out)
	c.initialize(tok, k, epoch, start, true)
}

// Ensure makes a state of which nobody has read yet, unless there is one: a group that got no answer in time
// asks again, and its members may be at work when that comes. first: it begins at offset 0, not where its first
// reader says.
func (c *Coordinator) Ensure(now clock.Now, tok coord.Token, k Key, epoch int32, first bool, out *coord.Effects) {
	c.begin(now, out)
	start := int64(-1)
	if first {
		start = 0
	}
	c.initialize(tok, k, epoch, start, false)
}

func (c *Coordinator) initialize(tok coord.Token, k Key, epoch int32, start int64, anew bool) {
	answer := func(code protocol.Code) {
		part := kmsg.NewInitializeShareGroupStateResponseTopicPartition()
		part.Partition, part.ErrorCode, part.ErrorMessage = k.Partition, int16(code), message(code)
		resp := kmsg.NewPtrInitializeShareGroupStateResponse()
		resp.Topics = []kmsg.InitializeShareGroupStateResponseTopic{{
			TopicID: k.Topic, Partitions: []kmsg.InitializeShareGroupStateResponseTopicPartition{part},
		}}
		c.reply(tok, resp)
	}
	p, e, code := c.find(k)
	if e.wait(func() { c.initialize(tok, k, epoch, start, anew) }) {
		return
	}
	switch {
	case code != protocol.None:
	case e != nil && e.known && !anew:
		answer(protocol.None)
		return
	case e != nil && e.known && epoch != -1 && e.epoch > epoch:
		code = protocol.FencedStateEpoch
	case e == nil && c.bytes+entryCost > c.o.Memory:
		code = protocol.CoordinatorNotAvailable
		const what = "share groups get no further partitions: delete those that nobody uses, or raise memory.bytes"
		c.seldom.Say(c.now.Mono, what, c.o.Log.Warn, what, "group", k.Group, "limit_bytes", c.o.Memory)
	}
	if code != protocol.None {
		answer(code)
		return
	}
	next := &value{epoch: epoch, start: start, created: c.now.Wall, written: c.now.Wall}
	if start == -1 {
		next.complete = -1
	}
	if e == nil {
		e = p.insert(c, k)
	} else {
		next.snapshot, next.leader = e.snapshot+1, e.leader
	}
	e.updates = 0
	c.store(e, k.record(snapshotKind, next), next, answer)
}

// Read gives a state to the leader of the partition, whose epoch is noted: former leaders can write no
// more. -1: it is not a leader that asks.
func (c *Coordinator) Read(now clock.Now, tok coord.Token, k Key, leader int32, out *coord.Effects) {
	c.begin(now, out)
	c.read(tok, k, leader)
}

func (c *Coordinator) read(tok coord.Token, k Key, leader int32) {
	_, e, code := c.find(k)
	if e.wait(func() { c.read(tok, k, leader) }) {
		return
	}
	answer := func(code protocol.Code) {
		part := kmsg.NewReadShareGroupStateResponseTopicPartition()
		part.Partition, part.ErrorCode, part.ErrorMessage = k.Partition, int16(code), message(code)
		if code == protocol.None {
			part.StateEpoch, part.StartOffset = e.epoch, e.start
			for _, b := range e.batches {
				part.StateBatches = append(part.StateBatches, kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
					FirstOffset: b.First, LastOffset: b.Last, DeliveryState: int8(b.State), DeliveryCount: b.Count,
				})
			}
		}
		resp := kmsg.NewPtrReadShareGroupStateResponse()
		resp.Topics = []kmsg.ReadShareGroupStateResponseTopic{{
			TopicID: k.Topic, Partitions: []kmsg.ReadShareGroupStateResponseTopicPartition{part},
		}}
		c.reply(tok, resp)
	}
	switch {
	case code != protocol.None:
	case e == nil || !e.known:
		code = protocol.InvalidRequest
	case leader != -1 && e.leader > leader:
		code = protocol.FencedLeaderEpoch
	case leader != -1 && e.leader != leader:
		c.change(e, &value{leader: leader, start: e.start, complete: e.complete}, answer)
		return
	}
	answer(code)
}

// update is what a leader writes.
type update struct {
	tok    coord.Token
	key    Key
	epoch  int32 // of the state; -1: any
	leader int32
	value
}

// Write stores what has changed of a state.
func (c *Coordinator) Write(now clock.Now, tok coord.Token, k Key,
	w *kmsg.WriteShareGroupStateRequestTopicPartition, out *coord.Effects) {
	c.begin(now, out)
	u := &update{tok: tok, key: k, epoch: w.StateEpoch, leader: w.LeaderEpoch}
	u.start, u.complete = w.StartOffset, w.DeliveryCompleteCount
	for _, b := range w.StateBatches {
		r := share.Range{First: b.FirstOffset, Last: b.LastOffset}
		state := share.State(b.DeliveryState)
		u.batches = append(u.batches, share.Batch{Range: r, State: state, Count: b.DeliveryCount})
	}
	_, e, code := c.find(k)
	switch {
	case code == protocol.None && !plausible(u.batches):
		code = protocol.InvalidRequest
	case code == protocol.None && e == nil:
		code = protocol.InvalidRequest
	case code == protocol.None && e.flying:
		e.waiting = append(e.waiting, turn{write: u})
		return
	}
	if code != protocol.None {
		c.written(u, code)
		return
	}
	c.update(e, []*update{u})
}

func (c *Coordinator) written(u *update, code protocol.Code) {
	part := kmsg.NewWriteShareGroupStateResponseTopicPartition()
	part.Partition, part.ErrorCode, part.ErrorMessage = u.key.Partition, int16(code), message(code)
	resp := kmsg.NewPtrWriteShareGroupStateResponse()
	resp.Topics = []kmsg.WriteShareGroupStateResponseTopic{{
		TopicID: u.key.Topic, Partitions: []kmsg.WriteShareGroupStateResponseTopicPartition{part},
	}}
	c.reply(u.tok, resp)
}

// update stores writes together: those that came later hold where they speak of the same.
func (c *Coordinator) update(e *entry, list []*update) {
	all := value{leader: -1, start: -1, complete: -1}
	good := list[:0]
	for _, u := range list {
		code := protocol.None
		switch {
		case e.home.gone:
			code = protocol.NotCoordinator
		case !e.known:
			code = protocol.InvalidRequest
		case u.leader != -1 && e.leader > u.leader:
			code = protocol.FencedLeaderEpoch
		case u.epoch != -1 && e.epoch > u.epoch:
			code = protocol.FencedStateEpoch
		}
		if code != protocol.None {
			c.written(u, code)
			continue
		}
		all.start, all.complete = max(all.start, u.start), u.complete
		all.batches = merge(all.batches, u.batches, all.start)
		good = append(good, u)
	}
	if len(good) == 0 {
		return
	}
	answer := func(code protocol.Code) {
		for _, u := range good {
			c.written(u, code)
		}
	}
	if c.outgrows(e, &all) {
		const what = "states of share groups are too scattered: acknowledgements that scatter them more are refused"
		c.seldom.Say(c.now.Mono, what, c.o.Log.Warn, what, "group", e.key.Group, "limit_bytes", 2*c.o.Memory)
		answer(protocol.CoordinatorNotAvailable)
		return
	}
	c.change(e, &all, answer)
}

// fewBatches are left to every state.
const fewBatches = 16

// outgrows says that an update would add to what is far too much already: each record in flight can become a batch.
func (c *Coordinator) outgrows(e *entry, u *value) bool {
	if c.bytes <= 2*c.o.Memory {
		return false
	}
	next := e.value
	next.take(u)
	return len(next.batches) > max(len(e.batches), fewBatches)
}

// change writes an update, or after many of them the whole state.
func (c *Coordinator) change(e *entry, u *value, then func(protocol.Code)) {
	next := e.value
	next.take(u)
	if e.updates >= c.o.Updates {
		c.whole(e, &next, then)
		return
	}
	e.updates++
	u.snapshot, u.leader = e.snapshot, next.leader
	c.store(e, e.key.record(updateKind, u), &next, then)
}

// whole writes a state as it is to be.
func (c *Coordinator) whole(e *entry, next *value, then func(protocol.Code)) {
	e.updates = 0
	next.snapshot++
	next.written = c.now.Wall
	c.store(e, e.key.record(snapshotKind, next), next, then)
}

// Delete ends a state. One that is not there is deleted as well.
func (c *Coordinator) Delete(now clock.Now, tok coord.Token, k Key, out *coord.Effects) {
	c.begin(now, out)
	c.remove(k, func(code protocol.Code) {
		part := kmsg.NewDeleteShareGroupStateResponseTopicPartition()
		part.Partition, part.ErrorCode, part.ErrorMessage = k.Partition, int16(code), message(code)
		resp := kmsg.NewPtrDeleteShareGroupStateResponse()
		resp.Topics = []kmsg.DeleteShareGroupStateResponseTopic{{
			TopicID: k.Topic, Partitions: []kmsg.DeleteShareGroupStateResponseTopicPartition{part},
		}}
		c.reply(tok, resp)
	})
}

func (c *Coordinator) remove(k Key, answer func(protocol.Code)) {
	_, e, code := c.find(k)
	switch {
	case e.wait(func() { c.remove(k, answer) }):
	case code != protocol.None || e == nil || !e.known:
		answer(code)
	default:
		c.store(e, k.record(snapshotKind, nil), nil, answer)
	}
}

// Summary tells where a state begins. One that is not there has no start.
func (c *Coordinator) Summary(now clock.Now, tok coord.Token, k Key, out *coord.Effects) {
	c.begin(now, out)
	part := kmsg.NewReadShareGroupStateSummaryResponseTopicPartition()
	_, e, code := c.find(k)
	part.Partition, part.ErrorCode, part.ErrorMessage = k.Partition, int16(code), message(code)
	part.StartOffset, part.LeaderEpoch, part.StateEpoch = -1, 0, 0
	if code == protocol.None && e != nil && e.known {
		part.StartOffset, part.DeliveryCompleteCount = e.start, e.complete
		part.LeaderEpoch, part.StateEpoch = e.leader, e.epoch
	}
	resp := kmsg.NewPtrReadShareGroupStateSummaryResponse()
	resp.Version = resp.MaxVersion()
	resp.Topics = []kmsg.ReadShareGroupStateSummaryResponseTopic{{
		TopicID: k.Topic, Partitions: []kmsg.ReadShareGroupStateSummaryResponseTopicPartition{part},
	}}
	c.reply(tok, resp)
}
