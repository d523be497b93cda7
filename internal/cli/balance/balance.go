// Package balance plans where replicas and leaders shall be: as many replicas on each broker, then as many bytes, then
// as many leaders, with few bytes moved and no partition on fewer racks than it is.
//
// Not its job: talking to a cluster.
//
// Data in: brokers, and partitions as they are. Data out: the replicas that each shall have, the preferred leader
// first.
package balance

import (
	"cmp"
	"fmt"
	"slices"
)

// Broker is one that may have replicas.
type Broker struct {
	ID   int32
	Rack string
}

// Partition has To set by a plan.
type Partition struct {
	Topic string  `json:"topic"`
	Index int32   `json:"partition"`
	Bytes int64   `json:"bytes"`
	From  []int32 `json:"from"`
	To    []int32 `json:"to"`
}

// Moved is how many bytes have to be copied for it.
func (p *Partition) Moved() (bytes int64) {
	for _, id := range p.To {
		if !slices.Contains(p.From, id) {
			bytes += p.Bytes
		}
	}
	return bytes
}

// Plan is one in the making.
type Plan struct {
	parts    []*Partition // the smallest first
	brokers  []int32
	racks    map[int32]string
	replicas map[int32]int64
	bytes    map[int32]int64
}

// Place moves the replicas that are on none of the brokers, and adds some where a partition has fewer than least.
func Place(brokers []Broker, parts []*Partition, least int) (*Plan, error) {
	l := &Plan{parts: slices.Clone(parts), racks: map[int32]string{}, replicas: map[int32]int64{},
		bytes: map[int32]int64{}}
	slices.SortStableFunc(l.parts, func(a, b *Partition) int { return cmp.Compare(a.Bytes, b.Bytes) })
	for _, b := range brokers {
		l.brokers, l.racks[b.ID] = append(l.brokers, b.ID), b.Rack
	}
	for _, p := range l.parts {
		p.To = slices.DeleteFunc(slices.Clone(p.From), func(id int32) bool { return !slices.Contains(l.brokers, id) })
		for _, id := range p.To {
			l.count(p, id, 1)
		}
	}
	for _, p := range slices.Backward(l.parts) {
		want := max(len(p.From), least)
		if want > len(brokers) {
			return nil, fmt.Errorf("%s/%d is to have %d replicas, on %d brokers", p.Topic, p.Index, want, len(brokers))
		}
		for len(p.To) < want {
			free := slices.DeleteFunc(slices.Clone(l.brokers), func(id int32) bool { return slices.Contains(p.To, id) })
			id := slices.MinFunc(free, func(a, b int32) int {
				return cmp.Or(l.beside(p, a, -1)-l.beside(p, b, -1), cmp.Compare(l.replicas[a], l.replicas[b]),
					cmp.Compare(l.bytes[a], l.bytes[b]))
			})
			p.To = append(p.To, id)
			l.count(p, id, 1)
		}
	}
	return l, nil
}

func (l *Plan) count(p *Partition, id int32, by int64) {
	l.replicas[id] += by
	l.bytes[id] += by * p.Bytes
}

// beside is how many replicas of a partition are in the rack of a broker, but for one.
func (l *Plan) beside(p *Partition, id, but int32) (n int) {
	for _, other := range p.To {
		if other != but && l.racks[other] == l.racks[id] {
			n++
		}
	}
	return n
}

func (l *Plan) may(p *Partition, from, to int32) bool {
	return slices.Contains(p.To, from) && !slices.Contains(p.To, to) && l.beside(p, to, from) <= l.beside(p, from, from)
}

func (l *Plan) move(p *Partition, from, to int32) {
	p.To[slices.Index(p.To, from)] = to
	l.count(p, from, -1)
	l.count(p, to, 1)
}

// level takes steps from brokers that have more of something to those with less, the widest gap first, until there is
// none to take. Each must make the gap smaller.
func (l *Plan) level(of map[int32]int64, step func(from, to int32, gap int64) bool) {
	for moved := true; moved; {
		moved = false
		slices.SortStableFunc(l.brokers, func(a, b int32) int { return cmp.Compare(of[a], of[b]) })
		for i := len(l.brokers) - 1; i > 0 && !moved; i-- {
			for j := 0; j < i && !moved; j++ {
				gap := of[l.brokers[i]] - of[l.brokers[j]]
				moved = gap > 1 && step(l.brokers[i], l.brokers[j], gap)
			}
		}
	}
}

// Brokers count as even in bytes within a tenth, or within what is not worth a move.
const evenPart, evenBytes = 10, 16 << 20

// Replicas evens out their numbers, and then their bytes by swapping a large one for a small one.
func (l *Plan) Replicas() {
	smallest := func(from, to int32) int {
		return slices.IndexFunc(l.parts, func(p *Partition) bool { return l.may(p, from, to) })
	}
	l.level(l.replicas, func(from, to int32, _ int64) bool {
		i := smallest(from, to)
		if i >= 0 {
			l.move(l.parts[i], from, to)
		}
		return i >= 0
	})
	l.level(l.bytes, func(from, to int32, gap int64) bool {
		i := smallest(to, from)
		if i < 0 || gap < max(l.bytes[from]/evenPart, evenBytes) {
			return false
		}
		for _, p := range slices.Backward(l.parts) {
			if gain := p.Bytes - l.parts[i].Bytes; gain > gap/1000 && gain <= gap*2/3 && l.may(p, from, to) {
				l.move(p, from, to)
				l.move(l.parts[i], to, from)
				return true
			}
		}
		return false
	})
}

// Leaders evens out who is preferred, which moves no bytes. Large partitions go first.
func (l *Plan) Leaders() {
	leads := map[int32]int64{}
	for _, p := range l.parts {
		leads[p.To[0]]++
	}
	l.level(leads, func(from, to int32, _ int64) bool {
		for _, p := range slices.Backward(l.parts) {
			if i := slices.Index(p.To, to); i > 0 && p.To[0] == from {
				p.To[0], p.To[i] = to, from
				leads[from]--
				leads[to]++
				return true
			}
		}
		return false
	})
}
