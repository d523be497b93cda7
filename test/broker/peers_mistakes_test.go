package broker

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker that once was alone would be its own quorum's leader, and serve beside its peers.
func TestVolumeOfAnotherClusterIsRefused(t *testing.T) {
	c := planTrio(t).start()
	n := c.Nodes[0]
	n.Kill()
	must(t, os.RemoveAll(n.Data))
	Start(t, n.Data).Stop(t)
	must(t, c.Launch(t.Context(), n))
	await(t, "its end", func() bool { return !n.Runs() })
	if !strings.Contains(n.Log(), "and 2 peers are of") {
		t.Error("it does not say why")
	}
	await(t, "word of it", func() bool {
		return strings.Contains(c.Nodes[1].Log()+c.Nodes[2].Log(), `"a peer cannot be reached" node=1`)
	})
}

func TestDrainThatCannotEndSaysWhy(t *testing.T) {
	c := planTrio(t)
	c.Add(1)
	c.start().written("-r 1 -p 12")
	c.Nodes[3].Kill()
	c.awaitRunning(3)
	drain := exec.CommandContext(within(t, 2*readyWait), Binary(t), "cluster", "drain", "4", "--execute",
		"--brokers", c.Nodes[0].Addr)
	errs, err := drain.StderrPipe()
	must(t, err)
	must(t, drain.Start())
	said := bufio.NewReader(errs)
	for line := ""; !strings.HasPrefix(line, "no leader to copy from"); {
		line, err = said.ReadString('\n')
		must(t, err)
	}
	c.Nodes = c.Nodes[:3]
	c.do("cluster moves --cancel")
	rest, _ := io.ReadAll(said)
	if drain.Wait() == nil || !strings.Contains(string(rest), "cancelled") {
		t.Errorf("it ends well, or with: %s", rest)
	}
}

// A follower with little memory cannot take a batch of one topic. It says so, and goes on with the other.
func TestBatchTooLargeForOneFollower(t *testing.T) {
	c := planTrio(t)
	small := c.Nodes[2]
	c.Nodes[0].Args, small.Args = []string{"--cores", "1"}, []string{"--cores", "1", "--set", "memory.bytes=67108864"}
	c.start()
	w := newCluster(t, c.Nodes[0].Addr, kgo.ProducerBatchMaxBytes(30<<20), kgo.ProducerBatchCompression(kgo.NoCompression()))
	req := kmsg.NewPtrCreateTopicsRequest()
	for name, least := range map[string]string{"large": "2", "plain": "3"} {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}},
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: &least},
				{Name: "max.message.bytes", Value: new("31457280")}}})
	}
	_, err := req.RequestWith(t.Context(), w.cl)
	must(t, err)
	must(t, w.cl.ProduceSync(within(t, time.Minute), &kgo.Record{Topic: "large", Value: make([]byte, 24<<20)}).FirstErr())
	w.produce("plain", 0, 10, 100)
	await(t, "word of it", func() bool { return strings.Contains(small.Log(), "a batch is too large") })
	if strings.Contains(small.Log(), "a message is too large") {
		t.Error("the link has ended")
	}
}

// It could never be committed, nor anything behind it.
func TestBatchTooLargeForAllFollowersIsRefused(t *testing.T) {
	c := planTrio(t)
	c.Settings["min.insync.replicas"], c.Settings["message.max.bytes"] = "2", "31457280"
	small := []string{"--cores", "1", "--set", "memory.bytes=67108864"}
	c.Nodes[0].Args, c.Nodes[1].Args, c.Nodes[2].Args = small[:2], small, small
	c.start()
	w := newCluster(t, c.Nodes[0].Addr, kgo.ProducerBatchMaxBytes(30<<20), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.DisableIdempotentWrite()) // else it would never give up
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}}}}
	_, err := req.RequestWith(t.Context(), w.cl)
	must(t, err)
	w.produce("t", 0, 1, 100)
	err = w.cl.ProduceSync(within(t, time.Minute), &kgo.Record{Topic: "t", Value: make([]byte, 24<<20)}).FirstErr()
	if !errors.Is(err, kerr.MessageTooLarge) {
		t.Fatal(err)
	}
	w.produce("t", 0, 1, 100)
}

// Amid a rolling change to longer sessions.
func TestSlowHeartbeatsUnderAControllerOfShortSessions(t *testing.T) {
	c := planTrio(t)
	slow := c.start().Add(1).Nodes[3] // it has no vote, so it never is the controller
	slow.Args = []string{"--set", "broker.heartbeat.interval.ms=10000", "--set", "broker.session.timeout.ms=60000"}
	must(t, c.Launch(t.Context(), slow))
	must(t, c.Whole(t.Context()))
	last, timely := int64(0), 0
	await(t, "heartbeats within the controller's sessions", func() bool {
		q, _ := c.Quorum()
		for _, v := range q.Observers {
			if at := v.LastFetchTimestamp; v.ReplicaID == slow.ID && at > last {
				if gap := at - last; gap > 500 && gap < 3000 { // those of its start are quicker
					timely++
				}
				last = at
			}
		}
		return timely == 2
	})
}

// The first start after a clean stop and a reboot fails behind the opening of storage.
func TestFailedStartKeepsTheCleanStop(t *testing.T) {
	c := planTrio(t)
	c.Settings["durability"] = "write"
	check := c.start().written("-r 3")
	must(t, c.Stop())
	n := c.Nodes[0]
	must(t, os.WriteFile(filepath.Join(n.Data, "exposed"), []byte("an earlier boot"), 0o600))
	obstacle := filepath.Join(n.Data, "groups")
	must(t, errors.Join(os.RemoveAll(obstacle), os.WriteFile(obstacle, nil, 0o600)))
	for _, n := range c.Nodes {
		must(t, c.Launch(t.Context(), n))
	}
	await(t, "its end", func() bool { return !n.Runs() })
	must(t, os.Remove(obstacle))
	c.start()
	if check(); strings.Contains(n.Log(), "may be lost") {
		t.Error("it counts as one that has lost records")
	}
}

// The brokers' own setting would be shown in its place, while 1 is in force. Kafka refuses it, too.
func TestMinimumOfTheClusterStays(t *testing.T) {
	c := planTrio(t)
	c.Settings["min.insync.replicas"] = "2"
	c.start().do("config set broker default min.insync.replicas=3")
	c.refuses("config delete broker default min.insync.replicas", "not removed")
}

// Taking the line out of all files does not end unclean elections.
func TestUncleanElectionsThatOutliveTheirLine(t *testing.T) {
	c := planTrio(t)
	c.Settings["unclean.leader.election.enable"] = "true"
	must(t, c.start().Stop())
	delete(c.Settings, "unclean.leader.election.enable")
	if said := c.start().Nodes[0].Log(); !strings.Contains(said, "allows unclean elections") {
		t.Error(said)
	}
}
