package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/durable"
	"millrace/segment/manifest"
)

// A log goes from one core to another in steps that the engine drives:
//
//	BeginMove   its bytes are written while it is appended to as ever, and the shard waits
//	            for a moment without a checkpoint: then it is MoveReady, and none begins.
//	FreezeMove  nothing is appended from now on. What is in flight ends, and one job makes
//	            durable: its segments, their indexes, and then, in the manifest, its record
//	            as one of the other core. That is the commit point: MoveDone.
//	TakeMoved   this shard forgets the log, Import of the other makes it from the record.
//
// Before the commit point it can be called off (CancelMove). A crash at any point leaves it
// with one of the two: recovery believes the record with the highest version, and journal entries
// of a lower one are those of a core that had it before.

// MoveStage is how far the shard's move has come.
type MoveStage uint8

const (
	MoveNone MoveStage = iota
	MoveFlushing
	MoveReady
	MoveSettling // frozen
	MoveWriting
	MoveDone   // it belongs to the other core
	MoveFailed // it does not, and stays
)

// moving is the move out of a shard: one at a time.
type moving struct {
	log   *Log
	to    int
	stage MoveStage
	news  bool // the engine has yet to see the stage
	last  Seq  // staged when it was frozen
	rec   *manifest.Record
	mark  *manifest.Mark
}

// moveBehind is how many bytes a log that is still appended to may have that are in no file
// yet: the rest is written when it is frozen.
const moveBehind = 256 << 10

func (m *moving) enter(stage MoveStage) { m.stage, m.news = stage, true }

// holdsCheckpoints says that no checkpoint may begin: its job would change the log's files.
func (m *moving) holdsCheckpoints() bool { return m.stage >= MoveReady && m.stage <= MoveDone }

// frozen says that nothing may change in the log.
func (s *Shard) frozen(l *Log) bool {
	return l.cutting || s.move.log == l && s.move.stage >= MoveSettling && s.move.stage <= MoveDone
}

// BeginMove begins to bring a log to another core, or to this one if it is Relocated. False: another
// move is on its way.
func (s *Shard) BeginMove(l *Log, to int) bool {
	invariant.Check(l.host == s && !l.dropped && to < s.cores)
	if s.move.log != nil || s.draining || s.err != nil || l.fault != nil || l.cutting ||
		to == s.core && s.Relocated() != l {
		return false
	}
	s.move = moving{log: l, to: to}
	s.move.enter(MoveFlushing)
	return true
}

// FreezeMove ends appends to a log that is MoveReady. All that was appended is answered.
func (s *Shard) FreezeMove() {
	invariant.Check(s.move.stage == MoveReady)
	s.move.last = s.j.Staged()
	s.move.enter(MoveSettling)
}

// MoveStage is how far the move has come; a call shows that it is known.
func (s *Shard) MoveStage() MoveStage {
	s.move.news = false
	return s.move.stage
}

// CancelMove leaves the log where it is. False: it is too late for that.
func (s *Shard) CancelMove() bool {
	if s.move.stage == MoveWriting || s.move.stage == MoveDone {
		return false
	}
	l := s.move.log
	s.move = moving{}
	if l != nil && !l.dropped {
		s.retention.soon = true // retention has left it out
	}
	return true
}

// moveTurn moves a move on.
func (s *Shard) moveTurn() {
	m := &s.move
	switch m.stage {
	case MoveFlushing, MoveReady, MoveSettling:
	default:
		return
	}
	l := m.log
	relocates := m.to == s.core
	if l.left() || s.draining || relocates && !(s.relocating(l) && s.reloc.now.wanted()) {
		m.enter(MoveFailed)
		return
	}
	switch m.stage {
	case MoveFlushing:
		if l.tail.end-l.flushedAbs > moveBehind {
			s.flushTo(l, l.tail.end)
		} else if s.stopsCleaning(l) && s.checkpoint.state == checkpointIdle && (!relocates || s.reloc.now.short) {
			m.enter(MoveReady) // the copy may have fallen behind, or begun anew: its rest is made while all wait
		}
	case MoveSettling:
		if s.settled(l, m.last) && s.unused(l) && !(relocates && (s.reloc.now.running || s.verify.running)) {
			s.writeMove()
		}
	}
}

// stopsCleaning ends a compaction of the log, and says whether there is none.
func (s *Shard) stopsCleaning(l *Log) bool {
	if t := s.clean.now; t != nil && t.log == l {
		t.stop = true
		return false
	}
	return !l.clean.swapping
}

// settled says that nothing is in flight of a frozen log, the last entry of which was staged by
// then, and all its whole blocks are in files that can be.
func (s *Shard) settled(l *Log, last Seq) bool {
	if s.j.Durable() < last || l.through.seg != nil || s.checkpoint.state != checkpointIdle || !s.stopsCleaning(l) {
		return false
	}
	invariant.Check(!l.journal.Waits())
	if c := l.tail.last(); c != nil && l.fault == nil && l.flushedAbs < c.abs+int64(c.ready()) {
		s.flushTo(l, l.tail.end)
		return false
	}
	return !slices.ContainsFunc(l.tail.live(), func(c *chunk) bool { return c.flying > 0 })
}

// unused says that no file of the log is on its way out, and none is read.
func (s *Shard) unused(l *Log) bool {
	k := &s.retention
	return !slices.Contains(k.starts, l) &&
		!slices.ContainsFunc(k.removed, func(g *seg) bool { return g.log == l }) &&
		!slices.ContainsFunc(s.clean.removal, func(r replaced) bool { return r.log == l }) &&
		!l.busy() && !s.rd.reads(l) && !s.removes(l)
}

// moveResult is what the job of a move answers.
type moveResult struct {
	err  error
	void bool // it is certain that the manifest does not have it
}

// newTask is a job that makes files durable.
func (s *Shard) newTask() durable.Task {
	t := durable.Task{Files: s.o.FS, Owners: &s.shared.owners, Roots: s.o.logDirs(),
		Workers: s.o.workers(checkpointWriters)}
	if s.o.Durability == Write {
		t.Journals = s.o.journalDir()
	}
	return t
}

func (s *Shard) newSnapshot() snapshot { return snapshot{journal: s.id, cores: uint16(s.cores)} }

// restore makes a log of its record.
func (s *Shard) restore(l *Log, r *manifest.Record) (rule string) {
	if rule = l.restore(r); rule == "" {
		s.dropSegments(l) // they were on their way out when the record was taken
	}
	return rule
}

// takeWhole takes down the record of a log that has settled, as the next version, which begins on
// a core. The task gets what the record relies on, but for segments from offset to on.
func (s *Shard) takeWhole(t *durable.Task, l *Log, core int, to int64) *manifest.Record {
	w := s.newSnapshot() // of this log alone: no checkpoint of ours holds it
	w.take(l, s.j.Staged())
	w.rec.Journal, w.rec.Entry = manifest.NewJournalID(s.openEpoch, core), 0
	w.rec.Version++
	for i := range w.beside {
		if w.beside[i].seg.base < to {
			t.Indexes = append(t.Indexes, w.beside[i].change())
		}
	}
	for _, g := range l.segs {
		if !g.dirty || !g.onDisk || g.base >= to {
			continue
		}
		c := durable.Cut{Segment: g.place(), Size: -1}
		if g.sealed() && !g.finished() {
			c.Size = g.size
		}
		t.Cuts = append(t.Cuts, c)
		t.Dirs = append(t.Dirs, l.dir()) // its name may be as new
	}
	return &w.rec
}

// writeMove starts the job that makes the log durable as one of the other core.
func (s *Shard) writeMove() {
	m := &s.move
	t := s.newTask()
	m.rec, m.mark = s.takeWhole(&t, m.log, m.to, math.MaxInt64), new(manifest.Mark)
	m.enter(MoveWriting)
	sh, rec, mark := s.shared, m.rec, m.mark
	commit := func() moveResult {
		if mutant.MoveEarly {
			return moveResult{}
		}
		void, err := sh.putRecord(rec, mark)
		return moveResult{err, void}
	}
	if m.to == s.core {
		s.writeRelocation(t.Run, commit)
		return
	}
	s.job(jobMove, nil, func() any {
		if err := t.Run(); err != nil {
			return moveResult{err, true}
		}
		return commit()
	})
}

// moveWritten takes that job's answer.
func (s *Shard) moveWritten(r moveResult) {
	m := &s.move
	switch {
	case r.err == nil && !m.log.dropped:
		m.enter(MoveDone)
		return
	case r.err != nil && r.void && m.log.dropped && (vfs.NoSpace(r.err) || errors.Is(r.err, fs.ErrNotExist)):
	case r.err != nil && r.void:
		s.onFileError("move to another core", r.err)
	case r.err != nil: // the next start decides whose it is
		s.fail("move to another core", r.err)
	}
	m.enter(MoveFailed)
}

// Handoff is a log on its way to another core.
type Handoff struct {
	TP    protocol.TopicPartition
	Topic string
	rec   *manifest.Record
	mark  *manifest.Mark
	root  string
	clean logClean

	destination string
}

// TakeMoved ends a move that is MoveDone: this shard has the log no more.
func (s *Shard) TakeMoved() *Handoff {
	m, l := &s.move, s.move.log
	invariant.Check(m.stage == MoveDone)
	p := &Handoff{TP: l.TP, Topic: l.Topic, rec: m.rec, mark: m.mark, root: l.root, clean: l.clean,
		destination: l.destination}
	s.leave(l)
	for _, g := range l.segs {
		s.files.close(g)
	}
	s.move = moving{}
	return p
}

// MayImport says whether there is memory for what a log keeps in memory.
func (s *Shard) MayImport() bool { return s.mem.roomFor(minChunk, true) }

// Import takes a log over that was another core's. MayImport has said yes.
func (s *Shard) Import(p *Handoff, cfg LogConfig) *Log {
	invariant.Checkf(s.logs[p.TP] == nil, "segment: %s-%d is here already", p.Topic, p.TP.Partition)
	l := newLog(s, &s.mem, p.TP, p.Topic, p.root, cfg)
	s.logs[p.TP] = l
	s.enter(l)
	rule := s.restore(l, p.rec)
	invariant.Checkf(rule == "", "segment: %s-%d came with wrong %s", p.Topic, p.TP.Partition, rule)
	l.recovered()
	if l.clean = p.clean; l.clean.bad {
		s.clean.stats.Uncleanable++
	}
	if p.destination != "" {
		s.Relocate(l, p.destination)
	}
	p.mark.Set(s.core, s.checkpoint.number)
	return l
}

func (st MoveStage) String() string {
	names := [...]string{"none", "flushing", "ready", "settling", "writing", "done", "failed"}
	if int(st) < len(names) {
		return names[st]
	}
	return fmt.Sprint(uint8(st))
}
