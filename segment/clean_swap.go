package segment

import (
	"slices"

	"millrace/internal/invariant"
	"millrace/segment/compact"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/swap"
)

// A swap goes in four steps: the new segment is whole and durable under names of its own
// (*.cleaned); the manifest says so, which is its commit point; the log has it in place of
// the old ones; its files take their names. Open does what a crash left of the last two.

// beginSwap starts the commit of a group, unless its sources are not the log's any more.
func (s *Shard) beginSwap(t *cleaning, g *compact.Group) {
	l := t.log
	sources := t.segs[g.From:g.To]
	gone := slices.ContainsFunc(sources, func(x *seg) bool { return x.gone })
	if gone || l.left() || s.draining || !l.cfg.Compact {
		gen, base, place := t.out.Generation(), g.Base, t.place
		s.job(jobClose, nil, func() any { return place.Discard(base, gen) })
		t.stop = true // the next round begins with what is left
		return
	}
	l.clean.swapping = true
	t.next, t.old = g.To, sources
	w := t.out.Swap(sources[0].created)
	t.swap, t.purged = w, g.Purged
	s.commitRound(t, w, manifest.Swapped(l.TP, w.Generation, w.Segment, &w.Mark),
		manifest.Purged(l.TP, max(l.clean.purge.End, g.Purged)))
}

// commitRound starts the job that commits a swap, or what a round came to.
func (s *Shard) commitRound(t *cleaning, w *swap.Swap, edits ...manifest.Edit) {
	place := t.place
	t.state = cleanCommitting
	s.job(jobClean, t, func() any { return cleaned{err: place.Commit(w, edits...)} })
}

// roundCommitted takes the answer of that job: the swap is a fact.
func (s *Shard) roundCommitted(t *cleaning, err error) {
	l := t.log
	switch {
	case err != nil:
		l.clean.swapping = false
		s.roundFailed(t, err)
	case t.swap == nil:
		s.roundDone(t)
	case l.dropped:
		l.clean.swapping = false
		s.endRound()
	default:
		s.install(t)
		s.putFiles(t)
	}
}

// install puts the new segment into the log. Until its files have their names nobody
// opens them; who reads the old ones goes on.
func (s *Shard) install(t *cleaning) {
	l := t.log
	from := slices.Index(l.segs, t.old[0])
	to := from + len(t.old)
	invariant.Check(from >= 0 && to < len(l.segs)+1 && l.segs[to-1] == t.old[len(t.old)-1])
	g := l.segFrom(&t.swap.Segment)
	g.gen, g.inCheckpoint = t.swap.Generation, t.old[0].inCheckpoint // the manifest has it, if no checkpoint does
	g.preparing, g.loading = true, true
	for _, x := range t.old {
		x.gone = true
		s.rd.forget(x)
	}
	l.replace(from, to, g)
	if t.purged > 0 {
		l.clean.purge.End = max(l.clean.purge.End, t.purged)
		l.clean.purge.Version++
	}
	live, drop := l.tail.live(), 0
	for i, c := range live {
		if c.seg.gone {
			drop = i + 1
		}
	}
	for ; drop > 0; drop-- { // memory must not know what the files do not
		c := l.oldest()
		l.tail.shift()
		s.letGo(c)
	}
	s.advanceFlushed(l)
	t.seg = g
	s.clean.stats.Swaps++
}

// putFiles starts the job that gives the files their names, when no other job reads the
// old ones by name.
func (s *Shard) putFiles(t *cleaning) {
	t.state = cleanWaiting
	for _, x := range t.old {
		if x.preparing || x.loading || x.trimming {
			return
		}
	}
	if s.now.Mono < s.fullUntil {
		return
	}
	for _, x := range t.old {
		if x.fd.pins == 0 {
			s.files.close(x)
		}
	}
	var others []int64
	for _, x := range t.old[1:] {
		others = append(others, x.base)
	}
	place, base, gen := t.place, t.swap.Segment.Base, t.swap.Generation
	t.state = cleanPutting
	s.job(jobClean, t, func() any {
		gone, err := place.Put(base, gen, others)
		return cleaned{gone: gone, err: err}
	})
}

// filesPut takes that job's answer: the swap is over.
func (s *Shard) filesPut(t *cleaning, res cleaned) {
	l := t.log
	t.gone = append(t.gone, res.gone...)
	if res.err != nil && !l.dropped {
		t.state = cleanWaiting
		s.onLogError(l, "swap of "+t.seg.path(partdir.Log), res.err)
		if l.fault != nil { // the next start puts the files in their places
			t.seg.preparing, t.seg.loading, l.clean.swapping = false, false, false
			s.rd.fileReady(t.seg, res.err)
			s.endRound()
		}
		return
	}
	t.seg.preparing, t.seg.loading = false, false
	s.rd.fileReady(t.seg, nil)
	t.swap.Mark.Set(s.core, s.checkpoint.number)
	l.clean.swapping = false
	s.clean.removal = append(s.clean.removal, replaced{l, t.old, t.gone})
	t.swap, t.seg, t.old, t.gone = nil, nil, nil, nil
	t.state = cleanReady
}

// replaced are files of segments that a swap replaced.
type replaced struct {
	log   *Log
	old   []*seg
	names []string
}

// removeReplaced removes such files that nobody reads any more.
func (s *Shard) removeReplaced() {
	c := &s.clean
	if len(c.removal) == 0 {
		return
	}
	kept := c.removal[:0]
	for _, r := range c.removal {
		if r.log.dropped {
			continue // with its directory
		}
		if slices.ContainsFunc(r.old, func(g *seg) bool { return g.fd.pins > 0 }) {
			kept = append(kept, r)
			continue
		}
		for _, g := range r.old {
			s.files.close(g)
		}
		s.rm.Add(r.names...)
	}
	clear(c.removal[len(kept):])
	c.removal = kept
}
