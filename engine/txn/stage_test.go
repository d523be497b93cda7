package txn

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/protocol"
)

const stateParts = 3 // of __transaction_state

var _ coord.Machine = (*Coordinator)(nil)

type topicRow struct {
	id         protocol.TopicID
	partitions int32
}

type topicTable map[string]topicRow

func (m topicTable) ByName(name string) (protocol.TopicID, int32, bool) {
	r, ok := m[name]
	return r.id, r.partitions, ok
}

func (m topicTable) ByID(id protocol.TopicID) (string, int32, bool) {
	for name, r := range m {
		if r.id == id {
			return name, r.partitions, true
		}
	}
	return "", 0, false
}

// stage is a coordinator with a disk, partitions that take markers, and a clock.
type stage struct {
	t       *testing.T
	o       Options
	c       *Coordinator
	now     clock.Now
	out     Effects
	tok     Token
	answers map[Token]kmsg.Response
	log     [stateParts][]Record
	onWay   []Append
	markers []Marker // that the coordinator wants written
	written []Marker
	hold    bool // appends stay on their way
	mute    bool // markers are not reported
	noIDs   bool
	nextID  int64
	topics  topicTable
	epoch   int32 // of the coordinator

	stored func()       // sees the log grow, if anybody wants to
	ended  func(Marker) // sees a marker that is written
}

func newStage(t *testing.T, o Options) *stage {
	s := &stage{t: t, nextID: 1000, answers: map[Token]kmsg.Response{}, now: clock.Now{Mono: 1e9, Wall: 1.7e12}}
	s.topics = topicTable{
		"t": {protocol.TopicID{1}, 4}, "u": {protocol.TopicID{2}, 4}, OffsetsTopic: {protocol.TopicID{9}, 5},
	}
	o.Topics, o.Epoch = s.topics, func(int32) int32 { return s.epoch }
	s.o = o
	s.start()
	return s
}

// start loads a new coordinator from the log.
func (s *stage) start() {
	s.epoch++
	s.c = New(s.o)
	s.out, s.onWay, s.markers = Effects{}, nil, nil
	s.load(s.c, &s.out)
	s.settle()
}

func (s *stage) load(c *Coordinator, out *Effects) {
	for p := range int32(stateParts) {
		c.Loading(p, stateParts)
		for i, r := range s.log[p] {
			c.Load(p, coord.Entry{Record: r, Offset: int64(i), Producer: coord.NoTransaction})
		}
		c.LoadDone(s.now, p, out)
	}
}

// settle carries out what the coordinator wants, but for what is held.
func (s *stage) settle() {
	for {
		out := s.out
		s.out = Effects{}
		for _, r := range out.Replies {
			if s.answers[r.Token] != nil || r.Token == 0 || r.Token > s.tok {
				s.t.Fatalf("token %d is answered again", r.Token)
			}
			s.answers[r.Token] = r.Response
		}
		s.onWay = append(s.onWay, out.Appends...)
		s.markers = append(s.markers, s.c.TakeMarkers()...)
		if s.c.WantsIDs() {
			if s.noIDs {
				s.c.Feed(0, 0)
			} else {
				s.c.Feed(s.nextID, 1000)
				s.nextID += 1000
			}
		}
		switch {
		case len(s.onWay) > 0 && !s.hold:
			s.decide(protocol.None)
		case len(s.markers) > 0 && !s.mute:
			s.mark(protocol.None)
		default:
			return
		}
	}
}

// decide says what becomes of the oldest batch.
func (s *stage) decide(code protocol.Code) {
	a := s.onWay[0]
	s.onWay = s.onWay[1:]
	if code == protocol.None {
		s.log[a.Partition] = append(s.log[a.Partition], a.Records...)
		if s.stored != nil {
			s.stored()
		}
	}
	s.c.Appended(s.now, a.Ticket, code, &s.out)
}

// mark reports the oldest marker.
func (s *stage) mark(code protocol.Code) {
	m := s.markers[0]
	s.markers = s.markers[1:]
	if code == protocol.None {
		s.written = append(s.written, m)
		if s.ended != nil {
			s.ended(m)
		}
	}
	s.c.Marked(s.now, m.Number, code, &s.out)
}

// free lets everything come to its end.
func (s *stage) free() {
	s.hold, s.mute = false, false
	s.settle()
}

func (s *stage) tick(d time.Duration) {
	end := s.now.Mono.Add(d)
	for s.c.Next() <= end {
		s.to(max(s.c.Next(), s.now.Mono))
		s.c.Expire(s.now, &s.out)
		s.settle()
	}
	s.to(end)
}

func (s *stage) to(at clock.Instant) {
	s.now.Wall += int64(at/1e6) - int64(s.now.Mono/1e6)
	s.now.Mono = at
}

// ask sends a request and gives the answer, nil if there is none yet.
func (s *stage) ask(send func(tok Token)) kmsg.Response {
	s.tok++
	tok := s.tok
	send(tok)
	s.settle()
	return s.answers[tok]
}

func codeOf(resp kmsg.Response) string {
	var code int16
	switch r := resp.(type) {
	case nil:
		return "-"
	case *kmsg.InitProducerIDResponse:
		code = r.ErrorCode
	case *kmsg.EndTxnResponse:
		code = r.ErrorCode
	case *kmsg.AddOffsetsToTxnResponse:
		code = r.ErrorCode
	case *kmsg.AddPartitionsToTxnResponse:
		if r.Version >= AddBatched {
			code = r.Transactions[0].Topics[0].Partitions[0].ErrorCode
		} else {
			code = r.Topics[0].Partitions[0].ErrorCode
		}
	case *Enlisted:
		return r.Codes[0].String()
	default:
		panic(fmt.Sprintf("%T", r))
	}
	return protocol.Code(code).String()
}

const second = 1000 // ms

func (s *stage) initAs(version int16, id string, as owner, timeout int32) *kmsg.InitProducerIDResponse {
	r, _ := s.ask(func(tok Token) { s.sendInit(tok, version, id, as, timeout) }).(*kmsg.InitProducerIDResponse)
	return r
}

func (s *stage) sendInit(tok Token, version int16, id string, as owner, timeout int32) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionalID, req.TransactionTimeoutMillis = version, &id, timeout
	req.ProducerID, req.ProducerEpoch = as.producer, as.epoch
	s.c.InitProducerID(s.now, tok, req, &s.out)
}

var nobody = owner{-1, -1}

// init gives a client its producer id, as new clients do.
func (s *stage) init(id string) owner {
	for range 10 {
		r := s.initAs(5, id, nobody, 60*second)
		if r.ErrorCode == 0 {
			return owner{r.ProducerID, r.ProducerEpoch}
		}
		if protocol.Code(r.ErrorCode) != protocol.ConcurrentTransactions {
			s.t.Fatal(codeOf(r))
		}
	}
	s.t.Fatal("never initialized")
	return owner{}
}

// add is AddPartitionsToTxn 3 of a client of TV1.
func (s *stage) add(id string, as owner, topic string, parts ...int32) string {
	return codeOf(s.ask(func(tok Token) { s.sendAdd(tok, 3, id, as, topic, parts...) }))
}

func (s *stage) sendAdd(tok Token, version int16, id string, as owner, topic string, parts ...int32) {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = version, id, as.producer, as.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: parts}}
	s.c.AddPartitions(s.now, tok, req, &s.out)
}

// enlist is what Produce asks for: of TV2, or verify for one of TV1.
func (s *stage) enlist(id string, as owner, verify bool, topic string, parts ...int32) string {
	return codeOf(s.ask(func(tok Token) { s.sendEnlist(tok, id, as, verify, topic, parts...) }))
}

func (s *stage) sendEnlist(tok Token, id string, as owner, verify bool, topic string, parts ...int32) {
	req := Enlist{TransactionalID: id, Producer: as.producer, Epoch: as.epoch, Verify: verify}
	for _, n := range parts {
		req.Partitions = append(req.Partitions, Partition{topic, s.topics[topic].id, n})
	}
	s.c.Enlist(s.now, tok, &req, &s.out)
}

func (s *stage) end(version int16, id string, as owner, commit bool) *kmsg.EndTxnResponse {
	r, _ := s.ask(func(tok Token) { s.sendEnd(tok, version, id, as, commit) }).(*kmsg.EndTxnResponse)
	return r
}

func (s *stage) sendEnd(tok Token, version int16, id string, as owner, commit bool) {
	req := kmsg.NewPtrEndTxnRequest()
	req.Version, req.TransactionalID, req.Commit = version, id, commit
	req.ProducerID, req.ProducerEpoch = as.producer, as.epoch
	s.c.End(s.now, tok, req, &s.out)
}

// state is that of an id, and fails the test if it has none.
func (s *stage) state(id string) *transaction {
	t := s.c.partitions[coord.PartitionOf(id, stateParts)].ids[id]
	if t == nil {
		s.t.Fatalf("there is no %s", id)
	}
	return t
}

// set gives an id the state that an edited record says it has, by a restart.
func (s *stage) set(id string, edit func(*state)) {
	now := s.state(id).state
	edit(&now)
	p := coord.PartitionOf(id, stateParts)
	s.log[p] = append(s.log[p], Record{Key: key(id), Value: now.value(epochBump)})
	s.start()
}

// compacted keeps the last record of each key among the first n.
func compacted(log []Record, n int) []Record {
	var kept []Record
	for i, r := range log {
		later := i < n && slices.ContainsFunc(log[i+1:n], func(o Record) bool { return bytes.Equal(o.Key, r.Key) })
		if !later {
			kept = append(kept, r)
		}
	}
	return kept
}

// describe is a state in words, without what is not in records.
func describe(t *transaction) string {
	line := fmt.Sprintf("%s %v v%d %d/%d last %d prev %d next %d timeout %d start %d updated %d", t.id, t.status,
		t.version, t.producer, t.epoch, t.last, t.previous, t.next, t.timeout, t.start, t.updated)
	for _, in := range t.topics {
		line += fmt.Sprintf(" %s%v", in.name, in.parts)
	}
	return line
}

// check asserts the invariants over everything that the coordinator holds.
func (s *stage) check() {
	held, markers := 0, 0
	for _, w := range s.c.writes {
		held += w.size
	}
	for i := range s.c.waiting.Len() {
		if w := *s.c.waiting.At(i); !w.served {
			held += w.size
		}
	}
	var live, loaded []string
	owed := 0
	for _, p := range s.c.order {
		if len(p.ids) != len(p.list) {
			s.t.Fatal("ids are lost")
		}
		for i, t := range p.list {
			held, owed = held+t.bytes, owed+t.owed
			if !t.writing && t.owed != t.partitions() {
				s.t.Fatalf("%s is to take %d markers", t.id, t.owed)
			}
			markers += len(t.markers)
			if t.index != i || p.ids[t.id] != t || t.home != p {
				s.t.Fatal("an id is not where it belongs")
			}
			if t.bytes != transactionCost+2*len(t.id)+t.size() {
				s.t.Fatalf("%s is charged %d bytes", t.id, t.bytes)
			}
			if !t.writing && t.alarm.slot == 0 && (t.status == Ongoing && t.timeout != endless ||
				t.status.decided() && len(t.markers) == 0) {
				s.t.Fatalf("%s waits for ever: %s", t.id, describe(t))
			}
			if t.known {
				live = append(live, describe(t))
			}
		}
	}
	if held != s.c.bytes || markers != len(s.c.markers) || owed != s.c.owed {
		s.t.Fatalf("%d bytes are charged, %d there; %d markers, %d there", s.c.bytes, held, len(s.c.markers), markers)
	}
	c := New(s.o) // what is loaded from the log is what is there
	for p := range int32(stateParts) {
		c.Loading(p, stateParts)
		for i, r := range s.log[p] {
			c.Load(p, coord.Entry{Record: r, Offset: int64(i), Producer: coord.NoTransaction})
		}
		for _, t := range c.partitions[p].list {
			loaded = append(loaded, describe(t))
		}
	}
	if c.bad != 0 {
		s.t.Fatalf("%d records cannot be read", c.bad)
	}
	slices.Sort(live)
	slices.Sort(loaded)
	if !slices.Equal(live, loaded) {
		s.t.Fatalf("live\n%q\nfrom the log\n%q", live, loaded)
	}
}
