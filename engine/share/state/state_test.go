package state

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/share"
	"millrace/internal/clock"
	"millrace/internal/logbuf"
	"millrace/protocol"
)

var one = protocol.TopicID{7: 1, 15: 2}

// samples are the records of testdata, which Apache Kafka's own classes wrote.
var samples = map[string]*value{
	"snapshot": {snapshot: 1, epoch: 2, leader: 3, start: 4, complete: 5, created: 1000, written: 2000, batches: []share.Batch{
		{Range: share.Range{First: 4, Last: 9}, State: share.Acknowledged, Count: 1},
		{Range: share.Range{First: 10, Last: 11}, State: share.Available, Count: 3},
	}},
	"snapshot-new": {epoch: 2, start: -1, complete: -1, created: 1000, written: 1000, batches: []share.Batch{}},
	"update": {snapshot: 1, leader: 3, start: 4, complete: 5, batches: []share.Batch{
		{Range: share.Range{First: 4, Last: 9}, State: share.Archived, Count: 1},
	}},
}

func TestBytesAreKafkas(t *testing.T) {
	b, err := os.ReadFile("testdata/kafka-4.3.1.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.SplitSeq(strings.TrimSpace(string(b)), "\n") {
		f := strings.Fields(line)
		v, kind := samples[f[0]], int16(snapshotKind)
		if f[0] == "update" {
			kind = updateKind
		}
		r := Key{"g", one, 3}.record(kind, v)
		if got := hex.EncodeToString(r.Key); got != f[1] {
			t.Errorf("%s: key %s, not %s", f[0], got, f[1])
		}
		if got := hex.EncodeToString(r.Value); got != f[2] {
			t.Errorf("%s: value\n%s, not\n%s", f[0], got, f[2])
		}
		if k, as, known, ok := readKey(r.Key); !ok || !known || as != kind || k != (Key{"g", one, 3}) {
			t.Errorf("%s: key %+v", f[0], k)
		}
		if got, ok := readValue(kind, r.Value); !ok || !reflect.DeepEqual(got, v) {
			t.Errorf("%s: value\n%+v, not\n%+v", f[0], got, v)
		}
		for i := range r.Value { // what is cut off is noticed
			if _, ok := readValue(kind, r.Value[:i]); ok {
				t.Errorf("%s: %d of %d bytes are enough", f[0], i, len(r.Value))
			}
		}
	}
}

func FuzzRecords(f *testing.F) {
	for name, v := range samples {
		kind := int16(snapshotKind)
		if name == "update" {
			kind = updateKind
		}
		f.Add(kind, Key{"g", one, 3}.record(kind, v).Value)
	}
	f.Fuzz(func(t *testing.T, kind int16, b []byte) {
		readKey(b)
		kind &= 1
		v, ok := readValue(kind, b)
		if !ok {
			return
		}
		again, ok := readValue(kind, Key{}.record(kind, v).Value)
		if !ok || !reflect.DeepEqual(again, v) {
			t.Fatalf("%+v became %+v", v, again)
		}
	})
}

// topics has one topic of 8 partitions.
type topics struct{ gone bool }

func (t *topics) ByName(string) (protocol.TopicID, int32, bool) { return one, 8, !t.gone }
func (t *topics) ByID(id protocol.TopicID) (string, int32, bool) {
	return "t", 8, id == one && !t.gone
}

// stage has a coordinator, and the log of its one partition.
type stage struct {
	*testing.T
	c       *Coordinator
	topics  topics
	out     coord.Effects
	tok     coord.Token
	answers map[coord.Token]kmsg.Response
	flying  []coord.Append
	log     []coord.Record
	cut     int // of log
}

func newStage(t *testing.T) *stage {
	s := &stage{T: t, answers: map[coord.Token]kmsg.Response{}}
	s.restart()
	return s
}

func (s *stage) restart() {
	s.c = New(Options{Topics: &s.topics, Updates: 5, Memory: 1 << 20, Log: new(logbuf.Buffer)})
	s.flying, s.out = nil, coord.Effects{}
	s.c.Loading(0, 1)
	for i, r := range s.log[s.cut:] {
		s.c.Load(0, coord.Entry{Record: r, Offset: int64(s.cut + i), Producer: coord.NoTransaction})
	}
	s.c.LoadDone(clock.Now{}, 0, &s.out)
	if s.c.bad > 0 {
		s.Fatal("records cannot be read")
	}
}

// take moves replies and batches to where they go.
func (s *stage) take() {
	for _, r := range s.out.Replies {
		if s.answers[r.Token] != nil {
			s.Fatal("two answers")
		}
		s.answers[r.Token] = r.Response
	}
	s.flying = append(s.flying, s.out.Appends...)
	s.out = coord.Effects{}
}

// written ends the oldest batch.
func (s *stage) written(code protocol.Code) {
	a := s.flying[0]
	s.flying = s.flying[1:]
	if code == protocol.None {
		s.log = append(s.log, a.Records...)
	}
	s.c.Appended(clock.Now{}, a.Ticket, code, &s.out)
	s.take()
}

func (s *stage) write(k Key, epoch, leader int32, start int64, batches ...share.Batch) coord.Token {
	w := kmsg.NewWriteShareGroupStateRequestTopicPartition()
	w.Partition, w.StateEpoch, w.LeaderEpoch, w.StartOffset, w.DeliveryCompleteCount = k.Partition, epoch, leader, start, 7
	for _, b := range batches {
		w.StateBatches = append(w.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: b.First, LastOffset: b.Last, DeliveryState: int8(b.State), DeliveryCount: b.Count,
		})
	}
	s.tok++
	s.c.Write(clock.Now{}, s.tok, k, &w, &s.out)
	s.take()
	return s.tok
}

func (s *stage) code(tok coord.Token) protocol.Code {
	switch r := s.answers[tok].(type) {
	case *kmsg.WriteShareGroupStateResponse:
		return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.InitializeShareGroupStateResponse:
		return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.ReadShareGroupStateResponse:
		return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.DeleteShareGroupStateResponse:
		return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
	}
	return -1
}

func (s *stage) settle() {
	for len(s.flying) > 0 {
		s.written(protocol.None)
	}
}

func (s *stage) want(what string, tok coord.Token, code protocol.Code) {
	s.Helper()
	if s.settle(); s.code(tok) != code {
		s.Errorf("%s: %v, not %v", what, s.code(tok), code)
	}
}

func TestWhoIsFenced(t *testing.T) {
	s := newStage(t)
	k := Key{"g", one, 3}
	begin := func(epoch int32) coord.Token {
		s.tok++
		s.c.Initialize(clock.Now{}, s.tok, k, epoch, -1, &s.out)
		s.take()
		return s.tok
	}
	read := func(leader int32) coord.Token {
		s.tok++
		s.c.Read(clock.Now{}, s.tok, k, leader, &s.out)
		s.take()
		return s.tok
	}
	s.want("read of nothing", read(1), protocol.InvalidRequest)
	s.want("write to nothing", s.write(k, 1, 1, 0), protocol.InvalidRequest)
	s.want("initialize", begin(2), protocol.None)
	s.want("a leader reads", read(5), protocol.None)
	s.want("the one before", read(4), protocol.FencedLeaderEpoch)
	s.want("and writes", s.write(k, 2, 4, 0), protocol.FencedLeaderEpoch)
	s.want("the leader writes", s.write(k, 2, 5, 0), protocol.None)
	s.want("others only look", read(-1), protocol.None)
	s.want("an old beginning", begin(1), protocol.FencedStateEpoch)
	s.want("a new one", begin(3), protocol.None)
	s.want("the leader does not know", s.write(k, 2, 5, 0), protocol.FencedStateEpoch)
	s.restart()
	s.want("still", read(4), protocol.FencedLeaderEpoch)
	s.topics.gone = true
	s.want("the topic is gone", read(5), protocol.UnknownTopicOrPartition)
	s.c.TopicsDeleted(clock.Now{}, []protocol.TopicID{one}, &s.out)
	s.take()
	if s.settle(); s.c.Stats().States != 0 {
		t.Error("its states are there")
	}
	if s.restart(); s.c.Stats().States != 0 {
		t.Error("they come back")
	}
}

// TestLogGivesTheState writes at random, some of it in vain, cuts the log, and restarts: what is durable is
// what a model has that knows each record.
func TestLogGivesTheState(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := newStage(t)
		k := Key{"g", one, 3}
		s.c.Initialize(clock.Now{}, 0, k, 1, 0, &s.out)
		s.take()
		s.settle()
		type change struct {
			tok     coord.Token
			batches []share.Batch
			start   int64
		}
		var asked []change
		model, start := map[int64]string{}, int64(0)
		for range 150 {
			switch r.IntN(8) {
			case 0, 1, 2, 3:
				c := change{start: start}
				for at := start; len(c.batches) < 1+r.IntN(3); at = c.batches[len(c.batches)-1].Last + 1 {
					first := at + int64(r.IntN(5))
					c.batches = append(c.batches, share.Batch{Range: share.Range{First: first, Last: first + int64(r.IntN(5))},
						State: share.State(2 * r.IntN(3)), Count: int16(1 + r.IntN(4))})
				}
				if r.IntN(6) == 0 {
					start += int64(r.IntN(6))
				}
				c.tok = s.write(k, 1, 0, c.start, c.batches...)
				asked = append(asked, c)
			case 4, 5, 6:
				if len(s.flying) > 0 {
					s.written([]protocol.Code{protocol.None, protocol.None, protocol.None, protocol.RequestTimedOut}[r.IntN(4)])
				}
			case 7:
				at := len(s.log)
				s.c.Rewrite(clock.Now{}, 0, &s.out, func(code protocol.Code) {
					if code == protocol.None {
						s.cut = max(s.cut, at)
					}
				})
				s.take()
			}
			for len(asked) > 0 && s.answers[asked[0].tok] != nil {
				c := asked[0]
				asked = asked[1:]
				if s.code(c.tok) != protocol.None {
					continue
				}
				for _, b := range c.batches {
					for o := b.First; o <= b.Last; o++ {
						model[o] = fmt.Sprint(b.State, b.Count)
					}
				}
				for o := range model {
					if o < c.start {
						delete(model, o)
					}
				}
			}
			compare(t, seed, s.c.partitions[0].entries[k], model)
		}
		s.settle()
		held := s.c.partitions[0].entries[k].value
		s.restart()
		if got := s.c.partitions[0].entries[k].value; !slices.Equal(got.batches, held.batches) || got.start != held.start ||
			got.complete != held.complete || got.epoch != held.epoch || got.leader != held.leader {
			t.Fatalf("seed %d: loaded\n%+v, not\n%+v", seed, got, held)
		}
	}
}

func compare(t *testing.T, seed uint64, e *entry, model map[int64]string) {
	n := 0
	for _, b := range e.batches {
		for o := b.First; o <= b.Last; o++ {
			if n++; model[o] != fmt.Sprint(b.State, b.Count) {
				t.Fatalf("seed %d: %d is %v, not %s, in %v", seed, o, b, model[o], e.batches)
			}
		}
	}
	if n != len(model) {
		t.Fatalf("seed %d: %d records, not %d", seed, n, len(model))
	}
}

// The states of a topic that was deleted while they were not loaded end with the load.
func TestTopicIsGoneAtLoad(t *testing.T) {
	s := newStage(t)
	s.c.Initialize(clock.Now{}, 1, Key{"g", one, 3}, 1, -1, &s.out)
	s.take()
	s.settle()
	s.topics.gone = true
	s.restart()
	s.take()
	if s.settle(); len(s.log) != 2 || s.c.Stats().States != 0 {
		t.Errorf("%d records, %d states", len(s.log), s.c.Stats().States)
	}
}

// Records that are accepted and released in turn make a batch each, and no start moves past them.
func TestScatteredStatesHaveABound(t *testing.T) {
	s := newStage(t)
	k, code, n := Key{"g", one, 3}, protocol.None, int64(0)
	s.c.o.Memory = 10_000
	s.c.Initialize(clock.Now{}, 0, k, 1, 0, &s.out)
	s.take()
	for ; code == protocol.None && n < 10_000; n += 2 {
		tok := s.write(k, 1, 0, 0, share.Batch{Range: share.Range{First: n, Last: n}, State: share.Acknowledged, Count: 1})
		s.settle()
		code = s.code(tok)
	}
	if code != protocol.CoordinatorNotAvailable || s.c.bytes < 2*s.c.o.Memory {
		t.Fatalf("%v with %d bytes", code, s.c.bytes)
	}
	s.want("the start moves", s.write(k, 1, 0, n), protocol.None)
}
