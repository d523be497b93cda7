package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/admin/status"
	"millrace/protocol"
)

// club is a group of a Kind as simple as can be: a record for each member, which has a session.
type club struct {
	name    string
	members map[string]bool
}

var clubs = Kind{
	Name: "club", Records: []int16{99}, Replaces: true,
	New: func(name string) Members { return &club{name, map[string]bool{}} },
}

func (c *club) key(who string) []byte { return append(append([]byte{0, 99, 0, 1}, c.name...), who...) }

func (c *club) Load(key, value []byte) bool {
	c.members[string(key[5:])] = true
	if value == nil {
		delete(c.members, string(key[5:]))
	}
	return true
}

func (c *club) Loaded(t *Turn) {
	for who := range c.members {
		t.Timer(who, time.Minute)
	}
}

func (c *club) Expired(t *Turn, who string) { c.leave(t, who) }
func (c *club) Exists() bool                { return len(c.members) > 0 }
func (c *club) Len() int                    { return len(c.members) }
func (c *club) State() string               { return strings.Join(sortedSet(c.members), "+") }
func (c *club) Bytes() int                  { return 10 * len(c.members) }
func (c *club) Subscribes(topic string) bool {
	return topic == "t" && len(c.members) > 0
}

func (c *club) Keys() (all [][]byte) {
	for _, who := range sortedSet(c.members) {
		all = append(all, c.key(who))
	}
	return all
}

func (c *club) MayCommit(by Commits) protocol.Code {
	if !c.members[by.Member] {
		return protocol.UnknownMemberId
	}
	return protocol.None
}

func (c *club) Epoch() int32                                     { return 0 }
func (c *club) Explain(*status.GroupState, func(string) float64) {}
func (c *club) Readers(string, int32) []status.GroupMember       { return nil }
func (c *club) MayFetch(*string, int32, bool) protocol.Code      { return protocol.None }

func sortedSet(m map[string]bool) []string { return sortedKeys(m) }

func (c *club) leave(t *Turn, who string) {
	delete(c.members, who)
	t.Timer(who, 0)
	t.Store(Record{Key: c.key(who)}, func() { c.members[who] = true })
}

// visit has somebody come to the club, or go: a Heartbeat stands for what such groups have.
func (s *stage) visit(who string, comes bool) {
	req := kmsg.NewPtrHeartbeatRequest()
	req.MemberID = who
	answer := func(version int16, code protocol.Code) kmsg.Response {
		return &kmsg.HeartbeatResponse{Version: version, ErrorCode: int16(code)}
	}
	s.c.Serve(s.now, s.ask(who+" visit"), Ask{
		Kind: "club", Group: "g", Request: req, Create: comes, Refuse: answer,
		Serve: func(m Members, t *Turn, req kmsg.Request) kmsg.Response {
			c, who := m.(*club), strings.Clone(req.(*kmsg.HeartbeatRequest).MemberID)
			switch {
			case !comes && !c.members[who]:
				return answer(0, protocol.UnknownMemberId)
			case !comes:
				c.leave(t, who)
			case !c.members[who]:
				c.members[who] = true
				t.Store(Record{Key: c.key(who), Value: []byte{1}}, func() { delete(c.members, who) })
			}
			if comes {
				t.Timer(who, time.Minute)
			}
			return answer(0, protocol.None)
		},
	}, &s.out)
	s.quiet()
}

// quiet is settle for records that stories do not know.
func (s *stage) quiet() {
	for len(s.out.Replies)+len(s.out.Appends) > 0 {
		out := s.out
		s.out = Effects{}
		for _, r := range out.Replies {
			s.told(r)
		}
		s.onWay = append(s.onWay, out.Appends...)
		if !s.hold {
			s.write(protocol.None)
		}
	}
}

func (s *stage) write(code protocol.Code) {
	way := s.onWay
	s.onWay = nil
	for _, a := range way {
		if code == protocol.None {
			s.log = append(s.log, copyOf(a.Records)...)
		}
		s.c.Appended(s.now, a.Ticket, code, &s.out)
	}
	s.quiet()
}

func (s *stage) listed() string {
	list, _ := s.c.List(nil, nil, nil)
	var all []string
	for _, g := range list {
		all = append(all, fmt.Sprintf("%s %s %s", g.GroupType, g.ProtocolType, g.GroupState))
	}
	return strings.Join(all, ", ")
}

func TestKind(t *testing.T) {
	o := Defaults()
	o.Kinds = []Kind{clubs}
	s := newStage(t, o)
	expect := func(list string, told ...string) {
		t.Helper()
		if got := s.listed(); got != list {
			t.Fatalf("there is %q, not %q", got, list)
		}
		if got := strings.Join(s.lines, ", "); got != strings.Join(told, ", ") {
			t.Fatalf("told %q", got)
		}
		s.lines = nil
		s.check()
	}
	s.visit("a", false)
	expect("", "a visit: GROUP_ID_NOT_FOUND")
	s.hold = true
	s.visit("a", true)
	s.visit("b", true) // waits for a's batch, and is the first then
	s.write(protocol.NotEnoughReplicas)
	s.write(protocol.None)
	expect("club club b", "a visit: COORDINATOR_NOT_AVAILABLE", "b visit: NONE")
	s.visit("b", false)
	s.visit("c", true)
	s.write(protocol.NotEnoughReplicas)
	s.hold = false
	s.write(protocol.None)
	expect("club club b+c", "b visit: COORDINATOR_NOT_AVAILABLE", "c visit: NONE")
	s.to(s.now.Mono.Add(40 * time.Second))
	s.visit("c", true)
	s.to(s.now.Mono.Add(40 * time.Second)) // the session of b was set when its leaving was undone
	s.c.Expire(s.now, &s.out)
	s.quiet()
	expect("club club c", "c visit: NONE")
	s.c.Delete(s.now, s.ask("delete"), "g", 2, &s.out)
	s.quiet()
	expect("club club c", "delete: NON_EMPTY_GROUP")

	c := New(s.o)
	for p := range offsetsParts {
		c.Loading(p, offsetsParts)
	}
	for _, r := range s.log {
		c.Load(homeOf("g"), entry(r.Key, r.Value))
	}
	for p := range offsetsParts {
		c.LoadDone(s.now, p, &s.out)
	}
	s.c = c
	expect("club club c")
	s.to(s.now.Mono.Add(2 * time.Minute))
	s.c.Expire(s.now, &s.out)
	s.quiet()
	expect("club club ")
}
