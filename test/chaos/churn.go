package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/test/traffic"
)

// churn is what comes and goes at a broker: records that retention drops, members of a
// group, clients with a producer id each, topics.
type churn struct {
	*traffic.Writers
	addr    string
	written atomic.Int64
}

const (
	churnGroup  = "chaos-soak"
	churnRecord = 30_000
	memberStays = 4 * time.Second
	clientEvery = 250 * time.Millisecond
	topicEvery  = 500 * time.Millisecond
)

func startChurn(addr string) *churn {
	c := &churn{Writers: traffic.NewWriters(), addr: addr}
	for _, run := range []func(context.Context) error{
		c.write, c.member(time.Hour), c.member(memberStays), c.visits, c.topics,
	} {
		c.Go(run)
	}
	return c
}

// dial makes a client that writes to any partition of the topic that retention keeps short.
func (c *churn) dial() *kgo.Client {
	return traffic.Dial(c.addr, kgo.DefaultProduceTopic(soakTopic.Name), kgo.MaxBufferedRecords(500),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
}

func (c *churn) write(ctx context.Context) error {
	cl := c.dial()
	defer cl.Close()
	value := make([]byte, churnRecord)
	for i := range value {
		value[i] = byte(rand.Uint32())
	}
	return traffic.Every(ctx, 10*time.Millisecond, func() error {
		for range 8 {
			cl.Produce(ctx, &kgo.Record{Value: value[:1000+rand.IntN(churnRecord-1000)]},
				func(_ *kgo.Record, err error) {
					if err == nil {
						c.written.Add(1)
					}
				})
		}
		return nil
	})
}

// member joins, reads, stays so long, leaves and joins again.
func (c *churn) member(stays time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		for ctx.Err() == nil {
			cl := traffic.Dial(c.addr, kgo.ConsumerGroup(churnGroup), kgo.ConsumeTopics(soakTopic.Name),
				kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(500*time.Millisecond),
				kgo.AutoCommitInterval(200*time.Millisecond))
			here, cancel := context.WithTimeout(ctx, stays)
			for here.Err() == nil {
				cl.PollFetches(here)
			}
			cancel()
			cl.Close()
		}
		return nil
	}
}

// visits are clients that connect, get a producer id, write a record and leave.
func (c *churn) visits(ctx context.Context) error {
	return traffic.Every(ctx, clientEvery, func() error {
		cl := c.dial()
		defer cl.Close()
		return cl.ProduceSync(ctx, &kgo.Record{Value: []byte("a short visit")}).FirstErr()
	})
}

// topics come, hold a few records, and go.
func (c *churn) topics(ctx context.Context) error {
	cl := c.dial()
	defer cl.Close()
	n := 0
	return traffic.Every(ctx, topicEvery, func() error {
		n++
		name := fmt.Sprintf("chaos-brief-%d", n)
		if err := createAnew(ctx, cl, traffic.Topic{Name: name, Partitions: 3}); err != nil {
			return err
		}
		for range 10 {
			if err := cl.ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte("brief")}).FirstErr(); err != nil {
				return err
			}
		}
		return traffic.Delete(ctx, cl, name)
	})
}
