package main

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// probe is one attempt of a client: it writes 200 records, reads them in a group and compares them. With Seconds
// it goes on so for that long, and must re-authenticate twice without losing a connection.
//
// A program gets waves of probes as JSON on standard input, makes those of a wave at the same time, and prints
// a line for each with tabs between: its name, "ok" or the class of the error, details.
type probe struct {
	Name, Addr, Protocol      string
	CA, Cert                  string // files; the latter has the key, too
	Mechanism, User, Password string
	Token                     string // a file
	Topic, Group              string
	Seconds                   int
	Slow                      bool // Java's only: the producer's callbacks take their time
}

// prober is such a program.
type prober struct {
	name    string
	whole   bool // also OAUTHBEARER and re-authentication
	command []string
}

func (s *secured) probers() []prober {
	t, source := s.tools, filepath.Join(s.tools.repo, "test/compat")
	python := filepath.Join(source, "python/security.py")
	return []prober{
		{"java-client", true, []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", s.allowedURLs(),
			t.jars.Logging(), "-cp", t.jars.Classpath(), filepath.Join(source, "java/Security.java")}},
		{"confluent-kafka", true, []string{t.python, python, "confluent-kafka"}},
		{"franz-go", true, []string{t.gosuite, "security", "franz-go"}},
		{"kafka-python", false, []string{t.python, python, "kafka-python"}},
		{"aiokafka", false, []string{t.python, python, "aiokafka"}},
		{"kafkajs", false, []string{"node", filepath.Join(source, "node/security.js")}},
		{"sarama", false, []string{t.gosuite, "security", "sarama"}},
		{"kafka-go", false, []string{t.gosuite, "security", "kafka-go"}},
	}
}

// refusals are what clients make of Apache Kafka's, a line for each: client | probe | class.
//
//go:embed refusals.txt
var refusals string

// refusedProbes name a listener as their address, and files without their directory.
var refusedProbes = []probe{
	{Name: "wrong password, PLAIN", Addr: "sasl13", Mechanism: "PLAIN", Password: "wrong"},
	{Name: "wrong password, SCRAM", Addr: "sasl13", Mechanism: "SCRAM-SHA-512", Password: "wrong"},
	{Name: "unknown user", Addr: "sasl12", Mechanism: "SCRAM-SHA-256", User: "nobody"},
	{Name: "forged token", Addr: "sasl13", Mechanism: "OAUTHBEARER", Token: "forged.jwt"},
	{Name: "mechanism not offered", Addr: "clear", Mechanism: "SCRAM-SHA-512"},
	{Name: "wrong CA", Addr: "tls", CA: "other-ca.pem"},
	{Name: "expired broker certificate", Addr: "expired"},
	{Name: "expired client certificate, TLS 1.2", Addr: "mtls12", Cert: "expired.pem"},
	{Name: "expired client certificate, TLS 1.3", Addr: "mtls13", Cert: "expired.pem"},
	{Name: "client certificate of another CA", Addr: "mtls12", Cert: "stranger.pem"},
	{Name: "no right to the topic", Addr: "sasl13", Mechanism: "SCRAM-SHA-256", Topic: "closed"},
	{Name: "no right to the topic, mTLS", Addr: "mtls13", Cert: "alice.pem", Topic: "closed"},
	{Name: "no right to the group", Addr: "sasl13", Mechanism: "PLAIN", Group: "closed"},
}

// waves are the probes of a client: those that pass, those that last, those that are refused.
func (s *secured) waves(client prober) [][]probe {
	good := []probe{{Name: "TLS", Addr: "tls"}, {Name: "SCRAM without TLS", Addr: "clear", Mechanism: "SCRAM-SHA-256"},
		{Name: "mTLS 1.2", Addr: "mtls12", Cert: "alice.pem"}, {Name: "mTLS 1.3", Addr: "mtls13", Cert: "alice.pem"}}
	var lasting []probe
	for _, m := range saslMechanisms {
		good = append(good, probe{Name: m + " over TLS 1.2", Addr: "sasl12", Mechanism: m},
			probe{Name: m + " over TLS 1.3", Addr: "sasl13", Mechanism: m})
		lasting = append(lasting, probe{Name: m + " re-authenticates under load", Addr: "reauth", Mechanism: m,
			Seconds: int(2*loginLifetime/time.Second) + 1})
	}
	if client.name == "java-client" && !s.isApache { // with Kafka it stalls until its request timeout
		for _, m := range saslMechanisms {
			lasting = append(lasting, probe{Name: m + " re-authenticates with slow callbacks", Addr: "reauth",
				Mechanism: m, Seconds: lasting[0].Seconds, Slow: true})
		}
	}
	waves := [][]probe{{}, {}, {}}
	for w, wave := range [][]probe{good, lasting, refusedProbes} {
		for i, p := range wave {
			if client.whole || p.Seconds == 0 && p.Mechanism != "OAUTHBEARER" {
				waves[w] = append(waves[w], s.complete(p, fmt.Sprintf("open.%s.%d.%d", client.name, w, i)))
			}
		}
	}
	return waves
}

// complete makes all of a probe right that it does not say itself.
func (s *secured) complete(p probe, own string) probe {
	for _, l := range securedListeners {
		if l.name == p.Addr {
			p.Addr, p.Protocol = s.addrs[l.name], l.protocol
		}
	}
	p.CA, p.Token = s.file(cmp.Or(p.CA, "ca.pem")), s.file(cmp.Or(p.Token, "alice.jwt"))
	if p.Cert != "" {
		p.Cert = s.file(p.Cert)
	}
	p.User, p.Password = cmp.Or(p.User, "alice"), cmp.Or(p.Password, password)
	p.Topic, p.Group = cmp.Or(p.Topic, own), cmp.Or(p.Group, own)
	return p
}

// probe runs a client's program and judges what it says.
func (s *secured) probe(ctx context.Context, client prober) error {
	waves, topics := s.waves(client), map[string]int32{}
	for _, p := range slices.Concat(waves...) {
		topics[p.Topic] = 1
	}
	if err := createTopics(ctx, s.broker.addr, topics); err != nil {
		return err
	}
	in, err := json.Marshal(waves)
	if err != nil {
		return err
	}
	var out, log bytes.Buffer
	cmd := exec.Command(client.command[0], client.command[1:]...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(s.tools.node, "node_modules"))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(in), &out, &log
	err = runGroup(ctx, cmd, 3*time.Minute)
	for _, p := range slices.Concat(waves...) {
		s.verdict(s.row(client.name), p.Name, judgeProbe(client.name, p.Name, out.String()), 0)
	}
	path := filepath.Join(s.logs, strings.ReplaceAll(s.row(client.name), " ", "-")+".log")
	return cmp.Or(err, os.WriteFile(path, append(log.Bytes(), out.Bytes()...), 0o644))
}

func judgeProbe(client, name, out string) error {
	want := []string{"ok"}
	if slices.ContainsFunc(refusedProbes, func(p probe) bool { return p.Name == name }) {
		want = linesAfter(refusals, client+" | "+name+" | ")
	}
	said := linesAfter(out, name+"\t")
	if len(said) != 1 {
		return fmt.Errorf("%d outcomes", len(said))
	}
	if class, detail, _ := strings.Cut(said[0], "\t"); !slices.Contains(want, class) {
		return fmt.Errorf("%s (%.300s), with Kafka: %s", class, detail, strings.Join(want, " or "))
	}
	return nil
}

// linesAfter are the rests of the lines that begin so.
func linesAfter(text, prefix string) (rests []string) {
	for line := range strings.SplitSeq(text, "\n") {
		if rest, found := strings.CutPrefix(line, prefix); found {
			rests = append(rests, rest)
		}
	}
	return rests
}

func (s *secured) row(client string) string { return client + " secured" + s.suffix }

// securityPart says whether a name of -only is "security" or "security/CLIENT".
func securityPart(name string) bool { return strings.HasPrefix(name+"/", "security/") }

func (c *campaign) securityWanted() bool {
	return len(c.only) == 0 || slices.ContainsFunc(c.only, securityPart)
}

// security runs the clients against brokers of their own: all of them, and franz-go on the other engine.
func (c campaign) security(ctx context.Context, work, against string) {
	for i, engine := range map[string][]string{"kafka": {"kafka"}, "millrace": {"auto", "epoll"}}[against] {
		if i > 0 {
			c.suffix = " epoll"
		}
		s, err := newSecured(c, filepath.Join(work, "secured-"+engine), engine)
		if err == nil {
			err = cmp.Or(s.run(ctx), s.broker.stop())
		}
		c.verdict("broker secured"+c.suffix, "start and clean stop", err, 0)
	}
}

func (s *secured) run(ctx context.Context) error {
	fmt.Fprintf(s.report.out, "\nagainst %s with TLS, SASL and ACLs\n", s.broker.what)
	if err := s.broker.start(ctx); err != nil {
		return err
	}
	if err := s.enrol(ctx); err != nil {
		return err
	}
	wanted := func(name string) bool {
		return ctx.Err() == nil && (s.wanted("security") || s.wanted("security/"+name)) &&
			(s.suffix == "" || name == "franz-go")
	}
	s.writeProperties()
	for _, story := range stories {
		if wanted(story.client) {
			_ = s.judge(s.row(story.client), story.name, func() error { return s.tell(ctx, story.lines) })
		}
	}
	for _, client := range s.probers() {
		if wanted(client.name) {
			_ = s.judge(s.row(client.name), "ends", func() error { return s.probe(ctx, client) })
		}
	}
	return ctx.Err()
}
