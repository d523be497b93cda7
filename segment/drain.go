package segment

import (
	"time"

	"millrace/internal/clock"
)

// Drain begins a clean stop: everything is written to segment files, trimmed to
// size, indexed, and noted in a last checkpoint. Nothing may be appended any more.
func (s *Shard) Drain() { s.draining = true }

// Drained says that the clean stop is done and nothing is in flight.
func (s *Shard) Drained() bool { return s.drained }

// Partly says that a clean stop found no space for what the journal holds: the segments
// are not whole, and the next start replays.
func (s *Shard) Partly() bool { return s.partly }

// quiet says that all that was appended is durable in the journal.
func (s *Shard) quiet() bool { return s.j.Quiet() }

// filesAtRest says that none is on its way in or out. The last checkpoint waits for that: a start that finds it may
// look into no directory (verify.go).
func (s *Shard) filesAtRest() bool {
	return !s.retention.running && s.clean.now == nil && s.allRemoved() && s.jobs.Len() == 0
}

// drainPatience is how long a clean stop waits for space on a full disk. The journal
// holds what the segments lack: the next start replays it.
const drainPatience = 2 * time.Second

// drainTurn notices the end of a clean stop.
func (s *Shard) drainTurn() {
	if !s.draining || s.drained {
		return
	}
	if s.drainBy == 0 {
		s.drainBy = s.now.Mono.Add(drainPatience)
	}
	if s.fl.flying > 0 || len(s.through.logs) > 0 || len(s.newJobs) > 0 || s.jobs.Len() > 0 || s.erasure.running {
		return
	}
	switch {
	case s.checkpoint.final && s.checkpoint.state == checkpointIdle:
		s.drained = s.filesAtRest()
	case s.full && !s.j.Writing() && !s.j.Due() && s.now.Mono >= s.drainBy: // entries that find no room are given up
		s.log.Warn("stopped without writing all segments: the next start recovers from the journal",
			"err", s.why)
		s.drained, s.partly = true, true
	}
}

// Next is when Turn wants to be called again without another cause.
func (s *Shard) Next() clock.Instant {
	if s.rd.due() {
		return s.now.Mono
	}
	if s.err != nil {
		return clock.Never
	}
	if s.move.news || len(s.advanced) > 0 || s.busyNow() {
		return s.now.Mono
	}
	at := s.retention.next
	if s.draining {
		at = s.roundWake() // there are no more rounds of retention
	}
	at = min(at, s.rm.Next(s.now.Mono, s.removalHaste()), s.j.Next(s.draining && s.quiet()), s.nextWait(),
		s.rd.next(s.now.Mono), s.relocationWakes(), s.eraseWakes())
	if s.fl.held() && !s.full {
		at = min(at, s.fl.renew)
	}
	if s.full {
		at = min(at, s.fullUntil)
	}
	if again := s.retention.renameAt; again > s.now.Mono {
		at = min(at, again)
	}
	if s.cut.hungry || s.recoveryBacklog() {
		at = min(at, s.now.Mono.Add(retryMemory))
	}
	return at
}

// busyNow says that a turn would do something at once, without waiting for a
// completion.
func (s *Shard) busyNow() bool {
	switch {
	case s.now.Mono < s.fullUntil:
		return false
	case s.j.Due(), len(s.newJobs) > 0:
		return true
	case s.checkpoint.state == checkpointWalking, s.checkpointFlushed():
		return true
	case s.checkpoint.state == checkpointIdle && s.checkpointDue():
		return true
	case s.fl.ready(), s.producers.Due(), s.retention.soon && !s.draining:
		return true
	case s.clean.now != nil && s.clean.now.stop && s.clean.now.state == cleanReady:
		return true
	case s.checkpoint.state == checkpointIdle && s.cut.busy():
		return true
	case s.retention.running, s.verify.on && !s.verify.running && !s.draining && s.move.stage < MoveSettling:
		return true
	}
	return s.j.Old() && s.shared.released.Load()
}
