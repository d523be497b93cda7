package segment

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/segment/partdir"
	"millrace/segment/relocate"
	"millrace/segment/removal"
)

// A log goes to another data directory in two parts. What does not change any more is copied while the log serves,
// and is not compacted. Then the engine moves the log to the core that it is on (move.go), and the job of that move
// copies the rest and switches directories.

// relocateStep is how much one job copies, and how much may be left for the time that the log is frozen.
const relocateStep = 4 << 20

// relocations are those of a shard: one at a time.
type relocations struct {
	waiting []*Log
	now     *relocation
	rate    int64 // bytes a second, of all shards together; 0: any
	count   int
}

// relocation is the copy of one log.
type relocation struct {
	log  *Log
	root string
	copy relocate.Copy
	// How far segments are copied. One that is cut or compacted is another *seg, and begins anew.
	copied  map[*seg]relocationStep
	running bool
	near    bool          // little is left
	short   bool          // at most relocateStep is, whatever the throttle
	next    clock.Instant // of the next job
}

// relocationStep is a job of it.
type relocationStep struct {
	seg   *seg
	piece relocate.Piece
	mends uint8 // the segment's, when it began
}

// has is what the copy has of a segment: not its last piece, if files beside it were built anew since.
func (r *relocation) has(g *seg) relocate.Piece {
	step := r.copied[g]
	step.piece.Last = step.piece.Last && step.mends == g.mends
	return step.piece
}

// Relocate has a log's files brought to a data directory. Its own one calls that off.
func (s *Shard) Relocate(l *Log, root string) {
	if l.destination == "" {
		s.reloc.waiting = append(s.reloc.waiting, l)
	}
	l.destination = root
}

// LimitRelocations sets how many bytes a second all shards together may copy.
func (s *Shard) LimitRelocations(rate int64) {
	if rate = max(rate, 1); rate != s.reloc.rate {
		s.reloc.rate = rate
		s.shared.relocated.Store(0)
		if r := s.reloc.now; r != nil {
			r.next = 0
		}
	}
}

// Relocated is a log that waits for its move; nil: none does.
func (s *Shard) Relocated() *Log {
	if r := s.reloc.now; r != nil && r.near && r.wanted() {
		return r.log
	}
	return nil
}

// Future is the data directory that a log is on its way to, "" if none; how many bytes are there, and about how many
// offsets are not.
func (s *Shard) Future(l *Log) (root string, bytes, lag int64) {
	if !l.leaves() {
		return "", 0, 0
	}
	for _, g := range l.segs {
		n := int64(0)
		if r := s.reloc.now; r != nil && r.log == l && r.wanted() {
			n = min(r.has(g).To, g.size)
		}
		bytes += n
		lag += int64(float64(g.end-g.base) * float64(g.size-n) / float64(max(g.size, 1)))
	}
	return l.destination, bytes, lag
}

func (l *Log) leaves() bool { return l.destination != "" && l.destination != l.root && !l.left() }

func (r *relocation) wanted() bool { return r.log.leaves() && r.log.destination == r.root }

// relocating says that a log's files are being copied.
func (s *Shard) relocating(l *Log) bool { return s.reloc.now != nil && s.reloc.now.log == l }

// relocationWakes is when relocateTurn has something to do that no completion tells.
func (s *Shard) relocationWakes() clock.Instant {
	if r := s.reloc.now; r != nil && !r.running && r.next > s.now.Mono {
		return r.next
	}
	return clock.Never
}

// relocateTurn ends a relocation that is not wanted, begins the next, and starts a job when one is due.
func (s *Shard) relocateTurn() {
	k := &s.reloc
	if r := k.now; r != nil {
		if r.running || s.move.log == r.log && s.move.stage >= MoveReady {
			return
		}
		if !r.wanted() || s.draining {
			s.rm.Add(r.copy.Future())
			k.now, k.waiting = nil, append(k.waiting, r.log) // it may be wanted elsewhere
		}
	}
	for k.now == nil && len(k.waiting) > 0 && !s.draining {
		l := k.waiting[0]
		if k.waiting[0], k.waiting = nil, k.waiting[1:]; !l.leaves() {
			l.destination = ""
			continue
		}
		k.count++
		k.now = &relocation{log: l, root: l.destination, copied: map[*seg]relocationStep{}, copy: relocate.Copy{
			Files: s.o.FS, Owners: &s.shared.owners, Of: l.TP,
			Tag:  fmt.Sprintf("%d_%d_%d", s.openEpoch, s.core, k.count),
			From: l.dir(), To: partdir.Path(l.destination, l.Topic, l.TP.Partition),
		}}
	}
	if r := k.now; r != nil && s.now.Mono >= r.next {
		s.copyNext(r)
	}
}

// copyNext starts a job for the first piece that is in its file for good, and not in the copy.
func (s *Shard) copyNext(r *relocation) {
	const look = 10 * time.Millisecond
	l, most := r.log, int64(relocateStep)
	if r.next = s.now.Mono.Add(look); !s.stopsCleaning(l) || l.cutting {
		return
	}
	if s.reloc.rate > 0 {
		most = ceil(min(most, s.reloc.rate/10+1))
	}
	var step relocationStep
	left, unflushed := int64(0), l.tail.end-l.flushedAbs // writes end in any order: g.written may have holes
	for _, g := range slices.Backward(l.segs) {
		had, end := r.has(g), floor(min(g.written, g.size-unflushed))
		if unflushed = max(unflushed-g.size, 0); g.finished() {
			end = ceil(g.size)
		}
		if g.onDisk && !had.Last && (end > had.To || g.finished()) {
			to := min(end, had.To+most)
			step.seg, step.mends = g, g.mends
			step.piece = relocate.Piece{Base: g.base, From: had.To, To: to, Last: g.finished() && to == end}
			left += end - had.To
			if g.finished() { // its files are synced one by one, however small they are
				left += most
			}
		}
	}
	if behind := l.tail.end - l.flushedAbs; behind > max(most, moveBehind) {
		s.flushTo(l, l.tail.end)
		left += behind
	}
	if r.near, r.short = left < most, left <= relocateStep; step.seg == nil || r.near {
		return
	}
	r.running, r.next = true, s.paceRelocation(step.piece.To-step.piece.From)
	stale := r.stale()
	s.job(jobRelocate, step, func() any { return cmp.Or(r.copy.Remove(stale), r.copy.Add(step.piece)) })
}

// stale forgets the segments that the log has deleted since they were copied, and gives their bases. A copy that is
// slower than retention would fill its disk with them.
func (r *relocation) stale() (bases []int64) {
	for g := range r.copied {
		if g.gone && g.base < r.log.segs[0].base {
			bases = append(bases, g.base)
			delete(r.copied, g)
		}
	}
	slices.Sort(bases)
	return bases
}

// paceRelocation is when so many bytes are paid for that are copied now.
func (s *Shard) paceRelocation(bytes int64) clock.Instant {
	for paid := &s.shared.relocated; s.reloc.rate > 0; {
		was := paid.Load()
		if at := max(was, int64(s.now.Mono)) + bytes*int64(time.Second)/s.reloc.rate; paid.CompareAndSwap(was, at) {
			return clock.Instant(at)
		}
	}
	return 0
}

// copiedStep takes the answer of such a job.
func (s *Shard) copiedStep(step relocationStep, err error) {
	r := s.reloc.now
	if r.running = false; err == nil {
		r.copied[step.seg] = step
	} else if !step.seg.gone {
		s.stays(r, err)
	}
}

// stays gives a relocation up. Nothing relies on a copy, so its errors harm nothing.
func (s *Shard) stays(r *relocation, err error) {
	if l := r.log; r.wanted() {
		l.destination = l.root
		s.log.Error("a partition cannot be copied, and stays where it is", "topic", l.Topic,
			"partition", l.TP.Partition, "to", r.root, "err", err)
	}
}

// rest is a function that completes the copy of a frozen log.
func (r *relocation) rest() func() error {
	var last []relocate.Piece
	bases := make(map[int64]bool, len(r.log.segs))
	for _, g := range r.log.segs {
		if bases[g.base] = true; !r.has(g).Last {
			last = append(last, relocate.Piece{Base: g.base, From: r.has(g).To, Last: true})
			if g.onDisk {
				last[len(last)-1].To = ceil(g.size)
			}
		}
	}
	return func() error { return r.copy.Complete(last, bases) }
}

// relocationResult is what the job of a move answers that ends a relocation.
type relocationResult struct {
	moveResult
	uncopied error // nothing has changed
	switched bool
	remains  []string // to be deleted
}

// writeRelocation starts that job: sync makes the original durable, commit its record.
func (s *Shard) writeRelocation(sync func() error, commit func() moveResult) {
	r := s.reloc.now
	complete := r.rest()
	s.job(jobSwitch, nil, func() any {
		if err := sync(); err != nil {
			return relocationResult{moveResult: moveResult{err, true}}
		}
		if err := complete(); err != nil {
			return relocationResult{uncopied: err}
		}
		if res := commit(); res.err != nil {
			return relocationResult{moveResult: res}
		}
		err := r.copy.Switch()
		if err != nil && !r.copy.Owners.IsDropped(r.copy.Of.Topic) {
			return relocationResult{moveResult: moveResult{err: err}}
		}
		return relocationResult{switched: err == nil, remains: r.copy.Remains()}
	})
}

// relocationWritten takes its answer.
func (s *Shard) relocationWritten(res relocationResult) {
	r, l := s.reloc.now, s.move.log
	if res.uncopied != nil {
		s.stays(r, res.uncopied)
		s.move.enter(MoveFailed)
		return
	}
	if s.moveWritten(res.moveResult); res.err != nil {
		return
	}
	s.reloc.now = nil
	s.rm.Add(res.remains...)
	switch c := &r.copy; {
	case res.switched && l.dropped: // its files were looked for in the old place
		gone := []removal.Directory{{Path: c.To, Topic: c.Of.Topic.String()}}
		s.startRemoval(nil, func() removal.Left {
			return removal.Partitions(c.Files, c.Owners, gone, removal.Budget{})
		})
	case res.switched:
		s.shared.countLogDir(l.root, -1)
		s.shared.countLogDir(r.root, 1)
		s.log.Info("a partition is in another log directory", "topic", l.Topic, "partition", l.TP.Partition,
			"dir", c.To)
		l.root = r.root
	}
}
