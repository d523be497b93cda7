package segment

import (
	"slices"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/partdir"
	"millrace/segment/readcache"
)

// What is safely in segments is read in the kernel's page cache where that pays: it has room for what does not
// fit into our memory, and answers leave it without a copy.

// filePages are those of a segment's .log, and who uses them.
type filePages struct {
	vfs.Pages
	users int    // windows, and jobs that fill one
	over  bool   // nobody begins to use them any more: the last user closes them
	done  func() // one user less
}

const (
	// mappedShare: a quarter as many files may be mapped as may be open.
	mappedShare = 4
	// mostLost is how often in a row the kernel may take a window back before its file is read by
	// O_DIRECT: memory is too short for more.
	mostLost = 3
	// spentWindows stay in any case: sockets may still have their pages, and other readers may be close behind.
	spentWindows = 16
	// aheadWindows is how far the kernel reads beyond a window, if it may.
	aheadWindows = 3
)

// place is a position in a segment.
type place struct {
	seg *seg
	pos int64
}

// usePages decides whether a reader finds what is wanted in a file's pages, and how far they go. If not, it is
// read by O_DIRECT.
// Of a segment that is still written to they hold whole windows: a write would take one apart that it shares.
func (rd *reader) usePages(g *seg, x *segReads, w *readcache.Want) bool {
	limit := g.size
	if !g.finished() {
		limit = w.Limit - w.Limit%rd.window
	}
	if x.direct || g.preparing || w.Pos >= limit || !rd.pagesPay(x, w) {
		return false
	}
	if x.pages == nil {
		if !rd.mayMap() {
			return false
		}
		most := max(g.size, g.log.segmentBytes()+maxChunk)
		p := &filePages{Pages: rd.fs.Pages(g.path(partdir.Log), most, g.finished())}
		p.done = func() { rd.leavePages(p) }
		x.pages = p
	}
	w.Limit = limit
	rd.mapped.Renew(x, &x.mapped)
	return true
}

// pagesPay says whether a window is better than a buffer. Writers wait longer behind its read than behind small ones,
// so beside them it is only for what is read again: later readers then leave them the disk altogether.
func (rd *reader) pagesPay(x *segReads, w *readcache.Want) bool {
	little := w.Exact && w.Wish-w.Pos < rd.cache.BufSize()/4
	switch {
	case w.Jumped && little:
		return rd.cache.Sought(&x.cold, w.Pos, w.Wish-w.Pos)
	case !rd.budget.Alone():
		return rd.cache.ComesAgain(&x.cold, w.Pos)
	case w.Seek:
		return !little && rd.cache.ReadLately(&x.cold, w.Pos)
	}
	// A file's first window lies in several extents (seg.wish): who begins hundreds would spend seconds on them.
	again, first := x.cold.WasRead(w.Pos), w.Exact && w.Pos < rd.window
	return !little && (again || !first) && rd.price.Pays(again)
}

// handToPages gives up the oldest chunks of a log as far as they are popular: their next reader brings them into the
// page cache. Beside writers none does.
func (s *Shard) handToPages() {
	l := s.mem.popular
	if s.mem.popular = nil; l == nil || l.left() || !s.rd.budget.Alone() {
		return
	}
	for c := l.oldest(); c != nil && c.kept.In() && c.popular(); c = l.oldest() {
		x, from, to := s.rd.of(c.seg), c.pos, c.pos+int64(c.n)
		if x.direct || !s.mem.giveUp(c) {
			return
		}
		s.rd.cache.Given(&x.cold, from, to)
	}
}

// fillWindow has a job fill one.
func (rd *reader) fillWindow(f fill) {
	p := rd.of(f.seg).pages
	off, n := f.buf.Window()
	p.users++
	f.load = rd.budget.Sent(int(n))
	rd.stats.ColdReads++
	spent, drop := rd.recycle()
	// Behind what is written the kernel would fill pages with zeros.
	alone := rd.budget.Alone()
	ahead := alone && !f.seek && (f.seg.finished() || off+n+aheadWindows*rd.window <= f.seg.size)
	rd.job(jobFill, f, func() any {
		drop() // on this thread, which then finds those pages first
		w, err := p.Fill(off, n, ahead)
		return filledWindow{w, p, err, spent, alone}
	})
}

// recycle hides the window that was read longest ago, if new pages are too dear: drop gives its own to the kernel.
// Beside writers none are: a window is filled then only in order to stay.
func (rd *reader) recycle() (spent fill, drop func()) {
	for rd.budget.Alone() && rd.spent.Len() > spentWindows && !rd.price.Grows() {
		at := rd.spent.Pop()
		if x := rd.segs[at.seg]; x != nil {
			if buf, mem := x.cold.Retire(at.pos); buf != nil {
				p := x.pages
				return fill{seg: at.seg, buf: buf}, func() { p.Drop(mem) }
			}
		}
	}
	return fill{}, func() {}
}

// filledWindow is what that job answers.
type filledWindow struct {
	vfs.Window
	pages *filePages
	err   error
	spent fill // whose pages it took
	alone bool // nobody wrote: it would have taken some if new ones were dear
}

func (rd *reader) windowFilled(f fill, w filledWindow) {
	rd.budget.Done(f.load)
	if old := w.spent; old.buf != nil && rd.cache.Wants(old.buf) {
		rd.giveUp(old.seg, old.buf)
	}
	switch {
	case !rd.cache.Wants(f.buf):
		w.pages.done()
	case w.err != nil: // O_DIRECT will say what is wrong, or do better
		w.pages.done()
		rd.readDirect(f.seg, f.buf)
	default:
		if w.alone {
			rd.price.Filled(readcache.Fill{Bytes: int64(len(w.Mem)), Cost: w.Cost, Before: f.buf.Before(),
				Recycled: w.spent.buf != nil})
		}
		rd.stats.ColdBytes += uint64(len(w.Mem))
		f.buf.Mapped(rd.pool.Borrow(w.Mem, w.pages.done), w.Sums, rd.now)
		rd.wake(f.seg, f.buf, protocol.None)
	}
}

// look asks whether a window is still there, unless somebody has just done so. True: its bytes have to wait.
func (rd *reader) look(g *seg, buf *readcache.Buf) bool {
	mem, hidden := buf.Hide(rd.now)
	if hidden {
		p := rd.of(g).pages
		rd.call(jobLook, fill{seg: g, buf: buf}, func() any { return p.Here(mem) })
	}
	return hidden
}

func (rd *reader) looked(f fill, here bool) {
	if !rd.cache.Wants(f.buf) {
		return
	}
	rd.cache.Looked(f.buf, here, rd.now)
	switch {
	case here:
		rd.wake(f.seg, f.buf, protocol.None)
	case f.buf.Lost() > mostLost:
		rd.readDirect(f.seg, f.buf)
	case rd.onlySought(f):
		rd.giveUp(f.seg, f.buf)
	default:
		rd.fills.Push(f)
	}
}

// onlySought says that no consumer waits for a window that the kernel has taken back. One that was just filled is
// filled again all the same: else mostLost would not end a reading that loses one after the other.
func (rd *reader) onlySought(f fill) bool {
	consumes := func(r *reading) bool { return r.buf == f.buf && !rd.seeks(r) }
	return f.buf.Rested(rd.now) && !slices.ContainsFunc(rd.of(f.seg).waiting, consumes)
}

// passed is told what a reader was given. A window that nobody has read before is told to the kernel as the
// first to go: it stays where memory is free, and pushes nothing out that is read more than once.
func (rd *reader) passed(g *seg, from, to int64) {
	x := rd.of(g)
	rd.cache.Given(&x.cold, from, to)
	if x.pages == nil {
		return
	}
	rd.mapped.Renew(x, &x.mapped)
	for buf := x.cold.At(from); buf != nil && buf.End() <= to; buf = x.cold.At(buf.End()) {
		if mem, first := buf.Passed(to); first {
			p := x.pages
			rd.call(jobClose, nil, func() any { p.Cold(mem); return nil })
			if rd.spent.Push(place{g, buf.End() - 1}); rd.spent.Len() > 2*spentWindows {
				rd.spent.Pop()
			}
		}
	}
}

// readDirect ends the use of pages for a segment.
func (rd *reader) readDirect(g *seg, buf *readcache.Buf) {
	rd.of(g).direct = true
	rd.giveUp(g, buf)
}

// giveUp ends a window that has no bytes. Who waits for it looks where to go on.
func (rd *reader) giveUp(g *seg, buf *readcache.Buf) {
	rd.cache.Fail(buf)
	rd.wake(g, buf, protocol.None)
}

// faulted is the end of a reading that touched a page which the kernel had taken back in this very
// moment, and which the disk could not give again.
func (rd *reader) faulted(r *reading, how *outcome) {
	v := recover()
	if v == nil {
		return
	}
	fault, ok := v.(interface{ Addr() uintptr })
	if g := r.seg; !ok || g == nil || rd.segs[g] == nil || rd.segs[g].pages == nil {
		panic(v)
	}
	rd.complain("reading a segment failed", "file", r.seg.path(partdir.Log), "address", fault.Addr())
	rd.readAnew(r.seg)
	*how = rd.answer(r, protocol.KafkaStorageError)
}

// readAnew has the next reader of a segment ask the disk, which may do better: the page cache has the same again.
func (rd *reader) readAnew(g *seg) {
	rd.forget(g)
	rd.of(g).direct = true
}

// leavePages is told that a window is not used any more.
func (rd *reader) leavePages(p *filePages) {
	if p.users--; p.over && p.users == 0 {
		rd.job(jobClose, nil, func() any { return p.Close() })
	}
}

// mayMap makes room for the pages of one more file: each takes a descriptor. False: all are being read.
// Beside writers those stay that may be met again: to fill their windows anew would count against the rate.
func (rd *reader) mayMap() bool {
	most := max(rd.files.most/mappedShare, 1)
	for x := rd.mapped.First(); x != nil && rd.pageFiles >= most; {
		if !rd.budget.Alone() && rd.cache.InReach(&x.cold) {
			break
		}
		next := x.mapped.Next()
		if len(x.waiting) == 0 && !x.cold.Busy() {
			rd.cache.Drop(&x.cold)
			rd.endPages(x)
		}
		x = next
	}
	if rd.pageFiles >= most {
		return false
	}
	rd.pageFiles++
	return true
}

// endPages closes the pages of a segment when nobody uses them any more.
func (rd *reader) endPages(x *segReads) {
	if p := x.pages; p != nil {
		rd.mapped.Remove(&x.mapped)
		rd.pageFiles--
		x.pages, p.over = nil, true
		p.users++
		p.done()
	}
}
