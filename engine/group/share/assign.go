package share

import (
	"math"
	"slices"

	"millrace/engine/group/assign"
	"millrace/protocol"
)

// reader is a member while targets are computed.
type reader struct {
	id    string
	quota int // partitions that it should have
	has   assign.Assignment
	count int
	sets  map[protocol.TopicID][]int32
}

// spot is a partition while targets are computed.
type spot struct {
	Place
	readers []*reader // who may have it, by id
	holders []*reader
	wants   int // holders that it should have
}

// assignment is Kafka's simple assignor by what it promises: as many members for each partition as there
// are for others, as many partitions for each member, and everybody keeps what it may. Nobody who can
// read something is left without, and no partition without a reader.
func (g *Group) assignment() []*reader {
	var all []*reader
	topics := make(map[string][]*reader)
	for _, id := range sorted(g.members) {
		r := &reader{id: id, sets: make(map[protocol.TopicID][]int32)}
		all = append(all, r)
		for _, name := range g.members[id].info.Topics {
			topics[name] = append(topics[name], r)
		}
	}
	spots := g.spots(topics)
	share(all, spots)
	for _, s := range spots { // what was there stays
		for _, r := range s.readers {
			last := g.members[r.id].target
			if len(s.holders) < s.wants && r.count < r.quota && last != nil && last.Has(s.Topic, s.Partition) {
				s.give(r)
			}
		}
	}
	next := 0
	for _, s := range spots {
		for range s.readers {
			if len(s.holders) >= s.wants {
				break
			}
			if r := s.readers[next%len(s.readers)]; r.count < r.quota && !slices.Contains(s.holders, r) {
				s.give(r)
			}
			next++
		}
	}
	rest(all, spots)
	for _, r := range all {
		var list []assign.TopicPartitions
		for id, partitions := range r.sets {
			list = append(list, assign.TopicPartitions{Topic: id, Partitions: partitions})
		}
		r.has = assign.Normalize(list)
	}
	return all
}

// spots are the partitions that have a state and are subscribed to, in order.
func (g *Group) spots(topics map[string][]*reader) (list []*spot) {
	if g.states == nil {
		return nil
	}
	for i := range g.states.Initialized {
		s := &g.states.Initialized[i]
		readers := topics[s.Name]
		id, count, ok := g.o.Topics.ByName(s.Name)
		if !ok || id != s.Topic || len(readers) == 0 {
			continue
		}
		for _, n := range s.Partitions {
			if n < count {
				list = append(list, &spot{Place: Place{s.Topic, n}, readers: readers})
			}
		}
	}
	slices.SortFunc(list, func(a, b *spot) int {
		if c := assign.Compare(a.Topic, b.Topic); c != 0 {
			return c
		}
		return int(a.Partition - b.Partition)
	})
	return list
}

// share says how many holders each partition and how many partitions each member should have.
func share(all []*reader, spots []*spot) {
	can := make(map[*reader]float64) // partitions that it could have
	for _, s := range spots {
		for _, r := range s.readers {
			can[r]++
		}
	}
	due := make(map[*reader]float64)
	for _, s := range spots {
		members := 0.0
		for _, r := range s.readers {
			members += 1 / can[r]
		}
		s.wants = max(1, ceil(members))
		for _, r := range s.readers {
			due[r] += float64(s.wants) / float64(len(s.readers))
		}
	}
	sum := 0.0
	for _, r := range all { // whole numbers whose sum is right
		before := ceil(sum)
		sum += due[r]
		r.quota = ceil(sum) - before
	}
}

// ceil rounds up, but not for what sums of fractions are beside the number.
func ceil(x float64) int { return int(math.Ceil(x - 1e-6)) }

func (s *spot) give(r *reader) {
	r.sets[s.Topic] = append(r.sets[s.Topic], s.Partition)
	r.count++
	s.holders = append(s.holders, r)
}

// rest sees to it that nobody is left over.
func rest(all []*reader, spots []*spot) {
	for _, s := range spots {
		if len(s.holders) == 0 {
			s.give(slices.MinFunc(s.readers, func(a, b *reader) int { return a.count - b.count }))
		}
	}
	for _, r := range all {
		var best *spot
		for _, s := range spots {
			if r.count == 0 && slices.Contains(s.readers, r) && (best == nil || len(s.holders) < len(best.holders)) {
				best = s
			}
		}
		if best != nil {
			best.give(r)
		}
	}
}
