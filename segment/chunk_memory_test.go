package segment

import (
	"testing"

	"millrace/protocol"
	"millrace/protocol/batch"
)

// A frame may be large and its batch small: the log does not keep all the buffer for it.
func TestSmallBatchInALargeBuffer(t *testing.T) {
	r := newRig(t, 0)
	r.topic(1, 1, DefaultConfig())
	r.open()
	s, v := r.shards[0], makeBatch(t, 1, 100, r.now.Wall, 1)
	in := s.pool.Get(maxChunk)
	if _, taken := s.AppendReceived(r.log(firstTP), batch.View(in.Mem[:copy(in.Mem, v)]), in, 1, r.now.Wall); taken {
		t.Errorf("%d bytes are kept for %d", len(in.Mem), len(v))
	}
	s.pool.Release(in)
	r.settle()
	r.stop()
}

// Logs that went quiet with a few bytes in a large chunk have no block to write, and give the memory back all the same.
func TestLargeChunksWithLessThanABlock(t *testing.T) {
	const logs = 1000
	r := newRig(t, 0)
	r.budget, r.o.JournalFile, r.o.JournalMax = 12<<20, 1<<20, 16<<20
	r.topic(1, logs, DefaultConfig())
	r.open()
	for p := range int32(logs) {
		l := r.log(protocol.TopicPartition{Topic: topicID(1), Partition: p})
		r.put(l, makeBatch(t, 1, l.mem.largestChunk(l)/2, r.now.Wall, 1))
		c := l.tail.last()
		r.put(l, makeBatch(t, 1, len(c.mem)-c.n, r.now.Wall, 2))
		r.settle()
	}
	r.put(r.log(firstTP), makeBatch(t, 1, 900_000, r.now.Wall, 3))
	r.settle()
	r.stop()
}
