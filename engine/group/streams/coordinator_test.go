package streams

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/group"
	"millrace/engine/group/record"
	"millrace/internal/clock"
	"millrace/protocol"
)

// local is a group coordinator whose disk is fast, with the topics of a stage.
type local struct {
	*stage
	c       *group.Coordinator
	service Service
	at      clock.Instant
	out     group.Effects
	tok     group.Token
	answers map[group.Token]kmsg.Response
	missing []record.TopicInfo
	refuses protocol.Code // of every batch
}

func newLocal(t *testing.T) *local {
	l := &local{stage: newStage(t), answers: map[group.Token]kmsg.Response{}}
	l.service.World = func(string) World { return World{Options: l.o, Topics: l.topics, Version: l.image} }
	l.c = group.New(group.Options{
		MinSessionTimeout: time.Second, MaxSessionTimeout: time.Hour, MaxSize: 100, OffsetMetadataMax: 4096,
		OffsetsRetention: time.Hour, RetentionCheck: time.Hour, Memory: 1 << 30,
		BatchMax: func() int { return 1 << 20 }, Topics: l.topics, Kinds: []group.Kind{l.service.Kind()},
	})
	l.c.Loading(0, 1)
	l.c.LoadDone(l.time(), 0, &l.out)
	return l
}

func (l *local) time() clock.Now { return clock.Now{Mono: l.at, Wall: l.now} }

func (l *local) id(topic string) protocol.TopicID { return l.topics[l.prefix+topic].id }

func (l *local) sleep(d time.Duration) {
	end := l.at.Add(d)
	for l.at < end {
		next := max(min(l.c.Next(), end), l.at+1)
		l.now += next.Sub(l.at).Milliseconds()
		l.at = next
		l.c.Expire(l.time(), &l.out)
		l.finish()
	}
}

func (l *local) ask(req kmsg.Request) kmsg.Response {
	if req.GetVersion() == 0 {
		req.SetVersion(protocol.VersionsOf(protocol.Key(req.Key())).Max)
	}
	sent, resp := req.ResponseKind(), l.answer(req)
	resp.SetVersion(req.GetVersion())
	if err := sent.ReadFrom(resp.AppendTo(nil)); err != nil {
		l.t.Fatal(err)
	}
	return sent
}

func (l *local) answer(req kmsg.Request) kmsg.Response {
	l.tok++
	tok := l.tok
	switch r := req.(type) {
	case *Request:
		if resp := Check(r); resp != nil {
			return resp
		}
		misses := func(topics []record.TopicInfo) { l.missing = topics }
		l.c.Serve(l.time(), tok, Heartbeat(Client{ID: "c", Host: "/h", Misses: misses}, r), &l.out)
	case *kmsg.StreamsGroupDescribeRequest:
		return &kmsg.StreamsGroupDescribeResponse{
			Groups: []kmsg.StreamsGroupDescribeResponseGroup{Describe(l.c, r.Groups[0])},
		}
	case *kmsg.ConsumerGroupDescribeRequest:
		return &kmsg.ConsumerGroupDescribeResponse{
			Version: r.Version, Groups: []kmsg.ConsumerGroupDescribeResponseGroup{l.c.ConsumerDescribe(r.Groups[0])},
		}
	case *kmsg.DescribeGroupsRequest:
		return &kmsg.DescribeGroupsResponse{
			Version: r.Version, Groups: []kmsg.DescribeGroupsResponseGroup{l.c.Describe(r.Version, r.Groups[0])},
		}
	case *kmsg.ListGroupsRequest:
		list, _ := l.c.List(nil, nil, nil)
		return &kmsg.ListGroupsResponse{Version: r.Version, Groups: list}
	case *kmsg.OffsetFetchRequest:
		found := l.c.FetchOffsets(r.Version, false, &r.Groups[0])
		return group.FetchAnswer(r, []kmsg.OffsetFetchResponseGroup{found})
	case *kmsg.OffsetCommitRequest:
		l.c.Commit(l.time(), tok, r, new(kmsg.OffsetCommitResponse), &l.out)
	case *kmsg.OffsetDeleteRequest:
		l.c.DeleteOffsets(l.time(), tok, r, &l.out)
	case *kmsg.DeleteGroupsRequest:
		l.c.Delete(l.time(), tok, r.Groups[0], r.Version, &l.out)
	case *kmsg.JoinGroupRequest:
		l.c.Join(l.time(), tok, group.Client{ID: "c", Host: "/h"}, r, &l.out)
	default:
		return l.stage.serve(req)
	}
	l.finish()
	if l.answers[tok] == nil {
		l.t.Fatalf("%T is not answered", req)
	}
	return l.answers[tok]
}

// finish stores all there is, has helpers do their work, creates topics and takes the answers.
func (l *local) finish() {
	for len(l.out.Replies)+len(l.out.Appends)+len(l.out.Works) > 0 {
		out := l.out
		l.out = coord.Effects{}
		for _, r := range out.Replies {
			l.answers[r.Token] = r.Response
		}
		for _, w := range out.Works {
			w.Then(l.time(), w.Run(), &l.out)
		}
		for _, a := range out.Appends {
			l.c.Appended(l.time(), a.Ticket, l.refuses, &l.out)
		}
	}
	for _, t := range l.missing {
		l.set(t.Name, t.Partitions)
	}
	l.missing = nil
}

// Members that have left and topologies take no more of the heap than is charged for them.
func TestChargeCoversTheHeap(t *testing.T) {
	long := func(i int) string { return fmt.Sprint(i, strings.Repeat("x", 20_000)) }
	for what, change := range map[string]func(r *heartbeat, i int){
		"members": func(r *heartbeat, i int) { r.MemberID = long(i) },
		"topologies": func(r *heartbeat, i int) {
			r.Group, r.Topology.Subtopologies[0].SubtopologyID = fmt.Sprint("g", i), long(i)
		},
	} {
		l := newLocal(t)
		s := &script{side: l, people: map[string]*player{}, shape: copies}
		heap := func() int64 {
			runtime.GC()
			var m runtime.MemStats
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		before := heap()
		for i := range 500 {
			r := s.request("a")
			change(r, i)
			for _, r.MemberEpoch = range []int32{0, -1} {
				if resp := l.ask(r).(*kmsg.StreamsGroupHeartbeatResponse); resp.ErrorCode != 0 {
					t.Fatal(what, code(resp.ErrorCode), why(resp.ErrorMessage))
				}
				r.Topology = nil
			}
			clear(l.answers)
		}
		held := heap() - before
		if charged, _ := l.c.Memory(); held > 2*charged+1<<20 {
			t.Errorf("%s: %d bytes are held, %d charged", what, held, charged)
		}
	}
}

func TestGroupThatWasNearlyDeletedEndsItsDelay(t *testing.T) {
	l := newLocal(t)
	l.o.InitialDelay = 3000
	s := &script{side: l, people: map[string]*player{}, shape: copies}
	beat := func(name string, epoch int32) *kmsg.StreamsGroupHeartbeatResponse {
		r := s.request(name)
		r.MemberEpoch = epoch
		if epoch != 0 {
			r = &heartbeat{Group: r.Group, MemberID: r.MemberID, MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
		}
		x := l.ask(r).(*kmsg.StreamsGroupHeartbeatResponse)
		if x.ErrorCode != 0 {
			t.Fatal(code(x.ErrorCode), why(x.ErrorMessage))
		}
		return x
	}
	beat("a", 0)
	beat("a", -1)
	l.refuses = protocol.NotEnoughReplicas
	l.ask(&kmsg.DeleteGroupsRequest{Groups: []string{s.request("a").Group}})
	l.refuses = protocol.None
	epoch := beat("b", 0).MemberEpoch
	l.sleep(4 * time.Second)
	for _, status := range beat("b", epoch).Status {
		if strings.Contains(status.StatusDetail, "initial") {
			t.Error(status.StatusDetail)
		}
	}
}
