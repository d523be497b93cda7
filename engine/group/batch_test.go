package group

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"millrace/protocol"
)

// small is a stage whose batches hold some records only, and offsets of 30 partitions.
func small(t *testing.T) (s *stage, many []string) {
	o := Defaults()
	o.BatchMax = func() int { return 400 }
	s = newStage(t, o)
	s.topics["t"] = topicRow{protocol.TopicID{1}, 100}
	for i := range 30 {
		many = append(many, fmt.Sprintf("t-%d:1", i))
	}
	return s, many
}

// A commit of more partitions than a batch holds goes in several. Each partition is told what
// became of its own offset, and that is what is there after a restart.
func TestLargeCommitInParts(t *testing.T) {
	s, many := small(t)
	s.run("hold")
	s.run("commit at=" + strings.Join(many, ","))
	if len(s.onWay) < 3 {
		t.Fatalf("%d batches", len(s.onWay))
	}
	for _, a := range s.onWay {
		size := batchOverhead
		for _, r := range a.Records {
			size += recordSize(&r)
		}
		if size > 400 {
			t.Errorf("a batch of %d bytes", size)
		}
	}
	lost := s.onWay[1]
	s.onWay = append(s.onWay[:1], s.onWay[2:]...)
	s.c.Appended(s.now, lost.Ticket, protocol.NotEnoughReplicas, &s.out)
	s.run("durable")
	told := s.lines[len(s.lines)-1]
	if n := strings.Count(told, "=COORDINATOR_NOT_AVAILABLE"); n != len(lost.Records) ||
		strings.Count(told, "=NONE") != 30-n {
		t.Fatalf("%d offsets are lost: %s", len(lost.Records), told)
	}
	before := s.offsets("g")
	if n := strings.Count(before, "@"); n != 30-len(lost.Records) {
		t.Errorf("%d offsets are there", n)
	}
	s.run("restart")
	if after := s.offsets("g"); after != before {
		t.Errorf("after a restart\n%s\nnot\n%s", after, before)
	}
}

// A large deletion goes in several batches, too, the group's own record last. What could not
// be deleted is there, before a restart and after it.
func TestLargeDeletionInParts(t *testing.T) {
	s, many := small(t)
	for _, fail := range []int{-1, 0, 1} {
		s.run("commit at=" + strings.Join(many, ","))
		s.run("hold")
		s.run("delete")
		if len(s.onWay) < 3 {
			t.Fatalf("%d batches", len(s.onWay))
		}
		for i, a := range s.onWay {
			group := a.Records[len(a.Records)-1].Key[1] == groupKeyVersion
			if group != (i == len(s.onWay)-1) {
				t.Error("the group's tombstone must be the last")
			}
		}
		left := 0
		if fail >= 0 {
			lost := s.onWay[fail]
			s.onWay = append(s.onWay[:fail:fail], s.onWay[fail+1:]...)
			left = len(lost.Records)
			s.c.Appended(s.now, lost.Ticket, protocol.NotEnoughReplicas, &s.out)
		}
		s.run("durable")
		if got := s.lines[len(s.lines)-1]; got == "delete: NONE" != (fail < 0) {
			t.Error(got)
		}
		before := s.offsets("g")
		if n := strings.Count(before, "@"); n != left {
			t.Errorf("%d offsets are left, not %d", n, left)
		}
		s.run("restart")
		if after := s.offsets("g"); after != before {
			t.Errorf("after a restart\n%s\nnot\n%s", after, before)
		}
	}
}

// New targets of more members than a batch holds go in several, their epoch in the last. What comes of
// them when one fails is what a restart finds, and the next heartbeat begins anew.
func TestTargetsInParts(t *testing.T) {
	for fail := range 4 {
		s, _ := small(t)
		s.topics["t"] = topicRow{protocol.TopicID{1}, 24}
		for i := range 12 {
			s.run(fmt.Sprintf("hb m%d join", i))
		}
		s.tick(2 * time.Second)
		s.hold = true
		s.run("hb m0")
		batches := 0
		for ; len(s.onWay) > 0; batches++ {
			if batches > 0 && len(s.onWay) != 1 {
				t.Fatalf("%d batches at once", len(s.onWay))
			}
			a := s.onWay[0]
			s.onWay = nil
			code := protocol.NotEnoughReplicas
			if batches != fail {
				code = protocol.None
				s.log = append(s.log, copyOf(a.Records)...)
			}
			s.c.Appended(s.now, a.Ticket, code, &s.out)
			s.settle()
			s.check()
		}
		if told := s.lines[len(s.lines)-1]; strings.HasSuffix(told, "COORDINATOR_NOT_AVAILABLE") != (fail < batches) {
			t.Errorf("%d of %d failed: %s", fail, batches, told)
		}
		if batches < min(fail+1, 3) {
			t.Errorf("only %d batches", batches)
		}
		before := all(s.c)
		s.run("restart")
		if after := all(s.c); !bytes.Equal(after, before) {
			t.Errorf("after a restart\n%q\nnot\n%q", after, before)
		}
		s.run("hb m0")
		if d := s.c.ConsumerDescribe("g"); d.Epoch != 13 || d.AssignmentEpoch != 13 {
			t.Errorf("targets of %d, the group is at %d", d.AssignmentEpoch, d.Epoch)
		}
	}
}

// Groups whose tombstones are refused wait for the next round of retention.
func TestRefusedExpiryWaits(t *testing.T) {
	o := Defaults()
	o.OffsetsRetention = time.Minute
	s := newStage(t, o)
	for i, n := 0, 0; n <= expireGroups; i++ {
		if name := fmt.Sprint("g", i); homeOf(name) == 0 {
			s.run("commit at=t-0:1 group=" + name)
			n++
		}
	}
	s.to(s.now.Mono.Add(o.RetentionCheck + time.Hour))
	s.c.Expire(s.now, &s.out)
	if len(s.out.Appends) == 0 {
		t.Fatal("nothing expires")
	}
	for _, a := range s.out.Appends {
		s.c.Appended(s.now, a.Ticket, protocol.NotEnoughReplicas, &s.out)
	}
	s.out = Effects{}
	s.to(s.now.Mono.Add(time.Second))
	if s.c.Expire(s.now, &s.out); len(s.out.Appends) > 0 {
		t.Error("it is tried again at once")
	}
}

// The group becomes empty while the clock of a machine that has just started says 1970.
func TestOffsetsOutlastAClockThatIsBehind(t *testing.T) {
	s := newStage(t, Defaults())
	for _, line := range []string{"join a v=3", "tick 3s", "sync a v=3 assign=a:x", "commit a at=t-0:1"} {
		s.run(line)
	}
	wall := s.now.Wall
	s.now.Wall = 1000
	s.run("leave a")
	s.now.Wall = wall
	s.run("tick 3h")
	if s.run("offsets"); s.lines[len(s.lines)-1] != "offsets of g: t-0@1" {
		t.Error(s.lines)
	}
}

// A group whose classic form does not fit a batch stays a consumer group, and its last native member can leave.
func TestDowngradeThatDoesNotFit(t *testing.T) {
	s, _ := small(t)
	s.topics["t"] = topicRow{protocol.TopicID{1}, 4}
	s.run("hb native join")
	for i := range 6 {
		s.run(fmt.Sprintf("join m%d v=3", i))
	}
	s.run("hb native leave")
	if got := s.lines[len(s.lines)-1]; got != "native hb: NONE epoch=-1" {
		t.Error(got)
	}
	s.run("restart")
	if n := s.c.consumersOf("g").count(); n != 6 {
		t.Errorf("%d members", n)
	}
}
