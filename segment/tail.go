package segment

import (
	"sort"

	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/internal/invariant"
	"millrace/internal/list"
	"millrace/protocol/batch"
	"millrace/segment/journal"
	"millrace/segment/reuse"
)

// mark is one entry of a chunk's sparse index: a batch begins at mem[at].
type mark struct {
	offset int64
	at     int32
}

// markEvery is the least distance of two marks: what a reader walks at most.
const markEvery = 4096

// chunk is a piece of a log in memory: a range of one segment's file (I8).
type chunk struct {
	log     *Log
	seg     *seg
	buf     *arena.Buf
	mem     []byte
	pos     int64 // of mem[0] in the segment, a multiple of 4096
	abs     int64 // of mem[0] in the log, counted since it was opened
	first   int64 // base offset of the first batch that begins here, or of the one that spans it
	n       int   // bytes filled
	flushed int   // bytes in the file: whole blocks, or n at the end of a sealed segment
	flying  int   // bytes of the write in flight, 0: none
	orphan  bool  // out of the tail while its write is in flight
	marks   []mark
	kept    list.Elem[chunk] // in the shard's list of written chunks,
	at      reuse.Mark       // since then,
	given   int64            // and so many bytes readers have got of it
}

// full says that nothing more will be put into it.
func (c *chunk) full() bool { return c.n == len(c.mem) || c.seg.sealed() }

// popularReads is how often a chunk has been copied to readers when it pays to read it from the disk once more.
const popularReads = 6

// popular says that it had better be in the page cache, from where it is sent without a copy.
func (c *chunk) popular() bool { return c.given >= popularReads*int64(c.n) }

// ready is how far the chunk may be written: whole blocks, and all of it at the end
// of a sealed segment.
func (c *chunk) ready() int {
	if c.seg.sealed() {
		return c.n
	}
	return int(floor(int64(c.n)))
}

// tail is the newest part of a log, in memory: chunks without holes (I6).
type tail struct {
	chunks []*chunk // from head on; oldest first
	head   int
	end    int64 // abs after the last byte

	// Those who keep up go on where the last one began or ended. From a mark that is dozens of small batches away.
	began, ended, high border
}

// border lies between two batches: those before abs end at or below offset.
type border struct{ offset, abs int64 }

// skip is from where to look for an offset that does not lie before abs.
func (b border) skip(abs, offset int64) int64 {
	if b.offset > offset {
		return abs
	}
	return max(abs, b.abs)
}

func (t *tail) live() []*chunk { return t.chunks[t.head:] }

func (t *tail) last() *chunk {
	if t.head == len(t.chunks) {
		return nil
	}
	return t.chunks[len(t.chunks)-1]
}

func (t *tail) push(c *chunk) {
	if len(t.chunks) == cap(t.chunks) && t.head > 0 {
		n := copy(t.chunks, t.chunks[t.head:])
		clear(t.chunks[n:])
		t.chunks, t.head = t.chunks[:n], 0
	}
	t.chunks = append(t.chunks, c)
}

// shift drops the oldest chunk.
func (t *tail) shift() {
	t.chunks[t.head] = nil
	t.head++
	if t.head == len(t.chunks) {
		t.chunks, t.head = t.chunks[:0], 0
	}
}

// put copies one whole batch, or the beginning of one, behind the last one.
//
//hot:noalloc
func (l *Log) put(base int64, b []byte) {
	t := &l.tail
	c := t.last()
	if c == nil || c.full() {
		c = l.mem.newChunk(l, len(b), base)
	}
	if k := len(c.marks); k == 0 || c.n-int(c.marks[k-1].at) >= markEvery {
		if k == 0 {
			c.first = base
		}
		c.marks = append(c.marks, mark{base, int32(c.n)})
	}
	t.end += int64(len(b))
	l.mem.copied += uint64(len(b))
	for size := len(b); ; {
		k := bulk.Copy(c.mem[c.n:], b)
		c.n += k
		b = b[k:]
		if len(b) == 0 {
			bulk.Expect(c.mem[c.n:], size+64)
			return
		}
		c = l.mem.newChunk(l, len(b), base)
	}
}

// header reads that of the batch at abs, which lies in chunk i of live: the offset behind the
// batch, and its size.
func (t *tail) header(live []*chunk, i int, abs int64) (next, size int64) {
	c := live[i]
	b := c.mem[abs-c.abs : c.n]
	var room [batch.HeaderSize]byte
	if len(b) < len(room) { // it may lie on both sides of a border
		n := copy(room[:], b)
		for i++; n < len(room); i++ {
			n += copy(room[n:], live[i].mem[:live[i].n])
		}
		b = room[:]
	}
	v := batch.View(b)
	return v.NextOffset(), v.WholeSize()
}

// chunkOf is the index in live of the chunk that holds abs.
func chunkOf(live []*chunk, abs int64) int {
	if i := len(live) - 1; i < 0 || live[i].abs <= abs {
		return i
	}
	return sort.Search(len(live), func(i int) bool { return live[i].abs > abs }) - 1
}

// find is where the batch that holds offset begins. False: not in memory.
func (t *tail) find(offset int64) (abs int64, ok bool) {
	live := t.live()
	i := len(live) - 1
	if i >= 0 && live[i].first > offset {
		i = sort.Search(i, func(i int) bool { return live[i].first > offset }) - 1
	}
	for i >= 0 && (len(live[i].marks) == 0 || live[i].marks[0].offset > offset) {
		i-- // a batch that began before spans this chunk's start, or all of it
	}
	if i < 0 {
		return 0, false
	}
	c := live[i]
	k := sort.Search(len(c.marks), func(k int) bool { return c.marks[k].offset > offset }) - 1
	abs = c.abs + int64(c.marks[k].at)
	abs = max(t.began.skip(abs, offset), t.ended.skip(abs, offset), t.high.skip(abs, offset))
	for {
		for abs >= c.abs+int64(c.n) {
			i++
			c = live[i]
		}
		next, size := t.header(live, i, abs)
		if offset < next {
			return abs, true
		}
		abs += size
	}
}

// bound is the end of the whole batches in [from, …) that lie below limit and
// within max bytes; the first one counts even if larger when oneMore. Equal to
// from: none.
func (t *tail) bound(from, limit int64, max int64, oneMore bool) int64 {
	live := t.live()
	abs := t.jump(live, from, from+max, limit)
	i := chunkOf(live, abs)
	for abs < t.end {
		for abs >= live[i].abs+int64(live[i].n) {
			i++
		}
		next, size := t.header(live, i, abs)
		if next > limit || abs+size > from+max && !(oneMore && abs == from) {
			break
		}
		abs += size
	}
	return abs
}

// jump is the last marked batch in [from, to] that does not begin above limit.
func (t *tail) jump(live []*chunk, from, to, limit int64) int64 {
	i := sort.Search(len(live), func(i int) bool {
		return live[i].abs > to || live[i].first > limit
	}) - 1
	for ; i >= 0 && live[i].abs+int64(live[i].n) > from; i-- {
		c := live[i]
		k := sort.Search(len(c.marks), func(k int) bool {
			return c.abs+int64(c.marks[k].at) > to || c.marks[k].offset > limit
		}) - 1
		if k >= 0 {
			if abs := c.abs + int64(c.marks[k].at); abs > from {
				return abs
			}
			return from
		}
	}
	return from
}

// extents appends [from, to) and takes a reference on every piece. plain: as for LocateToSend.
func (l *Log) extents(from, to int64, plain bool, dst []Extent) []Extent {
	live := l.tail.live()
	for i := chunkOf(live, from); from < to; i++ {
		c := live[i]
		a, b := from-c.abs, min(to-c.abs, int64(c.n))
		c.buf.Hold()
		if c.kept.In() {
			l.mem.reuse.Read(c.at, b-a)
			if plain {
				if c.given += b - a; i == 0 && c.popular() {
					l.mem.popular = l
				}
			}
		}
		dst = append(dst, Extent{Buf: c.buf, Mem: c.mem[a:b:b]})
		from = c.abs + b
	}
	return dst
}

// Locate finds the whole batches from the one that holds offset from, below limit
// and within max bytes; the first one whole even if it is larger when oneMore.
// InMemory: their memory was appended to dst, each piece with a reference on its
// Buf for the caller; none when the first batch is larger than max and not oneMore.
//
//hot:noalloc
func (l *Log) Locate(from, limit int64, max int, oneMore bool, dst []Extent) ([]Extent, Where) {
	return l.locate(from, limit, max, oneMore, false, dst)
}

// LocateToSend is Locate for bytes that go to a socket as they are. Only those would be cheaper from the page cache,
// so only they make a chunk popular.
//
//hot:noalloc
func (l *Log) LocateToSend(from, limit int64, max int, oneMore bool, dst []Extent) ([]Extent, Where) {
	return l.locate(from, limit, max, oneMore, true, dst)
}

//hot:noalloc
func (l *Log) locate(from, limit int64, max int, oneMore, plain bool, dst []Extent) ([]Extent, Where) {
	switch {
	case from < l.marks.Start:
		return dst, Below
	case from > l.marks.End:
		return dst, Above
	case from >= limit || from == l.marks.End:
		return dst, AtEnd
	}
	t := &l.tail
	at, ok := t.find(from)
	if !ok {
		return dst, Cold
	}
	var to int64
	switch {
	case limit == l.marks.High && l.highAbs > at && l.highAbs-at <= int64(max):
		to = l.highAbs
	case limit == l.marks.End && t.end-at <= int64(max):
		to = t.end
	default:
		to = t.bound(at, limit, int64(max), oneMore)
	}
	t.began, t.ended = border{from, at}, border{limit, to}
	if to == at {
		live := t.live()
		if next, _ := t.header(live, chunkOf(live, at), at); next > limit {
			return dst, AtEnd
		}
		return dst, InMemory
	}
	return l.extents(at, to, plain, dst), InMemory
}

// read copies the tail's bytes [from, from+len(b)) to b: for the journal and the
// checkpoint.
func (t *tail) read(from int64, b []byte) {
	live := t.live()
	i := chunkOf(live, from)
	invariant.Check(i >= 0 && from+int64(len(b)) <= t.end) // I6
	for len(b) > 0 {
		c := live[i]
		k := copy(b, c.mem[from-c.abs:c.n])
		b, from, i = b[k:], from+int64(k), i+1
	}
}

// Between is how many bytes lie between an offset of the log and a greater one at or below Durable. Not near: the
// first is not in memory, or in an older segment.
func (l *Log) Between(from, limit int64) (bytes int, near bool) {
	at, ok := l.tail.find(from)
	if !ok || l.segmentOf(from).end < limit {
		return 0, false
	}
	return int(l.absOf(limit) - at), true
}

// absOf is where an offset at or below Durable lies in the tail; of one below the tail, where
// that begins.
func (l *Log) absOf(offset int64) int64 {
	if offset == l.marks.Durable {
		return l.durableAbs
	}
	if abs, ok := l.tail.find(offset); ok {
		l.tail.high = border{offset, abs}
		return abs
	}
	if c := l.oldest(); c != nil {
		return c.abs
	}
	return l.tail.end
}

func (l *Log) oldest() *chunk {
	if live := l.tail.live(); len(live) > 0 {
		return live[0]
	}
	return nil
}

// logMemory is a log as the journal sees it: where its newest bytes are.
type logMemory Log

// At is part of journal.Memory.
func (m *logMemory) At(abs int64) (*arena.Buf, []byte) {
	live := m.tail.live()
	c := live[chunkOf(live, abs)]
	return c.buf, c.mem[abs-c.abs : c.n]
}

// ofMemory is the log whose part in the journal that is.
func ofMemory(l *journal.Log) *Log { return (*Log)(l.Memory.(*logMemory)) }
