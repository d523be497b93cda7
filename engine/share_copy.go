package engine

import (
	"slices"

	"millrace/engine/share"
	"millrace/protocol/batch"
	"millrace/segment"
)

// Records for a share consumer are copied: its answer may wait for acknowledgements and other partitions, and must not
// hold the log's memory meanwhile. So only what it is given is copied, and into memory that was used before.

// shareBatches are the batches that a core has read last for a share group.
type shareBatches struct {
	read, aborted []share.Range
	sizes         []int // of read
	bytes         int
}

// list reads their headers, and finds those that belong to aborted transactions.
func (s *shareBatches) list(exts []segment.Extent, aborts []segment.Abort) {
	*s = shareBatches{read: s.read[:0], aborted: s.aborted[:0], sizes: s.sizes[:0]}
	var header [batch.HeaderSize]byte
	x, v := segment.ReadExtents(exts), batch.View(header[:])
	for x.Read(v) {
		r, size := share.Range{First: v.BaseOffset(), Last: v.NextOffset() - 1}, int(v.WholeSize())
		if size < len(v) {
			break
		}
		x.Skip(size - len(v))
		s.read, s.sizes, s.bytes = append(s.read, r), append(s.sizes, size), s.bytes+size
		if v.IsTransactional() && !v.IsControl() && slices.ContainsFunc(aborts, func(a segment.Abort) bool {
			return a.PID == v.ProducerID() && a.First <= r.First && r.First < a.Last
		}) {
			s.aborted = append(s.aborted, r)
		}
	}
}

// appendGiven appends those of which something was given.
func (s *shareBatches) appendGiven(dst []byte, exts []segment.Extent, given []share.Given) []byte {
	dst = slices.Grow(dst, s.bytes)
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
		dst, run = x.AppendTo(dst, run), 0
		x.Skip(s.sizes[i])
	}
	return x.AppendTo(dst, run)
}

// shareBuffers have held records that are sent. New ones would be cleared and collected each time.
type shareBuffers struct {
	free  [][]byte
	bytes int
}

// shareBuffersMost is how many bytes of them a core keeps.
const shareBuffersMost = 16 << 20

// get is an empty one, or nil.
func (s *shareBuffers) get() (b []byte) {
	if n := len(s.free) - 1; n >= 0 {
		b, s.free[n], s.free = s.free[n], nil, s.free[:n]
		s.bytes -= cap(b)
	}
	return b
}

func (s *shareBuffers) put(b []byte) {
	if cap(b) > 0 && s.bytes+cap(b) <= shareBuffersMost {
		s.free, s.bytes = append(s.free, b[:0]), s.bytes+cap(b)
	}
}
