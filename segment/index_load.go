package segment

import (
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/beside"
	"millrace/segment/manifest"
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
	rd.keepIndex(g, &t)
}

// mendTimes has a damaged .timeindex built anew.
func (rd *reader) mendTimes(g *seg, rule string) {
	if g.discarded() {
		return
	}
	news, now := g.side.Damaged(g.finished())
	if !news {
		return
	}
	rd.log.Warn("a file is damaged or lost: it is built anew from the log once it is sealed",
		"err", manifest.Corrupt(g.path(partdir.Times), 0, rule))
	if now && !g.loading {
		rd.dropIndex(g)
		rd.loadIndex(g)
	}
}

func (rd *reader) loadIndex(g *seg) {
	if g.loading {
		return
	}
	g.loading = true
	owners, files, read := rd.owners, rd.fs, g.sideReader()
	rd.job(jobIndex, g, func() any { return read.Load(owners, files) }).Opens = !read.Rebuilds()
}

func (rd *reader) indexLoaded(g *seg, res beside.Loaded) {
	g.loading = false
	if !g.discarded() {
		rd.loaded(g, &res)
	}
	code := protocol.None
	if res.Err != nil && !vfs.NoSpace(res.Err) {
		code = protocol.KafkaStorageError
	}
	rd.wake(g, nil, code)
}

func (rd *reader) keepIndex(g *seg, x *beside.Tables) {
	rd.dropIndex(g)
	rd.of(g).loaded = x
	rd.cached = append(rd.cached, g)
	rd.cachedBytes += x.Bytes()
	for rd.cachedBytes > indexCache && len(rd.cached) > 1 {
		rd.dropIndex(rd.cached[0])
	}
}

func (rd *reader) dropIndex(g *seg) {
	x := rd.segs[g]
	if x == nil || x.loaded == nil {
		return
	}
	rd.cachedBytes -= x.loaded.Bytes()
	x.loaded = nil
	for i, c := range rd.cached {
		if c == g {
			rd.cached = append(rd.cached[:i], rd.cached[i+1:]...)
			return
		}
	}
}
