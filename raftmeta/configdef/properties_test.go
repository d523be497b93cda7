package configdef

import (
	"maps"
	"strings"
	"testing"

	"millrace/raftmeta"
)

func TestLoadProperties(t *testing.T) {
	got, err := LoadProperties(strings.NewReader("# comment\n! comment\r\n" +
		"a=1\nb : 2\rc 3\r\n  d\t=\t x y \n" +
		"long=one,\\\n   two,\\\r\n\tthree\n" +
		"esc\\=aped\\ key=v\\u00e9\\n\\q\\\\\n" +
		"empty=\nbare\n  \\#hash=5\na=last\nend=x\\\\\\\n  y\ntail=z\\"))
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"a": "last", "b": "2", "c": "3", "d": "x y ",
		"long": "one,two,three", "esc=aped key": "vé\nq\\", "empty": "", "bare": "",
		"#hash": "5", "end": `x\y`, "tail": "z"}
	if !maps.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	if _, err := LoadProperties(strings.NewReader("\n\na=\\u12g4\n")); err == nil ||
		!strings.Contains(err.Error(), "line 3") {
		t.Error(err)
	}
}

func FuzzLoadProperties(f *testing.F) {
	f.Add("a=1\n\\\nb\\u0041:2\r\n#x")
	f.Add("\\")
	f.Add("=\n:\n \\u")
	f.Fuzz(func(t *testing.T, s string) {
		values, err := LoadProperties(strings.NewReader(s))
		if err != nil {
			return
		}
		// What was read can be written and read again.
		var b strings.Builder
		for k, v := range values {
			b.WriteString(escape(k) + "=" + escape(v) + "\n")
		}
		again, err := LoadProperties(strings.NewReader(b.String()))
		if err != nil || !maps.Equal(values, again) {
			t.Fatalf("%q → %q %v", values, again, err)
		}
	})
}

func escape(s string) string {
	r := strings.NewReplacer("\\", "\\\\", "\n", "\\n", "\r", "\\r", "\t", "\\t", "\f", "\\f",
		" ", "\\ ", "=", "\\=", ":", "\\:", "#", "\\#", "!", "\\!")
	return r.Replace(s)
}

func FuzzParse(f *testing.F) {
	f.Add("1")
	f.Add("compact, delete")
	f.Add("-9223372036854775808")
	f.Fuzz(func(t *testing.T, v string) {
		for _, reg := range []registry{topics, groups, metrics} {
			for _, d := range reg.list {
				s, why := d.Parse(v)
				if why != "" {
					continue
				}
				if again, why := d.Parse(s); why != "" || again != s {
					t.Fatalf("%s: %q → %q → %q %s", d.name, v, s, again, why)
				}
			}
		}
	})
}

// goneNames are those of the properties files of Kafka 0.10 to 3.9 that 4.3 does not have, and
// those that only a reporter reads.
const goneNames = `
	advertised.host.name advertised.port auto.include.jmx.reporter broker.id.generation.enable
	control.plane.listener.name controlled.shutdown.max.retries
	controlled.shutdown.retry.backoff.ms delegation.token.master.key
	eligible.leader.replicas.enable group.coordinator.new.enable group.share.enable
	group.share.max.groups host.name inter.broker.protocol.version
	leader.imbalance.per.broker.percentage log.message.downconversion.enable
	log.message.format.version log.message.timestamp.difference.max.ms
	metadata.log.segment.min.bytes offsets.commit.required.acks password.encoder.cipher.algorithm
	password.encoder.iterations password.encoder.key.length password.encoder.keyfactory.algorithm
	password.encoder.old.secret password.encoder.secret port quota.consumer.default
	quota.producer.default reserved.broker.max.id zookeeper.clientCnxnSocket zookeeper.connect
	zookeeper.connection.timeout.ms zookeeper.max.in.flight.requests
	zookeeper.metadata.migration.enable zookeeper.metadata.migration.min.batch.size
	zookeeper.session.timeout.ms zookeeper.set.acl zookeeper.ssl.cipher.suites
	zookeeper.ssl.client.enable zookeeper.ssl.crl.enable zookeeper.ssl.enabled.protocols
	zookeeper.ssl.endpoint.identification.algorithm zookeeper.ssl.keystore.location
	zookeeper.ssl.keystore.password zookeeper.ssl.keystore.type zookeeper.ssl.ocsp.enable
	zookeeper.ssl.protocol zookeeper.ssl.truststore.location zookeeper.ssl.truststore.password
	zookeeper.ssl.truststore.type zookeeper.sync.time.ms
	metrics.jmx.include metrics.jmx.exclude`

func TestNamesOfAllVersionsAreKnown(t *testing.T) {
	for name := range strings.FieldsSeq(goneNames) {
		if known, _ := Known(name); !known {
			t.Errorf("%s: not a name of Kafka's?", name)
		}
		if idle, err := CheckStatic(map[string]string{name: "1"}); err != nil || len(idle) != 1 {
			t.Errorf("%s: %v %v", name, idle, err)
		}
	}
}

// It would be acknowledged, and bound nothing.
func TestOldBoundOfTimestampsIsRefused(t *testing.T) {
	for value, refused := range map[string]bool{"60000": true, "9223372036854775807": false} {
		_, it := NewResolver(1, nil).PlanTopic(raftmeta.Empty(),
			[]Wanted{{Name: "message.timestamp.difference.max.ms", Value: &value}})
		if (it.Code != 0) != refused {
			t.Error(value, it)
		}
	}
}
