package broker

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/brokers"
	"millrace/bench/process"
)

// What is wrong with one partition or broker is neither hidden, nor does it hide all others.

// prints checks the exit code of a command, and all that it prints.
func (p *Process) prints(t *testing.T, line string, code int, want string) {
	t.Helper()
	got, out, errs := p.cli(t, "", strings.Fields(line)...)
	if got != code || !regexp.MustCompile("(?s)"+want).MatchString(out+errs) {
		t.Errorf("%s: code %d, want %d and %s\n%s%s", line, got, code, want, out, errs)
	}
}

func nodeProcess(n *brokers.Node) *Process {
	return &Process{Broker: &process.Broker{Addr: n.Addr, Admin: n.Admin}}
}

func TestCommandsBesideAPartitionSetAside(t *testing.T) {
	t.Parallel()
	p := Start(t, "", small...)
	for _, topic := range []string{"good", "lost"} {
		createTopic(t, client(t, p), topic, 1, nil)
		must(t, send(t, p, topic, "old"))
	}
	p.prints(t, "group seek g --to start --topic good --topic lost", 0, "")
	p.prints(t, "cluster health", 0, "true")
	p.Stop(t)
	must(t, os.Remove(filepath.Join(p.Dir, "log", "lost-0", "00000000000000000000.log")))
	p = Start(t, p.Dir, small...)

	p.prints(t, "cluster health", 1, `false.*set aside \[lost/0\]`)
	p.prints(t, "group describe -s g", 0, `Empty.* >=1\n`)
	begun(t, p, "open", "good")
	p.prints(t, "txn blocking", 1, `good .*open.*lost/0: .*KAFKA_STORAGE_ERROR`)
	askUntil(t, p, &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "lost", Partitions: []int32{0}}},
	}, func(r *kmsg.DescribeProducersResponse) bool {
		return r.Topics[0].Partitions[0].ErrorCode == kerr.KafkaStorageError.Code
	})
}

// spread makes a topic with one partition on each broker, and a record in each.
func (c trio) spread(topic string) {
	c.do("topic create " + topic + " -p 3 -r 1")
	cl := dialled(c.t, c.Nodes[0].Addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for n := range int32(3) {
		must(c.t, cl.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Partition: n}).FirstErr())
	}
	cl.Close()
}

// shareFromStart makes a share group with the three partitions of a topic before it, and returns its coordinator.
func (c trio) shareFromStart(group, topic string) (at *brokers.Node) {
	c.do("group seek other --to end --topic " + topic) // now there are coordinators
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic:      topic,
		Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 0}, {Partition: 1}, {Partition: 2}},
	}}}
	await(c.t, "offsets of "+group, func() bool {
		for _, at = range c.Nodes {
			if r, err := brokers.Ask[*kmsg.AlterShareGroupOffsetsResponse](at, req); err == nil && r.ErrorCode == 0 {
				return true
			}
		}
		return false
	})
	return at
}

func TestCommandsBesideABrokerThatIsAway(t *testing.T) {
	c := planTrio(t)
	c.Settings["offsets.topic.replication.factor"] = "1" // groups are away with their broker
	c.start().spread("t")
	groups := ""
	for i := range 6 {
		groups += fmt.Sprint(" g", i)
		c.do(fmt.Sprint("group seek --to start --topic t g", i))
	}
	_, err := c.Nodes[2].Stop(readyWait)
	must(t, err)
	c.awaitRunning(2)
	p := nodeProcess(c.Nodes[0])
	p.prints(t, "topic trim-prefix t -o 1", 1, `t/\d +OK.*1 of 3`)
	p.prints(t, "group delete"+groups, 1, `g\d +OK.*2 of 6`)
}

func TestCommandsBesideABrokerOutOfReach(t *testing.T) {
	c := planTrio(t)
	c.start().spread("t")
	group := "g"
	for c.shareFromStart(group, "t") == c.Nodes[2] {
		group += "g"
	}
	_, err := c.Nodes[2].Stop(readyWait)
	must(t, err)
	c.Nodes[2].Args = []string{"--set", "advertised.listeners=PLAINTEXT://127.0.0.1:1"}
	must(t, c.Launch(t.Context(), c.Nodes[2]))
	must(t, c.Whole(t.Context()))
	p := nodeProcess(c.Nodes[0])
	p.prints(t, "cluster health", 0, "broker 3 did not say")
	p.prints(t, "topic describe t", 0, "BROKER_NOT_AVAILABLE")
	p.prints(t, "group describe "+group, 0, "BROKER_NOT_AVAILABLE")
	p.prints(t, "txn blocking", 1, "broker 3 does not answer: connection refused")
}

// While a listener is rolled out, its clients are told of no leader that they cannot find.
func TestLeadersThatLackTheListener(t *testing.T) {
	c := planTrio(t)
	other := &brokers.Node{Addr: fmt.Sprint("127.0.0.1:", process.FreePort())}
	c.Nodes[2].Args = []string{"--listen", "OTHER://" + other.Addr,
		"--set", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT"}
	c.start().do("topic create t -p 3 -r 3")
	must(t, c.Whole(t.Context()))
	for version, want := range map[int16]string{
		0:  "[-1 5 1 0 -1 5 1 0 3 9 1 0]", // leader, code, replicas, those offline
		5:  "[-1 5 3 2 -1 5 3 2 3 0 3 2]",
		12: "[-1 72 3 2 -1 72 3 2 3 0 3 2]",
	} {
		m, err := brokers.Ask[*kmsg.MetadataResponse](other, &kmsg.MetadataRequest{
			Version: version, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}})
		must(t, err)
		var got []string
		for _, p := range m.Topics[0].Partitions {
			got = append(got, fmt.Sprint(p.Leader, p.ErrorCode, len(p.Replicas), len(p.OfflineReplicas)))
		}
		if slices.Sort(got); fmt.Sprint(got) != want {
			t.Errorf("version %d: %q", version, got)
		}
	}
	d, err := brokers.Ask[*kmsg.DescribeTopicPartitionsResponse](other, &kmsg.DescribeTopicPartitionsRequest{
		Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "t"}}, ResponsePartitionLimit: 3})
	must(t, err)
	for _, p := range d.Topics[0].Partitions {
		if p.LeaderID != 3 && p.LeaderID != -1 || len(p.OfflineReplicas) != 2 {
			t.Errorf("described: %+v", p)
		}
	}
}

func TestLagOfShareGroupsInACluster(t *testing.T) {
	c := planTrio(t)
	c.Settings["share.coordinator.state.topic.num.partitions"] = "3"
	c.start().do("topic create t -p 3")
	cl := dialled(t, c.Nodes[0].Addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for n := range int32(3) {
		must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: n}).FirstErr())
	}
	at := nodeProcess(c.shareFromStart("g", "t"))
	await(t, "a lag for each partition, from one broker", func() bool {
		sum := 0.0
		for _, n := range c.Nodes {
			sum += nodeProcess(n).metric(t, "millrace_group_lag_records", `group="g"`)
		}
		return sum == 3
	})
	at.prints(t, "group explain g --admin "+at.Admin, 0, "partitions? is not known here")
}

func TestCountersOfATopicOutliveItsPartitions(t *testing.T) {
	c := planTrio(t).start()
	c.spread("t")
	p := nodeProcess(c.Nodes[2])
	counted := func() float64 { return p.metric(t, "millrace_topic_messages_in_total", `topic="t"`) }
	await(t, "the record is counted", func() bool { return counted() == 1 })
	c.do("cluster drain 3 --execute")
	held := func() float64 { return p.metric(t, "millrace_topic_partitions", `topic="t"`) }
	await(t, "no partition", func() bool { return held() == 0 })
	c.do("topic add-partitions t -n 3")
	await(t, "other partitions", func() bool { return held() > 0 })
	if n := counted(); n != 1 {
		t.Errorf("it has gone from 1 to %v", n)
	}
}
