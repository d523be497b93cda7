package conn

import (
	"millrace/internal/clock"
	"millrace/internal/queue"
)

// A producer whose records have keys sends a batch for each partition in one request. Batches cost the core more than
// their bytes tell: what a hundred such producers have in flight is work for tenths of a second, in which nothing
// is committed or answered. So a turn takes a number of them, and the other requests queue (I15).

const (
	// manyBatches is from how many in a request a producer queues.
	manyBatches = 16
	// leastBatch is the bytes of a partition with one empty record.
	leastBatch = 74
	// batchCost is how many bytes are as much work as a batch, and count as one.
	batchCost = 4 << 10
	// turnBatches are begun in a turn, and the request that exceeds that: about half a millisecond.
	turnBatches = 256
	// Or one for each batchEvery that the queue has stood still, up to mostBatches: others may make the turns long, or
	// leave storage room in few of them.
	batchEvery  = clock.Instant(8_000)
	mostBatches = 8192
)

// batchLine is that queue.
type batchLine struct {
	line   queue.Queue[Ref]
	begun  int           // batches of such requests, in this turn
	most   int           // that this turn takes
	still  clock.Instant // since then the queue has not moved
	behind bool          // storage is: those that were served meanwhile would all be appended in one turn
}

// Batches tells how many a Produce request has. Its connection's next one is expected to be like it.
func (s *Set) Batches(f *Frame, n int) {
	if f.Conn.in.narrow = n < manyBatches; !f.Conn.in.narrow {
		s.batches.begun += n + len(f.Body)/batchCost
	}
}

// turn begins one. That after a full one takes none: what has ended meanwhile, a commit above all, goes on at once.
func (b *batchLine) turn(now clock.Instant) {
	if b.begun > 0 || b.line.Len() == 0 {
		b.still = now
	}
	if b.most = 0; b.begun < turnBatches {
		b.most = int(min(max((now-b.still)/batchEvery, turnBatches), mostBatches))
	}
	b.begun = 0
}

func (b *batchLine) open() bool { return !b.behind && b.begun < b.most }

// defers says whether the whole Produce request that is next on a connection has to wait for its turn.
func (b *batchLine) defers(s *Set, cn *Conn, size int) bool {
	if cn.called || cn.in.narrow || size < manyBatches*leastBatch || b.line.Len() == 0 && b.open() {
		cn.called = false
		return false
	}
	b.line.Push(cn.ref())
	s.pause(cn, PauseWide)
	return true
}

// call is the connection whose turn it is, or nil.
func (b *batchLine) call(s *Set) *Conn {
	for b.line.Len() > 0 && b.open() {
		if cn := s.Find(b.line.Pop()); cn != nil {
			cn.called = true
			s.resume(cn, PauseWide)
			return cn
		}
	}
	return nil
}

func (b *batchLine) wakes(now clock.Instant) clock.Instant {
	switch {
	case b.line.Len() == 0:
		return clock.Never
	case b.behind:
		return now + retryPause
	}
	return now
}
