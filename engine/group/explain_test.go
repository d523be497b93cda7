package group

import (
	"fmt"
	"testing"
)

// TestExplain asks for the member that holds a group up, in each way in which one can.
func TestExplain(t *testing.T) {
	s := newStage(t, Defaults())
	expect := func(want string) {
		t.Helper()
		got := "nobody"
		if x, _ := s.c.Explain(s.now, "g"); x != nil {
			got = x.State
			for _, m := range x.Late {
				got += fmt.Sprintf(", %s owes %q for %.0f s", s.alias(m.ID), m.Owes, m.Silent)
			}
		}
		if got != want {
			t.Errorf("%s\nnot\n%s", got, want)
		}
	}
	expect("nobody")
	s.run("join a v=3")
	s.run("tick 3s")
	s.run("tick 2s")
	expect(`CompletingRebalance, a#1 owes "assign" for 2 s`)
	s.run("sync a assign=a:x")
	expect("Stable")
	s.run("join b v=3")
	s.run("tick 4s")
	expect(`PreparingRebalance, a#1 owes "join" for 4 s`)
	s.run("leave a")
	s.run("leave b")
	s.run("tick 1m")
	s.run("hb x join")
	s.run("hb y join")
	s.run("tick 2s")
	s.run("hb y")
	s.who["x"], s.who["y"] = "x", "y"
	expect(`Reconciling, x owes "heartbeat" for 2 s, y owes "wait" for 0 s`)
	s.run("hb x")
	expect(`Reconciling, x owes "revoke" for 0 s, y owes "wait" for 0 s`)
}
