package segment

import (
	"millrace/internal/queue"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/beside"
)

// finding is one search by time.
type finding struct {
	id   uint32
	log  *Log
	ts   int64 // the first record with at least this time is wanted
	from int64 // batches below need not be looked at
	end  int64 // of the log when it began
	base int64 // of the segment whose time index was asked, −1: none

	greatest *findResult // where the answer is kept, if ts is a segment's greatest
}

// start is the first offset that counts. The greatest time is known by segment, so as in Kafka it may be that of a
// record below the log's start.
func (f *finding) start() int64 {
	if f.greatest != nil && len(f.log.segs) > 0 {
		return f.log.segs[0].base
	}
	return f.log.marks.Start
}

// findings are those of a core.
type findings struct {
	running int
	waiting queue.Queue[*finding]
}

const (
	// findsAtOnce bounds what they take of the heap: each may have a copy of a batch, and one request names thousands.
	findsAtOnce = 64
	// A plain batch of up to findInPlace bytes is looked into by the core, for less than a copy and a job would cost.
	findInPlace = 64 << 10
)

// findResult is what the find job answers.
type findResult struct {
	found        bool
	offset, time int64
	epoch        int32
	code         protocol.Code
}

// findTime searches the first record with a timestamp of at least ts. The answer
// comes with Results: Offset −1 when there is none.
func (rd *reader) findTime(l *Log, ts int64) (id uint32) {
	rd.lastID++
	f := &finding{id: rd.lastID, log: l, ts: ts, end: l.marks.End, base: -1}
	rd.beginFinding(f)
	return f.id
}

// findMaxTime searches the first record that has the log's greatest timestamp.
func (rd *reader) findMaxTime(l *Log) (id uint32) {
	rd.lastID++
	f := &finding{id: rd.lastID, log: l, end: l.marks.End}
	var best *seg
	for _, g := range l.segs {
		ts, at := g.side.MaxTime()
		if ts >= 0 && g.end > l.marks.Start && (best == nil || ts > f.ts) {
			best, f.ts, f.from, f.base = g, ts, at, g.base
		}
	}
	if best == nil {
		f.from = f.end
	} else if f.greatest = &rd.of(best).greatest; f.greatest.found && f.greatest.time == f.ts {
		rd.results = append(rd.results, f.greatest.result(f.id)) // monitors ask again and again
		return f.id
	}
	rd.beginFinding(f)
	return f.id
}

func (rd *reader) beginFinding(f *finding) {
	if rd.finds.running == findsAtOnce {
		rd.finds.waiting.Push(f)
		return
	}
	rd.finds.running++
	rd.findFrom(f)
}

// findFrom looks at the batches from f.from on.
func (rd *reader) findFrom(f *finding) {
	rd.newReading(f.log, f.from, f.end, 0).find = f
	rd.more = true
}

// findPlace says where a search goes on: in the first segment from f.from on that has
// such a record, by its time index. False: it is over, or waits for that.
func (rd *reader) findPlace(r *reading) bool {
	f, l := r.find, r.log
	if rd.draining { // who asked is gone, and the stop waits for every job
		rd.answer(r, protocol.NotLeaderOrFollower)
		return false
	}
	f.from = max(f.from, f.start())
	if f.from >= min(f.end, l.marks.End) {
		rd.answer(r, protocol.None)
		return false
	}
	if r.seg != nil && !r.seg.gone && r.pos >= 0 {
		r.from = f.from
		return true // in the midst of one
	}
	g := l.segmentOf(f.from)
	for g != nil && (g.maxTime() < f.ts || g.end <= f.from) {
		g = l.after(g)
	}
	if g == nil {
		rd.answer(r, protocol.None)
		return false
	}
	f.from = max(f.from, g.base)
	if f.base != g.base {
		from, ok := g.side.Time(rd.of(g).loaded, f.ts)
		if !ok {
			r.seg, r.pos = g, -1
			rd.awaitIndex(r, beside.ForSearch)
			return false
		}
		f.from, f.base = max(f.from, from), g.base
		if f.greatest != nil {
			f.greatest = new(findResult) // what another segment has is not kept
		}
		r.seg = nil
		return rd.findPlace(r) // that may be behind its end
	}
	r.from, r.limit, r.seg, r.pos = f.from, f.end, nil, -1
	return true
}

// looksInto searches the batch that may have the record, or leaves that to a job. False: it has none.
func (rd *reader) looksInto(r *reading, h *batchAt) bool {
	f := r.find
	f.from = h.after
	if h.newest < f.ts {
		return false
	}
	rd.budget.Work -= int(h.size)
	ts, start, end := f.ts, f.start(), h.pos+h.size
	v := batch.View(rd.scanner.upTo(h.pos, end))
	if int64(len(v)) == h.size && h.size <= findInPlace && v.Codec() == batch.None {
		res := findRecord(v, v.RecordBytes(), ts, start)
		rd.freeReading(r)
		rd.found(f, res)
		return true
	}
	own := batch.View(rd.scanner.copy(make([]byte, 0, h.size), h.pos, end))
	rd.freeReading(r)
	if j := rd.job(jobFind, f, func() any { return findInflated(own, ts, start) }); own.Codec() != batch.None {
		j.Does = Inflates
	}
	return true
}

// maxInflated bounds what a batch may grow to when a search looks into it: as much as a topic's defaults allow.
const maxInflated = 64 << 20

// findInflated is findRecord for a helper.
func findInflated(v batch.View, ts, start int64) findResult {
	plain, free, err := v.BorrowInflated(max(maxInflated, len(v)))
	defer free()
	if err != nil {
		return opaque(v, start)
	}
	return findRecord(v, plain, ts, start)
}

// opaque is what is found in a batch whose records no decoder takes. It was sent so by a client (produce.validation):
// its first offset is answered, for no reader can do better.
func opaque(v batch.View, start int64) findResult {
	return findResult{found: true, offset: max(v.BaseOffset(), start), time: v.MaxTimestamp(), epoch: v.LeaderEpoch()}
}

// findRecord looks into one batch, whose records without compression are plain.
func findRecord(v batch.View, plain []byte, ts, start int64) findResult {
	it := v.Records(plain)
	for it.Next() {
		r := &it.Record
		if r.Timestamp >= ts && r.Offset >= start {
			return findResult{found: true, offset: r.Offset, time: r.Timestamp,
				epoch: v.LeaderEpoch()}
		}
	}
	if it.Err() != nil {
		return opaque(v, start)
	}
	return findResult{offset: v.NextOffset()}
}

// found takes a find job's answer: the record, or where to go on.
func (rd *reader) found(f *finding, res findResult) {
	if res.found || res.code != protocol.None {
		rd.findAnswer(f, res)
		return
	}
	f.from = max(f.from, res.offset)
	rd.findFrom(f)
}

func (res *findResult) result(id uint32) Result {
	if res.found {
		return Result{ID: id, Offset: res.offset, Time: res.time, Epoch: res.epoch}
	}
	return Result{ID: id, Code: res.code, Offset: -1, Time: -1, Epoch: -1}
}

func (rd *reader) findAnswer(f *finding, res findResult) {
	rd.results = append(rd.results, res.result(f.id))
	if f.greatest != nil {
		*f.greatest = res
	}
	if rd.finds.running--; rd.finds.waiting.Len() > 0 {
		rd.beginFinding(rd.finds.waiting.Pop())
	}
}
