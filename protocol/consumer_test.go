package protocol

import (
	"encoding/binary"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// What claims millions of topics is refused before memory is taken for them.
func TestConsumerBombs(t *testing.T) {
	for _, count := range []uint32{MaxElements + 1, 4 << 20} {
		bomb := append(binary.BigEndian.AppendUint32([]byte{0, 1}, count), make([]byte, 4<<20)...)
		allocs := testing.AllocsPerRun(1, func() {
			_, subscribed := Subscription(bomb)
			if _, assigned := Assignment(bomb); subscribed || assigned {
				t.Errorf("%d topics are taken", count)
			}
		})
		if allocs > 0 {
			t.Errorf("%d topics: %v allocations", count, allocs)
		}
	}
}

// FuzzConsumer: whatever kmsg writes is read, also with the fields of a later version behind it.
func FuzzConsumer(f *testing.F) {
	for _, version := range []int16{0, 1, 2, 3, 4, 300} {
		f.Add((&kmsg.ConsumerMemberMetadata{Version: version, Topics: []string{"t"}, Rack: new("r"),
			OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: []int32{1}}},
		}).AppendTo(nil))
		f.Add((&kmsg.ConsumerMemberAssignment{Version: version, UserData: []byte{1},
			Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{1}}}}).AppendTo(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		Subscription(b)
		Assignment(b)
		if len(b) > 1<<14 {
			return
		}
		var s kmsg.ConsumerMemberMetadata
		if s.ReadFrom(b) == nil && s.Version >= 0 {
			if got, ok := Subscription(append(s.AppendTo(nil), 9)); !ok || !reflect.DeepEqual(got, s) {
				t.Errorf("%+v is read as %+v, %v", s, got, ok)
			}
		}
		var a kmsg.ConsumerMemberAssignment
		if a.ReadFrom(b) == nil && a.Version >= 0 {
			if got, ok := Assignment(append(a.AppendTo(nil), 9)); !ok || !reflect.DeepEqual(got, a) {
				t.Errorf("%+v is read as %+v, %v", a, got, ok)
			}
		}
	})
}
