package segment

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"millrace/internal/clock"
)

// While an operation of files is put off and tried again, storage waits: what is in the journal
// stays there, and when that is full produce requests are refused. It is told once when that
// begins and once when it is over, and Condition says it meanwhile.

// waiting is how long a shard has waited, and for what.
type waiting struct {
	since clock.Instant // 0: it does not
	last  clock.Instant // when something was refused last
}

// overAfter is how long nothing may be refused before it counts as over: each wait is over
// sooner, and then it is tried again.
const overAfter = 3 * retrySpace

// retrySpace is how soon that is.
const retrySpace = time.Second / 2

// waitsFor notes that the medium, or a name on it, refused something that is tried again.
func (s *Shard) waitsFor(what string, err error) {
	w := &s.waits
	w.last = s.now.Mono
	if w.since != 0 {
		return
	}
	w.since = s.now.Mono
	s.log.Warn("storage waits: produce requests are refused while the journal is full; make room, "+
		"and it goes on by itself", "core", s.core, "during", what, "err", err)
	s.shared.condition(func(c *condition) {
		c.waits[s.core] = fmt.Errorf("storage waits, and refuses produce requests once the journal is full: %w", err)
	})
}

// waitTurn notices that it is over.
func (s *Shard) waitTurn() {
	w := &s.waits
	if w.since == 0 || s.now.Mono < w.last.Add(overAfter) {
		return
	}
	s.log.Info("storage goes on", "core", s.core, "waited ms", ms(w.since, w.last))
	*w = waiting{}
	s.shared.condition(func(c *condition) { delete(c.waits, s.core) })
}

// nextWait is when waitTurn has something to do.
func (s *Shard) nextWait() clock.Instant {
	if s.waits.since == 0 {
		return clock.Never
	}
	return s.waits.last.Add(overAfter)
}

// condition is how storage is as a whole, for those who ask from other threads.
type condition struct {
	waits map[int]error  // by core
	hangs map[int]error  // the same
	aside map[string]int // partitions
}

func (sh *shared) condition(change func(c *condition)) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.state.waits == nil {
		sh.state.waits, sh.state.hangs = map[int]error{}, map[int]error{}
	}
	change(&sh.state)
}

// Condition is which partitions are set aside, and why the storage of some core waits or hangs, nil: none
// does. Any goroutine may ask any shard.
func (s *Shard) Condition() (aside []string, waits error) {
	s.shared.condition(func(c *condition) {
		for core := range s.cores {
			if err := cmp.Or(c.hangs[core], c.waits[core]); err != nil {
				waits = err
				break
			}
		}
		aside = slices.Sorted(maps.Keys(c.aside))
	})
	return aside, waits
}
