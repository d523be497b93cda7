package journal

import "testing"

// A core sleeps while commits gather, and no completion wakes it then.
func TestNothingGathersBehindZeros(t *testing.T) {
	w := newWalk(t, 0)
	w.open(1)
	j := &w.j
	j.Append(&w.logs[0], &Entry{Kind: Start}, nil, 0, 0)
	j.pace = pace{timed: paceSure, pipelined: 1, peak: 100, mean: paceMost}
	if !j.Gathers() {
		t.Fatal("the commit is in a hurry")
	}
	if j.erasing = j.cur; j.Gathers() {
		t.Errorf("it waits for the clock, until %v", j.Next(false))
	}
}
