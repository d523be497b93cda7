package raftmeta

import (
	"cmp"
	"fmt"
	"slices"

	"millrace/protocol"
)

// MaxPartitionsPerRequest bounds what one request may create (Kafka's figure).
const MaxPartitionsPerRequest = 10_000

// longestDirectory is the longest name that file systems take. That of a partition's directory is TOPIC-PARTITION.
const longestDirectory = 255

// TopicSpec is a topic as a client asks for it.
type TopicSpec struct {
	Name string
	// Partitions and Replication may be -1: the defaults. Both must be -1 with Assignment.
	Partitions  int32
	Replication int16
	// Assignment gives replicas by partition number; empty: the planner chooses.
	Assignment map[int32][]protocol.NodeID
	Configs    []Config // validated by configdef
}

// Defaults are the proposer's num.partitions and default.replication.factor.
type Defaults struct {
	Partitions  int32
	Replication int16
}

// Plan turns a wish into a NewTopic, or says why not. It looks at the numbers and the
// brokers; names are judged by Apply (ask Check). The replication factor of an internal
// topic is lowered to the number of brokers.
func Plan(m *Image, s TopicSpec, id protocol.TopicID, d Defaults) (NewTopic, Item) {
	t := NewTopic{ID: id, Name: s.Name, Configs: s.Configs}
	if len(s.Assignment) > 0 {
		if s.Replication != -1 {
			return t, Item{Code: protocol.InvalidRequest, Message: "A manual partition " +
				"assignment was specified, but replication factor was not set to -1."}
		}
		if s.Partitions != -1 {
			return t, Item{Code: protocol.InvalidRequest, Message: "A manual partition " +
				"assignment was specified, but numPartitions was not set to -1."}
		}
		for p := range int32(len(s.Assignment)) {
			replicas, ok := s.Assignment[p]
			if !ok {
				return t, Item{Code: protocol.InvalidReplicaAssignment,
					Message: "partitions should be a consecutive 0-based integer sequence"}
			}
			t.Replicas = append(t.Replicas, replicas)
		}
		return t, begin(m, m.index+1).checkReplicas(t.Replicas)
	}
	n, rf := s.Partitions, s.Replication
	if rf < -1 || rf == 0 {
		return t, Item{Code: protocol.InvalidReplicationFactor, Message: "Replication " +
			"factor must be larger than 0, or -1 to use the default value."}
	}
	if n < -1 || n == 0 {
		return t, Item{Code: protocol.InvalidPartitions,
			Message: "Number of partitions was set to an invalid non-positive value."}
	}
	if n == -1 {
		n = d.Partitions
	}
	if rf == -1 {
		rf = d.Replication
	}
	if InternalTopic(s.Name) {
		rf = max(1, min(rf, int16(min(len(m.brokers), 1<<14))))
	}
	var it Item
	t.Replicas, it = Assign(m, int(n), int(rf))
	return t, it
}

// PlanPartitions says how a topic gets count partitions, or why not. assignments, if not
// nil, has the replicas of each added partition.
func PlanPartitions(m *Image, t *Topic, count int32,
	assignments [][]protocol.NodeID) (MorePartitions, Item) {
	have := len(t.Partitions)
	p := MorePartitions{Topic: t.ID, From: int32(have)}
	if int(count) <= have {
		return p, notAnIncrease(t, int(count))
	}
	if len(fmt.Sprint(t.Name, "-", count-1)) > longestDirectory { // no new topic has that many
		return p, Item{Code: protocol.InvalidPartitions,
			Message: "The topic's name is too long for the directories of that many partitions."}
	}
	more := int(count) - have
	rf := len(t.Partitions[0].Replicas) - len(t.Partitions[0].Removing)
	if assignments == nil {
		var it Item
		p.Replicas, it = Assign(m, more, rf)
		return p, it
	}
	if len(assignments) != more {
		return p, Item{Code: protocol.InvalidReplicaAssignment, Message: fmt.Sprintf(
			"Attempted to add %d additional partition(s), but only %d assignment(s) were "+
				"specified.", more, len(assignments))}
	}
	if it := begin(m, m.index+1).checkReplicas(assignments); it.Code != protocol.None {
		return p, it
	}
	for _, a := range assignments {
		if len(a) != rf {
			return p, Item{Code: protocol.InvalidReplicaAssignment, Message: fmt.Sprintf(
				"The manual partition assignment includes a partition with %d replica(s), "+
					"but this is not consistent with previous partitions, which have %d "+
					"replica(s).", len(a), rf)}
		}
	}
	p.Replicas = assignments
	return p, Item{}
}

// Assign places n partitions of rf replicas: leaders round robin over the active brokers, starting where the
// partitions so far end; each partition on as many racks as there can be. Followers shift from round to round, so
// that no single broker inherits all that another one led. Fenced brokers are taken when the others are too few.
func Assign(m *Image, n, rf int) ([][]protocol.NodeID, Item) {
	if n > MaxPartitionsPerRequest {
		return nil, Item{Code: protocol.PolicyViolation,
			Message: "Excessively large number of partitions per request."}
	}
	if n <= 0 {
		return nil, Item{Code: protocol.InvalidPartitions,
			Message: "Number of partitions was set to an invalid non-positive value."}
	}
	if rf <= 0 || rf > len(m.brokers) {
		return nil, Item{Code: protocol.InvalidReplicationFactor, Message: fmt.Sprintf(
			"Unable to replicate the partition %d time(s): The target replication factor of "+
				"%d cannot be reached because only %d broker(s) are registered or "+
				"some brokers have all their log directories cordoned.",
			rf, rf, len(m.brokers))}
	}
	active, fenced := striped(m.brokers, true), striped(m.brokers, false)
	if len(active) == 0 {
		return nil, Item{Code: protocol.InvalidReplicationFactor, Message: fmt.Sprintf(
			"Unable to replicate the partition %d time(s): All brokers are currently fenced.", rf)}
	}
	parts := make([][]protocol.NodeID, n)
	for p := range parts {
		chosen := place(active, m.partitions+p, min(rf, len(active)))
		if len(chosen) < rf {
			chosen = append(chosen, place(fenced, m.partitions+p, rf-len(chosen))...)
		}
		parts[p] = make([]protocol.NodeID, rf)
		for i, b := range chosen {
			parts[p][i] = b.ID
		}
	}
	stagger(parts, active)
	return parts, Item{}
}

// stagger reorders partitions so that a broker leads on all its cores. Partitions go round a broker's cores
// (segment.CoreOf) as they go round the brokers: of three brokers with 15 cores each would lead on five. So each
// stretch after which both rounds repeat is rotated by one more than the next.
func stagger(parts [][]protocol.NodeID, brokers []*Broker) {
	common, period := 1, len(parts)
	for _, b := range brokers { // where they differ, for the one that would fare worst
		cores := max(int(b.Journals), 1)
		if d := gcd(cores, len(brokers)); d > common {
			common, period = d, cores/d*len(brokers)
		}
	}
	for ; len(parts) > period; parts = parts[period:] {
		by := (len(parts) - 1) / period % common
		copy(parts, slices.Concat(parts[by:period], parts[:by]))
	}
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// place chooses rf of the brokers for the partition of a number.
func place(brokers []*Broker, number, rf int) []*Broker {
	n := len(brokers)
	chosen := []*Broker{brokers[number%n]}
	for most := 1; len(chosen) < rf; most++ { // in one rack
		for i := 0; i < n-1 && len(chosen) < rf; i++ {
			b, inRack := brokers[(number+1+(number/n+i)%(n-1))%n], 0
			for _, other := range chosen {
				if other.Rack == b.Rack && b.Rack != "" {
					inRack++
				}
			}
			if inRack < most && !slices.Contains(chosen, b) {
				chosen = append(chosen, b)
			}
		}
	}
	return chosen
}

// striped orders the brokers that are active, or those that are not, so that neighbours are on different racks
// where that is possible.
func striped(brokers []Broker, active bool) (list []*Broker) {
	inRack, round := map[string]int{}, map[*Broker]int{}
	for i := range brokers {
		if b := &brokers[i]; b.Active() == active {
			inRack[b.Rack]++
			round[b], list = inRack[b.Rack], append(list, b)
		}
	}
	slices.SortFunc(list, func(a, b *Broker) int { return cmp.Or(round[a]-round[b], cmp.Compare(a.Rack, b.Rack)) })
	return list
}
