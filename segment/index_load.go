package segment

import (
	"slices"

	"millrace/protocol"
	"millrace/segment/beside"
	"millrace/segment/checksum"
	"millrace/segment/partdir"
)

// loaded takes the index job's answer over, for a segment that is still there.
func (rd *reader) loaded(g *seg, res *beside.Loaded) {
	for _, err := range res.Broken {
		rd.log.Warn("a file is damaged or lost: what stands beside the log is built anew from it",
			"err", err, "log", partdir.FileName(g.base, partdir.Log))
	}
	if g.side.Mended(res) {
		g.mends++
	}
	if res.Err != nil {
		rd.complain("index cannot be read", "file", g.path(partdir.Index), "err", res.Err)
		return
	}
	t := res.Tables
	t.Extend(g.log.sumID(g.base), rd.tables.late[g])
	rd.tables.keep(rd.of(g), &t, rd.now)
}

// awaitIndex has a reading wait for its segment's tables. If those that come were loaded for another purpose, it will
// ask again.
func (rd *reader) awaitIndex(r *reading, p beside.Purpose) {
	r.buf = nil
	x := rd.of(r.seg)
	x.waiting = append(x.waiting, r)
	rd.loadIndex(r.seg, p)
}

func (r *reading) purpose() beside.Purpose {
	if r.find == nil && r.from <= r.seg.base {
		return beside.ForConsumer
	}
	return beside.ForLookup
}

func (rd *reader) loadIndex(g *seg, p beside.Purpose) {
	if g.loading {
		return
	}
	g.loading = true
	owners, files, read := rd.owners, rd.fs, g.sideReader()
	if j := rd.readerJob(jobIndex, g, func() any { return read.Load(owners, files, p) }); !read.Rebuilds() {
		j.Does = Opens
	}
}

func (rd *reader) indexLoaded(g *seg, res beside.Loaded) {
	g.loading = false
	if !g.discarded() {
		rd.loaded(g, &res)
	}
	delete(rd.tables.late, g)
	if res.TimesErr != nil {
		rd.failSearches(g, res.TimesErr)
	}
	code := protocol.None
	if res.Err != nil { // also for want of descriptors: the client pauses before it asks again, a reading would not
		code = protocol.KafkaStorageError
	}
	rd.wake(g, nil, code)
}

// failSearches ends those that wait for a segment's times.
func (rd *reader) failSearches(g *seg, err error) {
	x := rd.segs[g]
	if x == nil {
		return
	}
	rd.complain("index cannot be read", "file", g.path(partdir.Times), "err", err)
	x.waiting = slices.DeleteFunc(x.waiting, func(r *reading) bool {
		fails := r.find != nil && r.find.base != g.base && r.buf == nil
		if fails {
			rd.answer(r, protocol.KafkaStorageError)
		}
		return fails
	})
}

// filed takes pieces of which only .sums knows from now on. Tables without them would leave their batches unchecked.
func (rd *reader) filed(g *seg, pieces []checksum.Piece) {
	if g.loading {
		rd.tables.late[g] = append(rd.tables.late[g], pieces...)
	}
	if x := rd.segs[g]; x != nil && x.loaded != nil {
		x.loaded.Extend(g.log.sumID(g.base), pieces)
		rd.tables.count(x)
	}
}
