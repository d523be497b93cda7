package replication

import (
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/segment/epoch"
)

func TestFence(t *testing.T) {
	for _, c := range []struct {
		known, ours int32
		want        protocol.Code
	}{{-1, 5, 0}, {5, 5, 0}, {4, 5, protocol.FencedLeaderEpoch}, {6, 5, protocol.UnknownLeaderEpoch}} {
		if got := Fence(c.known, c.ours); got != c.want {
			t.Errorf("%d at %d: %v", c.known, c.ours, got)
		}
	}
}

// The rules meet crashes and each other in internal/sim. These are their edges.

func anybody(protocol.NodeID) bool { return true }

func view(version int32, isr ...protocol.NodeID) View {
	return View{Self: 1, PartitionEpoch: version, Replicas: []protocol.NodeID{1, 2, 3}, ISR: isr, Min: 2}
}

func at(millis int) clock.Instant { return clock.Instant(millis) * 1_000_000 }

func TestAloneInSync(t *testing.T) {
	var l Leader
	l.Install(View{Self: 1, Replicas: []protocol.NodeID{1}, ISR: []protocol.NodeID{1}, Min: 1}, Marks{0, 3, 5, 7}, 0)
	if l.High() != 5 || l.Durable(7) != 7 {
		t.Fatal(l.High())
	}
	l.Install(view(1, 1), Marks{0, 7, 7, 9}, 0)
	if l.Durable(9) != 7 || l.Enough() {
		t.Fatalf("committed by too few: %d", l.High())
	}
}

func TestProposedReplicasCount(t *testing.T) {
	var l Leader
	l.Install(view(0, 1, 2), Marks{0, 5, 10, 10}, 0)
	l.Follows(3, 7, 0)
	if isr, propose := l.Wish(0, anybody); propose {
		t.Fatalf("below the start of the epoch: %v", isr)
	}
	l.Follows(2, 10, 0)
	l.Acked(3, 10)
	if isr, _ := l.Wish(0, anybody); !slices.Equal(isr, []protocol.NodeID{2, 3}) {
		t.Fatal(isr)
	}
	l.Durable(20)
	l.Leaves(3, false, 0)
	if isr, propose := l.Wish(0, anybody); l.Acked(2, 20) != 10 || !propose || len(isr) != 1 {
		t.Fatalf("while that may be agreed: High %d, %v", l.High(), isr)
	}
	if l.Install(view(1, 1, 2), Marks{0, 10, 20, 20}, 0); l.High() != 20 {
		t.Fatalf("when it cannot be any more: %d", l.High())
	}
}

func TestShrinkAndComeBack(t *testing.T) {
	var l Leader
	patience := Patience{Lag: time.Second, Absent: time.Second}
	l.Install(view(0, 1, 2, 3), Marks{}, 0)
	l.Follows(2, 0, 0)
	l.Follows(3, 0, 0)
	if !l.Review(at(100), 0, patience, anybody) {
		t.Fatal("an idle partition is not at rest")
	}
	l.Durable(5) // long after
	l.Acked(2, 5)
	for _, step := range []struct {
		millis int
		out    bool
	}{{60_000, false}, {60_900, false}, {61_100, true}} {
		l.Review(at(step.millis), 5, patience, anybody)
		if _, propose := l.Wish(at(step.millis), anybody); propose != step.out || l.High() != 0 {
			t.Fatalf("%+v: %v, High %d", step, propose, l.High())
		}
	}
	l.Install(view(1, 1, 2), Marks{0, 0, 5, 5}, at(61_100))
	l.Acked(3, 5)
	l.Review(at(61_200), 5, patience, anybody)
	_, early := l.Wish(at(61_200), anybody)
	if _, later := l.Wish(at(62_200), anybody); early || !later {
		t.Fatalf("back at once: %v, after a second: %v", early, later)
	}
}

// logOf has a digit for each record: its leader epoch. A dot is a record that is deleted, or compacted away.
func logOf(records string, high int64) Log {
	var epochs epoch.Cache
	for i, r := range records {
		if r != '.' {
			epochs.Assign(r-'0', int64(i))
		}
	}
	end, kept := int64(len(records)), strings.TrimLeft(records, ".")
	return Log{Marks: Marks{end - int64(len(kept)), high, end, end}, Epochs: &epochs, Compacted: strings.Contains(kept, ".")}
}

func TestDivergence(t *testing.T) {
	for _, c := range []struct {
		what, leader, follower string
		high                   int64
		unclean                int32
		kept                   string
		verdict                Verdict
	}{
		{"behind", "00112", "001", 1, 0, "001", Follow},
		{"ahead of a leader that has not written", "001", "00111", 2, 0, "001", Follow},
		{"in two steps (KIP-279)", "00224", "01133", 1, 0, "0", Follow},
		{"all is deleted", "....11", "00", 2, 0, "00", Restart},
		{"its epoch is compacted away", "00...22", "0011", 3, 0, "001", Follow},
		{"where they part is", "00...22", "0000", 1, 0, "0", Follow},
		{"it ends in a gap", "0.1122", "0...", 4, 0, "0...", Follow},
		{"the leader has lost records", "02", "000", 3, 0, "000", Conflict},
		{"by an unclean election", "02", "000", 3, 2, "0", Follow},
	} {
		leader, verdict := logOf(c.leader, int64(len(c.leader))), Diverge
		for round := 0; verdict == Diverge && round < 5; round++ {
			g, to := logOf(c.follower, min(c.high, int64(len(c.follower)))), int64(0)
			g.Unclean = c.unclean
			if verdict, to = g.Take(leader.Answer(g.Want(), false)); verdict == Diverge {
				c.follower = c.follower[:to]
			}
		}
		if verdict != c.verdict || c.follower != c.kept {
			t.Errorf("%s: verdict %d with %q", c.what, verdict, c.follower)
		}
	}
}

// Logs whose epochs agree may have different pasts, unless the follower is known to have all that is committed.
func TestOtherPasts(t *testing.T) {
	var second epoch.Cache
	second.Assign(2, 3)
	half := logOf("0.0", 3)
	half.Purged = 9
	for what, c := range map[string]struct {
		leader Log
		want   Want
	}{
		"the leader has no record":   {Log{Marks: Marks{3, 3, 3, 3}, Epochs: &second}, Want{3, 1, 2}},
		"the leader is half a copy":  {half, Want{3, 0, 0}},
		"the follower has no record": {logOf("02222", 5), Want{3, -1, 0}},
	} {
		if a, b := c.leader.Answer(c.want, false), c.leader.Answer(c.want, true); a.Verdict != Restart ||
			b.Verdict != Follow {
			t.Errorf("%s: %+v, to a candidate %+v", what, a, b)
		}
	}
}

// Gaps are no excuse for a leader that lacks what a candidate has committed.
func TestConflictInACompactedLog(t *testing.T) {
	if a := logOf("0.2222", 6).Answer(Want{5, 0, 5}, true); a.Verdict != Conflict {
		t.Errorf("%+v", a)
	}
}
