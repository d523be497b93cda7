package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/brokers"
	"millrace/bench/kafka"
	"millrace/bench/process"
	"millrace/bench/workspace"
	"millrace/protocol"
)

// noDelay is a setting that Kafka's container image has, too.
const noDelay = "group.initial.rebalance.delay.ms"

var settings = []string{"--set", noDelay + "=0"}

// stage starts the brokers that a run compares, and ends them.
type stage struct {
	*workspace.Workspace
	bin     string
	started int
	ends    []func()
}

// side is one broker, or a cluster.
type side struct {
	addrs   string                  // with commas between them
	restart func(addr string) error // kills that broker and starts it again
	rotate  func() error            // gives each partition to its next replica; nil: there is one broker
}

func (s *stage) close() {
	for _, end := range s.ends {
		end()
	}
	s.Remove()
}

func (s *stage) dir() string {
	s.started++
	return filepath.Join(s.Work, fmt.Sprint("diff-", s.started))
}

// kafka starts one node of Apache Kafka, or a cluster.
func (s *stage) kafka(ctx context.Context, cluster bool) (side, error) {
	jars, err := kafka.Fetch(ctx, filepath.Join(s.Cache, "compat"))
	if err != nil {
		return side{}, err
	}
	if cluster {
		return s.cluster(ctx, &brokers.Cluster{Kafka: jars})
	}
	b, err := jars.Start(ctx, kafka.Options{Dir: s.dir(), Wipe: true})
	if err != nil {
		return side{}, err
	}
	s.ends = append(s.ends, func() { _ = b.Stop() })
	return side{addrs: b.Addr}, nil
}

// millrace starts one broker, or a cluster. One broker has another number of cores after each restart, so that its
// partitions and groups change hands, too.
func (s *stage) millrace(ctx context.Context, cluster bool) (_ side, err error) {
	if s.bin == "" {
		if s.bin, err = process.Build(ctx, s.Work, ""); err != nil {
			return side{}, err
		}
	}
	if cluster {
		return s.cluster(ctx, &brokers.Cluster{Program: s.bin})
	}
	data, restarts := s.dir(), 0
	b, err := process.Serve(ctx, s.bin, data, "", time.Minute, settings...)
	if err != nil {
		return side{}, err
	}
	s.ends = append(s.ends, func() { b.Kill() })
	return side{addrs: b.Addr, restart: func(addr string) (err error) {
		b.Kill()
		restarts++
		b, err = process.Serve(ctx, s.bin, data, "", time.Minute,
			append([]string{"--listen", addr, "--cores", fmt.Sprint(restarts%3 + 1)}, settings...)...)
		return err
	}}, nil
}

func (s *stage) cluster(ctx context.Context, c *brokers.Cluster) (side, error) {
	c.Dir, c.Settings = s.dir(), map[string]string{noDelay: "0"}
	s.ends = append(s.ends, c.Add(brokers.Founders).Close)
	restart := func(addr string) error {
		c.Nodes[slices.Index(c.Addrs(), addr)].Kill()
		return c.Start(ctx)
	}
	return side{strings.Join(c.Addrs(), ","), restart, func() error { return rotate(c) }}, c.Start(ctx)
}

// rotate changes all leaders, and waits until each broker knows.
func rotate(c *brokers.Cluster) error {
	first := c.Nodes[0]
	m, err := first.Metadata()
	if err != nil {
		return err
	}
	req, before := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 30_000}, map[protocol.TopicPartition]int32{}
	for _, t := range m.Topics {
		asked := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: *t.Topic}
		for _, p := range t.Partitions {
			before[protocol.TopicPartition{Topic: t.TopicID, Partition: p.Partition}] = p.Leader
			next := slices.Index(p.Replicas, p.Leader) + 1
			asked.Partitions = append(asked.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{
				Partition: p.Partition, Replicas: slices.Concat(p.Replicas[next:], p.Replicas[:next])})
		}
		req.Topics = append(req.Topics, asked)
	}
	if _, err = brokers.Ask[*kmsg.AlterPartitionAssignmentsResponse](first, req); err != nil {
		return err
	}
	behind := func(n *brokers.Node) bool { return lags(n, before) }
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if err = first.Prefer(); err != nil || !slices.ContainsFunc(c.Nodes, behind) {
			return err
		}
	}
	return errors.New("diff: the leaders do not change")
}

// lags says that a broker still has a leader of before. Topics may have come and gone meanwhile.
func lags(n *brokers.Node, before map[protocol.TopicPartition]int32) bool {
	m, err := n.Metadata()
	if err != nil {
		return true
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if p.Leader == before[protocol.TopicPartition{Topic: t.TopicID, Partition: p.Partition}] {
				return true
			}
		}
	}
	return false
}
