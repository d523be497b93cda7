package group_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/group"
	"millrace/engine/group/consumer"
	"millrace/engine/group/record"
	"millrace/engine/group/share"
	"millrace/engine/group/streams"
	"millrace/protocol"
)

// crowd is clients of all types of groups who want the one name g.
type crowd struct {
	*rig
	r      *rand.Rand
	told   []string
	epochs map[string]int32  // or generations
	ids    map[string]string // of classic members
	steps  []func(g *share.Group, t *group.Turn)
}

func (c *crowd) tell(words ...any) {
	line, _, _ := strings.Cut(fmt.Sprintln(words...), ": ") // without the text of a code
	c.told = append(c.told, strings.TrimSuffix(line, "\n"))
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func (c *crowd) subscription() []string { return pick(c.r, []string{"t"}, []string{"t", "u"}) }

// instance makes the first member of each protocol the same static one.
func (c *crowd) instance(who string) *string {
	if strings.HasSuffix(who, "1") {
		return new("i")
	}
	return nil
}

// beat chooses a member, its epoch, and what takes its answer.
func (c *crowd) beat(kind string) (who string, epoch int32, heard func(code int16, epoch int32)) {
	who = kind + pick(c.r, "1", "2", "3")
	epoch = pick(c.r, c.epochs[who], c.epochs[who], c.epochs[who], 0, -1, -1)
	c.tell(who, "at", epoch)
	return who, epoch, func(code int16, epoch int32) {
		c.tell(" ", who, "hears", epoch, protocol.Code(code))
		if code == 0 {
			c.epochs[who] = max(epoch, 0)
		}
	}
}

func (c *crowd) classic() {
	who, epoch, heard := c.beat("classic")
	switch id := c.ids[who]; {
	case epoch < 0:
		c.c.Leave(c.now, ask(c.rig, func(*kmsg.LeaveGroupResponse) { c.ids[who] = "" }),
			&kmsg.LeaveGroupRequest{Group: "g", MemberID: id}, &c.out)
	case epoch > 0 && c.r.IntN(2) == 0:
		given := (&kmsg.ConsumerMemberAssignment{}).AppendTo(nil)
		c.c.Sync(c.now, ask(c.rig, func(*kmsg.SyncGroupResponse) {}), &kmsg.SyncGroupRequest{
			Group: "g", MemberID: id, InstanceID: c.instance(who), Generation: epoch,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: id, MemberAssignment: given}},
		}, &c.out)
	default:
		wants := (&kmsg.ConsumerMemberMetadata{Topics: c.subscription()}).AppendTo(nil)
		c.c.Join(c.now, ask(c.rig, func(x *kmsg.JoinGroupResponse) {
			if heard(x.ErrorCode, x.Generation); x.ErrorCode == 0 || x.ErrorCode == int16(protocol.UnknownMemberId) {
				c.ids[who] = map[bool]string{true: x.MemberID}[x.ErrorCode == 0]
			}
		}), group.Client{ID: who}, &kmsg.JoinGroupRequest{
			InstanceID: c.instance(who), Version: 3, Group: "g", MemberID: id, SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000,
			ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: wants}},
		}, &c.out)
	}
}

func (c *crowd) consumer() {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	who, epoch, heard := c.beat("consumer")
	req.Version, req.Group, req.MemberID, req.MemberEpoch = 1, "g", who, epoch
	if req.InstanceID = c.instance(who); req.InstanceID != nil && epoch < 0 {
		req.MemberEpoch = pick[int32](c.r, -1, -2)
	}
	if epoch >= 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 10_000, c.subscription()
		req.Topics, req.SubscribedTopicRegex = []kmsg.ConsumerGroupHeartbeatRequestTopic{}, pick(c.r, nil, nil, new("u.*"))
	}
	c.c.ConsumerHeartbeat(c.now, ask(c.rig, func(x *kmsg.ConsumerGroupHeartbeatResponse) { heard(x.ErrorCode, x.MemberEpoch) }),
		consumer.Client{ID: who}, req, &c.out)
}

func streamsBeat(who string, epoch int32) *streams.Request {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = "g", who, epoch
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	if epoch == 0 {
		req.RebalanceTimeoutMillis, req.ProcessID = 10_000, &who
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}}},
		}
	}
	return req
}

func (c *crowd) streams() {
	who, epoch, heard := c.beat("streams")
	c.c.Serve(c.now, ask(c.rig, func(x *streams.Response) { heard(x.ErrorCode, x.MemberEpoch) }),
		streams.Heartbeat(streams.Client{ID: who}, streamsBeat(who, epoch)), &c.out)
}

// shareAnswer is that of every step of a share group here.
type shareAnswer = kmsg.ShareGroupHeartbeatResponse

func refuseShare(_ int16, code protocol.Code) kmsg.Response {
	return &shareAnswer{ErrorCode: int16(code)}
}

// atShares has the share group do something; what that returns is its next step, if it is stored.
func (c *crowd) atShares(create bool, heard func(int16, int32),
	do func(*share.Group, *group.Turn, *shareAnswer) func(*share.Group, *group.Turn)) {
	var next func(*share.Group, *group.Turn)
	c.c.Serve(c.now, ask(c.rig, func(x *shareAnswer) {
		if heard(x.ErrorCode, x.MemberEpoch); x.ErrorCode == 0 && next != nil {
			c.steps = append(c.steps, next)
		}
	}), group.Ask{
		Kind: share.Name, Group: "g", Request: kmsg.NewPtrShareGroupHeartbeatRequest(), Create: create, Refuse: refuseShare,
		Serve: func(m group.Members, t *group.Turn, _ kmsg.Request) kmsg.Response {
			x := new(shareAnswer)
			next = do(m.(*share.Group), t, x)
			return x
		},
	}, &c.out)
}

func (c *crowd) share() {
	who, epoch, heard := c.beat("share")
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: who, MemberEpoch: epoch, SubscribedTopicNames: c.subscription()}
	c.atShares(epoch == 0, heard, func(g *share.Group, t *group.Turn, x *shareAnswer) func(*share.Group, *group.Turn) {
		resp, b := g.Heartbeat(t, group.Client{ID: who}, req)
		if *x = *resp; b == nil {
			return nil
		}
		return func(g *share.Group, t *group.Turn) { g.Begun(t, b, c.r.IntN(4) > 0) }
	})
}

// states has the share coordinator answer, or else an admin delete the states.
func (c *crowd) states() {
	c.tell("states", len(c.steps))
	steps := c.steps
	c.steps = steps[min(1, len(steps)):]
	c.atShares(false, func(int16, int32) {}, func(g *share.Group, t *group.Turn, _ *shareAnswer) func(*share.Group, *group.Turn) {
		var all []record.Named
		if len(steps) > 0 {
			steps[0](g, t)
		} else if all = g.States(); g.Ends(t, all) == protocol.None {
			return func(g *share.Group, t *group.Turn) { g.Ended(t, all) }
		}
		return nil
	})
}

func (c *crowd) commit() {
	c.tell("commit")
	c.c.Commit(c.now, ask(c.rig, func(*kmsg.OffsetCommitResponse) {}), &kmsg.OffsetCommitRequest{
		Version: 9, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: c.r.Int32N(2), Offset: c.r.Int64N(99)}},
		}},
	}, new(kmsg.OffsetCommitResponse), &c.out)
}

// transact has one of two producers commit offsets, perhaps one twice, or end its transaction.
func (c *crowd) transact() {
	producer, what := c.r.Int64N(2), pick(c.r, "adds", "adds", "commits", "aborts")
	if c.tell("producer", producer, what); what != "adds" {
		c.end(producer, what == "commits")
		return
	}
	c.c.CommitInTxn(c.now, ask(c.rig, func(x *kmsg.TxnOffsetCommitResponse) {
		if both := x.Topics[0].Partitions; both[0].ErrorCode != both[1].ErrorCode {
			c.t.Fatalf("half of a batch: %+v", both)
		}
	}), coord.Txn{Open: true, Producer: producer}, &kmsg.TxnOffsetCommitRequest{
		Version: 4, Group: "g", Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
				{Partition: c.r.Int32N(2), Offset: c.r.Int64N(99)}, {Partition: c.r.Int32N(2), Offset: c.r.Int64N(99)}},
		}},
	}, &c.out)
}

func (c *crowd) deleteOffset() {
	c.tell("an offset is deleted")
	c.c.DeleteOffsets(c.now, ask(c.rig, func(*kmsg.OffsetDeleteResponse) {}), &kmsg.OffsetDeleteRequest{
		Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}},
	}, &c.out)
}

func (c *crowd) delete() {
	c.tell("delete")
	c.c.Delete(c.now, ask(c.rig, func(x *kmsg.DeleteGroupsResponse) {
		c.tell("  deletion", protocol.Code(x.Groups[0].ErrorCode))
	}), "g", 2, &c.out)
}

// reload has the partition go and come back. Batches under way are in the log or not, and are reported meanwhile.
func (c *crowd) reload() {
	c.tell("reload")
	c.c.Unload(c.now, 0, &c.out)
	for c.take(); len(c.appends) > 0; {
		c.decide(pick(c.r, protocol.None, protocol.NotLeaderOrFollower))
	}
	c.log = c.cleaned(c.r.IntN(len(c.log) + 1))
	c.load(c.c, c.log, &c.out)
}

// happen is one thing, of those types of clients.
func (c *crowd) happen(clients []func()) {
	switch n := c.r.IntN(100); {
	case n < 42:
		pick(c.r, clients...)()
	case n < 52:
		pick(c.r, c.commit, c.delete, c.delete, c.deleteOffset, c.states)()
	case n < 80:
		if code := pick(c.r, 0, 0, 0, protocol.NotEnoughReplicas); len(c.appends) > 0 {
			c.tell("a batch of", len(c.appends[0].Records), code)
			c.decide(code)
		}
	case n < 85:
		if len(c.works) > 0 {
			c.tell("a helper is done")
			c.help()
		}
	case n < 88:
		c.tell("all is stored")
		c.drain()
	case n < 90:
		c.reload()
	case n < 93:
		c.tell("all sessions end")
		c.sleep(2*time.Minute, c.drain)
		clear(c.epochs)
		clear(c.ids)
	case n < 94:
		c.tell("a partition is added")
		c.topics["t"]++
		c.version++
	default:
		d := pick(c.r, time.Second, 4*time.Second, 11*time.Second, 50*time.Second)
		c.tell(d)
		c.sleep(d, func() {})
	}
	c.take()
}

// compare asserts that the log says what the coordinator does.
func (c *crowd) compare() {
	live := picture(c.c)
	for _, end := range []int{0, c.r.IntN(len(c.log) + 1), len(c.log)} {
		other := group.New(c.o)
		c.load(other, c.cleaned(end), new(group.Effects))
		if got := picture(other); got != live {
			c.t.Fatalf("there is\n%s\nand in the log, cleaned up to %d of %d,\n%s", live, end, len(c.log), got)
		}
	}
}

// TestRandomTypes has groups of all types take each other's place while batches are slow, cut or fail. Whenever none is
// under way, a load finds the same; all is answered once; and a deletion leaves nothing, in memory or in the log.
func TestRandomTypes(t *testing.T) {
	var c *crowd
	defer func() {
		if failed := recover(); failed != nil || t.Failed() {
			t.Errorf("%v after\n%s", failed, strings.Join(c.told, "\n"))
		}
	}()
	for seed := range *group.Stories {
		r := rand.New(rand.NewPCG(seed, 5))
		c = &crowd{rig: newRig(t, pick(r, 1<<20, 1<<20, 300)), r: r, epochs: map[string]int32{}, ids: map[string]string{}}
		c.tell("seed", seed, "with batches of", c.o.BatchMax())
		all := []func(){c.classic, c.consumer, c.streams, c.share}
		clients := []func(){pick(r, all...), pick(r, all...), pick(r, all...)}
		transacts := r.IntN(2) == 0
		if transacts {
			clients = append(clients, c.transact)
		}
		for range 5 + r.IntN(120) {
			if c.happen(clients); len(c.appends) == 0 {
				c.compare()
			}
		}
		c.tell("the end")
		c.drain()
		if transacts {
			c.end(0, true)
			c.end(1, false)
		}
		c.sleep(20*time.Minute, c.drain)
		c.delete()
		c.take()
		c.drain()
		c.compare()
		left := c.cleaned(len(c.log))
		if held, _ := c.c.Memory(); held != 0 || len(c.asked) > 0 || len(left) > 0 && !transacts {
			t.Fatalf("%d bytes, %d requests and %d records are left", held, len(c.asked), len(left))
		}
	}
}
