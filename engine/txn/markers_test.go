package txn

import (
	"testing"
	"time"

	"millrace/protocol"
)

// TestMarkerCodes: what passes is tried again, later each time; what is final is not.
func TestMarkerCodes(t *testing.T) {
	for _, c := range []struct {
		code protocol.Code
		want Status
	}{
		{protocol.NotLeaderOrFollower, CompleteCommit}, {protocol.NotEnoughReplicas, CompleteCommit},
		{protocol.CoordinatorLoadInProgress, CompleteCommit}, {protocol.UnknownTopicOrPartition, CompleteCommit},
		{protocol.InvalidProducerEpoch, CompleteCommit}, {protocol.TransactionCoordinatorFenced, PrepareCommit},
	} {
		s := newStage(t, Defaults())
		as := s.init("x")
		s.add("x", as, "t", 0, 1)
		s.mute = true
		s.end(4, "x", as, true)
		for range 4 {
			n := len(s.markers)
			for range n {
				s.mark(c.code)
				s.settle()
			}
			if len(s.markers) != 0 {
				t.Fatalf("%v: not a moment's rest", c.code)
			}
			s.tick(6 * time.Second)
		}
		s.free()
		if got := s.state("x").status; got != c.want {
			t.Errorf("%v: %v", c.code, got)
		}
		s.c.Marked(s.now, 1, protocol.None, &s.out) // late, and twice
		s.start()                                   // the next coordinator carries it out
		if got := s.state("x").status; got != CompleteCommit {
			t.Errorf("%v: %v after a restart", c.code, got)
		}
		s.check()
	}
}

func TestMarkersFollowANewLeaderAtOnce(t *testing.T) {
	s := newStage(t, Defaults())
	as := s.init("x")
	s.add("x", as, "t", 0)
	s.mute = true
	s.end(4, "x", as, true)
	for range 6 {
		s.mark(protocol.NotLeaderOrFollower)
		s.tick(markerPauseMax)
	}
	s.mark(protocol.NotLeaderOrFollower)
	s.c.TopicsChanged(s.now, func(id protocol.TopicID) bool { return id == s.topics["u"].id })
	if s.tick(time.Second); len(s.markers) != 0 {
		t.Fatal("another topic has ended the pause")
	}
	s.c.TopicsChanged(s.now, func(id protocol.TopicID) bool { return id == s.topics["t"].id })
	if s.tick(0); len(s.markers) != 1 {
		t.Fatal("the pause goes on")
	}
	s.mark(protocol.NotLeaderOrFollower) // it has yet to hear of it
	if s.tick(markerPause); len(s.markers) != 1 {
		t.Fatal("the next pause is a long one")
	}
}
