package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/test/checker"
	"millrace/test/traffic"
	"millrace/test/wire"
)

const slowReaderCount = 32

// slowReaders ask for the oldest records, which are the next to go, and leave the answers in their sockets for a while.
// No library: one would hide a connection that ends, and ask again for what is damaged.
type slowReaders struct {
	*traffic.Writers
	addr  string
	lives atomic.Int64 // counts ends and starts of the broker: odd while it is away
	sums  sync.Map     // batchAt → CRC, where nothing is compacted

	answers, batches, bytes atomic.Int64
}

type batchAt struct {
	checker.Place
	offset int64
}

// keyOf begins the keys of a partition.
func keyOf(at checker.Place) []byte { return fmt.Appendf(nil, "%s/%d/", at.Topic, at.Partition) }

func startSlowReaders(addr string, seed uint64) *slowReaders {
	r := &slowReaders{Writers: traffic.NewWriters(), addr: addr}
	places := traffic.Places(largeTopic, largeCompacted)
	for i := range slowReaderCount {
		one := &slowReader{slowReaders: r, at: places[i%len(places)], rng: rand.New(rand.NewPCG(seed, uint64(i)+1))}
		r.Go(func(ctx context.Context) error {
			return traffic.Every(ctx, 20*time.Millisecond, func() error { return one.connection(ctx) })
		})
	}
	return r
}

type slowReader struct {
	*slowReaders
	at     checker.Place
	rng    *rand.Rand
	offset int64
}

// connection reads until it ends, which only the broker's end may cause.
func (r *slowReader) connection(ctx context.Context) error {
	life := r.lives.Load()
	conn, err := wire.Dial(r.addr, 2*time.Minute)
	if err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	}
	for err == nil {
		var got *kmsg.FetchResponseTopicPartition
		if got, err = r.fetch(conn); err == nil {
			if err := r.take(got); err != nil {
				return fmt.Errorf("%v from offset %d: %w", r.at, r.offset, err)
			}
		}
	}
	if life%2 == 0 && life == r.lives.Load() {
		return fmt.Errorf("%v from offset %d: the connection: %w", r.at, r.offset, err)
	}
	return nil
}

func (r *slowReader) fetch(conn *wire.Conn) (*kmsg.FetchResponseTopicPartition, error) {
	most := int32(16<<20) >> r.rng.IntN(6)
	req := &kmsg.FetchRequest{Version: 11, ReplicaID: -1, MaxBytes: most, SessionEpoch: -1,
		MinBytes: most, MaxWaitMillis: 20,
		Topics: []kmsg.FetchRequestTopic{{Topic: r.at.Topic, Partitions: []kmsg.FetchRequestTopicPartition{
			{Partition: r.at.Partition, CurrentLeaderEpoch: -1, FetchOffset: r.offset, PartitionMaxBytes: most}}}}}
	if err := conn.Send(req); err != nil {
		return nil, err
	}
	time.Sleep(time.Duration(r.rng.Int64N(int64(400 * time.Millisecond))))
	resp, err := conn.Take()
	if err != nil {
		return nil, err
	}
	r.answers.Add(1)
	return &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0], nil
}

// take judges an answer, and says where to go on: as a rule there, else somewhere in the older half.
func (r *slowReader) take(got *kmsg.FetchResponseTopicPartition) error {
	switch code := protocol.Code(got.ErrorCode); code {
	case protocol.None, protocol.OffsetOutOfRange:
	case protocol.NotLeaderOrFollower: // on its way to another core
		return nil
	default:
		return fmt.Errorf("error %v", code)
	}
	next := r.offset
	for v, rest, err := batch.Next(got.RecordBatches); err == nil; v, rest, err = batch.Next(rest) {
		if err := r.check(v, next); err != nil {
			return fmt.Errorf("the batch at %d %w", v.BaseOffset(), err)
		}
		next = v.NextOffset()
		r.batches.Add(1)
		r.bytes.Add(int64(len(v)))
	}
	if next == r.offset || r.rng.IntN(4) == 0 {
		start := max(got.LogStartOffset, 0)
		next = start + r.rng.Int64N(max(got.HighWatermark-start, 0)/2+1)
	}
	r.offset = next
	return nil
}

// check judges a batch that should hold an offset, or follow it where that is compacted away.
func (r *slowReader) check(v batch.View, offset int64) error {
	dense := r.at.Topic == largeTopic.Name
	switch {
	case !v.CheckCRC():
		return errors.New("fails its CRC")
	case v.NextOffset() <= offset || dense && v.BaseOffset() > offset:
		return fmt.Errorf("does not have offset %d", offset)
	case len(v) > batch.HeaderSize && !bytes.Contains(v[:min(len(v), 2*batch.HeaderSize)], keyOf(r.at)):
		return errors.New("is another partition's")
	}
	if sum, _ := r.sums.LoadOrStore(batchAt{r.at, v.BaseOffset()}, v.CRC()); dense && sum != v.CRC() {
		return errors.New("was another one before")
	}
	return nil
}
