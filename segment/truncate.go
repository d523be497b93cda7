package segment

import (
	"cmp"
	"errors"
	"slices"

	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/internal/parallel"
	"millrace/internal/vfs"
	"millrace/segment/durable"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
)

// A log can be cut back to any offset from its start on: a follower does so when its leader knows
// better. It goes the way that a log takes to another core (move.go): its whole record,
// shortened, becomes the newest one, and that is the commit point.
//
//	settling   Nothing is appended from now on. What is in flight ends, compaction stops, whole
//	           blocks come to be in files.
//	writing    One job, for all logs that have come so far, makes those files durable, finds where
//	           each cut lies, and puts the shorter records into the manifest. No file is changed, so
//	           a crash leaves all as it was. No checkpoint is taken meanwhile: it would change files.
//	loading    The log is made of its record as by a start. What a journal has of the log before
//	           is void by the version of the record.
//	clearing   The files of segments above lose their names, then the log may have new ones. After
//	           a crash the start does it.
//
// Reads go on all the time. Who holds memory of what is cut keeps it.

// truncation is one log on that way.
type truncation struct {
	log    *Log
	to     int64
	purged int64 // Purge.End of a log that is cut to Nothing
	last   Seq   // staged when it began
	work   shortening
	mark   manifest.Mark
	clean  logClean // as it was then
	above  []*seg   // whose files have their names yet
}

// truncations are those of a shard. From the moment that the first record is taken down until
// all logs are loaded again no checkpoint begins.
type truncations struct {
	settling []*truncation
	at       int // the next of them to look at
	taken    []*truncation
	task     *durable.Task // makes the files durable that their records rely on
	writing  bool
	written  []*truncation        // to be loaded
	clearing map[*Log]*truncation // whose files above have their names yet
	hungry   bool                 // there was no memory for that
}

// truncateLogs is how many logs a turn takes down or loads.
const truncateLogs = 16

func (t *truncations) holdsCheckpoints() bool { return len(t.taken)+len(t.written) > 0 }

// busy says that the next turn has something to do.
func (t *truncations) busy() bool {
	return t.at > 0 || len(t.taken) > 0 && !t.writing || len(t.written) > 0 && !t.hungry
}

// Nothing is what Truncate leaves of a log that is to be as a new one: empty, at offset 0. One that was set aside
// as Damaged is in service again.
const Nothing = -1

// Truncate cuts the log back to offset to, which is not below its start, or to the beginning of
// the batch that holds it. The log is Frozen until that is durable; then Advanced has it. False:
// it is on its way to another core, which has to do it.
func (s *Shard) Truncate(l *Log, to int64) bool { return s.truncate(&truncation{log: l, to: to}) }

func (s *Shard) truncate(c *truncation) bool {
	l, to := c.log, c.to
	invariant.Check(l.host == s && !l.dropped && !l.cutting && (to >= l.marks.Start || to == Nothing))
	if s.move.log == l {
		if s.move.stage == MoveWriting || s.move.stage == MoveDone {
			return false
		}
		s.move.enter(MoveFailed)
	}
	l.cutting, c.last = true, s.j.Staged()
	s.cut.settling = append(s.cut.settling, c)
	return true
}

// thaw ends a truncation, whether it was done or not.
func (s *Shard) thaw(l *Log) {
	l.cutting = false
	s.announce(l)
}

// truncateTurn moves truncations on.
func (s *Shard) truncateTurn() {
	t := &s.cut
	t.hungry = false
	for n := 0; n < truncateLogs && len(t.written) > 0; n++ {
		if t.hungry = !s.MayImport(); t.hungry {
			break
		}
		s.loadTruncated(t.written[0])
		t.written = t.written[1:]
	}
	if !t.writing && len(t.written) == 0 && len(t.settling)+len(t.taken) > 0 && s.checkpoint.state == checkpointIdle &&
		s.now.Mono >= s.fullUntil {
		s.takeSettled()
	}
}

// takeSettled takes down the records of logs that have settled, and then starts the job.
func (s *Shard) takeSettled() {
	t := &s.cut
	for n := 0; n < truncateLogs && t.at < len(t.settling); n++ {
		c := t.settling[t.at]
		l := c.log
		over := l.dropped || s.draining || l.fault != nil && (c.to != Nothing || !l.Damaged())
		if !over && (!s.settled(l, c.last) || c.to == Nothing && !s.unused(l)) { // old names will be used again
			t.at++
			continue
		}
		k := len(t.settling) - 1
		t.settling[t.at], t.settling[k] = t.settling[k], nil
		t.settling = t.settling[:k]
		if over {
			s.thaw(l)
			continue
		}
		if t.task == nil {
			task := s.newTask()
			t.task = &task
		}
		c.work = shortening{files: s.o.FS, owners: &s.shared.owners, rec: s.takeWhole(t.task, l, s.core, c.to),
			log: &Log{TP: l.TP, Topic: l.Topic, root: l.root, cfg: l.cfg}, aside: l.fault != nil}
		c.clean = l.clean
		t.taken = append(t.taken, c)
	}
	if t.at < len(t.settling) {
		return // the others in the next turn
	}
	t.at = 0
	if len(t.taken) > 0 {
		s.writeTruncated()
	}
}

// writeTruncated starts the job that makes the cuts of all logs that were taken down durable.
func (s *Shard) writeTruncated() {
	t := &s.cut
	t.writing = true
	task, taken := t.task, t.taken
	t.task = nil
	sh := s.shared
	s.job(jobTruncate, nil, func() any {
		err := task.Run()
		if err == nil {
			err = parallel.Do(len(taken), task.Workers, func(i int) error {
				x := &taken[i].work
				return partdir.OfFiles(x.log.dir(), x.cut(taken[i].to))
			})
		}
		if err != nil {
			return moveResult{err, true}
		}
		edits := make([]manifest.Edit, 0, len(taken))
		for _, c := range taken {
			r := c.work.rec
			edits = append(edits, manifest.Becomes(r, &c.mark))
			if c.to == Nothing {
				edits = append(edits, manifest.Purged(r.TP, c.purged))
			}
			if c.clean.dirty > r.End {
				edits = append(edits, manifest.Cleaned(r.TP, r.End, c.clean.plain))
			}
		}
		if mutant.TruncateEarly {
			return moveResult{}
		}
		void, err := sh.manifest.Commit(edits...)
		return moveResult{err, void}
	})
}

// truncated takes that job's answer.
func (s *Shard) truncated(r moveResult) {
	t := &s.cut
	t.writing = false
	switch {
	case r.err == nil:
		t.written = t.taken
	case r.void && !vfs.OfSync(r.err): // once more, but for a log that is set aside by this, or was deleted meanwhile
		t.settling = append(t.settling, t.taken...)
		dropped := func(c *truncation) bool { return c.log.dropped } // its files may be another topic's
		if !errors.Is(r.err, partdir.ErrReplaced) && !slices.ContainsFunc(t.taken, dropped) {
			s.onFileError("truncation", r.err)
		}
	default: // the next start knows where the logs end
		s.fail("truncation", r.err)
	}
	t.taken = nil
}

// loadTruncated makes a log of its new record. The segments that it had are no more; the files
// of those that go on are the new ones'.
func (s *Shard) loadTruncated(c *truncation) {
	l, r := c.log, c.work.rec
	if l.dropped {
		return
	}
	s.dropTail(l)
	byBase := func(x manifest.Segment, base int64) int { return cmp.Compare(x.Base, base) }
	for _, g := range l.segs {
		g.gone = true
		g.cut.Store(true)
		s.rd.forget(g)
		if _, stays := slices.BinarySearchFunc(r.Segments, g.base, byBase); stays {
			if g.fd.pins == 0 {
				s.files.close(g)
			}
			continue
		}
		c.above = append(c.above, g)
	}
	if c.work.aside {
		s.clearFault(l)
	}
	if c.to == Nothing && l.clean.bad {
		l.clean.bad, l.clean.corrupt = false, false
		s.clean.stats.Uncleanable--
	}
	s.retention.removed = append(s.retention.removed, c.above...)
	m := l.marks
	l.segs, l.tail, l.bytes = nil, tail{}, 0
	l.flushedAbs, l.goalAbs, l.journal.Staged, l.journal.Stored, l.through = 0, 0, 0, 0, logThrough{}
	rule := s.restore(l, r)
	invariant.Checkf(rule == "", "segment: %s-%d was cut with wrong %s", l.Topic, l.TP.Partition, rule)
	l.marks.High = min(m.High, r.End)
	l.recovered()
	l.marks.LastStable = min(m.LastStable, r.End)
	l.clean.dirty = min(c.clean.dirty, r.End)
	if c.to == Nothing {
		l.clean.purge.End = c.purged
	}
	c.mark.Set(s.core, s.checkpoint.number)
	if len(c.above) == 0 {
		s.thaw(l)
		return
	}
	if s.cut.clearing == nil {
		s.cut.clearing = map[*Log]*truncation{}
	}
	s.cut.clearing[l] = c
}

// nameless notes that the files of a segment have their names no more.
func (s *Shard) nameless(g *seg) {
	c := s.cut.clearing[g.log]
	if c == nil {
		return
	}
	if i := slices.Index(c.above, g); i >= 0 {
		if c.above = slices.Delete(c.above, i, i+1); len(c.above) == 0 {
			delete(s.cut.clearing, g.log)
			s.thaw(g.log)
		}
	}
}
