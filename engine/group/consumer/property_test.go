package consumer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/assign"
	"millrace/protocol"
)

// person is a consumer that follows the protocol. What it has it reads from, until it gives it back.
type person struct {
	id       string
	instance *string
	epoch    int32 // 0: it is to join
	has      assign.Assignment
	to       assign.Assignment
	names    []string
	regex    string
	changed  bool // its subscription, or it had no response: its next heartbeat says all
}

// TestRandomMembers lets consumers join, leave, hang, subscribe anew and lose responses, while topics
// change, batches fail and the broker starts anew from half-compacted logs. No partition is ever read by
// two that are in the group, and in the end everybody has what it is to have.
func TestRandomMembers(t *testing.T) {
	for seed := range uint64(80) {
		r := rand.New(rand.NewPCG(seed, 4))
		s := newStage(t)
		people := make([]*person, 5)
		for i := range people {
			people[i] = &person{id: fmt.Sprint("p", i), names: []string{"t"}}
			if i < 2 {
				people[i].instance = new(fmt.Sprint("i", i))
			}
		}
		for range 250 {
			s.now += r.Int64N(2500)
			s.act(r, people)
			s.readers(people)
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		}
		for range 40 { // all obey
			s.now += 11_000
			for _, p := range people {
				s.beat(r, p, false)
			}
			s.helpers()
			s.readers(people)
		}
		if got := s.g.State(); got != Stable {
			t.Fatalf("seed %d: %v in the end:\n%s", seed, got, image(s.g))
		}
		s.complete(people)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func (s *stage) act(r *rand.Rand, people []*person) {
	p := people[r.IntN(len(people))]
	switch n := r.IntN(100); {
	case n < 70:
		s.beat(r, p, r.IntN(8) == 0)
	case n < 76:
		if len(s.jobs) > 0 {
			s.turn(false, s.jobs[0])
			s.jobs = s.jobs[1:]
		}
	case n < 80: // it leaves, or is not heard of any more
		if s.g.Member(p.id) != nil {
			s.turn(false, func(t *Turn) { t.Remove(p.id) })
		}
		p.epoch, p.has, p.to = 0, nil, nil
	case n < 83 && p.instance != nil && p.epoch > 0:
		s.send(beat(p.id, LeaveStatic, func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.InstanceID = p.instance }))
		s.ids++
		*p = person{id: fmt.Sprint(p.id[:2], "-", s.ids), instance: p.instance, names: p.names, regex: p.regex}
	case n < 87:
		p.names = [][]string{{"t"}, {"u"}, {"t", "u"}, {}}[r.IntN(4)]
		p.regex, p.changed = []string{"", "", "[a-z]", "u.*"}[r.IntN(4)], true
	case n < 90:
		s.topic([]string{"t", "u", "v"}[r.IntN(3)], r.Int32N(6))
	case n < 94:
		log := compacted(s.log, r.IntN(len(s.log)+1))
		again := loaded(s.t, log)
		if got := image(again); got != image(s.g) { // I3
			s.t.Fatalf("loaded:\n%s\nlive:\n%s", got, image(s.g))
		}
		s.g, s.log, s.jobs = again, log, nil
	}
}

// beat is what the consumer does at its interval; lost: its response does not arrive, or the batch fails.
func (s *stage) beat(r *rand.Rand, p *person, lost bool) {
	p.has = p.has.Keep(p.to.Has) // it gave back the rest
	req := beat(p.id, p.epoch, func(r *kmsg.ConsumerGroupHeartbeatRequest) {
		r.InstanceID = p.instance
		if p.epoch == 0 || p.changed {
			r.SubscribedTopicNames, r.SubscribedTopicRegex = p.names, &p.regex
			r.RebalanceTimeoutMillis = 60_000
		}
		if p.epoch > 0 {
			r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
			for _, t := range p.has {
				r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.Topic, Partitions: t.Partitions})
			}
		}
	})
	if lost && r.IntN(2) == 0 {
		s.turn(true, func(t *Turn) { t.Heartbeat(Client{}, req) })
		p.changed = true
		return
	}
	resp := s.send(req)
	if lost && (p.epoch > 0 || p.instance == nil) {
		p.changed = true
		return
	}
	switch code := protocol.Code(resp.ErrorCode); code {
	case protocol.None:
		p.epoch, p.changed = resp.MemberEpoch, false
		if resp.Assignment != nil {
			p.to = nil
			for _, t := range resp.Assignment.Topics {
				p.to = append(p.to, assign.TopicPartitions{Topic: t.TopicID, Partitions: t.Partitions})
			}
			p.has = p.has.Keep(p.to.Has).Union(p.to) // what was taken from it, it stops reading
		}
	case protocol.FencedMemberEpoch, protocol.UnknownMemberId, protocol.FencedInstanceId:
		p.epoch, p.has, p.to = 0, nil, nil
	case protocol.UnreleasedInstanceId: // until its old self's session ends
		m := s.g.static[*p.instance].ID
		s.turn(false, func(t *Turn) { t.Remove(m) })
	default:
		s.t.Fatalf("%v", code)
	}
}

// readers asserts that no two that are in the group read the same partition.
func (s *stage) readers(people []*person) {
	read := map[place]string{}
	for _, p := range people {
		if s.g.Member(p.id) == nil || p.epoch == 0 {
			continue
		}
		for _, t := range p.has {
			for _, n := range t.Partitions {
				if other := read[place{t.Topic, n}]; other != "" {
					s.t.Fatalf("%v-%d is read by %s and %s:\n%s", t.Topic, n, other, p.id, image(s.g))
				}
				read[place{t.Topic, n}] = p.id
			}
		}
	}
}

// complete asserts that all partitions that somebody subscribes to are read, by those who should.
func (s *stage) complete(people []*person) {
	read := 0
	for _, p := range people {
		m := s.g.Member(p.id)
		if m == nil || !p.has.Equal(m.target()) {
			s.t.Errorf("%s has %v:\n%s", p.id, p.has, image(s.g))
			continue
		}
		read += p.has.Len()
		for _, t := range m.Current.Assigned {
			if slices.Max(t.Epochs) > m.Current.Epoch {
				s.t.Errorf("%s got a partition in the future: %v", p.id, t)
			}
		}
	}
	wanted := 0
	for name, t := range s.topics {
		if s.g.Subscribes(name) {
			wanted += int(t.Partitions)
		}
	}
	if read != wanted {
		s.t.Errorf("%d of %d partitions are read:\n%s", read, wanted, image(s.g))
	}
}
