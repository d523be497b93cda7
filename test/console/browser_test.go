//go:build browser

package console

import (
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"millrace/bench/brokers"
	"millrace/test/broker"
)

// fill makes 10 000 partitions and 500 groups, a tenth of that in a short run.
func fill(t *testing.T, addr string, replicas int16) {
	admin, topics := kadm.NewClient(client(t, addr, kgo.RetryTimeout(2*time.Minute))), 100
	admin.SetTimeoutMillis(120_000)
	if testing.Short() {
		topics = 10
	}
	create := func(name string, partitions int32) {
		_, err := admin.CreateTopic(t.Context(), partitions, replicas, nil, name)
		must(t, err)
	}
	for _, name := range []string{"orders", "images", "--help", "...", "__proto__", strings.Repeat("W", 249)} {
		create(name, 3)
	}
	for i := range topics {
		create(fmt.Sprint("sensors-", i), 100)
	}
	commit := func(group, topic string, partitions int32) {
		var at kadm.Offsets
		for p := range partitions {
			at.AddOffset(topic, p, 0, -1)
		}
		eventually(t, "a commit", func() bool { return admin.CommitAllOffsets(t.Context(), group, at) == nil })
	}
	for i := range 5 * topics {
		commit(fmt.Sprint("archive-", i), fmt.Sprint("sensors-", i%topics), 20)
	}
	commit("billing", "orders", 3)
	commit(hostile, "--help", 3)
}

// load gives every page something to show, until the test ends.
func load(t *testing.T, addr string) {
	ctx, shop := t.Context(), client(t, addr, kgo.ClientID("shop"), kgo.ProducerLinger(2*time.Millisecond))
	must(t, shop.ProduceSync(ctx, hostileRecord("--help"), &kgo.Record{Topic: "--help", Value: []byte{0, 1, 0xff}}).FirstErr())
	client(t, addr, kgo.ClientID("thumbnailer")).ProduceSync(ctx, &kgo.Record{Topic: "images", Value: make([]byte, 3e6)})
	txn := client(t, addr, kgo.TransactionalID(hostile), kgo.TransactionTimeout(15*time.Minute))
	must(t, txn.BeginTransaction())
	must(t, txn.ProduceSync(ctx, hostileRecord("...")).FirstErr())
	for _, group := range []kgo.Opt{kgo.ConsumerGroup("shipping"), kgo.ShareGroup("mailers")} {
		cl := client(t, addr, group, kgo.ConsumeTopics("orders"), kgo.ClientID("warehouse"))
		go func() {
			for ctx.Err() == nil {
				cl.PollFetches(ctx)
			}
		}()
	}
	go func() {
		for n := 0; ctx.Err() == nil; time.Sleep(25 * time.Millisecond) {
			for range int(50 + 20*math.Sin(float64(n)/2e4)) {
				n++
				shop.Produce(ctx, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, "customer-", n%997), Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("web")}},
					Value: fmt.Appendf(nil, `{"order":%d,"total":%d.90,"currency":"EUR","items":["tea","kettle"]}`, n, n%89)}, nil)
			}
		}
	}()
}

func drive(t *testing.T, name, admin string) {
	cmd := exec.CommandContext(t.Context(), "node", "drive.cjs", name, "http://"+admin, adminToken, hostile, fmt.Sprint(testing.Short()))
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	must(t, cmd.Run())
}

func TestBrowserOnOneBroker(t *testing.T) {
	b := broker.Start(t, "", "--cores", "2")
	fill(t, b.Addr, 1)
	load(t, b.Addr)
	drive(t, "single", b.Admin)
}

func TestBrowserOnACluster(t *testing.T) {
	c := (&brokers.Cluster{Program: broker.Binary(t), Dir: t.TempDir(), Settings: map[string]string{
		"admin.tokens.file": tokenFile(t.TempDir()), "broker.session.timeout.ms": "30000", "super.users": "User:ANONYMOUS",
		"authorizer.class.name":            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"offsets.topic.replication.factor": "2", "transaction.state.log.replication.factor": "2", "share.coordinator.state.topic.replication.factor": "2",
	}}).Add(3)
	t.Cleanup(c.Close)
	must(t, c.Start(t.Context()))
	fill(t, c.Nodes[0].Addr, 2)
	load(t, c.Nodes[0].Addr)
	v := visitor{t: t, base: "http://" + c.Nodes[0].Admin}.token(adminToken)
	for _, node := range []string{"1", "2", "3"} { // whoever has refused it
		v.want(200, "GET /?node="+node, "too large for images")
	}
	v.want(200, "GET /groups?q=billing", "billing", "!≥") // its coordinator has two of its three partitions
	drive(t, "cluster", c.Nodes[0].Admin)
	v.want(200, "GET /topic/configs?name=orders&q=throttled", "throttled", "!Dynamic topic") // the cancelled drain has lifted its throttle
	c.Nodes[2].Kill()
	eventually(t, "an alarm", func() bool { return strings.Contains(v.want(200, "GET /"), "down or cut off: 1") })
	v.want(200, "GET /topic?name=orders", "under-replicated")
	v.want(200, "GET /brokers", "fenced")
}

// TestCost compares a broker whose overview is open with the same one unwatched, in turns. It wants a quiet machine.
func TestCost(t *testing.T) {
	b := broker.Start(t, "")
	fill(t, b.Addr, 1)
	v, cl := visitor{t: t, base: "http://" + b.Admin}, client(t, b.Addr)
	watched := func(measure func() float64) float64 {
		v.want(200, "GET /")
		stream := v.with("Accept", "text/event-stream").open("GET /")
		defer stream.Body.Close()
		go func() { _, _ = io.Copy(io.Discard, stream.Body) }()
		return measure()
	}
	resident := int64(0)
	percent := func() float64 {
		var from, to unix.Timespec
		clock := int32(^b.Pid()<<3 | 2) // of that process's CPU time
		must(t, unix.ClockGettime(clock, &from))
		for range 130 { // garbage is collected every two minutes at least
			time.Sleep(time.Second)
			resident = max(resident, b.Resident(t))
		}
		must(t, unix.ClockGettime(clock, &to))
		return float64(to.Nano()-from.Nano()) / 130e7
	}
	time.Sleep(20 * time.Second) // for what the filling has left to do
	idle := percent()
	before := resident
	open := watched(percent)
	t.Logf("CPU: %.2f %% of a core unwatched, %.2f %% watched; resident: %d MB, then %d MB", idle, open, before/1e6, resident/1e6)
	if open-idle > 1 || resident-before > 30e6 {
		t.Error("the overview may cost 1 % of a core and 30 MB")
	}
	p99 := func() float64 {
		var times []float64
		for end := time.Now().Add(5 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
			began := time.Now()
			must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 1000)}).FirstErr())
			times = append(times, time.Since(began).Seconds())
		}
		slices.Sort(times)
		return times[len(times)*99/100]
	}
	var ratios []float64
	for range 9 {
		ratios = append(ratios, watched(p99)/p99())
	}
	slices.Sort(ratios)
	if t.Logf("produce p99, watched by unwatched, in pairs: %.2f", ratios); ratios[1] > 1 { // a sign test, at 2 %
		t.Error("it is worse in eight pairs of nine")
	}
}

func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); !is(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("never: ", what)
		}
	}
}
