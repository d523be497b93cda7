package broker

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/test/traffic"
)

func TestMain(m *testing.M) {
	code := m.Run()
	Remove()
	os.Exit(code)
}

var engines = []string{"uring", "epoll"}

// onEngines runs a test on each.
func onEngines(t *testing.T, test func(t *testing.T, io string)) {
	for _, io := range engines {
		t.Run(io, func(t *testing.T) { test(t, io) })
	}
}

// onEnginesAtOnce is onEngines for a test that mostly waits, and so leaves room for its twin.
func onEnginesAtOnce(t *testing.T, test func(t *testing.T, io string)) {
	onEngines(t, func(t *testing.T, io string) {
		t.Parallel()
		test(t, io)
	})
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func client(t testing.TB, p *Process, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return dialled(t, p.Addr, append([]kgo.Opt{kgo.AllowAutoTopicCreation()}, opts...)...)
}

// dialled is a client of any broker. It ends with the test's context: a member would else spend half a minute on
// leaving its group, where the broker was started later and is so ended first.
func dialled(t testing.TB, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.WithContext(t.Context())}, opts...)...)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// reader reads topics from their starts.
func reader(t testing.TB, p *Process, topic string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return client(t, p, append(opts, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
}

func within(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func createTopic(t testing.TB, c *kgo.Client, name string, parts int32, configs map[string]string) {
	t.Helper()
	must(t, traffic.Create(within(t, 30*time.Second), c, traffic.Topic{Name: name, Partitions: parts, Configs: configs}))
}

// Start to first acknowledged produce, a clean stop, and what was written is there again.
func TestStartProduceStopStart(t *testing.T) {
	for _, io := range engines {
		for _, durability := range []string{"fsync", "write"} {
			t.Run(io+"/"+durability, func(t *testing.T) {
				args := []string{"--io", io, "--durability", durability}
				began := time.Now()
				p := Start(t, "", args...)
				c := client(t, p, kgo.DefaultProduceTopic("t"))
				ctx := within(t, 60*time.Second)
				must(t, c.ProduceSync(ctx, kgo.StringRecord("one")).FirstErr())
				t.Logf("start to first ack: %v, resident %d MB", time.Since(began), p.Resident(t)>>20)
				p = p.Again(t, false, args...)
				f := reader(t, p, "t").PollFetches(ctx)
				if recs := f.Records(); len(recs) != 1 || string(recs[0].Value) != "one" {
					t.Fatalf("after the restart: %v, %v", recs, f.Errors())
				}
			})
		}
	}
}

// A second broker on the same data directory is refused, the first one is unharmed.
func TestSecondBrokerRefused(t *testing.T) {
	p := Start(t, "")
	if _, err := Try(t, p.Dir); err == nil || !strings.Contains(err.Error(), p.Dir+" is in use") {
		t.Fatalf("second broker: %v", err)
	}
	_, err := Try(t, "", "--set", "journal.dir="+p.Dir+"/journal")
	if err == nil || !strings.Contains(err.Error(), p.Dir+"/journal is in use") {
		t.Fatalf("another with the same journal.dir: %v", err)
	}
	must(t, client(t, p).Ping(within(t, 10*time.Second)))
}

// The admin server answers, with figures that move.
func TestAdmin(t *testing.T) {
	p := Start(t, "")
	c := client(t, p, kgo.DefaultProduceTopic("t"))
	must(t, c.ProduceSync(within(t, 30*time.Second), kgo.StringRecord("x")).FirstErr())
	for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
		code, body := p.probe(t, path)
		if code != 200 || path == "/metrics" && !strings.Contains(body, `api="Produce"`) {
			t.Fatalf("%s: %d\n%s", path, code, body)
		}
	}
}

// A crash under write may have cost records, whatever the next start is under: their offsets get another leader epoch.
func TestLeaderEpochAfterACrash(t *testing.T) {
	t.Parallel()
	p := Start(t, "", "--durability", "write")
	createTopic(t, client(t, p), "t", 1, nil)
	newCluster(t, p.Addr).produce("t", 0, 1, 10)
	for range 2 { // the second crash is under fsync
		p = p.Again(t, true)
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client(t, p))
		must(t, err)
		if epoch := m.Topics[0].Partitions[0].LeaderEpoch; epoch != 1 {
			t.Errorf("leader epoch %d", epoch)
		}
	}
}
