package main

import (
	"slices"
	"strings"
	"testing"

	"millrace/bench/kafka"
	"millrace/bench/record"
	"millrace/bench/workspace"
	"millrace/loadgen/result"
	"millrace/loadgen/workload"
)

const sent = `1200 records sent, 240.0 records/sec (0.02 MB/sec), 10.6 ms avg latency, 216.0 ms max latency.
1500000 records sent, 213371.266003 records/sec (20.35 MB/sec), 333.91 ms avg latency, 2162.00 ms max latency, 34 ms 50th, 1857 ms 95th, 2051 ms 99th, 2140 ms 99.9th.
`

const read = `start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec
2026-11-21 07:23:56:487, 2026-11-21 07:24:01:134, 143.0538, 30.7841, 1500028, 322794.9215, 3461, 1186, 120.6187, 1264779.0894
`

func TestToolsFigures(t *testing.T) {
	r := &result.Run{}
	if err := producerFigures(sent, r); err != nil {
		t.Fatal(err)
	}
	l := r.Latencies[result.Service]
	p99, known := l.At(0.99)
	if r.Acked != 1_500_000 || r.Seconds < 7.02 || r.Seconds > 7.04 || !known || p99 != 2_051_000 {
		t.Errorf("%+v", r)
	}
	const warm = "500000 steady state records sent, 250000.0 records/sec (23.8 MB/sec), 20.10 ms avg latency, " +
		"89.00 ms max latency, 13 ms 50th, 62 ms 95th, 72 ms 99th, 78 ms 99.9th.\n"
	r = &result.Run{}
	if err := producerFigures(sent+warm, r); err != nil {
		t.Fatal(err)
	}
	l = r.Latencies[result.Service]
	if p99, _ = l.At(0.99); r.Acked != 1_500_000 || p99 != 72_000 {
		t.Errorf("with warm records told apart: %+v", r)
	}
	r = &result.Run{}
	if err := consumerFigures(read, r); err != nil {
		t.Fatal(err)
	}
	if r.Received != 1_500_028 || r.ReceivedBytes != 150_002_781 || r.Seconds < 4.6 || r.Seconds > 4.7 {
		t.Errorf("%+v", r)
	}
	for _, text := range []string{"", "usage: kafka-producer-perf-test", strings.Replace(sent, "213371.266003", "0", 1)} {
		if err := producerFigures(text, &result.Run{}); err == nil {
			t.Errorf("%q was taken for figures", text)
		}
		if err := consumerFigures(text, &result.Run{}); err == nil {
			t.Errorf("%q was taken for figures", text)
		}
	}
}

func FuzzToolsFigures(f *testing.F) {
	f.Add(sent)
	f.Add(read)
	f.Fuzz(func(t *testing.T, text string) {
		r := &result.Run{}
		if producerFigures(text, r) == nil && (r.Acked < 0 || !(r.Seconds >= 0)) {
			t.Errorf("%q: %+v", text, r)
		}
		r = &result.Run{}
		if consumerFigures(text, r) == nil && (r.Received < 0 || !(r.Seconds >= 0)) {
			t.Errorf("%q: %+v", text, r)
		}
	})
}

// Every load names variants and figures that there are, and a load that its scenario has.
func TestLoads(t *testing.T) {
	b := &brokers{plan: &record.Plan{Workspace: &workspace.Workspace{Repo: "..", Work: t.TempDir()}}, jars: &kafka.Jars{}}
	variants := slices.Concat(b.variants(), b.tlsVariants(), b.floorVariants())
	t.Setenv("BEFORE", "another") // in place of another number of cores
	variants = append(variants, b.variants()...)
	for name, x := range experiments {
		names := map[string]bool{}
		for _, l := range x.loads(b) {
			if names[l.Name] || l.Title == "" || l.Measure == nil || len(l.Figures) == 0 {
				t.Errorf("%s: %+v", name, l)
			}
			names[l.Name] = true
			for _, v := range l.Variants {
				if !slices.ContainsFunc(variants, func(x *record.Variant) bool { return x.Name == v }) {
					t.Errorf("%s, %s: no variant is called %s", name, l.Name, v)
				}
			}
			for _, a := range l.Figures {
				if !slices.ContainsFunc(record.Figures, func(f record.Figure) bool { return f.Name == a.Figure }) {
					t.Errorf("%s, %s: no figure is called %s", name, l.Name, a.Figure)
				}
			}
			inScenario(t, l.Command)
		}
	}
}

func inScenario(t *testing.T, command string) {
	words := strings.Fields(command)
	if len(words) < 5 || words[1] != "run" {
		return
	}
	s, err := workload.ReadScenario("../"+words[2], nil)
	if err != nil {
		t.Fatal(err)
	}
	for only := range strings.SplitSeq(words[4], ",") {
		if !slices.ContainsFunc(s.Loads, func(w workload.Workload) bool { return w.Name == only }) {
			t.Errorf("%s has no load %s", words[2], only)
		}
	}
}
