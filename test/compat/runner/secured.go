package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/bench/kafka"
	"millrace/bench/process"
	"millrace/test/pki"
)

// secured is a broker with a listener for each way to connect. alice may use topics and groups whose names begin
// with "open.", bob nothing; admin, and whoever is anonymous, everything.
type secured struct {
	*campaign
	isApache bool
	dir      string
	addrs    map[string]string // by listener
	settings map[string]string // the same for Kafka and Millrace
}

const (
	password      = "s3cret,with=signs"
	loginLifetime = 5 * time.Second // on the listener "reauth"
	loginModules  = "org.apache.kafka.common.security."
)

var saslMechanisms = []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"}

// securedListeners fix the version of TLS, which not every client can.
var securedListeners = []struct{ name, protocol, settings string }{
	{"plaintext", "PLAINTEXT", ""},
	{"tls", "SSL", "ssl.keystore.location=@dir/rsa.pem"},
	{"expired", "SSL", "ssl.keystore.location=@dir/expired.pem"},
	{"mtls12", "SSL", "ssl.enabled.protocols=TLSv1.2 ssl.client.auth=required"},
	{"mtls13", "SSL", "ssl.enabled.protocols=TLSv1.3 ssl.client.auth=required"},
	{"sasl12", "SASL_SSL", "ssl.enabled.protocols=TLSv1.2"},
	{"sasl13", "SASL_SSL", "ssl.enabled.protocols=TLSv1.3"},
	{"reauth", "SASL_SSL", ""},
	{"clear", "SASL_PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-256"},
}

func (s *secured) file(name string) string { return filepath.Join(s.dir, name) }

func (s *secured) writeKeys(issuer *pki.Issuer) {
	ca, other := pki.NewCA("ca"), pki.NewCA("other")
	for name, content := range map[string][]byte{
		"ca.pem": ca.CertPEM(), "other-ca.pem": other.CertPEM(), "broker.pem": ca.Issue("broker").PEM(),
		"rsa.pem":     ca.Issue("broker", func(id *pki.Identity) { id.Key = pki.RSA() }).PEM(),
		"alice.pem":   ca.Issue("alice").PEM(),
		"expired.pem": ca.Issue("alice", pki.Expired).PEM(), "stranger.pem": other.Issue("alice").PEM(),
		"jwks.json": issuer.JWKS(), "alice.jwt": []byte(issuer.Token("alice", time.Hour)),
		"forged.jwt": []byte(pki.NewIssuer().Token("alice", time.Hour)),
	} {
		pki.Write(s.dir, name, content)
	}
}

// newSecured gives the campaign such a broker, which is not started yet: Kafka, or Millrace on an engine.
func newSecured(c campaign, dir, engine string) (*secured, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	s, issuer := &secured{campaign: &c, dir: dir, addrs: map[string]string{}}, pki.NewIssuer()
	s.writeKeys(issuer)
	s.settings = map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":           "User:ANONYMOUS;User:admin", "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
		"ssl.keystore.type": "PEM", "ssl.keystore.location": s.file("broker.pem"),
		"ssl.truststore.type": "PEM", "ssl.truststore.location": s.file("ca.pem"),
		"sasl.enabled.mechanisms":            strings.Join(saslMechanisms, ","),
		"sasl.oauthbearer.jwks.endpoint.url": "file://" + s.file("jwks.json"),
		"sasl.oauthbearer.expected.issuer":   issuer.Name, "sasl.oauthbearer.expected.audience": issuer.Audience,
		"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2",
	}
	for _, l := range securedListeners {
		s.addListener(l.name, l.protocol, strings.Fields(l.settings))
	}
	s.settings["advertised.listeners"] = s.settings["listeners"]
	if s.isApache = engine == "kafka"; s.isApache {
		s.broker = s.apache()
	} else {
		words := []string{filepath.Join(c.tools.repo, "bin/millrace"), "serve", "--data", "{data}",
			"--admin", "127.0.0.1:{admin}", "--io", engine}
		for name, v := range s.settings {
			words = append(words, "--set", name+"="+v)
		}
		s.broker = command("millrace --io "+engine, dir, filepath.Join(c.logs, "secured-"+engine+".log"), words...)
	}
	s.broker.addr = s.addrs["plaintext"]
	return s, nil
}

func (s *secured) addListener(name, protocol string, settings []string) {
	s.addrs[name] = fmt.Sprintf("127.0.0.1:%d", process.FreePort())
	for list, more := range map[string]string{
		"listeners": "://" + s.addrs[name], "listener.security.protocol.map": ":" + protocol,
	} {
		s.settings[list] = strings.TrimPrefix(s.settings[list]+","+strings.ToUpper(name)+more, ",")
	}
	const jaas = ".sasl.jaas.config=" + loginModules
	if strings.HasPrefix(protocol, "SASL") {
		settings = append(settings, "scram-sha-256"+jaas+"scram.ScramLoginModule required;")
	}
	if protocol == "SASL_SSL" {
		settings = append(settings, "scram-sha-512"+jaas+"scram.ScramLoginModule required;",
			fmt.Sprintf("plain%splain.PlainLoginModule required user_alice=%q user_admin=%[2]q;", jaas, password),
			"oauthbearer"+jaas+"oauthbearer.OAuthBearerLoginModule required;",
			"oauthbearer.sasl.server.callback.handler.class="+loginModules+
				"oauthbearer.OAuthBearerValidatorCallbackHandler")
	}
	if name == "reauth" {
		for _, m := range saslMechanisms {
			settings = append(settings,
				fmt.Sprint(strings.ToLower(m), ".connections.max.reauth.ms=", loginLifetime.Milliseconds()))
		}
	}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		s.settings["listener.name."+name+"."+key] = strings.Replace(value, "@dir", s.dir, 1)
	}
}

// allowedURLs is the argument without which a JVM reads neither keys nor tokens.
func (s *secured) allowedURLs() string {
	return fmt.Sprintf("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://%s,file://%s,file://%s",
		s.file("jwks.json"), s.file("alice.jwt"), s.file("forged.jwt"))
}

func (s *secured) apache() *broker {
	s.addListener("controller", "PLAINTEXT", nil)
	s.settings["controller.quorum.voters"] = "1@" + s.addrs["controller"]
	return &broker{what: "Apache Kafka " + kafka.Version, launch: func(ctx context.Context) (*process.Process, error) {
		b, err := s.tools.oracle.Launch(ctx, kafka.Options{Dir: s.dir, Heap: "512m", Extra: s.settings,
			Enter: []string{"env", "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 " + s.allowedURLs()}})
		if err != nil {
			return nil, err
		}
		for _, addr := range s.addrs {
			if err := kafka.WaitPort(ctx, addr, b.Done(), 3*time.Minute); err != nil {
				return b.Process, fmt.Errorf("%w\n%s", err, b.Log())
			}
		}
		return b.Process, nil
	}}
}

// enrol makes the users and their rights.
func (s *secured) enrol(ctx context.Context) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.broker.addr))
	if err != nil {
		return err
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		done, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{
			{User: "alice", Mechanism: m, Iterations: 4096, Password: password},
			{User: "bob", Mechanism: m, Iterations: 4096, Password: password}})
		if err := errors.Join(err, done.Error()); err != nil {
			return err
		}
	}
	made, err := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:alice").Topics("open.").Groups("open.").
		TransactionalIDs("loadgen").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll))
	for _, m := range made {
		err = errors.Join(err, m.Err)
	}
	// Kafka makes its topic of offsets at the first question, and takes a while.
	for err == nil && kerr.IsRetriable(admin.FindGroupCoordinators(ctx, "open.").Error()) {
		time.Sleep(100 * time.Millisecond)
	}
	return err
}
