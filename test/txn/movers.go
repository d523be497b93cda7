package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"millrace/test/checker"
	"millrace/test/traffic"
)

// timeout of transactions: who leaves one holds up readers for so long.
const timeout = 5 * time.Second

// before4 keeps a client to the transactions before Kafka 4, without a new epoch each.
func before4() kgo.Opt {
	v := kversion.Stable()
	v.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
	v.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)
	return kgo.MaxVersions(v)
}

// mover is a franz-go client that moves amounts, transaction by transaction.
type mover struct {
	*trial
	id     int
	rng    *rand.Rand
	places []checker.Place
	opts   []kgo.Opt
	leaves int // one of so many transactions is left open
}

// run goes on with a new client whenever one gives up, or leaves a transaction on purpose.
func (m *mover) run(ctx context.Context) {
	for life := 0; ctx.Err() == nil; life++ {
		id := fmt.Sprintf("mover-%d", m.id)
		if life%3 == 2 {
			id = fmt.Sprintf("mover-%d-%d", m.id, life) // nobody comes back for what the last one left
		}
		cl := traffic.Dial(m.addr, append(m.opts, kgo.TransactionalID(id), kgo.TransactionTimeout(timeout))...)
		for ctx.Err() == nil && m.move(cl) {
		}
		cl.Close()
	}
}

// move is one transaction. It says whether the client can go on.
func (m *mover) move(cl *kgo.Client) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if cl.BeginTransaction() != nil {
		return false
	}
	list := m.book.begin(m.id, 2+m.rng.IntN(5), m.rng.IntN)
	var failed atomic.Bool
	for _, p := range list {
		at := m.places[m.rng.IntN(len(m.places))]
		r := &kgo.Record{Topic: at.Topic, Partition: at.Partition, Value: p.encode()}
		cl.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Store(true)
			}
		})
	}
	if cl.Flush(ctx) != nil {
		return false
	}
	t := list[0].name
	switch {
	case m.rng.IntN(m.leaves) == 0:
		return false // it is left open
	case m.rng.IntN(7) == 0 || failed.Load():
		return cl.EndTransaction(ctx, kgo.TryAbort) == nil
	}
	m.book.end(t, unknown)
	if cl.EndTransaction(ctx, kgo.TryCommit) == nil {
		m.book.end(t, committed)
		return true
	}
	return cl.EndTransaction(ctx, kgo.TryAbort) == nil
}

// crowd is a group whose members answer what they read.
type crowd struct {
	group   string
	answers traffic.Topic
	opts    []kgo.Opt
}

// crowds are one of each protocol: the classic one, and that of KIP-848.
var crowds = []crowd{
	{"classic", traffic.Topic{Name: "answers", Partitions: 2},
		[]kgo.Opt{kgo.SessionTimeout(6 * time.Second), kgo.HeartbeatInterval(500 * time.Millisecond)}},
	{"consumer", traffic.Topic{Name: "more-answers", Partitions: 2},
		[]kgo.Opt{kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer())}},
}

// member reads what is committed, and answers each record in the transaction that has its offset.
func (t *trial) member(ctx context.Context, c crowd, id int, opts ...kgo.Opt) {
	opts = append(opts, c.opts...)
	for life := 0; ctx.Err() == nil; life++ {
		s, err := kgo.NewGroupTransactSession(append(opts, kgo.SeedBrokers(t.addr),
			kgo.TransactionalID(fmt.Sprintf("%s-%d", c.group, id)), kgo.TransactionTimeout(timeout),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumerGroup(c.group),
			kgo.ConsumeTopics(accounts.Name),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
			kgo.FetchMaxWait(100*time.Millisecond), kgo.RetryTimeout(30*time.Second))...)
		if err != nil {
			t.finding("a member: %v", err)
			return
		}
		for ctx.Err() == nil && c.answer(ctx, s) {
		}
		s.Close()
	}
}

func (c crowd) answer(ctx context.Context, s *kgo.GroupTransactSession) bool {
	fetches := s.PollRecords(ctx, 200)
	if ctx.Err() != nil || fetches.NumRecords() == 0 {
		return ctx.Err() == nil
	}
	if s.Begin() != nil {
		return false
	}
	limit, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var failed atomic.Bool
	fetches.EachRecord(func(r *kgo.Record) {
		at := address(checker.Place{Topic: r.Topic, Partition: r.Partition}, r.Offset)
		s.Produce(limit, &kgo.Record{Topic: c.answers.Name, Value: []byte(at)}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Store(true)
			}
		})
	})
	if s.Client().Flush(limit) != nil {
		return false
	}
	_, err := s.End(limit, kgo.TransactionEndTry(!failed.Load()))
	return err == nil
}
