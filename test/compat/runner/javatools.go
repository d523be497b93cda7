package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"millrace/bench/kafka"
)

// javaCase is one use of Kafka's command line tools, with a topic of its own.
type javaCase struct {
	name       string
	partitions int32 // of the topic; 0: it is not made beforehand
	steps      []step
}

// step is one run of a tool. In what it is given and in patterns @topic, @group, @foreign (the topic that
// franz-go wrote), @broker and @file stand for their names.
type step struct {
	class   string
	args    string // without @broker in them they get --bootstrap-server
	in      string
	want    []string // patterns of what it prints
	not     string   // what it does not print
	word    string   // what it prints so many times
	times   int
	refused bool
	file    string // what is in @file
	aid     string // settings without which it does not get over a restart
}

const (
	topicCommand  = "org.apache.kafka.tools.TopicCommand"
	groupCommand  = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"
	shareCommand  = "org.apache.kafka.tools.consumer.group.ShareGroupCommand"
	configCommand = "org.apache.kafka.tools.ConfigCommand"
	consoleIn     = "org.apache.kafka.tools.ConsoleProducer"
	consoleOut    = "org.apache.kafka.tools.consumer.ConsoleConsumer"
	clusterTool   = "org.apache.kafka.tools.ClusterTool"
	topicConfigs  = "--entity-type topics --entity-name @topic "
	fromBeginning = "--topic @topic --from-beginning --timeout-ms 20000 --max-messages "
)

var javaCases = []javaCase{
	{"kafka-topics", 0, []step{
		{class: topicCommand, args: "--create --topic @topic --partitions 2 --replication-factor 1 " +
			"--config retention.ms=3600000"},
		{class: topicCommand, args: "--create --topic @topic", refused: true},
		{class: topicCommand, args: "--create --topic @topic --if-not-exists"},
		{class: topicCommand, args: "--describe --topic @topic", want: []string{`PartitionCount: 2`,
			`ReplicationFactor: 1`, `Configs: .*retention.ms=3600000`, `TopicId: [A-Za-z0-9_-]{22}`,
			`Partition: 1\s+Leader: 1\s+Replicas: 1\s+Isr: 1`}},
		{class: topicCommand, args: "--alter --topic @topic --partitions 5"},
		{class: topicCommand, args: "--describe --topic @topic", want: []string{`PartitionCount: 5`, `Partition: 4\s`}},
		{class: topicCommand, args: "--list", want: []string{`(?m)^@topic$`}},
		{class: topicCommand, args: "--delete --topic @topic"},
		{class: topicCommand, args: "--list", not: "@topic"},
	}},
	{"kafka-consumer-groups", 2, []step{
		// To both partitions: the consumer ends with the last record, and commits only where it has begun to read.
		{class: consoleIn, args: "--topic @topic --command-property " +
			"partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner",
			in: strings.Repeat("line\n", 100)},
		{class: consoleOut, args: fromBeginning + "100 --group @group --command-property session.timeout.ms=6000"},
		{class: groupCommand, args: "--list", want: []string{`(?m)^@group$`}},
		{class: groupCommand, args: "--describe --group @group", want: []string{
			`@group\s+@topic\s+0\s+.*\d+\s+\d+\s+0`, `@group\s+@topic\s+1\s+.*\d+\s+\d+\s+0`}},
		{class: groupCommand, args: "--describe --group @group --state", want: []string{`Empty\s+0`}},
		{class: groupCommand, args: "--group @group --topic @topic --reset-offsets --to-offset 0 --execute",
			want: []string{`@topic\s+1\s+.*0`}},
		{class: groupCommand, args: "--describe --group @group", want: []string{
			`@group\s+@topic\s+0\s+.*0\s+\d+\s+\d+`, `@group\s+@topic\s+1\s+.*0\s+\d+\s+\d+`}},
		{class: groupCommand, args: "--group @group --topic @topic --reset-offsets " +
			"--to-datetime 2020-01-01T00:00:00.000 --execute"},
		{class: groupCommand, args: "--group @group --topic @topic:0 --delete-offsets"},
		{class: groupCommand, args: "--delete --group @group", want: []string{"successful"}},
		{class: groupCommand, args: "--list", not: "@group"},
	}},
	{"kafka-console-share-consumer and share-groups", 2, []step{
		{class: configCommand, args: "--entity-type groups --entity-name @group --alter " +
			"--add-config share.auto.offset.reset=earliest"},
		{class: consoleIn, args: "--topic @topic", in: strings.Repeat("line\n", 100)},
		{class: "org.apache.kafka.tools.consumer.ConsoleShareConsumer", args: "--topic @topic --group @group " +
			"--timeout-ms 20000 --max-messages 100", word: "line", times: 100},
		{class: shareCommand, args: "--list", want: []string{`(?m)^@group$`}},
		{class: shareCommand, args: "--describe --group @group", want: []string{`@group\s+@topic\s+0\s`}},
		{class: shareCommand, args: "--delete --group @group", want: []string{"successful"}},
	}},
	{"kafka-configs", 1, []step{
		{class: configCommand, args: topicConfigs + "--describe --all", want: []string{"cleanup.policy=delete",
			"retention.ms=604800000", "segment.bytes=1073741824", "max.message.bytes=1048588",
			"min.insync.replicas=1", "compression.type=producer", "message.timestamp.type=CreateTime"}},
		{class: configCommand, args: topicConfigs +
			"--alter --add-config retention.ms=86400000,max.message.bytes=2000000"},
		{class: configCommand, args: topicConfigs + "--describe", want: []string{"retention.ms=86400000",
			"DYNAMIC_TOPIC_CONFIG:max.message.bytes=2000000"}},
		{class: configCommand, args: topicConfigs + "--alter --delete-config retention.ms"},
		{class: configCommand, args: topicConfigs + "--describe", not: "retention.ms=86400000"},
		{class: configCommand, args: topicConfigs + "--alter --add-config retention.ms=nonsense", refused: true},
		{class: configCommand, args: "--entity-type brokers --entity-name 1 --describe --all", want: []string{
			`num.partitions=\d+`, "auto.create.topics.enable=true", "log.retention.hours=168"}},
	}},
	{"kafka-delete-records", 1, []step{
		{class: consoleIn, args: "--topic @topic", in: strings.Repeat("line\n", 20)},
		{class: "org.apache.kafka.tools.DeleteRecordsCommand", args: "--offset-json-file @file",
			file: `{"partitions":[{"topic":"@topic","partition":0,"offset":7}],"version":1}`,
			want: []string{`low_watermark: 7`}},
		{class: consoleOut, args: fromBeginning + "13", word: "line", times: 13},
	}},
	{"kafka-log-dirs", 0, []step{{class: "org.apache.kafka.tools.LogDirsCommand",
		args: "--describe --topic-list @foreign",
		want: []string{`"partition":"@foreign-0"`, `"size":[1-9]\d+`, `"error":null`}}}},
	{"kafka-broker-api-versions", 0, []step{{class: "org.apache.kafka.tools.BrokerApiVersionsCommand",
		want: []string{`id: 1 rack`, `Produce\(0\): 0 to 13`, `Fetch\(1\): 4 to 18`, `ApiVersions\(18\): 0 to \d`,
			`Metadata\(3\): 0 to 13`}}}},
	{"kafka-cluster", 0, []step{
		{class: clusterTool, args: "cluster-id --bootstrap-server @broker",
			want: []string{`Cluster ID: [A-Za-z0-9_-]{22}`}},
		{class: clusterTool, args: "list-endpoints --bootstrap-server @broker", want: []string{`127\.0\.0\.1`}},
	}},
	{"kafka-verifiable-producer and consumer", 3, []step{
		{class: "org.apache.kafka.tools.VerifiableProducer", args: "--topic @topic --max-messages 2000 --acks -1",
			aid: "retries=1000\n", word: "producer_send_success", times: 2000},
		{class: "org.apache.kafka.tools.VerifiableConsumer", args: "--topic @topic --group-id @topic " +
			"--max-messages 2000 --reset-policy earliest --verbose", word: `"name":"record_data"`, times: 2000},
	}},
	{perfCase, 3, []step{
		{class: "org.apache.kafka.tools.ProducerPerformance", args: "--topic @topic --num-records 200000 " +
			"--record-size 100 --throughput -1 --producer-props bootstrap.servers=@broker acks=all " +
			"compression.type=lz4",
			want: []string{`200000 records sent`}},
		{class: "org.apache.kafka.tools.ConsumerPerformance", args: "--topic @topic --num-records 200000 " +
			"--timeout 20000",
			want: []string{`, 2\d{5}, `}},
	}},
	{"auto-creation by the console producer", 0, []step{
		{class: consoleIn, args: "--topic @topic", in: "one\ntwo\n"},
		{class: consoleOut, args: fromBeginning + "2", want: []string{`one\ntwo\n`}},
	}},
}

const perfCase = "kafka-producer-perf-test and consumer-perf-test"

// javaTools drives the tools of Kafka's bin directory by their classes.
func (c *campaign) javaTools(ctx context.Context) {
	client := "java-tools" + c.suffix
	c.report.add(result{client: client, version: kafka.Newest, name: "class path", state: "PASS"})
	_ = c.judge(client, "console producer and consumer", func() error { return c.kafkaConsole(ctx) })
	for _, j := range append([]javaCase{c.getOffsets()}, javaCases...) {
		if ctx.Err() != nil {
			return
		}
		_ = c.judge(client, j.name, func() error { return c.javaCase(ctx, &j) })
	}
	_ = c.judge(client, "kafka-transactions", func() error { return c.kafkaTransactions(ctx) })
}

// toolTopic is a case's own.
func (c *campaign) toolTopic(name string) string {
	return c.stamp + "tools." + strings.ReplaceAll(name, " ", "-")
}

func (c *campaign) javaCase(ctx context.Context, j *javaCase) error {
	topic := c.toolTopic(j.name)
	if j.partitions > 0 {
		if err := createTopics(ctx, c.broker.addr, map[string]int32{topic: j.partitions}); err != nil {
			return err
		}
	}
	file, err := os.CreateTemp("", "millrace-tools-*.json")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	_ = file.Close()
	names := []string{"@topic", topic, "@group", topic + "-group", "@foreign", c.foreign + "none",
		"@broker", c.broker.addr, "@file", file.Name()}
	for _, s := range j.steps {
		if err := c.step(ctx, &s, names); err != nil {
			return err
		}
	}
	return nil
}

// looks are the arguments of tools that change nothing.
var looks = regexp.MustCompile(`(^|[ -])(list|describe|find-hanging)\b`)

// step asks again what has only looked at a cluster that is being restarted: a tool that asks all brokers fails with
// one of them, and a member whose LeaveGroup was lost stays for its session.
func (c *campaign) step(ctx context.Context, s *step, names []string) error {
	if !c.broker.rolls() {
		return c.stepOnce(ctx, s, names)
	}
	if s = s.ofThree(); c.broker.aided && s.aid != "" {
		s.args, s.file = s.args+" --command-config @file", s.aid
	}
	for late := time.Now().Add(6 * rollEach); ; {
		err := c.stepOnce(ctx, s, names)
		again := c.broker.aided && (s.args == "" || looks.MatchString(s.args))
		if err == nil || !again || ctx.Err() != nil || time.Now().After(late) {
			return err
		}
	}
}

func (c *campaign) stepOnce(ctx context.Context, s *step, names []string) error {
	plain := strings.NewReplacer(names...)
	if s.file != "" {
		if err := os.WriteFile(names[len(names)-1], []byte(plain.Replace(s.file)), 0o600); err != nil {
			return err
		}
	}
	args := s.args
	if !strings.Contains(args, "@broker") {
		args = "--bootstrap-server @broker " + args
	}
	out, err := c.tool(ctx, s.in, s.class, strings.Fields(plain.Replace(args))...)
	if s.refused != (err != nil) {
		return errors.Join(err, fmt.Errorf("%s %s: refused: %t", s.class, s.args, err != nil))
	}
	quoted := slices.Clone(names)
	for i := 1; i < len(quoted); i += 2 {
		quoted[i] = regexp.QuoteMeta(quoted[i])
	}
	for _, p := range s.want {
		if err := has(out, strings.NewReplacer(quoted...).Replace(p)); err != nil {
			return err
		}
	}
	if not := plain.Replace(s.not); not != "" && strings.Contains(out, not) {
		return fmt.Errorf("%s %s still has %s", s.class, s.args, not)
	}
	if n := strings.Count(out, s.word); s.word != "" && n != s.times {
		return fmt.Errorf("%s %s: %d times %s, want %d", s.class, s.args, n, s.word, s.times)
	}
	return nil
}

// tool runs a tool and returns what it printed.
func (c *campaign) tool(ctx context.Context, stdin, class string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 60*time.Second)
	defer cancel()
	cmd := c.tools.jars.Tool(ctx, class, args...)
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errs
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s %s: %w: %s %s", class, strings.Join(args, " "), err,
			lastLines(out.String(), 3), lastLines(errs.String(), 3))
	}
	return out.String(), nil
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], " | ")
}

// has checks that every pattern matches the text.
func has(text string, patterns ...string) error {
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(text) {
			return fmt.Errorf("nothing like %s in: %s", p, lastLines(text, 12))
		}
	}
	return nil
}

// getOffsets asks for offsets of the fixture by time.
func (c *campaign) getOffsets() javaCase {
	j := javaCase{name: "kafka-get-offsets"}
	per := len(c.records) / partitions
	for at, want := range map[string]int{"-1": per, "-2": 0, "earliest": 0,
		"max-timestamp": per - 1, fmt.Sprint(c.records[5].Timestamp.UnixMilli()): 5} {
		j.steps = append(j.steps, step{class: "org.apache.kafka.tools.GetOffsetShell",
			args: "--topic @foreign --time " + at, want: []string{fmt.Sprintf(`(?m)^@foreign:0:%d$`, want)}})
	}
	return j
}

func (c *campaign) kafkaConsole(ctx context.Context) error {
	topic := c.toolTopic("console")
	if err := createTopics(ctx, c.broker.addr, map[string]int32{topic: 3}); err != nil {
		return err
	}
	var in, want []string
	for i := range 60 {
		in = append(in, fmt.Sprintf("h1:v%d,h2:ü\tkey%d\tvälue %d", i, i, i))
	}
	in = append(in, "h1:x\tkey-null\tNULL", "NULL\tNULL\tno key, no headers")
	codecArgs := func(codec string) []string {
		return []string{"--bootstrap-server", c.broker.addr, "--topic", topic, "--compression-codec", codec,
			"--reader-property", "parse.key=true", "--reader-property", "parse.headers=true",
			"--reader-property", "null.marker=NULL"}
	}
	for _, codec := range []string{"zstd", "none"} { // the second half uncompressed
		text := strings.Join(in, "\n") + "\n"
		if _, err := c.tool(ctx, text, consoleIn, codecArgs(codec)...); err != nil {
			return err
		}
		want = append(want, in...)
	}
	out, err := c.tool(ctx, "", consoleOut, "--bootstrap-server", c.broker.addr,
		"--topic", topic, "--from-beginning",
		"--max-messages", fmt.Sprint(len(want)), "--timeout-ms", "20000",
		"--formatter-property", "print.key=true", "--formatter-property", "print.headers=true",
		"--formatter-property", "null.literal=NULL")
	if err != nil {
		return err
	}
	return sameLines(want, strings.Split(strings.TrimSuffix(out, "\n"), "\n"), func(s string) string {
		return strings.Replace(s, "NO_HEADERS", "NULL", 1)
	})
}

// sameLines compares two lists whose order may differ.
func sameLines(want, got []string, clean func(string) string) error {
	count := map[string]int{}
	for _, w := range want {
		count[w]++
	}
	for _, g := range got {
		if count[clean(g)]--; count[clean(g)] < 0 {
			return fmt.Errorf("read %q, which was not written (so often)", g)
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("read %d lines, wrote %d", len(got), len(want))
	}
	return nil
}

// decoded are files in Kafka's schemas, and the suite by which there are some.
var decoded = []struct {
	name, by, topic, ext, decoder string
	want                          []string
}{
	{"committed offsets", "", "__consumer_offsets", ".log", "--offsets-decoder",
		[]string{`"type":"1".*"group":`, `"offset":\d+`}},
	{"aborted transactions", "transactions", "*", ".txnindex", "",
		[]string{`firstOffset: \d+ .* lastStableOffset: \d+`}},
	{"states of transactions", "transactions", "__transaction_state", ".log", "--transaction-log-decoder",
		[]string{`"transactionalId":`, `"transactionStatus":"CompleteCommit"`}},
	{"states of share groups", "share-crash", "__share_group_state", ".log", "--share-group-state-decoder",
		[]string{`"stateBatches":\[\{"firstOffset":`}},
}

// dumpLogs reads the stopped broker's segment files with Kafka's own dumper.
func (c *campaign) dumpLogs(ctx context.Context) {
	const client = "java-tools dump"
	dump := func(args ...string) (string, error) {
		return c.tool(ctx, "", "org.apache.kafka.tools.DumpLogSegments", args...)
	}
	step := func(name string, fn func() error) { _ = c.judge(client+c.suffix, name, fn) }
	files := func(topic, ext string) ([]string, error) {
		found, err := filepath.Glob(filepath.Join(c.broker.logDir, topic+"-*", "*"+ext))
		if err == nil && len(found) == 0 {
			err = fmt.Errorf("no %s files of %s in %s", ext, topic, c.broker.logDir)
		}
		return found, err
	}
	for _, codec := range codecs {
		step("segments "+codec, func() error {
			logs, err := files(c.foreign+codec, ".log")
			if err != nil {
				return err
			}
			out, err := dump("--deep-iteration", "--print-data-log", "--files",
				strings.Join(logs, ","))
			if err != nil {
				return err
			}
			if n := strings.Count(out, "| offset:"); n != len(c.records) {
				return fmt.Errorf("%d records in the files, want %d", n, len(c.records))
			}
			return errors.Join(clean(out), has(out, `isvalid: true`, `compresscodec: `+codec,
				`payload: .*"partition":0,"n":3`))
		})
	}
	for _, ext := range []string{".index", ".timeindex"} {
		step("sanity of "+ext, func() error {
			found, err := files(c.toolTopic(perfCase), ext) // large enough for entries
			if err != nil {
				return err
			}
			out, err := dump("--files", strings.Join(found, ","))
			if err != nil {
				return err
			}
			return clean(out)
		})
	}
	for _, d := range decoded {
		if d.by != "" && (c.essential != "" || !c.wanted(d.by)) {
			continue
		}
		step(d.name, func() error {
			found, err := files(d.topic, d.ext)
			if err != nil {
				return err
			}
			out, err := dump(append(strings.Fields(d.decoder), "--files", strings.Join(found, ","))...)
			return errors.Join(err, clean(out), has(out, d.want...))
		})
	}
}

// clean fails on what the dumper prints about damage.
func clean(out string) error {
	for _, bad := range []string{"isvalid: false", "Mismatches in", "Non-consecutive offsets",
		"Found timestamp mismatch", "Found out of order timestamp", "Could not", "indexed offset",
		"bytes remaining", "Index position"} {
		if i := strings.Index(out, bad); i >= 0 {
			return fmt.Errorf("the dumper says: %.200s", out[i:])
		}
	}
	return nil
}
