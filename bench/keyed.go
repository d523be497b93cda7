package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/procctl"
	"millrace/bench/record"
	"millrace/protocol/batch"
	"millrace/test/wire"
)

const (
	keyedTopic = "keyed"
	keyedFor   = 15 * time.Second
	// neighbourPause is between an answer to the neighbour and its next request.
	neighbourPause = 5 * time.Millisecond
)

// keyed is a load of idempotent producers at full speed whose records have keys: each request has one record for each
// partition. loadgen's raw client has one partition in a request, and whole clients would take both processors. The
// latencies are those of a neighbour that writes to one partition, from when it sends.
type keyed struct {
	name                string
	producers, inFlight int
	partitions          int32
	value               int // bytes
}

func (b *brokers) keyedLoad(l keyed) *record.Load {
	title := fmt.Sprintf("%d producers × %d requests of %d partitions × %d B, and a neighbour", l.producers, l.inFlight,
		l.partitions, l.value)
	return alone(0, fmt.Sprintf("%s-%d", l.name, l.producers), title, "", both, b.onNewNode(l.measure),
		goal(record.Messages), goal(record.CPUPerMillion), goal(record.P50), goal(record.P99), goal(record.Resident))
}

func (l keyed) measure(ctx context.Context, n *procctl.Node, warm time.Duration) (figures, error) {
	if err := n.CreateTopic(ctx, keyedTopic, int(l.partitions)); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancelCause(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop(nil)
	fleet := make([]*keyedProducer, l.producers)
	for i := range fleet {
		var err error
		if fleet[i], err = newKeyedProducer(ctx, n.Addr, l.partitions, l.value); err != nil {
			return nil, err
		}
	}
	neighbour, err := newKeyedProducer(ctx, n.Addr, 1, 100)
	if err != nil {
		return nil, err
	}
	var stored atomic.Int64
	for _, p := range fleet {
		all.Go(func() { stop(p.flood(l.inFlight, &stored)) })
	}
	if _, err := neighbour.probe(warm); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	var micros []float64
	stored.Store(0)
	cost, err := during(ctx, n, func() (err error) {
		micros, err = neighbour.probe(keyedFor)
		return err
	})
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return nil, err
	}
	slices.Sort(micros)
	return figures{
		record.Messages: float64(stored.Load()) / cost.Seconds, record.CPUPerMillion: cost.PerMillion(stored.Load()),
		record.P50: micros[len(micros)/2], record.P99: micros[len(micros)*99/100], record.Resident: float64(cost.RSS),
	}, nil
}

// keyedProducer writes to all of its partitions each time, so one batch serves for them all.
type keyedProducer struct {
	conn  *wire.Conn
	req   *kmsg.ProduceRequest
	next  batch.Options
	value []byte
	frame []byte
}

// newKeyedProducer has a connection until the context ends.
func newKeyedProducer(ctx context.Context, addr string, partitions int32, value int) (*keyedProducer, error) {
	conn, err := wire.Dial(addr, 5*time.Minute)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	p := &keyedProducer{conn: conn, req: kmsg.NewPtrProduceRequest(), value: make([]byte, value)}
	t := kmsg.ProduceRequestTopic{Topic: keyedTopic}
	for i := range partitions {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: i})
	}
	p.req.Version, p.req.Acks, p.req.TimeoutMillis, p.req.Topics = 9, -1, 30_000, append(p.req.Topics, t)
	for {
		resp, err := conn.Ask(kmsg.NewPtrInitProducerIDRequest())
		if err != nil {
			return nil, err
		}
		if id := resp.(*kmsg.InitProducerIDResponse); !notLoaded(id.ErrorCode) {
			p.next = batch.Options{Idempotent: true, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch}
			return p, kerr.ErrorForCode(id.ErrorCode)
		}
	}
}

func (p *keyedProducer) send(millis int64) error {
	var b batch.Builder
	b.Reset(p.next)
	b.Add(millis, make([]byte, 16), p.value, nil)
	v, err := b.Finish()
	for i := range p.req.Topics[0].Partitions {
		p.req.Topics[0].Partitions[i].Records = v
	}
	p.next.BaseSequence++
	p.frame = kmsg.NewRequestFormatter().AppendRequest(p.frame[:0], p.req, 0)
	return errors.Join(err, p.conn.SendFrame(p.req, p.frame))
}

// take waits for the next answer, in which no partition may be refused.
func (p *keyedProducer) take() error {
	resp, err := p.conn.Take()
	if err != nil {
		return err
	}
	for _, part := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
		if part.ErrorCode != 0 {
			return kerr.ErrorForCode(part.ErrorCode)
		}
	}
	return nil
}

// flood ends with an error only, that of its closed connection at the latest.
func (p *keyedProducer) flood(inFlight int, stored *atomic.Int64) error {
	for sent := 1; ; sent++ {
		if err := p.send(time.Now().UnixMilli()); err != nil {
			return err
		}
		if sent >= inFlight {
			if err := p.take(); err != nil {
				return err
			}
			stored.Add(int64(len(p.req.Topics[0].Partitions)))
		}
	}
}

// probe sends one request at a time for so long, and tells how long each took.
func (p *keyedProducer) probe(length time.Duration) (micros []float64, err error) {
	return timeCalls(length, neighbourPause, func() error {
		if err := p.send(time.Now().UnixMilli()); err != nil {
			return err
		}
		return p.take()
	})
}

// timeCalls repeats a call for so long or until it fails, with pauses, and tells how long each took.
func timeCalls(length, pause time.Duration, call func() error) (micros []float64, err error) {
	for end := time.Now().Add(length); err == nil && time.Now().Before(end); time.Sleep(pause) {
		began := time.Now()
		err = call()
		micros = append(micros, float64(time.Since(began).Microseconds()))
	}
	return micros, err
}
