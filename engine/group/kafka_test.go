package group

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/consumer"
	"millrace/protocol"
)

var kafkaAt = flag.String("kafka", "", "address of an Apache Kafka whose answers are written to testdata/kafka")

// TestAsKafka plays scripts whose answers a real Apache Kafka 4.3.1 gave once: testdata/kafka has them.
// They are written anew by go test ./engine/group -run TestAsKafka -kafka ADDRESS. Only how many partitions
// somebody has is compared, since assignors may choose others.
func TestAsKafka(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(scripts)) {
		t.Run(name, func(t *testing.T) {
			file := "testdata/kafka/" + name + ".txt"
			if *kafkaAt != "" {
				s := play(name, newRemote(t, *kafkaAt))
				if err := os.WriteFile(file, []byte(strings.Join(s.lines, "\n")+"\n"), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			want := strings.Split(strings.TrimSpace(string(b)), "\n")
			o := Defaults()
			o.InitialDelay = 0
			got := play(name, &local{newStage(t, o), map[Token]kmsg.Response{}}).lines
			for i := range max(len(want), len(got)) {
				if i >= len(want) || i >= len(got) || want[i] != got[i] {
					t.Fatalf("after\n%s\nKafka: %s\nwe:    %s", strings.Join(want[:min(i, len(want))], "\n"),
						strings.Join(want[min(i, len(want)):min(i+1, len(want))], ""), strings.Join(got[min(i, len(got)):min(i+1, len(got))], ""))
				}
			}
		})
	}
}

// side is who answers: a broker, or a coordinator whose disk is fast.
type side interface {
	ask(kmsg.Request) kmsg.Response
	sleep(time.Duration)
	topic(name string) protocol.TopicID
}

// local is the coordinator of a stage.
type local struct {
	*stage
	answers map[Token]kmsg.Response
}

func (l *local) topic(name string) protocol.TopicID { return l.topics[name].id }

func (l *local) sleep(d time.Duration) {
	end := l.now.Mono.Add(d)
	for l.c.Next() <= end {
		l.to(max(l.c.Next(), l.now.Mono))
		l.c.Expire(l.now, &l.out)
		l.finish()
	}
	l.to(end)
}

func (l *local) ask(req kmsg.Request) kmsg.Response {
	l.tok++
	tok, who := l.tok, Client{"c", "/127.0.0.1"}
	req.SetVersion(req.MaxVersion())
	switch r := req.(type) {
	case *kmsg.ConsumerGroupHeartbeatRequest:
		l.c.ConsumerHeartbeat(l.now, tok, consumer.Client{ID: who.ID, Host: who.Host}, r, &l.out)
	case *kmsg.ConsumerGroupDescribeRequest:
		return &kmsg.ConsumerGroupDescribeResponse{Groups: []kmsg.ConsumerGroupDescribeResponseGroup{l.c.ConsumerDescribe(r.Groups[0])}}
	case *kmsg.JoinGroupRequest:
		l.c.Join(l.now, tok, who, r, &l.out)
	case *kmsg.SyncGroupRequest:
		l.c.Sync(l.now, tok, r, &l.out)
	case *kmsg.HeartbeatRequest:
		l.c.Heartbeat(l.now, tok, r, &l.out)
	case *kmsg.LeaveGroupRequest:
		l.c.Leave(l.now, tok, r, &l.out)
	case *kmsg.OffsetCommitRequest:
		l.c.Commit(l.now, tok, r, new(kmsg.OffsetCommitResponse), &l.out)
	case *kmsg.OffsetFetchRequest:
		return FetchAnswer(r, []kmsg.OffsetFetchResponseGroup{l.c.FetchOffsets(r.Version, r.RequireStable, &r.Groups[0])})
	case *kmsg.DescribeGroupsRequest:
		return &kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{l.c.Describe(r.Version, r.Groups[0])}}
	case *kmsg.ListGroupsRequest:
		list, _ := l.c.List(nil, nil, nil)
		return &kmsg.ListGroupsResponse{Groups: list}
	case *kmsg.OffsetDeleteRequest:
		l.c.DeleteOffsets(l.now, tok, r, &l.out)
	case *kmsg.DeleteGroupsRequest:
		l.c.Delete(l.now, tok, r.Groups[0], r.Version, &l.out)
	default:
		l.asTxn(tok, req)
	}
	for l.finish(); l.answers[tok] == nil; l.finish() {
		l.sleep(100 * time.Millisecond)
	}
	return l.answers[tok]
}

// finish stores all there is, has helpers do their work, and takes the answers.
func (l *local) finish() {
	for len(l.out.Replies)+len(l.out.Appends)+len(l.out.Works) > 0 {
		out := l.out
		l.out = Effects{}
		for _, r := range out.Replies {
			l.answers[r.Token] = r.Response
		}
		for _, w := range out.Works {
			w.Then(l.now, w.Run(), &l.out)
		}
		for _, a := range out.Appends {
			l.c.Appended(l.now, a.Ticket, protocol.None, &l.out)
		}
	}
}

// remote is a broker.
type remote struct {
	t  *testing.T
	cl *kgo.Client
}

func newRemote(t *testing.T, addr string) *remote {
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	r := &remote{t, cl}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.TimeoutMillis = 10_000
	for name, n := range map[string]int32{"t": 4, "u": 4} {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, n, 1
		create.Topics = append(create.Topics, topic)
	}
	r.ask(create)
	for _, kind := range []int8{0, 1} { // the topics of both are made by that
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKeys, find.CoordinatorType = []string{"g"}, kind
		for r.ask(find).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode != 0 {
			r.sleep(time.Second)
		}
	}
	r.sleep(2 * time.Second)
	return r
}

func (r *remote) sleep(d time.Duration) { time.Sleep(d) }

func (r *remote) ask(req kmsg.Request) kmsg.Response {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	resp, err := r.cl.Broker(1).Request(ctx, req)
	if err != nil {
		r.t.Fatal(err)
	}
	return resp
}

func (r *remote) topic(name string) protocol.TopicID {
	for _, t := range r.ask(kmsg.NewPtrMetadataRequest()).(*kmsg.MetadataResponse).Topics {
		if *t.Topic == name {
			return t.TopicID
		}
	}
	return protocol.TopicID{}
}

func play(name string, with side) *script {
	s := &script{side: with, group: fmt.Sprint(name, time.Now().UnixNano()), people: map[string]*player{}}
	s.t = with.topic("t")
	scripts[name](s)
	return s
}
