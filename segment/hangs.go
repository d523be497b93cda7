package segment

import (
	"fmt"
	"time"

	"millrace/internal/clock"
)

// A disk that hangs gives no error. It shows by an operation that has been under way for too long, and that clients
// wait for: behind segments that hang, a shard serves on until its journal or its memory is full.

const (
	// hangsAfter is when Condition tells of it: the time after which Linux gives up a command to a disk.
	hangsAfter = 30 * time.Second
	// slowWork is allowed to all but commits however impatient the caller is: a job may be about many files.
	slowWork = 10 * time.Second
)

// Hangs says that clients wait for an operation on a disk that began more than patience ago.
func (s *Shard) Hangs(now clock.Instant, patience time.Duration) bool {
	slow, awaited := max(patience, slowWork), s.crowded // until then somebody has waited for segments to be written
	if len(s.through.logs) > 0 {
		awaited = now
	}
	for o := range s.ops.All {
		until, allowed := now, patience
		switch o.kind {
		case opRead:
			allowed = slow
		case opFlush:
			until, allowed = awaited, slow
		}
		if until.Sub(o.since) > allowed {
			return true
		}
	}
	for j := range s.jobs.All {
		until := j.since
		switch j.kind {
		case jobFill:
			until = now
		case jobJournal, jobPrepare, jobFlush, jobCheckpoint, jobComplete, jobMove, jobTruncate, jobSwitch:
			until = awaited
		}
		if j.since != 0 && until.Sub(j.since) > slow {
			return true
		}
	}
	return false
}

// tellHanging says once when that begins, and once when it is over.
func (s *Shard) tellHanging() {
	hangs := s.Hangs(s.now.Mono, hangsAfter)
	if hangs == s.hanging {
		return
	}
	var err error
	if s.hanging = hangs; hangs {
		err = fmt.Errorf("a disk has not answered for %v", hangsAfter)
		s.log.Error("storage hangs: clients wait until the disk answers", "core", s.core, "err", err)
	} else {
		s.log.Info("the disk answers again", "core", s.core)
	}
	s.shared.condition(func(c *condition) { c.hangs[s.core] = err })
}
