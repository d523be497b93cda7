package assign

import (
	"bytes"
	"slices"

	"millrace/protocol"
)

// TopicPartitions are some partitions of a topic, in ascending order.
type TopicPartitions struct {
	Topic      protocol.TopicID
	Partitions []int32
}

// Assignment is a set of partitions, in the order of the topics' ids, without empty topics. It is
// never changed: the sets made of it may share its memory.
type Assignment []TopicPartitions

// Len is how many partitions there are.
func (a Assignment) Len() (n int) {
	for i := range a {
		n += len(a[i].Partitions)
	}
	return n
}

// Equal says whether both have the same partitions.
func (a Assignment) Equal(b Assignment) bool {
	return slices.EqualFunc(a, b, func(x, y TopicPartitions) bool {
		return x.Topic == y.Topic && slices.Equal(x.Partitions, y.Partitions)
	})
}

// Of is what the set has of a topic.
func (a Assignment) Of(topic protocol.TopicID) []int32 {
	i, ok := slices.BinarySearchFunc(a, topic, func(t TopicPartitions, id protocol.TopicID) int {
		return Compare(t.Topic, id)
	})
	if !ok {
		return nil
	}
	return a[i].Partitions
}

// Has says whether a partition is in the set.
func (a Assignment) Has(topic protocol.TopicID, partition int32) bool {
	_, ok := slices.BinarySearch(a.Of(topic), partition)
	return ok
}

// Keep is the set of the partitions that pick chooses.
func (a Assignment) Keep(pick func(topic protocol.TopicID, partition int32) bool) Assignment {
	var kept Assignment
	for _, t := range a {
		var partitions []int32
		for _, n := range t.Partitions {
			if pick(t.Topic, n) {
				partitions = append(partitions, n)
			}
		}
		if len(partitions) > 0 {
			kept = append(kept, TopicPartitions{t.Topic, partitions})
		}
	}
	return kept
}

// Union is the set of what is in one of the two.
func (a Assignment) Union(b Assignment) Assignment {
	switch {
	case len(a) == 0:
		return b
	case len(b) == 0:
		return a
	}
	all := make(Assignment, 0, len(a)+len(b))
	return Normalize(append(append(all, a...), b...))
}

// Normalize makes a set of topics in any order, with repetitions. It changes list, but not the
// partitions in it.
func Normalize(list []TopicPartitions) Assignment {
	slices.SortStableFunc(list, func(x, y TopicPartitions) int { return Compare(x.Topic, y.Topic) })
	set := list[:0]
	for i := 0; i < len(list); {
		topic, all := list[i].Topic, slices.Clip(list[i].Partitions) // so that what is appended goes to a copy
		for i++; i < len(list) && list[i].Topic == topic; i++ {
			all = append(all, list[i].Partitions...)
		}
		if len(all) > 0 {
			set = append(set, TopicPartitions{topic, ascending(all)})
		}
	}
	return Assignment(set)
}

// ascending is the list sorted, each number once; a list that is so is returned as it is.
func ascending(list []int32) []int32 {
	for i := 1; i < len(list); i++ {
		if list[i-1] >= list[i] {
			list = slices.Clone(list)
			slices.Sort(list)
			return slices.Compact(list)
		}
	}
	return list
}

// Compare orders topic ids.
func Compare(a, b protocol.TopicID) int { return bytes.Compare(a[:], b[:]) }
