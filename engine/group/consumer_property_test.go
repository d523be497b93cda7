package group

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/consumer"
	"millrace/internal/clock"
	"millrace/protocol"
)

// reader is a consumer of either protocol that is rolled to the other now and then.
type reader struct {
	name    string
	classic bool
	id      string
	epoch   int32 // or generation; 0: it is to join
	has     []int32
	joined  bool                           // classic: it is to sync
	leads   []kmsg.JoinGroupResponseMember // classic: whom it assigns to
	again   bool                           // native: it had no response, and says all
	waits   int                            // requests that are not answered
	life    int                            // requests of an earlier one mean nothing

	offers []string // classic: its assignors, in its order. All have the same: a load forgets those not in use
	chosen *string  // the one that it was told to use

	instance *string       // of a static one
	until    clock.Instant // it reads no longer without an answer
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

	cooperative bool // classic members keep their partitions while they join (KIP-429)
}

type question struct {
	p      *reader
	life   int
	offset int64
	sent   clock.Instant
}

const readerSession = 10 * time.Second

var rolls = flag.Uint64("rolls", 1500, "seeds of TestRolledGroups")

// TestRolledGroups lets members of both protocols be in one group, which becomes of the other type under
// them. Each token is answered once; offsets do not go back; what is loaded is what lives; no partition has two
// readers; nobody gets an error that ends a consumer; and once all obey, each partition is read.
func TestRolledGroups(t *testing.T) {
	types := map[string]int{}
	for seed := range *rolls {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { newRolled(t, seed, types).play() })
	}
	if types["classic"] < 100 || types["consumer"] < 100 {
		t.Errorf("the groups were mostly of one type: %v", types)
	}
}

func newRolled(t *testing.T, seed uint64, types map[string]int) *rolled {
	r, o := rand.New(rand.NewPCG(seed, 9)), Defaults()
	o.Seed, o.InitialDelay, o.Consumer.Downgrade = seed, 0, r.IntN(8) > 0
	w := &rolled{stage: newStage(t, o), r: r, asked: map[Token]*question{}, acked: -1, read: -1, types: types,
		cooperative: r.IntN(2) == 0}
	statics := r.IntN(5)
	for i := range 2 + r.IntN(3) {
		p := &reader{name: fmt.Sprint("m", i), classic: r.IntN(3) > 0}
		if i < statics {
			p.instance = &p.name
		}
		w.all = append(w.all, p)
		w.anew(p)
	}
	return w
}

// play has faults of any length: later ones would often mend what an earlier one left.
func (w *rolled) play() {
	for range w.r.IntN(300) {
		w.act(w.all[w.r.IntN(len(w.all))])
		w.look()
	}
	if w.r.IntN(2) == 0 { // one goes for good
		w.leave(w.all[0])
		w.all = w.all[1:]
	}
	if w.r.IntN(2) == 0 {
		w.kill()
	}
	for range 80 {
		for _, p := range w.all {
			w.next(p)
			w.store(len(w.onWay), protocol.None)
		}
		w.pass(1500 * time.Millisecond)
	}
	w.complete()
}

// fail ends a seed with its last steps.
func (w *rolled) fail(format string, args ...any) {
	w.t.Fatalf("%s, after\n%s", fmt.Sprintf(format, args...), strings.Join(w.lines[max(len(w.lines)-30, 0):], "\n"))
}

func (w *rolled) anew(p *reader) {
	w.say("%s starts: classic %v, static %v, cooperative %v", p.name, p.classic, p.instance != nil, w.cooperative)
	p.life++
	p.id, p.epoch, p.has, p.joined, p.leads, p.again, p.waits = "", 0, nil, false, nil, false, 0
	p.offers = [][]string{{"dealt", "other"}, {"other", "dealt"}}[w.r.IntN(2)]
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
	case n < 80:
		w.store(w.r.IntN(len(w.onWay)+1), protocol.None)
	case n < 82:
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
	w.asked[w.tok] = &question{p: p, life: p.life, sent: w.now.Mono}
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
		r.Version, r.Group, r.MemberID, r.Generation = 5, "g", p.id, p.epoch
		r.InstanceID, r.GroupAssignment, r.ProtocolType, r.Protocol = p.instance, deal(p.leads), new("consumer"), p.chosen
		w.c.Sync(w.now, w.token(p), r, &w.out)
	case p.epoch > 0:
		r := kmsg.NewPtrHeartbeatRequest()
		r.Version, r.Group, r.MemberID, r.Generation, r.InstanceID = 3, "g", p.id, p.epoch, p.instance
		w.c.Heartbeat(w.now, w.token(p), r, &w.out)
	default:
		r := kmsg.NewPtrJoinGroupRequest()
		r.Version, r.Group, r.MemberID, r.ProtocolType = 5, "g", p.id, "consumer"
		r.InstanceID, r.SessionTimeoutMillis, r.RebalanceTimeoutMillis = p.instance, int32(readerSession.Milliseconds()), 20_000
		says := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"t"},
			OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: p.has}}}
		for _, name := range p.offers {
			r.Protocols = append(r.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: says.AppendTo(nil)})
		}
		w.c.Join(w.now, w.token(p), client, r, &w.out)
	}
	w.take()
}

// deal is a leader's assignment. What another member still has goes to nobody.
func deal(members []kmsg.JoinGroupResponseMember) (all []kmsg.SyncGroupRequestGroupAssignment) {
	owners := map[int32]int{}
	for i, m := range members {
		says, _ := protocol.Subscription(m.ProtocolMetadata)
		for _, n := range says.OwnedPartitions[0].Partitions {
			owners[n] |= 1 << i
		}
	}
	for i, m := range members {
		v := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t"}}}
		for n := int32(i); n < 4; n += int32(len(members)) {
			if owners[n]&^(1<<i) == 0 {
				v.Topics[0].Partitions = append(v.Topics[0].Partitions, n)
			}
		}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: v.AppendTo(nil)})
	}
	return all
}

func (w *rolled) heartbeat(p *reader) *kmsg.ConsumerGroupHeartbeatRequest {
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.MemberEpoch, r.InstanceID = 1, "g", p.id, p.epoch, p.instance
	r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if p.epoch == 0 || p.again {
		r.RebalanceTimeoutMillis, r.SubscribedTopicNames = 20_000, []string{"t"}
	}
	if p.epoch > 0 && len(p.has) > 0 {
		r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: w.topics["t"].id, Partitions: p.has})
	}
	return r
}

func (w *rolled) leave(p *reader) {
	w.say("%s leaves", p.name)
	p.has = nil
	switch {
	case p.epoch <= 0, p.classic && p.instance != nil:
	case p.classic:
		r := kmsg.NewPtrLeaveGroupRequest()
		r.Version, r.Group, r.Members = 3, "g", []kmsg.LeaveGroupRequestMember{{MemberID: p.id}}
		w.c.Leave(w.now, w.token(p), r, &w.out)
	default:
		r := w.heartbeat(p)
		r.MemberEpoch = consumer.Leave
		if p.instance != nil {
			r.MemberEpoch = consumer.LeaveStatic
		}
		w.c.ConsumerHeartbeat(w.now, w.token(p), consumer.Client{}, r, &w.out)
	}
	p.life++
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
	was := fmt.Sprint(p.epoch, p.has)
	switch x := resp.(type) {
	case *kmsg.ConsumerGroupHeartbeatResponse:
		code = protocol.Code(x.ErrorCode)
		p.again = code != protocol.None
		if code != protocol.None {
			break
		}
		p.epoch = x.MemberEpoch
		if x.Assignment != nil {
			p.has = nil
			for _, t := range x.Assignment.Topics {
				p.has = t.Partitions
			}
		}
	case *kmsg.JoinGroupResponse:
		code = protocol.Code(x.ErrorCode)
		switch code {
		case protocol.MemberIdRequired:
			p.id = x.MemberID
		case protocol.None:
			p.id, p.epoch, p.joined, p.leads, p.chosen = x.MemberID, x.Generation, true, x.Members, x.Protocol
		}
	case *kmsg.SyncGroupResponse:
		code = protocol.Code(x.ErrorCode)
		p.joined = code != protocol.None
		if code == protocol.None && *x.Protocol != *p.chosen {
			code = protocol.InconsistentGroupProtocol
		}
		if code == protocol.None {
			p.synced(x.MemberAssignment)
		}
	case *kmsg.HeartbeatResponse:
		code = protocol.Code(x.ErrorCode)
	case *kmsg.OffsetCommitResponse:
		if x.Topics[0].Partitions[0].ErrorCode == 0 {
			w.acked = max(w.acked, q.offset)
		}
		return // heartbeats say what to do
	}
	w.obey(q, code)
	if now := fmt.Sprint(p.epoch, p.has); now != was || code != protocol.None {
		w.say("%s: %v %v → %s; consumer group: %v", p.name, protocol.Key(resp.Key()), code.String(), now, w.c.consumersOf("g") != nil)
	}
	for _, o := range w.all {
		if o != p && w.now.Mono < min(o.until, p.until) && slices.ContainsFunc(o.has, p.reads) {
			w.fail("two readers: %s has %v, %s has %v", p.name, p.has, o.name, o.has)
		}
	}
}

func (p *reader) reads(partition int32) bool { return slices.Contains(p.has, partition) }

// synced takes an assignment. Who has given something up joins again.
func (p *reader) synced(assignment []byte) {
	v, _ := protocol.Assignment(assignment)
	had := p.has
	p.has = nil
	for _, t := range v.Topics {
		p.has = append(p.has, t.Partitions...)
	}
	if len(slices.DeleteFunc(had, p.reads)) > 0 {
		p.epoch = 0
	}
}

// obey takes the code of an answer as Java's consumer does.
func (w *rolled) obey(q *question, code protocol.Code) {
	switch p := q.p; code {
	case protocol.None:
		if !p.joined {
			p.until = q.sent.Add(readerSession)
		}
	case protocol.UnknownMemberId, protocol.FencedMemberEpoch, protocol.GroupIdNotFound, protocol.IllegalGeneration:
		if code == protocol.GroupIdNotFound && p.epoch == 0 {
			w.fail("%s is not let in", p.name)
		}
		p.epoch, p.has = 0, nil
		if p.classic && code != protocol.IllegalGeneration {
			p.id = ""
		}
	case protocol.RebalanceInProgress, protocol.NotCoordinator:
		if p.classic {
			p.epoch = 0
		}
		if p.classic && !w.cooperative {
			p.has = nil
		}
	case protocol.MemberIdRequired:
	case protocol.UnreleasedInstanceId: // until the session of its last life ends
		if s := w.c.consumersOf("g"); s != nil && s.group.Member(p.id) != nil {
			w.fail("its own instance is taken: %s", p.name)
		}
	default:
		w.fail("%v ends %s", code, p.name)
	}
}

// store decides the first n batches on their way, in order.
func (w *rolled) store(n int, code protocol.Code) {
	for range n {
		a := w.onWay[0]
		w.onWay = w.onWay[1:]
		if code == protocol.None {
			w.log = append(w.log, copyOf(a.Records)...)
		} else {
			w.say("a batch fails")
		}
		w.c.Appended(w.now, a.Ticket, code, &w.out)
		w.take()
	}
}

func (w *rolled) kill() {
	w.say("the broker is killed")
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
	resp.Groups[0].ErrorMessage = nil // it tells of a classic group, too, and a new one is not stored at once
	return resp.AppendTo(nil)
}

// complete asserts that everything has come to its end.
func (w *rolled) complete() {
	if len(w.asked) > 0 {
		w.fail("never answered: %d requests", len(w.asked))
	}
	var read []int32
	for _, p := range w.all {
		read = append(read, p.has...)
	}
	slices.Sort(read)
	if !slices.Equal(read, []int32{0, 1, 2, 3}) {
		w.run("members")
		w.run("describe")
		w.fail("not all is read: %v", read)
	}
}
