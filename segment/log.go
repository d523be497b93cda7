package segment

import (
	"slices"
	"sort"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment/beside"
	"millrace/segment/epoch"
	"millrace/segment/journal"
	"millrace/segment/partdir"
	"millrace/segment/producer"
)

// host is who has the log.
type host interface {
	sealed(l *Log, g *seg) // what the segment holds may be written whole
}

// Log is one partition.
type Log struct {
	TP    protocol.TopicPartition
	Topic string
	User  uint32 // the engine's handle; storage does not look at it

	host  host
	mem   *memory
	cfg   LogConfig
	marks Marks
	segs  []*seg // by base; the last one is active. Empty before the first append
	tail  tail
	bytes int64 // of all segments

	producers producer.State
	epochs    epoch.Cache

	highAbs    int64 // of High in the tail
	durableAbs int64 // of Durable
	journal    journal.Log
	flushedAbs int64 // bytes below are in segment files
	goalAbs    int64 // bytes below are wanted there
	through    logThrough

	aborts         bool // it has markers of aborted transactions, or had some
	advanced       bool
	root           string // data directory of its files
	unmounted      bool   // a start has not found its directory: the replay makes no second one
	destination    string // the one that they are wanted in, while relocations have the log
	dropped        bool
	fault          error // why it is set aside, nil: it is not
	future         bool  // it was told that records from the future hold retention
	startSeq       Seq   // entry of a new start that is not yet durable, 0: none
	inFlush        bool  // in the shard's flush queue
	awaited        bool  // the running checkpoint waits for its bytes
	checkpointGoal int64
	slot           int // in shard.list

	known   knownState // of the checkpoint it was restored from
	clean   logClean
	version uint32 // how many records of it the manifest has had
	cutting bool   // a truncation is under way
}

// newLog is an empty log without files.
func newLog(h host, m *memory, tp protocol.TopicPartition, topic, root string, cfg LogConfig) *Log {
	l := &Log{TP: tp, Topic: topic, host: h, mem: m, root: root, cfg: cfg}
	l.journal.Memory = (*logMemory)(l)
	return l
}

// knownState says which journal entries a checkpoint covers.
type knownState struct {
	journal journal.ID
	seq     Seq
}

// Published grows by the bytes that High goes over, as far as they are in memory. Only differences mean something.
func (l *Log) Published() int64 { return l.highAbs }

// Marks are the log's positions now.
func (l *Log) Marks() Marks { return l.marks }

// Producers is the state of idempotent producers: Check before Append.
func (l *Log) Producers() *producer.State { return &l.producers }

// Epochs is the leader epoch cache.
func (l *Log) Epochs() *epoch.Cache { return &l.epochs }

// Bytes is the size of all segments.
func (l *Log) Bytes() int64 { return l.bytes }

// BytesFrom is how many of them lie from an offset on. Within a segment that is not in memory records count as of one
// size.
func (l *Log) BytesFrom(offset int64) (n int64) {
	if offset >= l.marks.End {
		return 0
	}
	if abs, ok := l.tail.find(offset); ok {
		return l.tail.end - abs
	}
	for _, g := range l.segs {
		if from := max(offset, g.base); from < g.end {
			n += int64(float64(g.size) * float64(g.end-from) / float64(g.end-g.base))
		}
	}
	return n
}

// Config is the configuration in force.
func (l *Log) Config() LogConfig { return l.cfg }

// left says that nothing is written to its files any more.
func (l *Log) left() bool { return l.dropped || l.fault != nil }

func (l *Log) active() *seg {
	if len(l.segs) == 0 {
		return nil
	}
	return l.segs[len(l.segs)-1]
}

// take puts a stamped batch behind the log's end: the same for live appends and
// for the replay of a journal.
func (l *Log) take(g *seg, v batch.View, in *arena.Buf, now int64) {
	if base := v.BaseOffset(); in == nil || !l.putUncopied(g, base, v, in) {
		l.put(base, v)
	}
	l.extend(g, v, now)
}

// extend is take but for the bytes. Of any other batch than a marker it needs the header alone.
func (l *Log) extend(g *seg, v batch.View, now int64) {
	base, next, size := v.BaseOffset(), v.NextOffset(), v.WholeSize()
	invariant.Check(base >= l.marks.End && next > base) // I2
	g.gaps = g.gaps || base > l.marks.End
	if g.size == 0 {
		g.created, g.firstMax = now, v.MaxTimestamp()
	}
	if ts := v.MaxTimestamp(); ts < 0 || ts < now-clock.Slack {
		g.touched = now
	}
	g.side.Append(v, g.size, l.cfg.IndexInterval)
	g.size += size
	g.end = next
	l.bytes += size
	l.marks.End = next
	if e := v.LeaderEpoch(); e > l.epochs.Latest() {
		l.epochs.Assign(e, base)
	}
	switch {
	case v.ProducerID() < 0:
	case v.IsControl():
		l.endTxn(g, v, now)
	default:
		l.producers.Note(producer.Of(v), now)
	}
}

// endTxn notes a marker.
func (l *Log) endTxn(g *seg, v batch.View, now int64) {
	m, aborts, ok := producer.MarkerOf(v)
	if !ok {
		return // of another kind of log
	}
	first := l.producers.EndTxn(m, now)
	if first < 0 || !aborts {
		return
	}
	stable := l.producers.FirstOpen()
	if stable < 0 {
		stable = m.Offset + 1
	}
	l.aborts = true
	g.side.Abort(Abort{PID: m.PID, First: first, Last: m.Offset, Stable: stable})
}

// roomFor is the active segment, after a roll if the batch asks for one.
func (l *Log) roomFor(v batch.View, now int64) *seg {
	g := l.active()
	if g != nil && !g.sealed() && !l.shouldRoll(g, v, now) {
		return g
	}
	return l.roll()
}

// shouldRoll is Kafka's rule: size, time between the first batch and this one, a
// full index, or an offset that does not fit an index entry.
func (l *Log) shouldRoll(g *seg, v batch.View, now int64) bool {
	if v.NextOffset()-1-g.base > 1<<31-1 && g.end > g.base { // also one without batches, which was cut within a gap
		return true
	}
	if g.size == 0 {
		return false
	}
	if g.size+int64(len(v)) > l.segmentBytes() {
		return true
	}
	if offsets, _ := g.side.IndexBytes(); l.cfg.IndexBytes > 0 && offsets >= l.cfg.IndexBytes {
		return true
	}
	return l.aged(g, v.MaxTimestamp(), now)
}

// maxSegmentBytes is what a position in an index can say.
const maxSegmentBytes = 1<<31 - 1

// segmentBytes is segment.bytes within that.
func (l *Log) segmentBytes() int64 {
	return min(max(l.cfg.SegmentBytes, 1), maxSegmentBytes)
}

// aged says whether segment.ms is over, by the records' time or by the clock.
func (l *Log) aged(g *seg, maxTime, now int64) bool {
	ms := l.cfg.SegmentMillis
	if ms <= 0 || g.size == 0 {
		return false
	}
	ms -= l.jitter(g)
	if maxTime >= 0 && g.firstMax >= 0 && maxTime-g.firstMax > ms {
		return true
	}
	return now-g.created > ms
}

// jitter is how much sooner a segment rolls by time, so that not all of them do at once. It
// is the segment's own: a start does not change it.
func (l *Log) jitter(g *seg) int64 {
	most := min(l.cfg.SegmentJitter, l.cfg.SegmentMillis)
	if most <= 0 {
		return 0
	}
	h := uint64(14695981039346656037) // FNV-1a
	for _, b := range l.TP.Topic {
		h = (h ^ uint64(b)) * 1099511628211
	}
	for _, v := range [...]uint64{uint64(uint32(l.TP.Partition)), uint64(g.base)} {
		h = (h ^ v) * 1099511628211
	}
	return int64((h ^ h>>32) % uint64(most))
}

// roll seals the active segment and begins one at End.
func (l *Log) roll() *seg {
	l.closeSegment()
	g := &seg{log: l, base: l.marks.End, end: l.marks.End, side: beside.New(l.sumID(l.marks.End))}
	l.segs = append(l.segs, g)
	return g
}

// closeSegment ends the active segment: what it holds may be written whole.
func (l *Log) closeSegment() {
	g := l.active()
	if g == nil || g.sealed() {
		return
	}
	g.phase = phaseSealed
	g.side.Seal(g.size, g.end)
	if c := l.tail.last(); c != nil && c.seg == g {
		clear(c.mem[c.n:ceil(int64(c.n))]) // the last block is written whole
	}
	l.host.sealed(l, g)
}

// publish says how far a log may be read. Storage never decides that: it depends on what other
// replicas have (package replication). Neither mark goes back.
func (l *Log) publish(high int64) {
	m := &l.marks
	invariant.Check(m.High <= high && high <= m.Durable) // I1
	m.High = high
	m.LastStable = max(m.LastStable, l.producers.LastStable(high)) // Start may have gone beyond an open transaction
	if mutant.StableIsHigh {
		m.LastStable = high
	}
	l.highAbs = l.absOf(high)
}

// replace puts one segment in place of l.segs[from:to].
func (l *Log) replace(from, to int, g *seg) {
	for _, x := range l.segs[from:to] {
		l.bytes -= x.size
	}
	l.bytes += g.size
	l.segs = slices.Concat(l.segs[:from], []*seg{g}, l.segs[to:])
}

// setStart moves the marks; segments stay until the entry that says so is durable.
func (l *Log) setStart(offset int64) {
	l.marks.Start = max(l.marks.Start, offset)
	l.marks.LastStable = max(l.marks.LastStable, l.marks.Start)
	l.epochs.TruncateStart(l.marks.Start)
}

// segmentOf is the segment that holds offset.
func (l *Log) segmentOf(offset int64) *seg {
	i := sort.Search(len(l.segs), func(i int) bool { return l.segs[i].base > offset })
	return l.segs[max(i-1, 0)]
}

func (l *Log) segmentAt(base int64) *seg {
	for _, g := range l.segs {
		if g.base == base {
			return g
		}
	}
	return nil
}

// after is the segment that follows, nil: none.
func (l *Log) after(g *seg) *seg {
	i := sort.Search(len(l.segs), func(i int) bool { return l.segs[i].base > g.base })
	if i == len(l.segs) {
		return nil
	}
	return l.segs[i]
}

// memoryOf says from where on a segment's bytes are in the tail, and where there.
func (l *Log) memoryOf(g *seg) (pos, abs int64) {
	for _, c := range l.tail.live() {
		if c.seg == g {
			return c.pos, c.abs
		}
	}
	return g.size, 0
}

// Fault is why the log is set aside, nil: it is not. Nothing may be appended to such a log,
// and nothing is read of it.
func (l *Log) Fault() error { return l.fault }

// Frozen says that nothing may be appended now: the log is being cut.
func (l *Log) Frozen() bool { return l.cutting }

// forFlusher says that the flusher writes it: it is neither gone nor written through.
func (l *Log) forFlusher() bool { return !l.dropped && l.through.seg == nil }

// busy says whether something in flight still names the log's files.
func (l *Log) busy() bool {
	for _, g := range l.segs {
		if g.fd.pins > 0 || g.preparing || g.loading {
			return true
		}
	}
	return false
}

func (l *Log) dirName() string { return partdir.Name(l.Topic, l.TP.Partition) }

func (l *Log) dir() string { return partdir.Path(l.root, l.Topic, l.TP.Partition) }

// Root is the data directory that has the log's files.
func (l *Log) Root() string { return l.root }
