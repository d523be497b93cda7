package segment

import (
	"encoding/binary"
	"slices"

	"millrace/internal/invariant"
	"millrace/protocol"
	"millrace/segment/beside"
	"millrace/segment/index"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
)

// Abort is an aborted transaction. Who reads what is committed leaves its batches out.
type Abort = index.Abort

// Aborted appends the aborted transactions that have batches among those which Locate gave from an
// offset on, so many bytes of them.
func (l *Log) Aborted(from int64, bytes int, dst []Abort) []Abort {
	if !l.aborts {
		return dst
	}
	at, ok := l.tail.find(from)
	if !ok {
		return dst
	}
	to := l.marks.End
	if at += int64(bytes); at < l.tail.end {
		var base [8]byte
		l.tail.read(at, base[:])
		to = int64(binary.BigEndian.Uint64(base[:]))
	}
	for g := l.segmentOf(from); g != nil; g = l.after(g) {
		over, known := false, false
		dst, over, known = g.side.Aborted(nil, from, to, dst)
		invariant.Check(known) // those of batches in memory are, too
		if over {
			break
		}
	}
	return dst
}

// abortSearch completes the answer to a reading with the aborted transactions in it.
type abortSearch struct {
	log      *Log
	source   *seg // of the answer's batches
	seg      *seg // whose markers are looked at next
	from, to int64
	limit    int64
	max      int
	within   bool
	result   Result
}

// abortsRead is what the job answers that reads a .txnindex.
type abortsRead struct {
	found   beside.Aborts
	earlier *beside.Aborts // what readers of earlier segments need of them, if the search is such a one's
	rule    string         // why it was made anew, ""
	err     error
}

// searchAborts goes on as far as memory tells, and then has a job read the next file.
func (rd *reader) searchAborts(a *abortSearch) {
	for ; a.seg != nil; a.seg = a.log.after(a.seg) {
		g, over, ok := a.seg, false, false
		if a.result.Aborted, over, ok = g.side.Aborted(rd.abortsOf(g, a.to), a.from, a.to, a.result.Aborted); over {
			break
		}
		if !ok {
			files, read, base, earlier := rd.fs, g.sideReader(), g.base, a.to <= g.base
			rd.readerJob(jobAborts, a, func() any {
				var res abortsRead
				if res.found, res.rule, res.err = read.Aborts(files); earlier {
					res.earlier = res.found.ForEarlier(base)
				}
				return res
			})
			return
		}
	}
	rd.results = append(rd.results, a.result)
}

// abortsOf is what memory has of a segment's .txnindex for a search that ends at an offset, or nil.
func (rd *reader) abortsOf(g *seg, to int64) *beside.Aborts {
	switch x := rd.segs[g]; {
	case x == nil:
	case x.earlier != nil && to <= g.base:
		rd.tables.renew(x, rd.now)
		return x.earlier
	case x.loaded != nil:
		return &x.loaded.Aborts
	}
	return nil
}

// abortsFound takes the job's answer.
func (rd *reader) abortsFound(a *abortSearch, res abortsRead) {
	g := a.seg
	if res.rule != "" && !g.discarded() {
		rd.log.Warn("a file is damaged or lost: aborted transactions are looked for in the log",
			"err", manifest.Corrupt(g.path(partdir.Aborts), 0, res.rule))
	}
	switch {
	case (g.gone || a.source.gone) && !a.log.left(): // compaction forgets aborted batches that the answer still has
		rd.giveBack(a)
		r := rd.newReading(a.log, a.from, a.limit, a.max)
		r.id, r.committed, r.within = a.result.ID, true, a.within
		return
	case res.err != nil:
		if !g.discarded() {
			rd.complain("aborted transactions cannot be read", "file", g.path(partdir.Aborts), "err", res.err)
		}
		rd.giveBack(a)
		rd.results = append(rd.results,
			Result{ID: a.result.ID, Code: protocol.KafkaStorageError, Offset: -1, Time: -1, Epoch: -1})
		return
	}
	if x := rd.segs[g]; x != nil && x.loaded != nil { // for the next reading
		x.loaded.Aborts = res.found
		rd.tables.count(x)
	}
	if res.earlier != nil && !g.discarded() {
		rd.tables.keepEarlier(rd.of(g), res.earlier, rd.now)
	}
	over, ok := false, false
	if a.result.Aborted, over, ok = g.side.Aborted(&res.found, a.from, a.to, a.result.Aborted); over {
		a.seg = nil
	} else if ok { // else the file has grown meanwhile
		a.seg = a.log.after(g)
	}
	rd.searchAborts(a)
}

func (rd *reader) giveBack(a *abortSearch) {
	Release(rd.pool, a.result.Extents)
	a.result.Extents = nil
}

// ofCommitted answers a reading of what is committed: [from, to) are the offsets of its batches.
func (rd *reader) ofCommitted(r *reading, res Result, to int64) {
	res.Extents = slices.Clone(res.Extents) // the answer may take longer than the turn
	rd.searchAborts(&abortSearch{
		log: r.log, source: r.seg, seg: r.seg, result: res,
		from: r.from, to: to, limit: r.limit, max: r.max, within: r.within,
	})
}
