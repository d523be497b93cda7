package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/protocol"
)

// ledger is a stage whose log has transactions, as what a load is told of it.
type ledger struct {
	*stage
	told []func(c *Coordinator)
	flow []func() // on its way to the log, in order
}

func newLedger(t *testing.T) *ledger {
	o := Defaults()
	o.OffsetsRetention = time.Hour
	return &ledger{stage: newStage(t, o)}
}

// commitIn commits an offset of t within a transaction of a producer.
func (l *ledger) commitIn(producer int64, partition int32, offset int64) {
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.Version, r.Group = 5, "g"
	p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = partition, offset
	r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p}}}
	l.tok++
	l.c.CommitInTxn(l.now, l.tok, coord.Txn{Open: true, Producer: producer}, r, &l.out)
	l.take()
}

// take has the log take what the coordinator wrote, in order; it becomes durable later.
func (l *ledger) take() {
	for _, a := range l.out.Appends {
		a.Records = copyOf(a.Records)
		l.flow = append(l.flow, func() {
			code := protocol.None
			if l.tok%7 == 0 && a.Records[0].Value != nil {
				code = protocol.NotEnoughReplicas
			}
			l.c.Appended(l.now, a.Ticket, code, &l.out)
			l.take()
			if code != protocol.None {
				return
			}
			l.told = append(l.told, func(c *Coordinator) {
				for _, r := range a.Records {
					e := coord.Entry{Record: r, Producer: coord.NoTransaction}
					if a.Txn.Open {
						e.Producer = a.Txn.Producer
					}
					c.Load(a.Partition, e)
				}
			})
		})
	}
	l.out = Effects{}
}

func (l *ledger) end(producer int64, commit bool) {
	mark := func(c *Coordinator) { c.Marker(homeOf("g"), coord.Marker{Producer: producer, Commit: commit}) }
	l.flow = append(l.flow, func() { mark(l.c); l.told = append(l.told, mark) })
}

func (l *ledger) durable(n int) {
	for range n {
		next := l.flow[0]
		l.flow = l.flow[1:]
		next()
	}
}

func (c *Coordinator) since(at int64) {
	for _, p := range c.order {
		for _, g := range p.list {
			g.since = at
		}
	}
}

// replayed is a coordinator that loads the log.
func (l *ledger) replayed() *Coordinator {
	c := New(l.o)
	for p := range offsetsParts {
		c.Loading(p, offsetsParts)
	}
	for _, tell := range l.told {
		tell(c)
	}
	for p := range offsetsParts {
		c.LoadDone(l.now, p, &Effects{})
	}
	return c
}

// What is pending, and what comes of it, is the same after a replay of the log, whatever order
// transactions, plain commits, deletions and lost batches come in.
func TestPendingOffsetsAreThoseOfTheLog(t *testing.T) {
	pending := 0
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		l := newLedger(t)
		for i := range int64(80) {
			producer, partition := r.Int64N(3), r.Int32N(2)
			switch n := r.IntN(20); {
			case n < 7:
				l.commitIn(producer, partition, i)
			case n < 10:
				l.commit("", args{"at": fmt.Sprintf("t-%d:%d", partition, i)})
			case n < 14:
				l.end(producer, r.IntN(3) > 0)
			case n < 15:
				l.look("delete", "", args{})
			case n < 16:
				l.look("forget", "", args{"at": fmt.Sprintf("t-%d", partition)})
			}
			l.take()
			l.durable(r.IntN(len(l.flow) + 1))
			l.check()
		}
		l.durable(len(l.flow))
		l.check()
		l.c.since(-1) // of groups that have only offsets the log does not say it
		got, want := held(l.replayed()), held(l.c)
		if got != want {
			t.Fatalf("seed %d: after a replay\n%s\nnot\n%s", seed, got, want)
		}
		if g := l.c.partitions[homeOf("g")].groups["g"]; g != nil {
			pending += len(g.offsets.pending)
		}
	}
	if pending < 50 {
		t.Error("nothing is pending: the test tests nothing")
	}
}

// A group stays while a transaction may commit offsets for it (KAFKA-19163), and they stay with it.
func TestPendingOffsetsKeepTheGroup(t *testing.T) {
	l := newLedger(t)
	l.commit("", args{"at": "t-0:1"})
	l.take()
	l.commitIn(1, 0, 2)
	l.commitIn(1, 1, 2)
	l.durable(len(l.flow))
	pass := func(d time.Duration) {
		l.to(l.now.Mono.Add(d))
		l.c.Expire(l.now, &l.out)
		l.take()
		l.durable(len(l.flow))
	}
	pass(3 * time.Hour)
	if got := l.offsets("g"); got != "t-0@1" {
		t.Fatal("an offset expired in a transaction:", got)
	}
	l.end(1, true)
	l.durable(1)
	if got := l.offsets("g"); got != "t-0@2 t-1@2" {
		t.Fatal("committed:", got)
	}
	pass(3 * time.Hour)
	if list, _ := l.c.List(nil, nil, nil); len(list) > 0 {
		t.Error("the group is there for ever")
	}
}

// copyOf is what a log keeps of records, whose memory the coordinator uses again.
func copyOf(records []Record) (kept []Record) {
	for _, r := range records {
		kept = append(kept, Record{Key: slices.Clone(r.Key), Value: slices.Clone(r.Value)})
	}
	return kept
}

// A group whose first record is refused stays for the offsets that a transaction has in it.
func TestRefusedGroupKeepsPendingOffsets(t *testing.T) {
	l := newLedger(t)
	l.run("hold")
	l.run("join a v=3")
	l.commitIn(7, 0, 5)
	l.c.Appended(l.now, l.onWay[0].Ticket, protocol.RequestTimedOut, &l.out)
	l.end(7, true)
	l.durable(len(l.flow))
	if got := l.offsets("g"); !strings.Contains(got, "t-0@5") {
		t.Error("committed:", got)
	}
}

// Pending offsets of one partition are compared with each other.
func TestPartitionNamedAgainAndAgainIsPendingOnce(t *testing.T) {
	s, r := newStage(t, Defaults()), kmsg.NewPtrTxnOffsetCommitRequest()
	r.Version, r.Group, r.Topics = 5, "g", []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t"}}
	for offset := range int64(100) {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Offset: offset})
	}
	s.c.CommitInTxn(s.now, 1, coord.Txn{Open: true, Producer: 7}, r, &s.out)
	if n := len(s.out.Appends[0].Records); n != 1 {
		t.Errorf("%d records", n)
	}
	s.c.Appended(s.now, s.out.Appends[0].Ticket, protocol.None, &s.out)
	for _, p := range s.out.Replies[0].Response.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions {
		if p.ErrorCode != 0 {
			t.Fatal(name(p.ErrorCode))
		}
	}
	if s.c.Marker(homeOf("g"), coord.Marker{Producer: 7, Commit: true}); s.offsets("g") != "t-0@99" {
		t.Error(s.offsets("g"))
	}
}
