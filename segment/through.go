package segment

import (
	"slices"
	"syscall"
	"time"

	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/protocol/batch"
	"millrace/segment/partdir"
)

// Where large batches queue for the disk they are written once, not twice: through to their segment, durably, and
// then the journal gets an entry that has only the batch's header and its last, partial block. That entry says that
// all whole blocks of the log are durable (I11), so a start need not read them. Entries behind it wait for it. Until it
// is staged the batch can still go the usual way, and does where the segment's file gives trouble.
// docs/decisions/0050-write-through.md

const (
	// From so many times ThroughMin that wait for the journal, batches are written through for throughFor. Clients
	// that wait for answers leave it empty between their rounds.
	throughQueue = 4
	throughFor   = 100 * time.Millisecond
	// throughDebt is how much of a log may have to be written first: all producers wait for that.
	throughDebt = 2 * largestPiece
)

// writeThrough is a shard's part in that.
type writeThrough struct {
	logs   []*Log // that the journal waits for; the flusher leaves them alone
	until  clock.Instant
	writes uint64 // that were begun
}

// logThrough is a log's. Positions are those of its tail.
type logThrough struct {
	seg     *seg  // that the journal waits for, nil: none
	goal    int64 // up to here
	plain   int64 // end of the last write that was not durable by itself
	syncing bool
}

// goesThrough says whether a batch that comes to the end of a segment is written through.
func (s *Shard) goesThrough(g *seg, v batch.View) bool {
	// A journal on a disk of its own takes nothing from the segments. Without fsync an entry could outlive its blocks.
	// Of a marker a start needs more than the header.
	if len(v) < s.o.ThroughMin || s.o.JournalDir != "" || s.o.Durability != Fsync || v.IsControl() ||
		s.throughPauses() {
		return false
	}
	if s.j.Waiting() >= throughQueue*int64(s.o.ThroughMin) {
		s.through.until = s.now.Mono.Add(throughFor)
	}
	l := g.log
	switch {
	case s.now.Mono >= s.through.until:
		return false
	case !s.checkpoint.over(g.activeIn) && !(mutant.ThroughUnnamed && len(l.segs) == 1):
		// Its name, or a segment before it, may not be durable. As much as a checkpoint frees is worth one.
		if g.activeIn == 0 && g.size >= block && l.segmentBytes()-g.size > s.o.JournalMax/2 && !s.lapsPay() {
			s.checkpoint.first = true
		}
		return false
	case l.through.seg != nil:
		return l.through.seg == g && l.journal.Storing
	}
	return l.tail.end-l.flushedAbs <= throughDebt
}

// throughPauses says that files have to wait, or that a checkpoint is about to sync them. Of two who sync a file only
// one may hear of an error, and the other would rely on what is lost.
func (s *Shard) throughPauses() bool {
	w := &s.checkpoint
	return s.full || w.state == checkpointWriting || w.state == checkpointFlushing && w.waiting == 0
}

// awaitThrough has the whole blocks of a log's active segment written and made durable, ahead of all others.
func (s *Shard) awaitThrough(g *seg) {
	l := g.log
	if l.through.seg == nil {
		s.through.logs = append(s.through.logs, l)
	}
	l.through.seg, l.through.goal, l.journal.Storing = g, l.tail.end-g.size%block, true
	l.goalAbs = max(l.goalAbs, l.through.goal)
}

// throughFlies says that a round of such writes has not ended. What comes meanwhile goes together in the next, and one
// commit follows each: so they share flushes and turns.
func (f *flusher) throughFlies() bool { return f.flying > f.paced }

// noteStored tells the journal how far the logs that it waits for are durable, or that it should not wait.
func (s *Shard) noteStored() {
	if s.fl.throughFlies() {
		return
	}
	s.through.logs = slices.DeleteFunc(s.through.logs, func(l *Log) bool {
		t, j := &l.through, &l.journal
		if t.plain <= j.Stored || mutant.ThroughUnsynced {
			j.Stored = l.flushedAbs
		}
		if j.Stored >= t.goal || s.throughPauses() || l.left() {
			j.Storing = false
		}
		if j.Storing || t.syncing {
			return false
		}
		if t.seg = nil; !l.dropped && l.flushedAbs < l.goalAbs {
			s.flushTo(l, l.goalAbs)
		}
		return true
	})
}

// writeThrough sends off what the journal waits for.
func (s *Shard) writeThrough(out *Effects) {
	if s.fl.throughFlies() {
		return
	}
	for _, l := range s.through.logs {
		t, g := &l.through, l.through.seg
		if !l.journal.Storing {
			continue
		}
		if g.fd.f == nil {
			s.prepare(g, g.alloc, false)
			continue
		}
		if t.plain > l.journal.Stored && l.flushedAbs >= min(t.plain, t.goal) && !t.syncing {
			t.syncing = true
			s.files.pin(g)
			o := op{kind: opThroughSync, seg: g, to: l.flushedAbs}
			out.IO = append(out.IO, IO{ID: s.newOp(o), Kind: IOSync, Fd: g.fd.f.Fd()})
		}
		if l.flushedAbs >= t.goal {
			continue
		}
		live := l.tail.live()
		live = live[chunkOf(live, l.flushedAbs):]
		if _, due := l.due(live[0]); !due {
			continue
		}
		if n, end := l.piece(live, largestPiece); g.alloc < ceil(end) {
			s.prepare(g, ceil(end), false)
		} else {
			s.shared.written.Add(uint64(end - live[0].pos - int64(live[0].flushed)))
			s.through.writes++
			s.flushChunks(live[:n], end, true, out)
		}
	}
}

// throughSynced is the completion of a sync that began when the log was written up to a position.
func (s *Shard) throughSynced(g *seg, to int64, res int32) {
	l := g.log
	l.through.syncing = false
	s.files.unpin(g)
	switch {
	case res >= 0:
		l.journal.Stored = max(l.journal.Stored, to)
	case !again(res):
		s.fail("segment sync "+g.path(partdir.Log), syscall.Errno(-res)) // whatever reason it gives (D4)
	}
}
