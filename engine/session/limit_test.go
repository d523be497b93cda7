package session

import (
	"testing"

	"millrace/protocol"
)

func TestPartitionLimit(t *testing.T) {
	o := options()
	o.MaxPartitions = 4
	x := newTester(t, o)
	a := x.must(request{want: []string{"a-0", "a-1", "a-2"}})
	x.answer(a, quiet)
	b := x.must(request{want: []string{"b-0", "b-1"}})
	if b.ID() != 0 {
		t.Fatal("over the limit")
	}
	x.answer(b, quiet)
	x.answer(x.must(request{id: a.ID(), epoch: 1, want: []string{"a-3"}}), quiet)
	x.refused(request{id: a.ID(), epoch: 2, want: []string{"a-4"}},
		protocol.FetchSessionIdNotFound)
	if s := x.c.Stats(); s.Partitions != 0 {
		t.Fatalf("stats %+v", s)
	}
}

// Sessions of dead clients give way to a new one, and to one that grows, although slots are free.
func TestStaleSessionsLeaveTheirPartitions(t *testing.T) {
	o := options()
	o.MaxPartitions, o.Slots = 4, 100
	x := newTester(t, o)
	open := func(want ...string) int32 {
		s := x.must(request{want: want})
		x.answer(s, quiet)
		return s.ID()
	}
	open("a-0", "a-1", "a-2")
	x.now = x.now.Add(2 * o.EvictAfter)
	b := open("b-0", "b-1")
	if b == 0 || open("a-0", "a-1") == 0 {
		t.Fatal("no session")
	}
	x.now = x.now.Add(2 * o.EvictAfter)
	x.answer(x.must(request{id: b, epoch: 1, want: []string{"b-2"}}), quiet)
	if s := x.c.Stats(); s.Partitions != 3 {
		t.Errorf("%+v", s)
	}
}
