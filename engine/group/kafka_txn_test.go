package group

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
)

// ender is a producer with transactions.
type ender struct {
	id       string
	producer int64
	epoch    int16
}

func (s *script) ender(name string) *ender {
	e := &ender{id: s.group + name}
	r := kmsg.NewPtrInitProducerIDRequest()
	r.TransactionalID, r.TransactionTimeoutMillis = &e.id, 60_000
	x := s.ask(r).(*kmsg.InitProducerIDResponse)
	for ; x.ErrorCode != 0; x = s.ask(r).(*kmsg.InitProducerIDResponse) {
		s.sleep(100 * time.Millisecond) // its topic is being made
	}
	e.producer, e.epoch = x.ProducerID, x.ProducerEpoch
	return e
}

// commitIn commits an offset of t within a transaction, as a player or, "-", as nobody.
func (s *script) commitIn(e *ender, as string, generation, partition int32, offset int64) {
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.TransactionalID, r.Group, r.ProducerID, r.ProducerEpoch = e.id, s.group, e.producer, e.epoch
	r.Generation = generation
	if as != "-" {
		r.MemberID, r.InstanceID = s.who(as).id, s.who(as).instance
	}
	p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = partition, offset
	r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p}}}
	x := s.ask(r).(*kmsg.TxnOffsetCommitResponse)
	s.say("%s %d t-%d@%d in a transaction: %s", as, generation, partition, offset, code(x.Topics[0].Partitions[0].ErrorCode))
}

func (s *script) end(e *ender, commit bool) {
	r := kmsg.NewPtrEndTxnRequest()
	r.TransactionalID, r.ProducerID, r.ProducerEpoch, r.Commit = e.id, e.producer, e.epoch, commit
	x := s.ask(r).(*kmsg.EndTxnResponse)
	e.producer, e.epoch = x.ProducerID, x.ProducerEpoch
	s.say("end commit=%v: %s", commit, code(x.ErrorCode))
	s.sleep(500 * time.Millisecond) // until the markers are there
}

// put commits an offset outside of transactions, as nobody.
func (s *script) put(partition int32, offset int64) {
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Group = s.group
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = partition, offset
	r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: s.t, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	x := s.ask(r).(*kmsg.OffsetCommitResponse)
	s.say("t-%d@%d: %s", partition, offset, code(x.Topics[0].Partitions[0].ErrorCode))
}

// see fetches offsets: of two partitions and of all, stable ones and any.
func (s *script) see() {
	for _, stable := range []bool{true, false} {
		for _, all := range []bool{false, true} {
			g := kmsg.NewOffsetFetchRequestGroup()
			g.Group = s.group
			if !all {
				g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", TopicID: s.t, Partitions: []int32{0, 1}}}
			}
			r := kmsg.NewPtrOffsetFetchRequest()
			r.Groups, r.RequireStable = append(r.Groups, g), stable
			x := s.ask(r).(*kmsg.OffsetFetchResponse).Groups[0]
			line := fmt.Sprintf("stable=%v all=%v: %s", stable, all, code(x.ErrorCode))
			for _, t := range x.Topics {
				for _, p := range t.Partitions {
					line += fmt.Sprintf(" %d@%d/%s", p.Partition, p.Offset, code(p.ErrorCode))
				}
			}
			s.say("%s", line)
		}
	}
}

// pendings is of a group that nobody is in.
func pendings(s *script) {
	a, b := s.ender("a"), s.ender("b")
	s.commitIn(a, "-", 3, 0, 1)
	s.commitIn(a, "-", -1, 0, 10)
	s.see()
	s.end(a, true)
	s.see()
	s.commitIn(a, "-", -1, 0, 20)
	s.commitIn(a, "-", -1, 1, 21)
	s.see()
	s.end(a, false)
	s.see()
	s.commitIn(a, "-", -1, 0, 30) // what comes later holds
	s.put(0, 5)
	s.see()
	s.end(a, true)
	s.see()
	s.commitIn(a, "-", -1, 1, 40) // the order of the records counts
	s.commitIn(b, "-", -1, 1, 41)
	s.end(b, true)
	s.see()
	s.end(a, true)
	s.see()
	s.commitIn(a, "-", -1, 0, 50) // the last of a transaction
	s.commitIn(b, "-", -1, 0, 51)
	s.commitIn(a, "-", -1, 0, 52)
	s.end(b, true)
	s.end(a, true)
	s.see()
	s.commitIn(a, "-", -1, 0, 60)
	s.commitIn(a, "-", -1, 2, 61)
	s.admin() // deletes t-0, then the group
	s.see()
	s.put(1, 70)
	s.end(a, true)
	s.see()
}

// fencing is of transactions that commit for members.
func fencing(s *script) {
	a := s.ender("a")
	s.classic("m", nil)
	s.join("m")
	s.join("m")
	s.commitIn(a, "m", s.who("m").epoch, 0, 1) // before it has an assignment
	s.sync("m", 4)
	s.commitIn(a, "m", s.who("m").epoch, 0, 2)
	s.commitIn(a, "m", s.who("m").epoch+1, 0, 3)
	s.commitIn(a, "m", -1, 0, 4)
	s.commitIn(a, "-", s.who("m").epoch, 0, 5)
	s.commitIn(a, "-", -1, 0, 6)
	s.commitIn(a, "nobody", s.who("m").epoch, 0, 7)
	s.who("nobody").instance = new("i")
	s.commitIn(a, "nobody", s.who("m").epoch, 0, 8)
	s.end(a, true)
	s.see()
	s.leave("m")
	s.commitIn(a, "m", -1, 0, 9)
	s.commitIn(a, "m", s.who("m").epoch, 0, 10)
	s.end(a, false)
	s.group += "-consumers"
	s.hb("x")
	s.hb("y")
	s.pause()
	s.hb("y")
	old := s.who("x").epoch
	s.commitIn(a, "x", old, 0, 20)
	s.hb("x")
	s.hb("x")
	s.hb("y")
	s.commitIn(a, "x", old, s.who("x").has[s.t][0], 21)
	s.commitIn(a, "x", old, s.who("y").has[s.t][0], 22)
	s.commitIn(a, "x", old+5, 0, 23)
	s.commitIn(a, "x", -1, 0, 24)
	s.commitIn(a, "-", -1, 0, 25)
	s.commitIn(a, "z", 1, 0, 26)
	s.end(a, true)
}

// asTxn answers what coordinators of transactions do, for a coordinator of groups alone.
func (l *local) asTxn(tok Token, req kmsg.Request) {
	switch r := req.(type) {
	case *kmsg.InitProducerIDRequest:
		l.answers[tok] = &kmsg.InitProducerIDResponse{ProducerID: int64(len(*r.TransactionalID)) + int64((*r.TransactionalID)[len(*r.TransactionalID)-1])}
	case *kmsg.EndTxnRequest:
		for p := range offsetsParts {
			l.c.Marker(p, coord.Marker{Producer: r.ProducerID, Epoch: r.ProducerEpoch, Commit: r.Commit})
		}
		l.answers[tok] = &kmsg.EndTxnResponse{ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch + 1}
	case *kmsg.TxnOffsetCommitRequest:
		r.Version = 5
		l.c.CommitInTxn(l.now, tok, coord.Txn{Open: true, Producer: r.ProducerID, Epoch: r.ProducerEpoch}, r, &l.out)
	}
}
