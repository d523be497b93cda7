package producer

import (
	"math"

	"millrace/protocol/batch"
)

// txns are the partition's transactions (KIP-98, KIP-890).
type txns struct {
	open    list // producers with one, by its first offset (I6)
	decided []decided
	guards  map[int64]guard
	given   Guard // the last one
	swept   int64 // when guards last gave way, ms

	markersEnd int64 // none lies from there on
}

// decided is a transaction whose marker may still be cut away.
type decided struct {
	pid    int64
	first  int64
	marker int64 // its offset
	epoch  int16 // before the marker
}

// Guard lets the first batch of a transaction in. Who asked the coordinator about it has one; a
// marker that comes meanwhile takes it away, so that nothing is appended behind its transaction.
//
// The marker may be that of the transaction before. Where each transaction has an epoch of its own the
// coordinator is asked once more then: it tells them apart. That is the lowest bit.
type Guard uint64

const guardAnew Guard = 1

// guard is what is known of a producer whose transaction is being asked about.
type guard struct {
	token  Guard
	epoch  int16
	anew   bool  // sequences of an unknown producer begin at 0: each transaction has an epoch of its own
	lowest int32 // first sequence that has come: one above it is out of order
	since  int64
	takers int // calls of Guard, less those of Unguard
}

// Guard is taken before the coordinator is asked whether the partition belongs to the producer's
// transaction, and given to Check with the answer. anew: the client has an epoch for each
// transaction (transaction.version 2). 0: too many are being asked about, later.
func (s *State) Guard(b Batch, anew bool, now int64) Guard {
	g, asked := s.guards[b.PID]
	switch {
	case !asked && !s.roomForGuard(now):
		return 0
	case !asked:
		if s.guards == nil {
			s.guards = make(map[int64]guard)
		}
		s.given += 2
		g = guard{token: s.given, epoch: b.Epoch, lowest: b.BaseSeq}
	case b.Epoch > g.epoch:
		g.epoch, g.lowest = b.Epoch, b.BaseSeq
	case b.Epoch == g.epoch && follows(g.lowest, b.BaseSeq):
		g.lowest = b.BaseSeq
	}
	g.anew, g.since, g.takers = anew, now, g.takers+1
	s.guards[b.PID] = g
	if anew {
		return g.token | guardAnew
	}
	return g.token
}

// follows says that a sequence comes after another, also across the wrap.
func follows(seq, other int32) bool { return seq != other && step(seq, -other) < 1<<30 }

// When all places are taken, guards give way that nobody has asked for in guardPatience: a client that still wants its
// batch stored sends it again far sooner. They are looked through once in guardSweeps. Both in ms.
const (
	guardPatience = 60_000
	guardSweeps   = 1000
)

func (s *State) roomForGuard(now int64) bool {
	if len(s.guards) >= MaxProducers && max(now-s.swept, s.swept-now) >= guardSweeps {
		s.swept = now
		s.expireGuards(now, guardPatience)
	}
	return len(s.guards) < MaxProducers
}

func (s *State) expireGuards(now, afterMillis int64) {
	for pid, g := range s.guards {
		if now-g.since > afterMillis {
			delete(s.guards, pid)
		}
	}
}

// Unguard gives a guard back after a refusal. Nothing else would until it expires, and such ids would take the places
// of all others. A known producer's batches with sequences keep theirs, for the order of what is sent again.
func (s *State) Unguard(pid int64, token Guard) {
	switch g := s.guards[pid]; {
	case g.token != token&^guardAnew:
	case g.takers > 1:
		g.takers--
		s.guards[pid] = g
	default:
		delete(s.guards, pid)
	}
}

// CheckOwn judges a batch of a transaction that the broker itself writes for a producer: offsets
// of its groups. Such batches have no sequence.
func (s *State) CheckOwn(b Batch, g Guard) Code {
	i, known := s.find(b.PID)
	switch {
	case !known:
		b.BaseSeq = 0
		return s.begins(&b, g)
	case b.Epoch < s.at(i).epoch:
		return StaleEpoch
	case s.at(i).txnStart < 0 || b.Epoch != s.at(i).epoch:
		b.BaseSeq = 0
		return s.guarded(&b, true, g)
	}
	return Accept
}

// guarded judges a batch that would open a transaction. fresh: nothing is known of the
// producer's sequences.
func (s *State) guarded(b *Batch, fresh bool, token Guard) Code {
	if token == 0 {
		return NeedsGuard
	}
	g := s.guards[b.PID]
	switch {
	case g.token != token&^guardAnew && token&guardAnew != 0:
		return NeedsGuard
	case g.token != token&^guardAnew:
		return NotInTxn
	case follows(b.BaseSeq, g.lowest), g.anew && fresh && b.BaseSeq != 0:
		return OutOfOrder
	}
	return Accept
}

// within notes that a batch at offset belongs to a transaction.
func (s *State) within(i int32, offset int64) {
	e := s.at(i)
	if e.txnStart < 0 {
		s.unlink(i)
		e.txnStart = offset
		s.push(i)
	}
	if len(s.guards) > 0 {
		delete(s.guards, e.pid)
	}
}

// Marker is a control batch, which ends a transaction.
type Marker struct {
	PID         int64
	Epoch       int16
	Coordinator int32 // the coordinator's epoch
	Offset      int64
	Timestamp   int64
}

// MarkerOf is what a control batch says of a transaction; false: it ends none.
func MarkerOf(v batch.View) (m Marker, aborts, ok bool) {
	kind := batch.MarkerOf(v)
	m = Marker{PID: v.ProducerID(), Epoch: v.ProducerEpoch(), Coordinator: batch.CoordinatorEpoch(v),
		Offset: v.BaseOffset(), Timestamp: v.MaxTimestamp()}
	return m, kind == batch.Abort, m.PID >= 0 && (kind == batch.Abort || kind == batch.Commit)
}

// CheckMarker judges a marker before it is appended. anew: it has an epoch above that of the
// transaction (transaction.version 2). One that comes again, with nothing open, is accepted.
func (s *State) CheckMarker(m Marker, anew bool) Code {
	i, known := s.find(m.PID)
	if !known {
		return Accept
	}
	e := s.at(i)
	switch {
	case m.Coordinator < e.coordinator:
		return Fenced
	case m.Epoch < e.epoch, anew && m.Epoch == e.epoch && e.txnStart >= 0:
		return StaleEpoch
	}
	return Accept
}

// EndTxn notes an appended marker and returns where the transaction began that it ends, −1: none
// was open.
func (s *State) EndTxn(m Marker, now int64) (first int64) {
	if m.Offset < s.end {
		return -1 // I2
	}
	s.end, s.markersEnd = m.Offset+1, m.Offset+1
	epoch := m.Epoch
	if i, known := s.find(m.PID); known {
		epoch = s.at(i).epoch
	}
	i := s.seen(m.PID, m.Epoch, m.Offset, now)
	e := s.at(i)
	e.coordinator, e.lastTimestamp = m.Coordinator, m.Timestamp
	delete(s.guards, m.PID)
	if first = e.txnStart; first >= 0 {
		s.decided = append(s.decided, decided{m.PID, first, m.Offset, epoch})
		s.close(i)
	}
	return first
}

func (s *State) close(i int32) {
	s.unlink(i)
	s.at(i).txnStart = -1
	s.push(i)
}

// MarkersFrom says whether the log may have had a marker from an offset on, also of a producer that is forgotten.
func (s *State) MarkersFrom(offset int64) bool { return s.markersEnd > max(offset, 0) }

// FirstOpen is where the oldest open transaction began, −1: none is.
func (s *State) FirstOpen() int64 {
	if s.open.first == 0 {
		return -1
	}
	return s.at(s.open.first - 1).txnStart
}

// LastStable is how far all is decided of a log that is committed up to high, which never goes
// back: below it no transaction is open, or ends with a marker that is not committed.
func (s *State) LastStable(high int64) int64 {
	k := 0
	for k < len(s.decided) && s.decided[k].marker < high {
		k++
	}
	if k > 0 {
		s.decided = append(s.decided[:0], s.decided[k:]...)
	}
	stable := int64(math.MaxInt64)
	if s.open.first != 0 {
		stable = s.FirstOpen()
	}
	for _, d := range s.decided {
		stable = min(stable, d.first)
	}
	return min(stable, high)
}

// reopen takes back the markers from end on.
func (s *State) reopen(end int64) {
	for k := len(s.decided) - 1; k >= 0 && s.decided[k].marker >= end; k-- {
		d := s.decided[k]
		s.decided = s.decided[:k]
		i, known := s.find(d.pid)
		if !known {
			i = s.add(d.pid, d.epoch, 0) // forgotten since
			s.at(i).first = d.first
		}
		e := s.at(i)
		e.first = min(e.first, d.first) // it may have been forgotten and have come back
		if e.txnStart >= 0 {
			s.close(i) // one that began behind the marker
		}
		if e.epoch != d.epoch {
			e.epoch, e.count, e.nextSeq = d.epoch, 0, 0
		}
		s.unlink(i)
		e.txnStart = d.first
		s.sortIn(i)
	}
}

// sortIn puts an entry into the list of open transactions.
func (s *State) sortIn(i int32) {
	e, next := s.at(i), s.open.first
	for next != 0 && s.at(next-1).txnStart < e.txnStart {
		next = s.at(next - 1).next
	}
	if next == 0 {
		s.push(i)
		return
	}
	e.prev, e.next = s.at(next-1).prev, next
	s.point(e, i+1, i+1)
}
