package segment

import (
	"time"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/list"
	"millrace/internal/spare"
	"millrace/segment/readcache"
	"millrace/segment/reuse"
)

// memory is that of all tails of a core. Chunks that are in their files stay readable for as long
// as that is worth it: the oldest are given up for new data, or beyond room.
type memory struct {
	pool    *arena.Pool
	room    int64            // for chunks that are kept without need
	grown   clock.Instant    // when room last grew
	reuse   reuse.Distances  // what says how large it had better be, and may be
	cache   *readcache.Cache // takes from the same pool
	pressed bool             // there is less than was wanted: something has to be written out

	kept    list.List[chunk]
	bytes   int64 // of those
	count   int   // of those
	exist   int   // chunks in all
	copied  uint64
	spare   spare.Structs[chunk]
	reserve []*arena.Buf
	popular *Log // in this turn readers have come to its oldest chunk once too often
}

// take is a chunk without memory.
func (m *memory) take() *chunk {
	m.exist++
	c := m.spare.Get()
	m.prefetchSpare()
	return c
}

const (
	minChunk = arena.MinSize
	maxChunk = arena.MaxSize

	// Whatever the budget is, thousands of logs share tailsUsual, in chunks of usualChunk at least: the rest of a
	// larger one is memory that was found and cleared for nothing.
	tailsUsual, usualChunk = 256 << 20, 8 << 10

	// reserveBufs × minChunk are kept back, so that an append that was admitted
	// finds memory even if others of the core took what Admit saw.
	reserveBufs = 64
)

// newChunk puts room for at least some of need bytes behind the log's tail. base is
// the batch that asks.
func (m *memory) newChunk(l *Log, need int, base int64) *chunk {
	g := l.active()
	size, pos := max(minChunk, need), g.size
	if prev := l.tail.last(); prev != nil {
		grown := int64(len(prev.mem))
		if prev.flushed == 0 { // else a larger one would mostly hold what is written already
			grown *= 2
		}
		if prev.seg == g {
			invariant.Check(prev.n == len(prev.mem))
			pos = prev.pos + int64(len(prev.mem))
		} else { // this segment will hardly be larger than the last one
			grown = min(grown, prev.seg.size)
		}
		size = max(size, int(grown))
	}
	return m.addChunk(l, g, pos, m.tailMemory(min(size, m.largestChunk(l))), base)
}

// addChunk puts a buffer behind the log's tail, as a chunk that begins at pos of the segment.
func (m *memory) addChunk(l *Log, g *seg, pos int64, buf *arena.Buf, base int64) *chunk {
	invariant.Check(pos%block == 0) // I8
	c := m.take()
	abs := l.tail.end
	if prev := l.tail.last(); prev != nil {
		abs = prev.abs + int64(prev.n)
	}
	*c = chunk{log: l, seg: g, buf: buf, mem: buf.Mem, pos: pos, abs: abs, first: base, marks: c.marks}
	l.tail.push(c)
	return c
}

// largestChunk keeps many logs from taking a large piece each. Cached chunks do not
// count: they are given up when memory is wanted. A log of which much waits is a busy one among them: small chunks
// would be small writes. Where all have some KiB, as much again would be empty in each.
func (m *memory) largestChunk(l *Log) int {
	chunks, waits := int64(m.exist-m.count+1), l.tail.end-l.flushedAbs
	tails := int64(tailsUsual)
	switch {
	case m.pool.Held()-m.bytes > tailsUsual/2: // hundreds are busy, and each has a chunk that is half empty
		tails, waits = tails/4, waits/4
	case waits < smallDebt:
		waits /= 4
	}
	share := min(m.pool.Budget()/(2*chunks), max(tails/chunks, usualChunk, waits))
	size := maxChunk
	for size > minChunk && int64(size) > share {
		size >>= 1
	}
	return size
}

// tailMemory cannot fail after Admit: it gives up cached chunks, takes smaller
// pieces, and at last the reserve.
func (m *memory) tailMemory(size int) *arena.Buf {
	for {
		if b := m.pool.Get(size); b != nil {
			return b
		}
		if m.evict() {
			continue
		}
		if size <= minChunk {
			break
		}
		size >>= 1
	}
	n := len(m.reserve)
	invariant.Checkf(n > 0, "segment: no memory for what Admit let in")
	b := m.reserve[n-1]
	m.reserve = m.reserve[:n-1]
	return b
}

// roomFor says whether bytes more may go into tails. It gives up cached chunks
// for it; when that is not enough, a checkpoint is wanted.
func (m *memory) roomFor(bytes int64, others bool) bool {
	for len(m.reserve) < reserveBufs {
		b := m.pool.Get(minChunk)
		if b == nil {
			break
		}
		m.reserve = append(m.reserve, b)
	}
	budget := m.pool.Budget()
	keep := int64(minChunk)
	if others {
		keep = budget / 8
	}
	if bytes+keep > budget {
		keep = max(budget-bytes, 0) / 2 // a huge request may take nearly all
	}
	for m.pool.Held()+bytes+bytes/8+keep > budget {
		if !m.evict() {
			m.pressed = true
			return false
		}
	}
	return true
}

// evict gives up what was read of files, beyond its share or when nothing else is left,
// and else the oldest written chunk. False: there is nothing.
func (m *memory) evict() bool {
	if m.cache.Over() && m.cache.Evict() {
		return true
	}
	return m.evictChunk() || m.cache.Evict()
}

// evictChunk gives up the oldest written chunk. False: there is none.
func (m *memory) evictChunk() bool {
	c := m.kept.First()
	return c != nil && m.giveUp(c)
}

// giveUp frees a written chunk that is the oldest of its log. False: not yet.
func (m *memory) giveUp(c *chunk) bool {
	l := c.log
	if c.abs+int64(c.n) > l.journal.Staged {
		return false // the journal has yet to read it
	}
	invariant.Check(l.tail.live()[0] == c) // I6: the oldest of its log
	m.unkeep(c)
	l.tail.shift()
	below := l.marks.End
	if next := l.oldest(); next != nil {
		below = next.first
	}
	c.seg.side.Forget(below)
	m.freeChunk(c)
	return true
}

// yield gives cached chunks up until n bytes fit into the core's budget, and says
// whether they do. When that is not enough, a checkpoint is wanted.
func (m *memory) yield(n int) bool {
	for m.pool.Held()+int64(arena.SizeFor(n)) > m.pool.Budget() {
		if !m.evict() {
			m.pressed = true
			return false
		}
	}
	return true
}

const (
	// keptAlways serves readers at the end of logs, who may come a little later than what they read.
	keptAlways = 64 << 20
	// Beside manyChunks that are not yet written a quarter of it does: there those readers find most of what they want.
	manyChunks = 16 << 10
	// keptGrowth is how fast room grows, in bytes a second: where a hypervisor gives memory lazily,
	// its first touch takes up to 3 s of processor time per GB.
	keptGrowth = 64 << 20
)

// trimKept gives up what is beyond the room that readers have shown to be worth it.
func (m *memory) trimKept(now clock.Instant) {
	least := int64(keptAlways)
	if m.exist-m.count > manyChunks {
		least /= 4
	}
	worth := min(max(m.reuse.Worth(now), least), m.reuse.Most)
	grown := int64(min(now.Sub(m.grown), time.Second)) * keptGrowth / int64(time.Second)
	m.room, m.grown = min(worth, max(m.room+grown, keptAlways)), now
	var last *Log
	for c := m.kept.First(); c != nil && m.bytes > m.room; c = m.kept.First() {
		if c.log != last {
			last = c.log
			m.prefetchEviction(c)
		}
		if !m.giveUp(c) {
			return
		}
	}
}

// fit moves what a chunk holds to memory of its size. One that was made for more than its
// segment came to have, or ended early, would keep it all: a log that rolls often has thousands of them.
func (m *memory) fit(c *chunk) {
	if c.flying > 0 || c.n == 0 || 2*arena.SizeFor(c.n) > len(c.buf.Mem) {
		return
	}
	if buf := m.pool.Get(c.n); buf != nil {
		copy(buf.Mem, c.mem[:c.n])
		m.copied += uint64(c.n)
		m.pool.Release(c.buf)
		c.buf, c.mem = buf, buf.Mem[:ceil(int64(c.n))]
	}
}

// keepChunk notes a chunk that is wholly in its file.
func (m *memory) keepChunk(c *chunk) {
	m.fit(c)
	m.kept.Push(c, &c.kept)
	c.at = m.reuse.Keep(int64(len(c.buf.Mem)))
	c.seg.wasKept(c.pos, c.at)
	m.bytes += int64(len(c.buf.Mem))
	m.count++
}

func (m *memory) unkeep(c *chunk) {
	m.kept.Remove(&c.kept)
	m.bytes -= int64(len(c.buf.Mem))
	m.count--
}

// freeChunk gives the memory back, when no reader has it any more.
func (m *memory) freeChunk(c *chunk) {
	m.pool.Release(c.buf)
	m.exist--
	*c = chunk{marks: c.marks[:0]}
	m.spare.Put(c)
}
