package streams

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/record"
	"millrace/protocol"
)

// thread is a client that follows the protocol. What it has it works on, until it gives it back.
type thread struct {
	id      string
	process string
	epoch   int32 // 0: it is to join
	has, to record.Roles
}

// TestRandomMembers lets threads join, leave, hang and lose responses, while topics and configs change,
// batches fail and the broker starts anew from half-compacted logs. No task is ever processed by two
// that are in the group, and in the end each is processed once and has its copies in other processes.
func TestRandomMembers(t *testing.T) {
	for seed := range uint64(120) {
		r := rand.New(rand.NewPCG(seed, 17))
		s := newStage(t)
		s.set("in", 5)
		s.o.InitialDelay = int32(seed%2) * 3000
		threads := make([]*thread, 6)
		for i := range threads {
			threads[i] = &thread{id: fmt.Sprint("t", i), process: fmt.Sprint("p", i/2)}
		}
		for range 250 {
			s.sleep(ms(r.IntN(2500)))
			s.act(r, threads)
			s.working(threads)
		}
		s.set("in", 1+r.Int32N(9))
		for _, name := range []string{"words", "counts"} { // they are created anew, with as many partitions
			s.set(name, 0)
		}
		for round := range 36 { // all obey, and no later change mends what an answer that is lost now has left
			s.sleep(ms(5000))
			for _, p := range threads {
				s.beat(r, p, round < 6 && r.IntN(4) == 0)
			}
			s.help()
			s.working(threads)
		}
		if got := s.groups["g"].State(); got != "Stable" {
			t.Fatalf("seed %d: %v in the end:\n%s", seed, got, image(s.groups["g"]))
		}
		s.complete(threads)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func (s *stage) act(r *rand.Rand, threads []*thread) {
	p := threads[r.IntN(len(threads))]
	switch n := r.IntN(100); {
	case n < 75:
		s.beat(r, p, r.IntN(8) == 0)
	case n < 80:
		s.help()
	case n < 85:
		if g := s.groups["g"]; g != nil && g.Member(p.id) != nil {
			leave := kmsg.NewPtrStreamsGroupHeartbeatRequest()
			leave.Group, leave.MemberID, leave.MemberEpoch = "g", p.id, Leave
			s.heartbeat(leave)
		}
		p.epoch, p.has, p.to = 0, record.Roles{}, record.Roles{}
	case n < 88:
		s.o.Standbys = r.IntN(3)
	case n < 91:
		s.set("in", r.Int32N(6))
	case n < 93: // somebody deletes internal topics
		s.set([]string{"words", "counts"}[r.IntN(2)], 0)
	case n < 97 && s.groups["g"] != nil:
		log := compacted(s.logs["g"], r.IntN(len(s.logs["g"])+1))
		again := loaded(s.t, log)
		if got := image(again); got != image(s.groups["g"]) { // I4
			s.t.Fatalf("loaded:\n%s\nlive:\n%s", got, image(s.groups["g"]))
		}
		s.groups["g"], s.logs["g"], s.jobs, s.timers = again, log, nil, nil
		s.turn("g", false, func(t *Turn) { t.Loaded() })
	}
}

// loaded is the group that a log gives.
func loaded(t *testing.T, log []Change) *Group {
	g := New("g")
	for _, c := range log {
		v := c.Value
		if v != nil {
			var ok bool
			if v, ok = record.DecodeStreams(c.Key.Kind, record.Encode(v)); !ok {
				t.Fatalf("%+v cannot be read", c)
			}
		}
		g.Apply(c.Key, v)
	}
	g.forget()
	return g
}

// compacted keeps the last record of each key up to end, without tombstones, and all behind it.
func compacted(log []Change, end int) []Change {
	last := map[record.Key]int{}
	for i, c := range log[:end] {
		last[c.Key] = i
	}
	var kept []Change
	for i, c := range log {
		if i >= end || last[c.Key] == i && c.Value != nil {
			kept = append(kept, c)
		}
	}
	return kept
}

func (s *stage) help() {
	for len(s.jobs) > 0 {
		job := s.jobs[0]
		s.jobs = s.jobs[1:]
		job()
	}
}

// beat is what the thread does at its interval; lost: its response does not arrive, or the batch fails.
func (s *stage) beat(r *rand.Rand, p *thread, lost bool) {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = "g", p.id, p.epoch
	for role := range p.has { // it gave back the rest
		p.has[role] = p.has[role].Keep(p.to[role].Has)
	}
	if p.epoch == 0 {
		topology := words(&script{})
		req.RebalanceTimeoutMillis, req.ProcessID, req.Topology = 60_000, &p.process, topology
		p.has, p.to = record.Roles{}, record.Roles{}
	}
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = ids(p.has[0]), ids(p.has[1]), ids(p.has[2])
	if lost && r.IntN(2) == 0 {
		if s.groups["g"] != nil {
			s.turn("g", true, func(t *Turn) { t.Heartbeat(Client{}, req) })
		}
		return
	}
	resp := s.heartbeat(req)
	switch code := protocol.Code(resp.ErrorCode); code {
	case protocol.None:
		if lost {
			return
		}
		p.epoch = resp.MemberEpoch
		if resp.ActiveTasks != nil {
			p.to = *owned(&Request{ActiveTasks: resp.ActiveTasks, StandbyTasks: resp.StandbyTasks, WarmupTasks: resp.WarmupTasks})
			for role := range p.to {
				p.has[role] = record.SortTasks(append(p.has[role].Keep(p.to[role].Has), p.to[role]...))
			}
		}
	case protocol.FencedMemberEpoch, protocol.UnknownMemberId, protocol.GroupIdNotFound, protocol.InvalidRequest:
		p.epoch, p.has, p.to = 0, record.Roles{}, record.Roles{}
	default:
		s.t.Fatalf("%v: %s", code, why(resp.ErrorMessage))
	}
}

// working asserts that no task is worked on twice by threads that the group knows.
func (s *stage) working(threads []*thread) {
	s.t.Helper()
	by := map[task]string{}
	for _, p := range threads {
		if g := s.groups["g"]; g == nil || g.Member(p.id) == nil {
			continue
		}
		for _, t := range p.has[record.Active] {
			for _, n := range t.Partitions {
				if was := by[task{t.Subtopology, n}]; was != "" {
					s.t.Fatalf("%s and %s process %s_%d:\n%s", was, p.id, t.Subtopology, n, image(s.groups["g"]))
				}
				by[task{t.Subtopology, n}] = p.id
			}
		}
	}
}

// complete asserts that everything is worked on.
func (s *stage) complete(threads []*thread) {
	s.t.Helper()
	active, copies, tasks := map[task]int{}, map[task]int{}, 2*int(s.topics["in"].n)
	for _, p := range threads {
		for role, counts := range []map[task]int{active, copies} {
			for _, t := range p.has[role] {
				for _, n := range t.Partitions {
					counts[task{t.Subtopology, n}]++
				}
			}
		}
		if n := p.has[record.Active].Len(); n > (tasks+len(threads)-1)/len(threads)+s.o.Standbys {
			s.t.Errorf("%s has %d of %d tasks", p.id, n, tasks)
		}
	}
	if len(active) != tasks {
		s.t.Errorf("%d of %d tasks are processed", len(active), tasks)
	}
	for t := range active {
		want := s.o.Standbys
		if t.subtopology == "0" { // it has no state
			want = 0
		}
		if copies[t] != want {
			s.t.Errorf("%v has %d copies, not %d:\n%s", t, copies[t], want, image(s.groups["g"]))
		}
	}
}
