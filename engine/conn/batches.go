package conn

import (
	"millrace/internal/clock"
	"millrace/internal/queue"
)

// A producer whose records have keys sends a batch for each partition in one request. Batches cost the core more than
// their bytes tell: what a hundred such producers have in flight is work for tenths of a second, in which nothing
// is committed or answered. So a turn takes a number of them, and the other requests queue (I15,
// docs/decisions/0081-keyed-producers.md).

const (
	// manyBatches is from how many in a request a producer queues.
	manyBatches = 16
	// leastBatch is the bytes of a partition with one empty record.
	leastBatch = 74
	// batchCost is how many bytes are as much work as a batch, and count as one.
	batchCost = 4 << 10
	// turnBatches are begun in a turn, and the request that exceeds that. Each partition of a commit is work for
	// followers and consumers, which several batches have to share: with 256 a third of the rate is lost.
	turnBatches = 4096
)

// batchLine is that queue.
type batchLine struct {
	line   queue.Queue[Ref]
	last   *Conn // that was called in this turn
	begun  int   // batches of such requests, in this turn
	rests  bool  // this turn takes none
	behind bool  // storage is: those that were served meanwhile would all be appended in one turn
}

// Batches tells how many a Produce request has. Its connection's next one is expected to be like it.
func (s *Set) Batches(f *Frame, n int) {
	if f.Conn.in.narrow = n < manyBatches; !f.Conn.in.narrow {
		s.batches.begun += n + len(f.Body)/batchCost
	}
}

// turn begins one. That after a full one takes none: what has ended meanwhile, a commit above all, goes on at once.
func (b *batchLine) turn() { b.begun, b.rests, b.last = 0, b.begun >= turnBatches, nil }

func (b *batchLine) open() bool { return !b.rests && !b.behind && b.begun < turnBatches }

// defers says whether the whole Produce request that is next on a connection has to wait for its turn.
func (b *batchLine) defers(s *Set, cn *Conn, size int) bool {
	goesOn := b.line.Len() == 0 || b.last == cn // the state of its producer is in the caches
	if cn.called || cn.in.narrow || size < manyBatches*leastBatch || goesOn && b.open() {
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
			cn.called, b.last = true, cn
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
