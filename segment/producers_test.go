package segment

import (
	"testing"
	"time"

	"millrace/protocol"
	"millrace/segment/producer"
)

// A replay, too: else a broker that ran out of memory would do so at each start.
func TestProducersStayWithinTheirMemory(t *testing.T) {
	const partitions, producers = 4, 600
	r := newRig(t, 0)
	r.o.ProducerBytes, r.o.JournalMax = 100*producer.HeapBytes, 8<<20
	r.topic(1, partitions, DefaultConfig())
	r.open()
	logOf := func(pid int64) *Log {
		return r.log(protocol.TopicPartition{Topic: topicID(1), Partition: int32(pid % partitions)})
	}
	check := func(when string) {
		if st := r.shards[0].Stats().Producers; st.Bytes > st.Limit || st.Evicted == 0 {
			t.Errorf("%s: %+v", when, st)
		}
		for pid := int64(producers - 80); pid < producers; pid++ {
			if logOf(pid).producers.Check(producer.Batch{PID: pid, Count: 1}, 0, r.now.Wall).Code != producer.Duplicate {
				t.Fatalf("%s: producer %d is forgotten", when, pid)
			}
		}
	}
	for pid := range int64(producers) {
		r.put(logOf(pid), makeProducerBatch(t, 1, 10, r.now.Wall, 1, pid, 0, 0))
		r.settle()
	}
	check("running")
	r.crash(true)
	r.open()
	check("after a replay")
	r.close()
}

func TestProducersExpireAsPunctuallyAsIsAsked(t *testing.T) {
	r := newRig(t, 0)
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.shards[0].ForgetProducers(1000, 500*time.Millisecond)
	r.put(r.log(firstTP), makeProducerBatch(t, 1, 10, r.now.Wall, 1, 7, 0, 0))
	r.settle()
	known := func() bool {
		return r.log(firstTP).producers.Check(producer.Batch{PID: 7, Count: 1}, 0, r.now.Wall).Code == producer.Duplicate
	}
	if !known() {
		t.Fatal("it is forgotten at once")
	}
	if r.elapse(3 * time.Second); known() {
		t.Error("it is still known")
	}
	r.stop()
}
