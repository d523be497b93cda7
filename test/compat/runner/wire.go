package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/test/checker"
	"millrace/test/traffic"
)

// codecs in Kafka's names, with franz-go's writers.
var codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}

func codecOf(name string) kgo.CompressionCodec {
	switch name {
	case "gzip":
		return kgo.GzipCompression()
	case "snappy":
		return kgo.SnappyCompression()
	case "lz4":
		return kgo.Lz4Compression()
	case "zstd":
		return kgo.ZstdCompression()
	}
	return kgo.NoCompression()
}

// createTopics makes topics that are not there yet, by name and number of partitions.
func createTopics(ctx context.Context, addr string, topics map[string]int32) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer cl.Close()
	for name, n := range topics {
		_, err := kadm.NewClient(cl).CreateTopic(ctx, n, -1, nil, name)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("compat: create topic %s: %w", name, err)
		}
	}
	return nil
}

// writeForeign writes the fixture with one codec, for the suites to read.
func writeForeign(ctx context.Context, addr, topic, codec string, records []kgo.Record) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ProducerBatchCompression(codecOf(codec)),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	var out []*kgo.Record
	for _, r := range records {
		r.Topic = topic
		out = append(out, &r)
	}
	return cl.ProduceSync(ctx, out...).FirstErr()
}

// verify reads a topic with franz-go and compares it with what should be in it. Timestamps are
// compared only when times is set (kcat cannot set them).
func verify(ctx context.Context, addr, topic string, want []kgo.Record, times bool) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	next, n := inOrder(want), 0
	var bad error // the first
	places := traffic.Places(traffic.Topic{Name: topic, Partitions: partitions})
	_, err := traffic.Read(ctx, addr, places, traffic.AtStart, func(_ checker.Place, r *kgo.Record) {
		w, err := next(r.Partition)
		if err == nil {
			err = differs(w, r, times)
		}
		if err != nil && bad == nil {
			bad = fmt.Errorf("partition %d offset %d: %w", r.Partition, r.Offset, err)
		}
		n++
	})
	if n != len(want) {
		err = errors.Join(err, fmt.Errorf("%d of %d records read", n, len(want)))
	}
	return errors.Join(bad, err)
}

// inOrder gives the records of each partition, one after the other.
func inOrder(want []kgo.Record) func(partition int32) (kgo.Record, error) {
	left := map[int32][]kgo.Record{}
	for _, r := range want {
		left[r.Partition] = append(left[r.Partition], r)
	}
	return func(p int32) (r kgo.Record, err error) {
		if len(left[p]) == 0 {
			return r, fmt.Errorf("partition %d has more records than were written", p)
		}
		r, left[p] = left[p][0], left[p][1:]
		return r, nil
	}
}

func differs(want kgo.Record, got *kgo.Record, times bool) error {
	same := func(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
	switch {
	case !same(want.Key, got.Key):
		return fmt.Errorf("key %.80q, want %.80q", got.Key, want.Key)
	case !same(want.Value, got.Value):
		return fmt.Errorf("value of %d bytes %.60q, want %d bytes %.60q",
			len(got.Value), got.Value, len(want.Value), want.Value)
	case len(want.Headers) != len(got.Headers):
		return fmt.Errorf("%d headers, want %d", len(got.Headers), len(want.Headers))
	case times && !got.Timestamp.Equal(want.Timestamp):
		return fmt.Errorf("timestamp %d, want %d", got.Timestamp.UnixMilli(), want.Timestamp.UnixMilli())
	}
	for i, h := range want.Headers {
		if h.Key != got.Headers[i].Key || !same(h.Value, got.Headers[i].Value) {
			return fmt.Errorf("header %d is %q=%q, want %q=%q", i, got.Headers[i].Key,
				got.Headers[i].Value, h.Key, h.Value)
		}
	}
	return nil
}
