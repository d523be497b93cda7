package producer

import (
	"math"

	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/protocol/batch"
)

const (
	// Window is how many batches of a producer are remembered: as many as a client
	// may have in flight (max.in.flight.requests.per.connection ≤ 5).
	Window = 5

	// HeapBytes is about what a producer takes in each of its partitions.
	HeapBytes = 220

	// MaxProducers of one partition: 3 MB of state.
	MaxProducers = 16 << 10
)

// Code is the verdict on a batch.
type Code uint8

const (
	Accept     Code = iota
	Duplicate       // answer as for the original, once LastOffset is durable
	StaleEpoch      // INVALID_PRODUCER_EPOCH
	OutOfOrder      // OUT_OF_ORDER_SEQUENCE_NUMBER
	NeedsGuard      // the first batch of a transaction: the coordinator has to be asked first
	NotInTxn        // INVALID_TXN_STATE
	Fenced          // a marker of an older coordinator: TRANSACTION_COORDINATOR_FENCED
	Crowded         // MaxProducers have a transaction open: later
)

// Verdict of Check. The offsets and the time are the original's, for Duplicate.
type Verdict struct {
	Code       Code
	BaseOffset int64
	LastOffset int64
	Timestamp  int64
}

// Batch is what Check judges and Note remembers. Check does not look at BaseOffset and Timestamp.
type Batch struct {
	PID           int64
	Epoch         int16
	Transactional bool
	BaseSeq       int32
	Count         int32 // last offset - base offset + 1
	BaseOffset    int64
	Timestamp     int64 // the batch's max timestamp
}

// Of is what the header of a batch says.
func Of(v batch.View) Batch {
	return Batch{
		PID: v.ProducerID(), Epoch: v.ProducerEpoch(), Transactional: v.IsTransactional(),
		BaseSeq: v.BaseSequence(), Count: v.LastOffsetDelta() + 1,
		BaseOffset: v.BaseOffset(), Timestamp: v.MaxTimestamp(),
	}
}

// State is one partition's producers. The zero value is empty and ready.
type State struct {
	end  int64 // one behind the last offset noted (I2)
	idle list  // those without a transaction, the longest unseen first
	table
	member
	txns
}

// list is a list of entries, by index + 1; 0 = none.
type list struct{ first, last int32 }

type entry struct {
	pid           int64
	seen          int64 // when a batch or a retry of it came last, broker's wall time
	lastTimestamp int64 // of the last batch
	txnStart      int64 // -1: no transaction open
	first         int64 // offset from which on it is known, -1: it has no batch yet
	coordinator   int32 // epoch of the transaction coordinator, -1
	nextSeq       int32 // that its next batch begins with
	prev, next    int32 // in its list, as index + 1
	epoch         int16
	count         uint8
	head          uint8 // the oldest of batches
	cut           bool  // Truncate has taken all its batches: nextSeq is not certain
	batches       [Window]past
}

// past is a remembered batch.
type past struct {
	lastSeq    int32
	delta      int32 // number of records - 1
	lastOffset int64
	timestamp  int64
}

// step moves a sequence number; behind 2^31-1 comes 0.
func step(seq, by int32) int32 { return int32(uint32(seq+by) & math.MaxInt32) }

func (e *entry) at(i uint8) *past { return &e.batches[(e.head+i)%Window] }

// Check judges a batch with a producer id. now is the broker's wall time: a retry
// is a sign of life. g is what Guard gave for it, 0: nobody was asked.
//
//hot:noalloc
func (s *State) Check(b Batch, g Guard, now int64) Verdict {
	invariant.Check(b.Count > 0)
	i, known := s.find(b.PID)
	if !known {
		return Verdict{Code: s.begins(&b, g)}
	}
	e := s.at(i)
	if b.Epoch < e.epoch {
		return Verdict{Code: StaleEpoch}
	}
	next := int32(0)
	if b.Epoch == e.epoch {
		if d := e.find(step(b.BaseSeq, b.Count-1), b.Count-1); d != nil {
			s.touch(i, now)
			return Verdict{Code: Duplicate, BaseOffset: d.lastOffset - int64(d.delta),
				LastOffset: d.lastOffset, Timestamp: d.timestamp}
		}
		next = e.nextSeq
	}
	if b.Transactional && (e.txnStart < 0 || b.Epoch != e.epoch) {
		if code := s.guarded(&b, e.count == 0, g); code != Accept {
			return Verdict{Code: code}
		}
	}
	switch {
	case b.BaseSeq != next:
		return Verdict{Code: OutOfOrder}
	case !b.Transactional && e.txnStart >= 0:
		return Verdict{Code: NotInTxn}
	}
	return Verdict{}
}

// begins judges the first batch of an unknown producer.
func (s *State) begins(b *Batch, g Guard) Code {
	if s.Len() >= MaxProducers && s.idle.first == 0 {
		return Crowded
	}
	if b.Transactional {
		return s.guarded(b, true, g)
	}
	return Accept
}

// find is the remembered batch that ends with a sequence number, nil: there is none.
func (e *entry) find(lastSeq, delta int32) *past {
	for k := range e.count {
		if b := e.at(k); b.lastSeq == lastSeq && b.delta == delta {
			return b
		}
	}
	return nil
}

// Note remembers an appended batch. It believes what it is told: Check came before,
// now or in an earlier life. What ends at or below an offset noted before is skipped.
func (s *State) Note(b Batch, now int64) {
	invariant.Check(b.PID >= 0 && b.Count > 0)
	lastOffset := b.BaseOffset + int64(b.Count) - 1
	if lastOffset < s.end {
		return // I2
	}
	s.end = lastOffset + 1
	i := s.seen(b.PID, b.Epoch, b.BaseOffset, now)
	e := s.at(i)
	if e.count == Window {
		e.head = (e.head + 1) % Window
		e.count--
	}
	e.lastTimestamp, e.nextSeq = b.Timestamp, step(b.BaseSeq, b.Count)
	*e.at(e.count) = past{lastSeq: step(b.BaseSeq, b.Count-1), delta: b.Count - 1,
		lastOffset: lastOffset, timestamp: b.Timestamp}
	e.count++
	if b.Transactional {
		s.within(i, b.BaseOffset)
	}
}

// seen is the entry of a producer of which a batch lies at offset. Batches of older epochs are
// forgotten.
func (s *State) seen(pid int64, epoch int16, offset, now int64) int32 {
	i, known := s.find(pid)
	if known {
		s.touch(i, now)
	} else {
		i = s.add(pid, epoch, now)
	}
	e := s.at(i)
	if e.epoch != epoch {
		e.epoch, e.count, e.nextSeq = epoch, 0, 0
	}
	if e.first < 0 {
		e.first = offset
	}
	return i
}

// Await notes that the first batch of a producer was refused for a while. Those that are
// on their way behind it are out of order until it comes again: an unknown producer may
// begin with any sequence, so the next one would be taken in its place.
func (s *State) Await(pid int64, epoch int16, now int64) {
	if s.Knows(pid) || s.Len() >= MaxProducers && s.idle.first == 0 {
		return // Check knows what comes next, or takes nobody new
	}
	s.add(pid, epoch, now)
}

// touch notes a sign of life.
func (s *State) touch(i int32, now int64) {
	e := s.at(i)
	e.seen = now
	if e.txnStart < 0 && s.idle.last != i+1 {
		s.unlink(i)
		s.push(i)
	}
}

// of is the list that an entry is in.
func (s *State) of(e *entry) *list {
	if e.txnStart >= 0 {
		return &s.open
	}
	return &s.idle
}

// push puts an entry at the end of its list.
func (s *State) push(i int32) {
	e := s.at(i)
	e.prev, e.next = s.of(e).last, 0
	s.point(e, i+1, i+1)
}

func (s *State) unlink(i int32) {
	e := s.at(i)
	s.point(e, e.next, e.prev)
}

// point sets the links of an entry's neighbours: next of the one before it, prev of the one behind.
func (s *State) point(e *entry, next, prev int32) {
	l := s.of(e)
	if e.prev == 0 {
		l.first = next
	} else {
		s.at(e.prev - 1).next = next
	}
	if e.next == 0 {
		l.last = prev
	} else {
		s.at(e.next - 1).prev = prev
	}
}

// each calls f for every entry; f may move it to another list.
func (s *State) each(f func(i int32)) {
	for _, first := range [...]int32{s.idle.first, s.open.first} {
		for i := first - 1; i >= 0; {
			next := s.at(i).next - 1
			f(i)
			i = next
		}
	}
}

// add makes an entry, if need be in place of the one that was not seen for the longest time (I3).
func (s *State) add(pid int64, epoch int16, now int64) int32 {
	if s.Len() >= MaxProducers && s.idle.first != 0 {
		s.evict(now)
	}
	if mutant.EvictOpen && s.open.first != 0 {
		s.forget(s.open.first - 1)
	}
	return s.enter(&entry{pid: pid, epoch: epoch, seen: now, txnStart: -1, first: -1, coordinator: -1})
}

// enter puts a new entry at the end of its list.
func (s *State) enter(e *entry) int32 {
	i := s.insert(e)
	s.push(i)
	s.budget.count(1)
	return i
}

// forget may give its index to another entry.
func (s *State) forget(i int32) {
	s.budget.count(-1)
	if s.unlink(i); s.remove(i) {
		s.point(s.at(i), i+1, i+1)
	}
}
