package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"millrace/bench/process"
)

const (
	// Version is the release that pom.xml names: the one that answers and figures are compared with.
	Version = "4.3.1"
	// Newest is the release whose clients and tools have to work.
	Newest = "4.4.0"
)

//go:embed pom.xml
var pom []byte

// logging keeps warnings on standard error and nothing else.
const logging = `rootLogger.level=WARN
rootLogger.appenderRef.s.ref=S
appender.s.type=Console
appender.s.name=S
appender.s.target=SYSTEM_ERR
appender.s.layout.type=PatternLayout
appender.s.layout.pattern=[%d] %p %m (%c)%n
`

// Jars is the class path of one Kafka release.
type Jars struct {
	home    string
	classes string // an option that has a tool's JVM take them from a cache, or ""
}

// Fetch resolves the jars of Version into cache/kafka-VERSION, once.
func Fetch(ctx context.Context, cache string) (*Jars, error) {
	return FetchRelease(ctx, cache, Version)
}

// FetchRelease is Fetch for any release that Maven Central has.
func FetchRelease(ctx context.Context, cache, version string) (*Jars, error) {
	home, err := filepath.Abs(filepath.Join(cache, "kafka-"+version))
	if err != nil {
		return nil, err
	}
	j := &Jars{home: home}
	if _, err := os.Stat(filepath.Join(home, "complete")); err == nil {
		return j, nil
	}
	if err := os.MkdirAll(home, 0o755); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(home, "pom.xml"), pom, 0o644); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(home, "log4j2.properties"), []byte(logging), 0o644); err != nil {
		return nil, err
	}
	mvn := exec.CommandContext(ctx, "mvn", "-q", "-B", "dependency:copy-dependencies", "-Dkafka.version="+version,
		"-DoutputDirectory="+filepath.Join(home, "libs"))
	mvn.Dir = home
	if out, err := mvn.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("kafka: resolve jars: %w\n%s", err, out)
	}
	return j, os.WriteFile(filepath.Join(home, "complete"), nil, 0o644)
}

// Classpath is what java -cp wants.
func (j *Jars) Classpath() string { return filepath.Join(j.home, "libs", "*") }

// Logging is the JVM argument that quietens log4j.
func (j *Jars) Logging() string {
	return "-Dlog4j2.configurationFile=" + filepath.Join(j.home, "log4j2.properties")
}

// Tool is one of Kafka's command line tools, by class, in a JVM tuned to start quickly.
func (j *Jars) Tool(ctx context.Context, class string, args ...string) *exec.Cmd {
	argv := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", j.Logging(), "-cp", j.Classpath()}
	if j.classes != "" {
		argv = append(argv, j.classes)
	}
	return exec.CommandContext(ctx, "java", slices.Concat(argv, []string{class}, args)...)
}

// CacheClasses takes some seconds and halves the start of each Tool after it (JEP 514). It has a tool load its
// classes and ask a port at which nobody listens.
func (j *Jars) CacheClasses(ctx context.Context) error {
	file := filepath.Join(j.home, "tools.aot")
	if err := os.RemoveAll(file); err != nil { // it is good for one JDK only
		return err
	}
	training := Jars{j.home, "-XX:AOTCacheOutput=" + file}
	out, _ := training.Tool(ctx, "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
		"--bootstrap-server", "127.0.0.1:1", "--timeout", "200", "--list").CombinedOutput()
	if _, err := os.Stat(file); err != nil {
		return fmt.Errorf("kafka: cache classes: %w\n%s", err, out)
	}
	j.classes = "-XX:AOTCache=" + file
	return nil
}

// MoreListeners in Options.Extra names listeners beside the usual ones. Kafka itself passes it over.
const MoreListeners = "more.listeners"

// Options of one broker.
type Options struct {
	Dir   string // data, log and properties live in it
	Port  int    // 0: a free one
	Heap  string // as for -Xmx; "1g" when empty
	Extra map[string]string
	// Cluster is the id of the one that it is part of; Extra says the rest. "": it is alone.
	Cluster string
	Enter   []string      // words before its command, as of nsenter
	Wipe    bool          // format a new, empty log directory
	Wait    time.Duration // until it answers; three minutes at least, for a machine that is busy
}

// Broker is one running node.
type Broker struct {
	Addr string
	*process.Process
}

// Start formats (if asked or needed) and starts one node and waits until it answers.
func (j *Jars) Start(ctx context.Context, o Options) (*Broker, error) {
	b, err := j.Launch(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := WaitPort(ctx, b.Addr, b.Done(), max(o.Wait, 3*time.Minute)); err != nil {
		b.Kill()
		return nil, fmt.Errorf("kafka: start: %w\n%s", err, b.Log())
	}
	return b, nil
}

// Launch is Start without the wait.
func (j *Jars) Launch(ctx context.Context, o Options) (*Broker, error) {
	if o.Heap == "" {
		o.Heap = "1g"
	}
	if o.Port == 0 {
		o.Port = process.FreePort()
	}
	data, conf := filepath.Join(o.Dir, "data"), filepath.Join(o.Dir, "server.properties")
	if o.Wipe {
		if err := os.RemoveAll(data); err != nil {
			return nil, err
		}
	}
	if err := os.MkdirAll(data, 0o755); err != nil {
		return nil, err
	}
	if err := os.WriteFile(conf, []byte(properties(o, data)), 0o644); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(data, "meta.properties")); err != nil {
		if err := j.format(ctx, conf, o.Cluster); err != nil {
			return nil, err
		}
	}
	return j.launch(o, conf)
}

// properties of a node. Files of deleted topics go after a second, not after a minute: the disk
// would be busy with gigabytes of them in somebody else's turn.
func properties(o Options, data string) string {
	var b strings.Builder
	ctl, more := process.FreePort(), strings.TrimSuffix(","+o.Extra[MoreListeners], ",")
	fmt.Fprintf(&b, `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:%d
listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d%s
advertised.listeners=PLAINTEXT://127.0.0.1:%d%s
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
log.dirs=%s
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
group.initial.rebalance.delay.ms=0
log.segment.delete.delay.ms=1000
`, ctl, o.Port, ctl, more, o.Port, more, data)
	for k, v := range o.Extra {
		fmt.Fprintf(&b, "%s=%s\n", k, v)
	}
	return b.String()
}

func (j *Jars) format(ctx context.Context, conf, id string) error {
	id = cmp.Or(id, NewClusterID())
	format := j.Tool(ctx, "kafka.tools.StorageTool", "format", "-t", id, "-c", conf)
	if out, err := format.CombinedOutput(); err != nil {
		return fmt.Errorf("kafka: format: %w\n%s", err, out)
	}
	return nil
}

func (j *Jars) launch(o Options, conf string) (*Broker, error) {
	words := append(slices.Clip(o.Enter), "java", "-Xmx"+o.Heap, "-Xms"+o.Heap, "-server", "-XX:+UseG1GC",
		"-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		"-XX:+ExplicitGCInvokesConcurrent", "-Djava.awt.headless=true", j.Logging(),
		"-cp", j.Classpath(), "kafka.Kafka", conf)
	p, err := process.Start(exec.Command(words[0], words[1:]...), filepath.Join(o.Dir, "kafka.log"))
	if err != nil {
		return nil, err
	}
	return &Broker{Addr: fmt.Sprintf("127.0.0.1:%d", o.Port), Process: p}, nil
}

// NewClusterID is 16 random bytes in base64.
func NewClusterID() string { return rand.Text()[:21] + "A" }

// Stop asks the broker to end and waits; after 30 s it is killed.
func (b *Broker) Stop() error {
	_, err := b.Process.Stop(30 * time.Second)
	return err
}

// WaitPort waits until addr accepts, died closes or the time is over.
func WaitPort(ctx context.Context, addr string, died <-chan struct{}, limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for time.Now().Before(deadline) {
		if c, err := net.DialTimeout("tcp", addr, time.Second); err == nil {
			return c.Close()
		}
		select {
		case <-died:
			return errors.New("the process ended")
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
	return fmt.Errorf("nothing answers on %s after %v", addr, limit)
}
