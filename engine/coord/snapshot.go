package coord

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"millrace/internal/framed"
	"millrace/internal/mutant"
	"millrace/protocol"
)

// Snapshot is the compacted log of a coordinator's partition up to an offset: of every key the
// last record, without those that a tombstone deleted. To load it, and then the log behind that
// offset, gives what replaying the whole log gives. It is a function of the log alone, never of
// what a coordinator holds in memory.
//
// The file, little-endian, within the frame of internal/framed:
//
//	24 topic id 16       44 records u32                                      64 the records, by offset
//	40 partition i32     48 end i64: all records below it are in the file
//
//	record: offset i64, key length u32, value length u32, key, value
type Snapshot struct {
	Topic     protocol.TopicID
	Partition int32
	End       int64

	last map[string]*kept
	open Undecided
	size int
}

// kept is the last record of a key.
type kept struct {
	offset int64
	key    string
	value  []byte
}

const (
	snapshotMagic   = 0x5052474d // "MGRP"
	snapshotVersion = 1
	snapshotRecord  = 16 // before key and value
)

var le = binary.LittleEndian

// errSnapshot is a file that is not a whole snapshot of this partition.
var errSnapshot = errors.New("coord: damaged snapshot")

// NewSnapshot is that of an empty log.
func NewSnapshot(topic protocol.TopicID, partition int32) *Snapshot {
	return &Snapshot{Topic: topic, Partition: partition, last: make(map[string]*kept),
		size: framed.Header + framed.Trailer}
}

// Apply takes the next record, in offset order; its bytes are copied.
func (s *Snapshot) Apply(e Entry) {
	if !s.open.Take(e) {
		s.set(e)
	}
}

// Marker ends a transaction.
func (s *Snapshot) Marker(m Marker) {
	m.Commit = m.Commit || mutant.SaveAborted
	s.open.Decide(m, s.set)
}

// Open says that a transaction is not decided: the records up to End are not all there is to know.
func (s *Snapshot) Open() bool { return len(s.open) > 0 }

func (s *Snapshot) set(e Entry) {
	k := s.last[string(e.Key)]
	if k != nil {
		s.size -= snapshotRecord + len(e.Key) + len(k.value)
	}
	if e.Value == nil {
		delete(s.last, string(e.Key))
		return
	}
	if k == nil {
		k = &kept{key: string(e.Key)}
		s.last[k.key] = k
	}
	s.size += snapshotRecord + len(e.Key) + len(e.Value)
	k.offset, k.value = e.Offset, append(k.value[:0], e.Value...)
}

// Encode is the file.
func (s *Snapshot) Encode(directory [16]byte) []byte {
	b := make([]byte, framed.Header, s.size)
	copy(b[24:], s.Topic[:])
	le.PutUint32(b[40:], uint32(s.Partition))
	le.PutUint32(b[44:], uint32(len(s.last)))
	le.PutUint64(b[48:], uint64(s.End))
	all := slices.SortedFunc(maps.Values(s.last), func(x, y *kept) int { return cmp.Compare(x.offset, y.offset) })
	for _, k := range all {
		b = le.AppendUint64(b, uint64(k.offset))
		b = le.AppendUint32(b, uint32(len(k.key)))
		b = le.AppendUint32(b, uint32(len(k.value)))
		b = append(b, k.key...)
		b = append(b, k.value...)
	}
	return framed.Seal(b, snapshotMagic, snapshotVersion, directory)
}

// Saved iterates over the records of a snapshot's file.
type Saved struct {
	End  int64
	left uint32
	rest []byte
}

// ReadSnapshot checks a file as a whole: its records can be believed then.
func ReadSnapshot(b []byte, directory [16]byte, topic protocol.TopicID, partition int32) (Saved, error) {
	body, _, rule := framed.Open(b, snapshotMagic, snapshotVersion, directory)
	if rule != "" || protocol.TopicID(b[24:40]) != topic || int32(le.Uint32(b[40:])) != partition {
		return Saved{}, errSnapshot
	}
	s := Saved{End: int64(le.Uint64(b[48:])), left: le.Uint32(b[44:]), rest: body[framed.Header:]}
	if s.End < 0 {
		return Saved{}, errSnapshot
	}
	for r, last := s, int64(-1); ; {
		e, ok := r.Next()
		if !ok {
			if r.left != 0 || len(r.rest) != 0 {
				return Saved{}, errSnapshot
			}
			return s, nil
		}
		if e.Offset <= last || e.Offset >= s.End {
			return Saved{}, errSnapshot
		}
		last = e.Offset
	}
}

// Next is the next record, by offset, over the file's bytes.
func (s *Saved) Next() (e Entry, ok bool) {
	if s.left == 0 || len(s.rest) < snapshotRecord {
		return e, false
	}
	b := s.rest
	k, v := uint64(le.Uint32(b[8:])), uint64(le.Uint32(b[12:]))
	if k+v > uint64(len(b)-snapshotRecord) {
		return e, false
	}
	e.Offset, e.Producer = int64(le.Uint64(b)), NoTransaction
	b = b[snapshotRecord:]
	e.Key, e.Value = b[:k:k], b[k:k+v:k+v]
	s.left--
	s.rest = b[k+v:]
	return e, true
}

// Left is how many bytes of records are still to come.
func (s *Saved) Left() int { return len(s.rest) }
