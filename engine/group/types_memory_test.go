package group_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group"
	"millrace/engine/group/consumer"
	"millrace/engine/group/share"
	"millrace/engine/group/streams"
)

// sends is a request in which a member says a text of itself. It joins at epoch 0, and heard gets its next one.
type sends func(r *rig, who string, epoch int32, text string, heard func(epoch int32))

func consumerSends(r *rig, who string, epoch int32, text string, heard func(int32)) {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch, req.RackID = 1, "g", who, epoch, &text
	req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 10_000, []string{"t"}
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	r.c.ConsumerHeartbeat(r.now, ask(r, func(x *kmsg.ConsumerGroupHeartbeatResponse) { heard(x.MemberEpoch) }),
		consumer.Client{}, req, &r.out)
}

// classicSends has them join a group of the consumer protocol.
func classicSends(r *rig, who string, _ int32, text string, heard func(int32)) {
	if who == "0" {
		consumerSends(r, who, 0, "rack", heard)
		return
	}
	wants := (&kmsg.ConsumerMemberMetadata{Topics: []string{"t"}, UserData: []byte(text)}).AppendTo(nil)
	r.c.Join(r.now, ask(r, func(*kmsg.JoinGroupResponse) {}), group.Client{}, &kmsg.JoinGroupRequest{
		Version: 3, Group: "g", SessionTimeoutMillis: 10_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: wants}},
	}, &r.out)
}

func streamsSends(r *rig, who string, epoch int32, text string, heard func(int32)) {
	req := streamsBeat(who, epoch)
	req.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "k", Value: text}}
	r.c.Serve(r.now, ask(r, func(x *streams.Response) { heard(x.MemberEpoch) }), streams.Heartbeat(streams.Client{}, req), &r.out)
}

func shareSends(r *rig, who string, epoch int32, text string, heard func(int32)) {
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: who, MemberEpoch: epoch, SubscribedTopicNames: []string{text}}
	r.c.Serve(r.now, ask(r, func(x *shareAnswer) { heard(x.MemberEpoch) }), group.Ask{
		Kind: share.Name, Group: "g", Request: req, Create: epoch == 0, Refuse: refuseShare,
		Growth: func(m group.Members, _ kmsg.Request) int { return m.(*share.Group).Growth(group.Client{}, req) },
		Serve: func(m group.Members, t *group.Turn, _ kmsg.Request) kmsg.Response {
			resp, _ := m.(*share.Group).Heartbeat(t, group.Client{}, req)
			return resp
		},
	}, &r.out)
}

// Members come small, and then say much of themselves.
func TestMembersOfAllTypesGrowWithinTheBound(t *testing.T) {
	const most = 1 << 20
	for name, send := range map[string]sends{
		"consumer": consumerSends, "classic": classicSends, "streams": streamsSends, "share": shareSends,
	} {
		r, epochs := newRig(t, 1<<20), make([]int32, 100)
		r.o.Memory = most
		r.c = group.New(r.o)
		r.load(r.c, nil, &r.out)
		for _, text := range []string{"x", strings.Repeat("x", 30_000)} {
			for i := range epochs {
				send(r, fmt.Sprint(i), epochs[i], text, func(epoch int32) { epochs[i] = epoch })
				r.take()
				r.drain()
			}
		}
		if held, _ := r.c.Memory(); held < most/2 || held > most+10_000 { // a group's first targets are not refused
			t.Errorf("%s: %d bytes are held", name, held)
		}
	}
}

// A few bytes of a regex may stand for the names of all topics.
func TestRegexesMatchWithinTheBound(t *testing.T) {
	const most = 1 << 20
	r, members := newRig(t, 1<<20), 100
	for i := range 1000 {
		r.topics[fmt.Sprint("topic-", i)] = 1
	}
	r.o.Memory = most
	r.c = group.New(r.o)
	r.load(r.c, nil, &r.out)
	join := func(i int) {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Version, req.Group, req.MemberID, req.RebalanceTimeoutMillis = 1, "g", fmt.Sprint(i), 10_000
		req.SubscribedTopicRegex, req.Topics = new(fmt.Sprint(".*|", i)), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		r.c.ConsumerHeartbeat(r.now, ask(r, func(*kmsg.ConsumerGroupHeartbeatResponse) {}), consumer.Client{}, req, &r.out)
		r.take()
		r.drain()
	}
	for i := range members {
		join(i)
	}
	r.sleep(11*time.Second, r.drain)
	join(members)
	if held, _ := r.c.Memory(); held < most/2 || held > most+most/4 {
		t.Errorf("%d bytes are held", held)
	}
}

// Groups come while their topic is small, and so are let in. Those whose assignments do not fit wait until others go.
func TestAssignmentsWithinTheBound(t *testing.T) {
	const most, groups, partitions = 1 << 20, 50, 2000
	for name, send := range map[string]func(r *rig, g string, epoch int32, heard func(epoch int32, has bool)){
		"consumer": func(r *rig, g string, epoch int32, heard func(int32, bool)) {
			req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
			req.Version, req.Group, req.MemberID, req.MemberEpoch = 1, g, "m", epoch
			req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 10_000, []string{"t"}
			req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
			r.c.ConsumerHeartbeat(r.now, ask(r, func(x *kmsg.ConsumerGroupHeartbeatResponse) {
				a := x.Assignment
				heard(x.MemberEpoch, a != nil && len(a.Topics) > 0 && len(a.Topics[0].Partitions) == partitions)
			}), consumer.Client{}, req, &r.out)
		},
		"streams": func(r *rig, g string, epoch int32, heard func(int32, bool)) {
			req := streamsBeat("m", epoch)
			req.Group = g
			r.c.Serve(r.now, ask(r, func(x *streams.Response) {
				heard(x.MemberEpoch, len(x.ActiveTasks) > 0 && len(x.ActiveTasks[0].Partitions) == partitions)
			}), streams.Heartbeat(streams.Client{}, req), &r.out)
		},
	} {
		r, epochs, served := newRig(t, 1<<20), map[int]int32{}, map[int]bool{}
		r.o.Memory = most
		r.c = group.New(r.o)
		r.load(r.c, nil, &r.out)
		for round := 0; len(served) < groups; round++ {
			for i := range groups {
				if !served[i] { // the others fall silent
					send(r, fmt.Sprint(i), epochs[i], func(epoch int32, has bool) {
						if epochs[i] = epoch; has {
							served[i] = true
						}
					})
					r.take()
				}
			}
			r.drain()
			if held, _ := r.c.Memory(); held > most+most/8 || round > 300 {
				t.Fatalf("%s, round %d: %d bytes are held, %d groups were served", name, round, held, len(served))
			}
			r.topics["t"], r.version = partitions, r.version+1
			r.sleep(5*time.Second, r.drain)
		}
	}
}
