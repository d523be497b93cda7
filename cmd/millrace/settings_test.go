package main

import (
	"errors"
	"math"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"millrace/internal/cli"
	"millrace/raftmeta/configdef"
	"millrace/segment"
)

// given makes settings of "name=value" words.
func given(words ...string) settings {
	s := make(settings)
	for _, w := range words {
		name, value, _ := strings.Cut(w, "=")
		s.add(map[string]string{name: value}, "test")
	}
	return s
}

func wantUsage(t *testing.T, err error, words ...string) {
	t.Helper()
	var e *cli.Error
	if !errors.As(err, &e) || e.Code != cli.ExitUsage {
		t.Errorf("%v: not refused as wrong use", err)
		return
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("%q lacks %q", err, w)
		}
	}
}

func TestDefaults(t *testing.T) {
	o, err := given().options()
	if err != nil {
		t.Fatal(err)
	}
	c := &o.engine
	if len(c.Listeners) != 1 || c.Listeners[0].Bind != defaultBind || !c.Listeners[0].Loopback || o.admin != defaultAdmin {
		t.Errorf("%+v, admin %s", c.Listeners, o.admin)
	}
	if c.NodeID != 1 || c.DataDir != "data" || c.Cores < 1 || c.IO != "auto" || c.Durability != segment.Fsync {
		t.Errorf("%+v", c)
	}
	if c.MemoryBytes < leastCore || c.CacheBytes > c.MemoryBytes || c.CacheBytes < c.MemoryBytes/2 {
		t.Errorf("memory %d, cache %d", c.MemoryBytes, c.CacheBytes)
	}
	if len(o.idle) != 0 || len(c.Static) != 0 {
		t.Errorf("idle %v, static %v", o.idle, c.Static)
	}
}

func TestSettingsReachTheEngine(t *testing.T) {
	o, err := given("broker.id=7", "broker.rack=r1", "log.dir=/d", "num.partitions=12", "max.connections.per.ip=5",
		"auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0", "offsets.retention.minutes=1",
		"durability=write", "millrace.io=epoll", "cores=3", "memory.bytes=1073741824", "millrace.cache.bytes=1000",
		"journal.max.bytes=134217728", "admin.listener=none", "socket.request.max.bytes=1000000").options()
	if err != nil {
		t.Fatal(err)
	}
	c := &o.engine
	if c.NodeID != 7 || c.Rack != "r1" || c.DataDir != "/d" || c.NumPartitions != 12 || c.MaxConnectionsPerIP != 5 ||
		c.AutoCreate || c.Groups.InitialRebalanceDelayMs != 0 || c.Groups.OffsetsRetentionMinutes != 1 {
		t.Errorf("%+v", c)
	}
	if c.Durability != segment.Write || c.IO != "epoll" || c.Cores != 3 || c.MemoryBytes != 1<<30 ||
		c.CacheBytes != 1000 || c.JournalMaxBytes != 128<<20 || o.admin != "" || c.RequestMaxBytes != 1000000 {
		t.Errorf("%+v", c)
	}
	if c.Static["num.partitions"] != "12" || c.Static["cores"] != "" || c.Static["cache.bytes"] != "" {
		t.Errorf("static %v", c.Static)
	}
	if o, err = given("broker.id=-1").options(); err != nil || o.engine.NodeID != 1 {
		t.Errorf("broker.id=-1: %v", err)
	}
	_, err = given("config.providers=env", "broker.rack=${env:RACK}").checkNames()
	wantUsage(t, err, "broker.rack (test)", "config.providers")
	o, err = given("node.id=3", "broker.id=7", "log.dirs=/a", "log.dir=/b").options()
	if err != nil || o.engine.NodeID != 3 || o.engine.DataDir != "/a" {
		t.Errorf("node.id and log.dirs do not win: %+v, %v", o.engine, err)
	}
}

func TestImpossibleValues(t *testing.T) {
	for _, c := range []struct{ setting, want string }{
		{"node.id=-1", "at least 0"}, {"node.id=abc", "not a whole number"}, {"node.id=2147483648", "at most"},
		{"log.dirs=/a,/a/", "twice"}, {"log.dirs=/a,", "no directory"}, {"process.roles=controller", "only a broker"},
		{"log.dirs=", "no directory"}, {"io=kqueue", "want auto, uring, epoll"}, {"durability=none", "want fsync, write"},
		{"cores=0", "at least 1"}, {"cores=9999", "at most 1024"}, {"memory.bytes=1", "at least"},
		{"cache.bytes=9223372036854775807", "more than memory.bytes"}, {"journal.max.bytes=5", "at least"},
		{"write.through.min.bytes=100", "8192"},
		{"cold.read.bytes.per.second=0", "1000000"},
		{"auto.create.topics.enable=yes", "want true or false"}, {"allow.insecure=1", "want true or false"},
		{"admin.listener=9644", "want HOST:PORT"}, {"admin.listener=0.0.0.0:9644", "allow.insecure"},
		{"group.max.session.timeout.ms=1", "group.min.session.timeout.ms (6000)"},
		{"group.consumer.session.timeout.ms=5000", "group.consumer.heartbeat.interval.ms must be less"},
		{"group.share.heartbeat.interval.ms=45000", "must be less than group.share.session.timeout.ms"},
		{"group.streams.max.assignment.interval.ms=0", "group.streams.assignment.interval.ms must be less"},
		{"max.connections.per.ip=0", "only if max.connections.per.ip.overrides"},
	} {
		_, err := given(c.setting).options()
		wantUsage(t, err, strings.Split(c.setting, "=")[0], c.want)
	}
	_, err := given("memory.bytes=268435456", "socket.request.max.bytes=268435456").options()
	wantUsage(t, err, "more than half of memory.bytes")
	_, err = given("peers=127.0.0.1:9095", "peer.listener=127.0.0.1:9095", "replica.lag.time.max.ms=-1").options()
	wantUsage(t, err, "replica.lag.time.max.ms", "at least 1")
	if o, err := given("connections.max.idle.ms=-1").options(); err != nil || o.engine.IdleMillis != -1 {
		t.Errorf("%v", err)
	}
	var n int64
	if err := number(given("x=5"), "x", &n, 0, math.MaxInt64); err != nil || n != 5 {
		t.Errorf("%d %v", n, err)
	}
}

// The greatest long is how files say "never".
func TestGreatestIntervals(t *testing.T) {
	const never = "=9223372036854775807"
	o, err := given("peers=127.0.0.1:9095", "peer.listener=127.0.0.1:9095",
		"leader.imbalance.check.interval.seconds"+never).options()
	if err != nil || o.peers.rebalance < 24*time.Hour {
		t.Fatal(err, o)
	}
	var d time.Duration
	if err := given("x"+never).span("x", &d, 1); err != nil || d < 24*time.Hour {
		t.Error(err, d)
	}
}

func TestListeners(t *testing.T) {
	for _, c := range []struct {
		words string // settings, separated by spaces
		want  string // NAME bind host:port, separated by spaces
	}{
		{"", "PLAINTEXT 127.0.0.1:9092 :0"},
		{"listeners=localhost:1", "PLAINTEXT localhost:1 :0"},
		{"listeners=[::1]:1", "PLAINTEXT [::1]:1 :0"},
		{"listeners=127.0.0.1:1,127.0.0.1:2", "PLAINTEXT 127.0.0.1:1 :0 PLAINTEXT_2 127.0.0.1:2 :0"},
		{"listeners=127.0.0.1:0,127.0.0.1:0", "PLAINTEXT 127.0.0.1:0 :0 PLAINTEXT_2 127.0.0.1:0 :0"},
		{"listeners=in://127.0.0.1:1 advertised.listeners=IN://h:2", "IN 127.0.0.1:1 h:2"},
		{"listeners=127.0.0.1:1 advertised.listeners=PLAINTEXT://:2", "PLAINTEXT 127.0.0.1:1 :2"},
		{"listeners=127.0.0.1:1 advertised.listeners=h:2", "PLAINTEXT 127.0.0.1:1 h:2"},
		{
			"allow.insecure=true listeners=IN://:1,OUT://0.0.0.0:2 advertised.listeners=OUT://localhost:9 " +
				"listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT,CONTROLLER:PLAINTEXT",
			"IN :1 :0 OUT 0.0.0.0:2 localhost:9",
		},
		{
			"listeners=PLAINTEXT://127.0.0.1:1,CONTROLLER://:9093 controller.listener.names=CONTROLLER " +
				"advertised.listeners=PLAINTEXT://h:1,CONTROLLER://h:9093 process.roles=broker,controller",
			"PLAINTEXT 127.0.0.1:1 h:1",
		},
	} {
		o, err := given(strings.Fields(c.words)...).options()
		if err != nil {
			t.Errorf("%s: %v", c.words, err)
			continue
		}
		var got []string
		for _, l := range o.engine.Listeners {
			got = append(got, l.Name, l.Bind, l.Host+":"+itoa(l.Port))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s", c.words, got, c.want)
		}
		if strings.Contains(c.words, "CONTROLLER://") && (len(o.idle) != 1 || o.idle[0] != "CONTROLLER://:9093") {
			t.Errorf("idle %v", o.idle)
		}
	}
}

func TestSettingsOfNoListenerAreIdle(t *testing.T) {
	const reauth = ".connections.max.reauth.ms"
	o, err := given("listeners=IN://127.0.0.1:1", "listener.name.in"+reauth+"=0", "listener.name.IN"+reauth+"=0").options()
	if err != nil || !reflect.DeepEqual(o.idle, []string{"listener.name.IN" + reauth}) {
		t.Errorf("%+v, %v", o, err)
	}
}

func TestMistakesShowNoSecret(t *testing.T) {
	const line = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASC"
	_, ofFile := given(line, line+"x", "durabilty=write").checkNames()
	_, ofFlag := assignments([]string{"ssl.key.password:" + line})
	wantUsage(t, ofFile, "backslash", "durabilty")
	wantUsage(t, ofFlag, "ssl.key.password")
	if said := errors.Join(ofFile, ofFlag).Error(); strings.Contains(said, line) {
		t.Error(said)
	}
}

func itoa(n int32) string { return endpoint{port: n}.String()[1:] }

func TestRefusedListeners(t *testing.T) {
	for _, c := range []struct{ words, want string }{
		{"listeners=9092", "want HOST:PORT"},
		{"listeners=,", "no listener in"},
		{"listeners=127.0.0.1:port", "not a number"},
		{"listeners=127.0.0.1:70000", "not a number from 0"},
		{"listeners=://127.0.0.1:1", "no listener name"},
		{"listeners=A!://127.0.0.1:1", "no listener name"},
		{"listeners=A://127.0.0.1:1,A://127.0.0.1:2", "once only"},
		{"listeners=A://127.0.0.1:1,B://127.0.0.1:1", "once only"},
		{"listeners=0.0.0.0:9092", "--set allow.insecure=true"},
		{"listeners=PLAINTEXT://:9092", "KAFKA_ALLOW_INSECURE=true"},
		{"listeners=192.0.2.1:9092", "allow.insecure"},
		{"listeners=[::]:9092", "allow.insecure"},
		{"listeners=SSL://127.0.0.1:1", "has no certificate"},
		{"listeners=A://127.0.0.1:1 listener.security.protocol.map=A:SSL", "listener A speaks TLS"},
		{"listeners=A://127.0.0.1:1 listener.security.protocol.map=A:PLAIN", "no security protocol"},
		{"listeners=EXT://127.0.0.1:1 listener.security.protocol.map=EXTERNAL:SSL", "EXT has no security protocol"},
		{"listener.security.protocol.map=A:SSL,a:PLAINTEXT", "A comes twice"},
		{"listener.security.protocol.map=A", "want NAME:PROTOCOL"},
		{"listeners=C://127.0.0.1:1 controller.listener.names=C", "no listener is left"},
		{"advertised.listeners=OUT://h:1", "no listener of that name"},
		{"advertised.listeners=0.0.0.0:1", "clients cannot connect"},
		{"advertised.listeners=h:0", "port 0"},
		{"advertised.listeners=PLAINTEXT://a:1,PLAINTEXT://b:1", "one advertised address"},
		{"advertised.listeners=a:1,b:1", "no listener of that name"},
	} {
		_, err := given(strings.Fields(c.words)...).options()
		if err == nil {
			t.Errorf("%s: accepted", c.words)
			continue
		}
		wantUsage(t, err, c.want)
	}
}

// Each core can take the largest request by default, as far as the host has memory.
func TestDefaultMemory(t *testing.T) {
	const gb = int64(1) << 30
	for _, c := range []struct {
		usable int64
		cores  int
		floor  int64
		most   int64
	}{
		{24 * gb, 1, 3 * gb, 12 * gb}, {8 * gb, 7, 7 * fullCore, 4 * gb}, {2 * gb, 7, gb, gb},
		{gb / 4, 1, gb / 8, gb / 8},
	} {
		floor, most := memoryFloor(c.usable, c.cores), defaultMemory(c.usable, c.cores)
		if floor != c.floor || most != c.most {
			t.Errorf("%d GB, %d cores: %d to %d MB, want %d to %d", c.usable/gb, c.cores,
				floor>>20, most>>20, c.floor>>20, c.most>>20)
		}
	}
}

// coresAsk are settings that are not part of what the engine is started with: the cores ask
// for them when they need them.
var coresAsk = map[string]bool{"default.replication.factor": true, "max.request.partition.size.limit": true,
	"log.cleaner.enable": true, "log.retention.hours": true, "log.retention.minutes": true,
	"log.roll.hours": true, "log.roll.jitter.hours": true, "inter.broker.listener.name": true,
	"log.flush.scheduler.interval.ms": true, "add.partitions.to.txn.retry.backoff.max.ms": true,
	"replica.selector.class": true, "replica.lag.time.max.ms": true, "offsets.topic.replication.factor": true}

// coordinatorsAsk says the same of what begins so.
var coordinatorsAsk = regexp.MustCompile(`^(group\.(consumer|share|streams)|transaction(al)?|share\.coordinator)\.`)

// A setting of Kafka's that is taken without the notice that it is idle reaches the engine.
func TestEverySettingReachesTheEngine(t *testing.T) {
	start := func(words ...string) []any {
		member := []string{"peers=127.0.0.1:9095", "peer.listener=127.0.0.1:9095", "broker.session.timeout.ms=20000"}
		o, err := given(append(member, words...)...).options()
		if err != nil {
			t.Errorf("%v: %v", words, err)
			return nil
		}
		o.engine.Static, o.engine.Log = nil, nil
		return []any{o.engine, o.peers}
	}
	plain, n := start("allow.insecure=true"), 0
	for _, name := range configdef.BrokerNames() {
		for _, v := range []string{"7000", "false", "broker", "A:PLAINTEXT", "A://127.0.0.1:1"} {
			if strings.HasSuffix(name, "listeners") {
				v = "127.0.0.1:1"
			}
			if name == "offsets.topic.compression.codec" {
				v = "2"
			}
			idle, err := configdef.CheckStatic(map[string]string{name: v})
			if err != nil || len(idle) > 0 || configdef.Broker(name).Dynamic() || coresAsk[name] ||
				coordinatorsAsk.MatchString(name) {
				continue
			}
			if n++; name == "listener.security.protocol.map" || name == "process.roles" ||
				name == "controller.listener.names" {
				break // TestListeners, TestImpossibleValues
			}
			if name == "socket.receive.buffer.bytes" || name == "socket.send.buffer.bytes" {
				break // TestSocketBuffers: they act only under a limit of cgroup v2
			}
			if strings.HasPrefix(name, "ssl.") {
				break // TestEverySettingReachesTLS
			}
			if saslChanges[name] != "" {
				break // TestEverySettingReachesSASL
			}
			if reflect.DeepEqual(start("allow.insecure=true", name+"="+v), plain) {
				t.Errorf("%s=%s changes nothing", name, v)
			}
			break
		}
	}
	if n < 20 {
		t.Errorf("only %d settings looked at", n)
	}
}

func TestSocketBuffers(t *testing.T) {
	const receive, send = "socket.receive.buffer.bytes", "socket.send.buffer.bytes"
	for _, c := range []struct {
		set           []string
		count         bool
		receive, send int64
		idle          string
	}{
		{nil, true, 102400, 102400, ""},
		{[]string{receive + "=4000000", send + "=-1"}, true, 4_000_000, 0, ""},
		{[]string{receive + "=-1", send + "=102400"}, false, 0, 0, send},
	} {
		var o options
		err := given(c.set...).sockets(&o, c.count)
		got := o.engine.Sockets
		if err != nil || got.Receive != c.receive || got.Send != c.send || strings.Join(o.idle, " ") != c.idle {
			t.Errorf("%v, count %t: %+v, idle %v, %v", c.set, c.count, got, o.idle, err)
		}
	}
	for _, wrong := range []string{receive + "=0", send + "=-2"} {
		if _, err := given(wrong).options(); err == nil {
			t.Errorf("%s is taken", wrong)
		}
	}
}
