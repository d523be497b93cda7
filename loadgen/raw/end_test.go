package raw

import (
	"strings"
	"testing"
	"time"

	"millrace/loadgen/stub"
	"millrace/loadgen/workload"
	"millrace/protocol"
)

// A load that reads what is there is over with the last message that it received; one that could
// measure nothing says so.
func TestTheClockStopsAtTheEndOfTheLog(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{Keep: 1 << 30, Topics: []string{"load", "empty"}})
	w := load(workload.Produce, s)
	w.Warmup, w.Messages, w.Stamp = 0, 6400, true
	w.Partitions = 3 // the fourth stays empty
	written := mustRun(t, w)
	for name, c := range map[string]struct {
		change   func(w *workload.Workload)
		received int64
		void     string
	}{
		"all":          {func(*workload.Workload) {}, written.Acked, ""},
		"two groups":   {func(w *workload.Workload) { w.Groups, w.Consumers = 2, 4 }, 2 * written.Acked, ""},
		"to an offset": {func(w *workload.Workload) { w.To = 100 }, 300, ""},
		"beyond it":    {func(w *workload.Workload) { w.To = 1e9 }, written.Acked, ""},
		"warm-up":      {func(w *workload.Workload) { w.Warmup = time.Second }, 0, "--warmup 0"},
		"behind all":   {func(w *workload.Workload) { w.From = "1000000" }, 0, "nothing to read"},
		"empty":        {func(w *workload.Workload) { w.Topic = "empty" }, 0, "nothing to read"},
		"verify":       {func(w *workload.Workload) { w.Mode, w.ReadOnly = workload.Verify, true }, written.Acked, ""},
	} {
		w := load(workload.Consume, s)
		w.Warmup, w.Duration, w.FetchWait = 0, 20*time.Second, time.Second
		c.change(w)
		r := mustRun(t, w)
		if r.Received != c.received || r.Seconds > 10 || !strings.Contains(r.Void, c.void) || c.void == "" && r.Void != "" {
			t.Errorf("%s: %d of %d in %.3f s, void %q", name, r.Received, c.received, r.Seconds, r.Void)
		}
		if last := len(r.Intervals) - 1; c.received > 0 && r.Intervals[last].Received == 0 {
			t.Errorf("%s: the clock went on: %+v", name, r.Intervals)
		}
	}
	w = load(workload.Consume, s)
	w.From, w.Warmup = workload.FromEnd, 0
	if r := mustRun(t, w); r.Seconds < 0.45 || r.Void == "" {
		t.Errorf("at the end of the log: %.3f s, void %q", r.Seconds, r.Void)
	}
}

// A load of so many messages is over with the last answer, also where some are refused or none is
// asked for: its rate is over that time, and not over all that it might have taken.
func TestALoadOfSoManyMessagesEndsWithThem(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(s *stub.Stub, w *workload.Workload){
		"all":     func(*stub.Stub, *workload.Workload) {},
		"no acks": func(_ *stub.Stub, w *workload.Workload) { w.Acks = workload.AcksNone },
		"refused": func(s *stub.Stub, _ *workload.Workload) { s.Refuse(protocol.Produce, protocol.NotEnoughReplicas) },
	} {
		s := startStub(t, stub.Options{})
		w := load(workload.Produce, s)
		w.Warmup, w.Duration, w.Messages = 0, 20*time.Second, 64_000
		change(s, w)
		r := mustRun(t, w, stub.Step{When: stub.Failed, Do: func() { s.Refuse(protocol.Produce, protocol.None) }})
		if r.Seconds > 5 || r.Sent < 64_000 || r.Partial != "" || name == "refused" && len(r.Errors) == 0 {
			t.Errorf("%s: %d messages in %.2f s, partial %q, errors %v", name, r.Sent, r.Seconds, r.Partial, r.Errors)
		}
	}
}

func TestLingerAtTheHighestRate(t *testing.T) {
	w := load(workload.Produce, startStub(t, stub.Options{}))
	w.Linger = 5 * time.Millisecond
	if r := mustRun(t, w); r.Acked == 0 || r.Acked != 64*r.Requests {
		t.Errorf("%d messages in %d requests", r.Acked, r.Requests)
	}
}
