package engine

import (
	"cmp"
	"slices"

	"millrace/engine/share"
	"millrace/protocol/batch"
	"millrace/segment"
)

// shareBatches are the batches that a core has read last for a share group.
type shareBatches struct {
	read, aborted []share.Range
	sizes         []int // of read
	bytes         int
}

// list reads their headers, and finds those that belong to aborted transactions.
func (s *shareBatches) list(exts []segment.Extent, aborts []segment.Abort) {
	*s = shareBatches{read: s.read[:0], aborted: s.aborted[:0], sizes: s.sizes[:0]}
	aborts = slices.Clone(aborts)
	slices.SortFunc(aborts, byEnd)
	var header [batch.HeaderSize]byte
	x, v := segment.ReadExtents(exts), batch.View(header[:])
	for x.Read(v) {
		r, size := share.Range{First: v.BaseOffset(), Last: v.NextOffset() - 1}, int(v.WholeSize())
		if size < len(v) {
			break
		}
		x.Skip(size - len(v))
		if v.Count() == 0 && v.ProducerID() < 0 { // a gap, of which members would get each offset: batch.Filler
			r.First = r.Last
		}
		s.read, s.sizes, s.bytes = append(s.read, r), append(s.sizes, size), s.bytes+size
		if v.IsTransactional() && !v.IsControl() && isAborted(aborts, v.ProducerID(), r.First) {
			s.aborted = append(s.aborted, r)
		}
	}
}

// byEnd orders aborted transactions by producer, and those of one by their markers.
func byEnd(a, b segment.Abort) int {
	return cmp.Or(cmp.Compare(a.PID, b.PID), cmp.Compare(a.Last, b.Last))
}

// isAborted looks for the producer's next marker among aborts, which are in that order.
func isAborted(aborts []segment.Abort, producer, offset int64) bool {
	i, _ := slices.BinarySearchFunc(aborts, segment.Abort{PID: producer, Last: offset + 1}, byEnd)
	return i < len(aborts) && aborts[i].PID == producer && aborts[i].First <= offset
}

// hold takes references of its own on those of which something was given.
func (s *shareBatches) hold(exts []segment.Extent, given []share.Given) (dst []segment.Extent) {
	x, run := segment.ReadExtents(exts), 0
	for i, r := range s.read {
		for len(given) > 0 && given[0].Last < r.First {
			given = given[1:]
		}
		if len(given) == 0 {
			break
		}
		if given[0].First <= r.Last {
			run += s.sizes[i]
			continue
		}
		dst, run = x.Hold(dst, run), 0
		x.Skip(s.sizes[i])
	}
	return x.Hold(dst, run)
}
