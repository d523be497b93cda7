package streams

import (
	"fmt"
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

// queried is an application of a and b, which have endpoints.
type queried struct {
	*stage
	players *script
	known   map[string]string // to each of them: how many partitions of each topic are at some endpoint
}

func newQueried(t *testing.T) *queried {
	q := &queried{newStage(t), &script{people: map[string]*player{}, shape: joins()}, map[string]string{}}
	for name, partitions := range map[string]int32{"in": 2, "left": 1, "right": 1} {
		q.set(name, partitions)
	}
	q.settle()
	return q
}

func (q *queried) tell(name string) {
	r, p := q.players.request(name), q.players.who(name)
	r.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: name, Port: 80}
	resp := q.heartbeat(r)
	if p.epoch, p.endpoint = resp.MemberEpoch, resp.EndpointInformationEpoch; resp.ActiveTasks != nil {
		p.has[0] = resp.ActiveTasks
	}
	if resp.PartitionsByUserEndpoint == nil {
		return
	}
	counts := map[string]int{}
	for _, e := range resp.PartitionsByUserEndpoint {
		for _, t := range e.ActivePartitions {
			counts[t.Topic] += len(t.Partitions)
		}
	}
	q.known[name] = fmt.Sprint(counts)
}

func (q *queried) settle() {
	for range 4 {
		q.sleep(ms(2000))
		q.tell("a")
		q.tell("b")
	}
}

func (q *queried) knows(name, want string) {
	q.t.Helper()
	if q.known[name] != want {
		q.t.Errorf("%s knows of %s, not %s", name, q.known[name], want)
	}
}

// No task moves, and a query for a key of the new partition would find no host.
func TestEndpointsFollowASmallerTopicThatGrows(t *testing.T) {
	q := newQueried(t)
	q.knows("b", "map[in:2 left:1 right:1 words:2]")
	q.set("left", 2)
	q.settle()
	q.knows("b", "map[in:2 left:2 right:1 words:2]")
}

// It is back before there are new targets, so no task moves.
func TestEndpointsFollowATopicThatIsMadeAgain(t *testing.T) {
	q := newQueried(t)
	q.o.AssignmentInterval = 60_000
	q.set("left", 0)
	q.players.who("b").endpoint = -1
	q.tell("b")
	q.knows("b", "map[]")
	q.set("left", 1)
	q.settle()
	q.knows("b", "map[in:2 left:1 right:1 words:2]")
}
