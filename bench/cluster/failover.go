package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/brokers"
	"millrace/bench/workspace"
	"millrace/protocol/batch"
)

// A partition is unavailable from the fault until another broker acknowledges a record with acks=all. All brokers are
// asked all the time, so that no client's timeouts and pauses are in the figure; it is that of the last partition.
const (
	probeTopic      = "failover"
	probePartitions = 12
	probeEach       = 20 * time.Millisecond
)

var faults = []struct {
	name   string
	strike func(c *brokers.Cluster, n *brokers.Node) (heal func() error, err error)
}{
	{"kill", func(_ *brokers.Cluster, n *brokers.Node) (func() error, error) {
		n.Signal(syscall.SIGKILL)
		return func() error { n.Kill(); return nil }, nil
	}},
	{"pause", func(_ *brokers.Cluster, n *brokers.Node) (func() error, error) {
		n.Signal(syscall.SIGSTOP)
		return func() error { n.Signal(syscall.SIGCONT); return nil }, nil
	}},
	{"partition", func(c *brokers.Cluster, n *brokers.Node) (func() error, error) {
		return brokers.Cut(c.Around(n)...)
	}},
}

func failover(ctx context.Context, w *workspace.Workspace) error {
	list, err := contestants(ctx, w, true) // Kafka's jars are fetched while there is a network
	if w.Remove(); err == nil {
		err = brokers.Isolate()
	}
	fmt.Println("| seconds without acks=all | fault | times | p50 | p99 | longest |\n|---|---|---|---|---|---|")
	for i := 0; i < len(list) && err == nil; i++ {
		err = failovers(ctx, list[i], []int{*rounds, *kafkaRounds}[i])
	}
	return err
}

// failovers strikes the controller every other time.
func failovers(ctx context.Context, c *brokers.Cluster, rounds int) error {
	defer c.Close()
	if err := c.Start(ctx); err != nil {
		return err
	}
	if err := c.Create(ctx, probeTopic, probePartitions); err != nil {
		return err
	}
	for _, f := range faults {
		var took []float64
		for round := 0; round < rounds && wanted(f.name); round++ {
			victim, err := prepare(ctx, c, round%2)
			if err != nil {
				return err
			}
			began := time.Now()
			heal, err := f.strike(c, victim)
			if err == nil {
				err = available(ctx, c, victim)
			}
			took = append(took, time.Since(began).Seconds())
			if err := errors.Join(err, heal(), c.Start(ctx)); err != nil {
				return err
			}
		}
		if took != nil {
			fmt.Printf("| %s | %s | %d | %.2f | %.2f | %.2f |\n", name(c), f.name, rounds, quantile(took, 0.5),
				quantile(took, 0.99), slices.Max(took))
		}
	}
	return nil
}

// prepare waits until every broker leads its share, and names the one that comes so many behind the controller.
func prepare(ctx context.Context, c *brokers.Cluster, behind int) (*brokers.Node, error) {
	displaced := func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader != p.Replicas[0] || len(p.ISR) < len(p.Replicas)
	}
	for late := time.Now().Add(2 * time.Minute); ctx.Err() == nil && time.Now().Before(late); time.Sleep(probeEach) {
		controller, err := c.Controller()
		if err != nil || controller.Prefer() != nil {
			continue
		}
		victim := c.Nodes[(int(controller.ID)-1+behind)%len(c.Nodes)]
		m, err := victim.Metadata()
		if err == nil && len(m.Topics) > 0 && !slices.ContainsFunc(m.Topics[0].Partitions, displaced) {
			return victim, available(ctx, c, nil)
		}
	}
	return nil, errors.New("partitions do not get their preferred leaders")
}

// available returns when each partition has been written to by way of a broker other than one.
func available(ctx context.Context, c *brokers.Cluster, but *brokers.Node) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	acked := make(chan int32)
	for _, n := range c.Nodes {
		if n != but {
			go probe(ctx, n, acked)
		}
	}
	for seen := map[int32]bool{}; len(seen) < probePartitions; {
		select {
		case p := <-acked:
			seen[p] = true
		case <-ctx.Done():
			return fmt.Errorf("%d partitions of %d take records: %w", len(seen), probePartitions, ctx.Err())
		}
	}
	return nil
}

func probe(ctx context.Context, n *brokers.Node, acked chan<- int32) {
	var b batch.Builder
	b.Reset(batch.Options{})
	b.Add(time.Now().UnixMilli(), nil, make([]byte, 100), nil)
	v, _ := b.Finish()
	t := kmsg.ProduceRequestTopic{Topic: probeTopic}
	for p := range int32(probePartitions) {
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: v})
	}
	req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{t}}
	for ; ctx.Err() == nil; time.Sleep(probeEach) {
		resp, err := brokers.Ask[*kmsg.ProduceResponse](n, req)
		for i := 0; err == nil && i < probePartitions; i++ {
			if p := resp.Topics[0].Partitions[i]; p.ErrorCode == 0 {
				select {
				case acked <- p.Partition:
				case <-ctx.Done():
				}
			}
		}
	}
}
