package segment

import (
	"millrace/internal/arena"
	"millrace/internal/invariant"
	"millrace/protocol/batch"
	"millrace/segment/journal"
)

// AppendLeader stages one validated batch at the log's end, under the leader's epoch, and
// returns its base offset and the number to wait for. It cannot fail: Admit made room, and disk
// errors come back through Err. v is stamped in place; its bytes are copied. now is the wall
// clock in ms.
//
//hot:noalloc
func (s *Shard) AppendLeader(l *Log, v batch.View, epoch int32, now int64) (base int64, seq Seq) {
	base = l.stamp(v, epoch)
	return base, s.append(l, v, nil, now)
}

// stamp gives a batch its place at the log's end. That is outside the CRC's range: nothing is hashed again.
func (l *Log) stamp(v batch.View, epoch int32) (base int64) {
	v.Stamp(l.marks.End, epoch)
	return l.marks.End
}

// AppendReplica stages one batch as its leader has it, offsets and epoch included. It follows
// the log's end, or lies above it where gap says that the leader has nothing between: it has
// compacted the log.
//
//hot:noalloc
func (s *Shard) AppendReplica(l *Log, v batch.View, gap bool, now int64) Seq {
	invariant.Check(v.BaseOffset() == l.marks.End || gap && v.BaseOffset() > l.marks.End) // I2
	return s.append(l, v, nil, now)
}

// append: in is nil, or as for AppendReceived.
func (s *Shard) append(l *Log, v batch.View, in *arena.Buf, now int64) (seq Seq) {
	invariant.Check(l.host == s && !l.dropped && !s.frozen(l))
	g := l.roomFor(v, now)
	if s.uncached() {
		l.prefetchEnds(g)
	}
	e := journal.Entry{
		Kind: journal.Append, TP: l.TP, Epoch: v.LeaderEpoch(), Offset: v.BaseOffset(),
		Gap: v.BaseOffset() > l.marks.End, Segment: g.base, Pos: uint32(g.size), Version: uint16(l.version),
	}
	abs, through := l.tail.end, s.goesThrough(g, v)
	l.take(g, v, in, now)
	if through {
		s.awaitThrough(g)
		seq = s.j.AppendThrough(&l.journal, &e, len(v), abs, l.marks.End)
	} else if seq = s.j.Append(&l.journal, &e, v, abs, l.marks.End); l.flushable(s.eager()) {
		s.queueFlush(l)
	}
	if !l.cfg.OfConsumers {
		s.produced = seq
	}
	return seq
}

// Publish says how far a log is committed. Storage never decides that: it depends on what other
// replicas have (package replication). Neither that nor how far it is stable goes back.
func (s *Shard) Publish(l *Log, high int64) { l.publish(high) }

// SaveHigh has the journal note High. Where there are other replicas a start cannot tell it from the log, and would
// have that of the last checkpoint. Admit made room.
func (s *Shard) SaveHigh(l *Log) { s.note(l, journal.High, l.marks.High) }

// Begin lets a log that never had a record begin at an offset: its leader has nothing older.
func (s *Shard) Begin(l *Log, offset int64) {
	invariant.Check(l.marks.End == 0 && len(l.segs) == 0)
	s.note(l, journal.Begin, offset)
	l.begin(offset)
}

func (l *Log) begin(at int64) {
	l.marks = Marks{Start: at, LastStable: at, High: at, Durable: at, Written: at, End: at}
}

// note stages an entry that has an offset and no records.
func (s *Shard) note(l *Log, kind journal.Kind, offset int64) Seq {
	invariant.Check(!s.frozen(l))
	e := journal.Entry{Kind: kind, TP: l.TP, Offset: offset, Version: uint16(l.version)}
	return s.j.Append(&l.journal, &e, nil, l.tail.end, 0)
}
