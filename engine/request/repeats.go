package request

import "github.com/twmb/franz-go/pkg/kmsg"

// repeatsMax is how many of the names in a request may have been there before. Kafka answers each; but where a name
// of a few bytes brings a large description, a small request could so ask for gigabytes. No client repeats so many.
const repeatsMax = 64

func repeats[T any, K comparable](list []T, key func(T) K) bool {
	if len(list) <= repeatsMax {
		return false
	}
	seen := make(map[K]struct{})
	for i, item := range list {
		if seen[key(item)] = struct{}{}; i+1-len(seen) > repeatsMax {
			return true
		}
	}
	return false
}

func itself[T any](v T) T { return v }

// repetitive says whether a request asks for the same description again and again.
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
		type partition struct {
			topic string
			index int32
		}
		var all []partition
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				all = append(all, partition{t.Topic, p})
			}
		}
		return repeats(all, itself)
	}
	return false
}
