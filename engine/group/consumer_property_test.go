package group

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/consumer"
	"millrace/protocol"
)

// reader is a consumer of either protocol that is rolled to the other now and then.
type reader struct {
	name    string
	classic bool
	id      string
	epoch   int32 // or generation; 0: it is to join
	has     map[string][]int32
	joined  bool     // classic: it is to sync
	leads   []string // classic: whom it assigns to
	again   bool     // native: it had no response, and says all
	waits   int      // requests that are not answered
	life    int      // requests of an earlier one mean nothing
}

// rolled is a group whose members change their protocol while disks fail and brokers are killed.
type rolled struct {
	*stage
	r     *rand.Rand
	all   []*reader
	asked map[Token]*question
	last  int64 // offset that was sent
	acked int64
	read  int64
	types map[string]int // of the group, as seen
}

type question struct {
	p      *reader
	life   int
	offset int64
}

// TestRolledGroups lets members of both protocols be in one group, which becomes of the other type under
// them. Each token is answered once; offsets do not go back; what is loaded is what lives; and once all
// obey, each partition is read by one.
func TestRolledGroups(t *testing.T) {
	types := map[string]int{}
	for seed := range uint64(60) {
		o := Defaults()
		o.Seed, o.InitialDelay = seed, 0
		w := &rolled{stage: newStage(t, o), r: rand.New(rand.NewPCG(seed, 9)), asked: map[Token]*question{}, acked: -1, read: -1, types: types}
		for i := range 4 {
			p := &reader{name: fmt.Sprint("m", i), classic: i%2 == 0}
			w.all = append(w.all, p)
			w.anew(p)
		}
		for range 400 {
			w.act(w.all[w.r.IntN(len(w.all))])
			w.look()
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
		for range 60 {
			for _, p := range w.all {
				w.next(p)
				w.store(len(w.onWay), protocol.None)
			}
			w.pass(1500 * time.Millisecond)
		}
		w.complete(seed)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	if types["classic"] < 100 || types["consumer"] < 100 {
		t.Errorf("the groups were mostly of one type: %v", types)
	}
}

func (w *rolled) anew(p *reader) {
	p.life++
	p.id, p.epoch, p.has, p.joined, p.leads, p.again, p.waits = "", 0, nil, false, nil, false, 0
	if !p.classic {
		p.id = fmt.Sprint(p.name, "-", p.life)
	}
}

func (w *rolled) act(p *reader) {
	switch n := w.r.IntN(100); {
	case n < 55:
		w.next(p)
	case n < 65:
		w.commit(p)
	case n < 82:
		w.store(w.r.IntN(len(w.onWay)+1), protocol.None)
	case n < 84:
		w.store(len(w.onWay), protocol.KafkaStorageError)
	case n < 86: // rolled
		w.leave(p)
		p.classic = w.r.IntN(2) == 0
		w.anew(p)
	case n < 87:
		w.anew(p) // it dies
	case n < 88:
		w.kill()
	default:
		w.pass(time.Duration(w.r.IntN(2500)) * time.Millisecond)
	}
}

func (w *rolled) token(p *reader) Token {
	w.tok++
	w.asked[w.tok] = &question{p: p, life: p.life}
	p.waits++
	return w.tok
}

// next is what the consumer does by its protocol.
func (w *rolled) next(p *reader) {
	client := Client{p.name, "/127.0.0.1"}
	switch {
	case p.waits > 0:
		return
	case !p.classic:
		w.c.ConsumerHeartbeat(w.now, w.token(p), consumer.Client{ID: p.name}, w.heartbeat(p), &w.out)
	case p.epoch > 0 && p.joined:
		r := kmsg.NewPtrSyncGroupRequest()
		r.Version, r.Group, r.MemberID, r.Generation = 3, "g", p.id, p.epoch
		for i, id := range p.leads {
			a := kmsg.SyncGroupRequestGroupAssignment{MemberID: id, MemberAssignment: assignment(fmt.Sprint("t", i%4))}
			if len(p.leads) == 1 {
				a.MemberAssignment = assignment("t0+t1+t2+t3")
			} else if i == 0 && len(p.leads) < 4 {
				a.MemberAssignment = assignment("t0+t3" + strings.Repeat("+t2", 3-len(p.leads)))
			}
			r.GroupAssignment = append(r.GroupAssignment, a)
		}
		w.c.Sync(w.now, w.token(p), r, &w.out)
	case p.epoch > 0:
		r := kmsg.NewPtrHeartbeatRequest()
		r.Version, r.Group, r.MemberID, r.Generation = 3, "g", p.id, p.epoch
		w.c.Heartbeat(w.now, w.token(p), r, &w.out)
	default:
		r := kmsg.NewPtrJoinGroupRequest()
		r.Version, r.Group, r.MemberID, r.ProtocolType = 5, "g", p.id, "consumer"
		r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = 10_000, 20_000
		r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscribe("t")}}
		w.c.Join(w.now, w.token(p), client, r, &w.out)
	}
	w.take()
}

func (w *rolled) heartbeat(p *reader) *kmsg.ConsumerGroupHeartbeatRequest {
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.MemberEpoch = 1, "g", p.id, p.epoch
	r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if p.epoch == 0 || p.again {
		r.RebalanceTimeoutMillis, r.SubscribedTopicNames = 20_000, []string{"t"}
	}
	if p.epoch > 0 && len(p.has["t"]) > 0 {
		r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: w.topics["t"].id, Partitions: p.has["t"]})
	}
	return r
}

func (w *rolled) leave(p *reader) {
	switch {
	case p.epoch <= 0:
	case p.classic:
		r := kmsg.NewPtrLeaveGroupRequest()
		r.Version, r.Group, r.Members = 3, "g", []kmsg.LeaveGroupRequestMember{{MemberID: p.id}}
		w.c.Leave(w.now, w.token(p), r, &w.out)
	default:
		r := w.heartbeat(p)
		r.MemberEpoch = consumer.Leave
		w.c.ConsumerHeartbeat(w.now, w.token(p), consumer.Client{}, r, &w.out)
	}
	w.take()
}

func (w *rolled) commit(p *reader) {
	if p.epoch <= 0 {
		return
	}
	w.last++
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group, r.MemberID, r.Generation = 9, "g", p.id, p.epoch
	part := kmsg.NewOffsetCommitRequestTopicPartition()
	part.Offset = w.last
	r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{part}}}
	tok := w.token(p)
	w.asked[tok].offset = w.last
	w.c.Commit(w.now, tok, r, new(kmsg.OffsetCommitResponse), &w.out)
	w.take()
}

// take hands out the replies and takes the batches; helpers are fast.
func (w *rolled) take() {
	for len(w.out.Replies)+len(w.out.Appends)+len(w.out.Works) > 0 {
		out := w.out
		w.out = Effects{}
		w.onWay = append(w.onWay, out.Appends...)
		for _, r := range out.Replies {
			q := w.asked[r.Token]
			if q == nil {
				w.t.Fatalf("token %d was answered twice", r.Token)
			}
			delete(w.asked, r.Token)
			if q.life == q.p.life {
				q.p.waits--
				w.answered(q, r.Response)
			}
		}
		for _, job := range out.Works {
			job.Then(w.now, job.Run(), &w.out)
		}
	}
}

func (w *rolled) answered(q *question, resp kmsg.Response) {
	p := q.p
	var code protocol.Code
	switch x := resp.(type) {
	case *kmsg.ConsumerGroupHeartbeatResponse:
		code = protocol.Code(x.ErrorCode)
		p.again = code != protocol.None
		if code != protocol.None {
			break
		}
		p.epoch = x.MemberEpoch
		if x.Assignment != nil {
			p.has = map[string][]int32{}
			for _, t := range x.Assignment.Topics {
				p.has["t"] = t.Partitions
			}
		}
	case *kmsg.JoinGroupResponse:
		code = protocol.Code(x.ErrorCode)
		switch code {
		case protocol.MemberIdRequired:
			p.id = x.MemberID
		case protocol.None:
			p.id, p.epoch, p.joined, p.leads = x.MemberID, x.Generation, true, nil
			for _, m := range x.Members {
				p.leads = append(p.leads, m.MemberID)
			}
		}
	case *kmsg.SyncGroupResponse:
		code = protocol.Code(x.ErrorCode)
		p.joined = code != protocol.None
		v := kmsg.NewConsumerMemberAssignment()
		if code == protocol.None && v.ReadFrom(x.MemberAssignment) == nil {
			p.has = map[string][]int32{}
			for _, t := range v.Topics {
				p.has["t"] = append(p.has["t"], t.Partitions...)
			}
		}
	case *kmsg.HeartbeatResponse:
		code = protocol.Code(x.ErrorCode)
	case *kmsg.OffsetCommitResponse:
		if x.Topics[0].Partitions[0].ErrorCode == 0 {
			w.acked = max(w.acked, q.offset)
		}
		return // heartbeats say what to do
	}
	switch code {
	case protocol.UnknownMemberId, protocol.FencedMemberEpoch, protocol.GroupIdNotFound:
		p.epoch, p.has = 0, nil
		if p.classic {
			p.id = ""
		}
	case protocol.RebalanceInProgress, protocol.IllegalGeneration, protocol.NotCoordinator:
		if p.classic {
			p.epoch, p.has = 0, nil // eager: it gives back all
		}
	}
}

// store decides the first n batches on their way, in order.
func (w *rolled) store(n int, code protocol.Code) {
	for range n {
		a := w.onWay[0]
		w.onWay = w.onWay[1:]
		if code == protocol.None {
			w.log = append(w.log, copyOf(a.Records)...)
		}
		w.c.Appended(w.now, a.Ticket, code, &w.out)
		w.take()
	}
}

func (w *rolled) kill() {
	for _, a := range w.onWay[:w.r.IntN(len(w.onWay)+1)] {
		w.log = append(w.log, copyOf(a.Records)...)
	}
	w.onWay, w.asked = nil, map[Token]*question{}
	for _, p := range w.all {
		p.waits, p.again = 0, true
	}
	if w.r.IntN(2) == 0 {
		end := w.r.IntN(len(w.log) + 1)
		w.log = append(compacted(w.log[:end]), w.log[end:]...)
	}
	w.o.Seed++
	w.start()
	w.take()
}

func (w *rolled) pass(d time.Duration) {
	end := w.now.Mono.Add(d)
	for w.c.Next() <= end {
		w.to(max(w.c.Next(), w.now.Mono))
		w.c.Expire(w.now, &w.out)
		w.take()
	}
	w.to(end)
}

// look asserts what must hold at any time.
func (w *rolled) look() {
	w.check()
	ask := kmsg.NewOffsetFetchRequestGroup()
	ask.Group = "g"
	ask.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}
	at := w.c.FetchOffsets(9, false, &ask).Topics[0].Partitions[0].Offset
	if at < w.read || at < w.acked {
		w.t.Fatalf("offset %d was read, after %d, with %d acknowledged", at, w.read, w.acked)
	}
	w.read = at
	list, _ := w.c.List(nil, nil, nil)
	for _, l := range list {
		w.types[l.GroupType]++
	}
	if len(w.onWay) > 0 {
		return
	}
	again := New(w.o)
	for p := range offsetsParts {
		again.Loading(p, offsetsParts)
	}
	for _, r := range w.log {
		again.Load(homeOf("g"), entry(r.Key, r.Value))
	}
	var out Effects
	for p := range offsetsParts {
		again.LoadDone(w.now, p, &out)
	}
	if live, loaded := all(w.c), all(again); !bytes.Equal(live, loaded) {
		w.t.Fatalf("loaded:\n%q\nlive:\n%q", loaded, live)
	}
}

// all is what a coordinator tells of the consumer group.
func all(c *Coordinator) []byte {
	resp := kmsg.NewConsumerGroupDescribeResponse()
	resp.Version = 1
	resp.Groups = append(resp.Groups, c.ConsumerDescribe("g"))
	return resp.AppendTo(nil)
}

// complete asserts that everything has come to its end.
func (w *rolled) complete(seed uint64) {
	if len(w.asked) > 0 {
		w.t.Errorf("seed %d: %d requests were never answered", seed, len(w.asked))
	}
	var read []int32
	for _, p := range w.all {
		read = append(read, p.has["t"]...)
	}
	slices.Sort(read)
	if !slices.Equal(read, []int32{0, 1, 2, 3}) {
		w.run("members")
		w.run("describe")
		w.t.Errorf("seed %d: %v are read\n%s", seed, read, strings.Join(w.lines, "\n"))
	}
}
