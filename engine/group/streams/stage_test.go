package streams

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/record"
	"millrace/protocol"
)

// stage is groups whose disk is fast, their logs, and the world.
type stage struct {
	t      *testing.T
	now    int64 // milliseconds
	prefix string
	topics table
	image  int64 // version of the topics
	o      Options
	groups map[string]*Group
	logs   map[string][]Change
	timers []due
	jobs   []func()
}

// due is a timer that is set.
type due struct {
	group, name string
	at          int64
}

// table is the topics that there are.
type table map[string]partitioned

type partitioned struct {
	id protocol.TopicID
	n  int32
}

func (t table) ByName(name string) (protocol.TopicID, int32, bool) {
	v, ok := t[name]
	return v.id, v.n, ok
}

func (t table) ByID(id protocol.TopicID) (string, int32, bool) {
	for name, v := range t {
		if v.id == id {
			return name, v.n, true
		}
	}
	return "", 0, false
}

func newStage(t *testing.T) *stage {
	return &stage{
		t: t, now: 1_000_000, topics: table{}, o: Defaults(), groups: map[string]*Group{}, logs: map[string][]Change{},
	}
}

func (s *stage) names(prefix string) { s.prefix = prefix }

func (s *stage) topic(name string, partitions int32) { s.set(s.prefix+name, partitions) }

func (s *stage) set(name string, partitions int32) {
	s.image++
	if partitions == 0 {
		delete(s.topics, name)
		return
	}
	v := s.topics[name]
	if v.n == 0 {
		v.id = protocol.TopicID{1, byte(s.image), byte(s.image >> 8)}
	}
	v.n = partitions
	s.topics[name] = v
}

func (s *stage) world() World {
	return World{Options: s.o, Now: s.now, Topics: s.topics, Version: s.image, Spare: func(int) bool { return true }}
}

// turn does something with a group and stores what it changed, unless it fails.
func (s *stage) turn(name string, fail bool, do func(*Turn)) {
	s.t.Helper()
	g := s.groups[name]
	fresh := g == nil
	if fresh {
		g = New(name)
	}
	before := image(g)
	t := g.Begin(s.world())
	do(t)
	for _, v := range t.Timers {
		s.timers = slices.DeleteFunc(s.timers, func(d due) bool { return d.group == name && d.name == v.Name })
		s.timers = append(s.timers, due{name, v.Name, s.now + int64(v.After)})
	}
	if fail {
		g.Undo(t.Changes)
		if after := image(g); after != before { // I5
			s.t.Fatalf("undone:\n%s\nnot\n%s", after, before)
		}
		return
	}
	s.logs[name] = append(s.logs[name], t.Changes...)
	if g.Exists() {
		s.groups[name] = g
	}
	if j := t.Assign; j != nil {
		s.jobs = append(s.jobs, func() { s.turn(name, false, func(t *Turn) { t.Assigned(j, j.Run()) }) })
	}
	for _, v := range t.Missing {
		s.set(v.Name, v.Partitions)
	}
	s.check(g)
}

// check asserts I1 and I2.
func (s *stage) check(g *Group) {
	s.t.Helper()
	for t, n := range g.active {
		if n != 1 {
			s.t.Fatalf("%v is processed %d times:\n%s", t, n, image(g))
		}
	}
	roles := map[holding]int{}
	for h, n := range g.processes {
		roles[holding{h.task, 0, h.process}] += n
	}
	for h, n := range roles {
		if n != 1 {
			s.t.Fatalf("%s has %v %d times:\n%s", h.process, h.task, n, image(g))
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
	line(record.KindStreamsEpoch, "", record.Of(g.epoch))
	line(record.KindStreamsTargetEpoch, "", record.Of(g.target))
	line(record.KindTopology, "", record.Of(g.topology))
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		m := g.members[id]
		line(record.KindStreamsMember, id, record.Of(m.Info))
		line(record.KindStreamsTarget, id, record.Of(m.Target))
		line(record.KindStreamsCurrent, id, record.Of(m.Current))
	}
	fmt.Fprintln(&b, g.joined, len(g.active), len(g.processes), g.sources, g.bytes)
	return b.String()
}

func (s *stage) sleep(d time.Duration) {
	end := s.now + d.Milliseconds()
	for {
		slices.SortStableFunc(s.timers, func(a, b due) int { return int(a.at - b.at) })
		if len(s.timers) == 0 || s.timers[0].at > end {
			break
		}
		next := s.timers[0]
		s.timers = s.timers[1:]
		s.now = next.at
		if s.groups[next.group] != nil {
			s.turn(next.group, false, func(t *Turn) { t.Expired(next.name) })
		}
	}
	s.now = end
}

func (s *stage) serve(req kmsg.Request) kmsg.Response {
	s.t.Helper()
	switch r := req.(type) {
	case *Request:
		return s.heartbeat(r)
	case *kmsg.StreamsGroupDescribeRequest:
		d := kmsg.NewStreamsGroupDescribeResponseGroup()
		why := "Group " + r.Groups[0] + " not found."
		d.ErrorCode, d.ErrorMessage = int16(protocol.GroupIdNotFound), &why
		if g := s.groups[r.Groups[0]]; g != nil {
			d = g.Describe()
		}
		return &kmsg.StreamsGroupDescribeResponse{Groups: []kmsg.StreamsGroupDescribeResponseGroup{d}}
	case *kmsg.MetadataRequest:
		t := kmsg.NewMetadataResponseTopic()
		t.Partitions = make([]kmsg.MetadataResponseTopicPartition, s.topics[*r.Topics[0].Topic].n)
		return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{t}}
	case *kmsg.IncrementalAlterConfigsRequest:
		v := kmsg.NewIncrementalAlterConfigsResponseResource()
		if n := int((*r.Resources[0].Configs[0].Value)[0] - '0'); n <= 2 {
			s.o.Standbys = n
		} else {
			v.ErrorCode = int16(protocol.InvalidConfig)
		}
		return &kmsg.IncrementalAlterConfigsResponse{Resources: []kmsg.IncrementalAlterConfigsResponseResource{v}}
	}
	s.t.Fatalf("nobody serves %T", req)
	return nil
}

func (s *stage) heartbeat(r *Request) *Response {
	s.t.Helper()
	resp := Check(r)
	if resp == nil && s.groups[r.Group] == nil && r.MemberEpoch != Join {
		resp = Heartbeat(Client{}, r).Refuse(0, protocol.GroupIdNotFound).(*Response)
	}
	if resp != nil {
		return resp
	}
	before := ""
	if g := s.groups[r.Group]; g != nil {
		before = image(g)
	}
	s.turn(r.Group, false, func(t *Turn) { resp = t.Heartbeat(Client{ID: "c", Host: "/h"}, r) })
	if g := s.groups[r.Group]; resp.ErrorCode != 0 && g != nil && image(g) != before { // I3
		s.t.Fatalf("%v changed the group", protocol.Code(resp.ErrorCode))
	}
	return resp
}

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }
