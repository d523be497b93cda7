package engine

import (
	"bytes"
	"encoding/binary"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"millrace/internal/clock"
	"millrace/internal/spare"
	"millrace/protocol"
)

// large is a Produce request of about so many bytes, to a topic that does not exist.
func largeRequest(size int) []byte {
	return formatter.AppendRequest(nil, produceRequest("none", 0, make([]byte, size)), 42)
}

// pass lets seconds go by, in which a connection may get some bytes of a frame each.
func (r *rig) pass(seconds int, each ...func()) {
	for range seconds {
		r.now.Mono += clock.Instant(1_000_000_000)
		for _, f := range each {
			f()
		}
		r.run()
	}
}

// What a length says takes no memory; what has come does.
func TestPromisesTakeNothing(t *testing.T) {
	r := newRig(t, 1)
	c := r.cores[0]
	r.run()
	before := c.pool.Held()
	for range 200 {
		r.write(r.connect(0), binary.BigEndian.AppendUint32(nil, 90<<20))
	}
	if held := c.pool.Held() - before; held > 200*16<<10 {
		t.Errorf("%d bytes are held for 200 lengths", held)
	}
	fd := r.connect(0)
	r.write(fd, largeRequest(8 << 20)[:3<<20])
	if held := c.net.Figures().LargeBytes; held < 3<<20 || held > 6<<20 {
		t.Errorf("%d bytes are held for 3 MiB", held)
	}
}

// Large frames that are all half here, and hold what memory there is for them, are finished
// one after the other; small ones and new connections do not wait for them.
func TestHalfFramesFinish(t *testing.T) {
	r := newRig(t, 1)
	c, frame := r.cores[0], largeRequest(3<<20)
	c.pool.SetBudget(32 << 20)
	var fds []int32
	for range 40 {
		fds = append(fds, r.connect(0))
		r.write(fds[len(fds)-1], frame[:len(frame)/2])
	}
	if c.net.Figures().LargeWaiting == 0 {
		t.Fatal("nobody waits for memory")
	}
	r.create("t", 1)
	if p := produced(t, r.ask(r.connect(0), produceRequest("t", 0, records(1, strings.Repeat("v", 50_000))))); p.ErrorCode != 0 {
		t.Fatalf("a small request: code %d", p.ErrorCode)
	}
	for i := len(fds) - 1; i >= 0; i-- { // the eldest last
		r.write(fds[i], frame[len(frame)/2:])
	}
	r.pass(1)
	for i, fd := range fds {
		if r.ends[fd].shut || len(r.ends[fd].got) == 0 {
			t.Fatalf("request %d was not answered: %d bytes of large frames, %d wait", i, c.net.Figures().LargeBytes, c.net.Figures().LargeWaiting)
		}
		p := produced(t, r.answer(fd, produceRequest("none", 0, nil)))
		if protocol.Code(p.ErrorCode) != protocol.UnknownTopicOrPartition {
			t.Fatalf("code %d", p.ErrorCode)
		}
	}
	r.pass(4)
	if c.net.Figures().LargeBytes != 0 {
		t.Errorf("%d bytes are held after all", c.net.Figures().LargeBytes)
	}
}

// Half frames that never come on give way to those that do.
func TestStalledLargeFramesGiveWay(t *testing.T) {
	r := newRig(t, 1)
	c, frame := r.cores[0], largeRequest(3<<20)
	c.pool.SetBudget(32 << 20)
	for range 40 {
		r.write(r.connect(0), frame[:len(frame)/2])
	}
	honest := r.connect(0)
	r.write(honest, frame)
	if len(r.ends[honest].got) > 0 {
		t.Fatal("memory is not short")
	}
	r.pass(60)
	if r.ends[honest].shut || len(r.ends[honest].got) == 0 {
		t.Errorf("no answer after 60 s: %d bytes of large frames, %d wait", c.net.Figures().LargeBytes, c.net.Figures().LargeWaiting)
	}
	r.pass(60)
	if c.net.Figures().Large != 0 || c.net.Figures().LargeBytes != 0 {
		t.Errorf("%d bytes of large frames, %d wait", c.net.Figures().LargeBytes, c.net.Figures().LargeWaiting)
	}
}

// A frame that does not come on ends with its connection, and the log says why. Who
// is slow, idle between frames, or not read by us stays.
func TestFloorOfProgress(t *testing.T) {
	r := newRig(t, 1)
	var log bytes.Buffer
	c := r.cores[0]
	c.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	frame := largeRequest(4 << 20)
	stalled, slow, small, idle := r.connect(0), r.connect(0), r.connect(0), r.connect(0)
	r.write(stalled, frame[:100_000])
	r.write(slow, frame[:100_000])
	r.write(small, largeRequest(50_000)[:30_000])
	r.write(idle, frame)
	at := 100_000
	r.pass(60, func() {
		r.ends[slow].in = append(r.ends[slow].in, frame[at:at+32_768]...)
		at += 32_768
		r.feed(slow)
	})
	if !r.ends[stalled].shut || !r.ends[small].shut {
		t.Error("a request that does not come on holds its memory on")
	}
	for name, fd := range map[string]int32{"slow": slow, "idle": idle} {
		if r.ends[fd].shut {
			t.Errorf("the %s one was closed", name)
		}
	}
	for _, want := range []string{"4194", "request.stall.ms"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log does not say %q: %s", want, log.String())
		}
	}
	r.write(slow, frame[at:])
	if len(r.ends[slow].got) == 0 {
		t.Error("the slow one got no answer")
	}
}

// Readers that take answers and do not read them, or next to nothing of them, neither keep
// small reads out nor hold memory on.
func TestUnreadAnswersGiveWay(t *testing.T) {
	r := newRig(t, 1)
	c := r.cores[0]
	r.create("t", 2)
	w := r.connect(0)
	r.ask(w, produceRequest("t", 0, records(1, "small")))
	c.reads.pinned = c.pinMax() // as if readers held it
	f := fetchRequest("t", 0, 0, 1000)
	if p := onePart(t, r.ask(r.connect(0), f)); len(p.RecordBatches) == 0 {
		t.Error("a small read gets nothing")
	}
	if p := produced(t, r.ask(w, produceRequest("t", 0, records(1, strings.Repeat("v", 20_000))))); p.ErrorCode != 0 {
		t.Errorf("a small answer finds no memory: code %d", p.ErrorCode)
	}
	slow := r.connect(0)
	r.ends[slow].slow = true
	r.write(slow, formatter.AppendRequest(nil, fetchRequest("t", 0, 1, 1000), 42))
	r.pass(15, func() { r.take(slow, 100) })
	if !r.ends[slow].shut {
		t.Error("who reads 100 bytes a second holds its answer on while memory is short")
	}
	c.reads.pinned = 0
}

// What a request of many partitions has needed does not go to one of few, and of very many nothing is left.
func TestManyPartitionsAreForgotten(t *testing.T) {
	r := newRig(t, 2)
	r.create("t", 2)
	fd, c := r.connect(0), r.cores[0]
	for _, n := range []int{1, 1000, 2 * spare.Largest} {
		p := produceRequest("t", 0, nil)
		p.Topics[0].Partitions = slices.Repeat(p.Topics[0].Partitions, n)
		r.ask(fd, p)
		r.ask(fd, fetchOfMany("t", n, 0))
	}
	for n, kept := range map[int]int{1: 1, 1000: 1000, spare.Largest: 0, 2 * spare.Largest: 0} {
		p, f := cap(c.produces.spare.Get(n).parts), cap(c.fetches.spare.Get(n).items)
		if min(p, f) < kept || max(p, f) > 2*kept {
			t.Errorf("requests of %d partitions find room for %d and %d", n, p, f)
		}
	}
}

// What large frames hold when the budget shrinks is more than their new share. They are finished all the same, and
// then the budget follows.
func TestLargeFramesOutlastAShrink(t *testing.T) {
	const clients, parts, small = 8, 7, 32 << 20
	r := newRig(t, 1)
	r.create("t", parts)
	c, req := r.cores[0], produceRequest("t", 0, records(1, string(make([]byte, 1_000_000))))
	for p := int32(1); p < parts; p++ {
		more := req.Topics[0].Partitions[0]
		more.Partition = p
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, more)
	}
	c.limitMemory(4 * small)
	frame, fds := formatter.AppendRequest(nil, req, 1), []int32{}
	for range clients {
		fds = append(fds, r.connect(0))
		r.write(fds[len(fds)-1], frame[:len(frame)/2])
	}
	c.limitMemory(small)
	for _, fd := range fds {
		r.write(fd, frame[len(frame)/2:])
	}
	r.pass(60, func() { c.limitMemory(small) })
	for i, fd := range fds {
		if r.ends[fd].shut || len(r.ends[fd].got) == 0 {
			t.Fatalf("request %d was not answered: %+v", i, c.net.Figures())
		}
	}
	if c.pool.Budget() != small {
		t.Errorf("the budget is %d", c.pool.Budget())
	}
}
