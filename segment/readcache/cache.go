package readcache

import (
	"math"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/list"
	"millrace/internal/spare"
	"millrace/segment/reuse"
)

const (
	// share of the core's memory is what the buffers may take together,
	share = 16
	// and so much of it they take although nobody comes again to what was given up: enough for some
	// readers that go forward, and little enough to stay in the processor's cache.
	least = 16 << 20
	// What more readers than that have lacked is added, and is gone again when lackedFades times as much was read.
	lackedFades = 256
	// leastBuf is the largest size of a buffer when memory is small.
	leastBuf = 64 << 10
	// fewBufs are looked at to make room for a read: with thousands of logs thousands wait for the disk.
	fewBufs = 64
	// block is what O_DIRECT wants positions and lengths to be a multiple of.
	block = arena.MinSize
)

// Cache is the buffers of one core.
type Cache struct {
	pool  *arena.Pool
	evict func() bool // has the core give other memory up; false: there is none

	use    list.List[Buf] // least recently used first
	bytes  int64
	ahead  int64 // of them and of windows: read ahead, and nobody has come yet
	lacked int64 // were read twice, of late, since they had to go before their reader came
	loaded int64 // ever came from the disk, into them and into windows
	spare  spare.Structs[Buf]
	reuse  reuse.Distances // how much memory readers would have found of use
	now    clock.Instant   // when the turn began

	windows windows
}

// New is an empty cache. evict is asked for memory when the pool has none.
func New(pool *arena.Pool, evict func() bool) Cache { return Cache{pool: pool, evict: evict} }

// Want says what of a file is to be read.
type Want struct {
	Pos    int64 // the first byte that is missing
	Need   int64 // where the batch ends that it belongs to
	Wish   int64 // up to here more will be asked for
	Limit  int64 // where the file's bytes end
	Begun  bool  // the reader holds some of that batch, or of what is checked with it
	Ahead  bool  // nobody waits for it
	Exact  bool  // the wish is of use, and no more: others take the cache before this reader is back, if it ever is
	Seek   bool  // the reader has had little in a row,
	Jumped bool  // or nothing
}

// BufSize is the largest usual size of a buffer.
func (c *Cache) BufSize() int64 {
	n := int64(arena.MaxSize)
	for n > leastBuf && n*2*share > c.pool.Budget() {
		n >>= 1
	}
	return n
}

// Add makes a buffer for what is wanted, still empty. nil: there is no memory now.
func (c *Cache) Add(f *File, w Want) *Buf {
	at, size := floor(w.Pos), c.BufSize()
	end := ceil(max(w.Wish, w.Need))
	if !w.Exact {
		end = min(end, at-at%size+size)
	}
	if i := f.after(at); i < len(f.bufs) {
		end = min(end, f.bufs[i].pos)
	}
	if w.Begun || w.Need-at > size {
		end = max(end, ceil(w.Need)) // the whole rest, in one piece
	}
	end = min(end, ceil(w.Limit))
	mem := c.memory(int(end-at), w.Begun)
	if mem == nil {
		return nil
	}
	f.added(c, at, end-at)
	// Memory may have come from others of the same file: only now its place is known.
	b := c.enter(Buf{file: f, mem: mem, pos: at, end: min(end, w.Limit), have: at, filling: true, ahead: w.Ahead})
	c.bytes += int64(len(mem.Mem))
	c.use.Push(b, &b.use)
	return b
}

// enter puts an empty buffer into its file.
func (c *Cache) enter(v Buf) *Buf {
	b := c.spare.Get()
	*b = v
	b.file.insert(b)
	c.loaded += b.end - b.pos
	if b.ahead {
		c.ahead += b.end - b.pos
	}
	return b
}

// memory is for a new buffer: older ones give way, then what else the core can do without.
func (c *Cache) memory(n int, begun bool) *arena.Buf {
	most := c.most()
	for c.bytes > 0 && c.bytes+int64(arena.SizeFor(n)) > most && c.evictAmong(fewBufs) {
	}
	if !begun && c.bytes > 0 && c.bytes+int64(n) > 2*most { // I3
		return nil // the rest is in use
	}
	for {
		if begun || c.pool.Leaves(n) {
			if b := c.pool.Get(n); b != nil {
				return b
			}
		}
		if !c.evict() {
			return nil
		}
	}
}

// limit is what the buffers may grow to.
func (c *Cache) limit() int64 { return c.pool.Budget() / share }

// most is what the buffers may take now.
func (c *Cache) most() int64 {
	return min(max(c.reuse.Worth(c.now), least+c.lacked), c.limit())
}

// Turn begins a turn of the core.
func (c *Cache) Turn(now clock.Instant) {
	c.now, c.reuse.Most = now, c.limit()-c.bytes // distances count from when a buffer was given up
	for b := c.windows.early.First(); b != nil && now > b.until; b = c.windows.early.First() {
		c.met(b)
	}
}

// Over says that the buffers take more than their share.
func (c *Cache) Over() bool { return c.bytes > c.most() }

// Crowded says that there is no room for a whole buffer for each of so many readers. What the cache has grown by does
// not count: they may be a few of thousands that are read in turn, and would make it grow to no end.
func (c *Cache) Crowded(readers int) bool {
	return int64(readers)*c.BufSize() > 2*min(least, c.limit())
}

// MayReadAhead says whether there is room for a buffer that nobody waits for.
func (c *Cache) MayReadAhead() bool { return c.ahead+c.BufSize() <= c.most()/2 }

// Evict gives up the buffer that was not used for longest. False: all are in use.
func (c *Cache) Evict() bool { return c.evictAmong(math.MaxInt) }

// evictAmong looks at so many buffers. Those in use count as used now, or the next search would meet them again.
func (c *Cache) evictAmong(n int) bool {
	first := c.use.First()
	for b := first; b != nil && n > 0; n-- {
		if !b.filling && b.pins == 0 {
			c.drop(b)
			return true
		}
		c.use.Renew(b, &b.use)
		if b = c.use.First(); b == first {
			break
		}
	}
	return false
}

// Use says that a reader has come to a buffer.
func (c *Cache) Use(b *Buf) {
	c.met(b)
	if b.is {
		c.windows.all.Renew(b, &b.use)
		return
	}
	c.use.Renew(b, &b.use)
}

// met ends that a buffer counts as read ahead.
func (c *Cache) met(b *Buf) {
	if b.ahead {
		b.ahead = false
		if c.ahead -= b.end - b.pos; b.is {
			c.windows.early.Remove(&b.early)
		}
	}
}

// Drop gives up all buffers of a file.
func (c *Cache) Drop(f *File) {
	for len(f.bufs) > 0 {
		c.drop(f.bufs[len(f.bufs)-1])
	}
}

// Fail gives up a buffer whose bytes cannot be read.
func (c *Cache) Fail(b *Buf) {
	b.filling = false
	c.drop(b)
}

func (c *Cache) drop(b *Buf) {
	b.file.remove(b)
	c.met(b)
	if b.is {
		c.windows.remove(b)
	} else {
		b.file.dropped(c, b)
		c.use.Remove(&b.use)
		c.bytes -= int64(len(b.mem.Mem))
	}
	if b.gone = true; !b.filling {
		c.free(b)
	}
}

// Wants says whether a buffer that is being filled is still of use. If not, its memory goes:
// the caller has no read of it in flight and forgets it.
func (c *Cache) Wants(b *Buf) bool {
	if b.gone {
		c.free(b)
	}
	return !b.gone
}

func (c *Cache) free(b *Buf) {
	if b.mem != nil {
		c.pool.Release(b.mem)
	}
	if b.mem = nil; b.pins == 0 { // else somebody has yet to notice
		*b = Buf{gone: true}
		c.spare.Put(b)
	}
}

// Close gives everything back but what is being filled and was given up: see Wants.
func (c *Cache) Close() {
	for b := c.use.First(); b != nil; b = b.use.Next() {
		c.pool.Release(b.mem)
	}
	c.windows.close(c.pool)
	c.use, c.spare, c.bytes, c.ahead = list.List[Buf]{}, nil, 0, 0
}

func floor(n int64) int64 { return n &^ (block - 1) }
func ceil(n int64) int64  { return floor(n + block - 1) }
