package broker

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// logged is a line of a log in JSON.
type logged map[string]any

// events are the log's lines so far; each key must be one word.
func (p *Process) events(t *testing.T) (list []logged) {
	t.Helper()
	for line := range strings.SplitSeq(p.Log(), "\n") {
		var e logged
		if !strings.HasPrefix(line, "{") {
			continue
		}
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		for key := range e {
			if strings.ContainsAny(key, " \t") {
				t.Errorf("key %q has a blank: %s", key, line)
			}
		}
		list = append(list, e)
	}
	return list
}

// says waits for a line whose values are as wanted, all in their text form.
func (p *Process) says(t *testing.T, msg string, want ...string) logged {
	t.Helper()
	var found logged
	await(t, msg, func() bool {
		for _, e := range p.events(t) {
			if e["msg"] != msg {
				continue
			}
			found = e
			for i := 0; i < len(want); i += 2 {
				if fmt.Sprint(e[want[i]]) != want[i+1] {
					found = nil
				}
			}
			if found != nil {
				return true
			}
		}
		return false
	})
	return found
}

// Each administrative change is one line: what, who, from where, with what result.
func TestLogTellsEveryChange(t *testing.T) {
	p := Start(t, "", append(small, "--log-format", "json")...)
	p.says(t, "started", "node_id", "1", "io", "uring", "durability", "fsync", "data_dirs", p.Dir,
		"listeners", "PLAINTEXT://"+p.Addr)
	who := []string{"principal", "User:ANONYMOUS", "client", "millrace-cli", "address", "127.0.0.1"}
	for _, c := range []struct {
		args, msg string
		want      []string
	}{
		{"topic create a -p 2 -c retention.ms=86400000", "topic created",
			[]string{"topic", "a", "partitions", "2", "configs", "retention.ms=86400000", "result", "OK"}},
		{"topic create a", "topic not created", []string{"topic", "a", "result", "TOPIC_ALREADY_EXISTS"}},
		{"topic create b --dry-run", "", nil},
		{"config set topic a retention.ms=1000000", "configs altered",
			[]string{"topic", "a", "configs", "retention.ms=1000000", "result", "OK"}},
		{"config delete topic a retention.ms", "configs altered",
			[]string{"topic", "a", "configs", "retention.ms=(default)"}},
		{"topic add-partitions a --total 3", "partitions added", []string{"topic", "a", "partitions", "3"}},
		{"topic produce a -p 0", "", nil},
		{"topic trim-prefix a -p 0 -o 1", "records deleted", []string{"topic", "a", "first_offsets", "0:1"}},
		{"group seek g --to latest --topic a:0", "offsets set", []string{"group", "g", "offsets", "a/0:1"}},
		{"group delete-offsets g --topic a:0", "offsets deleted", []string{"group", "g", "partitions", "a/0"}},
		{"group seek h --to latest --topic a:0", "offsets set", []string{"group", "h"}},
		{"group delete h", "group deleted", []string{"group", "h"}},
		{"topic delete a", "topic deleted", []string{"topic", "a"}},
		{"topic produce made", "topic created by its first use", []string{"topic", "made"}},
	} {
		before := len(p.events(t))
		code, out, errs := p.cli(t, "x\n", strings.Fields(c.args)...)
		if refused := strings.Contains(c.msg, " not "); (code != 0) != refused {
			t.Errorf("%s: code %d\n%s%s", c.args, code, out, errs)
		}
		if c.msg == "" {
			if now := len(p.events(t)); now != before {
				t.Errorf("%s: changes nothing and is told", c.args)
			}
			continue
		}
		want := c.want
		if c.msg != "topic created by its first use" {
			want = append(want, who...)
		}
		p.says(t, c.msg, want...)
	}
}

// The level follows Kafka's BROKER_LOGGER, both ways, and each change is told.
func TestLogLevelChangesAtRunTime(t *testing.T) {
	p := Start(t, "", append(small, "--log-format", "json")...)
	set := func(value string, want int) {
		t.Helper()
		if code, out, errs := p.cli(t, "", "config", "set", "broker-logger", "1", "root="+value); code != want {
			t.Fatalf("%s: code %d\n%s%s", value, code, out, errs)
		}
	}
	set("ERROR", 0)
	p.says(t, "configs altered", "broker_logger", "1", "configs", "root=ERROR")
	if _, out, _ := p.cli(t, "", "config", "describe", "broker-logger", "1"); !strings.Contains(out, "ERROR") {
		t.Errorf("described: %s", out)
	}
	if code, _, errs := p.cli(t, "", "topic", "create", "quiet"); code != 0 {
		t.Fatal(errs)
	}
	set("LOUD", 1)
	set("DEBUG", 0)
	p.says(t, "configs altered", "configs", "root=DEBUG")
	if strings.Contains(p.Log(), "quiet") || strings.Contains(p.Log(), "LOUD") {
		t.Errorf("told at level ERROR")
	}
}

// A connection that is refused is told with what was measured, the limit and its setting.
func TestLogTellsWhyConnectionsEnd(t *testing.T) {
	p := Start(t, "", append(small, "--log-format", "json")...)
	for _, c := range []struct {
		first []byte
		want  []string
	}{
		{binary.BigEndian.AppendUint32(nil, 16777217), []string{"why", "a request is larger than the limit",
			"size", "1.6777217e+07", "limit", "1.6777216e+07", "setting", "socket.request.max.bytes"}},
		{[]byte{0, 0, 0, 3}, []string{"why", "no request is this small", "size", "3"}},
		{[]byte("GET / HTTP/1.1\r\n\r\n"), []string{"why", "an HTTP client came to the Kafka port"}},
		{[]byte{22, 3, 1, 2, 0, 1}, []string{"why", "a TLS client came, and this listener is plaintext"}},
		{[]byte{0, 0, 0, 10, 0x7f, 0xff, 0, 0, 0, 0, 0, 1, 0, 0}, []string{"why", "an API that is not served"}},
		{[]byte{0, 0, 0, 11, 0, 3, 0, 99, 0, 0, 0, 1, 0, 0, 0}, []string{"why", "a version that is not served",
			"api", "Metadata", "version", "99"}},
	} {
		conn := p.Dial(t)
		if _, err := io.Copy(conn, bytes.NewReader(c.first)); err != nil {
			t.Fatal(err)
		}
		_, _ = io.ReadAll(conn) // until it is closed
		p.says(t, "closing connection", append(c.want, "address", "127.0.0.1")...)
	}
}

func TestResetInPartIsToldAsBoth(t *testing.T) {
	p := Start(t, "", append(small, "--log-format", "json")...)
	for _, line := range []string{"topic create plain -p 1", "group seek g --to latest --topic plain"} {
		if code, _, errs := p.cli(t, "", strings.Fields(line)...); code != 0 {
			t.Fatal(errs)
		}
	}
	req := commitOf("g", 7).(*kmsg.OffsetCommitRequest)
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: 1})
	exchange(t, p.Dial(t), req)
	p.says(t, "offsets set", "offsets", "plain/0:7")
	p.says(t, "offsets not set", "result", "UNKNOWN_TOPIC_OR_PARTITION")
}

// There are other ways to topics and offsets than the usual ones.
func TestChangesOnTheSideAreTold(t *testing.T) {
	p := Start(t, "", append(small, "--log-format", "json")...)
	p.prints(t, "topic create plain -p 1 -c flush.messages=1", 0, "")
	p.prints(t, "group seek g --to latest --topic plain", 0, "")
	named := commitOf("h", 7).(*kmsg.OffsetCommitRequest)
	named.MemberID = "nobody"
	join := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	join.Group, join.MemberID, join.RebalanceTimeoutMillis = "app", "m", 1000
	join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
		{SubtopologyID: "0", SourceTopics: []string{"plain"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "store"}}}}}
	conn := p.Dial(t)
	for _, req := range []kmsg.Request{named, join,
		&kmsg.AlterShareGroupOffsetsRequest{GroupID: "s", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: "plain", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 9}}}}},
		&kmsg.DeleteShareGroupOffsetsRequest{GroupID: "s", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "plain"}}},
	} {
		exchange(t, conn, req)
	}
	p.says(t, "offsets set", "group", "h", "offsets", "plain/0:7")
	p.says(t, "topic created by its first use", "topic", "store", "api", "StreamsGroupHeartbeat", "principal", "User:ANONYMOUS")
	p.says(t, "offsets set", "group", "s", "offsets", "plain/0:9")
	p.says(t, "offsets deleted", "group", "s", "topics", "plain")
	p = p.Again(t, false, append(small, "--log-format", "json", "--durability", "write")...)
	p.says(t, "configs promise that records are flushed, which durability=write does not do", "such_as", "flush.messages of plain")
}
