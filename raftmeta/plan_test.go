package raftmeta

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"millrace/protocol"
)

func brokersWith(n, cores int) *Image {
	m := &Image{partitions: 5}
	for i := range protocol.NodeID(n) {
		m.brokers = append(m.brokers, Broker{ID: i + 1, Journals: int32(cores)})
	}
	return m
}

// A partition whose directory cannot be made would take records, and then be set aside.
func TestDirectoriesFit(t *testing.T) {
	long := &Topic{Name: strings.Repeat("a", 249), Partitions: make([]Partition, 99_999)}
	long.Partitions[0].Replicas = []protocol.NodeID{1}
	for count, want := range map[int32]protocol.Code{100_000: protocol.None, 100_001: protocol.InvalidPartitions} {
		if _, it := PlanPartitions(brokersWith(1, 1), long, count, nil); it.Code != want {
			t.Errorf("%d partitions: %+v", count, it)
		}
	}
}

// No core leads more than its part of a topic, and the sets of replicas are those of brokers with one core.
func TestLeadersAreOnAllCores(t *testing.T) {
	for _, brokers := range []int{1, 2, 3, 4, 6, 9} {
		for _, cores := range []int{2, 3, 7, 12, 15} {
			for _, n := range []int{1, 10, 50, brokers * cores, 3*brokers*cores - 1} {
				parts, _ := Assign(brokersWith(brokers, cores), n, min(brokers, 3))
				leads := map[[2]int]int{}
				for p, replicas := range parts {
					leads[[2]int{int(replicas[0]), p % cores}]++
				}
				if most := slices.Max(slices.Collect(maps.Values(leads))); most > (n-1)/(brokers*cores)+1 {
					t.Errorf("%d brokers of %d cores: one leads %d of %d partitions", brokers, cores, most, n)
				}
				plain, _ := Assign(brokersWith(brokers, 1), n, min(brokers, 3))
				slices.SortFunc(plain, slices.Compare)
				if slices.SortFunc(parts, slices.Compare); !slices.EqualFunc(parts, plain, slices.Equal) {
					t.Errorf("%d brokers of %d cores: %v, want %v", brokers, cores, parts, plain)
				}
			}
		}
	}
}
