package segment

import (
	"slices"

	"millrace/internal/clock"
	"millrace/segment/compact"
)

// Purge is what the log lacks.
func (l *Log) Purge() compact.Purge { return l.clean.purge }

// DelayPurge says that the log is being copied, next from that offset. If a purge is likely to overtake the copy,
// rounds of compaction that begin before until keep all tombstones and markers.
func (l *Log) DelayPurge(next int64, until clock.Instant) {
	if next < l.marks.High && next < max(l.clean.dirty, l.clean.purge.End) {
		l.clean.purgeAt = until
	}
}

// Empty truncates a log to Nothing, for a copy of one whose Purge ends at purged.
func (s *Shard) Empty(l *Log, purged int64) bool {
	return s.truncate(&truncation{log: l, to: Nothing, purged: purged})
}

// Compacted says that records may be missing in the log, whatever its cleanup.policy is by now.
func (l *Log) Compacted() bool {
	return l.cfg.Compact || l.clean.dirty > l.marks.Start ||
		slices.ContainsFunc(l.segs, func(g *seg) bool { return g.gaps })
}
