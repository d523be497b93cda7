package group

import (
	"strings"
	"testing"
)

// lone is a classic group with a static member that has these partitions.
func lone(t *testing.T, has string) *stage {
	o := Defaults()
	o.InitialDelay = 0
	s := newStage(t, o)
	s.run("join a instance=i", "tick 1s", "sync a instance=i assign=a:@"+has)
	return s
}

// The leader has not yet seen that a topic has other partitions, and there will be no leader any more. A static member
// that comes back changes nothing else by which the group would be assigned anew (KAFKA-21647, KAFKA-21649).
func TestUpgradeOfAnOutdatedAssignment(t *testing.T) {
	for has, want := range map[string]string{
		"t0+t1+t2+t3":       "epoch=1 has t[0 1 2 3]",
		"t0+t1":             "epoch=2 has t[0 1 2 3]",
		"t0+t1+t2+t7":       "epoch=2 has t[0 1 2 3]",
		"t0+t1+t2+t3+t4+t5": "epoch=1 has t[0 1 2 3]",
	} {
		if got := lone(t, has).last("hb b join instance=i"); !strings.HasSuffix(got, want) {
			t.Errorf("%s: %s", has, got)
		}
	}
}

// A member that joins need not have the protocol of the last generation (KAFKA-21467).
func TestUpgradeBetweenTwoProtocols(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("join a v=3 protocols=range,sticky", "tick 5s", "sync a assign=a:@t0", "join b v=3 protocols=sticky")
	if got := s.last("hb c join"); !strings.Contains(got, "NONE") {
		t.Error(got)
	}
}

// Epoch 0 means that a member joins: nobody is given it, also while large assignments take a helper (KAFKA-21584).
func TestUpgradeBeforeTheFirstGeneration(t *testing.T) {
	s := newStage(t, Defaults())
	s.topics["t"] = topicRow{s.topics["t"].id, 2000}
	s.run("join a v=3", "hb b join")
	if s.natives["b"].epoch == 0 {
		t.Error(s.lines)
	}
}
