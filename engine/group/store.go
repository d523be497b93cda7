package group

import (
	"strings"

	"millrace/protocol"
)

// offsetStore is what is committed under the name of a group. It is apart from the group, so that
// groups of every type have one, and the name keeps it when another group takes the place.
type offsetStore struct {
	c      *Coordinator
	home   *partition
	topics map[string]*slots
	// pending are offsets of open transactions, by the order of their records in the log.
	pending map[place][]*pendingOffset
	bytes   int  // held, by estimate
	key     int  // keyCost of the name
	dead    bool // as its group is
}

// commit is one committed offset.
type commit struct {
	offset   int64
	at       int64 // milliseconds since the epoch
	deadline int64 // when it expires, of a client that said so; -1
	epoch    int32 // leader epoch, -1
	metadata string
	topicID  protocol.TopicID
}

// slot is the place of one partition's offset. What is readable is durable (I4).
type slot struct {
	commit
	stored   bool
	wanted   bool  // it will be stored when all that is on its way has arrived
	inFlight int32 // batches under way that write it
}

// change is one slot's part in a batch.
type change struct {
	in        *offsetStore
	code      *int16 // of the partition in the answer
	topic     string
	partition int32
	slot      *slot
	drop      bool
	commit    commit
	pending   *pendingOffset // it is part of a transaction, and has no slot yet
}

// of are the slots of a topic, which are made if need be: one of them must be asked for then.
func (o *offsetStore) of(topic string) *slots {
	t := o.topics[topic]
	if t == nil {
		if o.topics == nil {
			o.topics = make(map[string]*slots)
		}
		t = &slots{topic: strings.Clone(topic)}
		o.topics[t.topic] = t
		o.charge(topicCost + len(topic))
	}
	return t
}

// at is the slot of a partition, which is made if need be.
func (o *offsetStore) at(t *slots, partition int32) *slot {
	if s := t.at(partition); s != nil {
		return s
	}
	o.charge(slotCost + o.key)
	return t.add(partition)
}

// put makes an offset readable that is durable.
func (o *offsetStore) put(topic string, partition int32, c commit) {
	s := o.at(o.of(topic), partition)
	o.charge(len(c.metadata) - len(s.metadata))
	o.count(s.stored, true)
	s.commit, s.stored = c, true
	s.wanted = s.wanted || s.inFlight == 0
}

// reserve returns the change that will write a slot, making the slot if need be.
func (o *offsetStore) reserve(topic string, partition int32, drop bool) change {
	t := o.of(topic)
	s := o.at(t, partition)
	s.inFlight++
	s.wanted = !drop
	return change{in: o, topic: t.topic, partition: partition, slot: s, drop: drop}
}

// apply makes a change readable that is durable, or forgets it.
func (ch *change) apply(code protocol.Code) {
	o, s := ch.in, ch.slot
	s.inFlight--
	if code == protocol.None {
		was := s.stored
		o.charge(len(ch.commit.metadata) - len(s.metadata))
		s.stored, s.commit = !ch.drop, ch.commit
		o.count(was, s.stored)
		o.overtake(ch.topic, ch.partition, ch.drop)
	}
	if s.inFlight > 0 {
		return
	}
	s.wanted = s.stored
	if !s.stored {
		o.topics[ch.topic].remove(ch.partition)
		o.charge(-slotCost - o.key)
		if o.topics[ch.topic].count == 0 {
			delete(o.topics, ch.topic)
			o.charge(-topicCost - len(ch.topic))
		}
	}
}

func (o *offsetStore) count(was, is bool) {
	switch {
	case is && !was:
		o.home.offsets++
	case was && !is:
		o.home.offsets--
	}
}

// charge notes that the offsets take so many bytes more.
func (o *offsetStore) charge(n int) {
	o.bytes += n
	if !o.dead {
		o.c.bytes += n
	}
}

// bury and revive are for what its group does.
func (o *offsetStore) bury() {
	o.dead = true
	o.c.bytes -= o.bytes
}

func (o *offsetStore) revive() {
	o.dead = false
	o.c.bytes += o.bytes
}
