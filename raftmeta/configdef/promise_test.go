package configdef

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func promisedBy(t *testing.T, text string) string {
	t.Helper()
	values, err := LoadProperties(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := CheckStatic(values); err != nil {
		t.Errorf("%s: %v", text, err)
	}
	var names []string
	for _, p := range append(Promises(values), Replicas(values)...) {
		if p.What == "" {
			t.Errorf("%s promises nothing", p.Name)
		}
		names = append(names, p.Name)
	}
	return strings.Join(names, " ")
}

// The files that come with Kafka and its container image promise nothing beyond what is here.
func TestStockFilesPromiseNothing(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.properties")
	if len(files) < 4 {
		t.Fatal(files)
	}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if got := promisedBy(t, string(text)); got != "" {
			t.Errorf("%s: %s", f, got)
		}
	}
}

// Every name that is promised by some value, and by which not.
func TestPromises(t *testing.T) {
	for _, lines := range []string{
		"authorizer.class.name=a.B",
		"principal.builder.class=a.B", "create.topic.policy.class.name=a.B",
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.jaas.config=x",
		"listener.name.client.scram-sha-256.sasl.jaas.config=x", "connections.max.reauth.ms=5",
		"ssl.client.auth=required", "ssl.client.auth=requested",
		"security.inter.broker.protocol=SSL", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"ssl.keystore.location=/k", "ssl.truststore.location=/t", "ssl.keystore.key=k",
		"listener.name.internal.ssl.keystore.location=/k", "password.encoder.secret=s",
		"delegation.token.secret.key=s", "delegation.token.master.key=s",
		"quota.producer.default=1048576", "quota.consumer.default=1048576",
		"client.quota.callback.class=a.B",
		"listener.name.client.max.connections.per.ip=5", "default.replication.factor=3",
		"min.insync.replicas=2", "remote.log.storage.system.enable=true",
		"cordoned.log.dirs=/a", "controller.quorum.voters=1@a:1,2@b:1,3@c:1",
		"controller.quorum.voters=2@a:1", "controller.quorum.bootstrap.servers=a:1,b:1",
		"controller.quorum.voters=9@a:1\nnode.id=2\nprocess.roles=broker",
		"controller.quorum.bootstrap.servers=a:1\nprocess.roles=broker",
		"controller.quorum.bootstrap.servers=a:1\ncontroller.listener.names=C\nadvertised.listeners=C://b:1",
	} {
		name, _, _ := strings.Cut(lines, "=")
		if got := promisedBy(t, lines); got != name {
			t.Errorf("%q: %q", lines, got)
		}
	}
	for _, lines := range []string{
		"authorizer.class.name=", "authorizer.class.name=" + StandardAuthorizer,
		"security.inter.broker.protocol=PLAINTEXT", "ssl.client.auth=none",
		"sasl.enabled.mechanisms=GSSAPI", "connections.max.reauth.ms=0", "ssl.protocol=TLSv1.2",
		"ssl.endpoint.identification.algorithm=", "ssl.keystore.type=PKCS12",
		"ssl.cipher.suites=x", "ssl.truststore.location=", "sasl.login.refresh.window.factor=0.7",
		"quota.producer.default=9223372036854775807", "default.replication.factor=1",
		"min.insync.replicas=1", "remote.log.storage.system.enable=false",
		"offsets.topic.replication.factor=3", "transaction.state.log.min.isr=2",
		"listener.security.protocol.map=A:SSL,PLAINTEXT:PLAINTEXT", "controller.quorum.voters=",
		"controller.quorum.voters=7@kafka:9093\nnode.id=7",
		"controller.quorum.voters=7@kafka:9093\nbroker.id=7",
		"controller.quorum.bootstrap.servers=kafka:9093\nprocess.roles=broker,controller",
		"controller.quorum.bootstrap.servers=a:1\ncontroller.listener.names=C\nlisteners=C://A.svc:1",
		"controller.quorum.bootstrap.servers=a:1\ncontroller.listener.names=C\nlisteners=C://10.0.0.5:1",
		"controller.quorum.bootstrap.servers=a:1\ncontroller.listener.names=C\nlisteners=P://b:2,C://0.0.0.0:1",
		"listener.name.controller.ssl.client.auth=required\ncontroller.listener.names=CONTROLLER",
		"max.connection.creation.rate=5", "password.encoder.iterations=4096",
	} {
		if got := promisedBy(t, lines); got != "" {
			t.Errorf("%q promises by %s", lines, got)
		}
	}
}
