package engine

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
)

// tailReader waits for so many bytes of some partitions, from their begin on.
type tailReader struct {
	readPlan
	topic              *topic
	least, got         int
	asked              int
	closed, freed, out bool
}

func (r *tailReader) ask(c *Core) {
	r.asked++
	for i := range r.topic.parts {
		tp := protocol.TopicPartition{Topic: r.topic.meta.ID, Partition: int32(i)}
		r.want(c, &r.topic.parts[i], partitionRead{tp: tp, epoch: -1, max: 1 << 20})
	}
}

func (r *tailReader) enough(*Core) bool {
	r.got = 0
	for _, s := range r.subs {
		if s != nil {
			r.got += s.bytes
		}
	}
	return r.late || r.got >= r.least
}

func (r *tailReader) answer(*Core) { r.out = true }
func (r *tailReader) close(*Core)  { r.closed = true }
func (r *tailReader) free(*Core)   { r.freed = true }

// A plan reads on all cores, parks without memory until its reader has enough or the time is over, and
// gives everything back when it is ended.
func TestPlanServesAnyReader(t *testing.T) {
	for _, late := range []bool{false, true} {
		r := newRig(t, 3)
		r.create("t", 8)
		fd, c := r.connect(0), r.cores[0]
		batch := records(1, "value")
		x := &tailReader{topic: c.topics.byName["t"], least: 5 * len(batch)}
		x.reader, x.subs = x, make([]*readSub, c.cores())
		x.maxBytes, x.minBytes, x.deadline = 1<<20, 2, r.now.Mono+clock.Instant(1_000_000_000)
		c.inbox.Post(func(c *Core) { c.reads.start(c, &x.readPlan) })
		for p := range int32(4) {
			produced(t, r.ask(fd, produceRequest("t", p, batch)))
		}
		if x.out || c.reads.parked != 1 || c.reads.pinned != 0 {
			t.Fatalf("out %v with %d bytes, %d parked, %d pinned", x.out, x.got, c.reads.parked, c.reads.pinned)
		}
		if late {
			r.now.Mono = x.deadline
			r.run()
		} else {
			produced(t, r.ask(fd, produceRequest("t", 7, batch)))
		}
		want := map[bool]int{false: 5, true: 4}[late] * len(batch)
		if !x.out || x.got != want || x.asked != 1 || x.closed {
			t.Fatalf("late %v: out %v, %d bytes, want %d; asked %d times", late, x.out, x.got, want, x.asked)
		}
		c.inbox.Post(func(c *Core) { c.reads.ended(c, &x.readPlan) })
		r.run()
		for i, c := range r.cores {
			if !x.closed || !x.freed || c.reads.pinned != 0 || c.reads.parked != 0 {
				t.Errorf("core %d: %d bytes are pinned, freed %v", i, c.reads.pinned, x.freed)
			}
		}
	}
}

// A fetch is answered with the very record that makes its minimum, and is not read again for each one before.
func TestMinimumOfBytesIsCounted(t *testing.T) {
	const parts, batches = 4, 200
	for cores := 1; cores <= 3; cores++ {
		r := newRig(t, cores)
		all, one := wanted{topic: "t", id: r.create("t", parts)}, records(1, "x")
		f := &fetcher{rig: r, fd: r.connect(0), version: 12, epoch: -1}
		req := f.request(all.with(0, 0, -1), all.with(1, 0, -1), all.with(2, 0, -1), all.with(3, 0, -1))
		req.MinBytes = int32(batches * len(one))
		r.write(f.fd, formatter.AppendRequest(nil, req, 42))
		producer, seen := r.connect(0), map[int64]bool{}
		owner := r.cores[r.cores[0].topics.byName["t"].parts[0].core]
		for i := range int32(batches) {
			if len(r.ends[f.fd].got) > 0 {
				t.Fatalf("%d cores: answered after %d batches", cores, i)
			}
			w := owner.topics.byName["t"].parts[0].part.watchers[0]
			seen[w.sub.reads[w.read].high] = true
			r.says(r.ask(producer, produceRequest("t", i%parts, one)))
		}
		if r.says(r.answer(f.fd, req)); len(seen) > batches/parts/4 {
			t.Errorf("%d cores: read %d times", cores, len(seen))
		}
	}
}

// No answer of whole batches has a minimum that is also a limit. It is reached when the log has that much.
func TestMinimumOfBytesAtALimit(t *testing.T) {
	for i := range 4 {
		r, one, req := newRig(t, 2), records(1, "x"), fetchRequest("t", 0, 0, 60_000)
		r.create("t", 1)
		req.MinBytes = int32(len(one) * 5 / 2)
		*[]*int32{&req.MaxBytes, &req.Topics[0].Partitions[0].PartitionMaxBytes}[i/2] = req.MinBytes
		fd, producer := r.connect(i%2), r.connect(0)
		r.write(fd, formatter.AppendRequest(nil, req, 42))
		for n := 1; n <= 3; n++ {
			r.says(r.ask(producer, produceRequest("t", 0, one)))
			if answered := len(r.ends[fd].got) > 0; answered != (n == 3) {
				t.Fatalf("case %d, after %d batches: answered %v", i, n, answered)
			}
		}
		r.says(r.answer(fd, req))
		if got := len(r.ask(fd, req).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches); got != 2*len(one) {
			t.Errorf("case %d: %d bytes of a backlog", i, got)
		}
	}
}

func TestNoMinimumInAnOlderSegment(t *testing.T) {
	r, req := newRig(t, 1), fetchRequest("t", 0, 0, 60_000)
	r.create("t", 1, raftmeta.Config{Name: "segment.ms", Value: "1000"})
	fd := r.connect(0)
	for range 2 {
		r.elapse(2 * time.Second)
		r.says(r.ask(fd, produceRequest("t", 0, records(1, "x"))))
	}
	req.MinBytes = 100_000
	if r.write(fd, formatter.AppendRequest(nil, req, 42)); len(r.ends[fd].got) == 0 {
		t.Error("it waits")
	}
}

// A partition with a backlog fills what one with little leaves of an answer, on whichever cores they are.
func TestBacklogFillsTheAnswer(t *testing.T) {
	for i := range 6 {
		r, one := newRig(t, 1+i/2), records(1, "x")
		all := wanted{topic: "t", id: r.create("t", 2)}
		f := &fetcher{rig: r, fd: r.connect(0), version: 12, epoch: -1}
		for n := range int32(30) {
			r.says(r.ask(f.fd, produceRequest("t", min(n, 1), one)))
		}
		req, got := f.request(all.with(0, 0, -1), all.with(1, 0, -1)), 0
		req.MaxBytes, req.MinBytes = int32(10*len(one)), int32(i%2*10*len(one))
		for _, topic := range r.ask(f.fd, req).(*kmsg.FetchResponse).Topics {
			for _, p := range topic.Partitions {
				got += len(p.RecordBatches) / len(one)
			}
		}
		if got != 10 {
			t.Errorf("case %d: %d batches", i, got)
		}
	}
}

func TestOneAnswerHasAWholeCommit(t *testing.T) {
	f := newWideFetcher(t, 1, 12, -1)
	f.send()
	put := produceRequest("t", 0, records(1, "x"))
	put.Topics[0].Partitions = append(put.Topics[0].Partitions, produceRequest("t", 1, records(1, "x")).Topics[0].Partitions...)
	f.says(f.ask(f.producer, put))
	if f.receive(); f.at[0] != 1 || f.at[1] != 1 {
		t.Errorf("at %d and %d", f.at[0], f.at[1])
	}
}

// The marker has few bytes, and makes many readable.
func TestMinimumOfBytesIsMadeByACommit(t *testing.T) {
	r := newRig(t, 2)
	r.create("t", 1)
	c, fd, get := newTxnClient(r, r.connect(0), "x", true), r.connect(1), fetchRequest("t", 0, 0, 60_000)
	r.says(r.ask(c.fd, produceRequest("t", 0, records(1, "x"))))
	r.says(r.ask(c.fd, c.request([]int32{0}, 200)))
	get.IsolationLevel, get.MinBytes = 1, 1000
	if r.write(fd, formatter.AppendRequest(nil, get, 42)); len(r.ends[fd].got) > 0 {
		t.Fatal("it does not wait")
	}
	part := r.cores[r.cores[0].topics.byName["t"].parts[0].core].topics.byName["t"].parts[0].part
	if r.says(r.ask(c.fd, c.request([]int32{0}, 200))); part.watchers[0].sub.reads[0].high != 201 {
		t.Error("it is read again for records that it cannot have")
	}
	c.end(true)
	r.says(r.answer(fd, get))
}
