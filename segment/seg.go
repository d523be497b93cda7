package segment

import (
	"slices"
	"sync/atomic"

	"millrace/internal/clock"
	"millrace/internal/list"
	"millrace/internal/vfs"
	"millrace/segment/beside"
	"millrace/segment/checksum"
	"millrace/segment/compact"
	"millrace/segment/partdir"
	"millrace/segment/reuse"
)

// seg is one segment: a .log file and what stands beside it.
type seg struct {
	log   *Log
	base  int64
	end   int64 // offset after its last record
	size  int64 // bytes of batches
	phase phase
	gaps  bool   // offsets may be missing: it was compacted, here or where it came from
	gone  bool   // deleted; readers may still hold the file
	gen   uint64 // of the swap that made it, as long as the manifest has that; 0: none
	side  beside.Files
	segTimes
	segFile
	kept [2]keptAt // the first and the last of its chunks that were kept in memory; at 0: none was
}

// keptAt is when the bytes from pos on were first kept without need.
type keptAt struct {
	pos int64
	at  reuse.Mark
}

// wasKept notes a chunk; they come in the order of their positions.
func (g *seg) wasKept(pos int64, at reuse.Mark) {
	if g.kept[0].at == 0 {
		g.kept[0] = keptAt{pos, at}
	}
	g.kept[1] = keptAt{pos, at}
}

// keptAt is about when the bytes at pos were kept. 0: not since the broker was started.
func (g *seg) keptAt(pos int64) reuse.Mark {
	first, last := g.kept[0], g.kept[1]
	switch {
	case first.at == 0 || pos < first.pos:
		return 0
	case pos >= last.pos:
		return last.at
	}
	share := float64(pos-first.pos) / float64(last.pos-first.pos)
	return first.at + reuse.Mark(share*float64(last.at-first.at))
}

// phase is how far a segment has come. Only a truncation takes it back: it is appended to again.
type phase uint8

const (
	phaseActive   phase = iota // it is appended to
	phaseSealed                // what it holds may be written whole
	phaseFinished              // written, trimmed to size and indexed durably
)

func (g *seg) sealed() bool   { return g.phase >= phaseSealed }
func (g *seg) finished() bool { return g.phase == phaseFinished }

// segTimes are by which a segment is rolled and kept, in ms.
type segTimes struct {
	created  int64 // wall clock of the first append
	touched  int64 // no batch without a timestamp, or with an old one, was appended later; 0: not known
	firstMax int64 // max timestamp of its first batch: rolling by time counts from it
}

// segFile is the state of a segment's .log on its medium.
type segFile struct {
	fd           filePin
	alloc        int64  // its size
	written      int64  // bytes of batches that are in it
	unwritable   error  // in a replay: it is not there any more, or the disk has no room for it
	skipped      bool   // see skipUnwritable
	onDisk       bool   // it was made
	dirty        bool   // written since the last sync
	preparing    bool   // a job opens or extends it
	loading      bool   // a job reads what stands beside it
	trimming     bool   // a job cuts it to size
	mends        uint8  // counts how often the files beside it were built anew
	inCheckpoint uint64 // number of the first checkpoint that has the segment as sealed, 0: none
	activeIn     uint64 // and of the first that has it as active, with a file

	cut atomic.Bool // see beside.Log.Cut
}

// filePin is a segment's open file. It is closed when nobody has used it for long
// and no op is in flight on it.
type filePin struct {
	f    vfs.File
	pins int32
	use  list.Elem[seg]
}

// logClean is what a log knows of its cleaning.
type logClean struct {
	dirty    int64 // first offset that was never cleaned
	plain    bool  // no batch of a transaction lies below it
	swapping bool  // from the commit of a swap until its files have their names
	bad      bool  // it cannot be cleaned
	corrupt  bool  // for its bytes

	purge   compact.Purge
	purgeAt clock.Instant // see DelayPurge

	// From and up to where a round got nowhere, for a transaction whose marker lies further on.
	undecided [2]int64
}

// newest is the time retention counts from: that of the records, or of writing when
// they have none. now is the broker's own clock: it may be kept.
func (g *seg) newest(now int64) int64 {
	if ts := g.maxTime(); ts >= 0 {
		return ts
	}
	if g.size == 0 {
		return g.created
	}
	if g.touched == 0 { // no file tells: better late than early
		g.touched = now
		if next := g.log.after(g); next != nil && next.size > 0 {
			g.touched = next.created
		}
	}
	return g.touched
}

// maxTime is that of the records, −1: they have none.
func (g *seg) maxTime() int64 {
	ts, _ := g.side.MaxTime()
	return ts
}

// wish is how far the file had better be allocated when need bytes of it have to be: about step further, or twice as
// far. Beyond its first window it ends with a whole one: ext4 reads a huge page that lies in two extents block by
// block, at twenty times the cost.
func (g *seg) wish(need, step int64) int64 {
	if g.sealed() {
		return need
	}
	step = min(max(g.alloc, ceil(step), firstAlloc), maxAllocStep)
	end := max(need, g.alloc+step)
	if end > vfs.PageWindow {
		end = max(end, need+vfs.PageWindow-1) &^ (vfs.PageWindow - 1)
	}
	return max(need, min(end, ceil(g.log.segmentBytes())))
}

// place says where the segment's files are.
func (g *seg) place() partdir.Segment {
	return partdir.Segment{Dir: g.log.dir(), Topic: g.log.TP.Topic, Base: g.base}
}

// extent is the log as the files beside it have to know it.
func (g *seg) extent() beside.Log {
	return beside.Log{
		ID: g.log.sumID(g.base), Size: g.size, End: g.end, Written: g.written, Interval: g.log.cfg.IndexInterval,
		Sealed: g.sealed(), Finished: g.finished(),
	}
}

// sideReader is for a job that begins now. A checkpoint files the aborted transactions of a last block, too, which it
// does not write.
func (g *seg) sideReader() beside.Reader {
	log, t := g.extent(), &g.log.tail
	if g.written < g.size {
		for _, c := range t.live() {
			if at := g.written - c.pos; c.seg == g && at >= 0 && at < int64(c.n) {
				log.Rest = slices.Clone(c.mem[at:min(at+block, int64(c.n))])
			}
		}
	}
	log.Cut = &g.cut
	return g.side.Reader(g.log.dir(), log)
}

// discarded says that its files are deleted, or about to be: what a job finds of them then is no damage.
func (g *seg) discarded() bool { return g.gone || g.log.dropped }

// path is the segment's file with one of Kafka's endings.
func (g *seg) path(ending string) string { return partdir.File(g.log.dir(), g.base, ending) }

func (l *Log) sumID(base int64) checksum.ID {
	return checksum.ID{Topic: l.TP.Topic, Partition: l.TP.Partition, Base: base}
}
