package engine

import (
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

const wideParts = 3 * wideFrom

// wideFetcher follows all partitions of the topic t, and knows what they have.
type wideFetcher struct {
	fetcher
	topic    wanted
	producer int32
	end      [wideParts]int64
	at       map[int32]int64 // of the partitions that it wants
	changed  []int32         // since the last request
	sent     *kmsg.FetchRequest
}

// newWideFetcher begins with epoch 0 for a session, −1 for none.
func newWideFetcher(t *testing.T, cores int, version int16, epoch int32) *wideFetcher {
	r := newRig(t, cores)
	f := &wideFetcher{fetcher: fetcher{rig: r, fd: r.connect(0), version: version, epoch: epoch},
		topic: wanted{topic: "t", id: r.create("t", wideParts)}, producer: r.connect(0), at: map[int32]int64{}}
	r.grant(readsT, writesT)
	for p := range int32(wideParts) {
		f.seek(p, 0)
	}
	for range idleAfter + 1 {
		f.send()
		f.pass(time.Millisecond * fetcherWait)
		f.receive()
	}
	return f
}

func (f *wideFetcher) seek(p int32, to int64) { f.at[p], f.changed = to, append(f.changed, p) }

func (f *wideFetcher) pass(d time.Duration) {
	f.now.Mono = f.now.Mono.Add(d)
	f.run()
}

func (f *wideFetcher) produce(p int32) {
	f.says(f.ask(f.producer, produceRequest("t", p, records(1, "x"))))
	f.end[p]++
}

func (f *wideFetcher) send() {
	if f.epoch <= 0 {
		f.changed = slices.Sorted(maps.Keys(f.at))
	}
	var list []wanted
	gone := kmsg.FetchRequestForgottenTopic{Topic: "t", TopicID: f.topic.id}
	for _, p := range f.changed {
		if at, wants := f.at[p]; wants {
			list = append(list, f.topic.with(p, at, -1))
		} else {
			gone.Partitions = append(gone.Partitions, p)
		}
	}
	f.sent, f.changed = f.request(list...), nil
	f.sent.ForgottenTopics = append(f.sent.ForgottenTopics, gone)
	f.write(f.fd, formatter.AppendRequest(nil, f.sent, 42))
}

func (f *wideFetcher) answered() bool { return len(f.ends[f.fd].got) > 0 }

// receive takes the answer, and counts its partitions by code.
func (f *wideFetcher) receive() map[protocol.Code]int {
	f.t.Helper()
	resp, codes := f.answer(f.fd, f.sent).(*kmsg.FetchResponse), map[protocol.Code]int{}
	if f.epoch >= 0 {
		f.session, f.epoch = resp.SessionID, f.epoch+1
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			codes[protocol.Code(p.ErrorCode)]++
			at, wants := f.at[p.Partition]
			got := int64(len(p.RecordBatches) / len(records(1, "x")))
			if !wants || got != max(p.HighWatermark-at, 0) {
				f.t.Fatalf("wanted %t from %d on: %+v", wants, at, p)
			}
			if got > 0 {
				f.seek(p.Partition, at+got)
			}
		}
	}
	return codes
}

func (f *wideFetcher) behind() bool {
	for p, at := range f.at {
		if at < f.end[p] {
			return true
		}
	}
	return false
}

// disturb is what may happen whether a fetch waits or not.
func (f *wideFetcher) disturb(rng *rand.Rand) {
	switch p := rng.Int32N(wideParts); rng.IntN(12) {
	case 0, 1:
		f.produce(p)
	case 2:
		f.cores[0].inbox.Post(func(c *Core) { c.requestMove("t", p, rng.IntN(len(f.cores)), func(error) {}) })
		f.run()
	case 3, 4:
		f.pass(300 * time.Millisecond)
	}
}

// change is what a client does between two fetches.
func (f *wideFetcher) change(rng *rand.Rand) {
	switch p, n := rng.Int32N(wideParts), rng.IntN(100); {
	case n < 20:
		f.seek(p, rng.Int64N(f.end[p]+1))
	case n < 25:
		f.seek(p, 0)
		delete(f.at, p)
	case n == 25:
		f.fd = f.connect(0)
	case n == 26:
		f.epoch = min(f.epoch, 0)
	}
}

// However many partitions are not looked at, a fetch waits exactly if none has anything.
func TestWideFetchMissesNothing(t *testing.T) {
	for seed := range 9 {
		f := newWideFetcher(t, 1+seed%3, int16(12+seed%2), -int32(seed/6))
		rng := rand.New(rand.NewPCG(uint64(seed), 0))
		for step := range 500 {
			f.disturb(rng)
			f.change(rng)
			f.send()
			if f.disturb(rng); f.answered() != f.behind() {
				t.Fatalf("seed %d, step %d: answered %t, behind %t", seed, step, f.answered(), f.behind())
			}
			for !f.behind() {
				f.produce(rng.Int32N(wideParts))
			}
			if codes := f.receive(); len(codes) != 1 || codes[protocol.None] == 0 {
				t.Fatalf("seed %d, step %d: %v", seed, step, codes)
			}
		}
		f.pass(watchLasts)
		for _, c := range f.cores {
			watched := slices.ContainsFunc(c.topics.parts, func(p *partition) bool { return p != nil && len(p.watchers) > 0 })
			if watched || c.fetches.idle.used != 0 || c.reads.parked != 0 {
				t.Errorf("seed %d: watched %t, %d watches, %d parked", seed, watched, c.fetches.idle.used, c.reads.parked)
			}
		}
	}
}

func TestIdlePartitionsAreNotRead(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for cores := 1; cores <= 2; cores++ {
		f, read := newWideFetcher(t, cores, 13, 0), 0
		for i := range int32(2 * wideParts) {
			f.measure = i >= wideParts // each log has its first segment
			f.send()
			f.produce(i % wideParts)
			f.receive()
			last := f.cores[0].fetches.spare.Get(wideParts)
			read += len(last.items)
			f.cores[0].fetches.spare.Put(last, wideParts)
		}
		if read /= 2 * wideParts; read == 0 || read > cores*watchSize+2*idleAfter || f.mallocs >= wideParts {
			t.Errorf("%d cores: a fetch reads %d partitions; %d allocations", cores, read, f.mallocs)
		}
	}
}

func TestIdlePartitionsTellOfFailures(t *testing.T) {
	for code, cause := range map[protocol.Code]func(f *wideFetcher){
		protocol.UnknownTopicOrPartition:  func(f *wideFetcher) { f.deleteTopic(f.topic.id) },
		protocol.TopicAuthorizationFailed: func(f *wideFetcher) { f.revoke(readsT) },
	} {
		f := newWideFetcher(t, 2, 13, 0)
		cause(f)
		if f.send(); f.receive()[code] != wideParts {
			t.Errorf("not all partitions say %v", code)
		}
	}
}

func TestIdlePartitionObeysRevocation(t *testing.T) {
	f := newWideFetcher(t, 2, 13, 0)
	f.send()
	f.revoke(readsT)
	f.produce(0)
	if codes := f.receive(); codes[protocol.None] > 0 || codes[protocol.TopicAuthorizationFailed] == 0 {
		t.Error(codes)
	}
}

// Between the read that finds a partition unchanged and the begin of its watch, its owner may have had many turns.
func TestWatchBeginsAfterARecord(t *testing.T) {
	f := newWideFetcher(t, 1, 13, 0)
	c := f.cores[0]
	s := c.topics.byName["t"].parts[0].part.watchers[0].sub
	c.reads.unpin(c, s)
	f.send()
	f.produce(0)
	c.inbox.Post(func(c *Core) { c.reads.watchIdle(c, s) })
	f.run()
	if f.receive(); f.behind() {
		t.Error("the record is not delivered")
	}
}

func TestRecordComesWhileOtherCoresRead(t *testing.T) {
	f := newWideFetcher(t, 2, 13, 0)
	on := func(core int) int32 {
		return int32(slices.IndexFunc(f.cores[0].topics.byName["t"].parts, func(o owner) bool { return o.core == core }))
	}
	f.seek(on(1), 0)
	all := f.cores
	f.cores = all[:1] // the other one stands still
	f.send()
	f.produce(on(0))
	f.cores = all
	f.run()
	if f.receive(); f.behind() {
		t.Error("the record is not delivered")
	}
}

func TestIdleSessionHasAMinimumOfNothing(t *testing.T) {
	f := newWideFetcher(t, 1, 13, 0)
	req := f.request()
	req.MinBytes = 0
	f.says(f.ask(f.fd, req))
}

func TestWideFetchTakesWhatHasNotWokenIt(t *testing.T) {
	f := newWideFetcher(t, 1, 13, -1)
	f.sent.MinBytes = 1 << 20
	f.write(f.fd, formatter.AppendRequest(nil, f.sent, 42))
	f.produce(0)
	f.produce(1)
	f.pass(time.Millisecond * fetcherWait)
	if f.receive(); f.behind() {
		t.Error("a record is not delivered")
	}
}
