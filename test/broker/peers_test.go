package broker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/brokers"
	"millrace/bench/process"
	"millrace/protocol"
	"millrace/test/wire"
)

// trio is a cluster of the real program, on both engines and with different numbers of cores.
type trio struct {
	*brokers.Cluster
	t *testing.T
}

func planTrio(t *testing.T) trio {
	t.Parallel()
	c := &brokers.Cluster{Program: Binary(t), Dir: t.TempDir(), Settings: map[string]string{
		"offsets.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0", "journal.max.bytes": "67108864"}}
	c.Add(brokers.Founders).Nodes[1].Args = []string{"--io", "epoll", "--cores", "1"}
	t.Cleanup(func() {
		c.Close()
		for _, n := range c.Nodes {
			if t.Failed() && n.Process != nil {
				t.Logf("node %d:\n%s", n.ID, n.LastWords())
			}
		}
	})
	return trio{c, t}
}

func (c trio) start() trio {
	c.t.Helper()
	must(c.t, c.Start(c.t.Context()))
	return c
}

func (c trio) try(line string) (code int, out, errs string) {
	p := &Process{Broker: &process.Broker{Addr: strings.Join(c.Addrs(), ",")}}
	return p.cli(c.t, "", strings.Fields(line)...)
}

func (c trio) do(line string) string {
	c.t.Helper()
	code, out, errs := c.try(line)
	if code != 0 {
		c.t.Fatalf("%s: code %d\n%s%s", line, code, out, errs)
	}
	return out
}

func (c trio) refuses(line, words string) {
	c.t.Helper()
	if code, _, errs := c.try(line); code != 1 || !strings.Contains(errs, words) {
		c.t.Fatalf("%s: code %d, %s", line, code, errs)
	}
}

// awaitRunning waits until all that run know of so many brokers.
func (c trio) awaitRunning(count int) {
	for _, n := range c.Nodes {
		await(c.t, "fencing", func() bool { m, err := n.Metadata(); return !n.Runs() || err == nil && len(m.Brokers) == count })
	}
}

// written makes a topic with records in it, and returns the check that they are there.
func (c trio) written(create string) (check func()) {
	c.do("topic create plain -p 4 " + create)
	for p, w := int32(0), newCluster(c.t, c.Nodes[0].Addr); p < 4; p++ {
		w.produce("plain", p, 1000, 900)
	}
	read := func() []string { return slices.Sorted(strings.Lines(c.do("topic consume plain -e"))) }
	want := read()
	return func() {
		c.t.Helper()
		if got := read(); len(got) != 4000 || !slices.Equal(got, want) {
			c.t.Fatalf("%d records, or other ones", len(got))
		}
	}
}

func (c trio) replicasOn(id int32) (n int) {
	m, err := c.Nodes[2].Metadata()
	must(c.t, err)
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, id) {
				n++
			}
		}
	}
	return n
}

func TestOneNodeGrowsAndIsOutlived(t *testing.T) {
	c := planTrio(t)
	alone := Start(t, c.Nodes[0].Data, "--listen", c.Nodes[0].Addr, "--set", "offsets.topic.num.partitions=3")
	check := c.written("")
	c.do("group seek billing --to end --topic plain")
	alone.Stop(t)
	c.start().do("cluster balance --replicas 3 --execute")
	await(t, "three voters", func() bool { return c.voters() == 3 })
	c.Nodes[0].Kill()
	c.Nodes = c.Nodes[1:]
	await(t, "fencing", func() bool { m, err := c.Nodes[0].Metadata(); return err == nil && len(m.Brokers) == 2 })
	if check(); !strings.Contains(c.do("group describe billing"), "1000") {
		t.Error("the group's offsets are gone")
	}
}

func (c trio) voters() int {
	q, _ := c.Quorum()
	return len(q.CurrentVoters)
}

func TestBrokerIsReplaced(t *testing.T) {
	c := planTrio(t).start()
	check := c.written("-r 3")
	c.Add(1)
	if c.start().do("cluster balance"); c.replicasOn(4) != 0 {
		t.Fatal("a dry run has moved replicas")
	}
	c.do("config set broker 1 leader.replication.throttled.rate=7654321")
	rates := func() string { return c.do("config describe broker 1") }
	await(t, "an operator's throttle", func() bool { return strings.Contains(rates(), "7654321") })
	c.do("cluster balance --execute --throttle 1234567")
	await(t, "that throttle alone", func() bool {
		now := rates()
		return strings.Contains(now, "7654321") && !strings.Contains(now, "1234567")
	})
	c.refuses("cluster unregister 2", "drain 2")
	await(t, "a quarter of the replicas", func() bool { return c.replicasOn(4) == 3 })
	c.refuses("cluster drain 44 --execute", "no broker 44")
	c.refuses("cluster unregister 2 --force", "broker 2 runs")
	c.do("cluster drain 2 --execute")
	await(t, "the refusal for its vote", func() bool {
		code, _, errs := c.try("cluster unregister 2")
		return code == 1 && strings.Contains(errs, "voters remove 2")
	})
	c.do("cluster voters add 4")
	c.do("cluster voters remove 2")
	_, err := c.Nodes[1].Stop(readyWait)
	must(t, err)
	c.do("cluster unregister 2")
	if check(); c.replicasOn(2) != 0 || c.voters() != 3 {
		t.Error(c.do("cluster status"))
	}
}

func TestQuorumIsRecovered(t *testing.T) {
	c := planTrio(t).start()
	check := c.written("-r 3")
	c.Close()
	c.do("recover-quorum --others-are-lost --data " + c.Nodes[0].Data)
	must(t, errors.Join(os.RemoveAll(c.Nodes[1].Data), os.RemoveAll(c.Nodes[2].Data)))
	c.start()
	check()
}

// stopInTurn has the last one named be the last in sync. Of brokers that stop together any may be that.
func (c trio) stopInTurn(first, second, last int) {
	c.t.Helper()
	for _, i := range []int{first, second} {
		_, err := c.Nodes[i].Stop(readyWait)
		must(c.t, err)
		await(c.t, "its leaving", func() bool {
			m, err := c.Nodes[last].Metadata()
			return err == nil && !slices.Contains(m.Topics[0].Partitions[0].ISR, c.Nodes[i].ID)
		})
	}
	c.Nodes[last].Kill() // alone it would wait for a quorum to hear of its stop
}

func (c trio) removeLogs(n *brokers.Node) {
	for _, dir := range []string{"journal", "checkpoint", "log"} {
		must(c.t, os.RemoveAll(filepath.Join(n.Data, dir)))
	}
}

// A broker that has lost its records tells the cluster, even if a start in between got as far as opening its storage.
func TestEmptiedBrokerSaysSo(t *testing.T) {
	c := planTrio(t).start()
	check := c.written("-r 3")
	n := c.Nodes[0]
	c.stopInTurn(0, 1, 2)
	c.removeLogs(n)
	obstacle := filepath.Join(n.Data, "groups") // is listed when storage is open
	must(t, errors.Join(os.RemoveAll(obstacle), os.WriteFile(obstacle, nil, 0o600)))
	for _, n := range c.Nodes {
		must(t, c.Launch(t.Context(), n))
	}
	await(t, "the end of its start", func() bool { return !n.Runs() })
	if !strings.Contains(n.Log(), "storage open") {
		t.Fatal("the start did not get as far as its storage")
	}
	must(t, os.Remove(obstacle))
	c.start()
	if check(); !strings.Contains(n.Log(), "acknowledged records may be lost here") {
		t.Error("it does not say so")
	}
}

// The way out of the loss of the only replica that was in sync must not empty the others.
func TestUncleanElectionPassesOverAnEmptiedBroker(t *testing.T) {
	c := planTrio(t).start()
	check := c.written("-r 3")
	n := c.Nodes[0]
	c.stopInTurn(2, 1, 0)
	c.removeLogs(n)
	for _, n := range c.Nodes {
		must(t, c.Launch(t.Context(), n))
	}
	for _, n := range c.Nodes {
		await(t, "its start", func() bool { return strings.Contains(n.Log(), "millrace ready") })
	}
	if !strings.Contains(n.Log(), `wait for an unclean election" partitions=4`) || c.inSync() != 0 {
		t.Errorf("%d replicas are in sync, or it does not say what they wait for", c.inSync())
	}
	await(t, "the election", func() bool {
		_, err := brokers.Ask[*kmsg.ElectLeadersResponse](n,
			&kmsg.ElectLeadersRequest{Version: 2, ElectionType: 1, TimeoutMillis: 5000})
		return err == nil && c.inSync() == 12
	})
	check()
}

func TestDamagedLeaderLosesNothing(t *testing.T) {
	c := planTrio(t).start()
	check := c.written("-r 3")
	must(t, c.Stop())
	logs, _ := filepath.Glob(filepath.Join(c.Nodes[0].Data, "log/plain-*/*.log"))
	for _, name := range logs {
		b, err := os.ReadFile(name)
		must(t, err)
		b[len(b)/2] ^= 1
		must(t, os.WriteFile(name, b, 0))
	}
	c.start()
	leads := func() bool {
		_ = c.Nodes[0].Prefer() // tried again
		m, err := c.Nodes[0].Metadata()
		return err == nil && !slices.ContainsFunc(m.Topics[0].Partitions,
			func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader != p.Replicas[0] })
	}
	for range 2 { // the second time from what it has fetched anew
		await(t, "the preferred leaders", leads)
		check()
	}
	if said := c.Nodes[0].Log(); len(logs) != 4 || !strings.Contains(said, "damage") {
		t.Errorf("%d logs were damaged, and the broker says:\n%s", len(logs), said)
	}
}

func TestRollingRestartFailsNoRecord(t *testing.T) {
	c := planTrio(t).start()
	must(t, c.Create(t.Context(), "plain", 6))
	cl := dialled(t, "", kgo.SeedBrokers(c.Addrs()...), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.MetadataMinAge(100*time.Millisecond))
	var done atomic.Bool
	var writer sync.WaitGroup
	var want []string
	writer.Go(func() {
		for i := 0; !done.Load(); i++ {
			r := &kgo.Record{Topic: "plain", Value: fmt.Appendf(nil, "%08d", i)}
			if err := cl.ProduceSync(within(t, time.Minute), r).FirstErr(); err != nil {
				t.Error(err)
				return
			}
			want = append(want, string(r.Value))
		}
	})
	var err error
	for _, n := range c.Nodes {
		err = errors.Join(err, c.Restart(t.Context(), n), n.Prefer())
	}
	done.Store(true)
	writer.Wait()
	must(t, err)
	if got := slices.Sorted(strings.FieldsSeq(c.do("topic consume plain -e"))); want == nil || !slices.Equal(got, want) {
		t.Errorf("%d records of %d", len(got), len(want))
	}
}

// Some clients get over a broker that sends them on, but not over one that is gone.
func TestLeavingBrokerWaitsForItsClients(t *testing.T) {
	c := planTrio(t)
	c.Settings["broker.session.timeout.ms"] = "300000" // far longer than this test waits
	c.Nodes[0].Args = []string{"--stop-timeout", "10m"}
	must(t, c.start().Create(t.Context(), "plain", 6))
	leaver := c.Nodes[0]
	client, err := wire.Dial(leaver.Addr, time.Minute)
	must(t, err)
	defer client.Close()
	leaver.Signal(syscall.SIGTERM)
	answers := 0
	await(t, "fifty answers that name only the others", func() bool {
		resp, err := client.Ask(&kmsg.MetadataRequest{Version: 12})
		must(t, err)
		m := resp.(*kmsg.MetadataResponse)
		if len(m.Brokers) == 2 && m.ControllerID != leaver.ID && !slices.ContainsFunc(m.Topics[0].Partitions,
			func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == leaver.ID }) {
			answers++
		}
		return answers == 50
	})
	must(t, client.Close())
	if code, err := leaver.Wait(readyWait); code != 0 || err != nil {
		t.Errorf("without clients it ends with %d, %v", code, err)
	}
}

func TestLeavingBrokerKeepsItsStopTimeout(t *testing.T) {
	c := planTrio(t)
	c.Settings["broker.session.timeout.ms"] = "300000"
	c.Nodes[0].Args = []string{"--stop-timeout", "20s"}
	client, err := wire.Dial(c.start().Nodes[0].Addr, time.Minute)
	must(t, err)
	defer client.Close()
	_, err = client.Ask(&kmsg.ApiVersionsRequest{})
	must(t, err)
	c.Nodes[0].Signal(syscall.SIGTERM)
	if code, err := c.Nodes[0].Wait(time.Minute); code != 0 || err != nil {
		t.Errorf("beside a client that stays it ends with %d, %v", code, err)
	}
}

func TestLeavingBrokerIsNamedWhileItLeads(t *testing.T) {
	c := planTrio(t)
	c.Settings["broker.session.timeout.ms"] = "300000"
	c.Nodes[0].Args = []string{"--stop-timeout", "10m"}
	check := c.start().written("-r 1")
	client, err := wire.Dial(c.Nodes[0].Addr, time.Minute)
	must(t, err)
	defer client.Close()
	_, err = client.Ask(&kmsg.ApiVersionsRequest{})
	must(t, err)
	c.Nodes[0].Signal(syscall.SIGTERM)
	for _, n := range c.Nodes {
		await(t, "the news", func() bool { return strings.Contains(n.Log(), "shutting_down=true") })
	}
	check()
}

func TestLostBrokerIsUnregisteredByForce(t *testing.T) {
	c := planTrio(t)
	c.Add(1)
	check := c.start().written("-r 4")
	c.Nodes[3].Kill()
	c.Nodes = c.Nodes[:3]
	c.refuses("cluster unregister 4", "--force")
	c.awaitRunning(3)
	c.do("cluster unregister 4 --force")
	await(t, "three registered brokers", func() bool {
		all, err := brokers.Ask[*kmsg.DescribeClusterResponse](c.Nodes[0],
			&kmsg.DescribeClusterRequest{Version: 2, EndpointType: 1, IncludeFencedBrokers: true})
		return err == nil && len(all.Brokers) == 3
	})
	check()
}

// A leader is named only in answers that can say where it is (KIP-951).
func TestLeaderHints(t *testing.T) {
	c := planTrio(t).start()
	c.written("-r 1")
	m, err := c.Nodes[0].Metadata()
	must(t, err)
	topic := m.Topics[0]
	p := topic.Partitions[slices.IndexFunc(topic.Partitions,
		func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader != c.Nodes[0].ID })]
	for version, want := range map[int16]int32{12: -1, 15: -1, 16: p.Leader} {
		req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		req.Version, part.Partition = version, p.Partition
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: *topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		resp, err := brokers.Ask[*kmsg.FetchResponse](c.Nodes[0], req)
		must(t, err)
		got := resp.Topics[0].Partitions[0]
		if got.ErrorCode != int16(protocol.NotLeaderOrFollower) || got.CurrentLeader.LeaderID != want ||
			(len(resp.Brokers) == 1) != (want >= 0) {
			t.Errorf("version %d: %+v, brokers %+v", version, got, resp.Brokers)
		}
	}
}

// A leader asks the controller before it says so; the fetch's other partitions are served with that answer.
func TestBeyondTheEndInACluster(t *testing.T) {
	c := planTrio(t).start()
	c.written("-r 3")
	for _, n := range c.Nodes {
		await(t, "what it leads is out of range", func() bool {
			m, err := n.Metadata()
			must(t, err)
			req, led := waitingFetch("plain", 0), []kmsg.FetchRequestTopicPartition(nil)
			for _, p := range m.Topics[0].Partitions {
				part := req.Topics[0].Partitions[0]
				if part.Partition = p.Partition; p.Leader == n.ID {
					led = append(led, part)
				}
			}
			if len(led) == 0 {
				return false
			}
			led[len(led)-1].FetchOffset, req.Topics[0].Partitions = 1001, led
			got := exchange(t, dial(t, n.Addr), req).(*kmsg.FetchResponse).Topics[0].Partitions
			return got[len(got)-1].ErrorCode == int16(protocol.OffsetOutOfRange) &&
				(len(got) == 1 || len(got[0].RecordBatches) > 0)
		})
	}
}

// A follower that comes back with all records lacks only the high watermark. A throttle must not keep it for good.
func TestThrottledFollowerLearnsWhatIsCommitted(t *testing.T) {
	c := planTrio(t).start()
	must(t, c.Create(t.Context(), "plain", 1, "leader.replication.throttled.replicas", "*"))
	m, err := c.Nodes[0].Metadata()
	must(t, err)
	replicas := m.Topics[0].Partitions[0].Replicas
	leader, follower := c.Nodes[replicas[0]-1], c.Nodes[replicas[1]-1]
	c.do(fmt.Sprintf("config set broker %d leader.replication.throttled.rate=1", leader.ID))
	w := newCluster(t, leader.Addr)
	w.produce("plain", 0, 10, 100)
	follower.Kill() // before it has saved the watermark
	must(t, c.Start(t.Context()))
	await(t, "the records at the follower", func() bool {
		req := waitingFetch("plain", 0)
		req.MaxWaitMillis = 0
		resp, err := brokers.Ask[*kmsg.FetchResponse](follower, req)
		return err == nil && resp.Topics[0].Partitions[0].HighWatermark == 10
	})
}

// sources notes which brokers a client has had records from.
type sources struct{ bits atomic.Int32 }

func (s *sources) OnFetchBatchRead(b kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	s.bits.Or(1 << b.NodeID)
}

// Each replica deletes by its own segments. What the one in a consumer's rack has no more, the leader serves.
func TestRackThatHasDeletedMore(t *testing.T) {
	c := planTrio(t)
	c.Settings["replica.selector.class"] = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	c.start().written("-r 3")
	m, err := c.Nodes[0].Metadata()
	must(t, err)
	p := m.Topics[0].Partitions[0]
	follower := c.Nodes[p.Leader%3]
	c.do(fmt.Sprint("config set broker ", follower.ID, " log.retention.ms=1"))
	await(t, "retention", func() bool { return strings.Count(follower.Log(), "deleted by retention") >= 4 })
	cl := dialled(t, c.Nodes[0].Addr, kgo.Rack(fmt.Sprint(follower.ID)), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"plain": {p.Partition: kgo.NewOffset().AtStart()}}))
	got := cl.PollFetches(within(t, 30*time.Second))
	if must(t, got.Err()); got.Records()[0].Offset != 0 {
		t.Errorf("it begins at %d", got.Records()[0].Offset)
	}
}

func TestConsumersReadInTheirRack(t *testing.T) {
	c := planTrio(t)
	c.Settings["replica.selector.class"] = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	c.start().written("-r 3")
	var from sources
	cl := dialled(t, c.Nodes[0].Addr, kgo.Rack("3"), kgo.ConsumeTopics("plain"), kgo.WithHooks(&from),
		kgo.FetchMaxWait(100*time.Millisecond))
	for n, ctx := 0, within(t, time.Minute); n < 4000; {
		got := cl.PollFetches(ctx)
		must(t, got.Err())
		n += got.NumRecords()
	}
	if from.bits.Load() != 1<<3 {
		t.Errorf("read from brokers %b", from.bits.Load())
	}
}
