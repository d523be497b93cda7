package session

import (
	"maps"
	"math"

	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/protocol"
	"millrace/protocol/hot"
)

// Partition is one partition of a session. Its fields are for the engine to read.
type Partition struct {
	Topic    string           // up to version 12
	TopicID  protocol.TopicID // from version 13 on
	Want     hot.FetchPartition
	Resolved string // the engine's: the name that TopicID had when it was found first

	sentHigh  int64 // what the fetcher was told last
	sentStart int64
	next      *Partition
	prev      *Partition
	turned    *Partition // the next of those that go to the end
	isTurned  bool
	idle      bool // it is not in the order
	unchanged uint8
}

// Unchanged is at how many answers in a row it was at its end and had nothing to tell, 255 at most.
func (p *Partition) Unchanged() int { return int(p.unchanged) }

// Next is the active partition after p, or nil.
func (p *Partition) Next() *Partition { return p.next }

// Result is what reading one partition came to, as far as a session minds.
type Result struct {
	Code          protocol.Code
	HighWatermark int64
	LogStart      int64
	Records       int  // bytes of records that would be sent
	Must          bool // to be sent for another reason: a preferred replica, a diverging epoch
	AtEnd         bool // the fetcher has all that there is
}

// session is the partitions of one fetcher, or of one request without a session (id 0).
type session struct {
	id         int32
	epoch      int32 // the next request must name it
	byID       bool
	longNames  bool // longer than any topic's: it is not cached
	privileged bool // a follower's
	free       bool // it is a spare one
	width      int  // partitions that it was taken for

	created, used clock.Instant
	evictByAny    bool // as of the last use, as in Kafka
	evictByFollow bool
	counted       int // partitions that the cache has counted for it

	first, last  *Partition
	turned       *Partition // to go to the end
	lastTurned   *Partition
	n            int
	names        map[nameKey]*Partition
	ids          map[idKey]*Partition
	indexed      int // the most that those have had
	spare        *Partition
	attached     any
	older, newer *session // in the cache's order of use
}

type nameKey struct {
	topic     string
	partition int32
}

type idKey struct {
	topic     protocol.TopicID
	partition int32
}

func (s *session) find(t *hot.FetchTopic, partition int32) *Partition {
	if s.byID {
		return s.ids[idKey{t.ID, partition}]
	}
	return s.names[nameKey{string(t.Name), partition}]
}

// put adds a partition of the request, or updates it.
func (c *Cache) put(s *session, t *hot.FetchTopic, want *hot.FetchPartition) {
	if p := s.find(t, want.Index); p != nil {
		p.Want, p.unchanged = *want, 0
		s.activate(p)
		return
	}
	s.index(s.add(c.intern(t.Name), t.ID, want), want.Index)
}

// add puts a partition at the end of the order.
func (s *session) add(topic string, id protocol.TopicID, want *hot.FetchPartition) *Partition {
	p := s.spare
	if p == nil {
		p = new(Partition)
	} else {
		s.spare = p.next
	}
	*p = Partition{Topic: topic, TopicID: id, Want: *want, sentHigh: -1, sentStart: -1}
	s.link(p)
	s.n++
	s.longNames = s.longNames || len(topic) > topicNameMax
	return p
}

// index has p found by its topic and a number.
func (s *session) index(p *Partition, partition int32) {
	if s.ids == nil {
		s.ids, s.names = make(map[idKey]*Partition), make(map[nameKey]*Partition)
	}
	if s.byID {
		s.ids[idKey{p.TopicID, partition}] = p
	} else {
		s.names[nameKey{p.Topic, partition}] = p
	}
	s.indexed = max(s.indexed, len(s.ids)+len(s.names))
}

// fitIndex makes the maps anew where they have had far more: they never shrink, and only what they have counts (I5).
func (s *session) fitIndex() {
	if s.indexed > 2*s.n+fewIndexed {
		s.ids, s.names, s.indexed = maps.Collect(maps.All(s.ids)), maps.Collect(maps.All(s.names)), s.n
	}
}

// fewIndexed are not worth that.
const fewIndexed = 64

// forget drops a partition; an unknown one is no error.
func (s *session) forget(t *hot.FetchTopic, partition int32) {
	p := s.find(t, partition)
	if p == nil {
		return
	}
	if s.byID {
		delete(s.ids, idKey{t.ID, partition})
	} else {
		delete(s.names, nameKey{p.Topic, partition})
	}
	s.activate(p) // so that nobody can later
	s.unlink(p)
	s.n--
}

func (s *session) activate(p *Partition) bool {
	if !p.idle {
		return false
	}
	p.idle = false
	s.link(p)
	return true
}

func (s *session) link(p *Partition) {
	p.prev, p.next = s.last, nil
	if s.last == nil {
		s.first = p
	} else {
		s.last.next = p
	}
	s.last = p
}

func (s *session) unlink(p *Partition) {
	if p.prev == nil {
		s.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		s.last = p.prev
	} else {
		p.next.prev = p.prev
	}
	p.next, p.prev = nil, nil
}

// turn remembers that p goes to the end; not at once, for the engine walks the list.
func (s *session) turn(p *Partition) {
	if p.isTurned {
		return
	}
	p.isTurned, p.turned = true, nil
	if s.lastTurned == nil {
		s.turned = p
	} else {
		s.lastTurned.turned = p
	}
	s.lastTurned = p
}

// settle moves the partitions that had their turn to the end (I3).
func (s *session) settle() {
	for p := s.turned; p != nil; {
		next := p.turned
		p.turned, p.isTurned = nil, false
		s.unlink(p)
		s.link(p)
		p = next
	}
	s.turned, s.lastTurned = nil, nil
}

// reset empties a transient session for its next request; the memory stays.
func (s *session) reset() {
	clear(s.names)
	clear(s.ids)
	if s.first != nil { // in one step: answers of others wait for it
		s.last.next, s.spare = s.spare, s.first
	}
	*s = session{names: s.names, ids: s.ids, indexed: s.indexed, spare: s.spare, byID: s.byID, width: s.width}
}

// Ticket is one Fetch request under way. Hand it to End when the answer is made.
type Ticket struct {
	s     *session
	epoch int32
	full  bool // all partitions are answered
}

// ID is the session id for the answer; 0: there is no session.
func (t Ticket) ID() int32 { return t.s.id }

// Full says whether the request named all its partitions: all are answered.
func (t Ticket) Full() bool { return t.full }

// First is the partition to read first, or nil.
func (t Ticket) First() *Partition { return t.s.first }

// Len is the number of partitions, with the idle ones.
func (t Ticket) Len() int { return t.s.n }

// SetIdle takes a partition out of the order, until Activate or until a request names it. Unchanged must be positive.
func (t Ticket) SetIdle(p *Partition) {
	invariant.Check(t.Current() && p.unchanged > 0 && !p.idle)
	p.idle = true
	t.s.unlink(p)
}

// Activate puts a partition at the end of the order if it is idle, and says so. An ended Ticket of its session will do.
func (t Ticket) Activate(p *Partition) bool { return t.s.activate(p) }

// Attach keeps something of the engine's with a session.
func (t Ticket) Attach(v any) { t.s.attached = v }

// Attached is that, or nil.
func (t Ticket) Attached() any { return t.s.attached }

// Current says whether the request is still the latest of its session. If a later one
// came (from a client that gave up waiting and connected anew), the answer is
// INVALID_FETCH_SESSION_EPOCH without partitions, with the session's id, and neither
// Respond nor the partitions may be touched any more.
func (t Ticket) Current() bool { return t.s.id == 0 || t.s.epoch == t.epoch }

// Respond says whether p belongs in the answer, and keeps what the fetcher knows then.
// Call it once a partition, when the answer is sure to be sent.
//
//hot:noalloc
func (t Ticket) Respond(p *Partition, r *Result) bool {
	invariant.Check(t.Current())
	must := r.Must || r.Records > 0 || r.Code != protocol.None ||
		p.sentHigh != r.HighWatermark || p.sentStart != r.LogStart
	p.sentHigh, p.sentStart = r.HighWatermark, r.LogStart
	if r.Code != protocol.None {
		p.sentHigh = -1 // so that the end of the error is told, too
	}
	if t.full {
		return true
	}
	if must || !r.AtEnd {
		p.unchanged = 0
	} else if p.unchanged < math.MaxUint8 {
		p.unchanged++
	}
	if r.Records > 0 {
		t.s.turn(p)
	}
	return must
}
