package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/bench/brokers"
	"millrace/test/checker/ops"
)

const (
	clusterTopic      = "ops"
	clusterPartitions = 6
	// lastValue begins the one that ends each partition.
	lastValue = "end/"
)

// clusterLoad is clients of every kind, and what they have seen.
type clusterLoad struct {
	c       *brokers.Cluster
	ctx     context.Context
	cancel  context.CancelFunc
	ending  atomic.Bool
	writers sync.WaitGroup
	readers sync.WaitGroup

	mu      sync.Mutex
	history []ops.Op
	through map[string]map[int32]bool // partitions that each reader has read to their end
}

func startClusterLoad(ctx context.Context, c *brokers.Cluster) (*clusterLoad, error) {
	l := &clusterLoad{c: c, through: map[string]map[int32]bool{}}
	l.ctx, l.cancel = context.WithCancel(ctx)
	if err := c.Create(ctx, clusterTopic, clusterPartitions, "segment.bytes", "1048576"); err != nil {
		return l, err
	}
	for i := range 2 {
		l.writers.Go(func() { l.produce(fmt.Sprint("producer-", i)) })
		l.writers.Go(func() { l.transact(fmt.Sprint("txn-", i)) })
		l.consume("classic", true, kgo.ConsumerGroup("classic"), kgo.SessionTimeout(6*time.Second))
		l.consume("consumer", true, kgo.ConsumerGroup("consumer"), kgo.ServerSideBalancer(),
			kgo.Balancers(kgo.RangeBalancer()))
	}
	l.consume("reader", false)
	l.consume("near", false, kgo.Rack("2"))
	return l, errors.Join(l.kcatProduce(), l.kcatConsume())
}

func (l *clusterLoad) abandon() {
	l.ending.Store(true)
	l.cancel()
	l.writers.Wait()
	l.readers.Wait()
}

func (l *clusterLoad) note(op ops.Op) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history = append(l.history, op)
	for _, r := range op.Polls {
		if ends := l.through[op.Process]; ends != nil && strings.HasPrefix(r.Value, lastValue) {
			ends[r.Partition] = true
		}
	}
}

// expect has a reader be one of those that must see everything.
func (l *clusterLoad) expect(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.through[name] = map[int32]bool{}
}

// client is impatient, so that much is tried while a fault lasts. It is closed with the load at the latest.
func (l *clusterLoad) client(more ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(l.c.Addrs()...), kgo.WithContext(l.ctx), kgo.DefaultProduceTopic(clusterTopic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.FetchMinBytes(20_000),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(2 * time.Second), kgo.UnknownTopicRetries(-1),
		kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.DialTimeout(time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}, more...)...)
	if err != nil {
		panic(err) // of its options
	}
	return cl
}

func padded(partition int32, value string) *kgo.Record {
	return &kgo.Record{Partition: partition, Key: []byte(value), Value: make([]byte, rand.IntN(1000))}
}

func recordOf(r *kgo.Record) ops.Record {
	return ops.Record{Partition: r.Partition, Offset: r.Offset, Value: string(r.Key)}
}

func polled(f kgo.Fetches) (list []ops.Record) {
	f.EachRecord(func(r *kgo.Record) { list = append(list, recordOf(r)) })
	return list
}

func (l *clusterLoad) send(cl *kgo.Client, name string, r *kgo.Record) {
	cl.Produce(l.ctx, r, func(r *kgo.Record, err error) {
		op := ops.Op{Process: name, Sends: []ops.Record{recordOf(r)}}
		if err != nil {
			op.Outcome = ops.Unknown
		}
		l.note(op)
	})
}

func (l *clusterLoad) produce(name string) {
	cl := l.client()
	defer cl.Close()
	for n := 0; !l.ending.Load(); n++ {
		if l.send(cl, name, padded(rand.Int32N(clusterPartitions), fmt.Sprint(name, "/", n))); n%8 == 0 {
			time.Sleep(30 * time.Millisecond)
		}
	}
	_ = cl.Flush(l.ctx) // what fails is noted
}

// transact sends and polls in transactions, with a new client after every failure.
func (l *clusterLoad) transact(name string) {
	reader := l.client(kgo.ConsumeTopics(clusterTopic))
	defer reader.Close()
	for n := 0; !l.ending.Load(); time.Sleep(100 * time.Millisecond) {
		cl := l.client(kgo.TransactionalID(name), kgo.TransactionTimeout(5*time.Second))
		for !l.ending.Load() && cl.BeginTransaction() == nil {
			op := ops.Op{Process: name, Outcome: ops.Failed}
			var records []*kgo.Record
			for range 2 + rand.IntN(3) {
				n++
				records = append(records, padded(rand.Int32N(clusterPartitions), fmt.Sprint(name, "/", n)))
			}
			err := cl.ProduceSync(l.ctx, records...).FirstErr()
			for _, r := range records {
				op.Sends = append(op.Sends, recordOf(r))
			}
			ctx, cancel := context.WithTimeout(l.ctx, 50*time.Millisecond)
			op.Polls = polled(reader.PollFetches(ctx))
			cancel()
			if commit := rand.IntN(4) > 0; err == nil {
				if err = cl.EndTransaction(l.ctx, kgo.TransactionEndTry(commit)); commit && err == nil {
					op.Outcome = ops.OK
				} else if commit {
					op.Outcome = ops.Unknown
				}
			}
			if l.note(op); err != nil {
				break
			}
		}
		cl.Close()
	}
}

func (l *clusterLoad) consume(name string, group bool, more ...kgo.Opt) {
	l.expect(name)
	if group {
		more = append(more, kgo.AutoCommitInterval(300*time.Millisecond), kgo.RebalanceTimeout(6*time.Second))
	}
	cl := l.client(append(more, kgo.ConsumeTopics(clusterTopic))...)
	l.readers.Go(func() {
		defer cl.Close()
		for l.ctx.Err() == nil {
			l.note(ops.Op{Process: name, Jumps: group, Polls: polled(cl.PollFetches(l.ctx))})
		}
	})
}

func (l *clusterLoad) kcat(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(l.ctx, "kcat",
		append(args, "-E", "-b", strings.Join(l.c.Addrs(), ","), "-t", clusterTopic,
			"-X", "reconnect.backoff.max.ms=500", "-X", "topic.metadata.refresh.interval.ms=2000")...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// kcatProduce is librdkafka, which says only at its end that all was acknowledged.
func (l *clusterLoad) kcatProduce() error {
	cmd := l.kcat("-P", "-p", "0", "-K", ":", "-X", "enable.idempotence=true")
	in, err := cmd.StdinPipe()
	if err := cmp.Or(err, cmd.Start()); err != nil {
		return err
	}
	l.writers.Go(func() {
		sent, outcome := 0, ops.OK
		for ; !l.ending.Load(); sent++ {
			fmt.Fprintf(in, "kcat/%d:%500s\n", sent, "")
			time.Sleep(20 * time.Millisecond)
		}
		if errors.Join(in.Close(), cmd.Wait()) != nil {
			outcome = ops.Unknown
		}
		for n := range sent {
			l.note(ops.Op{Process: "kcat", Outcome: outcome,
				Sends: []ops.Record{{Offset: -1, Value: fmt.Sprint("kcat/", n)}}})
		}
	})
	return nil
}

// kcatConsume returns when kcat has read something: until then it gives up at the first broker that fails it.
func (l *clusterLoad) kcatConsume() error {
	cmd := l.kcat("-C", "-q", "-u", "-m", "60", "-o", "beginning", "-f", "%p %o %k\n", "-X", "fetch.min.bytes=20000")
	var said strings.Builder
	cmd.Stderr = &said
	out, err := cmd.StdoutPipe()
	if err := cmp.Or(err, cmd.Start()); err != nil {
		return err
	}
	l.expect("kcat")
	defer time.AfterFunc(time.Minute, l.cancel).Stop()
	lines := bufio.NewScanner(out)
	if !lines.Scan() {
		return fmt.Errorf("kcat reads nothing: %v: %s", cmd.Wait(), &said)
	}
	l.readers.Go(func() {
		for more := true; more; more = lines.Scan() {
			var r ops.Record
			_, _ = fmt.Sscan(lines.Text(), &r.Partition, &r.Offset, &r.Value) // else it is a phantom
			l.note(ops.Op{Process: "kcat", Polls: []ops.Record{r}})
		}
		if err := cmd.Wait(); l.ctx.Err() == nil { // else it was killed
			log.Printf("kcat has ended by itself: %v: %s", err, &said)
		}
	})
	return nil
}

// finish ends each partition with a last value, has every replica read, and judges once all readers have come to it.
func (l *clusterLoad) finish(count func(what string, n int)) (found map[string][]string, err error) {
	defer time.AfterFunc(2*time.Minute, l.cancel).Stop()
	l.ending.Store(true)
	l.writers.Wait()
	cl := l.client()
	defer cl.Close()
	for p := range int32(clusterPartitions) {
		l.send(cl, "end", padded(p, fmt.Sprint(lastValue, p)))
	}
	err = cl.Flush(l.ctx)
	for _, n := range l.c.Nodes {
		l.consume(fmt.Sprint("replica-", n.ID), false, kgo.Rack(fmt.Sprint(n.ID)))
	}
	for behind := true; behind && l.ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		l.mu.Lock()
		behind = false
		for _, ends := range l.through {
			behind = behind || len(ends) < clusterPartitions
		}
		l.mu.Unlock()
	}
	l.abandon()
	for _, op := range l.history {
		count("sent", len(op.Sends))
		count("reads", len(op.Polls))
		switch {
		case op.Outcome == ops.Unknown:
			count("in doubt", 1)
		case op.Outcome == ops.OK:
			count("acked", len(op.Sends))
			count("transactions", min(len(op.Sends)/2, 1))
		}
	}
	return ops.Check(l.history, slices.Collect(maps.Keys(l.through))...), err
}
