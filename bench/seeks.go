package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/procctl"
	"millrace/bench/record"
	"millrace/bench/workspace"
	"millrace/protocol/batch"
	"millrace/test/wire"
)

const (
	// Each batch has one record and a time of its own, and is just large enough for an entry in both indexes: they
	// are then as large as those of any topic that takes minutes to fill a segment.
	seekValue, seekMillis = 4200, 100
	// seekBatches fill a little more than a segment.
	seekBatches, seekPartitions = 260_000, 4
	seekClients                 = 4
	seekFor                     = 3 * time.Second
)

// history is a topic in which single records are looked up, by one request at a time.
type history struct {
	topic   string
	batches int64 // in each partition
	began   int64 // time of the first
}

// lookup finds the record with that offset, or fails.
type lookup func(h history, conn *wire.Conn, partition int32, offset int64) error

func (b *brokers) seekLoad(by string, find lookup) *record.Load {
	measure := b.afresh("seek", func(ctx context.Context, p *phases, _ *record.Load) (*record.Sample, error) {
		began := time.Now().UnixMilli() - seekBatches*seekMillis
		warm, old := history{"seek-warm", seekBatches / 100, began}, history{"seek", seekBatches, began}
		if err := errors.Join(warm.write(ctx, p.n), old.write(ctx, p.n)); err != nil {
			return nil, err
		}
		if _, err := warm.seek(p.n, find, p.c.WarmJVM); err != nil {
			return nil, err
		}
		workspace.DropCache(ctx, p.c.Patience)
		first, err := old.first(p.n.Addr, find)
		if err != nil {
			return nil, err
		}
		var micros []float64
		cost, err := during(ctx, p.n, func() (err error) {
			micros, err = old.seek(p.n, find, seekFor)
			return err
		})
		if err != nil {
			return nil, err
		}
		n := len(micros)
		return &record.Sample{Figures: figures{
			record.Messages: float64(n) / cost.Seconds, record.CPUPerMillion: cost.PerMillion(int64(n)),
			record.Lookup50: micros[n/2], record.Lookup99: micros[n*99/100], record.Resident: float64(cost.RSS),
			record.FirstLookup: first,
		}}, nil
	})
	return alone(0, "seek-"+by, "single records of 4 GB on the disk, looked up by "+by+", four clients", "", both,
		measure, goal(record.Messages), goal(record.CPUPerMillion), goal(record.Lookup50), goal(record.Lookup99),
		goal(record.FirstLookup), goal(record.Resident))
}

func (h history) timeOf(offset int64) int64 { return h.began + offset*seekMillis }

func (h history) write(ctx context.Context, n *procctl.Node) error {
	const inFlight = 64
	if err := n.CreateTopic(ctx, h.topic, seekPartitions); err != nil {
		return err
	}
	p, err := newKeyedProducer(ctx, n.Addr, seekPartitions, seekValue)
	if err != nil {
		return err
	}
	defer p.conn.Close()
	p.req.Topics[0].Topic = h.topic
	for i := int64(0); i < h.batches+inFlight && err == nil; i++ {
		if i < h.batches {
			err = p.send(h.timeOf(i))
		}
		if i >= inFlight && err == nil {
			err = p.take()
		}
	}
	return err
}

// seek has the clients look up random records for so long, and tells how long each took, the quickest first.
func (h history) seek(n *procctl.Node, find lookup, length time.Duration) ([]float64, error) {
	var all sync.WaitGroup
	micros, errs := make([][]float64, seekClients), make([]error, seekClients)
	for i := range seekClients {
		all.Go(func() { micros[i], errs[i] = h.client(n.Addr, find, length) })
	}
	all.Wait()
	return slices.Sorted(slices.Values(slices.Concat(micros...))), errors.Join(errs...)
}

func (h history) client(addr string, find lookup, length time.Duration) (micros []float64, err error) {
	conn, err := wire.Dial(addr, time.Minute)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return timeCalls(length, 0, func() error {
		return find(h, conn, rand.Int32N(seekPartitions), rand.Int64N(h.batches))
	})
}

// first is the mean time of a lookup in each partition, one after the other, in µs.
func (h history) first(addr string, find lookup) (float64, error) {
	conn, err := wire.Dial(addr, time.Minute)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	began := time.Now()
	for p := int32(0); p < seekPartitions && err == nil; p++ {
		err = find(h, conn, p, h.batches/3)
	}
	return float64(time.Since(began).Microseconds()) / seekPartitions, err
}

// byOffset fetches one batch.
func (h history) byOffset(conn *wire.Conn, partition int32, offset int64) error {
	_, err := h.fetch(conn, partition, offset, 1)
	return err
}

// fetch is the offset behind an answer of so many bytes at most.
func (h history) fetch(conn *wire.Conn, partition int32, offset int64, most int32) (int64, error) {
	req, want := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	want.Partition, want.FetchOffset, want.PartitionMaxBytes = partition, offset, most
	req.Version, req.MinBytes, req.MaxWaitMillis = 11, 1, 10_000
	req.Topics = []kmsg.FetchRequestTopic{{Topic: h.topic, Partitions: []kmsg.FetchRequestTopicPartition{want}}}
	resp, err := conn.Ask(req)
	if err != nil {
		return 0, err
	}
	got := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	v := batch.View(got.RecordBatches)
	if len(v) < seekValue || v.BaseOffset() != offset {
		return 0, fmt.Errorf("offset %d was not fetched: %v", offset, kerr.ErrorForCode(got.ErrorCode))
	}
	return offset + int64(len(v))/v.WholeSize(), nil
}

// byTime is a consumer's offsetsForTimes.
func (h history) byTime(conn *wire.Conn, partition int32, offset int64) error {
	req, want := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	req.Version, want.Partition, want.Timestamp = 7, partition, h.timeOf(offset)
	req.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: h.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{want}},
	}
	resp, err := conn.Ask(req)
	if err != nil {
		return err
	}
	if got := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; got.Offset != offset {
		return fmt.Errorf("offset %d was found for %d: %v", got.Offset, offset, kerr.ErrorForCode(got.ErrorCode))
	}
	return nil
}

// distantTrip is how long a consumer in another region takes to ask again.
const distantTrip = 20 * time.Millisecond

// distantLoad is such a consumer that is behind on one partition, with Kafka's limit of 1 MiB, beside a small producer.
func (b *brokers) distantLoad() *record.Load {
	measure := b.afresh("distant", func(ctx context.Context, p *phases, _ *record.Load) (*record.Sample, error) {
		old := history{"distant", seekBatches / 3, time.Now().UnixMilli() - seekBatches*seekMillis}
		if err := errors.Join(old.write(ctx, p.n), p.n.CreateTopic(ctx, keyedTopic, 1)); err != nil {
			return nil, err
		}
		writer, err := newKeyedProducer(ctx, p.n.Addr, 1, 100)
		if err != nil {
			return nil, err
		}
		defer writer.conn.Close()
		workspace.DropCache(ctx, p.c.Patience)
		var at int64
		read := make(chan error)
		go func() {
			_, err := old.client(p.n.Addr, func(h history, conn *wire.Conn, _ int32, _ int64) (err error) {
				at, err = h.fetch(conn, 0, at, 1<<20)
				time.Sleep(distantTrip)
				return err
			}, 2*seekFor)
			read <- err
		}()
		micros, err := writer.probe(2 * seekFor)
		err = errors.Join(err, <-read)
		slices.Sort(micros)
		return &record.Sample{Figures: figures{
			record.OldBytes: float64(at*seekValue) / (2 * seekFor).Seconds(), record.P50: micros[len(micros)/2],
			record.P99: micros[len(micros)*99/100],
		}}, err
	})
	return alone(0, "distant", "a consumer 20 ms away that is behind on one partition, beside a producer", "", both,
		measure, goal(record.OldBytes), goal(record.P50), goal(record.P99))
}
