package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/brokers"
)

// clusterFaults is for how long one run has them.
const clusterFaults = 30 * time.Second

// nemesis does harm to three brokers, each with a network namespace and a disk of its own.
type nemesis struct {
	*trial
	ctx   context.Context
	c     *brokers.Cluster
	disks []*machine
	deck  []int // faults to come: all have their turn
}

// A fault returns how it is healed. Brokers that it has ended are started again after that.
var harms = []struct {
	name string
	do   func(m *nemesis, n *brokers.Node) (heal func() error, err error)
}{
	{"kill", func(_ *nemesis, n *brokers.Node) (func() error, error) { n.Kill(); return nil, nil }},
	{"kill-all", func(m *nemesis, _ *brokers.Node) (func() error, error) { m.c.Close(); return nil, nil }},
	{"stop", (*nemesis).stop},
	{"pause", func(_ *nemesis, n *brokers.Node) (func() error, error) {
		n.Signal(syscall.SIGSTOP)
		return func() error { n.Signal(syscall.SIGCONT); return nil }, nil
	}},
	{"power", func(m *nemesis, n *brokers.Node) (func() error, error) { return nil, m.cutPower(n) }},
	{"power-all", func(m *nemesis, _ *brokers.Node) (func() error, error) { return nil, m.cutPower(m.c.Nodes...) }},
	{"partition", func(m *nemesis, n *brokers.Node) (func() error, error) { return brokers.Cut(m.c.Around(n)...) }},
	{"one-way", func(m *nemesis, n *brokers.Node) (func() error, error) {
		ways, side := m.c.Around(n), m.rng.IntN(2)
		return brokers.Cut(ways[side], ways[side+2])
	}},
	{"partial", func(m *nemesis, n *brokers.Node) (func() error, error) { return brokers.Cut(m.c.Around(n)[:2]...) }},
	{"slow-disk", func(m *nemesis, n *brokers.Node) (func() error, error) { return m.delay(n, 100*time.Millisecond) }},
	{"stalled-disk", func(m *nemesis, n *brokers.Node) (func() error, error) { return m.delay(n, time.Hour) }},
	{"full-disk", func(m *nemesis, n *brokers.Node) (func() error, error) {
		if err := m.c.Whole(m.ctx); err != nil { // a broker that is starting would refuse, as it should
			return nil, err
		}
		b := &ballast{filepath.Join(m.disks[n.ID-1].mount, "ballast")}
		return b.drop, b.fill()
	}},
	{"demote", func(m *nemesis, n *brokers.Node) (func() error, error) {
		return func() error { return m.operate("voters", "add", n) }, m.operate("voters", "remove", n)
	}},
	{"replace", (*nemesis).replace},
	{"reassign", (*nemesis).reassign},
}

func (t *trial) cluster(ctx context.Context) error {
	if _, err := exec.LookPath("kcat"); err != nil {
		return fmt.Errorf("%w: no kcat", errSkipped)
	}
	m := &nemesis{trial: t, ctx: ctx}
	for round := 0; round < t.rounds && len(t.findings) == 0; round++ {
		if err := m.run(round); err != nil {
			return err
		}
	}
	return nil
}

func (m *nemesis) run(round int) error {
	defer func(before int) {
		for len(m.undo) > before {
			m.undone()
		}
	}(len(m.undo))
	if err := m.build(round); err != nil {
		return err
	}
	load, err := startClusterLoad(m.ctx, m.c)
	if m.later(load.abandon); err != nil {
		return err
	}
	for until := time.Now().Add(clusterFaults); time.Now().Before(until); {
		if err := cmp.Or(m.ctx.Err(), m.strike()); err != nil {
			return err
		}
	}
	if err := m.c.Whole(m.ctx); err != nil {
		return err
	}
	found, err := load.finish(m.count)
	for kind, list := range found {
		m.finding("run %d: %d × %s, as: %s", round, len(list), kind, list[0])
	}
	if err == nil && len(found) == 0 {
		m.passed++
	}
	m.detail("run %d: %v", round, m.figure)
	return err
}

func (m *nemesis) count(what string, n int) {
	if i := slices.Index([]string{"sent", "acked", "reads"}, what); i >= 0 {
		m.before[i] += n
		return
	}
	had, _ := m.figure[what].(int)
	m.figure[what] = had + n
}

func (m *nemesis) build(round int) error {
	m.disks, m.c = nil, &brokers.Cluster{Program: m.bin, Dir: m.scratch, Isolated: true, Settings: map[string]string{
		"durability": m.durability, "memory.bytes": fmt.Sprint(128 << 20), "journal.max.bytes": fmt.Sprint(64 << 20),
		"min.insync.replicas": "2", "replica.lag.time.max.ms": "3000", "leader.imbalance.check.interval.seconds": "2",
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3",
		"write.through.min.bytes":          "8192",
		"group.initial.rebalance.delay.ms": "0", "group.consumer.min.heartbeat.interval.ms": "500",
		"group.consumer.heartbeat.interval.ms": "500",
		"replica.selector.class":               "org.apache.kafka.common.replica.RackAwareReplicaSelector",
	}}
	for i, n := range m.c.Add(brokers.Founders).Nodes {
		if err := os.MkdirAll(n.Data, 0o755); err != nil {
			return err
		}
		disk, err := newMachine(m.ctx, n.Data, diskKind{fs: "ext4", ours: true, size: imageBase})
		if err != nil {
			return err
		}
		m.later(func() { _ = disk.clear() })
		if err := disk.powerOn(); err != nil {
			return err
		}
		m.disks, n.Data = append(m.disks, disk), filepath.Join(disk.mount, "data")
		n.Args = []string{"--io", m.life(round + i).io, "--cores", fmt.Sprint(1 + m.rng.IntN(2))}
	}
	m.later(m.c.Close)
	return m.c.Start(m.ctx)
}

// strike lets one fault last for less than a session or for more. The next may come before the cluster has recovered.
func (m *nemesis) strike() error {
	if len(m.deck) == 0 {
		m.deck = m.rng.Perm(len(harms))
	}
	harm, n := harms[m.deck[0]], m.c.Nodes[m.rng.IntN(len(m.c.Nodes))]
	m.deck = m.deck[1:]
	if m.durability == "write" && harm.name == "power-all" {
		return nil // that is not promised
	}
	m.detail("%s  %s of node %d", time.Now().UTC().Format(time.StampMilli), harm.name, n.ID)
	m.count(harm.name, 1)
	heal, err := harm.do(m, n)
	ended := slices.DeleteFunc(slices.Clone(m.c.Nodes), (*brokers.Node).Runs)
	most := 6 * time.Second
	if len(ended) > 0 {
		most = 2 * time.Second
	}
	if time.Sleep(time.Duration(m.rng.Int64N(int64(most)))); heal != nil {
		err = errors.Join(err, heal())
	}
	for _, n := range ended {
		err = errors.Join(err, m.c.Launch(m.ctx, n))
	}
	time.Sleep(m.moment())
	for _, n := range m.c.Nodes {
		if !n.Runs() {
			err = errors.Join(err, fmt.Errorf("node %d has ended after %s:\n%s", n.ID, harm.name, n.LastWords()))
		}
	}
	return err
}

func (m *nemesis) stop(n *brokers.Node) (func() error, error) {
	if code, err := n.Stop(time.Minute); err != nil || code != 0 {
		return nil, fmt.Errorf("node %d stops with %d: %v\n%s", n.ID, code, err, n.LastWords())
	}
	return nil, nil
}

func (m *nemesis) cutPower(nodes ...*brokers.Node) (err error) {
	if m.durability == "write" { // one at a time may lose what it has acknowledged
		err = m.c.Whole(m.ctx)
	}
	for _, n := range nodes {
		n.Signal(syscall.SIGSTOP) // all at one moment
	}
	for _, n := range nodes {
		disk := m.disks[n.ID-1]
		_, failed := disk.powerOff(m.rng)
		n.Kill()
		err = errors.Join(err, failed, disk.clear(), disk.powerOn())
		if name := filepath.Join(n.Data, "exposed"); m.durability == "write" { // the kernel would have booted
			err = errors.Join(err, os.WriteFile(name, []byte("the boot before"), 0o644))
		}
	}
	return err
}

func (m *nemesis) delay(n *brokers.Node, d time.Duration) (func() error, error) {
	disk := m.disks[n.ID-1].disk
	disk.delay.Store(int64(d))
	return func() error { disk.delay.Store(0); return nil }, nil
}

// operate is an operator who waits for a whole cluster, and tries again.
func (m *nemesis) operate(noun, verb string, n *brokers.Node) (err error) {
	for range 5 {
		if err := m.c.Whole(m.ctx); err != nil {
			return err
		}
		out, failed := exec.Command(m.bin, "cluster", noun, verb, fmt.Sprint(n.ID), "--brokers",
			n.Addr).CombinedOutput()
		if failed == nil || err != nil && bytes.Contains(out, []byte("VOTER")) { // the last try has done it
			return nil
		}
		err = fmt.Errorf("%s %s %d: %s", noun, verb, n.ID, out)
	}
	return err
}

// replace gives a broker an empty disk, and that its vote.
func (m *nemesis) replace(n *brokers.Node) (func() error, error) {
	if err := m.c.Whole(m.ctx); err != nil {
		return nil, err
	}
	n.Kill()
	return nil, errors.Join(os.RemoveAll(n.Data), m.c.Launch(m.ctx, n), m.operate("voters", "add", n))
}

// reassign takes a broker's replicas away, and gives them back.
func (m *nemesis) reassign(n *brokers.Node) (func() error, error) {
	assign := func(without int32) (err error) {
		t := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: clusterTopic}
		for p := range int32(clusterPartitions) {
			t.Partitions = append(t.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p,
				Replicas: slices.DeleteFunc([]int32{p%3 + 1, (p+1)%3 + 1, (p+2)%3 + 1},
					func(id int32) bool { return id == without })})
		}
		req := &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{t}}
		for range 5 {
			resp, failed := brokers.Ask[*kmsg.AlterPartitionAssignmentsResponse](n, req)
			if err = fmt.Errorf("reassignment: %+v, %v", resp, failed); failed != nil {
				time.Sleep(time.Second)
			} else if resp.Topics[0].Partitions[0].ErrorCode == 0 {
				return nil
			}
		}
		return err
	}
	return func() error { return assign(0) }, assign(n.ID)
}
