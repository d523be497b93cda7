package engine

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
)

// These configs are taken although nothing changes by them: what they ask for is so.
var holdsAnyway = map[string]string{
	"file.delete.delay.ms": "a segment goes when nobody reads it", "flush.ms": "all is flushed",
	"flush.messages": "all is flushed", "preallocate": "segments are preallocated",
	"min.insync.replicas":                     "no more are wanted than there are",
	"unclean.leader.election.enable":          "the only replica is in sync",
	"local.retention.ms":                      "nothing is remote",
	"local.retention.bytes":                   "nothing is remote",
	"remote.log.copy.disable":                 "nothing is remote",
	"remote.log.delete.on.disable":            "nothing is remote",
	"remote.storage.enable":                   "nothing is remote; true is refused",
	"leader.replication.throttled.replicas":   "nothing is replicated",
	"follower.replication.throttled.replicas": "nothing is replicated",
	"leader.replication.throttled.rate":       "nothing is replicated",
	"follower.replication.throttled.rate":     "nothing is replicated",
	"log.segment.delete.delay.ms":             "as file.delete.delay.ms",
	"log.flush.interval.ms":                   "all is flushed",
	"log.flush.interval.messages":             "all is flushed",
	"log.flush.scheduler.interval.ms":         "all is flushed",
	"log.preallocate":                         "as preallocate",
	"log.local.retention.ms":                  "nothing is remote",
	"log.local.retention.bytes":               "nothing is remote",
	"inter.broker.listener.name":              "there is no other broker",
}

// These size pools of threads that only Kafka has. Tools that tune them are not refused.
var threadPools = map[string]bool{"num.io.threads": true, "num.network.threads": true, "background.threads": true,
	"num.replica.fetchers": true, "num.recovery.threads.per.data.dir": true}

// samples are tried in turn: the first that a config takes and does not have already.
var samples = []string{"2", "5", "1", "3000000", "0.25", "true", "false", "compact", "gzip",
	"LogAppendTime", "header", "0:1", "10.0.0.1:5", "INSIDE://127.0.0.1:1"}

// inForce is everything of a core that a config can change while it runs.
func inForce(c *Core) string {
	shard := reflect.ValueOf(c.shard).Elem()
	groups := c.consumerGroups()
	return fmt.Sprintf("%+v %v %+v %s %v %+v %v %v %v", groups, *groups.Config("g").AssignmentInterval,
		*c.topicConfig(c.topics.byName["t"].meta), c.configs.Group(c.topics.image, "g", "share.assignment.interval.ms"),
		c.net.Limits(), c.admin.Defaults(),
		shard.FieldByName("clean").FieldByName("cfg"),
		shard.FieldByName("retention").FieldByName("forgetAfter"), c.groups.streams.World("g").Options)
}

// limitsGroups says whether a config is the least or the most that those of groups may be.
func limitsGroups(name string) bool {
	return regexp.MustCompile(`^group\.(streams|share)\.(min|max)\.`).MatchString(name)
}

// world is a core with a topic, and the requests that change and show configs.
type configWorld struct {
	*rig
	fd int32
}

func (w *configWorld) alter(t kmsg.ConfigResourceType, of, name string, value *string) protocol.Code {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	rr := kmsg.NewIncrementalAlterConfigsRequestResource()
	rr.ResourceType, rr.ResourceName = t, of
	rc := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	rc.Name, rc.Value = name, value
	if value == nil {
		rc.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	rr.Configs = append(rr.Configs, rc)
	req.Resources = append(req.Resources, rr)
	resp := w.ask(w.fd, req).(*kmsg.IncrementalAlterConfigsResponse)
	return protocol.Code(resp.Resources[0].ErrorCode)
}

func (w *configWorld) shown(t kmsg.ConfigResourceType, of string, names ...string) map[string]kmsg.DescribeConfigsResponseResourceConfig {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version, req.IncludeSynonyms = 4, true
	rr := kmsg.NewDescribeConfigsRequestResource()
	rr.ResourceType, rr.ResourceName, rr.ConfigNames = t, of, names
	req.Resources = append(req.Resources, rr)
	out := map[string]kmsg.DescribeConfigsResponseResourceConfig{}
	for _, c := range w.ask(w.fd, req).(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
		out[c.Name] = c
	}
	return out
}

// try sets one config to something else. Taken means: it is shown as it was set and acts, or
// what it asks for is so anyway; and it goes back when it is deleted.
func (w *configWorld) try(t kmsg.ConfigResourceType, of, name string) (taken bool) {
	w.t.Helper()
	before := w.shown(t, of, name)[name]
	was := inForce(w.cores[0])
	def := configdef.Topic(name)
	if t == kmsg.ConfigResourceTypeBroker {
		def = configdef.Broker(name)
	}
	for _, v := range samples {
		why := ""
		if def != nil {
			v, why = def.Parse(v)
		}
		if why != "" || before.Value != nil && *before.Value == v {
			continue
		}
		if w.alter(t, of, name, &v) != protocol.None {
			if before.ReadOnly {
				return false
			}
			continue // too much or too little beside other configs
		}
		now := w.shown(t, of, name)[name]
		if now.Value == nil || *now.Value != v || now.Source == before.Source || len(now.ConfigSynonyms) == 0 {
			w.t.Errorf("%s=%s is shown as %+v", name, v, now)
		}
		if acts := inForce(w.cores[0]) != was; acts == (holdsAnyway[name] != "" || threadPools[name]) {
			w.t.Errorf("%s=%s: acts: %v", name, v, acts)
		}
		w.alter(t, of, name, nil)
		if inForce(w.cores[0]) != was {
			w.t.Errorf("%s: deleted, and still in force", name)
		}
		return true
	}
	return false
}

// Every config that can be changed while the broker runs acts at once; every other one is
// refused, and described as read-only.
func TestEveryConfigActsOrIsRefused(t *testing.T) {
	r := newRig(t, 1)
	w := &configWorld{rig: r, fd: r.connect(0)}
	w.create("t", 1)
	for name := range w.shown(kmsg.ConfigResourceTypeTopic, "t") {
		if !w.try(kmsg.ConfigResourceTypeTopic, "t", name) && name != "remote.storage.enable" {
			t.Errorf("topic config %s takes nothing", name)
		}
	}
	dynamic := 0
	names := append(configdef.BrokerNames(), "leader.replication.throttled.rate", "foo", "super.users")
	shown := w.shown(kmsg.ConfigResourceTypeBroker, "1")
	for _, name := range names {
		taken := false
		if name == "min.insync.replicas" { // more than one is a promise, less is nothing
			continue
		} else if name == "leader.replication.throttled.rate" {
			v := "5"
			taken = w.alter(kmsg.ConfigResourceTypeBroker, "1", name, &v) == protocol.None
		} else {
			taken = w.try(kmsg.ConfigResourceTypeBroker, "1", name)
		}
		if d, known := shown[name]; known && taken == d.ReadOnly {
			t.Errorf("%s: taken: %v, read-only: %v", name, taken, d.ReadOnly)
		}
		if taken {
			dynamic++
		}
	}
	if dynamic < 35 {
		t.Errorf("only %d configs of brokers are dynamic", dynamic)
	}
}

// A name that is taken at start without the notice that it is idle is read by the cores, or is
// what the broker says it was started with.
func TestEveryStaticNameActs(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	c := r.cores[0]
	was, runs := inForce(c), running(c.cfg)
	plain, source := *c.cfg, engineSource(t)
	for _, name := range configdef.BrokerNames() {
		for _, v := range samples {
			static := map[string]string{name: v}
			idle, err := configdef.CheckStatic(static)
			if def, _ := configdef.Broker(name).Default(); err != nil || v == def {
				continue
			}
			cfg := plain
			cfg.Static = static
			*c.configs = *newResolver(&cfg)
			c.configureStorage()
			c.limitConns()
			_, atStart := runs[name]
			acts := inForce(c) != was || atStart || holdsAnyway[name] != "" || startOnly[name] || limitsGroups(name) ||
				strings.Contains(source, `(img, "`+name+`")`) || // asked for where it is needed
				slices.Contains(ofLogins, strings.TrimPrefix(name, "sasl.oauthbearer.")) ||
				slices.Contains(ofTLS, strings.TrimPrefix(name, "ssl.")) ||
				strings.Contains(source, `setting("`+name+`")`) || strings.Contains(source, `millis("`+name+`")`) ||
				strings.HasPrefix(name, "group.share.") &&
					strings.Contains(source, `("`+strings.TrimPrefix(name, "group.")+`")`) ||
				strings.Contains(source, `(name, "`+strings.TrimPrefix(name, "group.")+`")`) // of each group
			if acts == (len(idle) > 0) {
				t.Errorf("%s=%s: acts: %v, called idle: %v", name, v, acts, len(idle) > 0)
			}
			break
		}
	}
}

// startOnly are read at start and shown only when they were given.
var startOnly = map[string]bool{
	"broker.session.timeout.ms": true, "broker.heartbeat.interval.ms": true, "replica.selector.class": true,
	"auto.leader.rebalance.enable": true, "leader.imbalance.check.interval.seconds": true,
	"broker.rack": true, "advertised.listeners": true, "authorizer.class.name": true,
	"listener.security.protocol.map": true, "controller.listener.names": true,
	"socket.receive.buffer.bytes": true, "socket.send.buffer.bytes": true}

// ofTLS reach the engine as Listener.TLS; cmd/millrace has the test that each is read.
var ofTLS = strings.Fields(`keystore.type keystore.location keystore.password keystore.key keystore.certificate.chain
	key.password truststore.type truststore.location truststore.password truststore.certificates cipher.suites
	enabled.protocols principal.mapping.rules endpoint.identification.algorithm allow.dn.changes allow.san.changes`)

// ofLogins reach the engine as Listener.SASL.
var ofLogins = strings.Fields(`sasl.enabled.mechanisms sasl.jaas.config sasl.server.callback.handler.class
	sasl.server.max.receive.size connections.max.reauth.ms connection.failed.authentication.delay.ms
	jwks.endpoint.url jwks.endpoint.refresh.ms jwks.endpoint.retry.backoff.ms jwks.endpoint.retry.backoff.max.ms
	expected.audience expected.issuer clock.skew.seconds sub.claim.name jwt.validator.class`)

func engineSource(t *testing.T) string {
	t.Helper()
	files, _ := filepath.Glob("*.go")
	also, _ := filepath.Glob("admin/*.go")
	files = append(files, also...)
	var all strings.Builder
	for _, f := range files {
		if b, err := os.ReadFile(f); err != nil {
			t.Fatal(err)
		} else if !strings.HasSuffix(f, "_test.go") {
			all.Write(b)
		}
	}
	return all.String()
}

// What is resolved for a topic is used by somebody.
func TestEveryTopicValueIsUsed(t *testing.T) {
	source, typ := engineSource(t), reflect.TypeFor[configdef.TopicConfig]()
	for f := range typ.Fields() {
		if f.IsExported() && !regexp.MustCompile(`\.`+f.Name+`\b`).MatchString(source) {
			t.Errorf("nobody reads %s", f.Name)
		}
	}
}

// producer.id.expiration.ms is how long a producer that is silent is remembered.
func TestProducersAreForgottenWhenTheSettingSays(t *testing.T) {
	r := newRig(t, 1)
	w := &configWorld{rig: r, fd: r.connect(0)}
	w.create("t", 1)
	b := records(1, "v")
	binary.BigEndian.PutUint64(b[43:], 77)                    // producer id
	binary.BigEndian.PutUint16(b[51:], 0)                     // its epoch
	binary.BigEndian.PutUint32(b[53:], 0)                     // sequence
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], // of all behind it
		crc32.MakeTable(crc32.Castagnoli)))
	w.ask(w.fd, produceRequest("t", 0, b))
	known := func() int {
		req := kmsg.NewPtrDescribeProducersRequest()
		rt := kmsg.NewDescribeProducersRequestTopic()
		rt.Topic, rt.Partitions = "t", []int32{0}
		req.Topics = append(req.Topics, rt)
		got := w.ask(w.fd, req).(*kmsg.DescribeProducersResponse).Topics[0].Partitions
		return len(got[0].ActiveProducers)
	}
	later := func() {
		r.now.Mono, r.now.Wall = r.now.Mono.Add(time.Minute), r.now.Wall+60_000
		r.run()
	}
	if later(); known() != 1 {
		t.Fatal("a producer is forgotten after a minute")
	}
	v := "30000"
	if code := w.alter(kmsg.ConfigResourceTypeBroker, "", "producer.id.expiration.ms", &v); code != 0 {
		t.Fatal(code)
	}
	if later(); known() != 0 {
		t.Error("a producer is remembered for longer than the setting says")
	}
}

// What was said at start is described as it was understood, and as said; the rest as the broker
// runs with it, by default.
func TestSourcesOfStaticSettings(t *testing.T) {
	cfg := Defaults()
	cfg.DataDir, cfg.NodeID, cfg.NumPartitions = "/a", 7, 3
	cfg.Listeners = []Listener{{Name: "PLAINTEXT", Bind: "127.0.0.1:1", Host: "h", Port: 2}}
	cfg.Static = map[string]string{"advertised.listeners": "h:2", "num.partitions": "3", "log.dirs": "/a"}
	entries, _ := newResolver(&cfg).Describe(raftmeta.Empty(), configdef.Ask{Synonyms: true,
		Resource: raftmeta.Resource{Type: raftmeta.ResourceBroker, Name: "7"}})
	want := map[string]string{
		"advertised.listeners": "PLAINTEXT://h:2 4 1", "num.partitions": "3 4 2", "log.dirs": "/a/log 4 1",
		"listeners": "PLAINTEXT://127.0.0.1:1 5 1", "node.id": "7 5 1", "max.connections": "10000 5 1",
	}
	for _, e := range entries {
		if w := want[e.Name]; w != "" {
			if got := fmt.Sprintln(*e.Value, e.Source, len(e.Synonyms)); got != w+"\n" {
				t.Errorf("%s: got %s, want %s", e.Name, got, w)
			}
		}
	}
}

// Limits of connections act at once, within what open files allow; one address may have its own.
func TestLimitsOfConnections(t *testing.T) {
	r := newRig(t, 1)
	w := &configWorld{rig: r, fd: r.connect(0)}
	c := r.cores[0]
	c.cfg.ConnectionRoom = 50
	host := "10.0.0.1"
	let := func(want int) {
		t.Helper()
		n := 0
		for ; n < 60; n++ {
			if !c.net.Admit(&conn.Newcomer{Fd: 1000, Host: host}) {
				break
			}
		}
		for range n {
			c.net.CountOut(c.net.Due().Host, 0)
		}
		if n != want {
			t.Errorf("%s: %d connections, want %d", host, n, want)
		}
	}
	set := func(name, value string) {
		t.Helper()
		if code := w.alter(kmsg.ConfigResourceTypeBroker, "1", name, &value); code != protocol.None {
			t.Errorf("%s=%s: %v", name, value, code)
		}
	}
	set("max.connections.per.ip", "4")
	let(4)
	set("max.connections.per.ip.overrides", "10.0.0.1:7,127.0.0.1:2")
	let(7)
	host = "127.0.0.1"
	let(2)
	set("max.connections.per.ip.overrides", "")
	let(50)
	set("max.connections", "20")
	let(20)
	set("listener.name.other.max.connections", "3")
	set("listener.name.plaintext.max.connections", "9")
	let(9)
}
