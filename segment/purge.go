package segment

import (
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
