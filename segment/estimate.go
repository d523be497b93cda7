package segment

import "sort"

// RecordsIn is about how many records so many of the log's bytes are, by their mean size.
func (l *Log) RecordsIn(bytes int) float64 {
	return float64(bytes) * float64(l.marks.End-l.marks.Start) / float64(max(l.bytes, 1))
}

// Yields is about how many bytes Shard.Read can bring from an offset on: the rest of its segment, by the mean size
// of the records there.
func (l *Log) Yields(from int64) int {
	g := l.segmentOf(from)
	return int(float64(g.size) * float64(max(g.end-from, 0)) / float64(max(g.end-g.base, 1)))
}

// TimeNear estimates a record's timestamp without reading, as if its segment had been written at an even pace.
// It is negative if that is not known.
func (l *Log) TimeNear(offset int64) int64 {
	i := sort.Search(len(l.segs), func(i int) bool { return l.segs[i].end > offset })
	if i == len(l.segs) || l.segs[i].firstMax <= 0 {
		return -1
	}
	g := l.segs[i]
	share := float64(max(offset-g.base, 0)) / float64(max(g.end-g.base, 1))
	return g.firstMax + int64(share*float64(g.maxTime()-g.firstMax))
}
