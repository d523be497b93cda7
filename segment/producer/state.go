package producer

import (
	"encoding/binary"
	"errors"
	"sort"

	"millrace/internal/invariant"
)

// Len is the number of producers known.
func (s *State) Len() int { return len(s.byID) }

// End is one behind the last offset noted.
func (s *State) End() int64 { return s.end }

// Expire forgets producers not seen for longer than expirationMillis
// (producer.id.expiration.ms). Kafka goes by the newest record's timestamp, which
// forgets a producer of old records at once; this goes by when the batch came.
//
// Who has a transaction open is never forgotten.
func (s *State) Expire(now, expirationMillis int64) {
	for s.idle.first != 0 && now-s.entries[s.idle.first-1].seen > expirationMillis {
		s.forget(s.idle.first - 1)
	}
	for pid, g := range s.guards {
		if now-g.since > expirationMillis {
			delete(s.guards, pid)
		}
	}
	if len(s.byID) == 0 && len(s.decided) == 0 && len(s.guards) == 0 && s.entries != nil {
		*s = State{end: s.end, txns: txns{given: s.given}} // an idle partition costs nothing
	}
}

// Truncate takes the state back to what it was when the log ended at end. A producer that was
// not known then is forgotten. Of one that was, and has none of its batches left here, the log
// tells what was to come next: uncertain is how many such there are. For them Cut is called
// with the batches that are cut, in order, until none is left or there are no more.
//
// The window of the others may be shorter than it was. Nobody misses what is gone of it: a
// client has at most Window batches on the way, and the last that came are still here, or cut.
//
// A transaction whose marker is cut is open again.
func (s *State) Truncate(end int64) (uncertain int) {
	s.reopen(end)
	clear(s.guards)
	s.each(func(i int32) {
		e := &s.entries[i]
		e.cut = false
		if e.txnStart >= end {
			s.close(i)
		}
		for e.count > 0 && e.at(e.count-1).lastOffset >= end {
			b := e.at(e.count - 1)
			e.nextSeq = step(b.lastSeq, -b.delta)
			e.count--
		}
		switch {
		case e.first >= end:
			s.forget(i)
		case e.count > 0:
			e.lastTimestamp = e.at(e.count - 1).timestamp
		case e.first >= 0:
			e.cut = true
			uncertain++
		}
	})
	s.end = min(s.end, end)
	return uncertain
}

// Cut tells of a batch that was cut. It returns whether its producer is certain by that.
func (s *State) Cut(pid int64, epoch int16, baseSeq int32) bool {
	i, known := s.byID[pid]
	if !known || !s.entries[i].cut {
		return false
	}
	e := &s.entries[i]
	if e.cut = false; epoch == e.epoch || e.txnStart < 0 { // else its marker was cut before
		e.epoch, e.nextSeq = epoch, baseSeq
	}
	return true
}

// Info is one producer, as DescribeProducers shows it.
type Info struct {
	PID              int64
	Epoch            int16
	CoordinatorEpoch int32 // -1: none
	LastSeq          int32
	LastOffset       int64 // of its last batch, −1: none
	LastTimestamp    int64
	TxnStartOffset   int64 // -1: none
}

// Each calls f for every producer, in order of id.
func (s *State) Each(f func(Info)) {
	order := make([]int32, 0, len(s.byID))
	s.each(func(i int32) { order = append(order, i) })
	sort.Slice(order, func(a, b int) bool {
		return s.entries[order[a]].pid < s.entries[order[b]].pid
	})
	for _, i := range order {
		e := &s.entries[i]
		lastSeq, lastOffset := int32(-1), int64(-1)
		if e.count > 0 {
			lastSeq, lastOffset = e.at(e.count-1).lastSeq, e.at(e.count-1).lastOffset
		}
		f(Info{PID: e.pid, Epoch: e.epoch, CoordinatorEpoch: e.coordinator, LastSeq: lastSeq,
			LastOffset: lastOffset, LastTimestamp: e.lastTimestamp, TxnStartOffset: e.txnStart})
	}
}

const (
	version    = 3 // 2 has no decided transactions, 1 no first offset and no next sequence
	headerSize = 1 + 8 + 4
	entrySize1 = 8 + 2 + 4 + 8 + 8 + 8 + 1
	entrySize  = entrySize1 + 8 + 4
	batchSize  = 4 + 4 + 8 + 8

	decidedSize = 8 + 8 + 8 + 2
)

// ErrDamaged says that bytes are not what Encode wrote.
var ErrDamaged = errors.New("producer: decode: damaged state")

// EncodedSize is how many bytes Encode appends.
func (s *State) EncodedSize() int {
	n := headerSize + 4 + len(s.decided)*decidedSize
	s.each(func(i int32) { n += entrySize + int(s.entries[i].count)*batchSize })
	return n
}

// Encode appends the state to dst; equal histories give equal bytes.
func (s *State) Encode(dst []byte) []byte {
	start := len(dst)
	order := binary.BigEndian
	dst = append(dst, version)
	dst = order.AppendUint64(dst, uint64(s.end))
	dst = order.AppendUint32(dst, uint32(len(s.byID)))
	s.each(func(i int32) {
		e := &s.entries[i]
		dst = order.AppendUint64(dst, uint64(e.pid))
		dst = order.AppendUint16(dst, uint16(e.epoch))
		dst = order.AppendUint32(dst, uint32(e.coordinator))
		dst = order.AppendUint64(dst, uint64(e.lastTimestamp))
		dst = order.AppendUint64(dst, uint64(e.seen))
		dst = order.AppendUint64(dst, uint64(e.txnStart))
		dst = append(dst, e.count)
		dst = order.AppendUint64(dst, uint64(e.first))
		dst = order.AppendUint32(dst, uint32(e.nextSeq))
		for k := range e.count {
			b := e.at(k)
			dst = order.AppendUint32(dst, uint32(b.lastSeq))
			dst = order.AppendUint32(dst, uint32(b.delta))
			dst = order.AppendUint64(dst, uint64(b.lastOffset))
			dst = order.AppendUint64(dst, uint64(b.timestamp))
		}
	})
	dst = order.AppendUint32(dst, uint32(len(s.decided)))
	for _, d := range s.decided {
		dst = order.AppendUint64(dst, uint64(d.pid))
		dst = order.AppendUint64(dst, uint64(d.first))
		dst = order.AppendUint64(dst, uint64(d.marker))
		dst = order.AppendUint16(dst, uint16(d.epoch))
	}
	invariant.Check(len(dst)-start == s.EncodedSize())
	return dst
}

// Decode replaces the state by what Encode wrote. b must be used up exactly; after
// an error the state is empty.
func (s *State) Decode(b []byte) error {
	*s = State{}
	fresh := State{}
	if len(b) < headerSize || b[0] == 0 || b[0] > version {
		return ErrDamaged
	}
	size, ends := entrySize, b[0] < 3
	if b[0] == 1 {
		size = entrySize1
	}
	order := binary.BigEndian
	fresh.end = int64(order.Uint64(b[1:]))
	count := int64(order.Uint32(b[9:]))
	b = b[headerSize:]
	if fresh.end < 0 || count > MaxProducers || count*int64(size) > int64(len(b)) {
		return ErrDamaged
	}
	for range count {
		rest, err := fresh.decodeEntry(b, size)
		if err != nil {
			return err
		}
		b = rest
	}
	if !ends {
		ok := false
		if b, ok = fresh.decodeDecided(b); !ok {
			return ErrDamaged
		}
	}
	if len(b) != 0 {
		return ErrDamaged
	}
	*s = fresh
	return nil
}

func (s *State) decodeDecided(b []byte) (rest []byte, ok bool) {
	order := binary.BigEndian
	if len(b) < 4 || int64(order.Uint32(b))*decidedSize != int64(len(b)-4) {
		return nil, false
	}
	last := int64(-1)
	for b = b[4:]; len(b) > 0; b = b[decidedSize:] {
		d := decided{int64(order.Uint64(b)), int64(order.Uint64(b[8:])), int64(order.Uint64(b[16:])),
			int16(order.Uint16(b[24:]))}
		if d.pid < 0 || d.first < 0 || d.first >= d.marker || d.marker <= last || d.marker >= s.end {
			return nil, false
		}
		last = d.marker
		s.decided = append(s.decided, d)
	}
	return b, true
}

// decodeEntry reads one producer, size bytes and its batches.
func (s *State) decodeEntry(b []byte, size int) (rest []byte, err error) {
	if len(b) < size {
		return nil, ErrDamaged
	}
	order := binary.BigEndian
	pid, n := int64(order.Uint64(b)), b[entrySize1-1]
	_, twice := s.byID[pid]
	if pid < 0 || twice || n > Window || len(b) < size+int(n)*batchSize {
		return nil, ErrDamaged
	}
	i := s.add(pid)
	e := &s.entries[i]
	e.seen, e.txnStart = int64(order.Uint64(b[22:])), int64(order.Uint64(b[30:]))
	if last := s.open.last; e.txnStart < -1 || e.txnStart >= s.end ||
		last != 0 && e.txnStart <= s.entries[last-1].txnStart { // I6; and those without a transaction come first
		return nil, ErrDamaged
	}
	s.push(i)
	e.epoch = int16(order.Uint16(b[8:]))
	e.coordinator = int32(order.Uint32(b[10:]))
	e.lastTimestamp = int64(order.Uint64(b[14:]))
	if size == entrySize {
		e.first, e.nextSeq = int64(order.Uint64(b[entrySize1:])), int32(order.Uint32(b[entrySize1+8:]))
	} else if n > 0 {
		e.first = 0 // it may have been known for ever
	}
	if e.first < -1 || e.nextSeq < 0 || e.first < 0 && n > 0 {
		return nil, ErrDamaged
	}
	b = b[size:]
	for range n {
		m := past{
			lastSeq: int32(order.Uint32(b)), delta: int32(order.Uint32(b[4:])),
			lastOffset: int64(order.Uint64(b[8:])), timestamp: int64(order.Uint64(b[16:])),
		}
		ordered := e.count == 0 || m.lastOffset-int64(m.delta) > e.at(e.count-1).lastOffset
		if m.lastSeq < 0 || m.delta < 0 || m.lastOffset < int64(m.delta) ||
			m.lastOffset >= s.end || !ordered { // I1
			return nil, ErrDamaged
		}
		*e.at(e.count) = m
		e.count++
		b = b[batchSize:]
	}
	if size == entrySize1 && n > 0 {
		e.nextSeq = step(e.at(n-1).lastSeq, 1)
	}
	return b, nil
}
