package hot

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

func TestShareFetchIsEncodedAsByKmsg(t *testing.T) {
	text, records := "words", map[protocol.TopicPartition][]byte{}
	resp := &kmsg.ShareFetchResponse{ThrottleMillis: 1, ErrorCode: 2, ErrorMessage: &text, AcquisitionLockTimeoutMillis: 3}
	resp.NodeEndpoints = []kmsg.ShareFetchResponseNodeEndpoint{{NodeID: 4, Host: "h", Port: 5, Rack: &text}, {}}
	for id, sizes := range [][]int{{0, 1, 127}, {}, {20_000, 0}} {
		topic := kmsg.ShareFetchResponseTopic{TopicID: protocol.TopicID{byte(id)}}
		for n, size := range sizes {
			p := kmsg.ShareFetchResponseTopicPartition{Partition: int32(n), ErrorCode: 6, AcknowledgeErrorCode: 7,
				AcknowledgeErrorMessage: &text, Records: bytes.Repeat([]byte{byte(n)}, size)}
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = 8, 9
			p.AcquiredRecords = slices.Repeat([]kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
				{FirstOffset: 10, LastOffset: 11, DeliveryCount: 12}}, n)
			topic.Partitions = append(topic.Partitions, p)
			records[protocol.TopicPartition{Topic: topic.TopicID, Partition: p.Partition}] = p.Records
		}
		resp.Topics = append(resp.Topics, topic)
	}
	size := func(tp protocol.TopicPartition) int { return len(records[tp]) }
	versions := protocol.VersionsOf(protocol.ShareFetch)
	for resp.Version = versions.Min; resp.Version <= versions.Max; resp.Version++ {
		got, gaps := EncodeShareFetch([]byte("before"), 13, resp, size)
		for _, gap := range slices.Backward(gaps) {
			got = slices.Insert(got, gap.At, records[gap.TP]...)
		}
		if want := protocol.Encode([]byte("before"), 13, resp); len(gaps) != 3 || !bytes.Equal(got, want) {
			t.Errorf("v%d: %d bytes with %d gaps differ from kmsg's %d", resp.Version, len(got), len(gaps), len(want))
		}
	}
}
