package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/bench/kafka"
)

// mirroring is MirrorMaker between a real Apache Kafka and the broker under test.
type mirroring struct {
	*stage
	there, here string // addresses
	written     int    // records of each partition, on both sides
}

// mirrorSettings but for the clusters' addresses.
const mirrorSettings = `clusters=kafka,millrace
kafka->millrace.enabled=true
kafka->millrace.topics=orders
kafka->millrace.sync.group.offsets.enabled=true
millrace->kafka.enabled=true
millrace->kafka.topics=bills
kafka.exactly.once.source.support=enabled
millrace.exactly.once.source.support=enabled
kafka.consumer.isolation.level=read_committed
millrace.consumer.isolation.level=read_committed
dedicated.mode.enable.internal.rest=true
listeners=http://127.0.0.1:0
sync.topic.acls.enabled=false
sync.group.offsets.interval.seconds=1
emit.checkpoints.interval.seconds=1
refresh.topics.interval.seconds=1
refresh.groups.interval.seconds=1
offset.lag.max=10
offset.flush.interval.ms=1000
session.timeout.ms=6000
heartbeat.interval.ms=500
scheduled.rebalance.max.delay.ms=1000
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1`

// mirror copies a topic from Kafka, with the group that reads it, and another one back, exactly once, while
// MirrorMaker and the broker are killed.
func (c *campaign) mirror(ctx context.Context, s *stage) error {
	if err := c.tools.installOracle(ctx); err != nil {
		return err
	}
	peer, err := c.tools.oracle.Start(ctx, kafka.Options{Dir: filepath.Join(s.dir, "kafka"), Heap: "512m"})
	if err != nil {
		return err
	}
	s.running["kafka"] = peer.Process
	libs, err := c.tools.peer(ctx, "connect")
	if err != nil {
		return err
	}
	m := &mirroring{stage: s, there: peer.Addr, here: c.broker.addr}
	properties, err := s.write("mirror.properties", mirrorSettings, "kafka.bootstrap.servers="+m.there,
		"millrace.bootstrap.servers="+m.here)
	if err != nil {
		return err
	}
	for addr, topic := range map[string]string{m.there: "orders", m.here: "bills"} {
		if err := createTopics(ctx, addr, map[string]int32{topic: partitions}); err != nil {
			return err
		}
	}
	start := func() error {
		return s.java("maker", libs+"/*", "org.apache.kafka.connect.mirror.MirrorMaker", properties)
	}
	kill := func() error { return s.kill("maker") }
	crash := func() error { return c.crash(ctx, nil) }
	read := map[int32][]string{}
	return s.play(
		act{"records are written to both", func() error { return m.write(ctx) }},
		act{"MirrorMaker starts", start},
		act{"all arrive", func() error { return m.whole(ctx) }},
		act{"kill -9 of MirrorMaker while more are written", func() error { return m.write(ctx, kill) }},
		act{"it starts again", start},
		act{"all arrive after its kill", func() error { return m.whole(ctx) }},
		act{"a group has read half in Kafka", func() error {
			read, err = readAs(ctx, m.there, "orders", "clerk", func(got map[int32][]string) bool {
				return len(got[0])+len(got[1])+len(got[2]) >= m.written*partitions/2
			})
			return err
		}},
		act{"kill -9 of the broker while more are written", func() error { return m.write(ctx, crash) }},
		act{"all arrive after the broker's kill", func() error { return m.whole(ctx) }},
		act{"the group goes on here", func() error { return s.goesOn(ctx, "clerk", read, m.written) }},
	)
}

// write writes to both sides. What is to happen meanwhile happens when some of it has arrived here.
func (m *mirroring) write(ctx context.Context, meanwhile ...func() error) error {
	first := m.written
	m.written += portion
	if err := writeCommitted(ctx, m.here, "bills", first, m.written); err != nil {
		return err
	}
	written := make(chan error, 1)
	go func() { written <- writeCommitted(ctx, m.there, "orders", first, first+portion) }()
	for _, do := range meanwhile {
		err := m.await(ctx, time.Minute, "records arrive", func() (bool, error) {
			got, err := readCommitted(ctx, m.here, "kafka.orders")
			return len(got[0]) > first, err
		})
		if err == nil {
			err = do()
		}
		if err != nil {
			return err
		}
	}
	return <-written
}

// whole waits until both copies are complete.
func (m *mirroring) whole(ctx context.Context) error {
	what := fmt.Sprintf("%d records of each partition are on both sides", m.written)
	return m.await(ctx, 4*time.Minute, what, func() (bool, error) {
		got, err := readCommitted(ctx, m.here, "kafka.orders")
		err = sameWritten(got, m.written, err)
		if err == nil {
			got, err = readCommitted(ctx, m.there, "millrace.bills")
			err = sameWritten(got, m.written, err)
		}
		return err == nil, err
	})
}

// sameWritten compares records that have no mark.
func sameWritten(got map[int32][]string, n int, err error) error {
	marked := map[int32][]string{}
	for p, values := range got {
		for _, v := range values {
			marked[p] = append(marked[p], v+"!")
		}
	}
	return sameTransformed(marked, n, err)
}

// goesOn waits for the offsets of a group, translated, and reads on from there to record n of each partition. A
// translated offset may lie before the record where the group was, never behind it.
func (s *stage) goesOn(ctx context.Context, group string, read map[int32][]string, n int) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.c.broker.addr))
	if err != nil {
		return err
	}
	defer cl.Close()
	err = s.await(ctx, time.Minute, "the group has offsets", func() (bool, error) {
		offsets, err := kadm.NewClient(cl).FetchOffsets(ctx, group)
		if err != nil {
			return false, err
		}
		known := 0
		offsets.Each(func(o kadm.OffsetResponse) {
			if o.At > 0 {
				known++
			}
		})
		return known == len(read), nil
	})
	if err != nil {
		return err
	}
	got, err := readAs(ctx, s.c.broker.addr, "kafka.orders", group, func(got map[int32][]string) bool {
		for p := range int32(partitions) {
			if len(got[p]) == 0 || got[p][len(got[p])-1] != fmt.Sprintf("%d-%d", p, n-1) {
				return false
			}
		}
		return true
	})
	if err != nil {
		return err
	}
	again := 0
	for p, values := range got {
		first := n - len(values)
		if values[0] != fmt.Sprintf("%d-%d", p, first) || first > len(read[p]) {
			return fmt.Errorf("partition %d: it had read %d records and goes on with %s, %d before the end", p,
				len(read[p]), values[0], len(values))
		}
		again += len(read[p]) - first
	}
	if again > n {
		return fmt.Errorf("%d records come again", again)
	}
	return nil
}

// readAs reads as a member of a group until that is enough, and commits behind it.
func readAs(ctx context.Context, addr, topic, group string, enough func(map[int32][]string) bool) (
	map[int32][]string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	got := map[int32][]string{}
	for !enough(got) {
		fetches := cl.PollRecords(ctx, 100)
		if err := fetches.Err(); err != nil {
			return got, fmt.Errorf("%s could not read all it wants of %s: %w", group, topic, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { got[r.Partition] = append(got[r.Partition], string(r.Value)) })
	}
	return got, cl.CommitUncommittedOffsets(ctx)
}
