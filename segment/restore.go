package segment

import (
	"slices"

	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/segment/beside"
	"millrace/segment/manifest"
)

// restore takes over a checkpoint's record; it says which rule is broken.
func (l *Log) restore(r *manifest.Record) string {
	l.known, l.version = knownState{journal: r.Journal, seq: Seq(r.Entry)}, r.Version
	if r.Start > r.End || r.High > r.End {
		return "marks"
	}
	l.marks = Marks{Start: r.Start, High: r.High, End: r.End}
	for i := range r.Segments {
		g := l.segFrom(&r.Segments[i])
		if i > 0 && l.segs[i-1].end != g.base || g.size < 0 || g.end < g.base {
			return "segments"
		}
		l.segs = append(l.segs, g)
		l.bytes += g.size
	}
	g := l.active()
	if g != nil && g.end != r.End {
		return "end"
	}
	if g != nil && !g.sealed() && int64(len(r.Tail)) < g.size-floor(g.size) {
		return "tail"
	}
	if rule := l.restoreTail(r.Tail); rule != "" {
		return rule
	}
	if !l.restorePending(r.Pending) {
		return "pending index entries"
	}
	l.aborts = slices.ContainsFunc(l.segs, func(g *seg) bool { return g.side.HasAborts() }) && !mutant.ForgetAborts
	if err := l.producers.Decode(r.Producers); err != nil {
		return "producers"
	}
	if mutant.ForgetProducers {
		l.producers.Reset()
	}
	if err := l.epochs.Decode(r.Epochs); err != nil {
		return "epochs"
	}
	return ""
}

// restorePending gives the segments what their files lack. False: it cannot be theirs.
func (l *Log) restorePending(pending []byte) bool {
	g := l.active()
	if g == nil {
		return len(pending) == 0
	}
	active := g.base
	if g.sealed() {
		active = g.end
	}
	own, sealed := beside.SplitPending(pending, active)
	for i := range sealed.Entries() {
		a := sealed.At(i)
		if a.Last < l.segs[0].base {
			return false
		}
		l.segmentOf(a.Last).side.Abort(a)
	}
	return g.side.RestorePending(g.extent(), own)
}

// restoreTail puts the log's last bytes into the tail: usually those behind the last whole
// block, all that the files lack when it was set aside. No batch is known to begin there, so
// reads of them begin in the file. It says which rule is broken.
func (l *Log) restoreTail(part []byte) (rule string) {
	first, left := len(l.segs), int64(len(part))
	for left > 0 && first > 0 {
		first--
		g := l.segs[first]
		n := min(left, g.size)
		g.written = g.size - n
		left -= n
	}
	if left > 0 {
		return "tail"
	}
	if !l.mem.roomFor(int64(len(part)), false) {
		return ruleMemory
	}
	for _, g := range l.segs[first:] {
		if g.written%block != 0 {
			return "tail"
		}
		if g.written < g.size {
			g.phase = min(g.phase, phaseSealed)
		}
		for pos := g.written; pos < g.size; {
			buf := l.mem.tailMemory(int(min(g.size-pos, int64(l.mem.largestChunk(l)))))
			c := l.mem.addChunk(l, g, pos, buf, l.marks.End)
			c.n = copy(c.mem, part[:min(g.size-pos, int64(len(part)))])
			pos, part = pos+int64(c.n), part[c.n:]
			l.tail.end += int64(c.n)
		}
	}
	invariant.Check(len(part) == 0)
	l.journal.Staged = l.tail.end
	return ""
}

// segFrom is a segment from its record.
func (l *Log) segFrom(r *manifest.Segment) *seg {
	g := &seg{
		log: l, base: r.Base, end: r.End, size: r.Size, phase: phaseOf(r), gaps: r.Gaps, gen: r.Generation,
		side:     beside.Restore(l.sumID(r.Base), r),
		segTimes: segTimes{created: r.Created, firstMax: r.FirstMax},
		segFile:  segFile{onDisk: r.OnDisk, written: r.Size, alloc: floor(r.Size)},
	}
	return g
}

// phaseOf is what a checkpoint says of a segment.
func phaseOf(r *manifest.Segment) phase {
	switch {
	case r.Finished:
		return phaseFinished
	case r.Sealed:
		return phaseSealed
	}
	return phaseActive
}

// recovered sets the marks of a log that was read back: all of it is durable, and High is where
// the record has it. Above that may lie what other replicas do not have.
func (l *Log) recovered() {
	m := &l.marks
	m.Written, m.Durable, l.durableAbs = m.End, m.End, l.tail.end
	m.High = min(max(m.High, m.Start), m.End)
	if mutant.HighFromEnd {
		m.High = m.End
	}
	m.LastStable, l.highAbs = max(m.Start, l.producers.LastStable(m.High)), l.absOf(m.High)
}
