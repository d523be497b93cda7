package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/coord"
	shares "millrace/engine/group/share"
	"millrace/engine/share"
	"millrace/engine/share/state"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
)

// shareClient is a member of a share group, with a connection of its own.
type shareClient struct {
	*rig
	fd    int32
	id    string
	epoch int32
	topic protocol.TopicID
}

func newShareClient(r *rig, core int, id string, topic protocol.TopicID) *shareClient {
	return &shareClient{r, r.connect(core), id, 0, topic}
}

// begin makes the states of a group, which is to read from the start.
func (r *rig) beginShares(topic protocol.TopicID, parts int32) {
	r.t.Helper()
	r.cores[0].inbox.Post(func(c *Core) { c.shares.ensureTopic(c, func(*Core) {}) })
	r.run()
	for n := range parts {
		r.cores[0].inbox.Post(func(c *Core) {
			k := state.Key{Group: "g", Topic: topic, Partition: n}
			begin := &stateCall{api: protocol.InitializeShareGroupState, key: k}
			begin.state.StateEpoch = 1
			c.toState(begin, func(_ *Core, resp kmsg.Response) {
				if p := resp.(*kmsg.InitializeShareGroupStateResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
					r.t.Error(protocol.Code(p.ErrorCode))
				}
			})
		})
		r.run()
	}
}

// request is a ShareFetch of some partitions.
func (c *shareClient) request(wait int32, parts ...int32) *kmsg.ShareFetchRequest {
	group := "g"
	req := kmsg.NewPtrShareFetchRequest()
	req.Version, req.GroupID, req.MemberID, req.ShareSessionEpoch = 2, &group, &c.id, c.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxRecords, req.BatchSize, req.MaxBytes = wait, 1, 500, 500, 1<<20
	t := kmsg.NewShareFetchRequestTopic()
	t.TopicID = c.topic
	for _, n := range parts {
		p := kmsg.NewShareFetchRequestTopicPartition()
		p.Partition = n
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// fetch says what the member got.
func (c *shareClient) fetch(parts ...int32) string {
	c.t.Helper()
	return c.told(c.ask(c.fd, c.request(0, parts...)))
}

func (c *shareClient) told(resp kmsg.Response) string {
	r := resp.(*kmsg.ShareFetchResponse)
	c.epoch++
	text := []string{}
	if r.ErrorCode != 0 {
		text = append(text, protocol.Code(r.ErrorCode).String())
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if p.Records == nil {
				c.t.Error("null in place of records")
			}
			if p.ErrorCode != 0 || p.AcknowledgeErrorCode != 0 {
				text = append(text, fmt.Sprintf("%d: %d %d", p.Partition, p.ErrorCode, p.AcknowledgeErrorCode))
			}
			for _, a := range p.AcquiredRecords {
				text = append(text, fmt.Sprintf("%d: %d-%d %d", p.Partition, a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
		}
	}
	return strings.Join(text, ", ")
}

func (c *shareClient) acknowledge(part int32, first, last int64, kind int8) protocol.Code {
	return c.acknowledged(c.ask(c.fd, c.acknowledgement(part, first, last, kind)))
}

func (c *shareClient) acknowledgement(part int32, first, last int64, kind int8) *kmsg.ShareAcknowledgeRequest {
	group := "g"
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.Version, req.GroupID, req.MemberID, req.ShareSessionEpoch = 2, &group, &c.id, c.epoch
	req.IsRenewAck = kind == share.Renew
	b := kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
		FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{kind},
	}
	req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: c.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			Partition: part, AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{b},
		}},
	}}
	return req
}

// acknowledged is the code of the partition, or of the request.
func (c *shareClient) acknowledged(r kmsg.Response) protocol.Code {
	resp := r.(*kmsg.ShareAcknowledgeResponse)
	if resp.ErrorCode != 0 {
		return protocol.Code(resp.ErrorCode)
	}
	c.epoch++
	return protocol.Code(resp.Topics[0].Partitions[0].ErrorCode)
}

func (c *shareClient) wants(want string, got any) {
	c.t.Helper()
	if fmt.Sprint(got) != want {
		c.t.Errorf("%s: %v, not %s", c.id, got, want)
	}
}

func TestShareGroup(t *testing.T) {
	for cores := 1; cores <= 3; cores++ {
		t.Run(fmt.Sprint(cores), func(t *testing.T) {
			r := newRig(t, cores)
			topic := r.create("t", 2)
			r.beginShares(topic, 2)
			producer := r.connect(0)
			send := func(part int32, n int) { r.ask(producer, produceRequest("t", part, records(n, "v"))) }
			a, b := newShareClient(r, 0, "a", topic), newShareClient(r, cores-1, "b", topic)

			send(0, 10)
			a.wants("0: 0-9 1", a.fetch(0, 1))
			b.wants("", b.fetch(0, 1))
			b.wants("INVALID_RECORD_STATE", codeOnly(b.acknowledge(0, 0, 3, share.Accept)))
			a.wants("NONE", codeOnly(a.acknowledge(0, 0, 3, share.Accept)))
			a.wants("NONE", codeOnly(a.acknowledge(0, 4, 5, share.Release)))
			b.wants("0: 4-5 2", b.fetch())

			// A fetch waits for records, and for such that others give back.
			r.write(b.fd, formatter.AppendRequest(nil, b.request(1000), 42))
			b.wants("0", len(r.ends[b.fd].got))
			send(1, 3)
			b.wants("1: 0-2 1", b.told(r.answer(b.fd, b.request(0))))
			r.write(b.fd, formatter.AppendRequest(nil, b.request(1000), 42))
			r.ends[a.fd].shut = true // it goes without a word
			r.feed(a.fd)
			r.run()
			b.wants("0: 6-9 2", b.told(r.answer(b.fd, b.request(0))))

			// Acknowledgements come with the next fetch.
			send(1, 2)
			req := b.request(0, 0)
			req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{
				FirstOffset: 6, LastOffset: 6, AcknowledgeTypes: []int8{share.Release},
			}}
			b.wants("1: 3-4 1", b.told(b.ask(b.fd, req)))
			b.wants("0: 6-6 3", b.fetch())

			// A lock ends. What was acknowledged stays so, also after that.
			b.wants("NONE", codeOnly(b.acknowledge(0, 4, 9, share.Accept)))
			r.now.Mono = r.now.Mono.Add(31 * time.Second)
			r.run()
			c := newShareClient(r, 0, "c", topic)
			c.wants("1: 0-2 2, 1: 3-4 2", c.fetch(0, 1))
			b.wants("INVALID_RECORD_STATE", codeOnly(b.acknowledge(1, 0, 2, share.Accept)))
			c.wants("SHARE_SESSION_NOT_FOUND", codeOnly((&shareClient{r, c.fd, "d", 1, topic}).acknowledge(1, 0, 2, share.Accept)))
			c.epoch = share.Final
			c.wants("NONE", codeOnly(c.acknowledge(1, 0, 1, share.Accept)))
			b.wants("1: 2-2 3, 1: 3-4 3", b.fetch())
		})
	}
}

// beat is a heartbeat of the member.
func (c *shareClient) beat(epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatResponse {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.Version, req.GroupID, req.MemberID, req.MemberEpoch, req.SubscribedTopicNames = 1, "g", c.id, epoch, topics
	return c.ask(c.fd, req).(*kmsg.ShareGroupHeartbeatResponse)
}

// Who asks while states are loaded must not hear that the group has no offsets.
func TestShareOffsetsThatAreNotKnownYet(t *testing.T) {
	r := newRig(t, 1)
	topic, fd := r.create("t", 1), r.connect(0)
	describe := func(code protocol.Code, want string) {
		t.Helper()
		g := r.ask(fd, &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
			GroupID: "g", Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}},
		}}}).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0]
		got := ""
		for _, t := range g.Topics {
			got += fmt.Sprint(t.Partitions[0].StartOffset)
		}
		if protocol.Code(g.ErrorCode) != code || got != want {
			t.Errorf("%+v", g)
		}
	}
	describe(protocol.None, "-1") // there are no states at all
	r.beginShares(topic, 1)
	describe(protocol.None, "0")
	r.cores[0].inbox.Post(func(c *Core) {
		n := c.shares.partitionOf(c, state.Key{Group: "g", Topic: topic}.String()).Partition
		c.shares.rules.Unload(c.now, n, &coord.Effects{})
		c.shares.rules.Loading(n, c.shares.parts)
	})
	r.run()
	describe(protocol.CoordinatorLoadInProgress, "")
}

func TestShareGroupsAreCoordinated(t *testing.T) {
	r := newRig(t, 2)
	topic := r.create("t", 2)
	a := newShareClient(r, 0, "a", topic)
	for a.beat(0, "t").ErrorCode == int16(protocol.CoordinatorLoadInProgress) {
	}
	r.now.Mono, r.now.Wall = r.now.Mono.Add(2*time.Second), r.now.Wall+2000
	r.run()
	resp := a.beat(2)
	if resp.MemberEpoch != 3 || resp.Assignment == nil || len(resp.Assignment.TopicPartitions[0].Partitions) != 2 {
		t.Fatalf("%+v", resp)
	}
	r.ask(a.fd, produceRequest("t", 0, records(10, "v"))) // nobody reads yet: they are before the group's time
	a.wants("", a.fetch(0, 1))
	r.ask(a.fd, produceRequest("t", 0, records(5, "v")))
	a.wants("0: 10-14 1", a.fetch())
	a.wants("NONE", codeOnly(a.acknowledge(0, 10, 11, share.Accept)))

	describe := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	describe.Version, describe.Groups = 1, []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}
	where := func() string {
		text := ""
		g := r.ask(a.fd, describe).(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0]
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				text += fmt.Sprintf("%s-%d at %d lag %d ", t.Topic, p.Partition, p.StartOffset, p.Lag)
			}
		}
		return text + codeOnly(protocol.Code(g.ErrorCode))
	}
	a.wants("t-0 at 10 lag 3 t-1 at 0 lag 0 NONE", where()) // a start is stored before anything is read

	alter := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	alter.GroupID, alter.Topics = "g", []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: 0, StartOffset: 3}},
	}}
	altered := func() string {
		return codeOnly(protocol.Code(r.ask(a.fd, alter).(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode))
	}
	a.wants("NON_EMPTY_GROUP", altered())
	a.epoch = share.Final
	a.fetch()
	a.beat(shares.Leave)
	r.now.Mono, r.now.Wall = r.now.Mono.Add(time.Hour), r.now.Wall+3_600_000
	r.run()
	a.fd = r.connect(0)
	a.wants("t-0 at 12 lag 3 t-1 at 0 lag 0 NONE", where()) // it does not expire
	a.wants("NONE", altered())
	a.wants("t-0 at 3 lag 12 t-1 at 0 lag 0 NONE", where())
	a.epoch = 0
	a.wants("0: 3-14 1", a.fetch(0, 1))
	a.epoch = share.Final
	a.fetch()

	drop := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	drop.GroupID, drop.Topics = "g", []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "t"}, {Topic: "u"}}
	dropped := r.ask(a.fd, drop).(*kmsg.DeleteShareGroupOffsetsResponse)
	if dropped.ErrorCode != 0 || dropped.Topics[0].ErrorCode != 0 || dropped.Topics[1].ErrorCode == 0 {
		t.Errorf("%+v", dropped)
	}
	a.wants("NONE", where())
	a.wants("NONE", altered())
	remove := kmsg.NewPtrDeleteGroupsRequest()
	remove.Version, remove.Groups = 2, []string{"g"}
	if got := r.ask(a.fd, remove).(*kmsg.DeleteGroupsResponse).Groups[0]; got.ErrorCode != 0 {
		t.Error(protocol.Code(got.ErrorCode))
	}
	for _, c := range r.cores {
		if n := c.shares.rules.Stats().States; n > 0 {
			t.Errorf("%d states are left", n)
		}
	}
}

func codeOnly(code protocol.Code) string {
	name, _, _ := strings.Cut(code.String(), ":")
	return name
}

// TestStatesAreWrittenAnew has the log of a state grow until it is cut.
func TestStatesAreWrittenAnew(t *testing.T) {
	r := newRig(t, 1)
	topic := r.create("t", 1)
	r.beginShares(topic, 1)
	k := state.Key{Group: "g", Topic: topic}
	c := r.cores[0]
	w := kmsg.NewWriteShareGroupStateRequestTopicPartition()
	w.StateEpoch, w.LeaderEpoch, w.StartOffset = 1, -1, 0
	for i := range int64(200) {
		w.StateBatches = append(w.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: 2 * i, LastOffset: 2 * i, DeliveryState: int8(share.Acknowledged), DeliveryCount: 1,
		})
	}
	for range 400 {
		c.inbox.Post(func(c *Core) {
			c.toState(&stateCall{api: protocol.WriteShareGroupState, key: k, state: w}, func(*Core, kmsg.Response) {})
		})
		r.run()
	}
	log := c.topics.byName[c.shares.topic].parts[k.PartitionOf(c.shares.parts)].part.Log
	end := log.Marks().High
	r.now.Mono = r.now.Mono.Add(6 * time.Minute)
	r.run()
	if m := log.Marks(); m.Start != end || m.High != end+1 {
		t.Errorf("%d records were written, and the log has %d to %d", end, m.Start, m.High)
	}
}

// beginsByTime is the first member of a group that begins so long ago, at a broker whose reads do not complete.
func beginsByTime(t *testing.T, ago string) (*rig, *shareClient) {
	r, _, _ := coldRig(t, 1)
	r.fs.SetPages(vfs.NoPages) // all reads are the ring's
	r.quorum.Propose(raftmeta.SetConfigs{Resources: []raftmeta.ResourceEdits{{
		Resource: raftmeta.Resource{Type: raftmeta.ResourceGroup, Name: "g"},
		Edits:    []raftmeta.ConfigEdit{{Name: "share.auto.offset.reset", Value: "by_duration:" + ago}},
	}}}, func(raftmeta.Outcome, error) {})
	a := newShareClient(r, 0, "a", r.cores[0].topics.byName["t"].meta.ID)
	for a.beat(0, "t").ErrorCode == int16(protocol.CoordinatorLoadInProgress) {
	}
	r.elapse(2 * time.Second)
	r.unread = true
	return r, a
}

// What comes during a search that finds nothing is not skipped.
func TestShareGroupBeginsByTimeBesideAWriter(t *testing.T) {
	r, a := beginsByTime(t, "PT1S")
	r.now.Wall += 60_000
	for range 100 { // the group's search waits for these
		list := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: 1}}}}}
		r.write(r.connect(0), formatter.AppendRequest(nil, list, 1))
	}
	r.write(a.fd, formatter.AppendRequest(nil, a.request(1000, 0), 42))
	r.run()
	r.ask(r.connect(0), produceRequest("t", 0, records(1, "new")))
	r.release()
	r.elapse(2 * time.Second)
	if got := a.told(r.answer(a.fd, a.request(0))); !strings.HasPrefix(got, "0: 16-") {
		t.Errorf("it gets %q", got)
	}
}

// A group that cannot find out where it begins does not begin at the end.
func TestShareGroupBeginsByTimeOnAFailingDisk(t *testing.T) {
	r, a := beginsByTime(t, "P1000D")
	r.write(a.fd, formatter.AppendRequest(nil, a.request(0, 0), 42))
	r.failReads()
	a.wants("0: 56 0", a.told(r.answer(a.fd, a.request(0))))
	r.unread = false
	if got := a.fetch(0); !strings.HasPrefix(got, "0: 0-") {
		t.Errorf("it gets %q", got)
	}
}

// What a member has got is free when it goes, though its last session has not read the partition.
func TestReopenedShareSessionLeaves(t *testing.T) {
	r := newRig(t, 2)
	topic := r.create("t", 1)
	r.beginShares(topic, 1)
	a, b := newShareClient(r, 1, "a", topic), newShareClient(r, 0, "b", topic)
	r.ask(a.fd, produceRequest("t", 0, records(10, "v")))
	a.wants("0: 0-9 1", a.fetch(0))
	for _, a.epoch = range []int32{share.Initial, share.Final} {
		a.fetch()
	}
	b.wants("0: 0-9 2", b.fetch(0))
}

func TestShareGroupOfADeletedTopicIsDeleted(t *testing.T) {
	r := newRig(t, 2)
	a := newShareClient(r, 0, "a", r.create("t", 2))
	for a.beat(0, "t").ErrorCode == int16(protocol.CoordinatorLoadInProgress) {
	}
	r.now.Mono, r.now.Wall = r.now.Mono.Add(2*time.Second), r.now.Wall+2000
	r.run()
	a.beat(2)
	a.beat(-1)
	r.ask(a.fd, &kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{"t"}})
	resp := r.ask(a.fd, &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{"g"}}).(*kmsg.DeleteGroupsResponse)
	a.wants("NONE", codeOnly(protocol.Code(resp.Groups[0].ErrorCode)))
}

// Records come to a new partition before any member has heard of it.
func TestShareGroupReadsAddedPartitionsWhole(t *testing.T) {
	r := newRig(t, 1)
	topic := r.create("t", 1)
	a, epoch := newShareClient(r, 0, "a", topic), int32(0)
	live := func() {
		for range 5 {
			if resp := a.beat(epoch, "t"); resp.ErrorCode == 0 {
				epoch = resp.MemberEpoch
			}
			r.elapse(2 * time.Second)
		}
	}
	r.ask(a.fd, produceRequest("t", 0, records(3, "v")))
	live()
	r.quorum.Propose(raftmeta.AddPartitions{Topics: []raftmeta.MorePartitions{
		{Topic: topic, From: 1, Replicas: [][]protocol.NodeID{{r.cores[0].cfg.NodeID}}}}}, func(raftmeta.Outcome, error) {})
	r.run()
	r.ask(a.fd, produceRequest("t", 1, records(5, "v")))
	live()
	a.wants("1: 0-4 1", a.told(a.ask(a.fd, a.request(0, 0, 1))))
}

func TestDefaultsLeaveShareStatesAlone(t *testing.T) {
	c := logConfig(admin.SharesTopic, &configdef.TopicConfig{CleanupDelete: true, CleanupCompact: true})
	if c.RetentionBytes >= 0 || c.RetentionMillis >= 0 || c.Compact {
		t.Errorf("%+v", c)
	}
}

// The refusal comes first; what is stored later must not hide it.
func TestRefusedAcknowledgementOfAPartitionNamedTwice(t *testing.T) {
	r := newRig(t, 1)
	topic := r.create("t", 1)
	r.beginShares(topic, 1)
	c := newShareClient(r, 0, "a", topic)
	r.send("t", 0, 1, 1000)()
	c.fetch(0)
	req := c.request(0, 0, 0)
	for i, offset := range []int64{0, 1000} {
		req.Topics[0].Partitions[i].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{share.Accept}}}
	}
	if got := r.ask(c.fd, req).(*kmsg.ShareFetchResponse).Topics[0].Partitions[0]; got.AcknowledgeErrorCode == 0 {
		t.Errorf("%+v", got)
	}
}

// A consumer that the group has dropped may go on at its leader, whose write may be on its way beside the next reset.
func TestWriteFromBeforeAResetDoesNotUndoIt(t *testing.T) {
	r := newRig(t, 1)
	topic, fd := r.create("t", 1), r.connect(0)
	a := newShareClient(r, 0, "a", topic)
	r.ask(fd, produceRequest("t", 0, records(10, "v")))
	reset := func() {
		alter := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 0}},
		}}}
		for r.ask(fd, alter).(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode != 0 {
		}
	}
	r.beginShares(topic, 0)
	reset()
	a.wants("0: 0-9 1", a.fetch(0))
	before := r.cores[0].topics.byName["t"].parts[0].part.shares["g"]
	reset()
	r.cores[0].inbox.Post(func(c *Core) { before.write(c, &share.Write{Start: 10}, func(*Core, protocol.Code) {}) })
	r.run()
	a.wants("0: 0-9 1", a.fetch(0))
}
