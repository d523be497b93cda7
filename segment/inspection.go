package segment

import (
	"path/filepath"

	"millrace/segment/checksum"
	"millrace/segment/epoch"
	"millrace/segment/manifest"
	"millrace/segment/producer"
	"millrace/segment/swap"
)

// What tools see of the formats of this package (segment/inspect, internal/kafkadir). Nothing
// here is used by a broker that runs.

// LogInfo is the record of a log with its parts read.
type LogInfo struct {
	manifest.Record
	Producers producer.State
	Epochs    epoch.Cache
	Pieces    []checksum.Piece // of the last segment: closed, and not yet in .sums
}

// ReadLog reads the parts of a log's record. Rule says what is broken, "" for nothing.
func ReadLog(r *manifest.Record) (l *LogInfo, rule string) {
	l = &LogInfo{Record: *r}
	if r.Start > r.End || r.High > r.End {
		return l, "marks"
	}
	bare := &Log{TP: r.TP}
	for i := range r.Segments {
		s := &r.Segments[i]
		if i > 0 && r.Segments[i-1].End != s.Base || s.Size < 0 || s.End < s.Base {
			return l, "segments"
		}
		bare.segs = append(bare.segs, bare.segFrom(s))
	}
	if !bare.restorePending(r.Pending) {
		return l, "pending index entries"
	}
	if g := bare.active(); g != nil {
		l.Pieces = g.side.Pieces()
	}
	if err := l.Producers.Decode(r.Producers); err != nil {
		return l, "producers"
	}
	if err := l.Epochs.Decode(r.Epochs); err != nil {
		return l, "epochs"
	}
	return l, ""
}

// CleanedFile is the first name of a compacted segment's file.
func CleanedFile(dir string, base int64, ending string, gen uint64) string {
	return filepath.Join(dir, swap.Name(base, ending, gen))
}
