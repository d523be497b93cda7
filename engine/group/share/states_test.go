package share

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// join gives what a new member has begun, and leaves the rest to the caller.
func (l *local) join() *Begin {
	r := kmsg.NewPtrShareGroupHeartbeatRequest()
	r.GroupID, r.MemberID, r.SubscribedTopicNames = "g", "m", []string{"t"}
	_, begin := l.g.Heartbeat(&l.turn, group.Client{}, r)
	return begin
}

func (l *local) alter() (protocol.Code, *Begin) {
	r := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	r.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 500}, {Partition: 1}},
	}}
	resp, begin := l.g.Alter(&l.turn, r)
	return protocol.Code(resp.ErrorCode), begin
}

// withStates has a group without members that has states of t.
func withStates() *local {
	l := newLocal()
	l.g = New("g", &l.o)
	_, begin := l.alter()
	l.g.Begun(&l.turn, begin, true)
	return l
}

// The deletion would land on the new state, which the group would take to be there for ever.
func TestNoStateIsBegunBesideItsDeletion(t *testing.T) {
	for name, over := range map[string]func(l *local, topics []record.Named){
		"done":     func(l *local, topics []record.Named) { l.g.Ended(&l.turn, topics) },
		"given up": func(l *local, _ []record.Named) { l.sleep(overWithin) },
		"by another coordinator": func(l *local, _ []record.Named) {
			l.g.ends = nil
			if l.sleep(time.Hour); l.join() != nil {
				t.Error("a new coordinator does not wait")
			}
			l.sleep(overWithin)
		},
	} {
		l := withStates()
		topics := l.g.States()
		l.g.Ends(&l.turn, topics)
		if code, begin := l.alter(); code != protocol.CoordinatorLoadInProgress || begin != nil {
			t.Errorf("%s: offsets are altered: %v", name, code)
		}
		for range 2 { // the second changes nothing, so that the group might take all for settled
			if l.join() != nil {
				t.Errorf("%s: a member begins it", name)
			}
		}
		if over(l, topics); l.join() == nil {
			t.Errorf("%s: it is never begun", name)
		}
	}
}

func TestStatesOfMembersDoNotEnd(t *testing.T) {
	l := withStates()
	topics := l.g.States()
	if l.join(); l.g.Ends(&l.turn, topics) != protocol.NonEmptyGroup || len(l.g.Initialized()) == 0 {
		t.Error("they end")
	}
}

func TestNoDeletionBesideABeginning(t *testing.T) {
	l := withStates()
	_, begin := l.alter()
	if code := l.g.Ends(&l.turn, l.g.States()); code != protocol.CoordinatorLoadInProgress {
		t.Error(code)
	}
	l.sleep(overWithin)
	topics := l.g.States()
	l.g.Ends(&l.turn, topics)
	l.g.Ended(&l.turn, topics)
	if l.g.Begun(&l.turn, begin, true); len(l.g.Initialized()) > 0 {
		t.Errorf("a late answer brings back %v", l.g.Initialized())
	}
}

func TestAlteringSomeForgetsNoUndeletedState(t *testing.T) {
	l := withStates()
	l.g.Ends(&l.turn, l.g.States())
	l.sleep(overWithin)
	_, begin := l.alter()
	if l.g.Begun(&l.turn, begin, true); len(l.g.States()[0].Partitions) != 4 {
		t.Error(l.g.States())
	}
}

// Some of them may have been made. A later group of that name would go on from there.
func TestStatesThatFailedAreDeletedWithTheGroup(t *testing.T) {
	l := newLocal()
	l.g = New("g", &l.o)
	_, begin := l.alter()
	if l.g.Begun(&l.turn, begin, false); len(l.g.States()) != 1 || len(l.g.Initialized()) != 0 {
		t.Errorf("%v may be there, %v are", l.g.States(), l.g.Initialized())
	}
	if l.join() == nil {
		t.Error("they are not tried again")
	}
}

// remade has t under another id.
type remade struct{}

func (remade) ByName(string) (protocol.TopicID, int32, bool) { return protocol.TopicID{'z'}, 4, true }

func (remade) ByID(id protocol.TopicID) (string, int32, bool) { return "t", 4, id[0] == 'z' }

func TestGroupWithoutMembersForgetsDeletedTopics(t *testing.T) {
	l := withStates()
	if l.o.Topics = (remade{}); len(l.g.States())+len(l.g.Initialized()) != 0 {
		t.Errorf("it has %v", l.g.States())
	}
	_, begin := l.alter()
	if l.g.Begun(&l.turn, begin, true); len(l.g.known().Initialized) != 1 {
		t.Errorf("it stores %v", l.g.known().Initialized)
	}
}
