package segment

import (
	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/internal/mutant"
	"millrace/protocol/batch"
	"millrace/segment/checksum"
	"millrace/segment/readcache"
)

// batchScan goes over the batches of a segment that is partly in memory: it sees them through a
// window, and says what is missing.
type batchScan struct {
	rd   *reader
	log  *Log
	seg  *seg
	read *segReads
	tail int64 // positions from here on are in the tail,
	abs  int64 // at position + abs there

	walkTo int64 // nothing before this position can be skipped

	// The window: bytes from position at on, and what they lie in.
	at   int64
	b    []byte
	mem  *arena.Buf
	buf  *readcache.Buf // nil: the tail
	head [batch.HeaderSize]byte
}

func (w *batchScan) begin(rd *reader, l *Log, g *seg) {
	tail, abs := l.memoryOf(g)
	*w = batchScan{rd: rd, log: l, seg: g, read: rd.of(g), tail: tail, abs: abs - tail, at: -1}
}

// seek makes the window begin at pos. False: it has to be read first.
//
// This is the one place that decides where a reader's bytes come from: from the tail, which has
// what was written last, or from what was read back, be it memory of the core's or a window into the
// kernel's. mem is what extents takes a reference on for each answer, buf remembers what was checked.
func (w *batchScan) seek(pos int64) bool {
	if skip := pos - w.at; w.b != nil && skip >= 0 && skip < int64(len(w.b)) {
		w.at, w.b = pos, w.b[skip:]
		return true
	}
	if pos >= w.tail {
		live := w.log.tail.live()
		i := chunkOf(live, pos+w.abs)
		if i < 0 {
			return false
		}
		c := live[i]
		from := pos + w.abs - c.abs
		if c.seg != w.seg || from >= int64(c.n) {
			return false
		}
		w.at, w.b, w.mem, w.buf = pos, c.mem[from:c.n], c.buf, nil
		return true
	}
	buf := w.read.cold.At(pos)
	if buf == nil {
		return false
	}
	b, mem := buf.From(pos)
	if b == nil {
		return false
	}
	if w.buf != buf {
		if w.rd.look(w.seg, buf) {
			return false
		}
		w.rd.cache.Use(buf)
	}
	// A window may go on behind the beginning of the tail, where nothing is checked.
	w.at, w.b, w.mem, w.buf = pos, b[:min(int64(len(b)), w.tail-pos)], mem, buf
	return true
}

// missing is the first position in [pos, end) that is not in memory, −1: none.
func (w *batchScan) missing(pos, end int64) int64 {
	for pos < end {
		if !w.seek(pos) {
			return pos
		}
		pos += int64(len(w.b))
	}
	return -1
}

// upTo is the window's part below end, which is in memory.
func (w *batchScan) upTo(pos, end int64) []byte {
	w.seek(pos)
	return w.b[:min(int64(len(w.b)), end-pos)]
}

// header is the header of the batch at pos, which is in memory.
func (w *batchScan) header(pos int64) batch.View {
	if b := w.upTo(pos, pos+batch.HeaderSize); len(b) == batch.HeaderSize {
		return batch.View(b)
	}
	return batch.View(w.copy(w.head[:0], pos, pos+batch.HeaderSize))
}

// crc is the CRC-32C of so many bytes from pos on.
func (w *batchScan) crc(pos, size int64) uint32 {
	sum := uint32(0)
	for end := pos + size; pos < end; {
		b := w.upTo(pos, end)
		if w.buf != nil {
			sum = w.buf.CRC(sum, pos, b)
		} else {
			sum = bulk.CRC(sum, b)
		}
		pos += int64(len(b))
	}
	return sum
}

// copy appends [pos, end).
func (w *batchScan) copy(dst []byte, pos, end int64) []byte {
	for pos < end {
		b := w.upTo(pos, end)
		dst = append(dst, b...)
		pos += int64(len(b))
	}
	return dst
}

// extents appends [pos, end) and takes a reference on every piece.
func (w *batchScan) extents(dst []Extent, pos, end int64) []Extent {
	for pos < end {
		b := w.upTo(pos, end)
		w.mem.Hold()
		dst = append(dst, Extent{Buf: w.mem, Mem: b[:len(b):len(b)]})
		pos += int64(len(b))
	}
	return dst
}

// batchAt is what a scan knows of one batch, and what it lacks to go on.
type batchAt struct {
	pos, size   int64
	base, after int64 // offsets: of the first record, and behind the last
	newest      int64 // max timestamp

	rule    string // that the bytes break, "": none
	unit    int64  // where what must be in memory together begins,
	missing int64  // the first position of it that is not,
	need    int64  // and where it ends
}

// look reads the header of the batch at pos, which is to follow one that ended below
// the offset next (−1: any). False: missing, or against a rule.
func (w *batchScan) look(pos, next int64) (h batchAt, ok bool) {
	h.pos, h.unit, h.need = pos, pos, pos+batch.HeaderSize
	if h.need > w.seg.size {
		h.rule = "length"
		return h, false
	}
	if h.missing = w.missing(pos, h.need); h.missing >= 0 {
		return h, false
	}
	v := w.header(pos)
	h.size = v.WholeSize()
	w.prefetch(h.size)
	h.base, h.after, h.newest = v.BaseOffset(), v.NextOffset(), v.MaxTimestamp()
	switch {
	case v.Magic() != batch.Magic2:
		h.rule = "magic"
	case h.size < batch.HeaderSize || h.size > w.seg.size-pos:
		h.rule = "length"
	case h.base < w.seg.base || h.after > w.seg.end || h.after <= h.base:
		h.rule = "offset" // of no batch of this segment
	case next >= 0 && (h.base < next || h.base > next && !w.seg.gaps):
		h.rule = "base offset"
	}
	return h, h.rule == ""
}

// take sees that the whole batch is in memory, and that it was checked since it came from
// the file. exact: a batch begins there for certain. A position out of an index that is not
// may lie in the midst of one, where bytes that look like a batch are no proof: only the sums
// of the whole piece are.
func (w *batchScan) take(h *batchAt, exact bool) bool {
	if h.pos < w.tail && (!exact || w.unchecked(h.pos, h.pos+h.size)) && !mutant.TrustCold && !w.check(h) {
		return false
	}
	h.unit, h.need = h.pos, h.pos+h.size
	h.missing = w.missing(h.pos, h.need)
	return h.missing < 0
}

// skip goes from the batch at pos, which follows the offset next, to the end of as many pieces as are checked and lie
// within a position and an offset. No header of theirs is looked at: each would miss the processor's cache, and
// a GB of batches of one record has millions.
func (w *batchScan) skip(pos, next, end, limit int64) (int64, int64) {
	for pos >= w.walkTo && pos < w.seg.size {
		p, known := w.piece(pos)
		switch {
		case !known:
			w.walkTo = pos + checksum.PieceBytes
		case p.End > end || p.Next > limit || w.missing(pos, p.End) >= 0:
			w.walkTo = p.End
		case w.unchecked(pos, p.End):
			return pos, next // its first batch has it checked
		default:
			w.rd.budget.Work -= walkWork
			pos, next = p.End, p.Next
		}
	}
	return pos, next
}

// From one batch below smallBatch to the next, the processor's own prefetch is too late.
const smallBatch, prefetchAhead = 1 << 10, 4 << 10

// prefetch asks for as many bytes further on as the batch has that the window begins with.
func (w *batchScan) prefetch(size int64) {
	if 0 < size && size < smallBatch && len(w.b) >= prefetchAhead+smallBatch {
		bulk.PrefetchRead(w.b[prefetchAhead:][:size])
	}
}

// prefetchBorder is for a check of larger ones, which reads only the blocks in which they meet (bulk.Sums). It asks for
// that behind the next batch, if this is as large.
func (w *batchScan) prefetchBorder(size int64) {
	at := (w.at+2*size)&^(bulk.SumBlock-1) - w.at
	if size >= smallBatch && at+bulk.SumBlock <= int64(len(w.b)) {
		bulk.PrefetchRead(w.b[at:][:bulk.SumBlock])
	}
}

// piece is the one that holds a position. False: it has no sum.
func (w *batchScan) piece(pos int64) (checksum.Piece, bool) {
	return w.seg.side.Piece(w.read.loaded, pos, w.seg.size, w.seg.end)
}

// unchecked says that some of [pos, end) is, as far as that is in memory. A batch may lie in several buffers, and each
// of them may have been read again.
func (w *batchScan) unchecked(pos, end int64) bool {
	for pos < end && w.seek(pos) {
		next := min(pos+int64(len(w.b)), end)
		if w.buf != nil && !w.buf.Checked(pos, next) {
			return true
		}
		if pos = next; mutant.TrustRest {
			break
		}
	}
	return false
}

// setChecked notes that [pos, end), which is in memory, is right.
func (w *batchScan) setChecked(pos, end int64) {
	for pos < end {
		next := pos + int64(len(w.upTo(pos, end)))
		if w.buf != nil {
			w.buf.SetChecked(pos, next)
		}
		pos = next
	}
}

// ruleMemory is broken by bytes that may be sound: they were stored by a start that had more memory for each core.
const ruleMemory = "too little memory"

// check holds the batch against its CRC and, where sums are known, the piece that it belongs to
// against its own: Kafka's CRC leaves out the offset, and where a batch belongs. So a reader of
// one batch pays for a piece of 64 KiB; the next ones get the rest of it for nothing.
func (w *batchScan) check(h *batchAt) bool {
	p, known := w.piece(h.pos)
	if !known {
		p = checksum.Piece{Begin: h.pos, End: h.pos + h.size}
	}
	h.unit, h.need = p.Begin, p.End
	if large := p.Size() > w.rd.pool.Budget()/2; h.pos+h.size > p.End || large && !known {
		h.rule = "length"
		return false
	} else if large { // and the sums bear its length out
		h.rule = ruleMemory
		return false
	}
	if h.missing = w.missing(p.Begin, p.End); h.missing >= 0 {
		return false
	}
	w.rd.budget.Work -= int(p.Size())
	w.rd.stats.ColdChecked += uint64(p.Size())
	run := checksum.Begin(w.seg.log.sumID(w.seg.base), p.Begin)
	met := false
	for pos := p.Begin; pos < p.End; {
		v := w.header(pos)
		size := v.WholeSize()
		if v.Magic() != batch.Magic2 || size < batch.HeaderSize || size > p.End-pos {
			h.rule = "length"
			return false
		}
		w.prefetch(size)
		w.prefetchBorder(size)
		met = met || pos == h.pos
		run.Batch(v)
		if pos < w.tail && w.crc(pos+batchFirst, size-batchFirst) != v.CRC() {
			h.rule = "crc"
			return false
		}
		pos += size
	}
	switch {
	case known && run.Sum != p.Sum:
		h.rule = "sum"
		return false
	case !met:
		h.rule = "index" // it named no batch
		return false
	}
	w.setChecked(p.Begin, p.End)
	return true
}
