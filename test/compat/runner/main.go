package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/bench/workspace"
)

// campaign is one run of suites against one broker.
type campaign struct {
	tools     *tools
	broker    *broker
	report    *report
	records   []kgo.Record
	fixture   string // path of the records as JSON
	logs      string
	suffix    string // of client names, tells campaigns apart
	foreign   string // prefix of the topics that franz-go wrote, one per codec
	stamp     string // what tells names of this run apart on a broker that others use
	essential string // "1": only the essential cases
	only      []string
}

func main() { workspace.Main(realMain) }

func realMain(ctx context.Context) error {
	var (
		against = flag.String("broker", envOr("BROKER", "millrace"),
			"millrace, cluster, kafka, kafka-cluster, or a command line with {port}, {admin} and {data} in it")
		bootstrap = flag.String("bootstrap", os.Getenv("BOOTSTRAP"),
			"a running broker to use instead (cases that restart it are left out)")
		only    = flag.String("only", os.Getenv("ONLY"), "run only these clients, comma-separated")
		keep    = flag.Bool("keep", false, "keep data and logs")
		unaided = flag.Bool("unaided", false, "of a cluster: no client is helped over the restarts")
	)
	flag.Parse()
	limit := 23 * time.Minute
	if strings.HasSuffix(*against, "cluster") {
		limit = 45 * time.Minute
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	t, work, err := places()
	if err != nil {
		return err
	}
	logs := filepath.Join(t.cache, "logs")
	defer func() {
		if !*keep {
			_ = os.RemoveAll(work)
		}
	}()

	base := campaign{tools: t, logs: logs, report: &report{out: os.Stdout},
		records: fixture(time.Now()), fixture: filepath.Join(work, "fixture.json")}
	if *bootstrap != "" {
		base.stamp = fmt.Sprintf("run%d-", time.Now().Unix())
	}
	base.foreign = base.stamp + "foreign."
	if *only != "" {
		base.only = strings.Split(*only, ",")
	}
	if err := writeFixture(base.fixture, base.records); err != nil {
		return err
	}
	list := targets(t, work, *against, *bootstrap, !*unaided)
	if err := base.install(ctx, *against == "kafka" || *against == "kafka-cluster"); err != nil {
		return err
	}
	start := time.Now()
	if *only != "" && !slices.ContainsFunc(base.only, func(name string) bool { return !securityPart(name) }) {
		list = nil
	}
	base.runAll(ctx, list, func(c campaign) {
		if *bootstrap == "" && c.securityWanted() {
			c.security(ctx, work, *against)
		}
	})
	base.report.table()
	passed, failed := base.report.count()
	fmt.Printf("\n%.0f s; logs in %s\n%d passed, %d failed\n",
		time.Since(start).Seconds(), logs, passed, failed)
	if failed > 0 || passed == 0 {
		return fmt.Errorf("compat: failed")
	}
	return nil
}

// runAll gives the first broker every case. That is mostly waiting, for sessions and locks to end, so the secured
// brokers and the other engine have their turns beside it. What they report is printed afterwards.
func (c campaign) runAll(ctx context.Context, brokers []*broker, security func(campaign)) {
	if len(brokers) == 0 {
		security(c)
		return
	}
	var said bytes.Buffer
	var done sync.WaitGroup
	beside := c
	beside.report = &report{out: &said}
	done.Go(func() {
		security(beside)
		for _, b := range brokers[1:] {
			beside.broker, beside.suffix, beside.essential = b, " epoll", "1"
			beside.run(ctx)
		}
	})
	c.broker = brokers[0]
	c.run(ctx)
	done.Wait()
	_, _ = said.WriteTo(c.report.out)
	c.report.results = append(c.report.results, beside.report.results...)
}

// places are the cache, with an empty directory for logs, and a temporary directory.
func places() (*tools, string, error) {
	w, err := workspace.New()
	if err != nil {
		return nil, "", err
	}
	t := &tools{repo: w.Repo, cache: filepath.Join(w.Cache, "compat")}
	logs := filepath.Join(t.cache, "logs")
	if err := os.RemoveAll(logs); err != nil {
		return nil, "", err
	}
	return t, w.Work, os.MkdirAll(logs, 0o755)
}

// soon are settings with which groups notice within seconds that a member is gone. A session begins anew with each
// coordinator, so among brokers that are restarted in turn a longer one would never end.
var soon = map[string]string{
	"group.consumer.min.heartbeat.interval.ms": "500", "group.consumer.heartbeat.interval.ms": "500",
	"group.consumer.min.session.timeout.ms": "6000", "group.consumer.session.timeout.ms": "6000",
	"group.share.min.heartbeat.interval.ms": "500", "group.share.heartbeat.interval.ms": "500",
	"group.share.min.session.timeout.ms": "6000", "group.share.session.timeout.ms": "6000",
	"group.streams.min.heartbeat.interval.ms": "500", "group.streams.heartbeat.interval.ms": "500",
	"group.streams.min.session.timeout.ms": "6000", "group.streams.session.timeout.ms": "6000",
	"group.streams.initial.rebalance.delay.ms": "500",
}

// targets are the brokers to run against: the first gets every case, the others the essential ones.
func targets(t *tools, work, against, bootstrap string, aided bool) []*broker {
	if bootstrap != "" {
		return []*broker{{what: "the broker at " + bootstrap, addr: bootstrap}}
	}
	log := func(name string) string { return filepath.Join(t.cache, "logs", name) }
	millrace := func(io string) *broker {
		words := []string{filepath.Join(t.repo, "bin/millrace"), "serve", "--data", "{data}",
			"--listen", "127.0.0.1:{port}", "--admin", "127.0.0.1:{admin}", "--io", io,
			"--set", "log.cleaner.backoff.ms=1000", // who waits for the cleaner waits less
			"--set", "group.initial.rebalance.delay.ms=0"} // as in Kafka's container image
		for name, v := range soon {
			words = append(words, "--set", name+"="+v)
		}
		return command("millrace --io "+io, filepath.Join(work, io), log("broker-"+io+".log"), words...)
	}
	switch against {
	case "millrace":
		return []*broker{millrace("auto"), millrace("epoll")}
	case "cluster", "kafka-cluster":
		return []*broker{threeBrokers(t, work, against != "cluster", aided)}
	case "kafka":
		return []*broker{apache(t, filepath.Join(work, "kafka"))}
	}
	return []*broker{command(against, filepath.Join(work, "broker"), log("broker.log"), strings.Fields(against)...)}
}

func (c *campaign) install(ctx context.Context, oracle bool) error {
	t := c.tools
	for _, step := range []struct {
		clients []string
		install func(context.Context) error
	}{
		{[]string{"kafka-python", "confluent-kafka", "aiokafka", "examples",
			"transactions", "members", "restart"}, t.installPython},
		{[]string{"kafkajs", "transactions"}, t.installNode},
		{[]string{"kcat"}, t.installKcat},
		{[]string{"franz-go", "sarama", "kafka-go", "transactions", "members"}, t.installGo},
	} {
		if slices.ContainsFunc(step.clients, c.wanted) || c.securityWanted() && step.clients[0] != "kcat" {
			if err := step.install(ctx); err != nil {
				return err
			}
		}
	}
	streams, transactions := c.wanted("kafka-streams") || c.wanted("streams-crash"), c.wanted("transactions")
	shares, members := c.wanted("java-share") || c.wanted("share-crash"), c.wanted("members")
	java := c.wanted("java-client") || c.wanted("java-tools") || c.frameworksNamed() || c.securityWanted()
	if oracle {
		if err := t.installOracle(ctx); err != nil {
			return err
		}
	}
	if java || streams || transactions || shares || members {
		if err := t.installJava(ctx); err != nil {
			return err
		}
	}
	if c.wanted("java-tools") {
		if err := t.jars.CacheClasses(ctx); err != nil {
			return err
		}
	}
	if members {
		if err := t.installMember(ctx); err != nil {
			return err
		}
	}
	if transactions {
		if err := t.installTransform(ctx); err != nil {
			return err
		}
	}
	if streams {
		return t.installStreams(ctx)
	}
	return nil
}

func (c *campaign) wanted(client string) bool {
	return len(c.only) == 0 || slices.Contains(c.only, client)
}

// run drives every suite against one broker.
func (c *campaign) run(ctx context.Context) {
	fmt.Fprintf(c.report.out, "\nagainst %s\n", c.broker.what)
	if err := c.broker.start(ctx); err != nil {
		c.verdict("broker"+c.suffix, "start", err, 0)
		return
	}
	defer func() { _ = c.broker.close() }()
	if err := c.prepare(ctx); err != nil {
		c.verdict("broker"+c.suffix, "first topics", err, 0)
		return
	}
	for _, s := range suites {
		if c.wanted(s.name) && (s.essential || c.essential == "") && c.stillUp(ctx) {
			c.runSuite(ctx, s)
		}
	}
	if c.essential == "" && c.wanted("kcat") && c.stillUp(ctx) {
		c.kcat(ctx)
	}
	if c.wanted("java-tools") && c.stillUp(ctx) {
		c.javaTools(ctx)
	}
	if c.essential == "" && c.wanted("examples") && c.stillUp(ctx) {
		c.examples(ctx)
	}
	if c.essential == "" && c.wanted("streams-crash") && c.stillUp(ctx) {
		c.streamsCrashes(ctx)
	}
	if c.essential == "" && c.wanted("share-crash") && c.stillUp(ctx) {
		c.shareCrashes(ctx)
	}
	if c.essential == "" && c.broker.launch != nil && c.wanted("transactions") && c.stillUp(ctx) {
		c.transform(ctx)
	}
	if c.essential == "" && c.wanted("members") && c.stillUp(ctx) {
		c.members(ctx)
	}
	if c.essential == "" && c.broker.launch != nil {
		c.frameworks(ctx)
	}
	if c.broker.launch != nil && c.wanted("restart") && c.stillUp(ctx) {
		c.restart(ctx)
	}
	c.stillUp(ctx)
	if c.broker.launch != nil {
		err := c.broker.close()
		c.verdict("broker"+c.suffix, "clean stop", err, 0)
		if c.wanted("java-tools") {
			c.dumpLogs(ctx)
		}
	}
}

// prepare writes what suites read as foreign data.
func (c *campaign) prepare(ctx context.Context) error {
	topics := map[string]int32{}
	for _, codec := range codecs {
		topics[c.foreign+codec] = partitions
	}
	if err := createTopics(ctx, c.broker.addr, topics); err != nil {
		return err
	}
	for _, codec := range codecs {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		err := writeForeign(ctx, c.broker.addr, c.foreign+codec, codec, c.records)
		cancel()
		if err != nil {
			return fmt.Errorf("write the fixture with %s: %w", codec, err)
		}
	}
	return nil
}

// stillUp restarts a broker that died, after reporting its death.
func (c *campaign) stillUp(ctx context.Context) bool {
	if ctx.Err() != nil {
		return false
	}
	run := c.broker.run
	if run == nil || run.Alive() {
		return true
	}
	c.verdict("broker"+c.suffix, "stays up", fmt.Errorf("it died: %s", run.LastWords()), 0)
	return c.broker.start(ctx) == nil
}

func envOr(name, otherwise string) string {
	if v := os.Getenv(name); v != "" {
		return v
	}
	return otherwise
}
