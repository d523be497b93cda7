package segment

import (
	"testing"

	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/checksum"
)

// Where time stands still for a MB, a search does not go through all that.
func TestFindAmongEqualTimes(t *testing.T) {
	c := newSmallBatches(t, vfs.UsualPages)
	s := homeOf(c.log)
	for want := int64(0); want < c.log.Marks().End; want += sameTime {
		before := s.Stats().ColdChecked
		res := c.await(s, s.FindTime(c.log, c.times[want]-want%3))
		if checked := s.Stats().ColdChecked - before; res.Offset != want || checked > 3*checksum.PieceBytes {
			t.Errorf("%+v after %d bytes, want offset %d", res, checked, want)
		}
	}
	c.stop()
}

// However slow helpers are, only so many copies of batches wait for them.
func TestManyFindsTakeTurns(t *testing.T) {
	r := newRig(t, 0)
	r.topic(1, 1, DefaultConfig())
	r.open()
	l := r.log(firstTP)
	r.put(l, makeBatch(t, 1, findInPlace, r.now.Wall, 1))
	r.settle()
	s, ids := homeOf(l), make([]uint32, 5*findsAtOnce)
	for i := range ids {
		ids[i] = s.FindMaxTime(l)
		r.turn()
	}
	if len(r.waiting) != findsAtOnce {
		t.Errorf("%d jobs wait", len(r.waiting))
	}
	for _, id := range ids {
		if res := r.await(s, id); res.Code != protocol.None || res.Offset != 0 {
			t.Fatal(res)
		}
	}
	r.stop()
}

// The record with the greatest time is searched once, until there is a newer one or the log is cut.
func TestMaxTimeIsKept(t *testing.T) {
	r := newRig(t, 0)
	r.topic(1, 1, DefaultConfig())
	r.open()
	l := r.log(firstTP)
	s, begin := homeOf(l), r.now.Wall
	put := func(after, want int64, searches int) {
		t.Helper()
		r.put(l, makeBatch(t, 1, 100, begin+after, 1))
		r.settle()
		id := s.FindMaxTime(l)
		n := s.rd.finds.running
		if res := r.await(s, id); res.Offset != want || n != searches {
			t.Errorf("%+v by %d searches, want offset %d by %d", res, n, want, searches)
		}
	}
	put(5, 0, 1)
	put(5, 0, 0)
	put(9, 2, 1)
	put(7, 2, 0)
	s.Truncate(l, 1)
	r.settle()
	put(9, 1, 1)
	r.stop()
}
