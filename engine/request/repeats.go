package request

import "github.com/twmb/franz-go/pkg/kmsg"

// repeatsMax is how many of the names in a request may have been there before. Kafka answers each; but where a name
// of a few bytes brings a large description, a small request could so ask for gigabytes. No client repeats so many.
const repeatsMax = 64

func repeats[T any, K comparable](list []T, key func(T) K) bool {
	if len(list) <= repeatsMax {
		return false
	}
	seen := make(map[K]struct{}, len(list))
	for i, item := range list {
		if seen[key(item)] = struct{}{}; i+1-len(seen) > repeatsMax {
			return true
		}
	}
	return false
}

// repeatsPartitions is repeats for the partitions of a list of topics.
func repeatsPartitions[T, P any, K comparable](topics []T, of func(T) (K, []P), index func(P) int32) bool {
	type partition struct {
		topic K
		index int32
	}
	all := make([]partition, 0, repeatsMax) // on the stack
	for _, t := range topics {
		topic, partitions := of(t)
		for _, p := range partitions {
			all = append(all, partition{topic, index(p)})
		}
	}
	return repeats(all, itself)
}

func itself[T any](v T) T { return v }

// repetitive says whether a request asks for the same description again and again, or so names a partition of
// which each entry goes through all segments, or all records in flight.
func repetitive(req kmsg.Request) bool {
	switch r := req.(type) {
	case *kmsg.DescribeConfigsRequest:
		return repeats(r.Resources, func(r kmsg.DescribeConfigsRequestResource) [2]any {
			return [2]any{r.ResourceType, r.ResourceName}
		})
	case *kmsg.DescribeGroupsRequest:
		return repeats(r.Groups, itself)
	case *kmsg.ConsumerGroupDescribeRequest:
		return repeats(r.Groups, itself)
	case *kmsg.StreamsGroupDescribeRequest:
		return repeats(r.Groups, itself)
	case *kmsg.ShareGroupDescribeRequest:
		return repeats(r.GroupIDs, itself)
	case *kmsg.DescribeTransactionsRequest:
		return repeats(r.TransactionalIDs, itself)
	case *kmsg.OffsetFetchRequest:
		return repeats(r.Groups, func(g kmsg.OffsetFetchRequestGroup) string { return g.Group })
	case *kmsg.DescribeShareGroupOffsetsRequest:
		return repeats(r.Groups, func(g kmsg.DescribeShareGroupOffsetsRequestGroup) string { return g.GroupID })
	case *kmsg.DescribeProducersRequest:
		return repeatsPartitions(r.Topics, func(t kmsg.DescribeProducersRequestTopic) (string, []int32) {
			return t.Topic, t.Partitions
		}, itself)
	case *kmsg.OffsetForLeaderEpochRequest:
		type asked = kmsg.OffsetForLeaderEpochRequestTopicPartition
		return repeatsPartitions(r.Topics, func(t kmsg.OffsetForLeaderEpochRequestTopic) (string, []asked) {
			return t.Topic, t.Partitions
		}, func(p asked) int32 { return p.Partition })
	case *kmsg.DeleteRecordsRequest:
		type asked = kmsg.DeleteRecordsRequestTopicPartition
		return repeatsPartitions(r.Topics, func(t kmsg.DeleteRecordsRequestTopic) (string, []asked) {
			return t.Topic, t.Partitions
		}, func(p asked) int32 { return p.Partition })
	case *kmsg.ShareFetchRequest:
		type asked = kmsg.ShareFetchRequestTopicPartition
		return repeatsPartitions(r.Topics, func(t kmsg.ShareFetchRequestTopic) ([16]byte, []asked) {
			return t.TopicID, t.Partitions
		}, func(p asked) int32 { return p.Partition })
	case *kmsg.ShareAcknowledgeRequest:
		type asked = kmsg.ShareAcknowledgeRequestTopicPartition
		return repeatsPartitions(r.Topics, func(t kmsg.ShareAcknowledgeRequestTopic) ([16]byte, []asked) {
			return t.TopicID, t.Partitions
		}, func(p asked) int32 { return p.Partition })
	}
	return false
}
