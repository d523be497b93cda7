package segment

import (
	"millrace/internal/queue"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/readcache"
)

// fill is a buffer of the read cache that lacks bytes, and the segment whose file has them.
type fill struct {
	seg  *seg
	buf  *readcache.Buf
	load readcache.Load // of its read in flight
	seek bool           // nothing is read beyond its window
}

// readMore begins to read something of a segment's file. nil: no memory now.
func (rd *reader) readMore(g *seg, w readcache.Want) *readcache.Buf {
	x := rd.of(g)
	if rd.usePages(g, x, &w) {
		buf := rd.cache.AddWindow(&x.cold, rd.window, w)
		rd.fills.Push(fill{seg: g, buf: buf, seek: w.Seek})
		return buf
	}
	buf := rd.cache.Add(&x.cold, w)
	if buf != nil {
		rd.fills.Push(fill{seg: g, buf: buf})
	}
	return buf
}

// sendReads sends reads off, a slice of each buffer in turn.
func (rd *reader) sendReads(out *Effects) {
	for n := rd.fills.Len(); n > 0 && rd.budget.Room(); n-- {
		f := rd.fills.Pop()
		switch g := f.seg; {
		case !rd.cache.Wants(f.buf):
		case f.buf.IsWindow():
			rd.fillWindow(f)
		case g.fd.f == nil && !rd.open(g):
			rd.fills.Push(f) // no descriptors: later
		case g.fd.f == nil:
			rd.closed = append(rd.closed, f)
		default:
			pos, mem := f.buf.Missing(rd.budget.Slice)
			rd.files.pin(g)
			f.load = rd.budget.Sent(len(mem))
			rd.stats.ColdReads++
			id := rd.newOp(op{kind: opRead, fill: f})
			out.IO = append(out.IO, IO{ID: id, Kind: IORead, Fd: g.fd.f.Fd(), Off: pos, Mem: mem,
				Last: rd.budget.Roomy()})
		}
	}
}

// done is the completion of a read.
func (rd *reader) done(f fill, res int32) {
	g := f.seg
	rd.files.unpin(g)
	rd.budget.Done(f.load)
	if !rd.cache.Wants(f.buf) {
		return
	}
	if again(res) {
		rd.fills.Push(f)
		return
	}
	pos, _ := f.buf.Missing(0)
	if res < 0 {
		rd.complain("reading a segment failed", "file", g.path(partdir.Log), "pos", pos, "errno", -res)
		rd.failFill(f, protocol.KafkaStorageError)
		return
	}
	n := f.buf.Filled(int(res))
	if n == 0 {
		err := manifest.Corrupt(g.path(partdir.Log), pos+int64(res), "length")
		rd.complain("segment is damaged", "err", err)
		rd.failFill(f, protocol.CorruptMessage)
		return
	}
	rd.stats.ColdBytes += uint64(n)
	if !f.buf.Whole() {
		rd.fills.Push(f)
	}
	rd.wake(g, f.buf, protocol.None)
}

// failFill ends those who wait for bytes that cannot be read.
func (rd *reader) failFill(f fill, code protocol.Code) {
	rd.wake(f.seg, f.buf, code)
	rd.cache.Fail(f.buf)
}

// fileReady goes on with what waited for an open file.
func (rd *reader) fileReady(g *seg, err error) {
	kept := rd.closed[:0]
	for _, f := range rd.closed {
		switch {
		case f.seg != g:
			kept = append(kept, f)
		case !rd.cache.Wants(f.buf):
		case err != nil && !vfs.NoSpace(err):
			rd.failFill(f, protocol.KafkaStorageError)
		default:
			rd.fills.Push(f)
		}
	}
	clear(rd.closed[len(kept):])
	rd.closed = kept
	rd.wake(g, nil, protocol.None) // a swap held the index back, too
}

// wake lets those of a segment's readings go on that wait for a buffer, as far as it has come, or
// for the index when buf is nil. With a code it ends them.
func (rd *reader) wake(g *seg, buf *readcache.Buf, code protocol.Code) {
	x := rd.segs[g]
	if x == nil {
		return
	}
	kept := x.waiting[:0]
	for _, r := range x.waiting {
		switch {
		case r.buf != buf:
			kept = append(kept, r)
		case code != protocol.None:
			rd.answer(r, code)
		case buf != nil && !buf.Has(r.need):
			kept = append(kept, r)
		default:
			rd.queue.Push(r)
		}
	}
	clear(x.waiting[len(kept):])
	x.waiting = kept
}

// forget drops what is in memory of a segment that is deleted or replaced. Who waits for
// something of it looks where to go on.
func (rd *reader) forget(g *seg) {
	x := rd.segs[g]
	if x == nil {
		return
	}
	rd.tables.drop(x)
	delete(rd.segs, g)
	for _, r := range x.waiting {
		rd.queue.Push(r)
	}
	rd.cache.Drop(&x.cold)
	rd.endPages(x)
}

// reads says that a reading or a search of the log is on its way.
func (rd *reader) reads(l *Log) bool {
	for _, q := range [...]*queue.Queue[*reading]{&rd.queue, &rd.needy} {
		for i := range q.Len() {
			if (*q.At(i)).log == l {
				return true
			}
		}
	}
	for i := range rd.finds.waiting.Len() {
		if (*rd.finds.waiting.At(i)).log == l {
			return true
		}
	}
	for _, g := range l.segs {
		if x := rd.segs[g]; x != nil && (len(x.waiting) > 0 || x.cold.Busy()) {
			return true
		}
	}
	for job := range rd.jobs.All {
		if f, ok := job.arg.(*finding); ok && f.log == l {
			return true
		}
		if a, ok := job.arg.(*abortSearch); ok && a.log == l {
			return true
		}
	}
	return false
}

// release gives everything back (Close).
func (rd *reader) release() {
	for r := rd.partials.all.First(); r != nil; r = rd.partials.all.First() {
		rd.dropParts(r)
	}
	rd.cache.Close()
	for _, x := range rd.segs {
		if x.pages != nil && x.pages.users == 0 {
			_ = x.pages.Close()
		}
	}
	for rd.fills.Len() > 0 {
		rd.closed = append(rd.closed, rd.fills.Pop())
	}
	for _, f := range rd.closed {
		rd.cache.Wants(f.buf) // if not, its memory goes
	}
	*rd = reader{}
}
