package txn

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"millrace/protocol"
)

// state is what a record says of a transactional id. Its methods are the transitions: they give
// the next state and change nothing.
type state struct {
	status   Status
	version  int16 // transaction version that the last request spoke
	epoch    int16
	last     int16 // epoch before, which a retried InitProducerId may name; -1
	timeout  int32 // ms
	producer int64
	previous int64 // producer id of the state before
	next     int64 // producer id after the markers, when this one's epochs are used up; -1
	start    int64 // of the transaction, ms since the epoch; -1
	updated  int64 // ms since the epoch
	topics   []topic
}

// topic is a topic's part in a transaction. It never changes: another one takes its place.
type topic struct {
	name  string
	id    protocol.TopicID // zero: there was no such topic when the record was loaded
	parts []int32          // in order
}

// epochMax is the highest epoch that clients are given: a fence still finds one above it.
const epochMax = math.MaxInt16 - 1

// exhausted says that the producer id has no epoch left for a client.
func (s *state) exhausted() bool { return s.epoch >= epochMax }

// unborn is a transactional id that nothing is known of.
func unborn() state {
	return state{producer: -1, previous: -1, next: -1, epoch: -1, last: -1, start: -1}
}

// owner is the producer that a client takes itself for.
type owner struct {
	producer int64
	epoch    int16
}

// admits says whether InitProducerId of a client that takes itself for o can be meant for s. A
// client that was not told of its new producer id asks with the old one again.
func (s *state) admits(o *owner) bool {
	return o == nil || s.epoch < 0 || o.producer == s.producer ||
		o.producer == s.previous && o.epoch >= epochMax
}

// renews says whether InitProducerId has to bring a new producer id.
func (s *state) renews(o *owner) bool {
	return s.epoch < 0 || s.exhausted() && (o == nil || o.epoch == s.epoch)
}

// initialized is s after InitProducerId, which o asks for, if anybody in particular. fresh is
// the new producer id if it renews. To an o that is not the present one Kafka says
// UNKNOWN_SERVER_ERROR when the epochs are used up; here it hears what it hears at any other time.
func (s *state) initialized(o *owner, fresh int64, timeout int32, now int64) (state, protocol.Code) {
	n := *s
	n.status, n.topics, n.start, n.updated, n.timeout = Empty, nil, -1, now, timeout
	n.previous = s.producer
	switch {
	case s.epoch < 0:
		n.producer, n.previous, n.epoch, n.last = fresh, fresh, 0, -1
	case s.renews(o):
		n.producer, n.epoch, n.last = fresh, 0, -1
		if o != nil {
			n.last = s.epoch
		}
	case o == nil:
		n.epoch, n.last = s.epoch+1, -1
	case o.epoch == s.epoch:
		n.epoch, n.last = s.epoch+1, s.epoch
	case o.epoch != s.last: // else it asks again, and gets the same answer
		return n, protocol.ProducerFenced
	}
	return n, protocol.None
}

// joined is s with more partitions in its transaction, which begins if there is none.
func (s *state) joined(parts []Partition, version int16, now int64) state {
	n := *s
	if s.status != Ongoing {
		n.start = now
	}
	n.status, n.updated, n.version, n.previous = Ongoing, now, version, s.producer
	n.topics = join(s.topics, parts)
	return n
}

// prepared is s with its transaction about to end. fresh is the producer id that follows, -1
// if this one goes on.
func (s *state) prepared(commit bool, version int16, fresh, now int64) state {
	n := *s
	if s.status != Ongoing { // TV2 aborts what has not begun, too
		n.start = now
	}
	n.status = PrepareAbort
	if commit {
		n.status = PrepareCommit
	}
	n.version, n.next, n.updated, n.previous = version, fresh, now, s.producer
	if version >= epochBump {
		n.epoch, n.last = min(s.epoch, epochMax)+1, s.epoch
	}
	return n
}

// fenced is s with its transaction about to be aborted by the coordinator: whoever had it is
// fenced, by one epoch however often it is tried (KAFKA-19367).
func (s *state) fenced(version int16, fresh, now int64) state {
	if version >= epochBump {
		return s.prepared(false, version, fresh, now)
	}
	n := s.prepared(false, 0, -1, now)
	n.epoch, n.last = min(s.epoch, epochMax)+1, -1
	return n
}

// completed is s with all markers written.
func (s *state) completed(now int64) state {
	n := *s
	n.status = CompleteAbort
	if s.status == PrepareCommit {
		n.status = CompleteCommit
	}
	n.previous = s.producer
	if s.version >= epochBump && s.next >= 0 {
		n.producer, n.epoch = s.next, 0
	}
	n.next, n.topics, n.updated = -1, nil, now
	return n
}

// end decides an EndTxn of TV2 for an id at rest, or with an open transaction: the state to go
// to, or the code to answer; None: it is done already. An epoch that is one behind is that of
// a client which ended a transaction and did not hear of it (KIP-890).
func (s *state) end(o owner, commit bool) (proceed bool, code protocol.Code) {
	complete := s.status == CompleteCommit || s.status == CompleteAbort
	renewed := s.previous == o.producer && o.epoch == epochMax && s.epoch == 0
	retry := complete && (renewed || int(s.epoch) == int(o.epoch)+1)
	switch {
	case o.producer != s.producer && !renewed:
		return false, protocol.InvalidProducerIdMapping
	case o.epoch != s.epoch && !retry:
		return false, protocol.ProducerFenced
	case retry && commit == (s.status == CompleteCommit):
		return false, protocol.None
	case retry && commit: // the coordinator has aborted it: no fault of the client (KAFKA-20785)
		return false, protocol.ProducerFenced
	case retry, commit && s.status != Ongoing:
		return false, protocol.InvalidTxnState
	}
	return true, protocol.None
}

// endOld is end for TV1, where the epoch stays the same.
func (s *state) endOld(commit bool) (proceed bool, code protocol.Code) {
	switch {
	case s.status == Ongoing:
		return true, protocol.None
	case s.status == CompleteCommit && commit, s.status == CompleteAbort && !commit:
		return false, protocol.None
	}
	return false, protocol.InvalidTxnState
}

// find is the place of a topic in a list by name.
func find(topics []topic, name string) (at int, found bool) {
	return slices.BinarySearchFunc(topics, name, func(t topic, name string) int {
		return strings.Compare(t.name, name)
	})
}

// has says whether a partition is in the transaction. One of a deleted topic is not the one of a
// topic that bears its name now.
func (s *state) has(p *Partition) bool {
	at, found := find(s.topics, p.Topic)
	if !found || s.topics[at].id != p.ID {
		return false
	}
	_, found = slices.BinarySearch(s.topics[at].parts, p.Index)
	return found
}

func (s *state) hasAll(parts []Partition) bool {
	return !slices.ContainsFunc(parts, func(p Partition) bool { return !s.has(&p) })
}

// join is a list of topics with more partitions in it.
func join(topics []topic, parts []Partition) []topic {
	parts = slices.Clone(parts)
	slices.SortStableFunc(parts, func(a, b Partition) int { return strings.Compare(a.Topic, b.Topic) })
	topics = slices.Clone(topics)
	for len(parts) > 0 {
		n := 1
		for n < len(parts) && parts[n].Topic == parts[0].Topic {
			n++
		}
		at, found := find(topics, parts[0].Topic)
		if !found {
			topics = slices.Insert(topics, at, topic{name: strings.Clone(parts[0].Topic)})
		}
		t := topic{name: topics[at].name, id: parts[0].ID}
		if t.id == topics[at].id { // else that topic is gone, and its partitions with it
			t.parts = slices.Clone(topics[at].parts)
		}
		for i := range parts[:n] {
			t.parts = append(t.parts, parts[i].Index)
		}
		slices.SortFunc(t.parts, cmp.Compare[int32])
		t.parts = slices.Clone(slices.Compact(t.parts)) // the room of repetitions would stay, and not be charged
		topics[at], parts = t, parts[n:]
	}
	return topics
}
