package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// Three racks get a second broker each.
func TestGrow(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var brokers []Broker
	for id := range int32(6) {
		brokers = append(brokers, Broker{id, fmt.Sprint(id % 3)})
	}
	var parts []*Partition
	for i := range int32(300) {
		parts = append(parts, &Partition{Index: i, Bytes: rng.Int64N(1<<15) * rng.Int64N(1<<15), From: []int32{0, 1, 2}})
	}
	for round := range 2 {
		plan, _ := Place(brokers, parts, 0)
		plan.Replicas()
		plan.Leaders()
		var replicas, bytes, leads [6]int64
		for _, p := range parts {
			racks := 0
			for _, id := range p.To {
				racks |= 1 << (id % 3)
				replicas[id]++
				bytes[id] += p.Bytes
			}
			if leads[p.To[0]]++; racks != 7 || round == 1 && !slices.Equal(p.From, p.To) {
				t.Fatalf("plan %d: %+v", round, p)
			}
			p.From = p.To
		}
		if slices.Max(replicas[:]) != 150 || slices.Max(leads[:]) > 51 || slices.Min(bytes[:]) < slices.Max(bytes[:])*85/100 {
			t.Fatal(replicas, leads, bytes)
		}
	}
	if _, err := Place(brokers[:2], parts, 0); err == nil {
		t.Fatal("three replicas on two brokers")
	}
}
