package engine

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// spreadFetcher follows the partitions of the topic t without a session.
type spreadFetcher struct {
	fetcher
	list     []wanted
	producer int32
	txn      *txnClient
	open     bool // its transaction is
	moves    bool // partitions do. Their records are cold then, and wait for no minimum
	rng      *rand.Rand
}

func newSpreadFetcher(t *testing.T, cores int, parts int32, seed uint64) *spreadFetcher {
	r, fd := newAdminRig(t, cores)
	f := &spreadFetcher{fetcher: fetcher{rig: r, fd: r.connect(0), version: 12, epoch: -1}, producer: fd,
		rng: rand.New(rand.NewPCG(seed, 0))}
	r.create("t", parts)
	for p := range parts {
		f.list = append(f.list, wanted{topic: "t", part: p, epoch: -1})
	}
	return f
}

func (f *spreadFetcher) produce(p int32) {
	f.says(f.ask(f.producer, produceRequest("t", p, records(1, "x"))))
}

func (f *spreadFetcher) shuffle() {
	f.rng.Shuffle(len(f.list), func(i, j int) { f.list[i], f.list[j] = f.list[j], f.list[i] })
}

// receive moves on behind the answer, and says what that has.
func (f *spreadFetcher) receive(req *kmsg.FetchRequest) (told string) {
	for _, p := range f.answer(f.fd, req).(*kmsg.FetchResponse).Topics[0].Partitions {
		told += fmt.Sprintln(p.Partition, p.ErrorCode, p.LogStartOffset, p.LastStableOffset, p.HighWatermark,
			len(p.RecordBatches), p.PreferredReadReplica)
		w := &f.list[slices.IndexFunc(f.list, func(w wanted) bool { return w.part == p.Partition })]
		if w.at, w.epoch = p.LastStableOffset, -1; p.ErrorCode != 0 {
			w.at = f.stable(f.producer, p.Partition)
		}
	}
	return told
}

// disturb does one thing to one partition, or nothing.
func (f *spreadFetcher) disturb() {
	switch p := f.rng.Int32N(int32(len(f.list))); f.rng.IntN(12) {
	case 0, 1, 2:
		f.produce(p)
	case 3:
		if !f.moves {
			return
		}
		to := f.rng.IntN(60) % len(f.cores)
		f.cores[0].inbox.Post(func(c *Core) { c.requestMove("t", p, to, func(error) {}) })
		f.run()
	case 4:
		req := kmsg.NewPtrDeleteRecordsRequest()
		req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t",
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p, Offset: f.stable(f.producer, p)}}}}
		f.says(f.ask(f.producer, req))
	case 5:
		if f.open = !f.open; f.open {
			f.says(f.ask(f.producer, f.txn.request([]int32{p}, 1)))
		} else {
			f.txn.end(true)
		}
	}
}

// step is one fetch amid disturbances.
func (f *spreadFetcher) step(isolation int8) string {
	f.disturb()
	f.shuffle()
	list := f.list
	switch f.rng.IntN(12) {
	case 0:
		list[0].at = f.rng.Int64N(list[0].at + 2)
	case 1:
		list[0].epoch = 1
	case 2:
		list = list[:len(list)/2]
	}
	req := f.request(list...)
	req.IsolationLevel, req.MinBytes = isolation, []int32{0, 1, 1, 1, 1, 1, 100}[f.rng.IntN(7)]
	if f.moves {
		req.MinBytes = min(req.MinBytes, 1)
	}
	f.write(f.fd, formatter.AppendRequest(nil, req, 42))
	waited := 0
	for ; len(f.ends[f.fd].got) == 0; waited++ {
		if f.disturb(); waited >= 8 {
			f.elapse(time.Millisecond * fetcherWait)
		}
	}
	return fmt.Sprintln("waited", waited) + f.receive(req)
}

// One core has no watches. Several answer the same, and as soon.
func TestWatchesChangeNoAnswer(t *testing.T) {
	for seed := range uint64(4) {
		one, many := newSpreadFetcher(t, 1, 10, seed), newSpreadFetcher(t, 5, 10, seed)
		for _, f := range []*spreadFetcher{one, many} {
			f.txn, f.moves = newTxnClient(f.rig, f.producer, "x", true), seed < 2
		}
		for step := range 400 {
			if want, got := one.step(int8(seed%2)), many.step(int8(seed%2)); got != want {
				t.Fatalf("seed %d, step %d:\n%s\nwant\n%s", seed, step, got, want)
			}
		}
		many.elapse(watchLasts)
		for _, c := range many.cores {
			watched := slices.ContainsFunc(c.topics.parts, func(p *partition) bool { return p != nil && len(p.watchers) > 0 })
			if watched || c.reads.watches.watched != 0 {
				t.Errorf("seed %d: watched %t, %d counted", seed, watched, c.reads.watches.watched)
			}
		}
	}
}

// A record costs its reader a few messages between cores, however many of those it reads from.
func TestCoresWithoutNewsAreNotAsked(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const cores, parts = 12, 48
	f := newSpreadFetcher(t, cores, parts, 1)
	var before uint32
	for i := range int32(3 * parts) {
		if i == 2*parts {
			f.measure, before = true, f.messages()
		}
		f.shuffle()
		req := f.request(f.list...)
		f.write(f.fd, formatter.AppendRequest(nil, req, 42))
		f.produce(i % parts)
		f.receive(req)
	}
	if each := (f.messages() - before) / parts; each > 12 || f.mallocs >= parts {
		t.Errorf("%d messages for a record; %d allocations", each, f.mallocs)
	}
}

func TestFetchOutlastsItsWatches(t *testing.T) {
	f := newSpreadFetcher(t, 3, 6, 1)
	for p := range int32(6) {
		req := f.request(f.list...)
		req.MaxWaitMillis = 60_000
		f.write(f.fd, formatter.AppendRequest(nil, req, 42))
		f.elapse(watchLasts)
		f.produce(p)
		if f.receive(req); f.list[p].at != 1 {
			t.Errorf("partition %d is at %d", p, f.list[p].at)
		}
	}
}

// Retention moves a log's start, and wakes nobody.
func TestEmptyAnswersAreReadAfresh(t *testing.T) {
	for _, wait := range []int32{0, fetcherWait} {
		f := newSpreadFetcher(t, 2, 1, 1)
		owner := f.cores[f.cores[0].topics.byName["t"].parts[0].core]
		f.fd, f.list[0].at = f.connect(1-owner.id), 1
		f.produce(0)
		f.fetch(f.list...)
		owner.inbox.Post(func(c *Core) { c.shard.SetStart(c.topics.byName["t"].parts[0].part.Log, 1) })
		f.run()
		req := fetchRequest("t", 0, 1, wait)
		f.write(f.fd, formatter.AppendRequest(nil, req, 42))
		f.elapse(time.Millisecond * fetcherWait)
		if got := fetched(t, f.answer(f.fd, req)); got.LogStartOffset != 1 {
			t.Errorf("after %d ms: %+v", wait, got)
		}
	}
}
