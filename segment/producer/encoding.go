package producer

import (
	"encoding/binary"
	"errors"
)

// Each checkpoint has every producer of every partition, for a day after its last batch. So they are written as
// differences, which takes a quarter of the bytes (doc.go).

const (
	// Version 4 does not say where markers end, 3 has fields of a fixed size, 2 no decided transactions, 1 no first
	// offset and no next sequence.
	version     = 5
	headerSize  = 1 + 8 + 4
	decidedSize = 8 + 8 + 8 + 2

	// Up to version 3.
	entrySize1 = 8 + 2 + 4 + 8 + 8 + 8 + 1
	entrySize  = entrySize1 + 8 + 4
	batchSize  = 4 + 4 + 8 + 8
)

// ErrDamaged says that bytes are not what Encode wrote.
var ErrDamaged = errors.New("producer: decode: damaged state")

// Encode appends the state to dst; equal histories give equal bytes.
func (s *State) Encode(dst []byte) []byte {
	order := binary.BigEndian
	dst = append(dst, version)
	dst = order.AppendUint64(dst, uint64(s.end))
	dst = order.AppendUint32(dst, uint32(s.Len()))
	dst = appendVarints(dst, s.markersEnd)
	before := &entry{}
	s.each(func(i int32) { dst, before = s.at(i).encode(dst, before, s.end), s.at(i) })
	dst = order.AppendUint32(dst, uint32(len(s.decided)))
	for _, d := range s.decided {
		dst = order.AppendUint64(dst, uint64(d.pid))
		dst = order.AppendUint64(dst, uint64(d.first))
		dst = order.AppendUint64(dst, uint64(d.marker))
		dst = order.AppendUint16(dst, uint16(d.epoch))
	}
	return dst
}

// encode appends a producer that follows another, in a log with that end. Differences wrap around.
func (e *entry) encode(dst []byte, before *entry, end int64) []byte {
	dst = appendVarints(dst, e.pid-before.pid, e.seen-before.seen, e.first-before.first, e.lastTimestamp-e.seen,
		e.txnStart, int64(e.epoch), int64(e.coordinator), int64(e.nextSeq), int64(e.count))
	last := &past{lastSeq: e.nextSeq, lastOffset: end, timestamp: e.lastTimestamp}
	for k := range e.count {
		b := e.at(k)
		dst = appendVarints(dst, int64(b.delta), int64(b.lastSeq-last.lastSeq), b.lastOffset-last.lastOffset,
			b.timestamp-last.timestamp)
		last = b
	}
	return dst
}

func appendVarints(dst []byte, all ...int64) []byte {
	for _, v := range all {
		dst = binary.AppendVarint(dst, v)
	}
	return dst
}

// varints is what is left to read of them. After a bad one all are 0.
type varints struct {
	rest []byte
	bad  bool
}

// varint takes one that fits its type, in its shortest form.
func varint[T uint8 | int16 | int32 | int64](r *varints) T {
	v, n := binary.Varint(r.rest)
	if n <= 0 || n > 1 && r.rest[n-1] == 0 || int64(T(v)) != v {
		r.rest, r.bad = nil, true
		return 0
	}
	r.rest = r.rest[n:]
	return T(v)
}

// decode is the reverse of encode.
func (e *entry) decode(b []byte, before *entry, end int64) (rest []byte, ok bool) {
	r := &varints{rest: b}
	e.pid, e.seen, e.first = before.pid+varint[int64](r), before.seen+varint[int64](r), before.first+varint[int64](r)
	e.lastTimestamp, e.txnStart = e.seen+varint[int64](r), varint[int64](r)
	e.epoch, e.coordinator, e.nextSeq, e.count = varint[int16](r), varint[int32](r), varint[int32](r), varint[uint8](r)
	if e.count > Window {
		return nil, false
	}
	last := past{lastSeq: e.nextSeq, lastOffset: end, timestamp: e.lastTimestamp}
	for k := range e.count {
		last.delta = varint[int32](r)
		last.lastSeq += varint[int32](r)
		last.lastOffset += varint[int64](r)
		last.timestamp += varint[int64](r)
		e.batches[k] = last
	}
	return r.rest, !r.bad
}

// decodeFixed reads a producer of a version up to 3.
func (e *entry) decodeFixed(b []byte, format byte) (rest []byte, ok bool) {
	order, size := binary.BigEndian, entrySize
	if format == 1 {
		size = entrySize1
	}
	if len(b) < size {
		return nil, false
	}
	if e.count = b[entrySize1-1]; e.count > Window || len(b) < size+int(e.count)*batchSize {
		return nil, false
	}
	e.pid, e.epoch, e.coordinator = int64(order.Uint64(b)), int16(order.Uint16(b[8:])), int32(order.Uint32(b[10:]))
	e.lastTimestamp, e.seen = int64(order.Uint64(b[14:])), int64(order.Uint64(b[22:]))
	e.txnStart, e.first, rest = int64(order.Uint64(b[30:])), -1, b[size:]
	for k := range e.count {
		e.batches[k] = past{
			lastSeq: int32(order.Uint32(rest)), delta: int32(order.Uint32(rest[4:])),
			lastOffset: int64(order.Uint64(rest[8:])), timestamp: int64(order.Uint64(rest[16:])),
		}
		rest = rest[batchSize:]
	}
	if format > 1 {
		e.first, e.nextSeq = int64(order.Uint64(b[entrySize1:])), int32(order.Uint32(b[entrySize1+8:]))
	} else if e.count > 0 { // it may have been known for ever
		e.first, e.nextSeq = 0, step(e.at(e.count-1).lastSeq, 1)
	}
	return rest, true
}

// Decode replaces the state by what Encode wrote. b must be used up exactly; after
// an error the state is empty.
func (s *State) Decode(b []byte) error {
	if s.Reset(); !s.decode(b) {
		s.Reset()
		return ErrDamaged
	}
	return nil
}

func (s *State) decode(b []byte) (ok bool) {
	if len(b) < headerSize || b[0] == 0 || b[0] > version {
		return false
	}
	format, count := b[0], binary.BigEndian.Uint32(b[9:])
	if s.end, b = int64(binary.BigEndian.Uint64(b[1:])), b[headerSize:]; s.end < 0 {
		return false
	}
	if format >= 5 {
		r := &varints{rest: b}
		if s.markersEnd = varint[int64](r); r.bad || s.markersEnd < 0 || s.markersEnd > s.end {
			return false
		}
		b = r.rest
	}
	var before entry
	for range count {
		var e entry
		if format < 4 {
			b, ok = e.decodeFixed(b, format)
		} else {
			b, ok = e.decode(b, &before, s.end)
		}
		if !ok || !s.mayFollow(&e) {
			return false
		}
		if format < 5 && e.coordinator >= 0 {
			s.markersEnd = s.end
		}
		s.enter(&e)
		before = e
	}
	if format < 3 {
		return len(b) == 0
	}
	return s.decodeDecided(b)
}

// mayFollow says whether a decoded producer keeps the invariants, behind those before it.
func (s *State) mayFollow(e *entry) bool {
	_, twice := s.find(e.pid)
	switch last := s.open.last; {
	case twice, e.pid < 0, e.nextSeq < 0, e.first < -1, e.first < 0 && e.count > 0,
		e.txnStart < -1, e.txnStart >= s.end:
		return false
	case last != 0 && e.txnStart <= s.at(last-1).txnStart: // I6; and those without a transaction come first
		return false
	}
	below := int64(-1)
	for _, b := range e.batches[:e.count] {
		if b.lastSeq < 0 || b.delta < 0 || b.lastOffset < 0 || b.lastOffset >= s.end ||
			b.lastOffset-int64(b.delta) <= below { // I1
			return false
		}
		below = b.lastOffset
	}
	return true
}

// decodeDecided reads all that is left.
func (s *State) decodeDecided(b []byte) bool {
	order := binary.BigEndian
	if len(b) < 4 || int64(order.Uint32(b))*decidedSize != int64(len(b)-4) {
		return false
	}
	last := int64(-1)
	for b = b[4:]; len(b) > 0; b = b[decidedSize:] {
		d := decided{int64(order.Uint64(b)), int64(order.Uint64(b[8:])), int64(order.Uint64(b[16:])),
			int16(order.Uint16(b[24:]))}
		if d.pid < 0 || d.first < 0 || d.first >= d.marker || d.marker <= last || d.marker >= s.end {
			return false
		}
		last = d.marker
		s.decided = append(s.decided, d)
	}
	return true
}
