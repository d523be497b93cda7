package hot

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

func commitBody(version int16) []byte {
	req := kmsg.OffsetCommitRequest{
		Version: version, Group: "g", Generation: 3, MemberID: "m", InstanceID: new("i"),
		RetentionTimeMillis: 9, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "t", TopicID: [16]byte{1}, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Partition: 1, Offset: 2, LeaderEpoch: 4, Metadata: new("note")},
				{Partition: 5, Metadata: new("")}, {Offset: -1},
			}},
			{Topic: "u"},
		},
	}
	req.Topics[0].UnknownTags.Set(7, []byte("x"))
	return req.AppendTo(nil)
}

// FuzzCommit holds the decoder against the general one, in memory that another request has used.
func FuzzCommit(f *testing.F) {
	versions := protocol.VersionsOf(protocol.OffsetCommit)
	for v := versions.Min; v <= versions.Max; v++ {
		body := commitBody(v)
		for n := range len(body) + 1 {
			f.Add(v, body[:n])
		}
	}
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		if !versions.Has(version) || len(body) > CommitMax {
			return
		}
		var q CommitRequest
		_ = q.Parse(9, commitBody(9))
		general, refused := protocol.Decode(protocol.OffsetCommit, version, body)
		if err := q.Parse(version, body); (err == nil) != (refused == nil) {
			t.Fatalf("%v, but the general decoder says %v", err, refused)
		}
		if refused != nil {
			return
		}
		want := general.(*kmsg.OffsetCommitRequest)
		for _, v := range []int16{1, 4, 7} { // together they have all fields but ids, and no tags
			if q.Version, want.Version = v, v; !bytes.Equal(q.AppendTo(nil), want.AppendTo(nil)) {
				t.Fatalf("%+v, not %+v", q, want)
			}
		}
		for i := range want.Topics {
			if q.Topics[i].TopicID != want.Topics[i].TopicID {
				t.Fatalf("%+v, not %+v", q, want)
			}
		}
	})
}

func TestCommitAllocatesOnce(t *testing.T) {
	var q CommitRequest
	body := commitBody(9)
	if n := testing.AllocsPerRun(10, func() { _ = q.Parse(9, body) }); n != 0 {
		t.Fatalf("%v allocations", n)
	}
}
