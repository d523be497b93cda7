package segment

import (
	"millrace/internal/clock"
	"millrace/internal/list"
	"millrace/protocol"
)

// A scan ends early when its turns' work is done or its bytes are, beside writers after 256 KiB. A reader close by
// asks again at once. For one that is far away or busy the reading does that itself, and answers with all the parts
// (docs/decisions/0085-whole-answers.md).

// partsShare of a core's memory is what such parts may hold.
const partsShare = 16

// parts are what a reading has found so far.
type parts struct {
	until   clock.Instant // no further one is begun after that
	extents []Extent
	from    int64 // as it was asked for
	bytes   int
	held    int64 // of the pool
	listed  list.Elem[reading]
}

// partials are the readings that have some.
type partials struct {
	all  list.List[reading]
	held int64
}

func (r *reading) hasParts() bool { return r.parts.bytes > 0 }

// readFound takes [from, to) of the segment for the answer; it ends below the offset next.
func (rd *reader) readFound(r *reading, from, to, next int64) outcome {
	g := r.seg
	run := rd.noteRun(r, from, to, next)
	rd.addPart(r, from, to, next)
	rd.passed(g, from, to)
	if at := g.keptAt(from); at > 0 {
		rd.reuse.Read(at, to-from)
	}
	if r.steady && !r.crowded && !rd.seeks(r) {
		rd.readAhead(r.log, g, to)
	}
	if rd.now >= r.parts.until || to == g.size || next >= r.limit || r.max < r.parts.bytes/shortBy ||
		rd.partials.held > rd.pool.Budget()/partsShare {
		return rd.answerParts(r)
	}
	r.pos, r.exact, r.steady, r.run, r.turns = to, true, true, run, 0
	return budgetSpent
}

// addPart leaves the reading with what is still to be read.
func (rd *reader) addPart(r *reading, from, to, next int64) {
	p := &r.parts
	if !r.hasParts() {
		p.from = r.from
		rd.partials.all.Push(r, &p.listed)
	}
	i := len(p.extents)
	for p.extents = rd.scanner.extents(p.extents, from, to); i < len(p.extents); i++ {
		if buf := p.extents[i].Buf; i == 0 || buf != p.extents[i-1].Buf {
			p.held += int64(buf.Size())
			rd.partials.held += int64(buf.Size())
		}
	}
	p.bytes += int(to - from)
	r.from, r.max = next, r.max-int(to-from)
}

// endParts undoes addPart, but for the references: the reading is as it was asked for, and in a hurry.
func (rd *reader) endParts(r *reading) {
	p := &r.parts
	rd.partials.all.Remove(&p.listed)
	rd.partials.held -= p.held
	r.from, r.max = p.from, r.max+p.bytes
	clear(p.extents)
	*p = parts{extents: p.extents[:0]}
}

// answerParts ends a reading with what it has.
func (rd *reader) answerParts(r *reading) outcome {
	k, next := len(rd.extents), r.from
	rd.extents = append(rd.extents, r.parts.extents...)
	rd.endParts(r)
	res := Result{
		ID: r.id, Extents: rd.extents[k:len(rd.extents):len(rd.extents)],
		Offset: -1, Time: -1, Epoch: -1,
	}
	if r.committed && r.log.aborts {
		rd.ofCommitted(r, res, next)
	} else {
		rd.results = append(rd.results, res)
	}
	rd.freeReading(r)
	return readOver
}

// dropParts has a reading begin anew, for one scan.
func (rd *reader) dropParts(r *reading) {
	Release(rd.pool, r.parts.extents)
	rd.endParts(r)
	r.seg, r.steady, r.turns, r.lacked = nil, false, 0, 0
}

// answer ends a reading without further bytes. What is good before a fault is read again, and served.
func (rd *reader) answer(r *reading, code protocol.Code) outcome {
	switch {
	case r.find != nil:
		rd.findAnswer(r.find, findResult{code: code})
	case !r.hasParts():
		rd.results = append(rd.results, Result{ID: r.id, Code: code, Offset: -1, Time: -1, Epoch: -1})
	case code == protocol.None:
		return rd.answerParts(r)
	default:
		rd.dropParts(r)
		rd.queue.Push(r)
		rd.more = true
		return readOver
	}
	rd.freeReading(r)
	return readOver
}
