package engine

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/conn"
	"millrace/internal/clock"
	"millrace/netio"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
)

// A small batch that inflates to a gigabyte is refused, and takes a bounded amount of
// memory before that.
func TestCompressionBomb(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1, raftmeta.Config{Name: "cleanup.policy", Value: "compact"})
	var b batch.Builder
	b.Reset(batch.Options{Codec: batch.Zstd})
	big := make([]byte, 16<<20)
	for range 24 {
		b.Add(1_700_000_000_000, []byte("key"), big, nil)
	}
	v, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	bomb := bytes.Clone(v)
	b, big, v = batch.Builder{}, nil, nil
	runtime.GC()
	if len(bomb) > 1<<20 {
		t.Fatalf("the bomb has %d bytes", len(bomb))
	}
	fd := r.connect(0)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	req := produceRequest("t", 0, bomb)
	r.write(fd, formatter.AppendRequest(nil, req, 1))
	r.now.Mono = r.now.Mono.Add(bombRest)
	r.run()
	p := produced(t, r.answer(fd, req))
	runtime.ReadMemStats(&after)
	if protocol.Code(p.ErrorCode) != protocol.MessageTooLarge {
		t.Fatalf("code %d", p.ErrorCode)
	}
	if got := after.TotalAlloc - before.TotalAlloc; got > 4*inflateTimes<<20 {
		t.Errorf("%d MB were allocated", got>>20)
	}
}

var inZstd = batch.Options{Codec: batch.Zstd}

// zeros is a request with one record of so many, for a partition of "t".
func zeros(partition int32, o batch.Options, key []byte, size int) *kmsg.ProduceRequest {
	var b batch.Builder
	b.Reset(o)
	b.Add(1_700_000_000_000, key, make([]byte, size), nil)
	v, _ := b.Finish()
	return produceRequest("t", partition, v)
}

// A batch of usual size does not wait for the bombs that came before it.
func TestBombsHoldUpNobody(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 2, raftmeta.Config{Name: "cleanup.policy", Value: "compact"})
	const bombs = 20
	attacker, honest := r.connect(0), r.connect(0)
	bomb, usual := zeros(0, inZstd, []byte("key"), 2*batch.UsualInflated), zeros(1, inZstd, []byte("key"), 1000)
	r.ends[attacker].in = bytes.Repeat(formatter.AppendRequest(nil, bomb, 1), bombs)
	r.ends[honest].in = formatter.AppendRequest(nil, usual, 1)
	for _, fd := range []int32{attacker, honest} {
		for len(r.ends[fd].in) > 0 {
			r.feed(fd)
			r.turn(0)
		}
	}
	for len(r.ends[honest].got) == 0 {
		r.turn(0)
	}
	if r.cores[0].transforms.large.queue.Len() == 0 {
		t.Error("it has waited for all of them")
	}
	r.run()
	for i := range bombs { // they are within the topic's limit
		if p := produced(t, r.answer(attacker, bomb)); p.ErrorCode != 0 || p.BaseOffset != int64(i) {
			t.Fatalf("large batch %d: %+v", i, p)
		}
	}
}

// Of bombs that come together one is inflated. Who waits for his refusal is treated as anybody else.
func TestBombsAreTurnedAway(t *testing.T) {
	r := newRig(t, 2)
	r.create("t", 1, raftmeta.Config{Name: "cleanup.policy", Value: "compact"})
	request := func(key []byte) *kmsg.ProduceRequest { return zeros(0, inZstd, key, 2*batch.UsualInflated) }
	for core := range r.cores {
		fd, bomb := r.connect(core), request(nil)
		r.write(fd, bytes.Repeat(formatter.AppendRequest(nil, bomb, 1), 5))
		if len(r.ends[fd].got) > 0 {
			t.Fatal("a refusal was not held back")
		}
		r.now.Mono = r.now.Mono.Add(heldMax)
		r.run()
		codes := map[protocol.Code]int{}
		for range 5 {
			codes[protocol.Code(produced(t, r.answer(fd, bomb)).ErrorCode)]++
		}
		if codes[protocol.InvalidRecord] != 1 || codes[protocol.RequestTimedOut] != 4 {
			t.Fatalf("codes: %v", codes)
		}
		if p := produced(t, r.ask(fd, request([]byte("key")))); p.ErrorCode != 0 {
			t.Fatalf("a valid large batch: %+v", p)
		}
	}
}

// A mistake costs its sender a second, a habit more.
func TestBombsAgainRestLonger(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1, raftmeta.Config{Name: "cleanup.policy", Value: "compact"})
	fd, bomb := r.connect(0), zeros(0, inZstd, nil, 2*batch.UsualInflated)
	for i, rest := range []time.Duration{bombRest, againRest, againRest, bombRest} {
		if i == 3 {
			r.now.Mono = r.now.Mono.Add(suspectFor)
			fd = r.connect(0)
		}
		r.write(fd, pipeline(bomb))
		r.now.Mono = r.now.Mono.Add(rest - heldGap)
		if r.run(); len(r.ends[fd].got) > 0 {
			t.Fatalf("bomb %d is answered before %v", i, rest)
		}
		r.now.Mono = r.now.Mono.Add(heldGap)
		r.run()
		if p := produced(t, r.answer(fd, bomb)); protocol.Code(p.ErrorCode) != protocol.InvalidRecord {
			t.Fatalf("bomb %d: %+v", i, p)
		}
	}
}

// A first batch that is turned away comes again: the next one of its producer must not get in before it.
func TestTurnedAwayIsNotOvertaken(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1, raftmeta.Config{Name: "cleanup.policy", Value: "compact"})
	fd, key, large := r.connect(0), []byte("key"), 2*batch.UsualInflated
	first := batch.Options{Codec: batch.Zstd, Idempotent: true, ProducerID: 7}
	second := first
	second.BaseSequence = 1
	all := []kmsg.Request{zeros(0, inZstd, nil, large), zeros(0, first, key, large), zeros(0, second, key, 10)}
	r.write(fd, pipeline(all...))
	r.now.Mono = r.now.Mono.Add(heldMax)
	r.run()
	for i, want := range []protocol.Code{protocol.InvalidRecord, protocol.RequestTimedOut,
		protocol.OutOfOrderSequenceNumber} {
		if p := produced(t, r.answer(fd, all[i])); protocol.Code(p.ErrorCode) != want {
			t.Errorf("batch %d: %v, want %v", i, protocol.Code(p.ErrorCode), want)
		}
	}
}

// A helper works on a large batch in the receive buffer, which the connection meanwhile needs for the next one.
func TestLargeBatchesOutliveTheirReceives(t *testing.T) {
	r := newRig(t, 1)
	r.cores[0].pool.Poison = true
	r.create("t", 1, raftmeta.Config{Name: "cleanup.policy", Value: "compact"})
	var b batch.Builder
	b.Reset(batch.Options{Codec: batch.Gzip})
	noise := make([]byte, 3*copiedBelow)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	b.Add(1_700_000_000_000, []byte("key"), noise, nil)
	v, _ := b.Finish()
	fd, req := r.connect(0), produceRequest("t", 0, v)
	r.write(fd, bytes.Repeat(formatter.AppendRequest(nil, req, 1), 10))
	for i := range 10 {
		if p := produced(t, r.answer(fd, req)); p.ErrorCode != 0 || p.BaseOffset != int64(i) {
			t.Fatalf("batch %d: %+v", i, p)
		}
	}
}

// What recompression makes larger than max.message.bytes is refused, and what has to wait
// for helpers keeps its order.
func TestTransformedOrderAndSize(t *testing.T) {
	r := newRig(t, 2)
	r.create("t", 4, raftmeta.Config{Name: "compression.type", Value: "uncompressed"},
		raftmeta.Config{Name: "max.message.bytes", Value: "20000"})
	fd := r.connect(0)
	packed := func(size int) []byte {
		var b batch.Builder
		b.Reset(batch.Options{Codec: batch.Gzip})
		b.Add(1_700_000_000_000, nil, make([]byte, size), nil)
		v, err := b.Finish()
		if err != nil {
			t.Fatal(err)
		}
		return bytes.Clone(v)
	}
	for part := range int32(4) {
		p := produced(t, r.ask(fd, produceRequest("t", part, packed(30_000))))
		if protocol.Code(p.ErrorCode) != protocol.MessageTooLarge {
			t.Fatalf("code %d", p.ErrorCode)
		}
		var all []byte
		for i := range 10 { // some go to helpers, some wait for those
			recs := records(1, "plain")
			if i%2 == 0 {
				recs = packed(1000)
			}
			all = append(all, formatter.AppendRequest(nil, produceRequest("t", part, recs), int32(i))...)
		}
		r.write(fd, all)
		for i := range 10 {
			if p := produced(t, r.answer(fd, produceRequest("t", part, nil))); p.ErrorCode != 0 || p.BaseOffset != int64(i) {
				t.Fatalf("batch %d: %+v", i, p)
			}
		}
	}
	for _, c := range r.cores {
		if c.transforms.bytes != 0 || c.transforms.running() != 0 {
			t.Errorf("transforms: %d bytes, %d running", c.transforms.bytes, c.transforms.running())
		}
	}
}

// A fetch that is woken leaves no deadline behind, however far away it was.
func TestDeadlinesGo(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	a, b := r.connect(0), r.connect(0)
	for i := range 100 {
		f := fetchRequest("t", 0, int64(i), 1<<31-1)
		r.write(b, formatter.AppendRequest(nil, f, 42))
		r.ask(a, produceRequest("t", 0, records(1, "v")))
		r.answer(b, f)
	}
	if n := r.cores[0].timers.deadlines.Len(); n > 0 {
		t.Errorf("%d deadlines", n)
	}
}

// A fetch that waits for more bytes than there are holds none of them, and has them all at
// its deadline; one whose client is gone leaves no deadline.
func TestWaitingHoldsNothing(t *testing.T) {
	for cores := 1; cores <= 2; cores++ {
		r := newRig(t, cores)
		r.create("t", 2)
		a := r.connect(0)
		for part := range int32(2) {
			r.ask(a, produceRequest("t", part, records(5, "value")))
			b := r.connect(0)
			f := fetchRequest("t", part, 0, 1000)
			f.MinBytes = 1 << 20
			r.write(b, formatter.AppendRequest(nil, f, 42))
			r.ask(a, produceRequest("t", part, records(5, "value")))
			for i, c := range r.cores {
				if c.reads.pinned != 0 {
					t.Errorf("core %d of %d: %d bytes are held", i, cores, c.reads.pinned)
				}
			}
			if r.cores[0].reads.parked != 1 || len(r.ends[b].got) > 0 {
				t.Fatal("not waiting")
			}
			r.now.Mono += clock.Instant(1_001_000_000)
			r.run()
			if p := onePart(t, r.answer(b, f)); len(p.RecordBatches) != 2*len(records(5, "value")) {
				t.Fatalf("%d bytes at the deadline", len(p.RecordBatches))
			}
			f.MaxWaitMillis = 1 << 30
			r.write(b, formatter.AppendRequest(nil, f, 42))
			r.ends[b].shut = true
			r.feed(b)
			r.run()
			if r.cores[0].timers.deadlines.Len() > 0 {
				t.Error("a deadline is left")
			}
		}
	}
}

// A client that closes only its sending side gets all its answers, and then the end: a
// fetch that would wait for more is answered with what there is.
func TestHalfClosed(t *testing.T) {
	for cores := 1; cores <= 2; cores++ {
		r := newRig(t, cores)
		r.create("t", 2)
		a := r.connect(0)
		for part := range int32(2) {
			r.ask(a, produceRequest("t", part, records(5, "value")))
			b, live := r.connect(0), r.cores[0].net.Figures().Live
			f := fetchRequest("t", part, 0, 1<<30)
			f.MinBytes = 1 << 20
			p := produceRequest("t", part, records(1, "value"))
			r.write(b, formatter.AppendRequest(nil, f, 42))
			r.write(b, formatter.AppendRequest(nil, p, 42))
			if len(r.ends[b].got) > 0 {
				t.Fatal("answered before the end")
			}
			r.ends[b].shut = true
			r.feed(b)
			r.run()
			if got := onePart(t, r.answer(b, f)); len(got.RecordBatches) == 0 {
				t.Error("the fetch got nothing")
			}
			if code := r.answer(b, p).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
				t.Errorf("produce: code %d", code)
			}
			if n := r.cores[0].net.Figures().Live; n != live-1 {
				t.Errorf("%d connections, want %d", n, live-1)
			}
		}
	}
}

// Messages that do not fit the ring between two cores wait, and keep their order.
func TestMailboxOverflow(t *testing.T) {
	r := newRig(t, 2)
	const n = 5*queueSlots + 7
	var got []int
	r.cores[0].inbox.Post(func(c *Core) {
		for i := range n {
			c.call(1, func(*Core) { got = append(got, i) })
		}
	})
	for range 3 {
		r.turn(0)
	}
	if r.outs[0].Next > r.now.Mono {
		t.Error("messages wait, but the core does not come back for them")
	}
	r.run()
	if len(got) != n {
		t.Fatalf("%d of %d messages came", len(got), n)
	}
	for i := range got {
		if got[i] != i {
			t.Fatalf("message %d came as %d", got[i], i)
		}
	}
}

// The other core may have taken what fitted, and sleep.
func TestMessagesThatWaitedWakeTheirCore(t *testing.T) {
	r := newRig(t, 2)
	r.run()
	r.cores[0].inbox.Post(func(c *Core) {
		for range queueSlots + 7 {
			c.call(1, func(*Core) {})
		}
	})
	r.turn(0)
	r.turn(1)
	r.turn(0)
	if !slices.ContainsFunc(r.outs[0].Ops, func(op netio.Op) bool { return op.Kind == netio.OpWake && op.Peer == 1 }) {
		t.Error("the last ones came without a wake-up")
	}
}

// A connection is counted out by the address that it was counted in by, though the kernel
// no longer names it.
func TestCountedByAddress(t *testing.T) {
	r := newRig(t, 2)
	host := "10.1.1.1"
	for _, c := range r.cores {
		c.addrs = func(int32) (string, string) { return "127.0.0.1", host }
	}
	for range 4 {
		r.nextFd++
		r.ends[r.nextFd] = &end{core: -1}
		host = "10.1.1.1"
		r.complete(0, netio.MakeTag(conn.TagAccept, 0, 0), int(r.nextFd))
		r.done[0][len(r.done[0])-1].More = true
		r.turn(0)
		host = "" // the peer is gone before the other core looks
		r.run()
	}
	if n, hosts := r.cores[0].net.Counted(); n != 4 || hosts != 1 {
		t.Fatalf("%d connections of %d hosts", n, hosts)
	}
	for fd := range r.ends {
		r.ends[fd].shut = true
		r.feed(fd) // end of stream
	}
	r.run()
	if n, hosts := r.cores[0].net.Counted(); n != 0 || hosts != 0 {
		t.Errorf("%d connections of %d hosts are counted", n, hosts)
	}
}

// Requests larger than what storage has room for at once are taken piece by piece.
func TestRequestBeyondRoom(t *testing.T) {
	const n, parts = 40, 3
	r := newRig(t, 1)
	r.create("t", parts)
	r.cores[0].limitMemory(12 << 20) // 4 of them are the journal's buffers
	fd := r.connect(0)
	value := string(make([]byte, 900_000))
	req := produceRequest("t", 0, records(1, value))
	for p := int32(1); p < parts; p++ {
		more := req.Topics[0].Partitions[0]
		more.Partition = p
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, more)
	}
	for i := range n {
		r.ends[fd].in = append(r.ends[fd].in, formatter.AppendRequest(nil, req, int32(i))...)
	}
	r.feed(fd)
	for range 5000 {
		r.run()
		r.now.Mono += 1_000_000
	}
	for range n {
		for _, p := range r.answer(fd, req).(*kmsg.ProduceResponse).Topics[0].Partitions {
			if p.ErrorCode != 0 {
				t.Fatalf("partition %d: %v", p.Partition, protocol.Code(p.ErrorCode))
			}
		}
	}
}

// While memory is short, who stalls in the middle of a request or does not read goes; who
// only waits stays.
func TestStalledGo(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	idle, half, parked := r.connect(0), r.connect(0), r.connect(0)
	frame := formatter.AppendRequest(nil, produceRequest("t", 0, records(1, "v")), 1)
	r.write(half, frame[:len(frame)/2])
	r.write(parked, formatter.AppendRequest(nil, fetchRequest("t", 0, 0, 1<<30), 1))
	c := r.cores[0]
	pass := func() {
		for range 30 {
			r.now.Mono += clock.Instant(1_000_000_000)
			r.run()
		}
	}
	pass()
	if r.ends[half].shut {
		t.Fatal("closed though memory is not short")
	}
	c.reads.pinned = c.pinMax() // as if readers held it
	pass()
	if !r.ends[half].shut {
		t.Error("a stalled request holds its memory on")
	}
	if r.ends[idle].shut || r.ends[parked].shut {
		t.Error("a connection that only waits was closed")
	}
	c.reads.pinned = 0
}

// A reader of a few bytes keeps the whole buffer they are in: that is what counts, once for
// all its readers.
func TestReadersHoldWholeBuffers(t *testing.T) {
	r := newRig(t, 1)
	r.create("t", 1)
	r.ask(r.connect(0), produceRequest("t", 0, records(1, "value")))
	c := r.cores[0]
	l := c.shard.Find(protocol.TopicPartition{Topic: c.topics.byName["t"].meta.ID})
	var subs [2]readSub
	for i := range subs {
		s := &subs[i]
		s.extents, _ = l.Locate(0, 1, 1<<20, true, nil)
		if n := c.reads.pin(s.extents); n == 0 || n > 200 {
			t.Fatalf("%d bytes were read", n)
		}
	}
	if want := len(subs[0].extents[0].Buf.Mem); c.reads.pinned != want {
		t.Errorf("%d bytes are counted, readers hold %d", c.reads.pinned, want)
	}
	for i := range subs {
		c.reads.letGo(c, &subs[i])
	}
	if c.reads.pinned != 0 {
		t.Errorf("%d bytes are counted when nobody reads", c.reads.pinned)
	}
}
