package segment

import (
	"cmp"
	"errors"
	"time"

	"millrace/internal/clock"
)

// A disk that hangs gives no error. It shows by an operation that has been under way for too long, and that clients
// wait for: behind segments that hang, a shard serves on until its journal or its memory is full.

const (
	// commitPatience is that of Condition.
	commitPatience = 6 * time.Second
	// Reads and writes of segments get so many times as long as a commit, for they may queue; slowLeast in any case.
	slowTimes, slowLeast = 5, 10 * time.Second
	// And jobs that sync thousands of files, or a whole file system, or may read a whole segment, so many
	// times as long as those.
	longTimes = 4
)

// Hangs says that clients wait for an operation on a disk that has taken too long. patience is that for a commit.
func (s *Shard) Hangs(now clock.Instant, patience time.Duration) bool {
	slow, awaited := max(slowTimes*patience, slowLeast), s.crowded // until then a producer has waited for segments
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
		until, allowed := j.since, slow
		switch j.kind {
		case jobFill:
			until = now
		case jobPrepare, jobFlush:
			until = awaited
		case jobJournal, jobCheckpoint, jobComplete, jobMove, jobTruncate, jobSwitch:
			until, allowed = s.crowded, longTimes*slow
		}
		if j.since != 0 && until.Sub(j.since) > allowed || j.seen != 0 && now.Sub(j.seen) > longTimes*slow {
			return true
		}
	}
	return false
}

// hanging is what tellHanging has found.
type hanging struct {
	since clock.Instant // at each look; 0: not at the last
	told  bool
}

var errHangs = errors.New("storage hangs: clients wait for a disk that does not answer")

// tellHanging says once when that begins, and once when it is over. One look is not believed: the process may have
// been stopped for a while.
func (s *Shard) tellHanging() {
	for j := range s.jobs.All {
		if j.seen == 0 && j.begun != nil && j.begun.Load() {
			j.seen = s.now.Mono
		}
	}
	h := &s.hanging
	if h.since = cmp.Or(h.since, s.now.Mono); !s.Hangs(s.now.Mono, commitPatience) {
		h.since = 0
	}
	hangs := h.since != 0 && s.now.Mono.Sub(h.since) > commitPatience
	if hangs == h.told {
		return
	}
	var err error
	if h.told = hangs; hangs {
		err = errHangs
		s.log.Error(err.Error(), "core", s.core)
	} else {
		s.log.Info("the disk answers again", "core", s.core)
	}
	s.shared.condition(func(c *condition) { c.hangs[s.core] = err })
}
