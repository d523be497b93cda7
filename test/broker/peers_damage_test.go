package broker

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/brokers"
	"millrace/bench/process"
)

func (c trio) firstSegment(node, partition int) string {
	return filepath.Join(c.Nodes[node].Data, "log", "plain-"+strconv.Itoa(partition), "00000000000000000000.log")
}

// To delete a replica's directory is how operators of Kafka have it fetched anew.
func TestLostFilesAreFetchedAnew(t *testing.T) {
	c := planTrio(t).start()
	check := c.written("-r 3")
	must(t, c.Stop())
	must(t, os.RemoveAll(filepath.Dir(c.firstSegment(0, 0))))
	must(t, os.RemoveAll(filepath.Dir(c.firstSegment(1, 1))))
	must(t, os.Remove(c.firstSegment(2, 2)))
	must(t, os.Truncate(c.firstSegment(0, 3), 5000))
	must(t, os.Remove(c.firstSegment(1, 3)))
	c.start()
	await(t, "all have given way, and are back", func() bool {
		for _, n := range c.Nodes {
			if !strings.Contains(n.Log(), "a replica is truncated") {
				return false
			}
		}
		return c.inSync() == 12
	})
	check()
	must(t, c.Stop())
	for p := range 4 {
		copies := map[string]bool{}
		for node := range c.Nodes {
			b, err := os.ReadFile(c.firstSegment(node, p))
			must(t, err)
			copies[string(b)] = true
		}
		if len(copies) != 1 {
			t.Errorf("the replicas of partition %d differ", p)
		}
	}
}

func TestReplicasStayWhereNoneIsWhole(t *testing.T) {
	c := planTrio(t).start()
	c.written("-r 3")
	must(t, c.Stop())
	for node := range c.Nodes {
		must(t, os.Truncate(c.firstSegment(node, 0), 5000))
	}
	for _, n := range c.Nodes {
		must(t, c.Launch(t.Context(), n))
	}
	await(t, "two give way", func() bool { return c.inSync() == 10 })
	c.do("topic create later -p 3 -r 3")
	for p, w := int32(0), newCluster(t, c.Nodes[0].Addr); p < 3; p++ {
		w.produce("later", p, 10, 10) // so every follower has been heard by every leader since
	}
	must(t, c.Stop())
	for node := range c.Nodes {
		if info, err := os.Stat(c.firstSegment(node, 0)); err != nil || info.Size() != 5000 {
			t.Errorf("what node %d had left is gone: %v", node+1, err)
		}
	}
}

// inSync counts the replicas that are.
func (c trio) inSync() (n int) {
	m, err := c.Nodes[0].Metadata()
	if err != nil {
		return 0
	}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			n += len(p.ISR)
		}
	}
	return n
}

// The journal is well, and takes records until it is full. Whoever opens a FIFO waits as for a disk that hangs.
func TestLeaderWhoseSegmentsHangGivesWay(t *testing.T) {
	c := planTrio(t).start()
	c.do("topic create plain -p 1 -r 3")
	leader := c.firstLeader()
	dir := filepath.Join(leader.Data, "log", "plain-0")
	must(t, os.MkdirAll(dir, 0o700))
	must(t, syscall.Mkfifo(filepath.Join(dir, "partition.metadata"), 0o600))
	w := newCluster(t, leader.Addr, kgo.ProducerBatchCompression(kgo.NoCompression()))
	ctx, value := within(t, 2*time.Minute), make([]byte, 200_000)
	for range 500 {
		must(t, w.cl.ProduceSync(ctx, &kgo.Record{Topic: "plain", Value: value}).FirstErr())
	}
	if !strings.Contains(leader.Log(), "the disk does not answer") {
		t.Error("the leader has not said why it is silent")
	}
}

// Nobody is left to fence the dead, so all partitions look well.
func TestNoHealthWithoutAQuorum(t *testing.T) {
	c := planTrio(t).start()
	c.do("cluster health")
	for _, n := range c.Nodes[1:] {
		n.Kill()
	}
	c.Nodes = c.Nodes[:1]
	c.refuses("cluster health", "controller -1")
}

// The damage is found by one core, and the other replica offers its copy to another.
func TestDamagedReplicaMovesBeforeItIsMended(t *testing.T) {
	c := planTrio(t)
	c.Settings["broker.session.timeout.ms"] = "300000"
	c.Settings["replica.lag.time.max.ms"] = "300000"
	damaged := c.Nodes[0]
	damaged.Args = []string{"--cores", "2", "--set", "journal.count=2"} // a busy disk would get one
	c.start().written("-r 2")
	part := c.ledBy(damaged)
	m, err := damaged.Metadata()
	must(t, err)
	other := c.Nodes[m.Topics[0].Partitions[part].Replicas[1]-1]
	must(t, c.Stop())
	name := c.firstSegment(0, int(part))
	want, err := os.ReadFile(name)
	must(t, err)
	bad := bytes.Clone(want)
	bad[len(bad)/2] ^= 1
	must(t, os.WriteFile(name, bad, 0))
	c.start()
	leads := func(n *brokers.Node) bool {
		m, err := damaged.Metadata()
		return err == nil && m.Topics[0].Partitions[part].Leader == n.ID
	}
	await(t, "the preferred leader", func() bool { return damaged.Prefer() == nil && leads(damaged) })

	must(t, other.Freeze())
	await(t, "its giving way", func() bool {
		req := waitingFetch("plain", part)
		req.MaxWaitMillis = 0
		_, err := brokers.Ask[*kmsg.FetchResponse](damaged, req)
		return err == nil && leads(other)
	})
	mv := mover{t: t, p: &Process{Broker: &process.Broker{Admin: damaged.Admin}}}
	for _, core := range []int{0, 1, 0} { // wherever it was
		await(t, "the move", func() bool { return mv.moveTo("plain", int(part), core) })
	}
	other.Signal(syscall.SIGCONT)

	await(t, "its return", func() bool { return c.inSync() == 8 })
	must(t, c.Stop())
	if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
		t.Errorf("it is in sync with its damaged copy: %v", err)
	}
}
