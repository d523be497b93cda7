package segment

import (
	"slices"

	"millrace/segment/beside"
	"millrace/segment/durable"
	"millrace/segment/journal"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
)

// snapshot takes down what logs are, one after the other: each as it will be on disk when its whole
// blocks are written, and index and rest, too.
type snapshot struct {
	journal journal.ID // that has what is appended from now on
	cores   uint16
	number  uint64          // of the checkpoint, 0: of none
	final   bool            // of a clean stop
	rec     manifest.Record // of the last log; reused
	beside  []sideWrite
	rest    []restWrite // of a clean stop
}

// take notes a log's state as of now in w.rec, as it will be on disk when its whole
// blocks are written and w's index entries, too.
func (w *snapshot) take(l *Log, staged Seq) {
	r := &w.rec
	*r = manifest.Record{
		TP: l.TP, Topic: append(r.Topic[:0], l.Topic...), Journal: w.journal, Entry: uint64(staged),
		Version: l.version, Cores: w.cores,
		Start: l.marks.Start, High: l.marks.High, End: l.marks.End,
		Segments: r.Segments[:0], Tail: r.Tail[:0], Pending: r.Pending[:0],
		Producers: l.producers.Encode(r.Producers[:0]), Epochs: l.epochs.Encode(r.Epochs[:0]),
	}
	if l.fault != nil {
		w.takeAside(l)
		return
	}
	for _, g := range l.segs {
		r.Segments = append(r.Segments, w.segRecord(g))
	}
	if g := l.active(); g != nil && !g.sealed() {
		part := g.size - floor(g.size)
		r.Tail = append(r.Tail, make([]byte, part)...)
		if part > 0 {
			l.tail.read(l.tail.end-part, r.Tail)
		}
		if w.final {
			w.noteRest(g, r.Tail)
		}
		if !r.Segments[len(r.Segments)-1].OnDisk || w.leaves(g) {
			r.Pending = g.side.AppendPending(r.Pending)
		}
	}
}

// leaves says whether what the files beside a segment lack stays pending.
func (w *snapshot) leaves(g *seg) bool { return !g.sealed() && !w.final && g.side.Few(g.log.slot) }

// segRecord is a segment as it will be on disk when this checkpoint is done.
func (w *snapshot) segRecord(g *seg) manifest.Segment {
	if g.sealed() && g.inCheckpoint == 0 {
		g.inCheckpoint = w.number
	}
	onDisk := g.onDisk || g.sealed() || g.size >= block || w.final
	if onDisk && !g.sealed() && g.activeIn == 0 {
		g.activeIn = w.number
	}
	if onDisk && w.final {
		g.side.EnterTime()
	}
	r := g.record()
	r.Finished, r.OnDisk = r.Sealed, onDisk
	if onDisk && !w.leaves(g) {
		if x, lacking := g.side.Write(g.extent(), &r); lacking {
			w.beside = append(w.beside, sideWrite{g, x})
		}
	}
	return r
}

// takeAside notes a log that is set aside as its files are now, with all that they lack.
func (w *snapshot) takeAside(l *Log) {
	r := &w.rec
	for _, g := range l.segs {
		r.Segments = append(r.Segments, g.record())
	}
	from := l.unwritten()
	r.Tail = append(r.Tail, make([]byte, l.tail.end-from)...)
	if len(r.Tail) > 0 {
		l.tail.read(from, r.Tail)
	}
	if g := l.active(); g != nil && !g.sealed() {
		r.Pending = g.side.AppendPending(r.Pending)
	}
	for _, g := range l.segs {
		if g.sealed() {
			r.Pending = g.side.AppendAborts(r.Pending)
		}
	}
}

// unwritten is where the part of the tail begins that is not wholly in files: at a whole
// block of its segment, or at the end.
func (l *Log) unwritten() int64 {
	for _, c := range l.tail.live() {
		if c.flushed < c.n {
			return c.abs + int64(c.flushed)
		}
	}
	return l.tail.end
}

// record is the segment as its files are now; what they lack of an active one stays pending.
func (g *seg) record() manifest.Segment {
	r := manifest.Segment{
		Base: g.base, End: g.end, Size: g.size, Created: g.created, FirstMax: g.firstMax,
		Sealed: g.sealed(), Finished: g.finished(), Gaps: g.gaps, OnDisk: g.onDisk,
	}
	g.side.Describe(&r)
	return r
}

func (w *snapshot) noteRest(g *seg, part []byte) {
	c := durable.Change{Segment: g.place(), New: true, Edits: []durable.Edit{
		{Ending: partdir.Log, Data: slices.Clone(part), At: floor(g.size), Size: g.size}}}
	if offsets, _ := g.side.IndexBytes(); offsets == 0 { // Kafka's tools want one, even if it is empty
		c.Edits = append(c.Edits, durable.Edit{Ending: partdir.Index})
	}
	w.rest = append(w.rest, restWrite{g, c})
}

// sideWrite is for the files beside a segment.
type sideWrite struct {
	seg *seg
	beside.Write
}

func (w *sideWrite) change() durable.Change { return w.Change(w.seg.place()) }

// restWrite is the end of an active segment that does not fill a block: a clean
// stop writes it, so that the file is whole for Kafka's tools.
type restWrite struct {
	seg *seg
	durable.Change
}
