package raw

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/loadgen/ledger"
	"millrace/loadgen/measure"
	"millrace/loadgen/result"
	"millrace/loadgen/stub"
	"millrace/loadgen/workload"
	"millrace/protocol"
	"millrace/protocol/batch"
)

// A stub that stalls for one second in ten: latency from the intended send shows it in full,
// latency from the send alone does not.
func TestStallIsInTheResponseAndNotInTheService(t *testing.T) {
	s := startStub(t, stub.Options{Every: 10 * time.Second, Stall: time.Second})
	w := load(workload.Produce, s)
	w.Rate, w.Batch = workload.Rate{PerSecond: 1000}, workload.Batch{Records: 1}
	w.InFlight, w.Connections, w.Interval = 8, 2, time.Second
	w.Warmup, w.Duration = 500*time.Millisecond, 11*time.Second
	lost := watchPauses(t)
	r := mustRun(t, w)
	whole(t, r)
	response, service := quantile(t, r, result.Response, 0.99), quantile(t, r, result.Service, 0.99)
	paused := time.Duration(lost.Load()) * time.Millisecond
	if response < 850*time.Millisecond || response > 1100*time.Millisecond+paused {
		t.Errorf("response p99 %v: the stall of 1 s is not in it", response)
	}
	if service > 100*time.Millisecond {
		t.Errorf("service p99 %v: only %d requests were under way", service, w.InFlight*w.Connections)
	}
	if r.Latencies[result.Response].Max < 990e3 {
		t.Errorf("the longest response took %.0f µs", r.Latencies[result.Response].Max)
	}
	// Void takes 110 messages that are 85 ms late, which is right where the whole process stood still for so long.
	if r.Void != "" && lost.Load() < 100 {
		t.Errorf("void for what the broker did: %s", r.Void)
	}
}

// watchPauses adds up the milliseconds in which this process did not run for 80 ms or more.
func watchPauses(t *testing.T) *atomic.Int64 {
	var lost atomic.Int64
	go func() {
		for last := time.Now(); t.Context().Err() == nil; last = time.Now() {
			time.Sleep(5 * time.Millisecond)
			if ms := time.Since(last).Milliseconds(); ms >= 80 {
				lost.Add(ms)
			}
		}
	}()
	return &lost
}

// A stall that has not ended when the measurement does is in the figures all the same.
func TestStallAtTheEndIsNotForgotten(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{})
	w := load(workload.Produce, s)
	w.Rate, w.Batch = workload.Rate{PerSecond: 1000}, workload.Batch{Records: 1}
	w.InFlight, w.Duration = 1000, time.Second
	s.HoldAt(400, time.Second)
	r := mustRun(t, w)
	whole(t, r)
	if most := r.Latencies[result.Response].Max; most < 900e3 {
		t.Errorf("longest response %.0f µs: answers that came in the drain were left out", most)
	}
	// What was due and answered in the warm-up is left out; all the rest is there.
	if n := r.Latencies[result.Response].Count; n < 980 || n > 1020 {
		t.Errorf("%d latencies of 1000 messages", n)
	}
}

func TestTopicDeletedMeanwhile(t *testing.T) {
	t.Parallel()
	for _, mode := range []workload.Mode{workload.Produce, workload.Consume, workload.EndToEnd} {
		s := startStub(t, stub.Options{Keep: 1 << 20})
		w := load(mode, s)
		w.Duration, w.FetchWait, w.From = time.Minute, 100*time.Millisecond, workload.FromEnd
		first := int64(1)
		if mode == workload.Consume {
			first = 0
		}
		began := time.Now()
		r := mustRun(t, w, stub.Step{When: stub.Acked(first), Do: func() { s.Delete("load") }})
		if !strings.Contains(r.Partial, "topic load is gone") || time.Since(began) > 20*time.Second {
			t.Errorf("%s: partial %q after %v", mode, r.Partial, time.Since(began))
		}
		if r.Acked < first {
			t.Errorf("%s: nothing is left of what was measured before", mode)
		}
		if len(r.Errors) == 0 || r.Errors[0].Code != int(protocol.UnknownTopicOrPartition) {
			t.Errorf("%s: errors %+v", mode, r.Errors)
		}
	}
}

func TestErrorCodes(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{})
	w := load(workload.Produce, s)
	w.Warmup = 0
	// One that may pass: counted, and the load goes on.
	r := runUntil(t, w, stub.Served,
		stub.Step{When: stub.Served, Do: func() { s.Refuse(protocol.Produce, protocol.NotEnoughReplicas) }},
		stub.Step{When: func(v result.Interval) bool { return v.Errors > 0 && v.Acked == 0 },
			Do: func() { s.Refuse(protocol.Produce, protocol.None) }})
	if len(r.Errors) != 1 || r.Errors[0].Count == 0 || r.Errors[0].Name != "NOT_ENOUGH_REPLICAS" {
		t.Errorf("errors %+v", r.Errors)
	}
	for _, v := range r.Intervals {
		if v.Errors > 1000 { // 32 requests in flight, 20 ms apart: 160
			t.Errorf("%d errors in 0.1 s: the load runs hot", v.Errors)
		}
	}
	// One that will not: the end.
	s.Refuse(protocol.Produce, protocol.MessageTooLarge)
	if r = mustRun(t, w); !strings.Contains(r.Partial, "MESSAGE_TOO_LARGE") || r.Acked != 0 {
		t.Errorf("partial %q, %d acknowledged", r.Partial, r.Acked)
	}
}

func TestLeadersMove(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{Listen: []string{"127.0.0.1:0", "127.0.0.1:0"}, Keep: 64 << 20})
	w := load(workload.Verify, s)
	w.Duration = 6 * time.Second // a load that is stopped verifies nothing
	served := false
	r := mustRun(t, w,
		stub.Step{When: stub.Served, Do: func() { s.Lead("load", 0, 1) }},
		stub.Step{When: stub.Failed, Do: func() {}},
		stub.Step{When: stub.Served, Do: func() {
			for p := range int32(4) {
				s.Lead("load", p, 1)
			}
		}},
		stub.Step{When: stub.Failed, Do: func() {}},
		stub.Step{When: stub.Served, Do: func() { served = true }})
	if r.Partial != "" || r.Verified.Missing > 0 || r.Verified.Duplicates > 0 ||
		r.Verified.Damaged > 0 || r.Verified.Expected == 0 {
		t.Errorf("partial %q, verified %+v", r.Partial, r.Verified)
	}
	if !served {
		t.Errorf("errors %+v; nothing came after the leaders had moved", r.Errors)
	}
}

// Messages that wait for their batch while leaders move are sent, or fail: none drops out.
func TestLeadersMoveWhileMessagesLinger(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{Listen: []string{"127.0.0.1:0", "127.0.0.1:0"}})
	w := load(workload.Produce, s)
	w.Warmup, w.Duration, w.Connections = 0, 3*time.Second, 4
	w.Batch.Records = 32
	w.Rate, w.Linger = workload.Rate{PerSecond: 400}, 300*time.Millisecond
	r := mustRun(t, w, stub.Step{When: stub.Served, Do: func() { s.Lead("load", 0, 1) }})
	refused, unsent := int64(0), int64(0)
	for _, e := range r.Errors {
		if e.Name == "not sent" {
			unsent += e.Count
		} else {
			refused += e.Count
		}
	}
	if _, stored, _ := s.Counts(); refused == 0 || stored+32*refused+unsent < 1200 {
		t.Errorf("of 1200 messages %d are stored, with errors %+v", stored, r.Errors)
	}
}

// Readers follow leaders that move when the measurement is over, and not all is read yet.
func TestLeadersMoveAtTheEnd(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{Listen: []string{"127.0.0.1:0", "127.0.0.1:0"}, Keep: 64 << 20})
	w := load(workload.Verify, s)
	w.Duration = time.Second
	s.Refuse(protocol.Fetch, protocol.RequestTimedOut)
	r := mustRun(t, w, stub.Step{When: stub.Acked(1), Do: func() {
		time.AfterFunc(w.Duration, func() { // or later: all that matters is that it is after the end
			for p := range int32(4) {
				s.Lead("load", p, 1)
			}
			s.Refuse(protocol.Fetch, protocol.None)
		})
	}})
	if r.Partial != "" || r.Verified.Missing > 0 || r.Verified.Expected == 0 {
		t.Errorf("partial %q, verified %+v", r.Partial, r.Verified)
	}
}

// What was acknowledged of a partition is read also if it has no leader when the measurement ends.
func TestNoLeaderAtTheEnd(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{Keep: 64 << 20})
	w := load(workload.Verify, s)
	w.Duration = 3 * time.Second // long enough to go on without that partition
	s.Refuse(protocol.Fetch, protocol.RequestTimedOut)
	r := mustRun(t, w, stub.Step{When: func(result.Interval) bool { return s.End("load", 0) > 0 }, Do: func() {
		s.Lead("load", 0, -1)
		s.Refuse(protocol.Fetch, protocol.None)
		time.AfterFunc(w.Duration+time.Second, func() { s.Lead("load", 0, 0) })
	}})
	if r.Partial != "" || r.Verified.Missing > 0 || r.Verified.Expected == 0 {
		t.Errorf("partial %q, verified %+v", r.Partial, r.Verified)
	}
}

func TestBrokerDiesAndComesBack(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{Listen: []string{"127.0.0.1:0", "127.0.0.1:0"}, Keep: 64 << 20})
	w := load(workload.EndToEnd, s)
	w.Connections = 2
	var died time.Time
	// Messages that were due while the broker was away leave late, and their latency says so.
	late := func(v result.Interval) bool { return v.Latencies[result.Response].Max >= 500e3 }
	r := runUntil(t, w, stub.Served,
		stub.Step{When: stub.Served, Do: func() { s.Kill(1); died = time.Now() }},
		stub.Step{When: func(result.Interval) bool { return time.Since(died) > 700*time.Millisecond }, Do: func() {
			if err := s.Revive(1); err != nil {
				t.Error(err)
			}
		}},
		stub.Step{When: late, Do: func() {}})
	if len(r.Errors) == 0 {
		t.Error("no error was counted")
	}
}

func TestPartitionsOfADeadBrokerAreFollowed(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{Listen: []string{"127.0.0.1:0", "127.0.0.1:0"}, Keep: 64 << 20, ListsDead: true})
	w := load(workload.EndToEnd, s)
	w.Connections = 2
	var died time.Time
	var end int64
	runUntil(t, w, func(result.Interval) bool { return s.End("load", 1) > end },
		stub.Step{When: stub.Served, Do: func() { s.Kill(1); died = time.Now() }},
		stub.Step{When: func(result.Interval) bool { return time.Since(died) > time.Second }, Do: func() {
			for p := range int32(4) {
				s.Lead("load", p, 0)
			}
			end = s.End("load", 1)
		}})
}

// A load begins when all partitions have leaders.
func TestLeadersComeLate(t *testing.T) {
	s := startStub(t, stub.Options{Keep: 1 << 20, Listen: []string{"127.0.0.1:0", "127.0.0.1:0"}})
	s.Kill(1)
	time.AfterFunc(300*time.Millisecond, func() { _ = s.Revive(1) })
	whole(t, mustRun(t, load(workload.EndToEnd, s)))
}

func TestBrokerDiesForGood(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{})
	w := load(workload.Produce, s)
	w.Duration = time.Minute
	r := mustRun(t, w, stub.Step{When: stub.Served, Do: func() { s.Kill(0) }})
	if r.Partial == "" || r.Acked == 0 || r.Seconds > 30 {
		t.Errorf("partial %q after %.1f s, %d acknowledged", r.Partial, r.Seconds, r.Acked)
	}
}

func TestBrokerHangs(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{})
	w := load(workload.Produce, s)
	w.Duration = time.Minute
	r, err := newRun(w)
	if err != nil {
		t.Fatal(err)
	}
	r.hungAfter = time.Second
	hang := stub.Script(stub.Step{When: stub.Served, Do: func() { s.Hold(5 * time.Second) }})
	if err := r.prepare(context.Background(), []result.Observer{hang}); err != nil {
		t.Fatal(err)
	}
	r.drive(context.Background())
	out, err := r.conclude()
	if err != nil || !strings.Contains(out.Partial, "no answer for 1s") || out.Acked == 0 {
		t.Errorf("%v; partial %q, %d acknowledged", err, out.Partial, out.Acked)
	}
}

func TestFetchesThatHangUntilTheEnd(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{Keep: 1 << 20})
	w := load(workload.Consume, s)
	w.From, w.FetchWait, w.Duration = workload.FromEnd, 50*time.Millisecond, measure.LateFetch+3*time.Second
	r := mustRun(t, w, stub.Step{When: func(v result.Interval) bool { return v.Requests > 0 },
		Do: func() { s.Hold(w.Duration + 2*time.Second) }})
	if most := r.Latencies[result.Service].Max; !strings.Contains(r.Partial, "no answer") || most < 5e6 {
		t.Errorf("partial %q, the longest fetch %.0f µs", r.Partial, most)
	}
}

func TestNobodyThere(t *testing.T) {
	s := startStub(t, stub.Options{})
	w := load(workload.Produce, s)
	s.Kill(0)
	if _, err := Run(context.Background(), w); err == nil || !strings.Contains(err.Error(), "cannot be reached") {
		t.Errorf("error %v", err)
	}
}

func TestStopped(t *testing.T) {
	s := startStub(t, stub.Options{})
	if r := runUntil(t, load(workload.Produce, s), stub.Served); r.Acked == 0 || r.Seconds > 5 {
		t.Errorf("%d acknowledged in %.1f s", r.Acked, r.Seconds)
	}
}

func TestWithoutAcks(t *testing.T) {
	for _, rate := range []float64{0, 5000} {
		s := startStub(t, stub.Options{})
		w := load(workload.Produce, s)
		w.Acks, w.Rate = 0, workload.Rate{PerSecond: rate}
		r := mustRun(t, w)
		whole(t, r)
		if _, messages, _ := s.Counts(); r.Sent == 0 || messages < r.Sent {
			t.Errorf("rate %v: %d messages sent, %d stored", rate, r.Sent, messages)
		}
		// What was due within the measurement has a delay, also if it was sent after it.
		if due := 64 * r.Latencies[result.Delay].Count; rate > 0 && (due < 2000 || due > 3000) {
			t.Errorf("%d messages sent at %v/s", due, rate)
		}
	}
}

// What a broker does wrong with messages, and which figure must say so.
func TestVerifyFinds(t *testing.T) {
	t.Parallel()
	faults := map[string]func(v batch.View, held *batch.View) []batch.View{
		"lost":  func(batch.View, *batch.View) []batch.View { return nil },
		"twice": func(v batch.View, _ *batch.View) []batch.View { return []batch.View{v, v} },
		"damaged": func(v batch.View, _ *batch.View) []batch.View {
			own := append(batch.View(nil), v...)
			own[len(own)-5] ^= 1 // within the last value
			return []batch.View{own}
		},
		"late": func(v batch.View, held *batch.View) []batch.View {
			*held = append(batch.View(nil), v...)
			return nil
		},
	}
	wrong := map[string]func(v *result.Verified) int64{
		"lost":    func(v *result.Verified) int64 { return v.Missing },
		"twice":   func(v *result.Verified) int64 { return v.Duplicates },
		"damaged": func(v *result.Verified) int64 { return v.Damaged },
		"late":    func(v *result.Verified) int64 { return v.Disordered },
	}
	for name, fault := range faults {
		count, held := 0, batch.View(nil) // of this stub: the last one may still be at work
		s := startStub(t, stub.Options{Keep: 64 << 20, Partitions: 1,
			Store: func(_ string, _ int32, v batch.View) []batch.View {
				count++
				switch {
				case count == 20:
					return fault(v, &held)
				case held != nil:
					out := []batch.View{v, held}
					held = nil
					return out
				}
				return []batch.View{v}
			}})
		w := load(workload.Verify, s)
		w.Partitions, w.Connections, w.InFlight = 1, 1, 4
		w.Rate, w.Batch = workload.Rate{PerSecond: 1000}, workload.Batch{Records: 4}
		r, err := Run(context.Background(), w)
		if !errors.Is(err, ledger.ErrWrong) {
			t.Fatalf("%s: error %v, verified %+v", name, err, r.Verified)
		}
		if r.Verified.Right() || wrong[name](r.Verified) != 4 && !(name == "damaged" && wrong[name](r.Verified) == 1) {
			t.Errorf("%s: verified %+v", name, r.Verified)
		}
	}
}

// What is lost at the end of a log looks like a broker that is slow, until the reader's patience is over.
func TestVerifyFindsALostEnd(t *testing.T) {
	t.Parallel()
	s := startStub(t, stub.Options{Keep: 64 << 20, Store: func(string, int32, batch.View) []batch.View { return nil }})
	r, err := newRun(load(workload.Verify, s))
	if err != nil {
		t.Fatal(err)
	}
	defer r.admin.Close()
	r.patience = 2 * time.Second
	if err := r.prepare(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	r.drive(t.Context())
	out, err := r.conclude()
	if v := out.Verified; !errors.Is(err, ledger.ErrWrong) || v.Missing == 0 || v.Missing != v.Expected {
		t.Errorf("error %v, partial %q, verified %+v", err, out.Partial, v)
	}
}
