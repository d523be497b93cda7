package engine

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// herd is clients that have all sent the same request, and read only when they are told to.
type herd struct {
	*rig
	req kmsg.Request
	fds []int32
}

const herdPartitions = 3000

// herdRig has 8 MiB for responses.
func herdRig(t *testing.T) *rig {
	r := newRig(t, 1)
	r.create("wide", herdPartitions)
	r.create("middle", 900)
	r.cores[0].pool.SetBudget(32 << 20)
	return r
}

func (r *rig) herd(n int, req kmsg.Request) *herd {
	h := &herd{rig: r, req: req}
	for range n {
		fd := r.connect(0)
		r.ends[fd].slow, h.fds = true, append(h.fds, fd)
		r.write(fd, formatter.AppendRequest(nil, req, 42))
	}
	return h
}

func (h *herd) closed() (n int) {
	for _, fd := range h.fds {
		if h.ends[fd].shut {
			n++
		}
	}
	return n
}

func (h *herd) wait(d time.Duration) {
	for end := h.now.Mono.Add(d); h.now.Mono < end; h.run() {
		h.now.Mono = h.now.Mono.Add(min(d, 100*time.Millisecond))
	}
}

// read takes all answers, and returns the last.
func (h *herd) read() (resp kmsg.Response) {
	h.t.Helper()
	if n := h.closed(); n > 0 {
		h.t.Fatalf("%d of %d connections are closed", n, len(h.fds))
	}
	for _, fd := range h.fds {
		h.ends[fd].slow = false
		h.take(fd, 1<<30)
		h.wait(10 * time.Millisecond)
		if resp = h.answer(fd, h.req); len(h.ends[fd].got) > 0 {
			h.t.Fatal("more than one answer")
		}
	}
	if f := h.cores[0].net.Figures(); f.Responses != 0 || f.Waiting != 0 {
		h.t.Fatalf("left: %+v", f)
	}
	return resp
}

func metadataOf(topic string) *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
}

// More clients ask at once than there is memory for answers. None is closed, and those who waited are told the same.
func TestHerdIsAnswered(t *testing.T) {
	offsets := &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "wide"}}}
	for i := range int32(herdPartitions) {
		offsets.Topics[0].Partitions = append(offsets.Topics[0].Partitions,
			kmsg.ListOffsetsRequestTopicPartition{Partition: i, Timestamp: -1})
	}
	for name, c := range map[string]struct {
		clients int
		req     kmsg.Request
	}{
		"built by a helper": {100, metadataOf("wide")},
		"built by the core": {400, metadataOf("middle")},
		"a wide request":    {100, offsets},
		"log directories":   {100, &kmsg.DescribeLogDirsRequest{Version: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			r := herdRig(t)
			want := r.ask(r.connect(0), c.req).AppendTo(nil)
			h := r.herd(c.clients, c.req)
			if f := r.cores[0].net.Figures(); f.Waiting == 0 || f.Responses > 8<<20 {
				t.Errorf("%+v", f)
			}
			if !slices.Equal(h.read().AppendTo(nil), want) {
				t.Fatal("the last one is told something else")
			}
		})
	}
}

// fetchOfMany asks for the first n partitions.
func fetchOfMany(topic string, n int, waitMillis int32) *kmsg.FetchRequest {
	req := fetchRequest(topic, 0, 0, waitMillis)
	parts := slices.Repeat(req.Topics[0].Partitions, n)
	for i := range parts {
		parts[i].Partition = int32(i)
	}
	req.Topics[0].Partitions = parts
	return req
}

// One record wakes them all.
func TestHerdOfWideFetches(t *testing.T) {
	r := herdRig(t)
	h, recs := r.herd(60, fetchOfMany("wide", herdPartitions, 10_000)), records(1, "news")
	r.ask(r.connect(0), produceRequest("wide", 7, recs))
	runtime.GC()
	got := h.read().(*kmsg.FetchResponse).Topics[0].Partitions
	if len(got) != herdPartitions || len(got[7].RecordBatches) != len(recs) {
		t.Fatalf("%d partitions, %+v", len(got), got[7])
	}
}

// Wide fetches that are due together are answered turn by turn, and a narrow one does not wait for them.
func TestWideFetchesTakeTurns(t *testing.T) {
	r := herdRig(t)
	wide := r.herd(10, fetchOfMany("wide", herdPartitions, 100))
	narrow := r.herd(1, fetchOfMany("wide", 1, 101))
	r.now.Mono = r.now.Mono.Add(time.Second)
	if r.turn(0); r.cores[0].reads.parked != 9 || r.ends[narrow.fds[0]].send == nil {
		t.Fatalf("%d wait after one turn", r.cores[0].reads.parked)
	}
	r.take(narrow.fds[0], 1<<30)
	if r.run(); r.cores[0].reads.parked != 0 {
		t.Fatalf("the core sleeps while %d are due", r.cores[0].reads.parked)
	}
	wide.read()
}

// Beyond the limit wide fetches are throttled, and narrow ones are not. Neither long waits nor answers that are never
// read keep it so.
func TestWideFetchesAreBounded(t *testing.T) {
	r := herdRig(t)
	w, req := &r.cores[0].fetches.wide, fetchOfMany("wide", herdPartitions, 600_000)
	w.most = 4 * herdPartitions
	h, honest := r.herd(20, req), r.connect(0)
	if w.full != w.most+herdPartitions {
		t.Fatalf("%d partitions are held", w.full)
	}
	r.write(honest, formatter.AppendRequest(nil, req, 42))
	if len(r.ends[honest].got) > 0 {
		t.Fatal("a client that knows of no throttling would turn in a circle")
	}
	h.wait(fetchThrottle)
	if got := r.answer(honest, req).(*kmsg.FetchResponse); got.ErrorCode != 0 || got.ThrottleMillis == 0 || len(got.Topics) > 0 {
		t.Fatalf("%+v", got)
	}
	served := func(n int) {
		t.Helper()
		got := r.ask(honest, fetchOfMany("wide", n, 0)).(*kmsg.FetchResponse)
		if got.ThrottleMillis != 0 || len(got.Topics[0].Partitions) != n {
			t.Fatalf("%+v", got)
		}
	}
	served(wideFrom - 1)
	if h.wait(25 * time.Second); w.full != w.most/2 {
		t.Fatalf("%d partitions are held", w.full)
	}
	served(herdPartitions)
}

// A request of a few bytes stands for all partitions of its session, and any number of connections may send one.
func TestFetchesOfOneSessionAreBounded(t *testing.T) {
	r := herdRig(t)
	w, req := &r.cores[0].fetches.wide, fetchOfMany("wide", herdPartitions, 0)
	w.most, req.SessionEpoch = 4*herdPartitions, 0
	req.SessionID = r.ask(r.connect(0), req).(*kmsg.FetchResponse).SessionID
	req.Topics, req.MaxWaitMillis = nil, 600_000
	for req.SessionEpoch = 1; req.SessionEpoch <= 5; req.SessionEpoch++ {
		r.herd(1, req)
	}
	got := r.ask(r.connect(0), req).(*kmsg.FetchResponse)
	if protocol.Code(got.ErrorCode) != protocol.InvalidFetchSessionEpoch || w.incremental != w.most+herdPartitions {
		t.Fatalf("%d partitions are held; %+v", w.incremental, got)
	}
	r.ask(r.connect(0), fetchOfMany("wide", herdPartitions, 0))
}

// Clients that never read hold up nobody whose answers are smaller, and others for a bounded time.
func TestHerdThatDoesNotRead(t *testing.T) {
	r := herdRig(t)
	h, honest := r.herd(200, metadataOf("wide")), r.connect(0)
	r.ask(honest, metadataOf("middle"))
	r.ask(honest, produceRequest("wide", 0, records(1, "v")))
	if h.wait(15 * time.Second); h.closed() == 0 || h.closed() > 20 {
		t.Fatalf("%d are closed, where those with an answer were to be", h.closed())
	}
	r.write(honest, formatter.AppendRequest(nil, h.req, 42))
	if h.wait(30 * time.Second); h.closed() != len(h.fds) {
		t.Fatalf("%d are closed", h.closed())
	}
	r.answer(honest, h.req)
}
