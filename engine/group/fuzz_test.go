package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// FuzzLoad: whatever lies in __consumer_offsets, loading neither panics nor leaves a
// coordinator that does.
func FuzzLoad(f *testing.F) {
	o := new(staged).record("g", "t", 1, &commit{offset: 5, deadline: -1, metadata: "m"})
	f.Add(o.Key, o.Value, true)
	f.Add(o.Key, []byte(nil), false)
	name := "range"
	v := kmsg.GroupMetadataValue{Version: 3, ProtocolType: "consumer", Generation: 2,
		Protocol: &name, Members: []kmsg.GroupMetadataValueMember{
			{MemberID: "a", InstanceID: &name, Subscription: subscribe("t")}, {MemberID: "b"}}}
	f.Add(groupKey("g"), v.AppendTo(nil), true)
	f.Add(groupKey("g"), []byte(nil), false)
	for _, id := range []string{"a", "b"} {
		for _, x := range []record.Value{
			&record.Member{Instance: "i", Topics: []string{"t"}, Regex: "x"}, &record.Member{Classic: &record.Classic{Protocols: []record.Protocol{{Name: "range"}}}},
		} {
			f.Add(record.Key{Kind: record.KindMember, Group: "g", ID: id}.AppendTo(nil), record.Encode(x), true)
		}
	}
	has := assign.TopicPartitions{Topic: protocol.TopicID{1}, Partitions: []int32{0, 9}}
	f.Add(record.Key{Kind: record.KindCurrent, Group: "g", ID: "a"}.AppendTo(nil), record.Encode(&record.Current{
		Epoch: 7, State: record.Unrevoked, Revoking: record.Owned{{TopicPartitions: has, Epochs: []int32{1, 7}}},
	}), false)
	f.Add(record.Key{Kind: record.KindGroupEpoch, Group: "g"}.AppendTo(nil), record.Encode(&record.GroupEpoch{Epoch: 1<<31 - 1}), true)
	f.Add(record.Key{Kind: record.KindTargetEpoch, Group: "g"}.AppendTo(nil), record.Encode(&record.TargetEpoch{Epoch: 9}), true)
	v.Members = nil // what nobody writes: a protocol without members
	f.Add(groupKey("g"), v.AppendTo(nil), false)
	f.Fuzz(func(t *testing.T, key, value []byte, twice bool) {
		if len(value) == 0 {
			value = nil
		}
		s := newStage(t, Defaults())
		p := homeOf("g")
		s.c.Unload(s.now, p, &s.out)
		s.c.Loading(p, offsetsParts)
		s.c.Load(p, entry(key, value))
		if twice {
			s.c.Load(p, entry(key, value))
			s.c.Load(p, entry(o.Key, o.Value))
		}
		s.c.LoadDone(s.now, p, &s.out)
		s.settle()
		s.check()
		for _, line := range []string{
			"describe", "members", "offsets", "list", "join x v=3", "commit at=t-0:1", "hb y join", "beat x", "hb y",
			"sync x", "hb y leave", "tick 3h",
		} {
			s.run(line)
		}
	})
}

// FuzzSubscription: metadata of members is what they like.
func FuzzSubscription(f *testing.F) {
	f.Add(subscribe("t+u"))
	f.Add([]byte{0, 0, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		topics := map[string]bool{}
		if subscription(b, topics) {
			var m kmsg.ConsumerMemberMetadata
			_ = m.ReadFrom(b)
		}
		for topic := range topics {
			if len(topic) > len(b) {
				t.Fatal("a topic that is not there")
			}
		}
	})
}
