package segment

import (
	"millrace/internal/mutant"
	"millrace/internal/vfs"
	"millrace/segment/journal"
)

// commit ends a turn: the journal sends off what was staged, in one write.
func (s *Shard) commit(out *Effects) {
	w, ok := s.j.Commit(s.now.Mono)
	if !ok {
		return
	}
	s.shared.written.Add(uint64(w.Begun))
	io := IO{Kind: IOWrite, Fd: w.Fd, Off: w.Off, Mem: w.Mem, Vec: w.Vec, Dsync: w.Dsync}
	o := op{kind: opCommit, n: w.From}
	if w.Sync {
		io.Kind, o.kind = IOSync, opCommitSync
	}
	io.ID = s.newOp(o)
	out.IO = append(out.IO, io)
	if w.Begun > 0 && (mutant.AckEarly || mutant.HighEarly) {
		s.advanceMarks()
	}
}

// Pipelined says that the last append is of a client that sends on without waiting for its answer.
func (s *Shard) Pipelined() { s.j.Pipelined() }

// Gathers says that appends are in no hurry until Next.
func (s *Shard) Gathers() bool { return s.j.Gathers() }

// committed follows the commit in flight.
func (s *Shard) committed(p journal.Progress, err error) {
	switch {
	case err != nil:
		s.fail("journal", err) // acknowledgement ends for good (I7)
	case p == journal.Written:
		for _, t := range s.j.Touched() {
			if l := ofMemory(t.Log); !l.dropped {
				l.marks.Written = max(l.marks.Written, t.End)
			}
		}
	case p == journal.Finished:
		s.advanceMarks()
		s.j.Finish()
		if run := s.j.WriteOut(); run != nil {
			s.job(jobClose, nil, run) // if it fails, the next sync does, too
		}
	}
}

// advanceMarks moves what is durable of every log in the commit (I3). Who may read it is for
// others to say (Publish).
func (s *Shard) advanceMarks() {
	for _, t := range s.j.Touched() {
		l := ofMemory(t.Log)
		if l.dropped || t.End <= l.marks.Durable {
			continue
		}
		l.marks.Written = max(l.marks.Written, t.End)
		l.marks.Durable, l.durableAbs = t.End, t.Pos
		if !l.advanced {
			l.advanced = true
			s.advanced = append(s.advanced, l)
		}
	}
}

// makeJournal has journal files made when they run short.
func (s *Shard) makeJournal() {
	if run := s.j.Make(s.draining && s.j.Quiet(), s.lapsPay()); run != nil {
		s.job(jobJournal, nil, func() any { return run() })
	}
}

// journalMade takes the answer of a step.
func (s *Shard) journalMade(m journal.Made) {
	switch err := s.j.Made(m); {
	case err == nil:
	case vfs.Passes(err):
		s.waitsFor("journal file", err)
	default:
		s.fail("journal file", err)
	}
}

// journalDir is where the journal files are; the manifest's copy stays with the data.
func (o *Options) journalDir() string {
	if o.JournalDir != "" {
		return o.JournalDir
	}
	return journal.Dir(o.Dir)
}

// ProbeCommits measures how many durable writes the disk of the journals takes in a second from
// so many cores together. 0: it cannot be told.
func ProbeCommits(files vfs.FS, dir, journals string, cores int) float64 {
	o := Options{Dir: dir, JournalDir: journals}
	return journal.ProbeCommits(files, o.journalDir(), cores)
}
