package segment

import (
	"math"

	"millrace/segment/checksum"
	"millrace/segment/readcache"
)

// Who looks a message up wants one answer, or two where the client prefetches; a consumer wants all that follows. So
// no more is read ahead than a reader has had in a row, until that is a window's worth: then it counts as a consumer
// (docs/decisions/0084-seeks.md).

// fromBegin is the run of who reads a segment from its first batch, as consumers do.
const fromBegin = math.MaxInt32

// hint remembers where a cold read ended, so that the next goes on without an index.
type hint struct {
	seg    *seg
	offset int64
	pos    int64
	run    int64
}

// hint is where a read that begins at offset would have been noted.
func (rd *reader) hint(g *seg, offset int64) *hint {
	return &rd.hints[uint64(g.base*31+offset)*0x9e3779b97f4a7c15>>56]
}

// runs are those of a segment's last readers, the latest first. They outlast hints, which a consumer of thousands of
// logs has lost when it comes round; hints outlast them where a segment has many readers.
type runs [8]struct{ next, bytes int64 }

// runBefore is how many bytes were read in a row up to where a reading begins.
func (rd *reader) runBefore(r *reading) int64 {
	h, s := rd.hint(r.seg, r.from), &rd.of(r.seg).runs
	switch last := s[s.find(r.from)]; {
	case r.find != nil:
	case r.from <= r.seg.base:
		return fromBegin
	case h.seg == r.seg && h.offset == r.from:
		return h.run
	case last.next == r.from:
		return last.bytes
	}
	return 0
}

// find is the run that ends at an offset, or else the oldest.
func (s *runs) find(offset int64) (i int) {
	for i < len(s)-1 && s[i].next != offset {
		i++
	}
	return i
}

// noteRun is told of an answer: [from, to) of the segment, which ends below the offset next.
func (rd *reader) noteRun(r *reading, from, to, next int64) (run int64) {
	s, run := &rd.of(r.seg).runs, r.run+to-from
	copy(s[1:], s[:s.find(r.from)])
	s[0].next, s[0].bytes = next, run
	*rd.hint(r.seg, next) = hint{seg: r.seg, offset: next, pos: to, run: run}
	return run
}

// seeks says that a reading is not known to be a consumer's.
func (rd *reader) seeks(r *reading) bool { return r.run < rd.window }

// want is what to read for an answer that begins at from, and lacks bytes of a batch.
func (rd *reader) want(r *reading, from int64, h *batchAt) readcache.Want {
	w := readcache.Want{Pos: h.missing, Need: h.need, Limit: rd.scanner.tail, Seek: rd.seeks(r)}
	w.Exact, w.Jumped = r.crowded || w.Seek, r.run == 0
	first, _ := rd.scanner.piece(from)
	w.Wish = max(rd.wish(r, from), first.End)
	return w
}

// wish is up to where bytes are worth reading for an answer that begins at from. Among many readings that is no more
// than this answer can have and one read brings, in whole pieces, since only those can be checked.
func (rd *reader) wish(r *reading, from int64) int64 {
	end, most := from+int64(r.max), rd.cache.BufSize()
	switch {
	case r.crowded && r.find == nil:
		most = min(most, int64(rd.budget.Slice))
	case rd.seeks(r): // it begins in the midst of a piece, as a rule, and ends in the midst of one
		most = min(most, max(int64(rd.budget.Slice), r.run))
		end = max(end, from+r.run) + checksum.PieceBytes/2
		if p, known := rd.scanner.piece(end); known {
			end = p.End
		}
	case r.steady:
		return r.seg.size
	default: // the answer may begin at the end of the first piece, and end at the begin of the last
		return end + 2*checksum.PieceBytes
	}
	end = min(end, floor(from)+most)
	if p, known := rd.scanner.piece(end); known {
		return p.Begin
	}
	return end
}

// readAhead begins to read what follows the bytes that a steady reader has come to.
func (rd *reader) readAhead(l *Log, g *seg, pos int64) {
	if buf := rd.of(g).cold.At(pos); buf != nil {
		pos = buf.End()
	}
	limit, _ := l.memoryOf(g)
	if pos >= limit {
		if g = l.after(g); g == nil {
			return
		}
		pos = 0
		limit, _ = l.memoryOf(g)
	}
	if pos < limit && rd.of(g).cold.At(pos) == nil && rd.cache.MayReadAhead() {
		rd.readMore(g, readcache.Want{Pos: pos, Wish: limit, Limit: limit, Ahead: true})
	}
}
