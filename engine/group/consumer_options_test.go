package group

import (
	"strings"
	"testing"
	"time"
)

// last is the last line that a command gives.
func (s *stage) last(line string) string {
	s.lines = nil
	s.run(line)
	return s.lines[len(s.lines)-1]
}

// Groups have times of their own, within bounds that hold for all.
func TestConfigsOfOneGroup(t *testing.T) {
	o := Defaults()
	minute, long := 55*time.Second, time.Hour
	o.Consumer.Config = func(group string) GroupConfig {
		if group != "g" {
			return GroupConfig{}
		}
		return GroupConfig{SessionTimeout: &minute, HeartbeatInterval: &long, AssignmentInterval: new(time.Duration)}
	}
	s := newStage(t, o)
	if w := s.c.world("g"); w.HeartbeatInterval != 15_000 || w.AssignmentInterval != 0 {
		t.Errorf("%+v", w.Options)
	}
	if w := s.c.world("h"); w.HeartbeatInterval != 5000 || w.AssignmentInterval != 1000 {
		t.Errorf("%+v", w.Options)
	}
	s.run("hb a join")
	s.run("hb a join group=h")
	s.run("hb b join") // assigned at once
	if got := s.last("members"); !strings.Contains(got, "3/3") {
		t.Error(got)
	}
	s.tick(50 * time.Second)
	if got := s.last("members"); !strings.Contains(got, "a(") || strings.Contains(s.last("members group=h"), "a(") {
		t.Error(got)
	}
	s.tick(6 * time.Second)
	if got := s.last("members"); !strings.Contains(got, "Empty") {
		t.Error(got)
	}
}

// group.consumer.migration.policy and the sizes say whether a group may change its type.
func TestMigrationPolicy(t *testing.T) {
	for _, c := range []struct {
		change   func(o *Options)
		up, down bool
	}{
		{func(*Options) {}, true, true},
		{func(o *Options) { o.Consumer.Upgrade = false }, false, false},
		{func(o *Options) { o.Consumer.Downgrade = false }, true, false},
		{func(o *Options) { o.Consumer.MaxSize = 0 }, false, false},
		{func(o *Options) { o.Consumer.MaxSize = 1 }, false, false}, // one more would be too many
	} {
		o := Defaults()
		o.InitialDelay = 0
		c.change(&o)
		s := newStage(t, o)
		s.run("join a v=3")
		s.run("tick 1s")
		s.run("sync a assign=a:@t0")
		if got := s.last("hb b join"); strings.Contains(got, "NONE") != c.up {
			t.Errorf("%+v: %s", c, got)
		}
		if !c.up {
			if got := s.last("beat a"); got != "a beat: NONE" {
				t.Errorf("%+v: the group is not what it was: %s", c, got)
			}
			continue
		}
		s.run("hb b leave")
		if got := s.last("list"); strings.Contains(got, "classic") != c.down {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// Only a policy that is disabled keeps members of the classic protocol out of a consumer group.
func TestClassicJoinByMigrationPolicy(t *testing.T) {
	for _, up := range []bool{true, false} {
		for _, down := range []bool{true, false} {
			o := Defaults()
			o.Consumer.Upgrade, o.Consumer.Downgrade = up, down
			s := newStage(t, o)
			s.run("hb b join")
			if got := s.last("join a v=3"); strings.Contains(got, "INCONSISTENT_GROUP_PROTOCOL") == (up || down) {
				t.Errorf("upgrade %v, downgrade %v: %s", up, down, got)
			}
		}
	}
}

// A static member takes its own place in a group that is full, by either protocol (KAFKA-20601).
func TestStaticMemberOfAFullGroup(t *testing.T) {
	o := Defaults()
	o.Consumer.MaxSize = 1
	s := newStage(t, o)
	for _, step := range [][2]string{
		{"hb a join instance=i", "NONE"}, {"hb a away instance=i", "NONE"}, {"hb b join instance=j", "GROUP_MAX_SIZE"},
		{"hb b join instance=i", "NONE"}, {"join c instance=j", "GROUP_MAX_SIZE"}, {"join c instance=i", "NONE"},
	} {
		if got := s.last(step[0]); !strings.Contains(got, step[1]) {
			t.Errorf("%s: %s", step[0], got)
		}
	}
}

// Where the protocol is disabled nobody joins by it, and groups that were there come to their end.
func TestDisabledProtocol(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("hb a join regex=t")
	s.o.Consumer = ConsumerOptions{}
	s.run("restart")
	if got := s.last("hb a"); got != "a hb: UNSUPPORTED_VERSION" {
		t.Error(got)
	}
	if got := s.last("list"); !strings.Contains(got, "g(consumer Assigning consumer)") {
		t.Error(got)
	}
	s.tick(46 * time.Second)
	if got := s.last("members"); !strings.Contains(got, "Empty") {
		t.Error(got)
	}
	s.run("delete")
	if got := s.last("list"); got != "list: NONE" {
		t.Error(got)
	}
}
