package group

import (
	"strings"
	"testing"
)

// While nothing is committed, members that try again and again do not make the group take ever more memory.
func TestRecordsDoNotPileUp(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("set timeout=5s", "join a instance=i1 session=60000", "tick 6s", "hold")
	for range 100 {
		s.run("sync a instance=i1 assign=a:1", "tick 5s", "join a instance=i1 session=60000")
	}
	if len(s.onWay) > overdueRecords {
		t.Errorf("%d records wait", len(s.onWay))
	}
	s.run("durable", "sync a instance=i1 assign=a:2")
	if last := s.lines[len(s.lines)-1]; last != "a sync: NONE 2" {
		t.Error(last)
	}
}

// The group becomes stable before the record that was not sent has failed.
func TestJoinWhoseRecordWasNotSentIsAnswered(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("set timeout=5s", "join a instance=i1 session=60000", "tick 6s", "hold")
	for range overdueRecords {
		s.run("sync a instance=i1 assign=a:1", "tick 5s", "join a instance=i1 session=60000")
	}
	s.run("join b instance=i2 session=60000", "join a instance=i1 session=60000")
	s.run("durable", "sync a instance=i1 assign=a:2", "tick 5s")
	if last := s.lines[len(s.lines)-1]; !strings.HasPrefix(last, "b join: COORDINATOR_NOT_AVAILABLE") {
		t.Error(last)
	}
}
