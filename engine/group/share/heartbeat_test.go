package share

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// growing is one topic, and counts who asks for it.
type growing struct{ partitions, asked int32 }

func (g *growing) ByName(string) (protocol.TopicID, int32, bool) {
	g.asked++
	return protocol.TopicID{1}, g.partitions, true
}

func (g *growing) ByID(protocol.TopicID) (string, int32, bool) {
	g.asked++
	return "t", g.partitions, true
}

func TestSettledGroupLooksAtNoTopic(t *testing.T) {
	l, topic := newLocal(), &growing{}
	l.o.Topics, l.o.Version = topic, func() int64 { return int64(topic.partitions) }
	join := kmsg.NewPtrShareGroupHeartbeatRequest()
	join.GroupID, join.MemberID, join.SubscribedTopicNames = "g", "m", []string{"t"}
	for topic.partitions = 1; topic.partitions <= 3; topic.partitions++ {
		for range 4 {
			l.sleep(5 * time.Second)
			l.ask(join)
		}
		topic.asked = 0
		if l.beat("m"); topic.asked != 0 || !l.g.members["m"].has().Has(protocol.TopicID{1}, topic.partitions-1) {
			t.Errorf("%d partitions: asked %d times, has %v", topic.partitions, topic.asked, l.g.members["m"].has())
		}
	}
}
