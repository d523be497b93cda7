package manifest

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"millrace/internal/framed"
	"millrace/protocol"
)

// State is what the manifest says.
type State struct {
	Generation uint64   // how often it was replaced
	OpenEpoch  uint64   // how often the directory was opened: durable before anything is written under it
	Complete   uint64   // the last opening whose cores have all written a checkpoint: those must be there
	JournalDir string   // of the journal files: a path, or a dot for the data directory's own
	Journals   []uint64 // numbers of the files that must be there, in order
	Logs       map[protocol.TopicPartition]Log
}

// Log is what the manifest says of one log.
type Log struct {
	Record *Record // stands for those of checkpoints that are older; nil: they are right
	Swaps  []Swap  // made since, oldest first
	Dirty  int64   // first offset that compaction has not seen
	Plain  bool    // no batch of a transaction lies below it
	Purged int64   // tombstones and markers may be missing below it

	mark *Mark // of Record
}

// Newest is what the log is: the newest record that checkpoints have of it, or the manifest's own,
// with the segments that compaction has made since. nil: nothing is known of it.
func (l Log) Newest(have *Record) *Record {
	r := have
	if l.Record != nil && (have == nil || have.Older(l.Record)) {
		r = l.Record
	}
	if r == nil || len(l.Swaps) == 0 {
		return r
	}
	now := *r
	now.Segments = slices.Clone(r.Segments)
	for i := range l.Swaps {
		now.swap(&l.Swaps[i])
	}
	return &now
}

// swap puts a segment in the place of those within it. Swaps may say more than one thing of the
// same offsets: the last counts, and what the record knows already is said once more.
func (r *Record) swap(w *Swap) {
	from := 0
	for from < len(r.Segments) && r.Segments[from].Base < w.Segment.Base {
		from++
	}
	to := from
	for to < len(r.Segments) && r.Segments[to].End <= w.Segment.End {
		to++
	}
	if to == from || r.Segments[to-1].End != w.Segment.End || !r.Segments[to-1].Finished {
		return // deleted since then, or cleaned together with more
	}
	g := w.Segment
	g.Generation = w.Generation
	r.Segments = slices.Replace(r.Segments, from, to, g)
}

// Swap says that a compacted segment took the place of all that lie within it.
type Swap struct {
	Generation uint64 // in the first names of its files
	Segment    Segment

	mark *Mark
}

// Mark tells the manifest that a log in memory has an edit, so that checkpoints will: from then
// on the edit is needed only until one is durable that was begun later.
type Mark struct{ at atomic.Uint64 } // core and number of a checkpoint, 0: not yet

// Set says that checkpoints of a core have the edit, those after the given number.
func (m *Mark) Set(core int, number uint64) { m.at.Store(uint64(core)<<48 | number) }

// Edit changes a state that is the manifest's next one.
type Edit func(*State)

// Opened begins an opening: base are its checkpoints, journals the files that it needs.
func Opened(openEpoch, base uint64, journalDir string, journals []uint64) Edit {
	return func(s *State) {
		s.OpenEpoch, s.Complete, s.JournalDir = openEpoch, base, journalDir
		s.Journals = slices.Sorted(slices.Values(journals))
	}
}

// completed makes the checkpoints of an opening the base.
func completed(openEpoch uint64) Edit { return func(s *State) { s.Complete = openEpoch } }

// Uses lists journal files that are about to be used.
func Uses(numbers ...uint64) Edit {
	return func(s *State) {
		s.Journals = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Journals, numbers))))
	}
}

// Leaves takes a journal file off the list that is about to be removed.
func Leaves(number uint64) Edit {
	return func(s *State) {
		s.Journals = slices.DeleteFunc(slices.Clone(s.Journals), func(n uint64) bool { return n == number })
	}
}

// Becomes makes a record what its log is. It has what earlier edits of the log said.
func Becomes(r *Record, m *Mark) Edit {
	own := *r // the caller's may become another log's
	return func(s *State) {
		l := s.Logs[own.TP]
		l.Record, l.Swaps, l.mark = &own, nil, m
		s.Logs[own.TP] = l
	}
}

// Cleaned notes how far a log was compacted.
func Cleaned(tp protocol.TopicPartition, dirty int64, plain bool) Edit {
	return func(s *State) {
		l := s.Logs[tp]
		l.Dirty, l.Plain = dirty, plain
		s.Logs[tp] = l
	}
}

// Purged notes up to where a log may lack tombstones and markers.
func Purged(tp protocol.TopicPartition, end int64) Edit {
	return func(s *State) {
		l := s.Logs[tp]
		l.Purged = end
		s.Logs[tp] = l
	}
}

// Swapped puts a compacted segment in its place.
func Swapped(tp protocol.TopicPartition, generation uint64, g Segment, m *Mark) Edit {
	return func(s *State) {
		l := s.Logs[tp]
		l.Swaps = append(slices.Clip(l.Swaps), Swap{generation, g, m})
		s.Logs[tp] = l
	}
}

// next is a copy without what is not needed any more.
func (s *State) next(done func(*Mark) bool, gone func(protocol.TopicID) bool) State {
	n := *s
	n.Generation++
	n.Logs = make(map[protocol.TopicPartition]Log, len(s.Logs)+1)
	for tp, l := range s.Logs {
		if gone(tp.Topic) {
			continue
		}
		if l.Record != nil && done(l.mark) {
			l.Record, l.mark = nil, nil
		}
		l.Swaps = slices.DeleteFunc(slices.Clone(l.Swaps), func(w Swap) bool { return done(w.mark) })
		if l.Record != nil || len(l.Swaps) > 0 || l.Dirty > 0 || l.Purged > 0 {
			n.Logs[tp] = l
		}
	}
	return n
}

// The file: its frame, and behind it the numbers of journal files u64 each, their directory, and
// per log
//
//	 0 topic id 16    20 swaps u32        32 flags u64: 1 plain, 2 a record follows the swaps
//	16 partition i32  24 first dirty i64  40 purged i64, from version 2 on
//
// then its swaps, generation u64 and segment each, and its record.
const (
	magic   = 0x4e414d4d // "MMAN"
	version = 2

	stateHeader = framed.Header + 16
	logFixed    = 40
	swapSize    = 8 + SegmentSize

	flagPlain  = 1
	flagRecord = 2
)

// encode is the file; equal states give equal bytes.
func (s *State) encode(directory [16]byte) []byte {
	b := make([]byte, stateHeader)
	le.PutUint64(b[24:], s.Generation)
	le.PutUint64(b[32:], s.OpenEpoch)
	le.PutUint64(b[40:], s.Complete)
	le.PutUint32(b[48:], uint32(len(s.Logs)))
	le.PutUint32(b[52:], uint32(len(s.Journals)))
	le.PutUint32(b[64:], uint32(len(s.JournalDir)))
	for _, n := range s.Journals {
		b = le.AppendUint64(b, n)
	}
	b = append(b, s.JournalDir...)
	for _, tp := range slices.SortedFunc(maps.Keys(s.Logs), compareLogs) {
		b = s.Logs[tp].append(b, tp)
	}
	return framed.Seal(b, magic, version, directory)
}

func compareLogs(a, b protocol.TopicPartition) int {
	return cmp.Or(slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

func (l Log) append(b []byte, tp protocol.TopicPartition) []byte {
	flags := uint64(0)
	if l.Plain {
		flags |= flagPlain
	}
	if l.Record != nil {
		flags |= flagRecord
	}
	b = append(b, tp.Topic[:]...)
	b = le.AppendUint32(b, uint32(tp.Partition))
	b = le.AppendUint32(b, uint32(len(l.Swaps)))
	b = le.AppendUint64(b, uint64(l.Dirty))
	b = le.AppendUint64(b, flags)
	b = le.AppendUint64(b, uint64(l.Purged))
	for i := range l.Swaps {
		b = le.AppendUint64(b, l.Swaps[i].Generation)
		b = AppendSegment(b, &l.Swaps[i].Segment)
	}
	if l.Record != nil {
		b = AppendRecord(b, l.Record)
	}
	return b
}

// Parse reads a manifest. It says which rule is broken, "" for none.
func Parse(b []byte, directory [16]byte) (s *State, rule string) {
	b, written, rule := framed.Open(b, magic, version, directory)
	if rule != "" {
		return nil, rule
	}
	if len(b) < stateHeader {
		return nil, "length"
	}
	s = &State{Generation: le.Uint64(b[24:]), OpenEpoch: le.Uint64(b[32:]), Complete: le.Uint64(b[40:]),
		Logs: map[protocol.TopicPartition]Log{}}
	logs, journals, path := le.Uint32(b[48:]), uint64(le.Uint32(b[52:])), uint64(le.Uint32(b[64:]))
	b = b[stateHeader:]
	if 8*journals+path > uint64(len(b)) {
		return nil, "journals"
	}
	for ; journals > 0; journals-- {
		s.Journals, b = append(s.Journals, le.Uint64(b)), b[8:]
	}
	s.JournalDir, b = string(b[:path]), b[path:]
	for ; logs > 0; logs-- {
		tp, l, rest, ok := nextLog(b, written)
		if !ok {
			return nil, "record"
		}
		s.Logs[tp], b = l, rest
	}
	if len(b) != 0 {
		return nil, "records"
	}
	return s, ""
}

// nextLog splits the first log off b, which was written in that version.
func nextLog(b []byte, written uint16) (tp protocol.TopicPartition, l Log, rest []byte, ok bool) {
	if len(b) < logFixed {
		return tp, l, nil, false
	}
	copy(tp.Topic[:], b)
	tp.Partition = int32(le.Uint32(b[16:]))
	swaps, flags := uint64(le.Uint32(b[20:])), le.Uint64(b[32:])
	l.Dirty, l.Plain = int64(le.Uint64(b[24:])), flags&flagPlain != 0
	l.Purged, b = l.Dirty, b[logFixed:] // for all that version 1 knows
	if written > 1 {
		if len(b) < 8 {
			return tp, l, nil, false
		}
		l.Purged, b = int64(le.Uint64(b)), b[8:]
	}
	if swaps > uint64(len(b))/swapSize || l.Dirty < 0 || l.Purged < 0 {
		return tp, l, nil, false
	}
	for ; swaps > 0; swaps-- {
		l.Swaps = append(l.Swaps, Swap{le.Uint64(b), ParseSegment(b[8:swapSize]), new(Mark)})
		b = b[swapSize:]
	}
	if flags&flagRecord == 0 {
		return tp, l, b, true
	}
	r, rest, ok := NextRecord(b, checkpointVersion)
	l.Record, l.mark = &r, new(Mark)
	return tp, l, rest, ok && r.movable() && r.TP == tp
}

// movable says that a record can be the manifest's.
func (r *Record) movable() bool {
	return r.Version > 0 && r.Journal.Core() < int(r.Cores)
}
