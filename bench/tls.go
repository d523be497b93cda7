package main

import (
	"cmp"
	"context"
	"crypto"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/bench/kafka"
	"millrace/bench/procctl"
	"millrace/bench/process"
	"millrace/bench/record"
	"millrace/bench/workspace"
	"millrace/internal/parallel"
	"millrace/test/pki"
	"millrace/test/wire"
)

// Variants of the cost of security, and one more contestant.
const (
	guarded, unguarded = "millrace-acls", "millrace-open"
	withoutRules       = "without ACLs and quotas"
)

// secured are brokers that have TLS listeners beside their plaintext one, named after the kinds of their keys.
type secured struct {
	ca    *pki.Identity
	trust string
	addrs map[[2]string]string // by variant and listener
}

const (
	p256, rsa2048 = "p256", "rsa2048"
	suite         = tls.TLS_AES_128_GCM_SHA256
)

func (b *brokers) tlsVariants() []*record.Variant {
	s := &b.secured
	s.ca, s.addrs = pki.NewCA("bench"), map[[2]string]string{}
	s.trust = pki.Write(b.plan.Work, "ca.pem", s.ca.CertPEM())
	// Each load warms a JVM on its own path.
	b.plan.Warm = func(context.Context, *record.Experiment, *record.Variant) error { return nil }
	if os.Getenv("WARM") == "" { // a cold JVM would flatter us
		b.plan.WarmJVM = max(b.plan.WarmJVM, 12*time.Second)
	}
	own := func(name, of, note string, settings map[string]string, args ...string) *record.Variant {
		for k, v := range settings {
			args = append(args, "--set", k+"="+v)
		}
		dir := filepath.Join(b.plan.Work, name)
		return &record.Variant{Of: of, Note: note, Durable: true,
			Node: procctl.Millrace(b.plan.Millrace(), dir, name, b.serve(half, args...)...)}
	}
	listeners, settings := s.listen(b.plan.Work, durable)
	all := []*record.Variant{
		own(durable, ours, "durable; TLS 1.3, X25519, "+tls.CipherSuiteName(suite), settings, "--listen", listeners),
		own(guarded, ours, "", map[string]string{"allow.everyone.if.no.acl.found": "true",
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}),
		own(unguarded, withoutRules, "the same binary with its defaults", nil),
	}
	if b.jars != nil {
		listeners, settings = s.listen(b.plan.Work, kafkaPlain)
		settings[kafka.MoreListeners] = listeners
		all = append(all, b.kafka(kafkaPlain, theirs, "the JDK's TLS with the same suite and kinds of keys", settings))
	}
	return all
}

// listen gives the TLS listeners of a variant, and their settings.
func (s *secured) listen(dir, variant string) (listeners string, settings map[string]string) {
	settings = map[string]string{
		"ssl.keystore.type": "PEM", "ssl.cipher.suites": tls.CipherSuiteName(suite),
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,P256:SSL,RSA2048:SSL",
	}
	for name, key := range map[string]crypto.Signer{p256: pki.P256(), rsa2048: pki.RSA()} {
		addr := fmt.Sprint("127.0.0.1:", process.FreePort())
		s.addrs[[2]string{variant, name}] = addr
		listeners += "," + strings.ToUpper(name) + "://" + addr
		id := s.ca.Issue(variant, func(draft *pki.Identity) { draft.Key = key })
		settings["listener.name."+name+".ssl.keystore.location"] = pki.Write(dir, variant+name+".pem", id.PEM())
	}
	return listeners[1:], settings
}

func (b *brokers) tlsLoads() []*record.Load {
	s := &b.secured
	loads := []*record.Load{
		s.over("batch", "TLS, produce: "+batchTitle), s.over("large", "TLS, produce: "+largeTitle),
		s.over("tail", "TLS, fetch: 64 MB of the newest again and again"), s.handshakes(p256), s.handshakes(rsa2048),
	}
	for _, shape := range [][2]string{{"batch", batchTitle}, {"single", singleTitle}} {
		l := alike(shape[0], "plaintext with 1 000 ACLs and quotas: "+shape[1], withoutRules, guarded, unguarded)
		l.Name, l.Before = "acls-"+l.Name, guard
		loads = append(loads, l)
	}
	return loads
}

// over is a load of the short file over TLS.
func (s *secured) over(name, title string) *record.Load {
	run := func(ctx context.Context, c *record.Experiment, v *record.Variant, d time.Duration) (*record.Sample, error) {
		n := *v.Node
		n.Addr = s.addrs[[2]string{v.Name, p256}]
		trust, _ := filepath.Rel(c.Repo, s.trust) // the command is published
		return c.LoadAt(ctx, &n, shortFile, name, "--tls", "--tls-ca", trust, "--warmup", c.Warmup.String(),
			"--duration", d.String())
	}
	l := short(name, title, []string{durable, kafkaPlain}, goal(record.CPUPerGB, 1.0/3), goal(record.Bytes))
	if l.Command += " --tls"; name == "tail" {
		l.Before = func(ctx context.Context, c *record.Experiment, v *record.Variant) error {
			return failure(c.Load(ctx, v, shortFile, "fill", "--topic", name, "--max-bytes", "64MB"))
		}
	}
	return warmed(l, run)
}

type timedRun func(context.Context, *record.Experiment, *record.Variant, time.Duration) (*record.Sample, error)

// warmed measures l by run, under which a JVM has been before.
func warmed(l *record.Load, run timedRun) *record.Load {
	l.Measure = func(ctx context.Context, c *record.Experiment, l *record.Load, v *record.Variant, _ int) (
		*record.Sample, error) {
		if v.JVM && !c.Once("warm "+l.Name) {
			if err := failure(run(ctx, c, v, c.WarmJVM)); err != nil {
				return nil, err
			}
			workspace.Rest(ctx, c.Settle, c.Patience)
		}
		return run(ctx, c, v, c.For(l))
	}
	return l
}

// handshakes are full ones, each with one request behind it, so that the broker is known to have finished it.
func (s *secured) handshakes(key string) *record.Load {
	const clients = 16
	config := &tls.Config{RootCAs: s.ca.Pool(), ServerName: "localhost", CurvePreferences: []tls.CurveID{tls.X25519}}
	l := &record.Load{Name: key, Title: "connect, handshake with " + key + ", ApiVersions, close", Set: record.Quick,
		Variants: []string{durable, kafkaPlain}, Figures: []record.Asked{goal(record.Handshakes, 3)}}
	return warmed(l, func(ctx context.Context, _ *record.Experiment, v *record.Variant, d time.Duration) (
		*record.Sample, error) {
		var done atomic.Int64
		cost, err := during(ctx, v.Node, func() error {
			return parallel.Do(clients, clients, func(int) (err error) {
				for end := time.Now().Add(d); err == nil && time.Now().Before(end); done.Add(1) {
					err = cmp.Or(ctx.Err(), greet(s.addrs[[2]string{v.Name, key}], config))
				}
				return err
			})
		})
		if err != nil {
			return nil, err
		}
		return &record.Sample{Figures: figures{record.Handshakes: float64(done.Load()) / cost.CPUSeconds}}, nil
	})
}

func greet(addr string, config *tls.Config) error {
	c, err := wire.Dial(addr, time.Minute)
	if err != nil {
		return err
	}
	c.Conn = tls.Client(c.Conn, config)
	defer c.Close()
	_, err = c.Ask(&kmsg.ApiVersionsRequest{})
	return err
}

// guard gives a broker ACLs, one of which decides on the load's topic, and quotas that are charged and never reached.
func guard(ctx context.Context, _ *record.Experiment, v *record.Variant) error {
	if v.Name != guarded {
		return nil
	}
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(v.Addr))
	if err != nil {
		return err
	}
	defer admin.Close()
	prefixes := []string{"sho"}
	for i := range 999 {
		prefixes = append(prefixes, fmt.Sprint("team-", i))
	}
	acls, errACLs := admin.CreateACLs(ctx, kadm.NewACLs().Topics(prefixes...).Allow("User:ANONYMOUS").
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll))
	quotas, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}},
		Ops: []kadm.AlterClientQuotaOp{
			{Key: "producer_byte_rate", Value: 1e11}, {Key: "request_percentage", Value: 1e5}},
	}})
	if err = cmp.Or(errACLs, err); err != nil {
		return err
	}
	return cmp.Or(acls[0].Err, quotas[0].Err)
}
