package segment

import (
	"sync/atomic"
	"time"

	"millrace/internal/clock"
	"millrace/segment/compact"
)

// CleanerConfig is the part of the broker's configuration that the cleaner obeys. The
// names are those of Kafka's server properties.
type CleanerConfig struct {
	Disabled       bool    // log.cleaner.enable is false
	Threads        int     // log.cleaner.threads: rounds at one time, of all cores
	DedupeBytes    int64   // log.cleaner.dedupe.buffer.size: memory for keys, of all rounds
	LoadFactor     float64 // log.cleaner.io.buffer.load.factor
	BufferBytes    int     // log.cleaner.io.buffer.size
	BytesPerSecond float64 // log.cleaner.io.max.bytes.per.second, read and written
	BackoffMillis  int64   // log.cleaner.backoff.ms
}

// DefaultCleaner is Kafka's.
func DefaultCleaner() CleanerConfig {
	return CleanerConfig{
		Threads: 1, DedupeBytes: 128 << 20, LoadFactor: 0.9, BufferBytes: 512 << 10,
		BytesPerSecond: 1e308, BackoffMillis: 15_000,
	}
}

// cleanFull is how long cleaning waits for space. A change of the metadata has all logs looked
// at, however often that comes.
const cleanFull = 5 * time.Second

// cleanQueue is how soon a core asks again that found all cleaners at work for others.
const cleanQueue = time.Second

// cleaner is the compaction of one core's logs.
type cleaner struct {
	cfg     CleanerConfig
	now     *cleaning     // the running round
	removal []replaced    // files of replaced segments
	best    *Log          // dirtiest log that was seen in this walk
	state   compact.State // of best
	ratio   float64       // of the dirtiest, due or not, in this walk
	logs    int           // compacted ones seen in this walk
	seen    int           // and in the last one
	queued  bool          // all cleaners were at work for other cores
	full    clock.Instant // no round before: there was no space for what it writes
	from    clock.Instant // on, rounds begin: see awaitClock
	behind  bool          // some log would be due if a checkpoint had written its segments
	asked   clock.Instant // when one was asked for
	segs    []compact.Segment
	stats   CleanerStats
}

// CleanerStats are figures for the metrics.
type CleanerStats struct {
	Runs         uint64 // rounds that ended well
	Failed       uint64
	ReadBytes    uint64
	WrittenBytes uint64
	RecordsIn    uint64
	RecordsOut   uint64
	Swaps        uint64
	MaxRatio     float64 // dirty bytes of all bytes that may be cleaned, the dirtiest log's
	LastMillis   int64   // wall clock of the last round's end, 0: none
	Uncleanable  int     // logs that are left alone because they are damaged
	Running      bool
}

// ConfigureCleaner changes what the cleaner obeys, from its next step on.
func (s *Shard) ConfigureCleaner(cfg CleanerConfig) {
	if s.clean.cfg == cfg {
		return
	}
	s.clean.cfg, s.clean.asked, s.clean.full = cfg, 0, 0 // pauses by the old settings may be hours
	if t := s.clean.now; t != nil {
		t.at = 0
	}
	s.retention.soon = true
}

// holds says that a durable checkpoint has the segment as it is in its file.
func (w *checkpointer) holds(g *seg) bool { return g.finished() && w.over(g.inCheckpoint) }

// judge says how dirty the log is. With all, segments count that are sealed but not yet
// whole in their files.
func (s *Shard) judge(l *Log, all bool) compact.State {
	c := &s.clean
	bound := l.marks.LastStable
	c.segs = c.segs[:0]
	for _, g := range l.segs {
		if !g.sealed() || g.end > bound || !all && !s.checkpoint.holds(g) {
			break
		}
		c.segs = append(c.segs, compact.Segment{
			Base: g.base, End: g.end, Size: g.size, First: g.firstMax, MaxTime: g.newest(s.now.Wall)})
	}
	if len(c.segs) == 0 {
		return compact.State{}
	}
	if l.clean.dirty <= l.segs[0].base || l.clean.dirty > l.marks.End {
		l.clean.dirty, l.clean.plain = l.segs[0].base, true // deleted, or not this log's
	}
	st := compact.Judge(c.segs, l.clean.dirty, s.retention.wall, compact.Policy{
		DirtyRatio: l.cfg.DirtyRatio, MinLag: l.cfg.MinLagMillis, MaxLag: l.cfg.MaxLagMillis})
	st.Due = st.Due && l.clean.undecided != [2]int64{l.clean.dirty, st.Bound}
	return st
}

// consider is the cleaner's part of a walk over all logs.
func (s *Shard) consider(l *Log) {
	c := &s.clean
	if !s.cleanable(l) {
		return
	}
	c.logs++
	if c.now != nil && c.now.log == l {
		return
	}
	st := s.judge(l, false)
	c.ratio = max(c.ratio, st.Ratio)
	if !st.Due {
		c.behind = c.behind || s.judge(l, true).Due
		return
	}
	if c.best == nil || st.Late && !c.state.Late ||
		st.Late == c.state.Late && st.Ratio > c.state.Ratio {
		c.best, c.state = l, st
	}
}

// choose begins with the dirtiest log after a walk.
func (s *Shard) choose() {
	c := &s.clean
	best, behind := c.best, c.behind
	c.seen, c.stats.MaxRatio = c.logs, c.ratio
	c.best, c.ratio, c.logs, c.behind = nil, 0, 0, false
	if behind && s.now.Mono >= c.asked {
		s.wantCheckpoint() // nothing else may ask for one for a long time
		c.asked = s.now.Mono.Add(max(c.backoff(), time.Second))
	}
	var state compact.State
	if best != nil && !best.left() && !best.cutting && s.cleanable(best) && c.now == nil && !s.draining &&
		s.now.Mono >= max(c.full, c.from) {
		state = s.judge(best, false) // a walk over many logs takes turns, in which it may have lost segments
	}
	if !state.Due {
		s.shared.cleaners.withdraw(&c.queued)
		return
	}
	if s.shared.cleaners.take(s.core, c.cfg.Threads, &c.queued) {
		s.startRound(best, state)
	}
}

func (s *Shard) cleanable(l *Log) bool {
	return l.cfg.Compact && !l.clean.bad && !s.clean.cfg.Disabled && s.move.log != l && !s.relocating(l)
}

// cleaners is what the shards' cleaners have in common.
type cleaners struct {
	running atomic.Int32  // rounds, of all cores
	waiting atomic.Int32  // cores that asked in vain
	last    atomic.Int32  // core that began the last round
	gen     atomic.Uint64 // of the last new segment
}

// withdraw says that a core which asked in vain needs none any more. The last one would give way to it for ever.
func (c *cleaners) withdraw(queued *bool) {
	if *queued {
		*queued = false
		c.waiting.Add(-1)
	}
}

// take asks for one of the broker's cleaners; queued is the core's own note that it asked in vain. Whoever had one
// last gives way to such a core.
func (c *cleaners) take(core, most int, queued *bool) bool {
	if !*queued {
		*queued = true
		c.waiting.Add(1)
	}
	if c.waiting.Load() > 1 && c.last.Load() == int32(core) {
		return false
	}
	if c.running.Add(1) > int32(max(most, 1)) {
		c.running.Add(-1)
		return false
	}
	c.withdraw(queued)
	c.last.Store(int32(core))
	return true
}

func (c *cleaner) backoff() time.Duration {
	return clock.Millis(max(c.cfg.BackoffMillis, 100))
}

// every is how long a walk over all logs may wait.
func (c *cleaner) every() time.Duration {
	switch {
	case c.seen == 0 || c.cfg.Disabled:
		return retentionEvery
	case c.queued:
		return min(retentionEvery, c.backoff(), cleanQueue)
	}
	return min(retentionEvery, c.backoff())
}
