package producer

import "testing"

func budgetOf(most, partitions int) (*Budget, []State) {
	b, all := &Budget{Most: most}, make([]State, partitions)
	for i := range all {
		b.Join(&all[i])
	}
	return b, all
}

// arrive has n new producers write a batch each. Their ids are its offset.
func arrive(s *State, n int, now int64) {
	for range n {
		s.Note(Batch{PID: s.end, Count: 1, BaseOffset: s.end}, now)
	}
}

func settle(t *testing.T, b *Budget, now int64) {
	t.Helper()
	for n := 0; b.Due(); n++ {
		if b.Trim(now); n > 1000 {
			t.Fatal("trimming does not end")
		}
	}
}

func TestTheSilentGoFirst(t *testing.T) {
	const now = silentMillis + 1
	b, all := budgetOf(1000, 11)
	for i := range 10 {
		arrive(&all[1+i], 20, 0)
	}
	arrive(&all[0], 800, now)
	if b.Trim(now); b.evicted > 0 {
		t.Fatal("evicted within the limit")
	}
	arrive(&all[0], 1, now)
	if settle(t, b, now); all[0].Len() != 801 || b.known != b.goal() || b.active > 0 {
		t.Errorf("%d of the active are left, %+v", all[0].Len(), b.Stats())
	}
}

func TestAFloodSparesOthers(t *testing.T) {
	const most, flooded, each = 100_000, 500, 8
	b, all := budgetOf(most, 5000)
	other := &all[flooded]
	arrive(other, 100, 0)
	for now := range int64(200) {
		for i := range flooded {
			arrive(&all[i], each, now)
			if check(&all[i], 0, 0, 0, 1, now).Code != Duplicate {
				t.Fatal("one that keeps coming is forgotten")
			}
		}
		if b.Trim(now); b.known > most+2*flooded*each {
			t.Fatalf("%d producers", b.known)
		}
	}
	if other.Len() != 100 || b.known < b.goal() || int(b.active) != 200*flooded*each+100-b.known {
		t.Errorf("%d of the others are left, %+v", other.Len(), b.Stats())
	}
}

func TestWhatCannotGoIsAllowedWhileItLasts(t *testing.T) {
	b, all := budgetOf(64, 20)
	for i := range int64(100) {
		all[0].Note(txnBatch(i, 0, 0, i), 0)
	}
	for i := range 19 {
		arrive(&all[1+i], 10, 0)
	}
	if settle(t, b, 0); all[0].Len() != 100 || b.known != 100+19*leastKept {
		t.Fatalf("%d transactions of %d producers", all[0].Len(), b.known)
	}
	for i := range 19 {
		b.Leave(&all[i])
	}
	b.Trim(0)
	arrive(&all[19], 70, 0)
	if settle(t, b, 0); b.known != b.goal() || all[19].Len() != b.known {
		t.Errorf("%d producers are counted as %d", all[19].Len(), b.known)
	}
}

func TestEveryWayInAndOutIsCounted(t *testing.T) {
	b, all := budgetOf(0, 1)
	s := &all[0]
	for i, change := range []func(){
		func() { arrive(s, MaxProducers+5, 0) },
		func() { s.Truncate(100) },
		func() { s.Await(1e6, 0, 9) },
		func() { s.EndTxn(marker(2e6, 0, s.end), 9) },
		func() { s.Expire(9, 1) },
		func() { _ = s.Decode(fleet(6, 7).Encode(nil)) },
		func() { _ = s.Decode(append(s.Encode(nil), 0)) },
	} {
		before := b.known
		if change(); b.known != s.Len() || b.known == before || b.evicted != 5 || b.Due() {
			t.Errorf("change %d: %d producers, counted %d, evicted %d", i, s.Len(), b.known, b.evicted)
		}
	}
}
