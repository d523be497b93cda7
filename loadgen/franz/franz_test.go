package franz

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/loadgen/cluster"
	"millrace/loadgen/ledger"
	"millrace/loadgen/measure"
	"millrace/loadgen/result"
	"millrace/loadgen/stub"
	"millrace/loadgen/workload"
	"millrace/protocol"
	"millrace/protocol/batch"
)

// unwarmed has each message in every latency, so that their counts can be compared. One of a warm-up is only in those
// that outlast the measurement, as they may on a busy machine.
func unwarmed(w *workload.Workload) *workload.Workload {
	w.Warmup = 0
	return w
}

// short is a one of a mode, with topics of its own.
func short(m workload.Mode, brokers ...string) *workload.Workload {
	w := workload.New(m)
	w.Client, w.Brokers, w.Partitions, w.Create = workload.Franz, brokers, 4, true
	w.Warmup, w.Duration = 100*time.Millisecond, 600*time.Millisecond
	w.Interval = 100 * time.Millisecond
	return &w
}

// onStub is a load for the stub, which has no groups.
func onStub(m workload.Mode, s *stub.Stub) *workload.Workload {
	w := short(m, s.Addrs()...)
	w.Assign, w.FetchWait = workload.AssignDirect, 50*time.Millisecond
	return w
}

func run(t testing.TB, ctx context.Context, w *workload.Workload, steps ...stub.Step) *result.Run {
	t.Helper()
	if err := w.Check(); err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.Prepare(ctx, w); err != nil {
		t.Fatal(err)
	}
	r, err := Run(ctx, w, stub.Script(steps...))
	if err != nil && !errors.Is(err, ledger.ErrWrong) {
		t.Fatal(err)
	}
	if err := r.Check(); err != nil {
		t.Fatal(err)
	}
	if r.Verified != nil && r.Partial == "" && (err == nil) != r.Verified.Right() {
		t.Errorf("error %v, verified %+v", err, r.Verified)
	}
	return r
}

func whole(t testing.TB, r *result.Run) {
	t.Helper()
	if r.Partial != "" || len(r.Errors) > 0 {
		t.Errorf("partial %q, errors %+v", r.Partial, r.Errors)
	}
}

func TestProduce(t *testing.T) {
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30})
	for _, codec := range workload.Codecs {
		w := onStub(workload.Produce, s)
		w.Topic, w.Codec, w.Rate, w.Payload.Random = "of-"+codec, codec, workload.Rate{PerSecond: 2000}, 0.2
		w.Warmup, w.Duration = 0, w.Warmup+w.Duration // which messages of a warm-up count depends on the machine
		r := run(t, context.Background(), w)
		whole(t, r)
		stored := int64(0)
		for p := range int32(4) {
			stored += s.End(w.Topic, p)
		}
		if stored < 1390 || stored > 1410 || r.Acked > stored || r.Acked == 0 {
			t.Errorf("%s: 0.7 s at 2000/s stored %d, acknowledged %d", codec, stored, r.Acked)
		}
		// Each answer counts, but for those after the end, whose latencies the last interval has.
		for _, v := range r.Intervals[:len(r.Intervals)-1] {
			if n := v.Latencies[result.Response].Count; v.Acked < n {
				t.Errorf("%s: %d answers at %.1f s, %d acknowledged", codec, n, v.At, v.Acked)
			}
		}
		if n := r.Latencies[result.Response].Count; n != stored {
			t.Errorf("%s: %d latencies of %d messages", codec, n, stored)
		}
		plain := float64(r.AckedBytes)/float64(r.Acked) > 100
		if plain != (codec == "none") {
			t.Errorf("%s: %d bytes in %d messages of 100", codec, r.AckedBytes, r.Acked)
		}
	}
}

func TestEndToEndAndMixedOnTheStub(t *testing.T) {
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30})
	w := unwarmed(onStub(workload.EndToEnd, s))
	r := run(t, context.Background(), w)
	whole(t, r)
	if n := r.Latencies[result.EndToEnd].Count; n != r.Latencies[result.Response].Count || n < 1195 {
		t.Errorf("%d end to end, %d responses", n, r.Latencies[result.Response].Count)
	}
	w = unwarmed(onStub(workload.Mixed, s))
	w.Topic, w.Groups, w.Consumers, w.CatchUp = "mixed", 3, 2, 1
	w.Rate = workload.Rate{PerSecond: 1000}
	r = run(t, context.Background(), w)
	whole(t, r)
	if n := r.Latencies[result.EndToEnd].Count; n != 3*r.Latencies[result.Response].Count {
		t.Errorf("%d end to end of 3 groups, %d responses", n, r.Latencies[result.Response].Count)
	}
	if len(r.Readers) != 4 || r.CatchUp == 0 || !r.Readers[3].CatchUp || r.Readers[0].EndToEnd == nil {
		t.Errorf("caught up on %d: %+v", r.CatchUp, r.Readers)
	}
}

func TestSeveralBrokers(t *testing.T) {
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30, Listen: []string{"127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"}})
	w := onStub(workload.Verify, s)
	w.Brokers, w.Partitions, w.Rate = s.Addrs()[:1], 6, workload.Rate{PerSecond: 2000}
	r := run(t, context.Background(), w)
	whole(t, r)
	if r.Verified == nil || !r.Verified.Right() || r.Verified.Expected < 1000 {
		t.Errorf("%+v", r.Verified)
	}
}

func TestBacklogIsBuiltFirst(t *testing.T) {
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30})
	w := onStub(workload.EndToEnd, s)
	w.Rate, w.Backlog, w.Warmup = workload.Rate{PerSecond: 10_000}, 500_000, 0
	w.Duration = 3 * time.Second // the backlog takes half of one, and only what is received before the end counts
	r := run(t, context.Background(), w)
	whole(t, r)
	if r.Received == 0 || r.Readers[0].Behind == 0 || r.Latencies[result.EndToEnd].Max < 200e3 {
		t.Errorf("received %d, %+v, longest way %.0f µs", r.Received, r.Readers, r.Latencies[result.EndToEnd].Max)
	}
}

// TestVerifyFindsWhatABrokerDoesWrong: a stub that loses, doubles and turns around.
func TestVerifyFindsWhatABrokerDoesWrong(t *testing.T) {
	var nth atomic.Int64
	for name, c := range map[string]struct {
		store func(v batch.View) []batch.View
		wrong func(v *result.Verified) int64
	}{
		"nothing": {nil, func(v *result.Verified) int64 { return v.Expected - v.Received + 1 }},
		"lost": {func(batch.View) []batch.View { return nil },
			func(v *result.Verified) int64 { return v.Missing }},
		"doubled": {func(v batch.View) []batch.View { return []batch.View{v, slices.Clone(v)} },
			func(v *result.Verified) int64 { return v.Duplicates }},
		"damaged": {func(v batch.View) []batch.View {
			v = slices.Clone(v)
			v[len(v)-3] ^= 1
			binary.BigEndian.PutUint32(v[17:], crc32.Checksum(v[21:], crc32.MakeTable(crc32.Castagnoli)))
			return []batch.View{v}
		}, func(v *result.Verified) int64 { return v.Damaged }},
	} {
		s := stub.ForTest(t, stub.Options{Keep: 1 << 30, Store: func(_ string, _ int32, v batch.View) []batch.View {
			if n := nth.Add(1); c.store != nil && n%20 == 7 {
				return c.store(v)
			}
			return []batch.View{v}
		}})
		w := onStub(workload.Verify, s)
		w.Rate = workload.Rate{PerSecond: 2000}
		r := run(t, context.Background(), w)
		whole(t, r)
		if r.Verified == nil || c.wrong(r.Verified) == 0 || r.Verified.Right() != (name == "nothing") || r.Verified.Expected < 1000 {
			t.Errorf("%s: %+v", name, r.Verified)
		}
	}
}

func TestOrderIsVerified(t *testing.T) {
	var held batch.View
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30, Store: func(_ string, p int32, v batch.View) []batch.View {
		switch { // the stub calls this with one batch of a partition at a time
		case p == 0 && held == nil && v.Count() > 0:
			held = slices.Clone(v)
			return nil
		case p == 0 && len(held) > 0:
			first := held
			held = batch.View{}
			return []batch.View{v, first}
		}
		return []batch.View{v}
	}})
	w := onStub(workload.Verify, s)
	w.Rate, w.Connections = workload.Rate{PerSecond: 2000}, 1
	r := run(t, context.Background(), w)
	if r.Verified == nil || r.Verified.Disordered == 0 || r.Verified.Missing != 0 || len(r.Verified.Examples) == 0 {
		t.Errorf("%+v", r.Verified)
	}
}

// TestAStallIsTheBrokers: latency has it, and the generator is not blamed for it.
func TestAStallIsTheBrokers(t *testing.T) {
	s := stub.ForTest(t, stub.Options{})
	w := onStub(workload.Produce, s)
	w.Rate, w.Batch = workload.Rate{PerSecond: 500}, workload.Batch{Records: 1}
	w.Duration = time.Second
	s.HoldAt(100, time.Second)
	r := run(t, context.Background(), w)
	whole(t, r)
	if most := r.Latencies[result.Response].Max; most < 800e3 {
		t.Errorf("the longest response took %.0f µs: a stall of 1 s is not in it", most)
	}
	if n := r.Latencies[result.Response].Count; n < 495 || n > 505 {
		t.Errorf("%d latencies of 500 messages: what was due in the stall is left out", n)
	}
	// On a machine that is busy with other things the generator may be late by itself.
	if r.Void != "" && r.Machine.Foreign+r.Machine.Steal < 0.2*r.Seconds {
		t.Error(r.Void)
	}
}

func TestWhatEndsALoad(t *testing.T) {
	for name, c := range map[string]struct {
		harm func(s *stub.Stub, cancel func())
		text string
	}{
		"topic deleted":  {func(s *stub.Stub, _ func()) { s.Delete("load") }, "UNKNOWN_TOPIC_OR_PARTITION"},
		"not authorised": {func(s *stub.Stub, _ func()) { s.Refuse(protocol.Produce, protocol.TopicAuthorizationFailed) }, "TOPIC_AUTHORIZATION_FAILED"},
		"stopped":        {func(_ *stub.Stub, cancel func()) { cancel() }, "stopped: enough"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := stub.ForTest(t, stub.Options{Keep: 1 << 30})
			w := onStub(workload.EndToEnd, s)
			w.Duration = time.Minute
			ctx, cancel := context.WithCancelCause(context.Background())
			defer cancel(nil)
			harm := func() { c.harm(s, func() { cancel(errors.New("enough")) }) }
			began := time.Now()
			r := run(t, ctx, w, stub.Step{When: stub.Acked(50), Do: harm})
			if !strings.Contains(r.Partial, c.text) || r.Acked < 50 || time.Since(began) > 30*time.Second {
				t.Errorf("partial %q with %d messages after %v", r.Partial, r.Acked, time.Since(began))
			}
			if (len(r.Errors) > 0) != (name != "stopped") {
				t.Errorf("errors %+v", r.Errors)
			}
		})
	}
}

func TestAbortedShare(t *testing.T) {
	for _, share := range []float64{0, 0.1, 0.34, 1} {
		n := 0
		for i := range int64(1000) {
			if aborts(i+1, share) {
				n++
			}
		}
		if n != int(1000*share) {
			t.Errorf("%d of 1000 aborted, want a share of %v", n, share)
		}
	}
}

// F4: a broker that freezes shortly before the end keeps no writer in the library's full buffer.
func TestFrozenAtTheEnd(t *testing.T) {
	t.Parallel()
	s := stub.ForTest(t, stub.Options{})
	w := onStub(workload.Produce, s)
	w.Idempotence, w.Acks, w.InFlight, w.Partitions, w.Duration = true, workload.AcksAll, 5, 1, 2*time.Second
	s.HoldAt(1000, drainLimit+10*time.Second)
	if r := run(t, t.Context(), w); !strings.Contains(r.Partial, "not even sent") {
		t.Errorf("partial: %q", r.Partial)
	}
}

// filled has stamped messages on a stub, and returns a load that only reads them.
func filled(t *testing.T, m workload.Mode) (*stub.Stub, *workload.Workload) {
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30})
	w := onStub(workload.Produce, s)
	w.Stamp, w.Rate = true, workload.Rate{PerSecond: 2000}
	run(t, t.Context(), w)
	w = onStub(m, s)
	w.Create, w.ReadOnly, w.From = false, m == workload.Verify, workload.FromStart
	return s, w
}

func TestVerifyReadsBeyondItsDuration(t *testing.T) {
	t.Parallel()
	s, w := filled(t, workload.Verify)
	s.Refuse(protocol.Fetch, protocol.NotLeaderOrFollower)
	time.AfterFunc(3*w.Duration, func() { s.Refuse(protocol.Fetch, protocol.None) })
	if r := run(t, t.Context(), w); r.Partial != "" || r.Verified.Received < 1000 {
		t.Errorf("partial %q, %+v", r.Partial, r.Verified)
	}
}

func TestFetchesThatHangUntilTheEnd(t *testing.T) {
	t.Parallel()
	s, w := filled(t, workload.Consume)
	w.Again, w.Duration = true, measure.LateFetch+3*time.Second
	r := run(t, t.Context(), w, stub.Step{When: func(result.Interval) bool { return true },
		Do: func() { s.Hold(w.Duration + time.Second) }})
	if !strings.Contains(r.Partial, "no answer") {
		t.Errorf("partial %q", r.Partial)
	}
}

func TestLagGrowsWhileNothingIsFetched(t *testing.T) {
	t.Parallel()
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30})
	w := onStub(workload.EndToEnd, s)
	w.Rate, w.Duration = workload.Rate{PerSecond: 2000}, time.Minute
	s.Refuse(protocol.Fetch, protocol.NotLeaderOrFollower)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	began := time.Now()
	run(t, ctx, w, stub.Step{When: func(v result.Interval) bool { return v.Lag > 1000 }, Do: cancel})
	if time.Since(began) > stallLimit {
		t.Error("it does not show")
	}
}

func TestAcknowledgedMessagesThatNeverCome(t *testing.T) {
	t.Parallel()
	var nth atomic.Int64
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30, Store: func(_ string, _ int32, v batch.View) []batch.View {
		if nth.Add(1) == 3 {
			return nil
		}
		return []batch.View{v}
	}})
	if r := run(t, t.Context(), onStub(workload.EndToEnd, s)); !strings.Contains(r.Partial, "has not got") {
		t.Errorf("partial %q", r.Partial)
	}
}

func TestALargeMessageFillsItsBatch(t *testing.T) {
	for _, size := range []string{"1000", "100000"} {
		w := onStub(workload.Produce, stub.ForTest(t, stub.Options{}))
		if err := errors.Join(w.Set("size", size), w.Set("batch", "1"), w.Set("rate", "200")); err != nil {
			t.Fatal(err)
		}
		whole(t, run(t, t.Context(), w))
	}
}

func TestVerifyLeavesOlderMessagesAlone(t *testing.T) {
	s := stub.ForTest(t, stub.Options{Keep: 1 << 30})
	w := onStub(workload.Produce, s)
	w.Rate = workload.Rate{PerSecond: 2000}
	whole(t, run(t, t.Context(), w))
	w = onStub(workload.Verify, s)
	w.Create = false
	if v := run(t, t.Context(), w).Verified; !v.Right() || v.Expected == 0 {
		t.Errorf("%+v", v)
	}
}
