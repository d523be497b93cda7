package broker

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/sha512"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"millrace/test/pki"
)

// canary is in every secret of these tests.
const canary = "canary-7Qx"

var asRoot = scram.Auth{User: "root", Pass: canary}

// saslSettings make the listener one with all mechanisms, and alice and bob users of PLAIN. Kafka takes them too.
func saslSettings(t *testing.T, issuer *pki.Issuer) map[string]string {
	const own, module = "listener.name.plaintext.", ".sasl.jaas.config"
	const security = "org.apache.kafka.common.security."
	return map[string]string{
		"listener.security.protocol.map":       "PLAINTEXT:SASL_PLAINTEXT,OPEN:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms":              "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"sasl.mechanism.inter.broker.protocol": "PLAIN",
		"sasl.oauthbearer.jwks.endpoint.url":   "file://" + pki.Write(t.TempDir(), "jwks", issuer.JWKS()),
		"sasl.oauthbearer.expected.issuer":     issuer.Name,
		"sasl.oauthbearer.expected.audience":   issuer.Audience,

		own + "plain.connections.max.reauth.ms": "3600000",
		own + "plain" + module: strings.ReplaceAll(security+
			`plain.PlainLoginModule required username="bob" password="*" user_alice="*" user_bob="*";`, "*", canary),
		own + "scram-sha-256" + module: security + "scram.ScramLoginModule required;",
		own + "scram-sha-512" + module: security + "scram.ScramLoginModule required;",
		own + "oauthbearer" + module:   security + "oauthbearer.OAuthBearerLoginModule required;",
		own + "oauthbearer.sasl.server.callback.handler.class": security +
			"oauthbearer.OAuthBearerValidatorCallbackHandler",
	}
}

func firstUserArgs(t *testing.T) []string {
	return []string{"--bootstrap-user", "root",
		"--bootstrap-password-file", pki.Write(t.TempDir(), "password", []byte(canary+"\n"))}
}

func saslArgs(t *testing.T, issuer *pki.Issuer, more ...string) []string {
	args := append(firstUserArgs(t), "--cores", "2", "--set", "allow.insecure=true")
	for name, value := range saslSettings(t, issuer) {
		args = append(args, "--set", name+"="+value)
	}
	return append(args, more...)
}

func logIn(t *testing.T, addr string, m sasl.Mechanism) error {
	c := dialled(t, addr, kgo.SASL(m))
	defer c.Close()
	return c.Ping(within(t, time.Minute))
}

func alterUsers(t *testing.T, c *kgo.Client, drop []kadm.DeleteSCRAM, put ...kadm.UpsertSCRAM) {
	t.Helper()
	altered, err := kadm.NewClient(c).AlterUserSCRAMs(within(t, time.Minute), drop, put)
	must(t, errors.Join(err, altered.Error()))
}

// hangUps counts the connections of a client that have ended.
type hangUps struct{ atomic.Int32 }

func (h *hangUps) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { h.Add(1) }

// With each mechanism over TLS, records flow through several sessions without a lost connection.
func TestReauthenticationUnderLoad(t *testing.T) {
	t.Parallel()
	issuer, ca := pki.NewIssuer(), pki.NewCA("ca")
	secure := kgo.DialTLSConfig(&tls.Config{RootCAs: ca.Pool()})
	onEngines(t, func(t *testing.T, io string) {
		t.Parallel()
		p := Start(t, "", saslArgs(t, issuer, "--io", io, "--set", "connections.max.reauth.ms=2500",
			"--set", "listener.security.protocol.map=PLAINTEXT:SASL_SSL", "--set", "allow.insecure=false",
			"--set", "ssl.keystore.location="+pki.Write(t.TempDir(), "keys", ca.Issue("broker").PEM()),
			"--set", "listener.name.plaintext.plain.connections.max.reauth.ms=2500")...)
		var lost hangUps
		var clients []*kgo.Client
		for _, m := range []sasl.Mechanism{asRoot.AsSha256Mechanism(), asRoot.AsSha512Mechanism(),
			plain.Auth{User: "alice", Pass: canary}.AsMechanism(),
			oauth.Auth{Token: issuer.Token("app", time.Hour), Extensions: map[string]string{"a": "b"}}.AsMechanism()} {
			createTopic(t, client(t, p, secure, kgo.SASL(m)), m.Name(), 1, nil)
			clients = append(clients, reader(t, p, m.Name(), kgo.SASL(m), kgo.DefaultProduceTopic(m.Name()),
				secure, kgo.WithHooks(&lost)))
		}
		ctx := within(t, time.Minute)
		for n := 0; p.metric(t, "millrace_reauthentications_total") < 16; n++ { // twice, for producing and fetching
			for _, c := range clients {
				c.Produce(ctx, kgo.StringRecord(strconv.Itoa(n)), nil)
			}
			for _, c := range clients {
				if got := c.PollRecords(ctx, 1); got.Err() != nil || string(got.Records()[0].Value) != strconv.Itoa(n) {
					t.Fatalf("record %d: %v", n, got.Err())
				}
			}
		}
		if lost.Load() > 0 {
			t.Errorf("%d connections were lost", lost.Load())
		}
	})
}

// A user comes and goes, logins are audited, and no secret is left anywhere.
func TestUsersAndTheirSecrets(t *testing.T) {
	t.Parallel()
	issuer, dir := pki.NewIssuer(), t.TempDir()
	args := saslArgs(t, issuer, "--log-level", "debug", "--set", "audit.log.file="+dir+"/audit")
	p := Start(t, dir+"/data", args...)
	root, carol := client(t, p, kgo.SASL(asRoot.AsSha512Mechanism())), scram.Auth{User: "ca=r,ol", Pass: canary + "ü"}
	salted, err := pbkdf2.Key(sha512.New, carol.Pass, []byte("salt"), 8192, sha512.Size)
	must(t, err)
	alterUsers(t, root, []kadm.DeleteSCRAM{{User: "root", Mechanism: kadm.ScramSha256}}, kadm.UpsertSCRAM{
		User: carol.User, Mechanism: kadm.ScramSha512, Iterations: 8192, Salt: []byte("salt"), SaltedPassword: salted})
	said := p.Log()
	p = p.Again(t, true, args...)
	said += p.Log()
	must(t, os.Remove(args[slices.Index(args, "--bootstrap-password-file")+1]))
	p = p.Again(t, true, args...)

	token := issuer.Token("app", time.Hour)
	for _, m := range []sasl.Mechanism{carol.AsSha512Mechanism(), oauth.Auth{Token: token}.AsMechanism(),
		plain.Auth{User: carol.User, Pass: carol.Pass}.AsMechanism()} {
		must(t, logIn(t, p.Addr, m))
	}
	for _, m := range []sasl.Mechanism{asRoot.AsSha256Mechanism(), // a start does not bring it back
		scram.Auth{User: "root", Pass: carol.Pass}.AsSha512Mechanism(),
		plain.Auth{User: "alice", Pass: carol.Pass}.AsMechanism()} {
		if err := logIn(t, p.Addr, m); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("%s: %v", m.Name(), err)
		}
	}
	if logIn(t, p.Addr, oauth.Auth{Token: token + canary}.AsMechanism()) == nil {
		t.Error("a forged token is taken")
	}
	root = client(t, p, kgo.SASL(asRoot.AsSha512Mechanism()))
	_, err = kadm.NewClient(root).AlterBrokerConfigs(t.Context(),
		[]kadm.AlterConfig{{Name: "listener.name.plaintext.plain.sasl.jaas.config", Value: new(canary)}}, 1)
	must(t, err)
	configs, err := root.Request(t.Context(), &kmsg.DescribeConfigsRequest{IncludeSynonyms: true,
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: 4, ResourceName: "1"}}})
	must(t, err)
	alterUsers(t, root, []kadm.DeleteSCRAM{{User: carol.User, Mechanism: kadm.ScramSha512}})
	_, metrics := p.probe(t, "/metrics")
	p.Stop(t)

	all := map[string][]byte{"log": []byte(said + p.Log()), "metrics": []byte(metrics), "configs": configs.AppendTo(nil)}
	must(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && !strings.Contains(name, "/journal/") {
			all[name], err = os.ReadFile(name)
		}
		return err
	}))
	for where, text := range all {
		for _, secret := range []string{canary, string(salted), token[len(token)-40:]} {
			if bytes.Contains(text, []byte(secret)) {
				t.Errorf("%s has %q", where, secret)
			}
		}
	}
	for _, want := range []string{`"ok":true,"principal":"User:app","mechanism":"OAUTHBEARER","address":"127.0.0.1"`,
		`"name":"alice","why":"wrong password"`, `"name":"root","why":"unknown user"`,
		`"operation":"credential deleted","resource":"USER","name":"ca=r,ol"`} {
		if !bytes.Contains(all[dir+"/audit"], []byte(want)) {
			t.Errorf("the audit log lacks %s:\n%s", want, all[dir+"/audit"])
		}
	}
}

// Distributions ship a librdkafka that repeats its nonce: docs/decisions/0034-sasl.md.
func TestKcatLogsIn(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip(err)
	}
	p := Start(t, "", saslArgs(t, pki.NewIssuer())...)
	for _, m := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		if out, err := kcatList(t, p.Addr, m, "root"); err != nil {
			t.Errorf("%s: %v\n%s", m, err, out)
		}
	}
}

func kcatList(t *testing.T, addr, mechanism, user string) ([]byte, error) {
	return exec.CommandContext(t.Context(), "kcat", "-L", "-m10", "-b", addr, "-Xsecurity.protocol=SASL_PLAINTEXT",
		"-Xsasl.mechanism="+mechanism, "-Xsasl.username="+user, "-Xsasl.password="+canary).CombinedOutput()
}

// Every founder names the first user, who is then known to all, and whose deletion all act on within a second.
func TestUsersOfACluster(t *testing.T) {
	c := planTrio(t)
	c.Settings["sasl.enabled.mechanisms"], c.Settings["allow.insecure"] = "PLAIN", "true"
	var addrs []string
	for i, n := range c.Nodes {
		addrs = append(addrs, loginAddr())
		n.Args = append(append(n.Args, "--listen", "SASL_PLAINTEXT://"+addrs[i]), firstUserArgs(t)...)
	}
	c.start()
	var conns []net.Conn
	for _, addr := range addrs {
		conn := dial(t, addr)
		exchange(t, conn, shake("PLAIN"))
		must(t, kerr.ErrorForCode(exchange(t, conn, plainOf("root")).(*kmsg.SASLAuthenticateResponse).ErrorCode))
		conns = append(conns, conn)
	}
	alterUsers(t, dialled(t, c.Nodes[0].Addr), []kadm.DeleteSCRAM{{User: "root", Mechanism: kadm.ScramSha512}})
	until := time.Now().Add(time.Second)
	for i, conn := range conns {
		must(t, conn.SetDeadline(until))
		if _, err := conn.Read(make([]byte, 1)); err == nil || isTimeout(err) {
			t.Errorf("broker %d: %v", i+1, err)
		}
	}
}

// The file may be deleted once the first user is stored. Before, its absence is a wrong setting, which no restart mends.
func TestFirstPasswordIsMissing(t *testing.T) {
	p := Start(t, "")
	p.Stop(t)
	args := saslArgs(t, pki.NewIssuer())
	must(t, os.Remove(args[slices.Index(args, "--bootstrap-password-file")+1]))
	_, err := Try(t, p.Dir, args...)
	said := fmt.Sprint(err)
	if !strings.Contains(said, "bootstrap.password.file=") || strings.Contains(said, "--data") {
		t.Fatal(said)
	}
}

// A password that PLAIN has taken is not derived again. It still counts for its user alone, and only until it changes.
func TestRememberedPasswords(t *testing.T) {
	t.Parallel()
	p := Start(t, t.TempDir(), saslArgs(t, pki.NewIssuer(), "--cores", "1")...)
	root := client(t, p, kgo.SASL(asRoot.AsSha512Mechanism()))
	try := func(user, password string, right bool) {
		t.Helper()
		for range 2 {
			err := logIn(t, p.Addr, plain.Auth{User: user, Pass: password}.AsMechanism())
			if right && err != nil || !right && !errors.Is(err, kerr.SaslAuthenticationFailed) {
				t.Errorf("%s with %q: %v", user, password, err)
			}
		}
	}
	for _, password := range []string{"first", "second"} {
		alterUsers(t, root, nil,
			kadm.UpsertSCRAM{User: "carol", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password})
		try("carol", "first", password == "first")
		try("carol", "second", password == "second")
		try("alice", password, false)
	}
	alterUsers(t, root, []kadm.DeleteSCRAM{{User: "carol", Mechanism: kadm.ScramSha256}})
	try("carol", "second", false)
}
