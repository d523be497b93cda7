package streams

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

type copartition = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup

// joins is a word count whose first subtopology reads in, left and right, and joins those that the groups say.
func joins(groups ...[]int16) shape {
	return func(s *script) *kmsg.StreamsGroupHeartbeatRequestTopology {
		v := words(s)
		first := &v.Subtopologies[0]
		first.SourceTopics = append(first.SourceTopics, "left", "right")
		for _, places := range groups {
			first.CopartitionGroups = append(first.CopartitionGroups, copartition{SourceTopics: places})
		}
		return v
	}
}

// Kafka Streams has copartitioned topics in sets, whose order may be another in each process.
func TestTopologyInAnotherOrderIsTheSame(t *testing.T) {
	first := joins([]int16{1, 0}, []int16{1, 2})
	backward := func(s *script) *kmsg.StreamsGroupHeartbeatRequestTopology {
		v := first(s)
		slices.Reverse(v.Subtopologies)
		return v
	}
	for name, c := range map[string]struct {
		shape shape
		want  protocol.Code
	}{
		"topics":        {joins([]int16{0, 1}, []int16{2, 1}), protocol.None},
		"groups":        {joins([]int16{1, 2}, []int16{1, 0}), protocol.None},
		"subtopologies": {backward, protocol.None},
		"other topics":  {joins([]int16{1, 0}, []int16{0, 2}), protocol.InvalidRequest},
		"fewer groups":  {joins([]int16{1, 0}), protocol.InvalidRequest},
	} {
		s, players := newStage(t), &script{people: map[string]*player{}, shape: first}
		s.heartbeat(players.request("a"))
		players.shape = c.shape
		if got := protocol.Code(s.heartbeat(players.request("b")).ErrorCode); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
