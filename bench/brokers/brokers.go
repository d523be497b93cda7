// Package brokers runs a cluster on this machine, of Millrace or of Apache Kafka: on loopback, or with each broker in a
// network namespace whose links can be cut.
//
// Not its job: load, and what is made of faults.
//
// In: programs and a directory. Out: a Cluster, whose processes do not outlive this one.
package brokers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"millrace/bench/kafka"
	"millrace/bench/process"
	"millrace/internal/parallel"
	"millrace/test/wire"
)

// Founders is how many brokers a cluster begins with.
const Founders = 3

// Cluster is one, with Program or Kafka set.
type Cluster struct {
	Program  string
	Kafka    *kafka.Jars
	Dir      string
	Settings map[string]string // server properties of all
	Isolated bool              // in the namespaces of Isolate
	Nodes    []*Node           // node i+1

	id string
}

// Node is one broker.
type Node struct {
	*process.Process // of its last start
	ID               int32
	Addr, Admin      string
	Peer             string
	Data             string
	Args             []string // more, for Millrace
}

// Add plans so many more brokers, each in a rack of its own, which is named as its id.
func (c *Cluster) Add(count int) *Cluster {
	for range count {
		id := int32(len(c.Nodes) + 1)
		at := func() string {
			if c.Isolated {
				return fmt.Sprintf("%s:%d", host(id), process.FreePort())
			}
			return fmt.Sprintf("127.0.0.1:%d", process.FreePort())
		}
		data := filepath.Join(c.Dir, fmt.Sprint("node-", id))
		c.Nodes = append(c.Nodes, &Node{ID: id, Addr: at(), Admin: at(), Peer: at(), Data: data})
	}
	return c
}

// Addrs are for clients.
func (c *Cluster) Addrs() (list []string) {
	for _, n := range c.Nodes {
		list = append(list, n.Addr)
	}
	return list
}

func (c *Cluster) founders() string {
	var list []string
	for _, n := range c.Nodes[:Founders] {
		list = append(list, fmt.Sprintf("%d@%s", n.ID, n.Peer))
	}
	return strings.Join(list, ",")
}

// Command is that of a broker of Millrace.
func (c *Cluster) Command(n *Node) []string {
	words := []string{c.Program, "serve", "--node-id", fmt.Sprint(n.ID), "--peers", c.founders(), "--data", n.Data,
		"--listen", n.Addr, "--admin", n.Admin, "--set", fmt.Sprint("broker.rack=", n.ID)}
	if n.ID > Founders {
		words = append(words, "--peer-listen", n.Peer)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Settings)) {
		words = append(words, "--set", name+"="+c.Settings[name])
	}
	if c.Isolated {
		words = append(words, "--set", "allow.insecure=true", "--set", "peer.secret.file="+secretFile)
	}
	return slices.Concat(c.enter(n), words, n.Args)
}

// Launch starts a broker, and does not wait for it: it may need others.
func (c *Cluster) Launch(ctx context.Context, n *Node) (err error) {
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return err
	}
	if c.Kafka == nil {
		words, log := c.Command(n), filepath.Join(c.Dir, fmt.Sprintf("node-%d.log", n.ID))
		n.Process, err = process.Start(exec.Command(words[0], words[1:]...), log)
		return err
	}
	c.id = cmp.Or(c.id, kafka.NewClusterID())
	extra := map[string]string{
		"node.id": fmt.Sprint(n.ID), "controller.quorum.voters": c.founders(), "broker.rack": fmt.Sprint(n.ID),
		"listeners":            "PLAINTEXT://" + n.Addr + ",CONTROLLER://" + n.Peer,
		"advertised.listeners": "PLAINTEXT://" + n.Addr,
	}
	for _, of := range []string{"default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
		extra[of+".replication.factor"] = fmt.Sprint(Founders)
	}
	maps.Copy(extra, c.Settings)
	b, err := c.Kafka.Launch(ctx, kafka.Options{Dir: n.Data, Extra: extra, Cluster: c.id, Enter: c.enter(n)})
	if err == nil {
		n.Process = b.Process
	}
	return err
}

// Runs says whether its process does.
func (n *Node) Runs() bool { return n.Process != nil && n.Alive() }

// Start starts the brokers that do not run, and waits until the cluster is whole.
func (c *Cluster) Start(ctx context.Context) error {
	for _, n := range c.Nodes {
		if !n.Runs() {
			if err := c.Launch(ctx, n); err != nil {
				return err
			}
		}
	}
	return c.Whole(ctx)
}

// Whole waits until each broker knows all others, and all replicas to be in sync.
func (c *Cluster) Whole(ctx context.Context) error {
	late := time.Now().Add(2 * time.Minute)
	for _, n := range c.Nodes {
		for err := c.lacks(n); err != nil; err = c.lacks(n) {
			if i := slices.IndexFunc(c.Nodes, func(n *Node) bool { return !n.Runs() }); i >= 0 {
				return fmt.Errorf("brokers: node %d has ended\n%s", i+1, c.Nodes[i].LastWords())
			}
			if ctx.Err() != nil || time.Now().After(late) {
				return fmt.Errorf("brokers: node %d: %w\n%s", n.ID, err, n.LastWords())
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	return nil
}

func (c *Cluster) lacks(n *Node) error {
	if c.Kafka == nil && !strings.Contains(n.Log(), "millrace ready") {
		return errors.New("it is not ready")
	}
	m, err := n.Metadata()
	if err != nil {
		return err
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s-%d has %v in sync of %v", *t.Topic, p.Partition, p.ISR, p.Replicas)
			}
		}
	}
	if len(m.Brokers) != len(c.Nodes) {
		return fmt.Errorf("it knows %d brokers", len(m.Brokers))
	}
	return nil
}

// Ask sends one request to this very broker.
func Ask[T kmsg.Response](n *Node, req kmsg.Request) (answer T, err error) {
	conn, err := wire.Dial(n.Addr, 10*time.Second)
	if err != nil {
		return answer, err
	}
	defer conn.Close()
	resp, err := conn.Ask(req)
	answer, _ = resp.(T)
	return answer, err
}

// Metadata is of all topics.
func (n *Node) Metadata() (*kmsg.MetadataResponse, error) {
	return Ask[*kmsg.MetadataResponse](n, &kmsg.MetadataRequest{Version: 12})
}

// Controller is the node that leads the metadata quorum.
func (c *Cluster) Controller() (*Node, error) {
	q, err := c.Quorum()
	if err != nil {
		return nil, err
	}
	return c.Nodes[q.LeaderID-1], nil
}

// Quorum is as the first node tells it, while it has a leader.
func (c *Cluster) Quorum() (q kmsg.DescribeQuorumResponseTopicPartition, err error) {
	req := &kmsg.DescribeQuorumRequest{Version: 1, Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}
	resp, err := Ask[*kmsg.DescribeQuorumResponse](c.Nodes[0], req)
	if err != nil || len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].LeaderID < 1 {
		return q, fmt.Errorf("brokers: no controller: %+v, %v", resp, err)
	}
	return resp.Topics[0].Partitions[0], nil
}

// Prefer gives partitions their preferred leaders, where these are in sync.
func (n *Node) Prefer() error {
	_, err := Ask[*kmsg.ElectLeadersResponse](n, &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 5000})
	return err
}

// Create makes a topic of three replicas, two of which have to be in sync; configs are names and values in turn.
func (c *Cluster) Create(ctx context.Context, topic string, partitions int32, configs ...string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		return err
	}
	defer cl.Close()
	set := map[string]*string{"min.insync.replicas": new("2")}
	for pair := range slices.Chunk(configs, 2) {
		set[pair[0]] = &pair[1]
	}
	if _, err = kadm.NewClient(cl).CreateTopic(ctx, partitions, Founders, set, topic); err != nil {
		return err
	}
	for _, n := range c.Nodes { // some clients believe the first broker that has not heard of it
		for !n.knows(topic) {
			if time.Sleep(20 * time.Millisecond); !n.Runs() || ctx.Err() != nil {
				return fmt.Errorf("brokers: node %d does not hear of %s", n.ID, topic)
			}
		}
	}
	return nil
}

func (n *Node) knows(topic string) bool {
	m, err := n.Metadata()
	return err == nil &&
		slices.ContainsFunc(m.Topics, func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == topic })
}

// Restart is one step of a rolling restart.
func (c *Cluster) Restart(ctx context.Context, n *Node) error {
	if err := c.stop(n); err != nil {
		return err
	}
	return c.Start(ctx)
}

// Stop ends those that run, cleanly and all at once.
func (c *Cluster) Stop() error {
	return parallel.Do(len(c.Nodes), len(c.Nodes), func(i int) error {
		if !c.Nodes[i].Runs() {
			return nil
		}
		return c.stop(c.Nodes[i])
	})
}

func (c *Cluster) stop(n *Node) error {
	if code, err := n.Stop(time.Minute); err != nil || code != 0 && c.Kafka == nil {
		return fmt.Errorf("brokers: node %d stops with %d: %v\n%s", n.ID, code, err, n.LastWords())
	}
	return nil
}

// CPU is what the processes have used that run now.
func (c *Cluster) CPU() (used time.Duration) {
	for _, n := range c.Nodes {
		var t unix.Timespec
		if n.Runs() && unix.ClockGettime(int32(^n.Pid()<<3|2), &t) == nil { // as clock_getcpuclockid(3) makes it
			used += time.Duration(t.Nano())
		}
	}
	return used
}

// Close kills them.
func (c *Cluster) Close() {
	for _, n := range c.Nodes {
		n.Kill()
	}
}
