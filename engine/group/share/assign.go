package share

import (
	"math"
	"slices"

	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// reader is a member while targets are computed.
type reader struct {
	id    string
	last  *record.Target // may be nil
	can   float64        // partitions that it could have
	due   float64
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
		r := &reader{id: id, last: g.members[id].target, sets: make(map[protocol.TopicID][]int32)}
		all = append(all, r)
		for _, name := range g.members[id].info.Topics {
			topics[name] = append(topics[name], r)
		}
	}
	spots := g.spots(topics)
	share(all, spots)
	for _, s := range spots { // what was there stays
		for _, r := range s.readers {
			if len(s.holders) < s.wants && r.count < r.quota && r.last != nil && r.last.Has(s.Topic, s.Partition) {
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
	for _, s := range spots {
		for _, r := range s.readers {
			r.can++
		}
	}
	for _, s := range spots {
		members := 0.0
		for _, r := range s.readers {
			members += 1 / r.can
		}
		s.wants = max(1, ceil(members))
		for _, r := range s.readers {
			r.due += float64(s.wants) / float64(len(s.readers))
		}
	}
	sum := 0.0
	for _, r := range all { // whole numbers whose sum is right
		before := ceil(sum)
		sum += r.due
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
		if r.count > 0 || r.can == 0 {
			continue
		}
		var best *spot
		reads := false
		for i, s := range spots {
			if i == 0 || s.Topic != spots[i-1].Topic {
				reads = slices.Contains(s.readers, r)
			}
			if reads && (best == nil || len(s.holders) < len(best.holders)) {
				best = s
			}
		}
		best.give(r)
	}
}
