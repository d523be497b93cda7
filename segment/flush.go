package segment

import (
	"errors"
	"io/fs"
	"sort"
	"syscall"

	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/internal/queue"
	"millrace/internal/spare"
	"millrace/internal/vfs"
	"millrace/segment/partdir"
)

// Records are acknowledged when the journal has them; how they reach the files of their segments
// is the flusher's, later and in larger pieces. A chunk of a tail goes through this:
//
//	filled    by appends. Whole blocks of it may be written, and what remains once it is full or
//	          its segment sealed (chunk.ready)
//	wanted    by its log's goalAbs: because enough waits, a checkpoint needs it, or memory is short
//	flying    one write or batch has it; bytes that come meanwhile lie behind those
//	flushed   the file has it, though not yet for good: the next checkpoint syncs the segment
//	cached    all of a full chunk is flushed: it stays readable until memory is wanted (cache.go)
//
// A log waits in the queue once, however much of it is wanted, and comes back when a write of it
// ends and more is.

// flusher writes tails to segment files, a few pieces at a time.
type flusher struct {
	queue  queue.Queue[*Log]
	flying int
	paced  int // of those: not written through
	bytes  int // of these
	writes spare.Structs[segWrite]
	flushPace

	running int // batches
	spare   spare.Structs[flushBatch]

	dirty []*seg // written or sealed since the last sync
	fresh []*seg // whose file was made since then
}

const (
	// eagerFlush is how much of a log may wait before it is written without a checkpoint.
	eagerFlush = 512 << 10
	// gatheredChunks is how many chunks of all logs may wait for more, to be written in larger pieces.
	gatheredChunks = 96
	// writeChunks bounds the chunks of one write.
	writeChunks = 64
	// firstAlloc and maxAllocStep bound how far ahead a segment file is allocated.
	firstAlloc   = 64 << 10
	maxAllocStep = 64 << 20
)

// flushable says whether so many bytes wait in whole chunks.
func (l *Log) flushable(least int) bool {
	c := l.tail.last()
	return c != nil && c.abs-l.goalAbs >= int64(least)
}

// eager is how much of a log may wait now before it is written without a checkpoint.
func (s *Shard) eager() int {
	if s.mem.exist-s.mem.count >= gatheredChunks {
		return eagerFlush
	}
	return max(eagerFlush, s.fl.large-maxChunk) // with the chunk that goes beyond it they are one write
}

// queueFlush wants what is in the log's full chunks written.
func (s *Shard) queueFlush(l *Log) {
	goal := l.tail.end
	if c := l.tail.last(); c != nil && !c.full() {
		goal = c.abs
	}
	s.flushTo(l, goal)
}

// sealed is part of host.
func (s *Shard) sealed(l *Log, g *seg) {
	s.markDirty(g)
	s.queueFlush(l)
}

// flushTo wants whole blocks below abs written.
func (s *Shard) flushTo(l *Log, abs int64) {
	l.goalAbs = max(l.goalAbs, abs)
	if l.inFlush || l.fault != nil || l.through.seg != nil {
		return
	}
	l.inFlush = true
	if s.move.log == l { // clients wait for it
		s.fl.queue.PushFront(l)
		return
	}
	s.fl.queue.Push(l)
}

// flush sends writes off while there is work and room.
func (s *Shard) flush(out *Effects) {
	if s.full {
		if s.now.Mono < s.fullUntil {
			return
		}
		s.full = false // try again; another error sets it anew
	}
	f := &s.fl
	s.paceFlushes()
	for f.queue.Len() > 0 {
		if f.many {
			s.flushBatches()
		}
		if !f.ready() {
			return
		}
		l := *f.queue.Front()
		if l.forFlusher() && !s.flushLog(l, out) {
			return
		}
		f.queue.Pop().inFlush = false
	}
}

// due says whether a chunk has bytes to write now, below the log's goal, and up to where.
func (l *Log) due(c *chunk) (to int, due bool) {
	to = c.ready()
	return to, l.fault == nil && c.abs < l.goalAbs && c.flying <= 0 && to > c.flushed && c.seg.unwritable == nil
}

// segWrite is one write to a segment's file, of chunks that follow each other.
type segWrite struct {
	chunks  []*chunk
	vec     [][]byte
	through bool
	dsync   bool
}

// flushLog sends what is ready of one log. False: there is more, but no room.
func (s *Shard) flushLog(l *Log, out *Effects) bool {
	live := l.tail.live()
	for i := max(chunkOf(live, l.flushedAbs), 0); i < len(live); i++ {
		c := live[i]
		if _, due := l.due(c); !due {
			continue
		}
		if !s.fl.free() {
			return false
		}
		n, end := l.piece(live[i:], s.fl.piece)
		if c.seg.fd.f == nil || c.seg.alloc < ceil(end) {
			s.prepare(c.seg, ceil(end), false)
			return true // queued again when the file is there
		}
		s.flushChunks(live[i:i+n], end, false, out)
		if end < c.pos+int64(c.ready()) {
			return false // the rests of a few logs, gathered at the queue's end, would pass for many small ones
		}
	}
	return true
}

// piece is how many chunks one write of at most so many bytes takes, the first of which is due, and where in their
// segment it ends. Only the first may be too large, and is written in parts.
func (l *Log) piece(chunks []*chunk, most int) (n int, end int64) {
	first := chunks[0]
	limit := first.pos + int64(first.flushed+most)
	end = min(first.pos+int64(first.ready()), limit)
	for n = 1; n < min(len(chunks), writeChunks); n++ {
		c := chunks[n]
		to, due := l.due(c)
		if !due || c.seg != first.seg || c.pos+int64(c.flushed) != end || c.pos+int64(to) > limit {
			break
		}
		end = c.pos + int64(to)
	}
	return n, end
}

// fly notes that a write has a chunk up to mem[to], and returns the blocks that it has to write.
func (f *flusher) fly(c *chunk, to int, paced, durable bool) []byte {
	c.flying = to - c.flushed
	f.flying++
	if paced {
		f.paced, f.bytes, f.sent = f.paced+1, f.bytes+c.flying, f.sent+c.flying
	}
	if t := &c.log.through; !durable {
		t.plain = max(t.plain, c.abs+int64(to))
	}
	return c.mem[c.flushed:ceil(int64(to))]
}

// flushChunks sends one write off. through: the journal waits for it.
func (s *Shard) flushChunks(chunks []*chunk, end int64, through bool, out *Effects) {
	w, g, dsync := s.fl.writes.Get(), chunks[0].seg, through && s.j.Dsync()
	w.chunks, w.through, w.dsync = append(w.chunks, chunks...), through, dsync
	for _, c := range chunks {
		w.vec = append(w.vec, s.fl.fly(c, min(c.ready(), int(end-c.pos)), !through, dsync))
	}
	s.files.pin(g)
	out.IO = append(out.IO, IO{
		ID: s.newOp(op{kind: opFlush, write: w}), Kind: IOWrite, Fd: g.fd.f.Fd(), Dsync: dsync && !mutant.ThroughPlain,
		Off: chunks[0].pos + int64(chunks[0].flushed), Vec: w.vec,
	})
}

// prepare starts the job that opens or extends a segment's file.
func (s *Shard) prepare(g *seg, need int64, toRead bool) {
	if g.preparing {
		return
	}
	g.preparing = true
	wish := g.wish(need, firstAlloc)
	fs, dir, id, base, f := s.o.FS, g.log.dir(), g.log.TP.Topic, g.base, g.fd.f
	create, alloc, sh := !g.onDisk && !(s.recovering && g.log.unmounted), g.alloc, s.shared
	if f != nil {
		s.files.pin(g)
	}
	run := func() any { return prepareFile(sh, fs, dir, id, base, f, create, alloc, need, wish) }
	if toRead {
		s.readerJob(jobPrepare, g, run).Does = Opens
	} else {
		s.job(jobPrepare, g, run)
	}
}

func (s *Shard) prepared(g *seg, p preparedFile) {
	g.preparing = false
	g.alloc = p.alloc
	if p.f != nil {
		invariant.Check(g.fd.f == nil)
		s.files.opened(g, p.f)
	} else if g.fd.f != nil {
		s.files.unpin(g)
	}
	if p.created && p.f != nil {
		g.onDisk = true
		s.fl.fresh = append(s.fl.fresh, g)
	}
	if g.gone && g.fd.pins == 0 {
		s.files.close(g)
	}
	if s.recovering && (errors.Is(p.err, fs.ErrNotExist) || vfs.NoSpace(p.err)) {
		g.unwritable, s.why = p.err, p.err // it stays in memory, if it can
	} else if p.err != nil && !g.discarded() {
		s.onLogError(g.log, "segment file "+g.path(partdir.Log), p.err)
	}
	if l := g.log; !l.dropped && l.flushedAbs < l.goalAbs { // though the segment may be gone
		s.flushTo(g.log, g.log.goalAbs)
	}
	s.rd.fileReady(g, p.err)
}

// flushDone is the completion of a segment write.
func (s *Shard) flushDone(w *segWrite, res int32) {
	g := w.chunks[0].seg
	if res < 0 && w.dsync && !again(res) && !g.fd.f.Direct() { // it has synced, and may tell of earlier writes (D4)
		s.fail("segment write "+g.path(partdir.Log), syscall.Errno(-res))
	}
	for i, c := range w.chunks {
		s.pieceDone(c, res, !w.through)
		if res > 0 {
			if res -= int32(len(w.vec[i])); res <= 0 {
				res = -int32(syscall.EAGAIN) // short: the others go again
			}
		}
	}
	s.files.unpin(g)
	s.mem.trimKept(s.now.Mono)
	clear(w.chunks)
	clear(w.vec)
	w.chunks, w.vec = w.chunks[:0], w.vec[:0]
	s.fl.writes.Put(w)
}

func (s *Shard) pieceDone(c *chunk, res int32, paced bool) {
	g, l := c.seg, c.log
	want := int(ceil(int64(c.flying)))
	done := c.flying
	c.flying = 0
	s.fl.flying--
	if paced {
		s.fl.paced, s.fl.bytes = s.fl.paced-1, s.fl.bytes-done
	}
	if c.orphan {
		s.mem.freeChunk(c)
		return
	}
	switch {
	case again(res):
		s.flushTo(l, l.goalAbs)
		return
	case res <= 0:
		err := error(syscall.Errno(-res))
		if res == 0 {
			err = errors.New("nothing was written")
		}
		s.onLogError(l, "segment write "+g.path(partdir.Log), err)
		s.flushTo(l, l.goalAbs)
		return
	case int(res) < want:
		done = min(done, int(floor(int64(res)))) // short: the rest goes again
	}
	c.flushed += done
	g.written += int64(done)
	s.stats.Flushed += uint64(done)
	s.markDirty(g)
	if c.flushed < c.ready() {
		s.flushTo(l, l.goalAbs)
	}
	if c.full() && c.flushed == c.n {
		s.keepWritten(l)
	}
	s.advanceFlushed(l)
}

// markDirty notes that the next checkpoint has to sync a segment, or to cut it to size.
func (s *Shard) markDirty(g *seg) {
	if !g.dirty {
		g.dirty = true
		s.fl.dirty = append(s.fl.dirty, g)
	}
}

// keepWritten enters a log's written chunks into the cache, oldest first: writes
// complete in any order, but chunks are given up from the old end only (I6).
func (s *Shard) keepWritten(l *Log) {
	live := l.tail.live()
	first := sort.Search(len(live), func(i int) bool { return !live[i].kept.In() })
	for _, c := range live[first:] {
		if !c.full() || c.flushed < c.n {
			return
		}
		s.mem.keepChunk(c)
	}
}

// advanceFlushed moves the mark below which everything is in files.
func (s *Shard) advanceFlushed(l *Log) {
	live := l.tail.live()
	if len(live) == 0 {
		l.flushedAbs = l.tail.end // written, or deleted before it was
	}
	for i := max(chunkOf(live, l.flushedAbs), 0); i < len(live); i++ {
		c := live[i]
		l.flushedAbs = max(l.flushedAbs, c.abs+int64(c.flushed))
		if c.flushed < c.n {
			break
		}
	}
	if l.awaited && l.flushedAbs >= l.checkpointGoal {
		l.awaited = false
		s.checkpoint.waiting--
	}
}
