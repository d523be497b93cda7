package segment

import (
	"syscall"

	"millrace/internal/vfs"
	"millrace/protocol"
)

// Of thousands of logs a checkpoint writes some KiB each. One ring operation a piece, and one job
// for each file that has to be opened or extended, would cost more than the bytes do: the
// kernel hands a write that also changes the file's times to a thread of its own. A batch is one
// job, which opens, extends and writes the files of many logs.

const (
	// smallDebt is up to where a log's pieces go in a batch.
	smallDebt = 256 << 10
	// batchLogs and batchBytes bound a batch.
	batchLogs  = 64
	batchBytes = 1 << 20
	calmBatch  = 256 << 10
	// maxBatches is how many may run.
	maxBatches = 4
	// checkpointsAhead is for how many checkpoints like the last one a file is extended.
	checkpointsAhead = 8
)

// flushBatch is what one job writes.
type flushBatch struct {
	work  []segWork
	bytes int

	writes []vfs.Write
	vec    [][]byte      // of all writes,
	pieces []*batchPiece // and whose it is
}

// segWork are the pieces of one segment, and what its file needs before.
type segWork struct {
	seg      *seg
	prepares bool // the file is opened or extended
	pinned   bool

	f          vfs.File
	dir        string
	id         protocol.TopicID
	base       int64
	create     bool
	alloc      int64
	need, wish int64
	pieces     []batchPiece
	done       preparedFile
}

type batchPiece struct {
	chunk *chunk
	mem   []byte
	off   int64
	res   int32
}

// small says that what waits of the log goes in a batch.
func (l *Log) small() bool { return !l.forFlusher() || l.goalAbs-l.flushedAbs <= smallDebt }

// flushBatches sends batches off while small logs wait. It ends at the first log that is
// not small.
func (s *Shard) flushBatches() {
	f := &s.fl
	for f.queue.Len() > 0 && f.running < f.batches {
		b := f.spare.Get()
		for f.queue.Len() > 0 && len(b.work) < batchLogs && b.bytes < f.batch {
			l := *f.queue.Front()
			if l.forFlusher() {
				if !l.small() {
					break
				}
				s.batchLog(l, b)
			}
			f.queue.Pop().inFlush = false
		}
		if len(b.work) == 0 {
			f.spare.Put(b)
			if f.queue.Len() > 0 {
				return // at a large one
			}
			continue
		}
		f.running++
		sh, files := s.shared, s.o.FS
		s.job(jobFlush, b, func() any {
			b.run(sh, files)
			return nil
		})
	}
}

// batchLog puts what is ready of a log into a batch.
func (s *Shard) batchLog(l *Log, b *flushBatch) {
	l.prefetch()
	prefetchAll(l.tail.newest())
	live := l.tail.live()
	for i := max(chunkOf(live, l.flushedAbs), 0); i < len(live); i++ {
		c := live[i]
		to, due := l.due(c)
		if !due {
			continue
		}
		w := b.last(c.seg)
		if w == nil {
			if c.seg.preparing {
				break // queued again when the file is there
			}
			w = b.add(c.seg)
		}
		mem := s.fl.fly(c, to, true, false)
		b.bytes += c.flying
		w.need = max(w.need, c.pos+ceil(int64(to)))
		w.pieces = append(w.pieces, batchPiece{chunk: c, mem: mem, off: c.pos + int64(c.flushed)})
	}
	s.settleWork(l, b)
}

// settleWork decides what the files of the log's segments need; b has its pieces.
func (s *Shard) settleWork(l *Log, b *flushBatch) {
	for i := len(b.work) - 1; i >= 0 && b.work[i].seg.log == l; i-- {
		w := &b.work[i]
		g := w.seg
		w.f, w.pinned = g.fd.f, g.fd.f != nil
		if w.pinned {
			s.files.pin(g)
		}
		if w.prepares = !w.pinned || g.alloc < w.need; !w.prepares {
			continue
		}
		w.dir, w.id, w.base = g.log.dir(), g.log.TP.Topic, g.base
		w.create, w.alloc = !g.onDisk, g.alloc
		w.wish = g.wish(w.need, checkpointsAhead*(w.need-w.pieces[0].off))
		g.preparing = true
	}
}

// last is the batch's newest work if it is of this segment.
func (b *flushBatch) last(g *seg) *segWork {
	if n := len(b.work); n > 0 && b.work[n-1].seg == g {
		return &b.work[n-1]
	}
	return nil
}

func (b *flushBatch) add(g *seg) *segWork {
	n := len(b.work)
	if n < cap(b.work) {
		b.work = b.work[:n+1]
		b.work[n].seg = g
	} else {
		b.work = append(b.work, segWork{seg: g})
	}
	return &b.work[n]
}

// run is the job: it opens and extends files, and then writes to all of them at once.
func (b *flushBatch) run(sh *shared, files vfs.FS) {
	for i := range b.work {
		w := &b.work[i]
		f := w.f
		if w.prepares {
			w.done = prepareFile(sh, files, w.dir, w.id, w.base, f, w.create, w.alloc, w.need, w.wish)
			if w.done.f != nil {
				f = w.done.f
			}
		}
		for k := range w.pieces {
			if w.pieces[k].res = -int32(syscall.EAGAIN); w.done.err == nil {
				b.gather(f, &w.pieces[k])
			}
		}
	}
	files.WriteAll(b.writes)
	pieces := b.pieces
	for _, w := range b.writes {
		for _, p := range pieces[:len(w.Pieces)] {
			if p.res = int32(len(p.mem)); w.Err != nil {
				p.res = errorResult(w.Err)
			}
		}
		pieces = pieces[len(w.Pieces):]
	}
	clear(b.writes)
	clear(b.vec)
	clear(b.pieces)
	b.writes, b.vec, b.pieces = b.writes[:0], b.vec[:0], b.pieces[:0]
}

// gather adds a piece to the last write if it follows that in its file, or else begins another.
func (b *flushBatch) gather(f vfs.File, p *batchPiece) {
	follows := false
	if n := len(b.pieces); n > 0 && b.writes[len(b.writes)-1].File == f {
		follows = b.pieces[n-1].off+int64(len(b.pieces[n-1].mem)) == p.off
	}
	if !follows {
		b.writes = append(b.writes, vfs.Write{File: f, Off: p.off})
	}
	b.vec, b.pieces = append(b.vec, p.mem), append(b.pieces, p)
	w := &b.writes[len(b.writes)-1]
	w.Pieces = b.vec[len(b.vec)-len(w.Pieces)-1:]
}

// batchDone takes what the job has done.
func (s *Shard) batchDone(b *flushBatch) {
	f := &s.fl
	f.running--
	for i := range b.work {
		w := &b.work[i]
		g := w.seg
		prefetchBufs(g.log.tail.newest())
		for k := range w.pieces {
			s.pieceDone(w.pieces[k].chunk, w.pieces[k].res, true)
		}
		if w.prepares {
			s.prepared(g, w.done) // it lets go of the file, too
		} else {
			s.files.unpin(g)
		}
		if c := g.log.tail.last(); c != nil && s.inLaps() { // else it holds what is written for another round
			s.shrink(g.log, c)
		}
		clear(w.pieces)
		*w = segWork{pieces: w.pieces[:0]}
	}
	s.mem.trimKept(s.now.Mono)
	b.work, b.bytes = b.work[:0], 0
	f.spare.Put(b)
}
