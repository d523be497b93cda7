package console

import (
	"bufio"
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/bench/brokers"
	"millrace/internal/console/browse"
	"millrace/test/broker"
)

const hostile = `--x"'></title></pre><img src=x onerror=alert(1)><script>alert(2)</script>{{.}}/../` + "\u202e"

func client(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.ProducerBatchMaxBytes(64 << 20), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100 * time.Millisecond)}, opts...)...)
	must(t, err)
	t.Cleanup(cl.Close)
	return cl
}

func hostileRecord(topic string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(hostile), Value: []byte(hostile + "\n\ndata: x"), Headers: []kgo.RecordHeader{{Key: hostile, Value: []byte(hostile)}}}
}

func TestPages(t *testing.T) {
	for _, engine := range []string{"auto", "epoll"} {
		t.Run(engine, func(t *testing.T) {
			b := broker.Start(t, "", "--io", engine, "--cores", "2")
			v, cl := visitor{t: t, base: "http://" + b.Admin}, client(t, b.Addr, kgo.ClientID(hostile))
			v.do("create-topic", "", "topic", "--help", "--config...", "retention.ms=-1\r\nmax.message.bytes=900000")
			v.want(200, "GET /waterfall", "Waiting for requests")
			var records []*kgo.Record
			for i := range 300 {
				records = append(records, &kgo.Record{Topic: "--help", Value: fmt.Appendf(nil, "n%d.", i), Timestamp: time.UnixMilli(1e12 + int64(i))})
			}
			must(t, cl.ProduceSync(t.Context(), append(records, hostileRecord("--help"))...).FirstErr())
			if cl.ProduceSync(t.Context(), &kgo.Record{Topic: "--help", Value: make([]byte, 1e6)}).FirstErr() == nil {
				t.Fatal("too large, and taken")
			}
			v.do("produce", "--help", "stdin", "two\nlines", "--key", "k")
			v.do("produce", "--help")
			v.do("seek", hostile, "--to", "100", "--topic", "--help")
			v.do("seek", hostile, "--to", "latest", "dry", "yes")

			const messages = "GET /topic/messages?name=--help"
			v.want(200, messages, "n253.", "!n252.", "two\nlines")
			v.want(200, messages+"&from=7&partition=0", "n7.", "n56.", "!n6.", "!n57.", "from=57")
			v.want(200, messages+"&from=@1000000000100", "n100.", "!n99.")
			v.want(200, messages+"&q=N12.&as=hex", "6e 31 32 2e", "1 shown of 303")
			v.want(200, messages+"&partition=1", "has no partition 1")
			v.want(200, "GET /topic/download?name=--help&from=start", `"value":"n0."`, `"offset":302`)
			if got := v.want(200, "GET /topic/download?name=--help&value&partition=0&from=301"); got != "two\nlines" {
				t.Errorf("%q", got)
			}
			for request, word := range map[string]string{messages: "Headers", "GET /": "too large for --help", "GET /groups": ">203<", "GET /waterfall": "Journal",
				"GET /group?name=" + url.QueryEscape(hostile): "Nobody is in the group", "GET /log": "", "GET /topic?name=" + url.QueryEscape(hostile): "failed"} {
				if body := v.want(200, request, word, "<img src=x"); strings.Contains(body, "<img src=x") || strings.Contains(body, "\u202e") {
					t.Errorf("%s has a client's markup", request)
				}
			}

			v.do("add-partitions", "--help", "--num", "2")
			v.do("move", "", "--topic", "--help", "--partition", "0", "--core", "0")
			v.do("set-topic", "--help", "config", "retention.bytes=123456789")
			v.do("unset-topic", "--help", "config", "max.message.bytes")
			v.want(200, "GET /topic/configs?name=--help", "123456789", "!>900000<")
			v.do("log-level", "1", "level", "WARN")
			v.want(200, "GET /v1/log-level", "WARN")
			v.do("delete-group", hostile, "confirm", hostile)
			v.want(400, `POST /do/delete-topic?name=--help {"confirm":"other"}`)
			v.do("delete-topic", "--help", "confirm", "--help")
			v.want(200, messages, "does not exist")
			b.Stop(t)
		})
	}
}

func TestBrowsingIsBounded(t *testing.T) {
	b := broker.Start(t, "")
	v, cl := visitor{t: t, base: "http://" + b.Admin}, client(t, b.Addr, kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	v.do("create-topic", "", "topic", "t")
	for _, size := range []int{17, 12, 12, 12, 12, 12, 12} {
		must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, size<<20)}).FirstErr())
	}
	v.want(200, "GET /topic/messages?name=t&from=start&q=x", "A limit of bytes or time", "!of 6 looked")
	must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("the newest x")}).FirstErr())
	v.want(200, "GET /topic/messages?name=t&q=x", "A limit of bytes or time", "the newest x")
	v.want(200, "GET /topic/messages?name=t", "the newest x")
	if page := v.want(200, "GET /topic/messages?name=t&from=6", "12.6 MB"); len(page) > 64<<10 {
		t.Errorf("a page of %d bytes", len(page))
	}
	v.do("create-topic", "", "topic", "wide", "--partitions", "8")
	cl = client(t, b.Addr, kgo.ProducerBatchCompression(kgo.ZstdCompression()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for p := range int32(8) {
		for i := 0; p == 0 && i < 7; i++ {
			must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "wide", Value: make([]byte, 12<<20)}).FirstErr())
		}
		last := &kgo.Record{Topic: "wide", Partition: p, Value: fmt.Append(nil, "the newest of ", p)}
		must(t, cl.ProduceSync(t.Context(), last).FirstErr())
	}
	v.want(200, "GET /topic/messages?name=wide", "the newest of 0")
}

// withTenBatches is a broker whose topic "t" has those, of one record each.
func withTenBatches(t *testing.T) *broker.Process {
	b := broker.Start(t, "")
	visitor{t: t, base: "http://" + b.Admin}.do("create-topic", "", "topic", "t")
	cl := client(t, b.Addr)
	for range 10 {
		must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	}
	return b
}

// The newest are read first. If a tick of the live tail ends there, the next one has to bring the others.
func TestLiveTailLeavesNoHole(t *testing.T) {
	b := withTenBatches(t)
	cut, cancel := context.WithCancel(t.Context())
	s := browse.Scan{Topic: "t", Partition: -1, Most: 50, Match: func(*kgo.Record) bool { cancel(); return true }}
	for i, ctx := range []context.Context{cut, t.Context(), t.Context()} {
		must(t, s.Run(ctx, []kgo.Opt{kgo.SeedBrokers(b.Addr)}))
		if want := []int{1, 10, 10}[i]; len(s.Records) != want {
			t.Errorf("tick %d: %d records, not %d: %s", i, len(s.Records), want, s.Stopped)
		}
	}
}

// A hole that no tick gets through is given up: else every tick would read it again.
func TestLiveTailGoesBackOnce(t *testing.T) {
	b := withTenBatches(t)
	s := browse.Scan{Topic: "t", Partition: -1, Most: 50}
	for i, reads := range []bool{true, true, false} {
		cut, cancel := context.WithCancel(t.Context())
		s.Match = func(*kgo.Record) bool { cancel(); return true }
		before := s.Seen
		must(t, s.Run(cut, []kgo.Opt{kgo.SeedBrokers(b.Addr)}))
		if cancel(); s.Seen > before != reads {
			t.Errorf("tick %d reads %d records", i, s.Seen-before)
		}
	}
}

// A broker whose figures are missing must not look like one without trouble, at any tick of a live page.
func TestSilentPeerStaysAnAlarm(t *testing.T) {
	c := (&brokers.Cluster{Program: broker.Binary(t), Dir: t.TempDir()}).Add(3)
	t.Cleanup(c.Close)
	c.Nodes[2].Args = set("console.enable=false")
	must(t, c.Start(t.Context()))
	resp := visitor{t: t, base: "http://" + c.Nodes[0].Admin}.with("Accept", "text/event-stream").open("GET /")
	defer resp.Body.Close()
	events := bufio.NewReader(resp.Body)
	for range 2 {
		event, err := events.ReadString('\n')
		must(t, err)
		if !strings.Contains(event, "Figures are missing: broker 3") || strings.Contains(event, "Nothing needs") {
			t.Errorf("%.1000s", event)
		}
		_, _ = events.ReadString('\n')
	}
}
