package segment

import (
	"testing"
)

// I12. A checkpoint takes its first log; that gets a batch, then the last log does, and the checkpoint takes that too.
// The journal has neither when the power fails.
func TestCheckpointIsNotAheadOfTheJournal(t *testing.T) {
	const logs = 2 * walkLogs
	r := newRig(t, 0)
	r.topic(1, logs, DefaultConfig())
	r.open()
	s := r.shards[0]
	add := func(i int) { s.AppendLeader(r.log(lapTP(i)), makeBatch(t, 1, 100, r.now.Wall, 1), 1, r.now.Wall) }
	for i := range logs {
		add(i)
	}
	r.settle()
	s.checkpoint.first = true
	if r.turn(); s.checkpoint.state != checkpointWalking {
		t.Fatal("the walk does not take two turns")
	}
	add(0)
	add(logs - 1)
	r.turnsWithout(100, func(e effect) bool { return e.io != nil && s.ops.At(e.io.ID).kind == opCommit })
	r.crash(true)
	r.open()
	if earlier, later := r.log(lapTP(0)).Marks().End, r.log(lapTP(logs-1)).Marks().End; later > earlier {
		t.Errorf("the later batch is there, the earlier one is not: the logs end at %d and %d", earlier, later)
	}
}
