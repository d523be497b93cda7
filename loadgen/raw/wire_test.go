package raw

import (
	"testing"

	"millrace/loadgen/workload"
	"millrace/protocol"
	"millrace/protocol/batch"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// behind is what follows a request's header, of a frame that says its length.
func behind(t *testing.T, frame []byte) []byte {
	t.Helper()
	if int(be.Uint32(frame)) != len(frame)-frameHead {
		t.Errorf("the frame says %d of %d bytes", be.Uint32(frame), len(frame)-frameHead)
	}
	return frame[frameHead+8+2+len(clientID):]
}

func TestProduceErrorIsWhereItIsLookedFor(t *testing.T) {
	resp := kmsg.NewPtrProduceResponse()
	resp.SetVersion(produceVersion)
	topic := kmsg.NewProduceResponseTopic()
	topic.Topic = "topic"
	p := kmsg.NewProduceResponseTopicPartition()
	p.Partition, p.ErrorCode, p.BaseOffset = 3, 19, 1<<40
	topic.Partitions = append(topic.Partitions, p)
	resp.Topics = append(resp.Topics, topic)
	body, at := resp.AppendTo(nil), produceErrorAt("topic")
	if be.Uint16(body[at:]) != 19 || be.Uint64(body[at+2:]) != 1<<40 {
		t.Errorf("not at %d of %x", at, body)
	}
}

// A request's memory is used again, and nothing of the one before is in it.
func TestFetchRequestIsWhatItSays(t *testing.T) {
	w := workload.New(workload.Consume)
	w.ReadCommitted = true
	q := newFetch(&w)
	for range 2 {
		q.Topics = q.Topics[:0]
		want(&q, "a", 1, 10, 100)
		want(&q, "a", 2, 20, 200)
		want(&q, "b", 0, 1<<40, 300)
		var r kmsg.FetchRequest
		r.SetVersion(fetchVersion)
		if err := r.ReadFrom(behind(t, formatter.AppendRequest(nil, &q, 1))); err != nil {
			t.Fatal(err)
		}
		if len(r.Topics) != 2 || len(r.Topics[0].Partitions) != 2 || r.IsolationLevel != 1 ||
			r.MaxWaitMillis != 500 || r.MaxBytes != 1<<20 || r.SessionEpoch != -1 ||
			r.Topics[0].Partitions[1].FetchOffset != 20 || r.Topics[1].Topic != "b" ||
			r.Topics[1].Partitions[0].FetchOffset != 1<<40 || r.Topics[1].Partitions[0].PartitionMaxBytes != 300 {
			t.Errorf("request %+v", r)
		}
	}
}

func fetchAnswerBytes() []byte {
	resp := kmsg.NewPtrFetchResponse()
	resp.SetVersion(fetchVersion)
	topic := kmsg.NewFetchResponseTopic()
	topic.Topic = "t"
	for i := range int32(2) {
		p := kmsg.NewFetchResponseTopicPartition()
		p.Partition, p.HighWatermark, p.LogStartOffset = i, 9, 4
		p.RecordBatches = []byte("records")
		p.AbortedTransactions = make([]kmsg.FetchResponseTopicPartitionAbortedTransaction, 2)
		topic.Partitions = append(topic.Partitions, p)
	}
	resp.Topics = append(resp.Topics, topic)
	return resp.AppendTo(nil)
}

func FuzzFetchAnswer(f *testing.F) {
	whole := fetchAnswerBytes()
	f.Add(whole)
	f.Add(whole[:len(whole)-9])
	n := 0
	code, err := fetchAnswer(whole, func(p fetched) error {
		if p.topic != "t" || p.partition != int32(n) || p.high != 9 || string(p.records) != "records" {
			f.Errorf("read %+v", p)
		}
		n++
		return nil
	})
	if err != nil || code != protocol.None || n != 2 {
		f.Errorf("%d partitions, %v, %v", n, code, err)
	}
	for cut := range whole {
		if _, err := fetchAnswer(whole[:cut], func(fetched) error { return nil }); err == nil {
			f.Errorf("%d of %d bytes were taken for whole", cut, len(whole))
		}
	}
	f.Add([]byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0xff, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, body []byte) {
		sum := 0
		_, _ = fetchAnswer(body, func(p fetched) error {
			if sum += len(p.records) + len(p.topic); len(p.records) > len(body) {
				t.Errorf("%d bytes of records in %d", len(p.records), len(body))
			}
			return nil
		})
	})
}

// recipeFor is a lane's recipe without a run.
func recipeFor(t *testing.T, w *workload.Workload) *recipe {
	t.Helper()
	r := &run{w: w, places: w.Places(), lanes: 1, codec: codecs[w.Codec], id: 7}
	c, err := newRecipe(r, 0)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Every form of a batch that leaves is one that brokers take.
func TestSlotsAreValidBatches(t *testing.T) {
	s := workload.New(workload.Produce)
	s.Size = workload.Sizes{Kind: workload.SizeUniform, From: 40, To: 400}
	s.Payload.Random, s.Batch = 0.5, workload.Batch{Records: 9}
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		for _, stamped := range []bool{false, true} {
			for _, cut := range []bool{false, true} {
				w := s.Clone()
				w.Codec, w.Stamp = codec, stamped
				if cut {
					w.Linger, w.Rate = 1, workload.Rate{PerSecond: 1000}
				}
				c := recipeFor(t, &w)
				slots, err := c.slots([]int{0, 3}, 4)
				if err != nil {
					t.Fatal(err)
				}
				for i := range 12 {
					one := &slots[i%len(slots)]
					one.n = one.records
					if cut {
						one.n = 1 + i%one.records
					}
					if err := c.encode(one, int64(1000*(i+1))); err != nil {
						t.Fatal(err)
					}
					checkSlot(t, c, one)
				}
			}
		}
	}
}

func checkSlot(t *testing.T, c *recipe, s *slot) {
	t.Helper()
	var r kmsg.ProduceRequest
	r.SetVersion(produceVersion)
	if err := r.ReadFrom(behind(t, s.frame)); err != nil {
		t.Fatal(err)
	}
	p := r.Topics[0].Partitions[0]
	v, rest, err := batch.Next(p.Records)
	if err != nil || len(rest) > 0 || int(p.Partition) != s.place || r.Topics[0].Topic != "load" || r.Acks != 1 {
		t.Fatalf("batch: %v, %d bytes behind it; partition %d; request %+v", err, len(rest), p.Partition, r)
	}
	limits := &batch.Limits{MaxBytes: 1 << 20, Version: 12, Now: s.millis, BeforeMax: 1, AfterMax: 1}
	code, _ := batch.Validate(v, limits)
	if code == protocol.None {
		code, _ = batch.Inspect(v, limits, 1<<20)
	}
	if code != protocol.None {
		t.Errorf("%s, stamped %v, %d of %d messages: %v, crc %v", c.codec, c.stamped, s.n, s.records, code,
			v.CheckCRC())
	}
	if int(v.Count()) != s.n || v.BaseTimestamp() != s.millis || v.Codec() != c.codec {
		t.Errorf("%d messages at %d with %v; want %d at %d with %v", v.Count(), v.BaseTimestamp(),
			v.Codec(), s.n, s.millis, c.codec)
	}
}

// Keyed messages are where Kafka's own clients put them.
func TestKeysGoToTheirPartitions(t *testing.T) {
	w := workload.New(workload.Produce)
	w.Keys, w.Partitions = workload.Keys{Kind: workload.KeysRandom, N: 500}, 4
	c := recipeFor(t, &w)
	slots, err := c.slots([]int{0, 1, 2, 3}, 8)
	if err != nil {
		t.Fatal(err)
	}
	seen, messages := map[int]bool{}, 0
	for i := range slots {
		s := &slots[i]
		seen[s.place] = true
		v := batch.View(s.buf[s.batchAt : s.batchAt+s.size])
		for it := v.Records(v.RecordBytes()); it.Next(); messages++ {
			if p := workload.PartitionOf(it.Record.Key, 4); p != s.place {
				t.Fatalf("key %s of partition %d is in a batch for %d", it.Record.Key, p, s.place)
			}
		}
	}
	if len(seen) != 4 || messages < enoughMessages {
		t.Errorf("%d partitions, %d messages", len(seen), messages)
	}
}

func TestDealSpreadsPartitions(t *testing.T) {
	for _, c := range []struct{ brokers, lanes, places, inFlight int }{
		{1, 4, 8, 8}, {1, 4, 8, 1}, {1, 3, 100, 4}, {3, 4, 8, 8}, {3, 7, 1000, 2}, {2, 2, 1, 5},
	} {
		w := workload.New(workload.Produce)
		w.InFlight = c.inFlight
		r := &run{w: &w, lanes: c.lanes}
		to := &routing{brokers: make([]broker, c.brokers), leaders: make([]int32, c.places)}
		for p := range to.leaders {
			to.leaders[p] = int32(p % c.brokers)
		}
		for i := range to.brokers {
			to.brokers[i].id = int32(i)
		}
		r.deal(to)
		seen, weight := map[int]bool{}, 0.0
		for _, s := range to.shares {
			weight += s.weight
			if s.least < c.inFlight || len(s.places) == 0 {
				t.Errorf("%+v: share %+v", c, s)
			}
			for _, p := range s.places {
				seen[p] = true
				if to.leaders[p] != s.broker.id {
					t.Errorf("%+v: partition %d at broker %d", c, p, s.broker.id)
				}
			}
		}
		if len(seen) != c.places || weight < float64(c.lanes)*0.999 || weight > float64(c.lanes)*1.001 {
			t.Errorf("%+v: %d partitions have a connection, the weights are %v", c, len(seen), weight)
		}
	}
}
