package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"millrace/test/checker"
	"millrace/test/traffic"
)

// smallest are settings that make journals wrap and segments roll often, and have many batches written through.
var smallest = []string{
	"journal.max.bytes=67108864", "group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=100",
	"write.through.min.bytes=8192",
}

// compactTopic is cleaned all the time: its segments are small, and so is what they owe.
var compactTopic = traffic.Topic{Name: "chaos-compacted", Partitions: 2, Configs: map[string]string{
	"cleanup.policy": "compact", "segment.bytes": "1048576", "segment.ms": "1000",
	"min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "500"}}

var loadTopics = []traffic.Topic{
	{Name: "chaos-wide", Partitions: 5},
	{Name: "chaos-rolling", Partitions: 2, Configs: map[string]string{"segment.bytes": "1048576"}},
}

// world is a broker under full load: producers, a follower, groups.
type world struct {
	t       *trial
	b       *broker
	places  []checker.Place
	others  []checker.Place // written by others than the load
	load    *traffic.Load
	groups  *groups
	compact *traffic.Compacted
	bitten  int // faults that hit records on their way
}

// open starts the broker for the first time, makes topics and starts the load.
func (t *trial) open(ctx context.Context, b *broker, more ...traffic.Topic) (*world, error) {
	if err := b.start(ctx, t.life(0)); err != nil {
		return nil, err
	}
	admin := traffic.Dial(b.addr)
	defer admin.Close()
	if err := traffic.Create(ctx, admin, append(more, append(loadTopics, compactTopic)...)...); err != nil {
		return nil, err
	}
	w := &world{t: t, b: b, places: traffic.Places(loadTopics...), others: traffic.Places(more...)}
	w.load = traffic.StartLoad(t.h, b.addr, w.places, t.seed)
	t.later(w.load.Close)
	t.later(traffic.Follow(t.h, b.addr, "follower", w.places))
	w.groups = startGroups(t.h, b.addr, w.places)
	t.later(w.groups.close)
	w.compact = traffic.StartCompacted(b.addr, compactTopic, t.seed)
	t.later(w.compact.Close)
	return w, nil
}

// back judges a broker that came back: producers without errors, committed offsets, a part of the logs.
func (w *world) back(ctx context.Context, round int) error {
	limit, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := errors.Join(w.load.Errors(), w.compact.Errors(), w.groups.check(limit, w.b.addr)); err != nil {
		return err
	}
	if round%5 != 0 {
		return nil
	}
	if err := w.compact.Check(limit, w.b.addr); err != nil {
		return err
	}
	return w.sample(limit, fmt.Sprintf("scan-%d", round))
}

// sample reads the end of some log.
func (w *world) sample(ctx context.Context, name string) error {
	some := []checker.Place{w.places[w.t.rng.IntN(len(w.places))]}
	_, err := traffic.Scan(ctx, w.t.h, w.b.addr, name, some,
		func(b traffic.Bounds) int64 { return max(b.Start, b.End-1-w.t.rng.Int64N(2000)) })
	return err
}

// finish ends the load, reads all, stops cleanly, reads all again and judges.
func (w *world) finish(ctx context.Context, round int) error {
	t := w.t
	if err := errors.Join(w.load.Finish(90*time.Second), w.compact.Finish(90*time.Second)); err != nil {
		return err
	}
	all := append(slices.Clone(w.others), w.places...)
	if err := traffic.ReadAll(ctx, t.h, w.b.addr, "last", all); err != nil {
		return err
	}
	err := traffic.WaitFor(ctx, 20*time.Second, "each group has committed", w.groups.committed)
	if err := errors.Join(err, w.judgeLogs(ctx)); err != nil {
		return err
	}
	if err := w.b.again(ctx, t.life(round+1)); err != nil {
		return err
	}
	if err := traffic.ReadAll(ctx, t.h, w.b.addr, "after a clean stop", all); err != nil {
		return err
	}
	if err := w.judgeLogs(ctx); err != nil {
		return err
	}
	t.judged("at the end", t.h.Check())
	return w.b.stop()
}

// judgeLogs reads what groups committed, and the compacted topic.
func (w *world) judgeLogs(ctx context.Context) error {
	err := errors.Join(w.groups.check(ctx, w.b.addr), w.compact.Check(ctx, w.b.addr))
	w.t.judged("compacted", w.compact.Checker.Anomalies())
	return err
}

// figures notes what the run amounted to.
func (w *world) figures() {
	starts := slices.Clone(w.b.starts)
	slices.Sort(starts)
	if len(starts) > 0 {
		w.t.note("start_ms_median", starts[len(starts)/2].Milliseconds())
		w.t.note("start_ms_max", starts[len(starts)-1].Milliseconds())
	}
	w.t.note("bitten", w.bitten)
	_, acked, left := w.compact.Checker.Counts()
	w.t.note("compacted_acked", acked)
	w.t.note("compacted_left", left)
}

// kill is kill -9 under load, over one data directory.
func (t *trial) kill(ctx context.Context) error {
	w, err := t.open(ctx, t.broker(t.scratch))
	if err != nil {
		return err
	}
	defer w.figures()
	if err := t.repeat(t.rounds, func(round int) error { return w.killOnce(ctx, round) }); err != nil {
		return err
	}
	return w.finish(ctx, t.rounds)
}

// strike waits for the moment of the fault: at random, and when records are on their way.
func (w *world) strike(ctx context.Context) (waiting int64, err error) {
	select {
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-time.After(w.t.moment()):
	}
	for range 50_000 {
		if waiting = w.load.InFlight(); waiting > 0 {
			w.bitten++
			return waiting, nil
		}
		time.Sleep(20 * time.Microsecond)
	}
	return 0, errors.New("chaos: no record on its way for seconds: the load stands still")
}

func (w *world) killOnce(ctx context.Context, round int) error {
	waiting, err := w.strike(ctx)
	if err != nil {
		return err
	}
	if err := w.b.kill(); err != nil {
		return err
	}
	l := w.t.life(round)
	if err := w.b.start(ctx, l); err != nil {
		return err
	}
	w.t.detail("round %d: %s, %d records on their way, ready in %s", round, l, waiting,
		w.b.starts[len(w.b.starts)-1].Round(time.Millisecond))
	return w.back(ctx, round)
}
