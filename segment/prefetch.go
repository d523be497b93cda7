package segment

import "millrace/internal/bulk"

// Among hundreds of logs no cache has the one whose turn it is, and it is a dozen objects that point to each other.
// Asked for together, each level of them costs one wait for memory. Nothing here changes anything.
// docs/decisions/0071-prefetched-logs.md

// prefetchChunks is more than one of thousands of busy logs has.
const prefetchChunks = 12

// uncached says that it pays for appends: from about as many logs on as laps do.
func (s *Shard) uncached() bool { return s.lapsPay() }

// Expect says that a batch for the log is about to be checked, and then appended.
//
//hot:noalloc
func (s *Shard) Expect(l *Log) {
	if s.uncached() {
		l.prefetch()
	}
}

// prefetch asks for the log, its active segment and its last chunk.
func (l *Log) prefetch() {
	bulk.Prefetch(l)
	g, c := l.active(), l.tail.last()
	l.epochs.Prefetch()
	bulk.Prefetch(c)
	bulk.Prefetch(g)
}

// prefetchEnds asks for the places that an append to the active segment writes to.
func (l *Log) prefetchEnds(g *seg) {
	if c := l.tail.last(); c != nil {
		bulk.PrefetchEnd(c.marks)
		bulk.PrefetchEnd(c.mem[:c.n])
	}
	g.side.Prefetch(l.cfg.IndexInterval)
}

// prefetchAll asks for chunks.
func prefetchAll(chunks []*chunk) {
	for _, c := range chunks {
		bulk.Prefetch(c)
	}
}

// newest are the chunks that a batch writes, whatever is kept for readers before them.
func (t *tail) newest() []*chunk { return t.chunks[max(t.head, len(t.chunks)-prefetchChunks):] }

// prefetchBufs asks for what chunks are kept or freed with.
func prefetchBufs(chunks []*chunk) {
	prefetchAll(chunks)
	for _, c := range chunks {
		bulk.Prefetch(c.buf)
	}
}

// prefetchEviction asks for what it takes to give up a chunk and those of its log that follow.
func (m *memory) prefetchEviction(c *chunk) {
	bulk.Prefetch(&c.log.tail)
	bulk.Prefetch(&c.seg.side)
	live := c.log.tail.live()
	oldest := live[:min(len(live), prefetchChunks)]
	prefetchBufs(oldest)
	for _, c := range oldest {
		m.pool.PrefetchRelease(c.buf)
	}
}

// prefetchSpare asks for the chunks that are taken next.
func (m *memory) prefetchSpare() {
	if n := len(m.spare); n >= 2 {
		bulk.PrefetchEnd(m.spare[n-1].marks)
		bulk.Prefetch(m.spare[n-2])
	}
}
