package segment

import (
	"cmp"
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/internal/vfs"
	"millrace/segment/journal"
	"millrace/segment/partdir"
	"millrace/segment/removal"
)

// retention enforces retention and rolls idle segments by age; deletes run as jobs.
type retention struct {
	due     clock.Instant // of the coming walk
	next    clock.Instant // when retentionTurn has to be called
	at      int           // log to look at; len(list): the round is over
	running bool
	soon    bool // a configuration changed
	clock   clock.Steady
	wall    int64         // of the last turn of a round
	from    clock.Instant // on, records and producers go for their age: Options.Grace
	removed []*seg
	starts  []*Log // with a new start that is not yet durable
	drops   []*Log // dropped, their directories not yet removed

	renameAt    clock.Instant // after a job that had no descriptors
	warnAt      clock.Instant // of that, at the earliest
	renaming    int           // jobs that have some of removed or drops
	unsynced    bool          // files were deleted since the start, which a power loss might bring back
	forgetAfter int64         // producer.id.expiration.ms
	forgetEvery time.Duration // producer.id.expiration.check.interval.ms
}

const (
	// retentionEvery is how often retention looks at all logs, unless Options.RetentionCheck or ForgetProducers asks
	// for more, up to retentionLeast; segments of idle logs roll with it.
	retentionEvery = 10 * time.Second
	retentionLeast = 100 * time.Millisecond
	retentionLogs  = 64 // looked at per turn
	// renamedAtOnce bounds the segments, or directories, of a job that takes their names. The next waits for its end:
	// those of thousands of logs at once would take all helpers, and all processors.
	renamedAtOnce = 64
	// forgetAfter is producer.id.expiration.ms until somebody says otherwise.
	forgetAfter = 24 * 3600 * 1000
)

// ForgetProducers says after which silence the state of an idempotent producer goes, and how often at least to look.
func (s *Shard) ForgetProducers(millis int64, every time.Duration) {
	k := &s.retention
	k.soon = k.soon || k.forgetAfter > millis
	k.forgetAfter, k.forgetEvery = millis, every
}

// retentionTurn does what is due of retention.
func (s *Shard) retentionTurn() {
	k := &s.retention
	s.applyStarts()
	if k.forgetAfter == 0 {
		k.forgetAfter = forgetAfter
	}
	if s.clean.cfg == (CleanerConfig{}) {
		s.clean.cfg = DefaultCleaner()
	}
	s.cleaningTurn()
	s.removeReplaced()
	if !k.running && (s.now.Mono >= k.due || k.soon) && !s.draining {
		k.running, k.soon, k.at = true, false, 0
	}
	if k.running {
		k.wall = k.clock.Wall(s.now) // it may have been set back since the last turn
		for n := 0; n < retentionLogs && k.at < len(s.list); k.at++ {
			switch l := s.list[k.at]; {
			case l == nil || s.frozen(l):
			case l.marks.End == 0:
				l.producers.Expire(k.wall, k.forgetAfter) // it may have guards
			default:
				if s.enforceRetention(l); l.startSeq == 0 && !l.clean.swapping && l.fault == nil {
					s.dropSegments(l) // one that was still active when the start passed it
				}
				n++
			}
		}
		if k.at >= len(s.list) {
			k.running = false
			s.keepReserve()
			s.tellHanging()
			s.choose()
			asked := min(cmp.Or(s.o.RetentionCheck, retentionEvery), cmp.Or(k.forgetEvery, retentionEvery))
			k.due = s.now.Mono.Add(min(s.clean.every(), max(asked, retentionLeast)))
		}
	}
	if s.draining {
		k.due = s.now.Mono.Add(retentionEvery)
	}
	k.next = min(k.due, s.roundWake())
}

// renameTurn begins to remove what retention and truncations have let go. A log that was cut is frozen until then.
func (s *Shard) renameTurn() {
	k := &s.retention
	if len(k.removed)+len(k.drops) > 0 && k.renaming == 0 && s.now.Mono >= k.renameAt &&
		s.checkpoint.state != checkpointWriting {
		s.removeSegments()
		s.removeLogs()
	}
}

// enforceRetention rolls by age and deletes by time and by size.
func (s *Shard) enforceRetention(l *Log) {
	now, believed := s.retention.wall, s.now.Mono >= s.retention.from
	if believed {
		l.producers.Expire(now, s.retention.forgetAfter)
	}
	if l.fault != nil {
		return
	}
	if g := l.active(); g != nil && !g.sealed() && l.aged(g, -1, now) {
		l.closeSegment()
	}
	s.consider(l)
	if !l.cfg.Delete {
		return
	}
	start := l.marks.Start
	left := l.bytes
	byAge := l.cfg.RetentionMillis >= 0 && believed
	for i, g := range l.segs {
		if g.end > l.marks.High || g.size == 0 && !g.sealed() {
			break
		}
		old := byAge && now-g.newest(s.now.Wall) > l.cfg.RetentionMillis
		old = old && !s.holdBackfill(g)
		if l.cfg.RetentionMillis >= 0 && g.maxTime() > s.now.Wall+clock.Slack {
			s.warnFuture(l, g)
		}
		big := l.cfg.RetentionBytes >= 0 && left-g.size >= l.cfg.RetentionBytes
		if !old && !big {
			break
		}
		if i == len(l.segs)-1 && !g.sealed() {
			if !old {
				break // bytes count whole segments only; the active one stays
			}
			l.closeSegment()
		}
		start = g.end
		left -= g.size
	}
	if start > l.marks.Start {
		s.log.Info("records deleted by retention", "topic", l.Topic, "partition", l.TP.Partition,
			"first_offset", start, "before", l.marks.Start, "bytes", l.bytes-left,
			"retention.ms", l.cfg.RetentionMillis, "retention.bytes", l.cfg.RetentionBytes)
		s.SetStart(l, start)
	}
}

// holdBackfill says that a segment stays for its records having come late, and lately. Kafka looks every five minutes,
// and who replays old records relies on reading them meanwhile. So that more of them do not hold it for good, it is
// closed in time.
func (s *Shard) holdBackfill(g *seg) bool {
	now, came, stay := s.now.Wall, max(g.touched, g.created), s.o.RetentionCheck.Milliseconds()
	if s.full || stay == 0 || came-g.newest(now) <= clock.Slack || came-now > clock.Slack { // or the clock was ahead
		return false
	}
	if g.touched == 0 { // it was made of its record, which has the first arrival alone
		came += stay
	}
	if now-came >= stay {
		return false
	}
	if !g.sealed() && now-g.created >= stay {
		g.log.closeSegment()
	}
	return true
}

// warnFuture says once of a log that records from the future keep it from growing old, as Kafka
// does at every look.
func (s *Shard) warnFuture(l *Log, g *seg) {
	if l.future {
		return
	}
	l.future = true
	s.log.Warn("a record's timestamp lies in the future: its segment, and all behind it, are not "+
		"deleted by time before that", "topic", l.Topic, "partition", l.TP.Partition, "segment", g.base,
		"newest", time.UnixMilli(g.maxTime()).UTC().Format(time.RFC3339), "retention.ms", l.cfg.RetentionMillis)
}

// SetStart moves the log's start: DeleteRecords, or retention. Whole segments below
// it are deleted.
func (s *Shard) SetStart(l *Log, offset int64) Seq {
	offset = min(offset, l.marks.High)
	if offset <= l.marks.Start {
		return s.j.Durable()
	}
	seq := s.j.Durable()
	if !mutant.UnloggedStart {
		seq = s.note(l, journal.Start, offset)
	}
	l.setStart(offset)
	if l.startSeq == 0 {
		s.retention.starts = append(s.retention.starts, l)
	}
	l.startSeq = seq
	return seq
}

// applyStarts drops the segments below starts that are durable now: before that a
// power loss would bring them back.
func (s *Shard) applyStarts() {
	k := &s.retention
	if len(k.starts) == 0 {
		return
	}
	kept := k.starts[:0]
	for _, l := range k.starts {
		if l.dropped {
			continue
		}
		if l.startSeq > s.j.Durable() && !mutant.RemoveEarly || l.clean.swapping {
			kept = append(kept, l)
			continue
		}
		l.startSeq = 0
		s.dropSegments(l)
	}
	clear(k.starts[len(kept):])
	k.starts = kept
}

// dropSegments takes the segments below the start out of the log.
func (s *Shard) dropSegments(l *Log) {
	n := 0
	for n < len(l.segs) && l.segs[n].end <= l.marks.Start && l.segs[n].end > l.segs[n].base {
		if n == len(l.segs)-1 && !l.segs[n].sealed() {
			break // the active one stays, as Kafka keeps it
		}
		n++
	}
	if n == 0 {
		return
	}
	for _, g := range l.segs[:n] {
		g.gone = true
		s.checkpoint.again = s.checkpoint.again || g.written < g.size // it was, or will be, noted as written
		l.bytes -= g.size
		s.rd.forget(g)
		s.retention.removed = append(s.retention.removed, g)
	}
	l.segs = append([]*seg(nil), l.segs[n:]...)
	for c := l.oldest(); c != nil && c.seg.gone; c = l.oldest() {
		l.tail.shift()
		s.letGo(c)
	}
	s.advanceFlushed(l)
}

// dropTail takes all that is in memory out of a log.
func (s *Shard) dropTail(l *Log) {
	for c := l.oldest(); c != nil; c = l.oldest() {
		l.tail.shift()
		s.letGo(c)
	}
}

// letGo frees a chunk that is no longer in a tail; one in flight is freed by its
// completion.
func (s *Shard) letGo(c *chunk) {
	if c.kept.In() {
		s.mem.unkeep(c)
	}
	if c.flying == 0 {
		s.mem.freeChunk(c)
		return
	}
	c.orphan = true
}

// removeSegments starts the job for the next segments whose files nobody uses any more.
func (s *Shard) removeSegments() {
	k := &s.retention
	var gone []partdir.Segment
	var segs []*seg
	k.removed = slices.DeleteFunc(k.removed, func(g *seg) bool {
		switch {
		case len(segs) >= renamedAtOnce && !s.frozen(g.log): // else clients wait for it
			return false
		case g.log.dropped: // they go with its directory
			if g.fd.pins == 0 {
				s.files.close(g)
			}
			return true
		case g.fd.pins > 0 || g.preparing || g.loading:
			return false
		}
		s.files.close(g)
		if g.onDisk {
			segs, gone = append(segs, g), append(gone, g.place())
		} else {
			s.nameless(g)
		}
		return true
	})
	if len(gone) == 0 {
		return
	}
	owners, files, journals := &s.shared.owners, s.o.FS, s.o.journalDir()
	weak := s.o.Durability == Write // what moved the start is not durable yet
	budget := s.rm.Budget(s.now.Mono)
	s.startRemoval(segs, func() removal.Left {
		if weak && !mutant.WeakRemove {
			if err := files.SyncFS(journals); err != nil {
				return removal.Left{Err: err}
			}
		}
		return removal.Segments(files, owners, gone, budget)
	})
}

// removeLogs starts the job for the directories of the next dropped logs that nobody uses any more.
func (s *Shard) removeLogs() {
	k := &s.retention
	var gone []removal.Directory
	k.drops = slices.DeleteFunc(k.drops, func(l *Log) bool {
		if len(gone) == renamedAtOnce || l.busy() {
			return false
		}
		for _, g := range l.segs {
			s.files.close(g)
		}
		gone = append(gone, removal.Directory{Path: l.dir(), Topic: l.TP.Topic.String()})
		return true
	})
	if len(gone) == 0 {
		return
	}
	owners, files, budget := &s.shared.owners, s.o.FS, s.rm.Budget(s.now.Mono)
	s.startRemoval(nil, func() removal.Left { return removal.Partitions(files, owners, gone, budget) })
}

// startRemoval starts a job that renames what is to go, and begins with it.
func (s *Shard) startRemoval(segs []*seg, run func() removal.Left) {
	s.retention.renaming++
	s.retention.unsynced = true
	s.job(jobRemove, segs, func() any { return run() })
}

// removes says that such a job has segments of the log: it takes whatever has their names when it runs.
func (s *Shard) removes(l *Log) bool {
	for job := range s.jobs.All {
		if segs, ok := job.arg.([]*seg); ok && slices.ContainsFunc(segs, func(g *seg) bool { return g.log == l }) {
			return true
		}
	}
	return false
}

// removed takes the answer of such a job.
func (s *Shard) removed(segs []*seg, l removal.Left) {
	k := &s.retention
	k.renaming--
	for _, g := range segs {
		c := s.cut.clearing[g.log]
		cut := c != nil && slices.Contains(c.above, g)
		if !vfs.NoSpace(l.Err) || s.draining && !cut {
			s.nameless(g)
			continue
		}
		// The name is nobody else's at the next try: a log that was cut stays frozen, and none begins anew (unused).
		k.removed, k.renameAt = append(k.removed, g), s.now.Mono.Add(retrySpace)
		if cut {
			s.wait("deleting files", l.Err)
		}
	}
	s.rm.Take(s.now.Mono, l)
	s.noteRemoval(l.Err)
}

func (s *Shard) noteRemoval(err error) {
	switch k := &s.retention; {
	case err == nil:
	case vfs.OfSync(err):
		s.fail("deleting files", err)
	case !vfs.NoSpace(err) || s.draining:
		s.log.Warn("deleting files failed: the next start does it", "err", err)
	case s.now.Mono >= k.warnAt:
		k.warnAt = s.now.Mono.Add(time.Minute)
		s.log.Warn("deleting files failed: it is tried again", "err", err)
	}
}

// removeTurn starts the next step when it is due.
func (s *Shard) removeTurn() {
	if step := s.rm.Step(s.o.FS, s.now.Mono, s.removalHaste()); step != nil {
		s.retention.unsynced = true
		s.job(jobStep, nil, func() any { return step() })
	}
}

func (s *Shard) removalHaste() removal.Haste {
	switch {
	case s.draining:
		return removal.ForStop
	case s.full:
		return removal.ForSpace
	}
	return removal.Calm
}

// allRemoved says that nothing is left to delete.
func (s *Shard) allRemoved() bool {
	k := &s.retention
	return len(k.starts)+len(k.removed)+len(k.drops)+len(s.clean.removal) == 0 && s.rm.Empty()
}

// Drop forgets a deleted topic's log; a helper removes its files.
func (s *Shard) Drop(l *Log) {
	e := journal.Entry{Kind: journal.Drop, TP: l.TP, Version: uint16(l.version)}
	s.j.Append(&l.journal, &e, nil, l.tail.end, 0)
	s.shared.owners.Drop(l.TP.Topic)
	s.shared.countLogDir(l.root, -1)
	s.leave(l)
	s.retention.drops = append(s.retention.drops, l)
}

// Forget takes a log out of the shard of which nothing was ever stored. Any other one stays, if only as an empty
// record: by its version, what journals have of it is void.
func (s *Shard) Forget(l *Log) bool {
	if l.marks.End > 0 || l.version > 0 || l.cutting || s.move.log == l {
		return false
	}
	s.shared.countLogDir(l.root, -1)
	s.leave(l)
	return true
}

// leave takes a log out of the shard, with its memory. What is in flight of it ends without it.
func (s *Shard) leave(l *Log) {
	l.dropped = true
	l.journal.Drop()
	s.clearFault(l)
	delete(s.logs, l.TP)
	delete(s.cut.clearing, l)
	s.list[l.slot] = nil
	s.producers.Leave(&l.producers)
	s.stats.Logs--
	if l.clean.bad {
		s.clean.stats.Uncleanable--
	}
	if l.awaited {
		l.awaited = false
		s.checkpoint.waiting--
	}
	s.dropTail(l)
	for _, g := range l.segs {
		g.gone = true
		s.rd.forget(g)
	}
	s.compactList()
}

// compactList closes the holes that dropped logs left, between two walks.
func (s *Shard) compactList() {
	s.holes++
	if s.holes < 64 || 2*s.holes < len(s.list) || s.checkpoint.state == checkpointWalking || s.retention.running ||
		s.verify.on {
		return
	}
	n := 0
	for _, l := range s.list {
		if l != nil {
			s.list[n], l.slot = l, n
			n++
		}
	}
	clear(s.list[n:])
	s.list, s.holes = s.list[:n], 0
}
