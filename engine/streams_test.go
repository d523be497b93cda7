package engine

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/protocol"
	"millrace/raftmeta"
)

// streamsJoin is the first heartbeat of a word count: topic t, a repartition topic and a store.
func streamsJoin(group string, replication int16) *kmsg.StreamsGroupHeartbeatRequest {
	words, counts := kmsg.NewTopicInfo(), kmsg.NewTopicInfo()
	words.Topic, counts.Topic, counts.ReplicationFactor = group+"-words", group+"-counts", replication
	counts.Configs = []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis = group, "m", 60_000
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"t"}, RepartitionSinkTopics: []string{words.Topic}},
			{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{words}, StateChangelogTopics: []kmsg.TopicInfo{counts}},
		},
	}
	return req
}

// beatStreams is the next heartbeat of a member that has nothing yet.
func beatStreams(group string, epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = group, "m", epoch
	return req
}

// A streams group gets its internal topics, and then its tasks, whichever core has what.
func TestStreamsGroupsGetTheirTopics(t *testing.T) {
	r := newRig(t, 2)
	r.create("t", 5)
	r.create(admin.OffsetsTopic, 4)
	for _, name := range []string{"a", "b", "c"} {
		fd := r.connect(0)
		resp := r.ask(fd, streamsJoin(name, -1)).(*kmsg.StreamsGroupHeartbeatResponse)
		if resp.ErrorCode != 0 || len(resp.Status) != 2 {
			t.Fatalf("%s joins: %+v", name, resp)
		}
		r.run()
		for _, topic := range []string{name + "-words", name + "-counts"} {
			if got := r.partitionsOf(fd, topic); got != 5 {
				t.Fatalf("%s has %d partitions", topic, got)
			}
		}
		img := r.cores[0].topics.image
		configs := img.Configs(raftmeta.Resource{Type: raftmeta.ResourceTopic, Name: name + "-counts"})
		if v, _ := configs.Get("cleanup.policy"); v != "compact" {
			t.Errorf("the changelog's policy is %q", v)
		}
		r.ask(fd, beatStreams(name, resp.MemberEpoch)) // it sees the topics
		r.now.Mono, r.now.Wall = r.now.Mono.Add(3*time.Second), r.now.Wall+3000
		r.run()
		resp = r.ask(fd, beatStreams(name, resp.MemberEpoch)).(*kmsg.StreamsGroupHeartbeatResponse)
		if len(resp.ActiveTasks) != 2 || len(resp.ActiveTasks[1].Partitions) != 5 || len(resp.Status) > 0 {
			t.Fatalf("%s has %+v", name, resp)
		}
		describe := kmsg.NewPtrStreamsGroupDescribeRequest()
		describe.Groups = []string{name, "none"}
		all := r.ask(fd, describe).(*kmsg.StreamsGroupDescribeResponse).Groups
		if all[0].State != "Stable" || protocol.Code(all[1].ErrorCode) != protocol.GroupIdNotFound {
			t.Errorf("described as %+v", all)
		}
	}
}

// What cannot be created is told, and not tried again at once.
func TestStreamsTopicsThatCannotBe(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 2)
	r.create(admin.OffsetsTopic, 1)
	fd := r.connect(0)
	resp := r.ask(fd, streamsJoin("g", 3)).(*kmsg.StreamsGroupHeartbeatResponse)
	r.run()
	why := func() string {
		resp = r.ask(fd, beatStreams("g", resp.MemberEpoch)).(*kmsg.StreamsGroupHeartbeatResponse)
		return resp.Status[len(resp.Status)-1].StatusDetail
	}
	if got := why(); !strings.Contains(got, "Internal topics are missing: g-counts; Creation failed: g-counts (") {
		t.Error(got)
	}
	r.now.Mono, r.now.Wall = r.now.Mono.Add(11*time.Second), r.now.Wall+11_000
	if why(); len(r.cores[0].groups.streams.failed) != 1 {
		t.Error("nobody tries again")
	}
}

// A small request must not ask for work or memory without end.
func TestTopologiesHaveBounds(t *testing.T) {
	type subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	r := newRig(t, 1)
	r.create("t", 200)
	r.create(admin.OffsetsTopic, 1)
	wide, deep, fd := streamsJoin("wide", -1), streamsJoin("deep", -1), r.connect(0)
	for i, from := 999, "deep-words"; i >= 400; i-- {
		id := strconv.Itoa(i)
		wide.Topology.Subtopologies = append(wide.Topology.Subtopologies,
			subtopology{SubtopologyID: id, SourceTopics: []string{"t"}})
		deep.Topology.Subtopologies = append(deep.Topology.Subtopologies, subtopology{SubtopologyID: id,
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: from}}, RepartitionSinkTopics: []string{id}})
		from = id
	}
	r.says(r.ask(fd, deep), protocol.StreamsInvalidTopology)
	if got := r.ask(fd, wide).(*kmsg.StreamsGroupHeartbeatResponse); !strings.Contains(fmt.Sprint(got.Status), "more than") {
		t.Errorf("%+v", got)
	}
}

// One heartbeat makes no more than one CreateTopics may; the next ones make the rest.
func TestInternalTopicsAreMadeInPortions(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	r.create(admin.OffsetsTopic, 1)
	join, fd := streamsJoin("g", -1), r.connect(0)
	counts := &join.Topology.Subtopologies[1]
	counts.RepartitionSourceTopics[0].NumPartitions = 4000
	counts.RepartitionSourceTopics[0].ReplicationFactor, counts.StateChangelogTopics = 2, nil // tried, and not made
	for i := range 4 {
		counts.StateChangelogTopics = append(counts.StateChangelogTopics, kmsg.TopicInfo{Topic: fmt.Sprint(i), ReplicationFactor: 2})
	}
	resp := r.ask(fd, join).(*kmsg.StreamsGroupHeartbeatResponse)
	for _, want := range []int{2, 4, 5} {
		if got := len(r.cores[0].groups.streams.failed); got != want {
			t.Fatalf("%d topics were tried, not %d", got, want)
		}
		r.ask(fd, beatStreams("g", resp.MemberEpoch))
	}
}

// Another connection is no way around the quota.
func TestInternalTopicsWaitForTheQuota(t *testing.T) {
	r := newRig(t, 2)
	r.create("t", 20)
	r.create(admin.OffsetsTopic, 4)
	r.limit("controller_mutation_rate", 2)
	made := func(group string) bool {
		r.ask(r.connect(0), streamsJoin(group, -1))
		r.run()
		return r.quorum.Image().Topic(group+"-counts") != nil
	}
	first, second := made("a"), made("b")
	if r.elapse(30 * time.Second); !first || second || !made("b") {
		t.Error(first, second)
	}
}
