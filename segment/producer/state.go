package producer

import "sort"

// Len is the number of producers known.
func (s *State) Len() int { return int(s.count) }

// Knows says whether the next batch of a producer is judged by its sequence.
func (s *State) Knows(pid int64) bool {
	_, known := s.find(pid)
	return known
}

// End is one behind the last offset noted.
func (s *State) End() int64 { return s.end }

// Reset makes it the state of an empty log, in the same Budget.
func (s *State) Reset() {
	s.budget.count(-s.Len())
	*s = State{member: s.member}
}

// Expire forgets producers not seen for longer than expirationMillis
// (producer.id.expiration.ms). Kafka goes by the newest record's timestamp, which
// forgets a producer of old records at once; this goes by when the batch came.
//
// Who has a transaction open is never forgotten.
func (s *State) Expire(now, expirationMillis int64) {
	for s.idle.first != 0 && now-s.at(s.idle.first-1).seen > expirationMillis {
		s.forget(s.idle.first - 1)
	}
	if s.expireGuards(now, min(expirationMillis, silentMillis)); len(s.guards) == 0 {
		s.guards = nil // a map gives no memory back
	}
	if s.Len() == 0 && len(s.decided) == 0 {
		s.decided = nil // an idle partition costs nothing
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
		e := s.at(i)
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
		case e.first >= end: // forgotten below
		case e.count > 0:
			e.lastTimestamp = e.at(e.count - 1).timestamp
		case e.first >= 0:
			e.cut = true
			uncertain++
		}
	})
	for i := s.count - 1; i >= 0; i-- {
		if s.at(i).first >= end {
			s.forget(i)
		}
	}
	s.end, s.markersEnd = min(s.end, end), min(s.markersEnd, end)
	return uncertain
}

// Cut tells of a batch that was cut. It returns whether its producer is certain by that.
func (s *State) Cut(pid int64, epoch int16, baseSeq int32) bool {
	i, known := s.find(pid)
	if !known || !s.at(i).cut {
		return false
	}
	e := s.at(i)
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

// Each calls f for every producer, in order of id. One that is only awaited has written nothing, and is left out.
func (s *State) Each(f func(Info)) {
	order := make([]int32, 0, s.Len())
	s.each(func(i int32) {
		if e := s.at(i); e.first >= 0 || e.txnStart >= 0 {
			order = append(order, i)
		}
	})
	sort.Slice(order, func(a, b int) bool {
		return s.at(order[a]).pid < s.at(order[b]).pid
	})
	for _, i := range order {
		e := s.at(i)
		lastSeq, lastOffset := int32(-1), int64(-1)
		if e.count > 0 {
			lastSeq, lastOffset = e.at(e.count-1).lastSeq, e.at(e.count-1).lastOffset
		}
		f(Info{PID: e.pid, Epoch: e.epoch, CoordinatorEpoch: e.coordinator, LastSeq: lastSeq,
			LastOffset: lastOffset, LastTimestamp: e.lastTimestamp, TxnStartOffset: e.txnStart})
	}
}
