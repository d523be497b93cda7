package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/protocol"
	"millrace/raftmeta"
)

// limit sets a quota of the user that all of a rig's connections are; 0 removes it.
func (r *rig) limit(key string, rate float64) {
	edit := raftmeta.QuotaEdit{Remove: []string{key}}
	edit.Entity.User = raftmeta.QuotaName{Kind: raftmeta.QuotaNamed, Name: "ANONYMOUS"}
	if rate > 0 {
		edit.Set = []raftmeta.QuotaValue{{Key: key, Value: rate}}
	}
	r.quorum.Propose(raftmeta.AlterQuotas{Edits: []raftmeta.QuotaEdit{edit}}, func(_ raftmeta.Outcome, err error) {
		if err != nil {
			r.t.Fatal(err)
		}
	})
	r.run()
}

func (r *rig) elapse(d time.Duration) {
	r.now.Mono, r.now.Wall = r.now.Mono.Add(d), r.now.Wall+d.Milliseconds()
	r.run()
}

// greedy is a client that asks again as soon as it has an answer, whatever that says of waiting.
type greedy struct {
	ask  func() kmsg.Request
	used func(kmsg.Response) int // in the quota's units
}

func createInVersion(version int16, topic string, partitions int32) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{Version: version,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: partitions, ReplicationFactor: 1}}}
}

// TestQuotaRates: 50 connections on 4 cores get their common rate within 10 % in the first ten seconds, are told that
// they are throttled, and none is left out.
func TestQuotaRates(t *testing.T) {
	batch := records(1, strings.Repeat("v", 1000))
	put, topics := produceRequest("t", 0, batch), 0
	for _, c := range []struct {
		name, key  string
		rate, want float64
		client     func(r *rig, n int, id protocol.TopicID) greedy
	}{
		{"produce", "producer_byte_rate", 200_000, 2e6, func(*rig, int, protocol.TopicID) greedy {
			size := len(formatter.AppendRequest(nil, put, 1))
			return greedy{func() kmsg.Request { return put }, func(kmsg.Response) int { return size }}
		}},
		{"fetch", "consumer_byte_rate", 50_000, 5e5, func(*rig, int, protocol.TopicID) greedy {
			return greedy{func() kmsg.Request { return fetchRequest("t", 0, 0, 0) },
				func(resp kmsg.Response) int { return len(onePart(t, resp).RecordBatches) }}
		}},
		{"share fetch", "consumer_byte_rate", 50_000, 5e5, func(r *rig, n int, id protocol.TopicID) greedy {
			member := &shareClient{rig: r, id: fmt.Sprint(n), topic: id}
			return greedy{func() kmsg.Request { return member.request(0, 0) }, func(resp kmsg.Response) (bytes int) {
				member.epoch++
				for _, topic := range resp.(*kmsg.ShareFetchResponse).Topics {
					bytes += len(topic.Partitions[0].Records)
				}
				return bytes
			}}
		}},
		// Turns take no time here: from its unmuting to its send a request weighs five, which is a microsecond.
		{"time", "request_percentage", 0.04, 4000, func(*rig, int, protocol.TopicID) greedy {
			return greedy{func() kmsg.Request { return kmsg.NewPtrDescribeClusterRequest() },
				func(kmsg.Response) int { return 1 }}
		}},
		{"mutations", "controller_mutation_rate", 10, 100, func(*rig, int, protocol.TopicID) greedy {
			return greedy{func() kmsg.Request { topics++; return createInVersion(7, fmt.Sprint("t", topics), 1) },
				func(resp kmsg.Response) int {
					return max(int(resp.(*kmsg.CreateTopicsResponse).Topics[0].NumPartitions), 0)
				}}
		}},
	} {
		r := newRig(t, 4, 1)
		id, fd := r.create("t", 1), r.connect(0)
		r.beginShares(id, 1)
		r.write(fd, slices.Repeat(formatter.AppendRequest(nil, put, 1), 700))
		r.limit(c.key, c.rate)
		var clients []greedy
		for n := range 50 {
			clients = append(clients, c.client(r, n, id))
		}
		used, total, told := r.compete(clients)
		t.Logf("%s: %.1f %% of the quota, %d to %d each", c.name, 100*total/c.want, slices.Min(used), slices.Max(used))
		starved := slices.Min(used) == 0 && c.name != "mutations" // refusals have no queue
		if total < 0.9*c.want || total > 1.1*c.want || told == 0 || starved {
			t.Errorf("%s: %v, want %v; %d answers with a throttle time; each got %v", c.name, total, c.want, told, used)
		}
	}
}

// compete lets clients take what they can for ten seconds.
func (r *rig) compete(clients []greedy) (used []int, total float64, told int) {
	used = make([]int, len(clients))
	fds, asked := make([]int32, len(clients)), make([]kmsg.Request, len(clients))
	for i := range fds {
		fds[i] = r.connect(i % len(r.cores))
	}
	for range 500 {
		for i, fd := range fds {
			if asked[i] == nil {
				asked[i] = clients[i].ask()
				r.write(fd, formatter.AppendRequest(nil, asked[i], 1))
			}
			if len(r.ends[fd].got) > 0 {
				resp := r.answer(fd, asked[i])
				millis, _ := resp.(kmsg.ThrottleResponse).Throttle()
				n := clients[i].used(resp)
				asked[i], used[i], total, told = nil, used[i]+n, total+float64(n), told+int(min(millis, 1))
			}
		}
		r.elapse(20 * time.Millisecond)
	}
	return used, total, told
}

// The request that breaks a quota is answered at once. A new connection is no way around its debt; the end of the
// limit is.
func TestMuting(t *testing.T) {
	r := newRig(t, 2)
	r.create("t", 1)
	r.limit("producer_byte_rate", 1000)
	a, put := r.connect(0), produceRequest("t", 0, records(30, strings.Repeat("v", 1000)))
	frame := formatter.AppendRequest(nil, put, 1)
	if got := r.ask(a, put).(*kmsg.ProduceResponse).ThrottleMillis; int(got) != len(frame)-500 {
		t.Errorf("%d ms for %d bytes", got, len(frame))
	}
	if held := r.cores[0].net.Figures().Received; held > 0 {
		t.Errorf("a muted connection holds %d bytes", held)
	}
	b := r.connect(1)
	r.ask(b, fetchRequest("t", 0, 0, 0))
	r.write(a, frame)
	r.write(b, frame)
	r.limit("consumer_byte_rate", 1000)
	if r.elapse(15 * time.Second); len(r.ends[a].got)+len(r.ends[b].got) > 0 {
		t.Fatal("served while the bucket is in debt")
	}
	r.limit("producer_byte_rate", 0)
	for _, fd := range []int32{a, b} {
		if resp := r.answer(fd, put); produced(t, resp).ErrorCode != 0 || resp.(*kmsg.ProduceResponse).ThrottleMillis != 0 {
			t.Errorf("without the limit: %+v", resp)
		}
	}
}

// Versions that know THROTTLING_QUOTA_EXCEEDED are refused, older ones served and throttled (KIP-599).
func TestMutationQuota(t *testing.T) {
	r := newRig(t, 2)
	r.limit("controller_mutation_rate", 2)
	grow := []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 12}}
	for i, c := range []struct {
		req     kmsg.Request
		refused bool
		millis  int32
	}{
		{createInVersion(6, "a", 10), false, 0},
		{createInVersion(6, "b", 2), true, 4500},
		{&kmsg.CreatePartitionsRequest{Version: 3, Topics: grow}, true, 4500},
		{&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"a"}}, true, 4500},
		{createInVersion(5, "b", 2), false, 5500},
		{&kmsg.CreatePartitionsRequest{Version: 2, Topics: grow}, false, 6500},
		{&kmsg.DeleteTopicsRequest{Version: 4, TopicNames: []string{"a"}}, false, 12500},
	} {
		before := r.quorum.Image()
		resp := r.ask(r.connect(i%2), c.req)
		millis, _ := resp.(kmsg.ThrottleResponse).Throttle()
		says := strings.Contains(fmt.Sprintf("%+v", resp), fmt.Sprintf("ErrorCode:%d", protocol.ThrottlingQuotaExceeded))
		if millis != c.millis || says != c.refused || (r.quorum.Image() == before) != c.refused {
			t.Errorf("%d: %+v", i, resp)
		}
	}
}

// The rates of the broker and of a listener make connections wait, and close none.
func TestConnectionRates(t *testing.T) {
	for _, name := range []string{"max.connection.creation.rate", "listener.name.plaintext.max.connection.creation.rate"} {
		r := newRig(t, 4, 1)
		w := &configWorld{rig: r, fd: r.connect(0)}
		w.alter(kmsg.ConfigResourceTypeBroker, "", name, new("20"))
		for fd := int32(5000); fd < 5300; fd++ {
			r.ends[fd] = new(end)
			r.cores[0].inbox.Post(func(c *Core) { c.admitted(&conn.Newcomer{Fd: fd, Host: "127.0.0.1"}) })
		}
		adopted := func() (n int) {
			for _, c := range r.cores {
				n += c.net.Figures().Live
			}
			return n - 1
		}
		r.run()
		if r.elapse(10 * time.Second); adopted() < 180 || adopted() > 220 {
			t.Errorf("%s: %d connections in ten seconds", name, adopted())
		}
		if w.alter(kmsg.ConfigResourceTypeBroker, "", name, nil); adopted() != 300 {
			t.Errorf("%s: %d connections without it", name, adopted())
		}
	}
}
