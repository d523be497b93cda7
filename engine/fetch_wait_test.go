package engine

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/raftmeta"
)

// fetcher is a client that fetches by name or, from version 13 on, by topic id.
type fetcher struct {
	*rig
	fd      int32
	version int16
	session int32
	epoch   int32
}

// wanted is one partition of a fetch.
type wanted struct {
	topic string
	id    protocol.TopicID
	part  int32
	at    int64
	epoch int32
}

const fetcherWait = 700 // ms

func (f *fetcher) request(list ...wanted) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes, req.MaxBytes = f.version, fetcherWait, 1, 1<<20
	req.SessionID, req.SessionEpoch = f.session, f.epoch
	for _, w := range list {
		rt := kmsg.NewFetchRequestTopic()
		rt.Topic, rt.TopicID = w.topic, w.id
		rp := kmsg.NewFetchRequestTopicPartition()
		rp.Partition, rp.FetchOffset, rp.PartitionMaxBytes = w.part, w.at, 1<<20
		rp.CurrentLeaderEpoch = w.epoch
		rt.Partitions = append(rt.Partitions, rp)
		req.Topics = append(req.Topics, rt)
	}
	return req
}

// fetch asks, and says which codes came and whether only at the deadline.
func (f *fetcher) fetch(list ...wanted) (codes []int16, waited bool) {
	f.t.Helper()
	req := f.request(list...)
	f.write(f.fd, formatter.AppendRequest(nil, req, 42))
	return f.codes(req)
}

func (f *fetcher) codes(req *kmsg.FetchRequest) (codes []int16, waited bool) {
	f.t.Helper()
	if waited = len(f.ends[f.fd].got) == 0; waited {
		f.now.Mono += clock.Instant(fetcherWait+1) * 1_000_000
		f.run()
	}
	resp := f.answer(f.fd, req).(*kmsg.FetchResponse)
	if resp.ErrorCode != 0 {
		return []int16{resp.ErrorCode}, waited
	}
	if f.epoch >= 0 {
		f.session, f.epoch = resp.SessionID, f.epoch+1
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 && (p.HighWatermark != -1 || p.LogStartOffset != -1) {
				f.t.Errorf("code %d comes with offsets: %+v", p.ErrorCode, p)
			}
			codes = append(codes, p.ErrorCode)
		}
	}
	return codes, waited
}

// expect is one fetch: its codes, and whether they come at once.
func (f *fetcher) expect(what string, atOnce bool, codes []int16, list ...wanted) {
	f.t.Helper()
	got, waited := f.fetch(list...)
	if !slices.Equal(got, codes) || waited == atOnce {
		f.t.Errorf("v%d, %d cores, %s: codes %d, at once %t; want %d, %t", f.version, len(f.cores),
			what, got, !waited, codes, atOnce)
	}
}

func eachFetcher(t *testing.T, run func(f *fetcher, good, other wanted)) {
	for cores := 1; cores <= 2; cores++ {
		for _, version := range []int16{4, 12, 13, 18} {
			r := newRig(t, cores)
			f := &fetcher{rig: r, fd: r.connect(0), version: version, epoch: -1}
			good, other := wanted{topic: "good", epoch: -1}, wanted{topic: "other", epoch: -1}
			good.id, other.id = r.create("good", 4), r.create("other", 4)
			if version >= 13 {
				good.topic, other.topic = "", ""
			}
			run(f, good, other)
		}
	}
}

// with is a partition of the same topic.
func (w wanted) with(part int32, at int64, epoch int32) wanted {
	w.part, w.at, w.epoch = part, at, epoch
	return w
}

// Partitions that nobody knows ride until the others have enough, or the deadline; those that
// cannot be read end the wait, as in Kafka. What only repeats the last answer waits.
func TestFailuresOfFetchedPartitions(t *testing.T) {
	eachFetcher(t, func(f *fetcher, good, other wanted) {
		unknown := wanted{topic: "unknown", epoch: -1}
		noTopic := int16(protocol.UnknownTopicOrPartition)
		if f.version >= 13 {
			unknown = wanted{id: protocol.TopicID{9}, epoch: -1}
			noTopic = int16(protocol.UnknownTopicId)
		}
		noPart := int16(protocol.UnknownTopicOrPartition)
		f.expect("unknown beside a good one", false, []int16{0, noTopic}, good, unknown)
		f.expect("the same again", false, []int16{0, noTopic}, good, unknown)
		f.expect("no such partition", false, []int16{0, noPart}, good, good.with(4, 0, -1))
		f.expect("a partition below zero", false, []int16{0, noPart}, good, good.with(-1, 0, -1))
		f.expect("nothing else", true, []int16{noTopic}, unknown)
		for range 3 {
			f.expect("nothing else, again", false, []int16{noTopic}, unknown)
		}
		for _, x := range []struct {
			code protocol.Code
			bad  wanted
		}{
			{protocol.OffsetOutOfRange, other.with(1, 5, -1)},
			{protocol.OffsetOutOfRange, other.with(2, -1, -1)},
			{protocol.UnknownLeaderEpoch, other.with(1, 0, 7)},
		} {
			if f.version < 9 && x.bad.epoch >= 0 {
				continue // has no epochs
			}
			f.expect("a failure", true, []int16{0, int16(x.code)}, good, x.bad)
			f.expect("the same failure", false, []int16{0, int16(x.code)}, good, x.bad)
			f.expect("in another order", false, []int16{int16(x.code), 0}, x.bad, good)
			f.expect("another failure", true, []int16{0, 1, int16(x.code)}, good, other.with(3, 9, -1), x.bad)
		}
		f.expect("no partitions", true, nil)
		f.expect("no partitions, again", false, nil)
	})
}

// Records of others end the wait of those who cannot have any.
func TestRecordsBesideFailures(t *testing.T) {
	eachFetcher(t, func(f *fetcher, good, other wanted) {
		bad := other.with(1, 5, -1)
		f.expect("a failure", true, []int16{0, 1}, good, bad)
		req := f.request(good, bad, other.with(9, 0, -1))
		f.fetch(good, bad, other.with(9, 0, -1))
		f.write(f.fd, formatter.AppendRequest(nil, req, 42))
		if len(f.ends[f.fd].got) > 0 {
			t.Fatalf("v%d: answered without news", f.version)
		}
		by := f.connect(0)
		if got := produced(t, f.ask(by, produceRequest("good", 0, records(1, "x")))); got.ErrorCode != 0 {
			t.Fatalf("produce: %+v", got)
		}
		if codes, waited := f.codes(req); waited || !slices.Equal(codes, []int16{0, 1, 3}) {
			t.Errorf("v%d: codes %d, waited %t", f.version, codes, waited)
		}
	})
}

func (f *fetcher) deleteTopic(id protocol.TopicID) {
	f.quorum.Propose(raftmeta.DeleteTopics{IDs: []protocol.TopicID{id}}, func(raftmeta.Outcome, error) {})
	f.run()
}

// A session tells a topic that was deleted (3), one that was made again (103) and one that it
// never knew (100) from each other, and tells each once without being asked to wait.
func TestFetchOfDeletedTopics(t *testing.T) {
	eachFetcher(t, func(f *fetcher, good, other wanted) {
		if f.version < 7 {
			return // has no sessions
		}
		f.epoch = 0
		f.expect("both are there", false, []int16{0, 0}, good, other)
		req := f.request()
		f.write(f.fd, formatter.AppendRequest(nil, req, 42))
		f.deleteTopic(other.id)
		if codes, waited := f.codes(req); waited || !slices.Equal(codes, []int16{3}) {
			t.Errorf("v%d: deleted under a fetch: codes %d, waited %t", f.version, codes, waited)
		}
		f.expect("deleted", false, []int16{3})
		f.expect("still deleted", false, []int16{3})
		f.create("other", 4)
		if f.version < 13 {
			f.expect("made again, by name", false, []int16{0})
			return
		}
		f.expect("made again", true, []int16{103})
		f.expect("still another one", false, []int16{103})
		f.session, f.epoch = 0, 0
		f.expect("a new session", false, []int16{0, 100}, good, other)
	})
}

// A client that goes on with a session that is not there is told so once, and then waits.
func TestFetchOfUnknownSession(t *testing.T) {
	eachFetcher(t, func(f *fetcher, good, _ wanted) {
		if f.version < 7 {
			return
		}
		f.session, f.epoch = 77, 3
		gone := []int16{int16(protocol.FetchSessionIdNotFound)}
		f.expect("no such session", true, gone, good)
		f.expect("no such session, again", false, gone, good)
	})
}

// failReads ends every read of the disk that waits with an error, until none is left.
func (r *rig) failReads() {
	for busy := true; busy; {
		busy = false
		for i, ops := range r.parked {
			r.parked[i] = nil
			for _, op := range ops {
				busy = true
				r.complete(i, op.Tag, -int(syscall.EIO))
			}
		}
		r.run()
	}
}

// A disk that cannot read is told at once, in a code that the client knows, and not again and
// again; the other partitions go on.
func TestFetchFromFailingDisk(t *testing.T) {
	r, fd, _ := coldRig(t, 1)
	r.unread = true
	r.fs.SetPages(vfs.NoPages) // all reads are the ring's
	for _, version := range []int16{12, 5} {
		req := fetchRequest("t", 0, 0, fetcherWait)
		req.Version = version
		want := int16(protocol.KafkaStorageError)
		if version <= 5 {
			want = int16(protocol.NotLeaderOrFollower)
		}
		for turn := range 3 {
			r.write(fd, formatter.AppendRequest(nil, req, 42))
			r.failReads()
			again := turn > 0 || version <= 5
			if (len(r.ends[fd].got) == 0) != again {
				t.Fatalf("v%d, turn %d: waits %t", version, turn, !again)
			}
			if again {
				r.now.Mono += clock.Instant(fetcherWait+1) * 1_000_000
				r.run()
				r.failReads()
			}
			if p := onePart(t, r.answer(fd, req)); p.ErrorCode != want {
				t.Fatalf("v%d, turn %d: code %d", version, turn, p.ErrorCode)
			}
		}
	}
}

// What a failing partition was expected to bring does not keep another one's batch out of every answer.
func TestFailingPartitionStarvesNoOther(t *testing.T) {
	r, fd, _ := coldRig(t, 2)
	parts := r.cores[0].topics.byName["t"].parts
	if parts[0].core == parts[1].core {
		t.Fatal("one core has both")
	}
	large := records(1, strings.Repeat("x", 900_000))
	r.says(r.ask(fd, produceRequest("t", 1, large)))
	r.unread = true
	r.fs.SetPages(vfs.NoPages)
	req := coldFetch(2, 0, 1<<20, 1<<20)
	req.Topics[0].Partitions[0].PartitionMaxBytes, req.Topics[0].Partitions[1].FetchOffset = 400_000, 16
	r.write(fd, formatter.AppendRequest(nil, req, 42))
	r.failReads()
	got := r.answer(fd, req).(*kmsg.FetchResponse).Topics[0].Partitions
	if got[0].ErrorCode != int16(protocol.KafkaStorageError) || len(got[1].RecordBatches) != len(large) {
		t.Errorf("code %d, and %d bytes of the other", got[0].ErrorCode, len(got[1].RecordBatches))
	}
}

// Nor where it has taken the whole limit for its estimate.
func TestFailingPartitionGivesTheLimitBack(t *testing.T) {
	for cores := 1; cores <= 2; cores++ {
		r, fd, _ := coldRig(t, cores)
		large := records(1, strings.Repeat("x", 900_000))
		r.says(r.ask(fd, produceRequest("t", 1, large)))
		r.unread = true
		r.fs.SetPages(vfs.NoPages)
		req := coldFetch(2, 0, 500_000, 500_000)
		req.Topics[0].Partitions[1].FetchOffset = 16
		r.write(fd, formatter.AppendRequest(nil, req, 42))
		r.failReads()
		got := r.answer(fd, req).(*kmsg.FetchResponse).Topics[0].Partitions
		if got[0].ErrorCode != int16(protocol.KafkaStorageError) || len(got[1].RecordBatches) != len(large) {
			t.Errorf("%d cores: code %d, and %d bytes of the other", cores, got[0].ErrorCode, len(got[1].RecordBatches))
		}
	}
}

func TestFetchThatWaitsHearsOfALogSetAside(t *testing.T) {
	r := newRigWith(t, 1, func(cfg *Config) {
		cfg.FS = vfs.Faulty(cfg.FS, &vfs.Rule{Name: "/t-0", Calls: vfs.CallOpen, Err: syscall.EACCES})
	})
	r.create("t", 1)
	r.create("other", 1)
	by, fd, shard := r.connect(0), r.connect(0), r.cores[0].shard
	req, filler := fetchRequest("t", 0, 1, 100_000_000), records(1, strings.Repeat("v", 100_000))
	r.ask(by, produceRequest("t", 0, filler)) // it is in no file yet
	r.write(fd, formatter.AppendRequest(nil, req, 42))
	for i := 0; shard.Stats().Aside == 0; i++ {
		if len(r.ends[fd].got) > 0 || i == 1000 {
			t.Fatalf("the log is in service after %d s", i)
		}
		r.write(by, formatter.AppendRequest(nil, produceRequest("other", 0, filler), 42)) // until a checkpoint
		r.pass(1)
	}
	if len(r.ends[fd].got) == 0 {
		t.Fatal("it still waits")
	}
	p := r.answer(fd, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if code := protocol.Code(p.ErrorCode); code != protocol.KafkaStorageError {
		t.Error(code)
	}
}
