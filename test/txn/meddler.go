package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/test/checker"
	"millrace/test/wire"
)

// meddler writes transactions over a bare connection, as a network does that repeats and delays: every request may
// come twice, and those of former transactions again while the next one is open.
type meddler struct {
	*trial
	id     int
	rng    *rand.Rand
	places []checker.Place
	newer  bool // the transactions of Kafka 4

	conn  *wire.Conn
	pid   int64
	epoch int16
	seq   map[checker.Place]int32
	late  []kmsg.Request
}

var errFenced = errors.New("txn: the broker refused")

func (m *meddler) run(ctx context.Context) {
	for ctx.Err() == nil {
		conn, err := wire.Dial(m.addr, 10*time.Second)
		if err != nil {
			time.Sleep(20 * time.Millisecond) // it is down
			continue
		}
		m.conn = conn
		for err = m.begin(); err == nil && ctx.Err() == nil; {
			err = m.move()
		}
		_ = conn.Close()
	}
}

func (m *meddler) name() *string { return new(fmt.Sprintf("meddler-%d", m.id)) }

// begin takes over the id. What is late from now on is of former epochs.
func (m *meddler) begin() error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionalID, req.TransactionTimeoutMillis = 4, m.name(), int32(timeout.Milliseconds())
	resp, err := m.ask(req)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.InitProducerIDResponse)
	m.pid, m.epoch, m.seq = r.ProducerID, r.ProducerEpoch, map[checker.Place]int32{}
	return nil
}

// passing are codes that end by themselves.
var passing = []protocol.Code{protocol.ConcurrentTransactions, protocol.CoordinatorLoadInProgress,
	protocol.CoordinatorNotAvailable, protocol.NotCoordinator, protocol.NotEnoughReplicas, protocol.NotLeaderOrFollower,
	protocol.UnknownTopicOrPartition}

// ask repeats a request until the broker has an opinion.
func (m *meddler) ask(req kmsg.Request) (kmsg.Response, error) {
	for {
		resp, err := m.conn.Ask(req)
		if err != nil {
			return nil, err
		}
		code := codeOf(resp)
		if code == protocol.None {
			return resp, nil
		}
		if !slices.Contains(passing, code) {
			return resp, fmt.Errorf("%w: %v", errFenced, code)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func codeOf(resp kmsg.Response) protocol.Code {
	switch r := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		return protocol.Code(r.ErrorCode)
	case *kmsg.EndTxnResponse:
		return protocol.Code(r.ErrorCode)
	case *kmsg.AddPartitionsToTxnResponse:
		return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.ProduceResponse:
		return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
	}
	return protocol.UnknownServerError
}

// move is one transaction, with what comes late and twice in it.
func (m *meddler) move() error {
	list := m.book.begin(m.id, 2+m.rng.IntN(4), m.rng.IntN)
	var sent []kmsg.Request
	for _, p := range list {
		at := m.places[m.rng.IntN(len(m.places))]
		if err := m.add(at); err != nil {
			return err
		}
		req := m.record(at, p)
		if _, err := m.ask(req); err != nil {
			return err
		}
		m.seq[at]++
		sent = append(sent, req)
		if m.rng.IntN(3) == 0 {
			if _, err := m.conn.Ask(req); err != nil { // again: it is known
				return err
			}
		}
		if err := m.lateOne(); err != nil {
			return err
		}
	}
	end := kmsg.NewPtrEndTxnRequest()
	end.Version, end.TransactionalID, end.ProducerID, end.ProducerEpoch = 4, *m.name(), m.pid, m.epoch
	if m.newer {
		end.Version = 5
	}
	if end.Commit = m.rng.IntN(4) > 0; end.Commit {
		m.book.end(list[0].name, unknown)
	}
	resp, err := m.ask(end)
	if err != nil {
		return err
	}
	if end.Commit {
		m.book.end(list[0].name, committed)
	}
	if m.newer {
		r := resp.(*kmsg.EndTxnResponse)
		m.pid, m.epoch, m.seq = r.ProducerID, r.ProducerEpoch, map[checker.Place]int32{}
		m.late = append(m.late, append(sent, end)...)
	} else if m.rng.IntN(10) == 0 { // before Kafka 4 only a new epoch keeps late ones away
		m.late = append(m.late, append(sent, end)...)
		return m.begin()
	}
	m.late = m.late[max(0, len(m.late)-30):]
	return nil
}

// add is for the transactions before Kafka 4.
func (m *meddler) add(at checker.Place) error {
	if m.newer {
		return nil
	}
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = 3, *m.name(), m.pid, m.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: at.Topic, Partitions: []int32{at.Partition}}}
	_, err := m.ask(req)
	return err
}

func (m *meddler) record(at checker.Place, p posting) *kmsg.ProduceRequest {
	var b batch.Builder
	b.Reset(batch.Options{Transactional: true, Idempotent: true, ProducerID: m.pid, ProducerEpoch: m.epoch,
		BaseSequence: m.seq[at]})
	b.Add(time.Now().UnixMilli(), nil, p.encode(), nil)
	v, err := b.Finish()
	if err != nil {
		panic(err) // there is no codec
	}
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.TransactionID, req.Acks, req.TimeoutMillis = 11, m.name(), -1, 10_000
	if m.newer {
		req.Version = 12
	}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: at.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{
		Partition: at.Partition, Records: slices.Clone(v.Bytes())}}}}
	return req
}

// lateOne sends a request of a former epoch again. What is answered does not matter: it must change nothing.
func (m *meddler) lateOne() error {
	if len(m.late) == 0 || m.rng.IntN(4) > 0 {
		return nil
	}
	_, err := m.conn.Ask(m.late[m.rng.IntN(len(m.late))])
	return err
}
