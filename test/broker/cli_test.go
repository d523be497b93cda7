package broker

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cli runs a command of the binary against the broker.
func (p *Process) cli(t *testing.T, stdin string, args ...string) (code int, out, errs string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), Binary(t), args...)
	cmd.Env = append(cmd.Environ(), "MILLRACE_BROKERS="+p.Addr)
	var o, e bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &o, &e
	var exit *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), o.String(), e.String()
}

// small are settings for brokers that only answer a few commands.
var small = []string{"--cores", "1", "--set", "memory.bytes=268435456", "--set", "offsets.topic.num.partitions=1",
	"--set", "socket.request.max.bytes=16777216", "--set", "group.initial.rebalance.delay.ms=0"}

var countedErrors = regexp.MustCompile(`(?m)^millrace_request_errors_total.* [1-9].*$`)

// What commands ask to find their way is no error of a broker where all is well.
func TestCommandsCountNoErrors(t *testing.T) {
	p := Start(t, "", small...)
	for _, line := range []string{
		"topic list", "topic create a", "topic describe -a a", "topic produce a", "topic produce made-by-produce",
		"topic consume a -e", "group list", "group seek new --to earliest --topic a", "group describe new",
		"topic consume a -e -g reader", "group delete new", "txn list", "txn blocking", "txn hanging", "config describe broker 1", "cluster info",
		"cluster health", "cluster logdirs", "cluster api-versions",
		"topic delete made-by-produce", // a fetch of "a" may outlive its consumer, and would fail
	} {
		if code, out, errs := p.cli(t, "hello\n", strings.Fields(line)...); code != 0 {
			t.Errorf("%s: code %d\n%s%s", line, code, out, errs)
		}
		_, page := p.probe(t, "/metrics")
		for _, e := range countedErrors.FindAllString(page, -1) {
			if !strings.Contains(e, "COORDINATOR_LOAD_IN_PROGRESS") { // the first groups may come a moment early
				t.Fatalf("%s: errors are counted: %s", line, e)
			}
		}
	}
}

// A last line without a newline is a record.
func TestProduceTakesTheLastLine(t *testing.T) {
	p := Start(t, "", small...)
	if code, out, errs := p.cli(t, "one\nhello", "topic", "produce", "a"); code != 0 || strings.Count(out, "\n") != 2 {
		t.Errorf("code %d\n%s%s", code, out, errs)
	}
	if _, out, _ := p.cli(t, "", "topic", "consume", "a", "-e"); out != "one\nhello\n" {
		t.Errorf("%q", out)
	}
}

func TestProduceDeletesKeysOnlyWhenAsked(t *testing.T) {
	p := Start(t, "", small...)
	for _, flag := range []string{"-q", "-Z"} {
		if code, out, errs := p.cli(t, "\n", "topic", "produce", "a", "-k", "k", flag); code != 0 {
			t.Fatalf("code %d\n%s%s", code, out, errs)
		}
	}
	var null []bool
	for cl, ctx := reader(t, p, "a"), within(t, time.Minute); len(null) < 2 && ctx.Err() == nil; {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { null = append(null, r.Value == nil) })
	}
	if !slices.Equal(null, []bool{false, true}) {
		t.Error(null)
	}
}

// The command ends when its broker dies with a request.
func TestProduceOutlivesItsBroker(t *testing.T) {
	t.Parallel()
	p := Start(t, "", small...)
	cmd := exec.CommandContext(within(t, time.Minute), Binary(t), "topic", "produce", "a", "--brokers", p.Addr)
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	must(t, errors.Join(errIn, errOut, cmd.Start()))
	go func() {
		for err := error(nil); err == nil; {
			_, err = io.WriteString(in, "again and again\n")
		}
	}()
	_, err := io.CopyN(io.Discard, out, 1<<20)
	must(t, err)
	p.Kill()
	in.Close()
	_, _ = io.Copy(io.Discard, out)
	if _ = cmd.Wait(); cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("it ends with %v", cmd.ProcessState)
	}
}

// Of several things, what succeeded is shown, what failed is told on standard error.
func TestOneFailureHidesNothing(t *testing.T) {
	p := Start(t, "", small...)
	for _, line := range []string{"topic create good better old", "group seek good --to earliest --topic good",
		"group seek better --to earliest --topic good"} {
		if code, out, errs := p.cli(t, "", strings.Fields(line)...); code != 0 {
			t.Fatalf("%s: code %d\n%s%s", line, code, out, errs)
		}
	}
	for _, c := range []struct{ args, out, errs string }{
		{"topic describe good missing", "good", "missing"},
		{"topic describe missing better good", "good", "missing"},
		{"topic describe --json good missing", `"good"`, "missing"},
		{"topic describe -a missing good", "retention.ms", "missing"},
		{"group describe good missing", "good", "missing"},
		{"group describe missing good better", "better", "missing"},
		{"config describe topic good retention.ms missing", "retention.ms", "missing"},
		{"cluster logdirs --topics good,missing", "good", "missing"},
		{"topic create new good", "new", "good"},
		{"topic add-partitions good missing -n 1", "good", "missing"},
		{"topic alter-config good missing -s retention.ms=5", "good", "missing"},
		{"topic delete old missing", "old", "missing"},
		{"group delete better missing", "better", "missing"},
	} {
		code, out, errs := p.cli(t, "", strings.Fields(c.args)...)
		if code != 1 || !strings.Contains(out, c.out) || !strings.Contains(errs, c.errs) ||
			strings.Contains(out, c.errs) && !strings.Contains(c.args, "--json") {
			t.Errorf("%s: code %d, stdout\n%s\nstderr\n%s", c.args, code, out, errs)
		}
	}
	if _, out, _ := p.cli(t, "", "group", "describe", "good", "--json"); !strings.Contains(out, `"coordinator": 1,`) {
		t.Errorf("the coordinator is no number: %s", out)
	}
}

// Names of topics, groups and configs come from the broker; without one there are none, at once.
func TestCompletionAsksTheBroker(t *testing.T) {
	p := Start(t, "", small...)
	if code, _, errs := p.cli(t, "", "topic", "create", "orders", "payments"); code != 0 {
		t.Fatal(errs)
	}
	if code, _, errs := p.cli(t, "", "group", "seek", "billing", "--to", "end", "--topic", "orders"); code != 0 {
		t.Fatal(errs)
	}
	for args, want := range map[string]string{
		"topic describe |": "__consumer_offsets orders payments", "topic delete orders |p": "payments",
		"topic produce orders |": "", "group describe |": "billing", "group seek billing --topic |o": "orders",
		"topic consume orders --group |": "billing", "config set topic orders |retention.": "retention.bytes= retention.ms=",
		"config describe topic |p": "payments", "config describe broker |": "default 1", "topic create x -c |min.com": "min.compaction.lag.ms=",
		"topic create |": "", "config describe broker-logger 1 |": "root",
	} {
		line, typed, _ := strings.Cut(args, "|")
		_, out, _ := p.cli(t, "", append(append([]string{"__complete"}, strings.Fields(line)...), typed)...)
		names := strings.Fields(out)
		if len(names) == 0 || strings.Join(names[:len(names)-1], " ") != want {
			t.Errorf("%s: %q, want %s", args, names, want)
		}
	}
	p.Kill()
	if code, out, _ := p.cli(t, "", "__complete", "topic", "describe", ""); code != 0 || out != ":4\n" {
		t.Errorf("without a broker: code %d, %q", code, out)
	}
}

func TestVersionOfTheBinary(t *testing.T) {
	flag, _ := program(t, "--version")
	command, _ := program(t, "version")
	if !strings.HasPrefix(flag, "millrace ") || flag != command {
		t.Errorf("--version %q, version %q", flag, command)
	}
}

func TestProduceEndsWhenInterrupted(t *testing.T) {
	t.Parallel()
	p := Start(t, "", small...)
	cmd := exec.CommandContext(within(t, time.Minute), Binary(t), "topic", "produce", "a", "--brokers", p.Addr)
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	must(t, errors.Join(errIn, errOut, cmd.Start()))
	_, errIn = io.WriteString(in, "one\n")
	_, errOut = io.CopyN(io.Discard, out, 1)
	must(t, errors.Join(errIn, errOut, cmd.Process.Signal(os.Interrupt)))
	if _ = cmd.Wait(); cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("it ends with %v", cmd.ProcessState)
	}
}

// A record that comes while a reader joins its group is beyond its end, and left to the next one.
func TestConsumeCommitsOnlyWhatItPrints(t *testing.T) {
	t.Parallel()
	p := Start(t, "", append(slices.Clone(small), "--set", "group.initial.rebalance.delay.ms=3000")...)
	p.cli(t, "one\n", "topic", "produce", "a")
	consume := strings.Fields("topic consume a -e -g reader -f %v,")
	first := make(chan string, 1)
	go func() {
		_, out, _ := p.cli(t, "", consume...)
		first <- out
	}()
	await(t, "the group", func() bool {
		_, out, _ := p.cli(t, "", "group", "list")
		return strings.Contains(out, "reader")
	})
	p.cli(t, "two\n", "topic", "produce", "a")
	all := <-first
	if _, out, errs := p.cli(t, "", consume...); all+out != "one,two," {
		t.Errorf("%q, then %q %s", all, out, errs)
	}
}

// A reader that is interrupted leaves its group, and waits for that no longer than for anything else.
func TestInterruptedReaderLeavesOrGivesUp(t *testing.T) {
	t.Parallel()
	p := Start(t, "", small...)
	p.cli(t, "", "topic", "create", "a")
	inState := func(state string) bool {
		_, out, _ := p.cli(t, "", "group", "list")
		return strings.Contains(out, state)
	}
	interrupt := func(timeout string, before func()) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		cmd := exec.CommandContext(ctx, Binary(t), "topic", "consume", "a", "-g", "reader", "--brokers", p.Addr,
			"--timeout", timeout)
		must(t, cmd.Start())
		await(t, "a member", func() bool { return inState("Stable") })
		before()
		must(t, cmd.Process.Signal(os.Interrupt))
		defer time.AfterFunc(9*time.Second, cancel).Stop() // the library waits 10 s for each try
		must(t, cmd.Wait())
	}
	if interrupt("1m", func() {}); !inState("Empty") {
		t.Error("it has not left")
	}
	interrupt("3s", func() { must(t, p.Freeze()) })
}

// A member names itself, and its leader assigns what it likes.
func TestDescribeGroupOfAnOddMember(t *testing.T) {
	p := Start(t, "", small...)
	p.cli(t, "", "topic", "create", "there")
	conn, assignment := p.Dial(t), kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{
		{Topic: "there", Partitions: []int32{0}}, {Topic: "gone", Partitions: []int32{0}}}}
	var j *kmsg.JoinGroupResponse
	await(t, "a coordinator", func() bool {
		exchange(t, conn, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		j = exchange(t, conn, &kmsg.JoinGroupRequest{Version: 5, Group: "g", InstanceID: new(strings.Repeat("<", 30_000)),
			SessionTimeoutMillis: 300_000, RebalanceTimeoutMillis: 300_000, ProtocolType: "consumer",
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: new(kmsg.ConsumerMemberMetadata).AppendTo(nil)}},
		}).(*kmsg.JoinGroupResponse)
		return j.ErrorCode == 0
	})
	exchange(t, conn, &kmsg.SyncGroupRequest{Version: 3, Group: "g", Generation: j.Generation, MemberID: j.MemberID,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: j.MemberID, MemberAssignment: assignment.AppendTo(nil)}}})
	code, out, errs := p.cli(t, "", "group", "describe", "g")
	if code != 0 || len(out) > 10_000 || !strings.Contains(out, "there") || !strings.Contains(out, "UNKNOWN_TOPIC") {
		t.Errorf("code %d, %d bytes\n%.2000s%s", code, len(out), out, errs)
	}
}
