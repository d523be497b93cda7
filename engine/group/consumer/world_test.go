package consumer

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/protocol"
)

// table is the topics that there are.
type table map[string]assign.Topic

func (t table) ByName(name string) (protocol.TopicID, int32, bool) {
	v, ok := t[name]
	return v.ID, v.Partitions, ok
}

func (t table) ByID(id protocol.TopicID) (string, int32, bool) {
	for name, v := range t {
		if v.ID == id {
			return name, v.Partitions, true
		}
	}
	return "", 0, false
}

// stage is a group, its log and the world.
type stage struct {
	t      *testing.T
	g      *Group
	topics table
	now    int64
	image  int64 // version of the topics
	ids    int
	max    int
	log    []Change
	jobs   []func(*Turn)
}

func newStage(t *testing.T) *stage {
	s := &stage{t: t, g: New("g"), topics: table{}, now: 1_000_000, max: 1000}
	s.topic("t", 4)
	s.topic("u", 3)
	return s
}

func (s *stage) topic(name string, partitions int32) {
	s.image++
	if partitions == 0 {
		delete(s.topics, name)
		return
	}
	v := s.topics[name]
	if v.Partitions == 0 {
		v.ID = protocol.TopicID{1, byte(s.image), name[0]}
	}
	v.Partitions = partitions
	s.topics[name] = v
}

func (s *stage) world() World {
	names := slices.Collect(maps.Keys(s.topics))
	return World{
		Spare: func(int) bool { return true },
		Options: Options{
			MaxSize: s.max, Assignors: []string{assign.Uniform, assign.Range},
			HeartbeatInterval: 5000, AssignmentInterval: 1000, RegexRefresh: 600_000,
		},
		Now: s.now, Topics: s.topics, Catalog: Catalog{s.image, slices.Values(names)},
		MemberID: func() string { s.ids++; return fmt.Sprintf("made-%d", s.ids) },
	}
}

// turn does something and stores what it changed, unless it fails.
func (s *stage) turn(fail bool, do func(*Turn)) {
	s.t.Helper()
	before := image(s.g)
	turn := s.g.Begin(s.world())
	do(turn)
	if fail {
		s.g.Undo(turn.Changes)
		if after := image(s.g); after != before { // I4
			s.t.Fatalf("undone:\n%s\nnot\n%s", after, before)
		}
	} else {
		s.log = append(s.log, turn.Changes...)
	}
	if a := turn.Assign; a != nil {
		s.jobs = append(s.jobs, func(t *Turn) { t.Assigned(a, a.Run()) })
	}
	if m := turn.Match; m != nil {
		s.jobs = append(s.jobs, func(t *Turn) { t.Matched(m, m.Run(1<<20)) })
	}
	s.check()
}

// helpers finish what they were given.
func (s *stage) helpers() {
	for len(s.jobs) > 0 {
		job := s.jobs[0]
		s.jobs = s.jobs[1:]
		s.turn(false, job)
	}
}

// check asserts I1.
func (s *stage) check() {
	s.t.Helper()
	if s.g.hashedAt == s.image && s.g.hashed != assign.Hash(s.g.subscribed(), s.topics) {
		s.t.Fatalf("the hash is of other topics:\n%s", image(s.g))
	}
	for p, n := range s.g.owners {
		if n != 1 {
			s.t.Fatalf("%v has %d owners:\n%s", p, n, image(s.g))
		}
	}
}

// image is all that the records of a group say.
func image(g *Group) string {
	var b strings.Builder
	line := func(kind record.Kind, id string, v record.Value) {
		if v != nil {
			fmt.Fprintf(&b, "%d %s %s\n", kind, id, hex.EncodeToString(record.Encode(v)))
		}
	}
	line(record.KindGroupEpoch, "", record.Of(g.epoch))
	line(record.KindTargetEpoch, "", record.Of(g.target))
	for _, id := range sorted(g.members) {
		m := g.members[id]
		line(record.KindMember, id, record.Of(m.Info))
		line(record.KindTarget, id, record.Of(m.Target))
		line(record.KindCurrent, id, record.Of(m.Current))
	}
	for _, regex := range sorted(g.regexes) {
		line(record.KindRegex, regex, record.Of(g.regexes[regex]))
	}
	fmt.Fprintln(&b, g.joined, g.classics, g.names, g.patterns, g.wishes, len(g.owners), len(g.static), g.old, g.bytes)
	return b.String()
}

// loaded is the group that a log gives.
func loaded(t *testing.T, log []Change) *Group {
	g := New("g")
	for _, c := range log {
		v := c.Value
		if v != nil {
			var ok bool
			if v, ok = record.Decode(c.Key.Kind, record.Encode(v)); !ok {
				t.Fatalf("%+v cannot be read", c)
			}
		}
		g.Apply(c.Key, v)
	}
	g.Loaded()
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

// beat is a heartbeat of a member at an epoch.
func beat(id string, epoch int32, change func(*kmsg.ConsumerGroupHeartbeatRequest)) *kmsg.ConsumerGroupHeartbeatRequest {
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.MemberEpoch = 1, "g", id, epoch
	if epoch == Join {
		r.RebalanceTimeoutMillis, r.SubscribedTopicNames = 60_000, []string{"t"}
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	if change != nil {
		change(r)
	}
	return r
}

// send is a heartbeat that arrives, and its response.
func (s *stage) send(r *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	s.t.Helper()
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	if code, _ := Check(r, s.world().Assignors); code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp
	}
	before := image(s.g)
	s.turn(false, func(t *Turn) { resp = t.Heartbeat(Client{ID: "c", Host: "/h"}, r) })
	if resp.ErrorCode != 0 && image(s.g) != before { // I2
		s.t.Fatalf("%v changed the group", protocol.Code(resp.ErrorCode))
	}
	return resp
}

// partitions is an assignment in a short form: t0 t1 u2; "-": the response has none.
func (s *stage) partitions(resp *kmsg.ConsumerGroupHeartbeatResponse) string {
	if resp.Assignment == nil {
		return "-"
	}
	var all []string
	for _, t := range resp.Assignment.Topics {
		name, _, _ := s.topics.ByID(t.TopicID)
		for _, n := range t.Partitions {
			all = append(all, fmt.Sprint(name, n))
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}
