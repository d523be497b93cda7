//go:build settings

package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"millrace/bench/process"
	"millrace/raftmeta/configdef"
	"millrace/test/pki"
)

// ownExtremes are those of the settings that Kafka does not have.
var ownExtremes = map[string][]int64{
	"cache.bytes": {0, 1}, "journal.max.bytes": {64 << 20, math.MaxInt64}, "journal.retention.ms": {-1, 1000, math.MaxInt64},
	"write.through.min.bytes": {8192, math.MaxInt32}, "memory.bytes": {16 << 20, math.MaxInt64},
	"group.memory.bytes": {1 << 20, math.MaxInt64}, "producer.memory.bytes": {1 << 20, math.MaxInt64},
	"request.stall.ms": {0, 1, math.MaxInt32}, "cold.read.bytes.per.second": {1e6, 100e9},
	"max.connections.unauthenticated": {1, math.MaxInt32}, "connections.max.unauthenticated.ms": {1, math.MaxInt32},
}

// extremesOf are the least and greatest numbers that a config takes, and 0 and 1; each word that it takes; of any
// other text, nothing and nonsense.
func extremesOf(d *configdef.Def) []string {
	taken := func(values ...string) []string {
		return slices.DeleteFunc(values, func(v string) bool { _, why := d.Parse(v); return why != "" })
	}
	switch d.Type() {
	case configdef.Boolean:
		return []string{"true", "false"}
	case configdef.Short, configdef.Int, configdef.Long, configdef.Double:
		ladder := taken(strings.Fields("-131072 -1 0 1 2 4 5 9 10 17 22 25 100 500 1000 2000 10000 30000 32767 1048576 " +
			"3600000 2147483647 9223372036854775807 1e308")...)
		return append(taken("0", "1"), ladder[0], ladder[len(ladder)-1])
	}
	_, why := d.Parse("x")
	_, words, _ := strings.Cut(why, "one of: ")
	return taken(append(strings.Split(words, ", "), "", "x")...)
}

// extremeSettings are NAME=VALUE for all that a broker acts on, but for the test's own directory and listener.
func extremeSettings() (all []string) {
	for _, name := range configdef.BrokerNames() {
		d := configdef.Broker(name)
		if !d.Acts() || strings.HasPrefix(name, "log.dir") || name == "listeners" {
			continue
		}
		usual, _ := d.Default()
		for _, v := range extremesOf(d) {
			if v != usual {
				all = append(all, name+"="+v)
			}
		}
	}
	for name, values := range ownExtremes {
		for _, v := range values {
			all = append(all, fmt.Sprint(name, "=", v))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Whatever one setting is, the broker either refuses it in words or runs: it outlives all kinds of clients, rests when
// they are gone, stops cleanly and starts again. Whether clients get what they want is not judged.
func TestExtremeSettings(t *testing.T) { listener{}.sweep(t, extremeSettings()) }

// listener is how a broker is started and reached; the zero value is plaintext.
type listener struct {
	args     []string
	dial     []kgo.Opt
	logins   []sasl.Mechanism // the kinds of clients take them in turns
	stranger sasl.Mechanism   // who must never get in
}

func (l listener) sweep(t *testing.T, settings []string) {
	if failed := l.runWith(t, "num.partitions=1"); len(failed) > 0 {
		t.Fatal("with usual settings these are not served:", failed)
	}
	for _, setting := range settings {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			t.Log("not served:", l.runWith(t, setting))
		})
	}
}

// ofConnections are settings that mean something else, or something at all, with TLS and logins.
var ofConnections = regexp.MustCompile(`^(sasl|ssl|authorizer|socket|queued|request|memory|(max\.)?connections?)[.=]`)

// The same behind SASL_SSL and an authorizer.
func TestExtremeSettingsOfLogins(t *testing.T) {
	issuer, ca := pki.NewIssuer(), pki.NewCA("ca")
	listener{
		args: saslArgs(t, issuer, "--set", "listener.security.protocol.map=PLAINTEXT:SASL_SSL",
			"--set", "allow.insecure=false", "--set", "authorizer.class.name="+configdef.StandardAuthorizer,
			"--set", "super.users=User:root;User:alice;User:app",
			"--set", "ssl.keystore.location="+pki.Write(t.TempDir(), "keys", ca.Issue("broker").PEM())),
		dial: []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: ca.Pool()})},
		logins: []sasl.Mechanism{asRoot.AsSha256Mechanism(), asRoot.AsSha512Mechanism(),
			plain.Auth{User: "alice", Pass: canary}.AsMechanism(),
			oauth.Auth{Token: issuer.Token("app", time.Hour)}.AsMechanism()},
		stranger: oauth.Auth{Token: pki.NewIssuer().Token("app", time.Hour)}.AsMechanism(),
	}.sweep(t, slices.DeleteFunc(extremeSettings(), func(s string) bool { return !ofConnections.MatchString(s) }))
}

// ofClusters are settings that mean little to one broker.
var ofClusters = regexp.MustCompile(`^(replica\.|broker\.(heart|session)|(auto\.|unclean\.)?leader|.*replication\.factor)`)

// The same of three brokers, of which one is killed meanwhile.
func TestExtremeSettingsOfClusters(t *testing.T) {
	for _, setting := range extremeSettings() {
		if !ofClusters.MatchString(setting) {
			continue
		}
		t.Run(setting, func(t *testing.T) {
			c := planTrio(t)
			for _, s := range inAHurry(setting) {
				name, value, _ := strings.Cut(s, "=")
				c.Settings[name] = value
			}
			if err := c.Start(t.Context()); err != nil {
				mustBeRefusal(t, err)
				return
			}
			t.Log("not served:", listener{}.useAllKinds(t, nodeProcess(c.Nodes[0])))
			c.Nodes[2].Kill()
			listener{}.useAllKinds(t, nodeProcess(c.Nodes[0]))
			for _, n := range c.Nodes[:2] {
				awaitRest(t, &Process{Broker: &process.Broker{Process: n.Process}})
			}
		})
	}
}

func mustBeRefusal(t *testing.T, err error) {
	if !strings.Contains(err.Error(), "millrace serve --help") {
		t.Fatal(err)
	}
}

func awaitRest(t *testing.T, p *Process) {
	await(t, "it rests", func() bool {
		if !p.Alive() {
			t.Fatal("it is gone")
		}
		return p.CPUIn(t, time.Second) < 100*time.Millisecond
	})
}

// inAHurry is a setting, after those that make what would come after minutes come within the test.
func inAHurry(setting string) []string {
	return append(strings.Fields(`group.initial.rebalance.delay.ms=0 group.share.assignment.interval.ms=0
		group.share.heartbeat.interval.ms=100 offsets.topic.num.partitions=2 transaction.state.log.num.partitions=2
		share.coordinator.state.topic.num.partitions=2 log.initial.task.delay.ms=0 log.retention.check.interval.ms=300
		log.cleaner.backoff.ms=200 log.roll.ms=200 journal.max.bytes=268435456`), setting)
}

// runWith names the kinds of clients that were not served after the first start.
func (l listener) runWith(t *testing.T, setting string) (failed []string) {
	args := slices.Clone(l.args)
	for _, s := range inAHurry(setting) {
		args = append(args, "--set", s)
	}
	p, err := Try(t, "", args...)
	if err != nil {
		mustBeRefusal(t, err)
		return []string{"any, for it refuses to start"}
	}
	failed = l.useAllKinds(t, p)
	if l.stranger != nil {
		c := client(t, p, append(slices.Clone(l.dial), kgo.SASL(l.stranger))...)
		if c.Ping(within(t, time.Second)) == nil {
			t.Error("a stranger got in")
		}
		c.Close()
	}
	awaitRest(t, p)
	p = p.Again(t, false, args...)
	l.useAllKinds(t, p)
	p.Stop(t)
	return failed
}

// useAllKinds does the work of each kind of client again and again for some seconds, and names those that never
// succeeded.
func (l listener) useAllKinds(t *testing.T, p *Process) (failed []string) {
	ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	for i, name := range slices.Sorted(maps.Keys(kindsOfClients)) {
		kind := kindsOfClients[name]
		opts := slices.Concat(kind.opts, l.dial, []kgo.Opt{kgo.WithContext(ctx), kgo.ProducerLinger(0)})
		if len(l.logins) > 0 {
			opts = append(opts, kgo.SASL(l.logins[i%len(l.logins)]))
		}
		c := client(t, p, opts...)
		context.AfterFunc(ctx, c.Close) // nothing else ends the wait for a batch that a broker took with it
		all.Go(func() {
			succeeded := false
			for ctx.Err() == nil {
				succeeded = kind.work(ctx, c) || succeeded
				time.Sleep(100 * time.Millisecond)
			}
			mu.Lock()
			defer mu.Unlock()
			if !succeeded {
				failed = append(failed, name)
			}
		})
	}
	all.Wait()
	return failed
}

var kindsOfClients = map[string]struct {
	opts []kgo.Opt
	work func(context.Context, *kgo.Client) bool
}{
	"producer": {nil, func(ctx context.Context, c *kgo.Client) bool {
		_, _ = kadm.NewClient(c).CreateTopic(ctx, 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "table")
		return c.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: make([]byte, 500)},
			&kgo.Record{Topic: "table", Key: []byte("k"), Value: []byte("v")}).FirstErr() == nil
	}},
	"transactions": {[]kgo.Opt{kgo.TransactionalID("x")}, func(ctx context.Context, c *kgo.Client) bool {
		return c.BeginTransaction() == nil && errors.Join(
			c.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(), c.EndTransaction(ctx, kgo.TryCommit)) == nil
	}},
	"classic group": {[]kgo.Opt{kgo.ConsumerGroup("classic"), kgo.ConsumeTopics("t")},
		func(ctx context.Context, c *kgo.Client) bool {
			return c.PollFetches(ctx).NumRecords() > 0 && c.CommitUncommittedOffsets(ctx) == nil
		}},
	"share group": {[]kgo.Opt{kgo.ShareGroup("share"), kgo.ConsumeTopics("t")},
		func(ctx context.Context, c *kgo.Client) bool { return c.PollFetches(ctx).NumRecords() > 0 }},
	// By hand, for franz-go always names an assignor and Java's client does not.
	"consumer group": {nil, func(ctx context.Context, c *kgo.Client) bool {
		r, err := (&kmsg.ConsumerGroupHeartbeatRequest{Group: "consumer", MemberID: "m", RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}).RequestWith(ctx, c)
		return err == nil && r.ErrorCode == 0
	}},
	"streams group": {[]kgo.Opt{kgo.MaxVersions(nil)}, func(ctx context.Context, c *kgo.Client) bool {
		r, err := streamsJoin("streams", "t").RequestWith(ctx, c.SeedBrokers()[0]) // franz-go does not route it
		return err == nil && r.ErrorCode == 0
	}},
}
