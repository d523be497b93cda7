package share

import (
	"fmt"
	"math"
	"testing"

	"millrace/protocol"
)

func TestSessions(t *testing.T) {
	s := Sessions{Max: 1}
	a, b := SessionKey{"g", "a"}, SessionKey{"g", "b"}
	one, two := protocol.TopicPartition{Partition: 1}, protocol.TopicPartition{Partition: 2}
	list := func(tp ...protocol.TopicPartition) []protocol.TopicPartition { return tp }
	open := func(k SessionKey, epoch int32, acks bool, want protocol.Code) *Session {
		t.Helper()
		n, code := s.Open(k, epoch, list(one), nil, acks)
		if code != want {
			t.Errorf("%v at %d: %v, not %v", k, epoch, code, want)
		}
		return n
	}
	open(a, 1, false, protocol.ShareSessionNotFound)
	open(a, Final, false, protocol.ShareSessionNotFound)
	open(a, Initial, true, protocol.InvalidRequest)
	first := open(a, Initial, false, protocol.None)
	open(b, Initial, false, protocol.ShareSessionLimitReached)
	open(a, 2, false, protocol.InvalidShareSessionEpoch)
	open(a, 1, true, protocol.None)
	if _, code := s.Acknowledge(a, Initial); code != protocol.InvalidShareSessionEpoch {
		t.Error(code)
	}
	if _, code := s.Acknowledge(a, 2); code != protocol.None {
		t.Error(code)
	}
	if n, _ := s.Open(a, 3, list(two), list(one), false); len(n.Turn(0)) != 1 || len(n.Touched) != 2 ||
		n.Turn(0)[0].TP != two {
		t.Errorf("%+v", n)
	}
	if first.epoch = math.MaxInt32; first.next(math.MaxInt32) != protocol.None || first.epoch != 1 {
		t.Errorf("after the last epoch comes %d", first.epoch)
	}
	again := open(a, Initial, false, protocol.None)
	if len(again.Touched) != 2 || s.End(first) || !s.End(again) || s.Len() != 0 {
		t.Error("the sessions are not what they should be")
	}
}

// What is over is counted no more, and its connection may stay for ever.
func TestHolderHasNoSessionThatIsOver(t *testing.T) {
	s, h := Sessions{Max: 9}, new(Holder)
	for _, member := range []string{"a", "b", "c"} {
		n, _ := s.Open(SessionKey{"g", member}, Initial, nil, nil, false)
		h.Hold(n)
	}
	s.End(h.Sessions()[0])
	s.Open(SessionKey{"g", "b"}, Initial, nil, nil, false) // on another connection
	if left := h.Sessions(); len(left) != 1 || left[0].Member != "c" {
		t.Error(left)
	}
}

func TestTheLargestSessionGivesWay(t *testing.T) {
	s, wide := Sessions{Max: 99, Cores: 1}, make([]protocol.TopicPartition, mostPartitions)
	for i := range wide {
		wide[i].Partition = int32(i)
	}
	for i := range mostTogether / mostPartitions {
		if n, _ := s.Open(SessionKey{"wide", fmt.Sprint(i)}, Initial, wide, nil, false); s.Excess(n) != nil {
			t.Fatal("there is no room for", i)
		}
	}
	small, _ := s.Open(SessionKey{"g", "m"}, Initial, wide[:1], nil, false)
	if n := s.Excess(small); n == nil || n.Group != "wide" || !s.End(n) || s.Excess(small) != nil {
		t.Errorf("it is %v", n.SessionKey)
	}
}
