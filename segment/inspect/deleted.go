package inspect

import (
	"millrace/protocol"
	"millrace/segment"
	"millrace/segment/journal"
	"millrace/segment/manifest"
)

// A record names files that may rightly be gone: what was deleted after it was taken is told by the journals.

// deletions are those of the commits that a start would replay.
type deletions struct {
	topics map[protocol.TopicID]bool
	starts map[protocol.TopicPartition]int64 // segments that end there, or before, are deleted
}

// readDeletions notes those of a chain.
func (s *survey) readDeletions(chain *journal.Chain) {
	r := journal.Replay{FS: s.t.files, Directory: s.id}
	defer r.Close()
	note := func(e *journal.Entry, _ []byte) error {
		switch rec := s.records[e.TP]; {
		case e.Kind == journal.Drop:
			s.deleted.topics[e.TP.Topic] = true
		case e.Kind == journal.Start && rec != nil && e.Version == uint16(rec.Version):
			s.deleted.starts[e.TP] = max(s.deleted.starts[e.TP], e.Offset)
		}
		return nil
	}
	for i := range chain.Commits {
		s.t.entries(&r, &chain.Commits[i], note)
	}
}

// isDeleted says that a segment of a log is. An active one stays, but before a crash it may have been sealed.
func (s *survey) isDeleted(l *segment.LogInfo, g *manifest.Segment) bool {
	return g.End <= max(l.Start, s.deleted.starts[l.TP]) && (g.Sealed || !s.clean)
}
