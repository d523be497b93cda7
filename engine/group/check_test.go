package group

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// offsets is all that OffsetFetch tells of a group; by name and by id must agree.
func (s *stage) offsets(group string) string {
	ask := kmsg.NewOffsetFetchRequestGroup()
	ask.Group = group
	got := s.c.FetchOffsets(9, false, &ask)
	if got.ErrorCode != 0 {
		return name(got.ErrorCode)
	}
	var all []string
	for _, t := range got.Topics {
		for _, p := range t.Partitions {
			all = append(all, fmt.Sprintf("%s-%d@%d", t.Topic, p.Partition, p.Offset))
			one := kmsg.NewOffsetFetchRequestGroup()
			one.Group = group
			one.Topics = []kmsg.OffsetFetchRequestGroupTopic{{TopicID: s.topics[t.Topic].id,
				Partitions: []int32{p.Partition}}}
			byID := s.c.FetchOffsets(10, false, &one)
			if q := byID.Topics[0].Partitions[0]; s.topics[t.Topic].partitions > 0 &&
				(q.Offset != p.Offset || q.ErrorCode != 0) {
				s.t.Errorf("by id: %+v, by name: %+v", q, p)
			}
		}
	}
	return strings.Join(all, " ")
}

// check asserts the invariants over everything the coordinator holds.
func (s *stage) check() {
	stored := 0
	bytes := 0
	for b := range s.c.batches.All {
		bytes += (*b).size
	}
	for _, p := range s.c.order {
		if len(p.groups) != len(p.list) {
			s.t.Fatal("groups are lost")
		}
		for i, g := range p.list {
			if g.index != i || p.groups[g.name] != g || g.dead {
				s.t.Fatal("a group is not where it belongs")
			}
			stored += g.check1(s.t)
			bytes += g.weighed()
		}
	}
	if bytes != s.c.bytes {
		s.t.Fatalf("%d bytes are charged, %d there", s.c.bytes, bytes)
	}
	if counted := s.c.Stats().Offsets; stored != counted && s.c.batches.Len() == 0 { // deleted groups count to the end
		s.t.Fatalf("%d offsets counted, %d there", counted, stored)
	}
}

// weighed is what should be charged for a group.
func (g *group) weighed() int {
	offsets := 0
	for topic, slots := range g.offsets.topics {
		offsets += topicCost + len(topic)
		for _, s := range slots.all {
			offsets += slotCost + keyCost(g.name) + len(s.metadata)
		}
	}
	for _, list := range g.offsets.pending {
		for _, x := range list {
			offsets += pendingOffsetCost + keyCost(g.name) + len(x.commit.metadata)
		}
	}
	n := groupCost + len(g.name)
	for m := g.first; m != nil; m = m.next {
		n += memberCost + len(m.id) + len(m.client.ID) + len(m.client.Host) + len(m.assignment)
		for _, p := range m.protocols {
			n += protocolCost + len(p.name) + len(p.metadata)
		}
	}
	for id := range g.pending {
		n += pendingCost + len(id)
	}
	if g.consumers != nil {
		n += g.consumers.group.Bytes()
	}
	if g.plugged != nil {
		n += g.plugged.members.Bytes()
	}
	if n != g.bytes || offsets != g.offsets.bytes {
		return -1
	}
	return n + offsets
}

func (g *group) check1(t *testing.T) (stored int) {
	n, awaiting, owing, static := 0, 0, 0, 0
	supported := map[string]int{}
	for m := g.first; m != nil; m = m.next {
		n++
		if g.members[m.id] != m || m.next == nil && g.last != m {
			t.Fatal("a member is not where it belongs")
		}
		if m.join.on {
			awaiting++
		}
		if m.owesSync {
			owing++
		}
		if m.instance != nil {
			static++
			if g.static[*m.instance] != m {
				t.Fatal("a static member is not where it belongs")
			}
		}
		for _, p := range m.protocols {
			supported[p.name]++
		}
		if m.timer.slot == 0 && !m.join.on && !m.sync.on {
			t.Fatalf("member %s lives for ever", m.id)
		}
		if m.sync.on && g.state != CompletingRebalance {
			t.Fatalf("a sync waits in %v", g.state)
		}
	}
	if n != len(g.members) || awaiting != g.awaiting || owing != g.owing ||
		static != len(g.static) || fmt.Sprint(supported) != fmt.Sprint(g.supported) {
		t.Fatalf("counts: %d/%d %d/%d %d/%d %v/%v", n, len(g.members), awaiting, g.awaiting,
			owing, g.owing, supported, g.supported)
	}
	if (g.state == CompletingRebalance || g.state == Stable) != (g.protocol != nil) &&
		g.state != PreparingRebalance || g.state == Empty && n > 0 ||
		n > 0 && g.members[g.leader] == nil {
		t.Fatalf("%v with %d members, leader %q", g.state, n, g.leader)
	}
	if g.state == PreparingRebalance && g.joinTimer.slot == 0 {
		t.Fatal("the rebalance has no end")
	}
	for _, slots := range g.offsets.topics {
		for _, s := range slots.all {
			if s.stored {
				stored++
			} else if s.inFlight == 0 {
				t.Fatal("an empty slot is kept")
			}
		}
	}
	return stored
}

// compacted keeps the last record of each key.
func compacted(log []Record) []Record {
	var kept []Record
	for i, r := range log {
		later := slices.ContainsFunc(log[i+1:], func(o Record) bool { return bytes.Equal(o.Key, r.Key) })
		if !later {
			kept = append(kept, r)
		}
	}
	return kept
}
