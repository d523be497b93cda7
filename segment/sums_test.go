package segment

import (
	"testing"

	"millrace/segment/beside"
	"millrace/segment/checksum"
	"millrace/segment/partdir"
)

// filled opens a log of several segments, all of which are in files, and stops cleanly.
func filled(t *testing.T, seed uint64) *rig {
	r := newRig(t, seed)
	cfg := DefaultConfig()
	cfg.SegmentBytes = 300 << 10
	r.topic(1, 1, cfg)
	r.open()
	for range 400 {
		add(r, 1+r.rng.IntN(8), 40+r.rng.IntN(1500))
		if r.rng.IntN(8) == 0 {
			r.settle()
		}
	}
	r.settle()
	return r
}

// add appends a batch of records, when there is room for it.
func add(r *rig, count, size int) {
	r.t.Helper()
	s, l := r.shardOf(firstTP), r.log(firstTP)
	v := makeBatch(r.t, count, size, r.now.Wall, uint64(l.Marks().End))
	for range 1000 {
		if s.Admit(len(v)) == Admitted {
			s.AppendLeader(l, v, 1, r.now.Wall)
			return
		}
		r.turn()
		r.perform(len(r.waiting))
	}
	r.t.Fatal("never admitted")
}

// TestSumsAreThere: every piece of every segment has a right sum, at once, after a clean
// stop and after a crash.
func TestSumsAreThere(t *testing.T) {
	for seed := range uint64(6) {
		r := filled(t, seed)
		checkSums(t, r)
		if seed%2 == 0 {
			r.stop()
		} else {
			r.crash(seed%4 == 1)
		}
		r.open()
		checkSums(t, r)
		for range 40 {
			add(r, 3, 700)
		}
		r.settle()
		checkSums(t, r)
	}
}

// checkSums reads every segment as a cold reader would.
func checkSums(t *testing.T, r *rig) {
	t.Helper()
	l := r.log(firstTP)
	all := r.readAll(l, l.Marks().Start, l.Marks().End, 1<<20)
	sealed := 0
	for _, g := range l.segs {
		id, read := l.sumID(g.base), g.sideReader()
		have := read.Load(&r.shards[0].shared.owners, r.fs, beside.ForConsumer)
		if have.Err != nil || len(have.Broken) > 0 {
			t.Fatal(have.Err, have.Broken)
		}
		if g.finished() {
			sealed++
			b, err := r.fs.ReadFile(g.path(partdir.Sums))
			if err != nil {
				t.Fatal(err)
			}
			if _, _, rule := checksum.ParseSealed(id, b); rule != "" {
				t.Fatalf("%s: %s", g.path(partdir.Sums), rule)
			}
		}
		for pos := int64(0); pos < g.size; {
			p, ok := g.side.Piece(&have.Tables, pos, g.size, g.end)
			if !ok || p.Begin != pos {
				t.Fatalf("segment %d: the piece at %d is %+v, %v", g.base, pos, p, ok)
			}
			if rule := checksum.Check(id, p, all[p.Begin:p.End]); rule != "" {
				t.Fatalf("segment %d: %+v: %s", g.base, p, rule)
			}
			pos = p.End
		}
		all = all[g.size:]
	}
	if len(l.segs) > 3 && sealed == 0 {
		t.Fatal("no segment is sealed")
	}
}
