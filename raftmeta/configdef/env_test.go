package configdef

import (
	"strings"
	"testing"
)

func fromEnv(environ ...string) string {
	var out []string
	for _, v := range FromEnv(environ) {
		out = append(out, v.Name+"="+v.Value)
	}
	return strings.Join(out, " ")
}

// A later one of the same name wins over an earlier one.
func TestFromEnv(t *testing.T) {
	for _, c := range [][2]string{
		{"PATH=/bin", ""}, {"KAFKA_=1", ""}, {"KAFKA_NUM_PARTITIONS", ""},
		{"KAFKA_NUM_PARTITIONS=3", "num.partitions=3"},
		{"KAFKA_ADVERTISED_LISTENERS=", "advertised.listeners="},
		{"KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG=x=y",
			"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=x=y"},
		{"KAFKA_A____B=1", "a____b=1"},
		{"KAFKA_PORT=9092", "port=9092"}, // of old brokers
		{"KAFKA_CFG_LOG_RETENTION_HOURS=5", "log.retention.hours=5"},
		{"KAFKA_CFG_NUM_PARTITIONS=", ""},
		{"KAFKA_CFG_LISTENER_NAME_SASL_SSL_MAX_CONNECTIONS=1",
			"listener.name.sasl_ssl.max.connections=1"},
		{"CLUSTER_ID=abc", "cluster.id=abc"}, {"KAFKA_KRAFT_CLUSTER_ID=abc", "cluster.id=abc"},
		{"KAFKA_CLUSTER_ID=abc", "cluster.id=abc"}, {"CLUSTER_ID=", ""},
		{"ALLOW_PLAINTEXT_LISTENER=yes", "allow.plaintext.listener=yes"},
	} {
		if got := fromEnv(c[0]); got != c[1] {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
	if got := fromEnv("KAFKA_NUM_PARTITIONS=1", "CLUSTER_ID=a", "KAFKA_CFG_NUM_PARTITIONS=2",
		"KAFKA_KRAFT_CLUSTER_ID=b"); got != "num.partitions=2 num.partitions=1 cluster.id=b "+
		"cluster.id=a" {
		t.Error(got)
	}
}

// What Kubernetes and Docker put beside a service is no setting, whatever it is called:
// here are services whose names, with what follows them, read like properties.
func TestServiceLinksAreNoSettings(t *testing.T) {
	for _, service := range []string{"KAFKA", "KAFKA_UI", "KAFKA_0", "KAFKA_REST", "KAFKA_CFG",
		"KAFKA_ADVERTISED", "KAFKA_JMX", "KAFKA_CFG_ADVERTISED", "KAFKA_NUM_PARTITIONS",
		"KAFKA_LISTENERS", "KAFKA_HEADLESS_SERVICE"} {
		for _, rest := range []string{"_SERVICE_HOST=10.0.0.1", "_SERVICE_PORT=9092",
			"_SERVICE_PORT_TCP_CLIENT=9092", "_SERVICE_PORT_HTTP=80", "_PORT=tcp://10.0.0.1:9092",
			"_PORT=udp://10.0.0.1:9092", "_PORT_9092_TCP=tcp://10.0.0.1:9092",
			"_PORT_9092_TCP_PROTO=tcp", "_PORT_9092_TCP_PORT=9092", "_PORT_53_UDP_PORT=53",
			"_PORT_9092_TCP_ADDR=10.0.0.1", "_NAME=/app/kafka", "_ENV_NUM_PARTITIONS=4"} {
			if got := fromEnv(service + rest); got != "" {
				t.Errorf("%s%s is taken for %s", service, rest, got)
			}
		}
	}
}

// An environment that works with Kafka's image has its backslashes doubled.
func TestBackslashesOfVariables(t *testing.T) {
	if got := FromEnv([]string{`KAFKA_SSL_PRINCIPAL_MAPPING_RULES=RULE:^CN=(\\w+)$/$1/`}); got[0].Value != `RULE:^CN=(\w+)$/$1/` {
		t.Error(got)
	}
}
