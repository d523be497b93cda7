package segment

import (
	"time"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/list"
	"millrace/internal/logbuf"
	"millrace/internal/queue"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/readcache"
	"millrace/segment/reuse"
)

// reader serves what is older than memory: index lookup, reads of the file, a check of
// every batch; all readers share what was read and checked.
type reader struct {
	*work
	files  *openFiles
	pool   *arena.Pool
	reuse  *reuse.Distances // is told what more memory would have served
	fs     vfs.FS
	owners *partdir.Owners
	log    *logbuf.Buffer
	seldom logbuf.Seldom
	open   func(g *seg) bool // has a job open a segment's file; false: not now
	now    clock.Instant
	stats  readStats

	queue         queue.Queue[*reading] // can go on,
	needy         queue.Queue[*reading] // or want memory; the others wait at their segments
	results, told []Result
	extents, lent []Extent // of results, and of told
	lastID        uint32
	spare         *reading
	readings      int  // under way
	more          bool // the queue can go on at once
	scanner       batchScan
	hints         [256]hint
	segs          map[*seg]*segReads
	tables        tableCache
	finds         findings
	partials      partials

	cache  readcache.Cache
	budget readcache.Budget
	fills  queue.Queue[fill] // that wait for a read
	closed []fill            // that wait for their file to be opened

	price     readcache.Price
	window    int64               // bytes of one into the page cache
	spent     queue.Queue[place]  // windows whose first reader has left lately
	mapped    list.List[segReads] // whose pages are open, least recently read first
	pageFiles int                 // of those
}

// readStats are in Stats.
type readStats struct {
	ColdReads   uint64
	ColdBytes   uint64
	ColdChecked uint64 // bytes whose CRC was verified
}

// segReads is what readers have of a segment, and who waits for more.
type segReads struct {
	segTables
	cold    readcache.File // what was read back of the .log
	pages   *filePages     // of the .log, when some were wanted
	mapped  list.Elem[segReads]
	runs    runs
	direct  bool       // pages are not to be had of it
	waiting []*reading // for that, or for the index

	greatest findResult // the record with its greatest time, when that was last searched
}

// of is what readers have of a segment. It is the segment's until forget.
func (rd *reader) of(g *seg) *segReads {
	x := rd.segs[g]
	if x == nil {
		if rd.segs == nil {
			rd.segs = make(map[*seg]*segReads)
		}
		x = new(segReads)
		rd.segs[g] = x
	}
	return x
}

// reading is one cold read, or one search.
type reading struct {
	id          uint32
	log         *Log
	seg         *seg
	from, limit int64
	max         int
	pos         int64            // in the segment, of the first batch to look at; −1: not known
	exact       bool             // a batch begins there, as sure as can be
	committed   bool             // aborted transactions are asked for, too
	within      bool             // the first batch, too, has to be within max
	steady      bool             // it goes on where another ended: read ahead
	run         int64            // bytes that its reader has had in a row
	crowded     bool             // it is one of so many that what it leaves is gone when its reader comes again
	buf         *readcache.Buf   // that it waits for; nil: for the segment's index
	need        int64            // position up to which it waits for bytes
	pins        []*readcache.Buf // that must stay meanwhile
	turns       int              // that it has gone on for although it had found something
	lacked      int64            // the position that it last waited for although it had
	parts       parts
	find        *finding
	next        *reading
}

// answerTurns more are taken for an answer beside writers. A turn checks so little then that requests for as little
// would cost more than their bytes.
const answerTurns = 3

const (
	// An answer of small batches ends with a piece if that leaves it short by no more than this part: then neither it
	// nor the next has to walk over hundreds of them.
	shortBy = 8
	// retryMemory is how soon a read asks again for memory.
	retryMemory = time.Millisecond
	// needyTries of those who want memory are refused it in a turn: the others would hardly fare better.
	needyTries = 4
	// walkWork is what walking over a batch, or skipping a piece, counts, in bytes that are checked.
	walkWork = 64
)

// read reads whole batches from the one that holds offset from, below limit and
// within max bytes; the first one whole even if it is larger. The answer comes with
// Results. It may return less than there is.
func (rd *reader) read(l *Log, from, limit int64, max int, committed bool) *reading {
	r := rd.newReading(l, from, limit, max)
	rd.lastID++
	r.id, r.committed = rd.lastID, committed
	return r
}

func (rd *reader) newReading(l *Log, from, limit int64, max int) *reading {
	r := rd.spare
	if r == nil {
		r = &reading{}
	} else {
		rd.spare = r.next
	}
	*r = reading{log: l, from: from, limit: limit, max: max, pos: -1, parts: r.parts}
	rd.readings++
	rd.queue.Push(r)
	return r
}

// takeResults has the answers since the last call; valid until the next. Readings whose bytes
// have come are looked at first.
func (rd *reader) takeResults(now clock.Instant) []Result {
	rd.now = now
	rd.runReads()
	clear(rd.told)
	rd.told, rd.results = rd.results, rd.told[:0]
	clear(rd.lent)
	rd.lent, rd.extents = rd.extents, rd.lent[:0]
	return rd.told
}

// outcome is how far a reading came.
type outcome uint8

const (
	readOver    outcome = iota // answered
	readWaits                  // for an index, or for bytes
	needMemory                 // is tried again
	budgetSpent                // the turn's work is done
)

// turn takes readings that came in this turn as far as they come, and sends reads off.
func (rd *reader) turn(now clock.Instant, w readcache.Writers, out *Effects) {
	rd.now = now
	rd.cache.Turn(now)
	rd.budget.Turn(now, w)
	rd.runReads()
	rd.tables.trim(now)
	if rd.fills.Len() > 0 && rd.budget.MayRead(now) {
		rd.sendReads(out)
	}
}

// due says that there are answers to fetch, or work for another turn.
func (rd *reader) due() bool { return rd.more || len(rd.results) > 0 }

// next is when a turn has something to do for readers, without a completion.
func (rd *reader) next(now clock.Instant) clock.Instant {
	at := rd.budget.Next(now, rd.fills.Len() > 0)
	if rd.queue.Len()+rd.needy.Len() > 0 {
		at = min(at, now.Add(retryMemory))
	}
	return at
}

// runReads takes every reading as far as it comes, within the work of one turn.
func (rd *reader) runReads() {
	rd.more = false
	if rd.queue.Len()+rd.needy.Len() == 0 {
		return
	}
	if rd.budget.Held {
		rd.more = rd.budget.Soon
		return
	}
	rd.budget.Worked()
	rd.run(&rd.needy, needyTries)
	rd.run(&rd.queue, rd.queue.Len())
}

// run goes through a queue once, or until so many have got no memory.
func (rd *reader) run(q *queue.Queue[*reading], tries int) {
	for n := q.Len(); n > 0 && tries > 0; n-- {
		if rd.budget.Work <= 0 {
			rd.more = true
			return
		}
		r := q.Pop()
		pins := r.pins
		r.pins = nil
		how := rd.advance(r)
		readcache.Unpin(pins)
		switch how {
		case needMemory:
			rd.needy.Push(r)
			tries--
		case budgetSpent:
			rd.queue.Push(r) // others first
			rd.more = true
		}
	}
}

// advance takes one reading as far as it comes.
func (rd *reader) advance(r *reading) (how outcome) {
	defer rd.faulted(r, &how)
	l := r.log
	r.crowded = r.crowded || rd.cache.Crowded(rd.readings)
	if r.find != nil && !l.left() && !rd.findPlace(r) {
		return readOver
	}
	if r.hasParts() && (r.seg.gone || r.parts.from < l.marks.Start) {
		rd.dropParts(r)
	}
	switch {
	case l.dropped:
		return rd.answer(r, protocol.UnknownTopicOrPartition)
	case l.fault != nil:
		return rd.answer(r, protocol.KafkaStorageError)
	case r.from < l.marks.Start && r.find == nil || r.from >= l.marks.End:
		return rd.answer(r, protocol.OffsetOutOfRange)
	}
	if r.seg == nil || r.seg.gone {
		r.seg, r.pos = l.segmentOf(r.from), -1
	}
	if g := r.seg; !rd.tables.use(rd.of(g), rd.now) && g.side.Needed(g.finished()) {
		rd.awaitIndex(r, r.purpose())
		return readWaits
	}
	if r.pos < 0 && !rd.locate(r) {
		return readWaits
	}
	return rd.scan(r)
}

// locate finds where to begin. False: the reading waits for the index.
func (rd *reader) locate(r *reading) bool {
	g := r.seg
	r.run = rd.runBefore(r)
	if h := rd.hint(g, r.from); h.seg == g && h.offset == r.from {
		r.pos, r.exact, r.steady = h.pos, true, true
		return true
	}
	if r.from <= g.base {
		r.pos, r.exact, r.steady = 0, true, true
		return true
	}
	if r.find != nil {
		if abs, ok := r.log.tail.find(r.from); ok {
			live := r.log.tail.live()
			c := live[chunkOf(live, abs)]
			r.seg, r.pos, r.exact = c.seg, c.pos+abs-c.abs, true
			return true
		}
	}
	pos, exact, ok := g.side.Position(rd.of(g).loaded, r.from)
	if !ok {
		rd.awaitIndex(r, r.purpose())
		return false
	}
	// The index names a batch before the one that is wanted. If a piece ends between, that one need not be read.
	if p, known := g.side.Piece(rd.of(g).loaded, pos, g.size, g.end); known && p.Next <= r.from && p.End < g.size {
		pos, exact = p.End, true
	} else if known && r.run == 0 { // in one read
		pos, exact = p.Begin, true
	}
	r.pos, r.exact = pos, exact
	return true
}

// scan goes from r.pos on over whatever is in memory, checks it, and answers with
// what was asked for; or wants what is missing. It begins anew each time that bytes have come:
// what was checked before costs only a look at each piece then.
func (rd *reader) scan(r *reading) outcome {
	w, g, budget := &rd.scanner, r.seg, &rd.budget
	w.begin(rd, r.log, g)
	first, next := int64(-1), int64(-1) // of what is found: where it begins, the offset after it
	p := r.pos
	for p < g.size {
		if budget.Work <= 0 {
			if first >= 0 && (r.turns == answerTurns || budget.Alone()) {
				break
			}
			return rd.pause(r, first, p)
		}
		h, ok := w.look(p, next)
		ends := ok && r.endsBefore(&h, first)
		if ends && (first >= 0 || !r.beyond(&h)) { // that there is nothing below the limit is not taken on trust
			break
		}
		if ok {
			ok = w.take(&h, r.exact || p > r.pos)
		}
		if ok && first < 0 && next < 0 && h.base > r.from && h.base != g.base && !g.gaps {
			ok, h.rule = false, "base offset" // that of another batch was looked for
		}
		if !ok {
			if first >= 0 && (h.rule != "" || p-first >= min(int64(r.max), rd.cache.BufSize())/2) {
				break // what is good before damage is served, and half an answer now is better than a whole one later
			}
			if h.rule != "" {
				return rd.refuse(r, p, h.rule)
			}
			return rd.awaitBytes(r, first, next, p, &h)
		}
		if ends {
			break
		}
		budget.Work -= walkWork
		next = h.after
		if h.after > r.from {
			if r.find != nil && rd.looksInto(r, &h) {
				return readOver
			}
			if r.find == nil && first < 0 {
				first = p
			}
		}
		if p += h.size; first >= 0 && p >= w.walkTo {
			end := first + int64(r.max)
			p, next = w.skip(p, next, end, r.limit)
			if h.size < smallBatch && w.walkTo > end && end-p < int64(r.max)/shortBy {
				break
			}
		}
	}
	if first >= 0 {
		return rd.readFound(r, first, p, next)
	}
	return rd.readOn(r, p)
}

// pause ends a reading's turn at p. Its buffers stay: those who lack memory would take them first.
func (rd *reader) pause(r *reading, first, p int64) outcome {
	from := p
	if first >= 0 {
		from = first
		r.turns++
	}
	r.pos, r.exact = from, r.exact || from > r.pos
	for _, pos := range [...]int64{from, p} {
		if buf := rd.of(r.seg).cold.At(pos); buf != nil && !buf.IsWindow() {
			r.pins = append(r.pins, buf.Pin())
		}
	}
	return budgetSpent
}

// beyond says that a batch ends behind the limit.
func (r *reading) beyond(h *batchAt) bool { return h.after > max(r.limit, r.from) }

// endsBefore says that a batch is beyond what is asked for. first is where that begins which was found, −1: nothing.
func (r *reading) endsBefore(h *batchAt, first int64) bool {
	switch {
	case r.beyond(h):
		return true
	case first >= 0:
		return h.pos+h.size-first > int64(r.max)
	}
	return (r.within || r.hasParts()) && h.after > r.from && h.size > int64(r.max)
}

// awaitBytes wants what is missing of the batch at p. Who has found something answers
// with that, unless more is on its way already.
func (rd *reader) awaitBytes(r *reading, first, next, p int64, h *batchAt) outcome {
	g, from, unit := r.seg, p, h.unit
	if first >= 0 {
		from, unit = first, first
	}
	invariant.Check(h.missing < rd.scanner.tail) // I6
	x := rd.of(g)
	buf := x.cold.At(h.missing)
	if first >= 0 {
		// Who has come no further may never: in long turns one window has to be looked at again after the other.
		if buf == nil || h.missing <= r.lacked {
			return rd.readFound(r, first, p, next)
		}
		r.lacked = h.missing
	}
	// What the reading has stays while it gets more, also behind what is missing. Else two buffers can take each
	// other's place for ever, or two windows be looked at in turn.
	pins := x.cold.Pin(nil, unit, h.need)
	if buf == nil {
		w := rd.want(r, from, h)
		w.Begun = len(pins) > 0
		if buf = rd.readMore(g, w); buf == nil {
			readcache.Unpin(pins)
			if r.hasParts() {
				return rd.answerParts(r) // they may be what it would wait for
			}
			return needMemory
		}
	}
	rd.cache.Use(buf)
	r.exact = r.exact || from > r.pos
	r.pos, r.need = from, max(h.need, from+min(int64(r.max), rd.cache.BufSize()))
	r.buf, r.pins = buf, append(pins, buf.Pin())
	x.waiting = append(x.waiting, r)
	return readWaits
}

// readOn: this segment has nothing for the reading from p on.
func (rd *reader) readOn(r *reading, p int64) outcome {
	g := r.seg
	if p < g.size || r.hasParts() {
		return rd.answer(r, protocol.None) // nothing whole below the limit
	}
	if r.find != nil {
		r.find.from = max(r.find.from, g.end)
	}
	n := r.log.after(g)
	if n == nil {
		return rd.answer(r, protocol.None)
	}
	r.seg, r.pos, r.exact, r.steady, r.run = n, 0, true, true, fromBegin // its last records were compacted away
	if r.find != nil {
		r.seg, r.pos = nil, -1
	}
	rd.queue.Push(r)
	rd.more = true
	return readOver
}

// refuse does not call damage what is only too large: a damaged replica is emptied.
func (rd *reader) refuse(r *reading, pos int64, rule string) outcome {
	if rule != ruleMemory {
		return rd.damaged(r, pos, rule)
	}
	rd.complain("a stored batch is larger than half of a core's memory, and cannot be read: "+moreMemory,
		"file", r.seg.path(partdir.Log), "position", pos, "core_bytes", rd.pool.Budget())
	return rd.answer(r, protocol.KafkaStorageError)
}

// damaged says where the bytes are bad, and serves none of them.
func (rd *reader) damaged(r *reading, pos int64, rule string) outcome {
	err := manifest.Corrupt(r.seg.path(partdir.Log), pos, rule)
	rd.complain("segment is damaged", "err", err, "offset", r.from)
	rd.readAnew(r.seg)
	return rd.answer(r, protocol.CorruptMessage)
}

// complain does not write a line each time that a client asks again.
func (rd *reader) complain(text string, args ...any) {
	rd.seldom.Say(rd.now, text, rd.log.Error, text, args...)
}

func (rd *reader) freeReading(r *reading) {
	readcache.Unpin(r.pins)
	rd.readings--
	*r = reading{next: rd.spare, parts: parts{extents: r.parts.extents}}
	rd.spare = r
}
