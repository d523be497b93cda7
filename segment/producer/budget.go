package producer

import (
	"math"
	"slices"
)

// Clients that make a producer for each few records leave a state in each partition, for a day (KIP-936). So the
// partitions of a core have a limit together. Beyond it producers are forgotten early: first those that are silent,
// then the longest unseen of the partitions that have the most, which spares those of other topics
// (docs/decisions/0082-memory-of-producers.md).

const (
	// silentMillis is from when on no retry is expected. A client's delivery.timeout.ms is 2 or 5 minutes by default.
	silentMillis = 15 * 60_000
	// leastKept producers of a partition stay until they are silent, whatever the limit.
	leastKept = 8
	// trimPart of the limit is freed at a time.
	trimPart = 16
	// trimSteps are the partitions and producers that one Trim looks at, and trimAhead more for each newcomer.
	trimSteps, trimAhead = 1024, 2
)

// Budget bounds the producers of several partitions. A producer counts once for each that knows it.
type Budget struct {
	Most int // 0: any number

	known           int
	added           int // since the last Trim
	excess          int // what is allowed beyond Most, for what could not go: open transactions, and leastKept
	evicted, active uint64
	states          []*State

	trimming bool
	at       int // the next of states
	came     int // producers, since it began
	level    int // how many that are not silent each may keep
}

// Stats are the figures of a Budget.
type Stats struct {
	Bytes, Limit  int64  // of the heap, by estimate
	Evicted       uint64 // before they expired, for the limit or for MaxProducers
	EvictedActive uint64 // those of them that were not silent: a retry may still come, and would be appended again
}

// member is a state's place in a Budget.
type member struct {
	budget *Budget // nil: it has none
	index  int
}

// Join has a state count, until Leave. It must not be copied meanwhile.
func (b *Budget) Join(s *State) {
	s.member = member{b, len(b.states)}
	b.states = append(b.states, s)
	b.count(s.Len())
}

// Leave is the reverse of Join.
func (b *Budget) Leave(s *State) {
	last := len(b.states) - 1
	b.states[s.index], b.states[last].index = b.states[last], s.index
	b.states = slices.Delete(b.states, last, last+1)
	b.count(-s.Len())
	s.member, b.trimming = member{}, false // it begins anew, or the one that has moved might be passed over
}

func (b *Budget) count(n int) {
	if b != nil {
		b.known, b.added = b.known+n, b.added+max(n, 0)
	}
}

// Stats counts since the start.
func (b *Budget) Stats() Stats {
	return Stats{int64(b.known) * HeapBytes, int64(b.Most) * HeapBytes, b.evicted, b.active}
}

// Due says that Trim has something to do.
func (b *Budget) Due() bool { return b.trimming || b.Most > 0 && b.known > b.Most+b.excess }

func (b *Budget) goal() int { return b.Most - b.Most/trimPart }

// Trim does a part of what is due, more than has come since the last call. now is the broker's wall time.
func (b *Budget) Trim(now int64) {
	steps := trimSteps + trimAhead*b.added
	b.came, b.added = b.came+b.added, 0
	b.excess = min(b.excess, max(b.known-b.goal(), 0))
	if !b.trimming && b.Due() {
		b.trimming, b.at, b.came, b.level = true, 0, 0, math.MaxInt
	}
	for ; b.trimming && steps > 0; steps-- {
		switch {
		case b.known <= b.goal():
			b.trimming = false
		case b.at < len(b.states):
			if s := b.states[b.at]; s.idle.first != 0 && (s.Len() > b.level || s.oldestSilent(now)) {
				s.evict(now)
			} else {
				b.at++
			}
		default:
			b.nextPass()
		}
	}
}

// nextPass is when all states were looked at, and they still have too many.
func (b *Budget) nextPass() {
	if b.level == math.MaxInt && b.known-b.came > b.goal() {
		b.at, b.level = 0, max(b.fairLevel(), leastKept)
		return
	}
	b.trimming, b.excess = false, max(b.known-b.goal()-b.came, 0)
}

// fairLevel is the highest with which the goal is met (max-min fairness).
func (b *Budget) fairLevel() int {
	sizes := make([]int, len(b.states))
	for i, s := range b.states {
		sizes[i] = s.Len()
	}
	slices.Sort(sizes)
	room := b.goal()
	for len(sizes) > 1 && sizes[0] <= room/len(sizes) {
		room, sizes = room-sizes[0], sizes[1:]
	}
	return room / len(sizes)
}

func (s *State) oldestSilent(now int64) bool { return now-s.at(s.idle.first-1).seen > silentMillis }

// evict forgets the longest unseen of those without a transaction.
func (s *State) evict(now int64) {
	if b := s.budget; b != nil {
		if b.evicted++; !s.oldestSilent(now) {
			b.active++
		}
	}
	s.forget(s.idle.first - 1)
}
