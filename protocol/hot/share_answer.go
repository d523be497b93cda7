package hot

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// EncodeShareFetch is protocol.Encode for an answer of version 1 or 2 (KIP-932) whose records are sent from where they
// lie, and are not in resp. size says how many bytes a partition has of them, which the size prefix counts.
func EncodeShareFetch(dst []byte, correlation int32, resp *kmsg.ShareFetchResponse,
	size func(protocol.TopicPartition) int) (frame []byte, gaps []Gap) {
	const noTags = 0
	start, records := len(dst), 0
	dst = AppendResponseHeader(dst, protocol.ShareFetch, resp.Version, correlation)
	dst = appendError(appendInt32(dst, resp.ThrottleMillis), resp.ErrorCode, resp.ErrorMessage)
	dst = appendCount(appendInt32(dst, resp.AcquisitionLockTimeoutMillis), len(resp.Topics), true)
	for _, t := range resp.Topics {
		dst = appendCount(append(dst, t.TopicID[:]...), len(t.Partitions), true)
		for i := range t.Partitions {
			p := &t.Partitions[i]
			dst = appendError(appendInt32(dst, p.Partition), p.ErrorCode, p.ErrorMessage)
			dst = appendError(dst, p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage)
			dst = appendInt32(dst, p.CurrentLeader.LeaderID)
			dst = append(appendInt32(dst, p.CurrentLeader.LeaderEpoch), noTags)
			tp := protocol.TopicPartition{Topic: t.TopicID, Partition: p.Partition}
			n := size(tp)
			if dst = appendCount(dst, n, true); n > 0 { // never null: that is a fault to Kafka's client
				gaps, records = append(gaps, Gap{tp, len(dst)}), records+n
			}
			dst = appendCount(dst, len(p.AcquiredRecords), true)
			for _, a := range p.AcquiredRecords {
				dst = appendInt64(appendInt64(dst, a.FirstOffset), a.LastOffset)
				dst = append(appendInt16(dst, a.DeliveryCount), noTags)
			}
			dst = append(dst, noTags)
		}
		dst = append(dst, noTags)
	}
	dst = appendCount(dst, len(resp.NodeEndpoints), true)
	for _, e := range resp.NodeEndpoints {
		dst = appendString(appendInt32(dst, e.NodeID), e.Host, true)
		dst = append(appendOptional(appendInt32(dst, e.Port), e.Rack), noTags)
	}
	dst = append(dst, noTags)
	SetSize(dst[start:], records)
	return dst, gaps
}

// Gap is the position in a frame where the records of a partition belong.
type Gap struct {
	TP protocol.TopicPartition
	At int
}

func appendError(dst []byte, code int16, message *string) []byte {
	return appendOptional(appendInt16(dst, code), message)
}

func appendOptional(dst []byte, s *string) []byte {
	if s == nil {
		return append(dst, 0)
	}
	return appendString(dst, *s, true)
}
