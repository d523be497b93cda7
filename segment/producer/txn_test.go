package producer

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"
)

func txnBatch(pid int64, epoch int16, seq int32, base int64) Batch {
	return Batch{PID: pid, Epoch: epoch, Transactional: true, BaseSeq: seq, Count: 1, BaseOffset: base}
}

func marker(pid int64, epoch int16, offset int64) Marker {
	return Marker{PID: pid, Epoch: epoch, Coordinator: 1, Offset: offset}
}

// TestFirstOfTransaction: the first batch of a transaction needs a guard, the next ones do not.
func TestFirstOfTransaction(t *testing.T) {
	var s State
	want := func(what string, b Batch, g Guard, code Code) {
		t.Helper()
		if got := s.Check(b, g, 0).Code; got != code {
			t.Errorf("%s: %v, want %v", what, got, code)
		}
	}
	want("nobody was asked", txnBatch(1, 0, 0, 0), 0, NeedsGuard)
	g := s.Guard(txnBatch(1, 0, 0, 0), true, 0)
	if again := s.Guard(txnBatch(1, 0, 3, 0), true, 0); again != g {
		t.Errorf("a second guard: %v beside %v", again, g)
	}
	want("a later batch first", txnBatch(1, 0, 3, 0), g, OutOfOrder)
	want("an old guard", txnBatch(1, 0, 0, 0), g+2, NeedsGuard)
	want("asked", txnBatch(1, 0, 0, 0), g, Accept)
	s.Note(txnBatch(1, 0, 0, 0), 0)
	want("the next", txnBatch(1, 0, 1, 1), 0, Accept)
	want("again", txnBatch(1, 0, 0, 0), 0, Duplicate)
	want("outside", Batch{PID: 1, BaseSeq: 1, Count: 1}, 0, NotInTxn)
	s.EndTxn(marker(1, 1, 1), 0)
	want("behind the marker", txnBatch(1, 0, 1, 2), 0, StaleEpoch)
	want("the next transaction with the old guard", txnBatch(1, 1, 0, 2), g, NeedsGuard)
	g = s.Guard(txnBatch(1, 1, 0, 2), true, 0)
	s.EndTxn(marker(1, 2, 2), 0) // its producer was fenced while the coordinator was asked
	want("a marker came meanwhile", txnBatch(1, 2, 0, 3), g, NeedsGuard)
	g = s.Guard(txnBatch(1, 2, 0, 3), false, 0)
	s.EndTxn(marker(1, 2, 3), 0)
	want("and nothing tells its transaction from the next", txnBatch(1, 2, 0, 4), g, NotInTxn)

	g = s.Guard(txnBatch(2, 0, 7, 3), true, 0)
	want("an epoch of its own begins at 0", txnBatch(2, 0, 7, 3), g, OutOfOrder)
	g = s.Guard(txnBatch(3, 0, 7, 3), false, 0)
	want("an expired producer of old", txnBatch(3, 0, 7, 3), g, Accept)
}

func TestMarkers(t *testing.T) {
	var s State
	s.Note(txnBatch(1, 5, 0, 0), 0)
	for _, c := range []struct {
		what  string
		m     Marker
		anew  bool
		wants Code
	}{
		{"same epoch", marker(1, 5, 1), false, Accept},
		{"same epoch, where each transaction has its own", marker(1, 5, 1), true, StaleEpoch},
		{"next epoch", marker(1, 6, 1), true, Accept},
		{"old epoch", marker(1, 4, 1), false, StaleEpoch},
		{"unknown producer", marker(2, 0, 1), true, Accept},
	} {
		if got := s.CheckMarker(c.m, c.anew); got != c.wants {
			t.Errorf("%s: %v, want %v", c.what, got, c.wants)
		}
	}
	if first := s.EndTxn(marker(1, 6, 1), 0); first != 0 {
		t.Errorf("the transaction began at %d", first)
	}
	if got := s.CheckMarker(marker(1, 6, 2), true); got != Accept {
		t.Errorf("the marker again: %v", got)
	}
	if first := s.EndTxn(marker(1, 6, 2), 0); first != -1 {
		t.Errorf("the marker again ends one that began at %d", first)
	}
	old := marker(1, 7, 3)
	old.Coordinator = 0
	if got := s.CheckMarker(old, true); got != Fenced {
		t.Errorf("an older coordinator: %v", got)
	}
}

// TestOpenStays: whoever has a transaction open is neither expired nor put out by others.
func TestOpenStays(t *testing.T) {
	var s State
	for i := range int64(MaxProducers) {
		s.Note(txnBatch(i, 0, 0, i), i)
	}
	s.Expire(1<<40, 1)
	if s.Len() != MaxProducers || s.FirstOpen() != 0 {
		t.Fatalf("%d are left, the first of %d", s.Len(), s.FirstOpen())
	}
	one := Batch{PID: MaxProducers, Count: 1, BaseOffset: MaxProducers + 1}
	if got := s.Check(one, 0, 0).Code; got != Crowded {
		t.Errorf("one more: %v", got)
	}
	s.EndTxn(marker(7, 0, MaxProducers), 0)
	if got := s.Check(one, 0, 0).Code; got != Accept {
		t.Errorf("one more when one has ended: %v", got)
	}
	s.Note(one, 0)
	if s.Len() != MaxProducers || s.Check(txnBatch(7, 0, 0, 0), 0, 0).Code != NeedsGuard {
		t.Error("not the one that has ended made room")
	}
}

// record is a batch or a marker of a log.
type record struct {
	Batch
	end bool
}

// stable is how far a log is decided, by a plain reading.
func stable(log []record, high int64) int64 {
	open, least := map[int64]int64{}, high
	for _, r := range log {
		first, is := open[r.PID]
		switch {
		case !r.end && r.Transactional && !is:
			open[r.PID] = r.BaseOffset
		case r.end && is:
			if delete(open, r.PID); r.BaseOffset >= high {
				least = min(least, first)
			}
		}
	}
	for _, first := range open {
		least = min(least, first)
	}
	return least
}

// TestLastStable compares with a plain reading while markers become committed, the log is cut above
// what is, and the state is written and read back.
func TestLastStable(t *testing.T) {
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 3))
		var s State
		var log []record
		epochs, seqs := map[int64]int16{}, map[int64]int32{}
		high, end := int64(0), int64(0)
		for step := range 200 {
			pid := rng.Int64N(5)
			switch rng.IntN(10) {
			case 0, 1, 2: // each second producer has an epoch for each transaction
				if pid%2 == 0 {
					epochs[pid]++
					seqs[pid] = 0
				}
				log = append(log, record{Batch{PID: pid, Epoch: epochs[pid], BaseOffset: end}, true})
				s.EndTxn(marker(pid, epochs[pid], end), int64(step))
				end++
			case 3:
				high += rng.Int64N(end - high + 1)
			case 4:
				if cut := high + rng.Int64N(end-high+1); cut < end && rng.IntN(3) == 0 {
					s.Truncate(cut)
					for end = cut; len(log) > 0 && log[len(log)-1].BaseOffset >= cut; log = log[:len(log)-1] {
						epochs[log[len(log)-1].PID] += 10 // nobody goes on with what was cut
						seqs[log[len(log)-1].PID] = 0
					}
				}
			case 5:
				enc := s.Encode(nil)
				s = State{}
				if err := s.Decode(enc); err != nil || !bytes.Equal(enc, s.Encode(nil)) {
					t.Fatalf("seed %d, step %d: %v", seed, step, err)
				}
			default:
				b := txnBatch(pid, epochs[pid], seqs[pid], end)
				log = append(log, record{b, false})
				s.Note(b, int64(step))
				seqs[pid]++
				end++
			}
			if got, want := s.LastStable(high), stable(log, high); got != want {
				t.Fatalf("seed %d, step %d: stable up to %d, want %d (high %d, end %d)", seed, step, got, want, high, end)
			}
		}
	}
}

// A marker is never refused for want of room.
func TestMarkerBesideTheMostTransactions(t *testing.T) {
	var s State
	for i := range int64(MaxProducers) {
		s.Note(txnBatch(i, 0, 0, i), i)
	}
	s.EndTxn(marker(MaxProducers, 0, MaxProducers), 0)
	if err := s.Decode(s.Encode(nil)); err != nil || s.Len() != MaxProducers+1 {
		t.Fatalf("%d producers: %v", s.Len(), err)
	}
}

func TestMarkersOutlastTheirProducers(t *testing.T) {
	var s State
	if s.Note(txnBatch(1, 0, 0, 0), 0); s.MarkersFrom(0) {
		t.Error("before the first")
	}
	s.EndTxn(marker(1, 0, 1), 0)
	noted(&s, 2, 0, 0, 1, 2)
	s.LastStable(3)
	s.Expire(1<<40, 1)
	if err := s.Decode(s.Encode(nil)); err != nil || s.Len() > 0 || !s.MarkersFrom(1) || s.MarkersFrom(2) {
		t.Errorf("%d producers, markers end at %d: %v", s.Len(), s.markersEnd, err)
	}
}

func TestAStrangerGivesOnlyItsOwnGuardBack(t *testing.T) {
	var s State
	b := txnBatch(1, 0, 0, 0)
	earlier := s.Guard(b, false, 0)
	s.EndTxn(marker(1, 0, 0), 0)
	own := s.Guard(b, false, 0)
	s.Unguard(1, earlier)
	s.Unguard(1, s.Guard(b, true, 0))
	if got := s.Check(b, own, 0).Code; got != Accept {
		t.Error(got)
	}
}

// A cut takes a marker back whose producer was forgotten, and came back with the same marker.
func TestReopenedOfAReturnedProducer(t *testing.T) {
	var s State
	s.Note(txnBatch(1, 0, 0, 10), 0)
	s.EndTxn(marker(1, 0, 11), 0)
	s.Expire(1000, 1)
	s.EndTxn(marker(1, 0, 12), 1000)
	if s.Truncate(11); s.FirstOpen() != 10 {
		t.Errorf("the first open transaction begins at %d", s.FirstOpen())
	}
}

// Guards that nobody asks for again make room, whatever the coordinator has said of them.
func TestAbandonedGuardsMakeRoom(t *testing.T) {
	var s State
	for pid := range int64(MaxProducers) {
		s.Guard(txnBatch(pid, 0, 0, 0), false, 0)
	}
	retried, newcomer := txnBatch(1, 0, 0, 0), txnBatch(MaxProducers, 0, 0, 0)
	kept := s.Guard(retried, false, guardPatience)
	if s.Guard(newcomer, false, guardPatience) != 0 {
		t.Error("a guard gave way too soon")
	}
	if s.Guard(newcomer, false, guardPatience+guardSweeps) == 0 {
		t.Error("none gave way")
	}
	if got := s.Check(retried, kept, 0).Code; got != Accept {
		t.Error("the one in use:", got)
	}
}

// The second batch of a transaction may have the lower sequence: it has wrapped.
func TestGuardAcrossTheWrap(t *testing.T) {
	var s State
	first, second := txnBatch(1, 0, math.MaxInt32, 0), txnBatch(1, 0, 0, 0)
	g := s.Guard(first, false, 0)
	s.Guard(second, false, 0)
	if a, b := s.Check(first, g, 0).Code, s.Check(second, g, 0).Code; a != Accept || b != OutOfOrder {
		t.Error(a, b)
	}
}
