package segment

import (
	"log/slog"
	"slices"

	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/segment/durable"
	"millrace/segment/manifest"
)

// checkpointer makes checkpoints, one at a time, so that journal files can be used again:
//
//	walking   every log's record is made, a few logs a turn, as the log will be on disk when all
//	          whole blocks that it has now are written: those are put up for writing.
//	flushing  those writes end. A log may be appended to meanwhile: what comes is behind the record,
//	          in journal files that are not given back. The journal makes durable what the records have.
//	writing   a job makes segments, their indexes and then the records durable, in this order.
//
// Then the journal files go back that were full when it began; with laps (laps.go), when the oldest of those began.
type checkpointer struct {
	snapshot // its number counts checkpoints
	laps
	state   checkpointState
	first   bool  // one is wanted though the journal has room
	at      int   // next log to walk
	waiting int   // logs with writes to wait for
	room    int64 // of the journal: its logs should be written when half of that is gone
	replay  uint64
	encoded []byte   // the last record
	buf     []byte   // the piece being filled; the first begins with the header
	parts   [][]byte // full ones
	spare   [][]byte // those of earlier laps: the next follows soon
	logs    uint32
	oldest  uint64 // number of the oldest durable one that a log is in
	staged  Seq    // the last entry that one of their records may have
	relies  uint64 // on this generation of the manifest: there was no newer when it began
	done    bool   // one has completed in this opening
	again   bool   // a segment went before it was written, and its record is wrong: walk once more

	begun, walked, flushed clock.Instant // when the running one got so far
	written                int           // bytes of its checkpoint

	uncomplete bool // the job that makes the checkpoints the base has to run again
}

// firstCheckpoint is the number that the first checkpoint of an opening follows.
const firstCheckpoint = 1

type checkpointState uint8

const (
	checkpointIdle checkpointState = iota
	checkpointWalking
	checkpointFlushing
	checkpointWriting
)

const (
	// walkLogs and walkBytes bound what a checkpoint does in one turn.
	walkLogs  = 16
	walkBytes = 128 << 10
	// partBytes is when a piece of the checkpoint is put aside: growing one buffer
	// to what 10 000 logs need would copy it again and again.
	partBytes = 1 << 20
	// checkpointWriters is on how many threads a checkpoint makes and changes files.
	checkpointWriters = 8
)

// checkpointTurn begins a checkpoint when one is due and moves the running one on.
func (s *Shard) checkpointTurn() {
	s.relieve()
	w := &s.checkpoint
	if w.uncomplete && s.now.Mono >= s.fullUntil {
		s.completeSet()
	}
	if w.state == checkpointIdle && s.checkpointDue() {
		s.beginCheckpoint()
	}
	if w.state == checkpointWalking {
		s.walkCheckpoint()
	}
	if w.state == checkpointFlushing && w.waiting == 0 && w.again {
		w.walk()
	}
	if s.checkpointFlushed() && s.now.Mono >= s.fullUntil {
		s.writeCheckpoint()
	}
}

// checkpointFlushed says that the running one has its logs written, that nobody else syncs them (throughPauses), and
// that its records are not ahead of the journal (I12). A journal that rests with entries left has no room but what this
// checkpoint frees; those are not batches, for which room is kept.
func (s *Shard) checkpointFlushed() bool {
	w := &s.checkpoint
	return w.state == checkpointFlushing && w.waiting == 0 && len(s.through.logs) == 0 &&
		(s.j.Durable() >= w.staged || !s.j.Writing())
}

// over says that the checkpoint of a number is durable; 0 is that of none.
func (w *checkpointer) over(number uint64) bool {
	return number > 0 && (w.number > number || w.number == number && w.state == checkpointIdle)
}

func (s *Shard) checkpointDue() bool {
	switch {
	case s.now.Mono < s.fullUntil, s.move.holdsCheckpoints(), s.cut.holdsCheckpoints():
		return false
	case s.draining && s.quiet():
		return !s.drained && !s.checkpoint.final && s.filesAtRest()
	case s.checkpoint.first, s.checkpoint.owed > 0:
		return true
	case s.inLaps():
		return s.lapDue()
	}
	// The whole one that laps follow is best made while little waits: later the journal would be full before its end.
	return s.lapsPay() || s.j.Short()
}

func (s *Shard) beginCheckpoint() {
	w := &s.checkpoint
	w.number++
	w.waiting, w.room = 0, s.j.Room()
	w.begun = s.now.Mono
	w.relies = s.shared.manifest.Generation()
	w.walk()
	w.final, w.committed = s.draining && s.quiet(), s.j.Committed()
	if w.lap = w.lap%manifest.Laps + 1; !s.inLaps() || w.first || w.final {
		w.lap, w.owed = manifest.Whole, 0
	} else {
		if w.owed > 0 {
			w.owed--
		} else {
			s.spaceLaps()
		}
		total, _ := s.j.Size()
		w.room = min(max(w.room-total/keptBack, 0), total/lapPart)
	}
	w.first = false
	w.replay = max(w.replay, s.j.BehindUsed(), s.j.Aged()+1)
	if w.final {
		w.replay = s.j.Sequence() + 1 // quiet: everything is in this checkpoint
	}
}

// sinceCheckpoint is how many bytes were committed since the running one, or the last one, began.
func (s *Shard) sinceCheckpoint() int64 { return int64(s.j.Committed() - s.checkpoint.committed) }

// checkpointLags says that the journal fills faster than the logs are written, by more than a part of them. These
// should be done when half of its room is gone: what is left is kept back, or needed while the records are written.
func (s *Shard) checkpointLags(part int64) bool {
	w := &s.checkpoint
	logs, gone := int64(w.logs), s.sinceCheckpoint()
	return w.waiting > 0 && 2*gone*logs > w.room*(logs-int64(w.waiting)+logs/part)
}

// checkpointNeeds is how many bytes of a debt have to be written for each that is committed, for its logs to be done
// in time; or that this time is over.
func (s *Shard) checkpointNeeds(debt int64) (each float64, overdue bool) {
	w := &s.checkpoint
	if w.waiting == 0 {
		return 0, false
	}
	left := w.room/2 - s.sinceCheckpoint()
	return float64(debt) / float64(max(left, w.room/8, busyPiece)), left <= 0
}

// checkpointAwaited says that a log cannot be moved or truncated before the running one is over.
func (s *Shard) checkpointAwaited() bool { return s.move.log != nil || len(s.cut.settling) > 0 }

// walk begins to take logs' states down, at the first one.
func (w *checkpointer) walk() {
	w.state, w.at, w.again = checkpointWalking, 0, false
	w.buf = append(w.buf[:0], make([]byte, manifest.HeadSize)...)
	w.parts = w.parts[:0]
	w.logs = 0
	w.beside, w.rest = w.beside[:0], w.rest[:0]
}

// walkCheckpoint takes a few logs' state down. Logs made meanwhile are walked too; what
// is appended behind it stays in journal files that this checkpoint does not free.
func (s *Shard) walkCheckpoint() {
	w := &s.checkpoint
	for n, bytes := 0, 0; w.at < len(s.list); w.at++ {
		l := s.list[w.at]
		if l == nil || !w.takes(l) || len(l.segs) == 0 && l.marks.End == 0 && l.version == 0 {
			continue
		}
		if n++; n > walkLogs || bytes > walkBytes {
			return
		}
		bytes += s.checkpointLog(l)
	}
	w.state = checkpointFlushing
	w.walked = s.now.Mono
}

// add appends a record. It may lie in several pieces: with many producers it is larger than one.
func (w *checkpointer) add(b []byte) {
	for room := partBytes - len(w.buf); len(b) > room; room = partBytes {
		w.parts = append(w.parts, append(w.buf, b[:room]...))
		w.buf, b = w.newPart(), b[room:]
	}
	w.buf = append(w.buf, b...)
}

// newPart is an empty piece of a checkpoint.
func (w *checkpointer) newPart() []byte {
	n := len(w.spare)
	if n == 0 {
		return make([]byte, 0, partBytes)
	}
	part := w.spare[n-1]
	w.spare = slices.Delete(w.spare, n-1, n)
	return part[:0]
}

// checkpointLog wants a log's whole blocks written and notes its state as of now, in so many bytes.
func (s *Shard) checkpointLog(l *Log) int {
	w := &s.checkpoint
	l.prefetch()
	prefetchAll(l.tail.newest())
	w.staged = s.j.Staged()
	w.take(l, w.staged)
	w.encoded = manifest.AppendRecord(w.encoded[:0], &w.rec)
	w.add(w.encoded)
	w.logs++
	s.flushForCheckpoint(l)
	return len(w.encoded)
}

// flushForCheckpoint puts the log's whole blocks up for writing.
func (s *Shard) flushForCheckpoint(l *Log) {
	c := l.tail.last()
	if c == nil || l.fault != nil {
		return
	}
	goal := c.abs + int64(c.ready())
	if l.flushedAbs >= goal {
		return
	}
	l.awaited, l.checkpointGoal = true, goal
	s.checkpoint.waiting++
	s.flushTo(l, l.tail.end)
}

// writeCheckpoint starts the job that makes the segments durable and then the
// checkpoint that relies on them.
func (s *Shard) writeCheckpoint() {
	w := &s.checkpoint
	w.state = checkpointWriting
	if mutant.RecycleEarly {
		s.j.Recycle(w.replay)
	}
	if mutant.LateReplay {
		w.replay = s.j.Sequence() + 1
	}
	parts := append(w.parts, w.buf)
	w.flushed, w.written = s.now.Mono, 0
	for _, p := range parts {
		w.written += len(p)
	}
	head := manifest.Head{
		OpenEpoch: s.openEpoch, Core: uint16(s.core), Cores: uint16(s.cores), Clean: w.final,
		Replay: w.replay, Journal: s.id, Logs: w.logs, Generation: w.relies, Lap: w.lap, Number: w.number,
	}
	t := &checkpointTask{Task: s.newTask(), dirty: s.fl.dirty, fresh: s.fl.fresh}
	t.Many = w.final && s.retention.unsynced
	w.beside = slices.DeleteFunc(w.beside, func(i sideWrite) bool { return i.seg.gone || i.seg.log.left() })
	for i := range w.beside {
		t.Indexes = append(t.Indexes, w.beside[i].change())
	}
	for i := range w.rest {
		if r := &w.rest[i]; !r.seg.log.left() {
			r.Create = !r.seg.onDisk // else a lost one would be made anew, with a hole
			t.Ends = append(t.Ends, r.Change)
		}
	}
	s.fl.dirty, s.fl.fresh = s.cuts(t), nil
	for _, g := range t.fresh {
		if !g.gone && !g.log.left() {
			t.Dirs = append(t.Dirs, g.log.dir())
		}
	}
	files, dir, id, endsLaps := s.o.FS, s.o.Dir, s.o.Directory, w.files && w.lap == manifest.Whole
	whole, endsWhole := w.whole, head.Outdoes(&w.whole)
	if w.lap == manifest.Whole {
		w.whole = head
	}
	s.job(jobCheckpoint, t, func() any {
		if err := t.Run(); err != nil {
			return err
		}
		err := head.Write(files, dir, id, parts...)
		if err == nil && endsLaps {
			head.RemoveLaps(files, dir)
		}
		if err == nil && endsWhole {
			err = whole.Empty(files, dir, id)
		}
		return err
	})
}

// checkpointTask is the job that ends a checkpoint.
type checkpointTask struct {
	durable.Task
	dirty, fresh []*seg // taken from the flusher
}

// cuts has the task sync what was written since the last checkpoint, and cut what is whole to
// size. It returns the segments that have no file yet, or are cut by a later checkpoint.
func (s *Shard) cuts(t *checkpointTask) (kept []*seg) {
	for _, g := range t.dirty {
		g.dirty = false
		if g.gone || g.log.left() {
			t.Many = t.Many || g.log.fault != nil // what it has written is durable all the same
			continue
		}
		if !g.onDisk { // sealed, and not yet written at all
			g.dirty, kept = true, append(kept, g)
			continue
		}
		c := durable.Cut{Segment: g.place(), Size: -1}
		switch {
		case !g.sealed() || g.finished() || g.written < g.size:
		case s.checkpoint.takes(g.log) && (g.inCheckpoint != 0 || mutant.FinishEarly):
			c.Size, g.trimming = g.size, true
		default:
			// It was sealed after the walk, and the files beside it are not in this job. Or it is another lap's: logs
			// that were made together roll together, and one lap would take seconds for all of them.
			g.dirty, kept = true, append(kept, g)
		}
		t.Cuts = append(t.Cuts, c)
	}
	return kept
}

// checkpointed takes the job's answer.
func (s *Shard) checkpointed(t *checkpointTask, v any) {
	w := &s.checkpoint
	if err, _ := v.(error); err != nil {
		for _, g := range t.dirty { // written, but not known to be durable
			g.trimming = false
			s.markDirty(g)
		}
		s.fl.fresh = append(s.fl.fresh, t.fresh...)
		w.state = checkpointFlushing // and once more
		s.onFileError("checkpoint", err)
		return
	}
	for _, g := range t.dirty {
		if g.trimming {
			g.trimming, g.phase, g.alloc = false, phaseFinished, g.size
		}
	}
	for i := range w.beside {
		b := &w.beside[i]
		s.rd.filed(b.seg, b.seg.side.Written(&b.Write))
	}
	s.missing = 0
	all := w.ended(lapEnd{w.number, w.replay})
	s.shared.manifest.Checkpointed(s.core, all.number)
	s.j.Recycle(all.replay)
	w.oldest = all.number
	w.spare, w.rested = append(w.spare, w.parts...), s.now.Mono.Add(s.now.Mono.Sub(w.begun))
	if w.lap == manifest.Whole {
		w.spare, w.rested = nil, 0
	}
	w.state, w.parts = checkpointIdle, nil
	clear(w.beside)
	clear(w.rest)
	if w.lap%manifest.Laps == 0 {
		s.stats.Checkpoints++
	}
	s.log.Debug("checkpoint", slog.Int("core", s.core), slog.Int("lap", int(w.lap)), slog.Int("logs", int(w.logs)),
		slog.Int("bytes", w.written), slog.Int("files", len(t.Cuts)+len(t.Indexes)+len(t.Ends)),
		slog.Int64("walk ms", ms(w.begun, w.walked)), slog.Int64("flush ms", ms(w.walked, w.flushed)),
		slog.Int64("write ms", ms(w.flushed, s.now.Mono)))
	s.firstCheckpointed()
}

func ms(from, to clock.Instant) int64 { return to.Sub(from).Milliseconds() }

// firstCheckpointed counts this core's first checkpoint: with the last core's, nothing of earlier
// openings is needed any more.
func (s *Shard) firstCheckpointed() {
	if s.checkpoint.done {
		return
	}
	s.checkpoint.done = true
	left := s.shared.unfinished.Add(-1)
	invariant.Check(left >= 0)
	if left == 0 {
		s.completeSet()
	}
}

// completeSet starts the job that makes this opening's checkpoints the base.
func (s *Shard) completeSet() {
	s.checkpoint.uncomplete = false
	epoch, sh := s.openEpoch, s.shared
	s.job(jobComplete, nil, func() any {
		if err := sh.manifest.Complete(epoch); err != nil {
			return err
		}
		sh.released.Store(true)
		return nil
	})
}

// setCompleted takes its answer; without space it is tried again.
func (s *Shard) setCompleted(v any) {
	if err, _ := v.(error); err != nil {
		s.checkpoint.uncomplete = true
		s.onIOError("checkpoint set", err)
	}
}

// takeReleased takes over journal files of earlier openings once they are free.
func (s *Shard) takeReleased() {
	if !s.j.Old() || !s.shared.released.Load() && !mutant.ReleaseEarly {
		return
	}
	fs, sh := s.o.FS, s.shared
	s.j.Release(func(closeFile func() error, name string, number uint64) {
		s.job(jobClose, nil, func() any {
			_ = closeFile()
			if _, err := sh.manifest.Commit(manifest.Leaves(number)); err != nil {
				return err // it stays: the next start finds it spare
			}
			return fs.Remove(name)
		})
	})
}

// relieve writes out what it can when memory is short, without a checkpoint.
func (s *Shard) relieve() {
	if !s.mem.pressed || s.fl.flying > 0 || s.fl.queue.Len() > 0 {
		return
	}
	s.mem.pressed = false
	for _, l := range s.list {
		if l == nil {
			continue
		}
		c := l.tail.last()
		if c == nil {
			continue
		}
		if c.ready() == 0 { // no write will ever take it
			s.mem.fit(c)
		}
		if l.flushedAbs < c.abs+int64(c.ready()) {
			s.flushTo(l, l.tail.end)
		} else {
			s.shrink(l, c)
		}
	}
}

// shrink moves what is left of a large chunk to a small one, so that the large one
// can be given up.
func (s *Shard) shrink(l *Log, c *chunk) {
	if c.full() || c.flying > 0 || c.flushed == 0 || c.flushed != c.ready() {
		return
	}
	part := c.n - c.flushed
	from := c.flushed
	if part == 0 {
		c.mem = c.mem[:c.n]
		s.keepWritten(l)
		return
	}
	buf := s.pool.Get(minChunk)
	if buf == nil {
		return
	}
	d := s.mem.take()
	*d = chunk{
		log: l, seg: c.seg, buf: buf, mem: buf.Mem, pos: c.pos + int64(from),
		abs: c.abs + int64(from), first: c.first, n: part, marks: d.marks,
	}
	copy(d.mem, c.mem[from:c.n])
	s.mem.copied += uint64(part)
	k := len(c.marks)
	for k > 0 && int(c.marks[k-1].at) >= from {
		k--
	}
	for _, m := range c.marks[k:] {
		if len(d.marks) == 0 {
			d.first = m.offset
		}
		d.marks = append(d.marks, mark{m.offset, m.at - int32(from)})
	}
	if k > 0 && len(d.marks) == 0 {
		d.first = c.marks[k-1].offset
	}
	c.marks = c.marks[:k]
	c.mem, c.n = c.mem[:from], from
	l.tail.push(d)
	s.keepWritten(l)
}
