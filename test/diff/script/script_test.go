package script

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const sample = `# Comments stay.
let %G Group=@g

== a scene 3-5
topic @t 2 cleanup.policy=compact
JoinGroup v$v %G MemberID="" Protocols=[{Name=range Metadata="a b"}] as x
	3-4: MemberID=uuid1
	5: ErrorCode=NONE
	! later 4: ErrorCode=INVALID_REQUEST
a: Heartbeat v3 %G Generation=$Generation+1 MemberID=$x.MemberID while "ok |no" until done
	ok
Produce Topics=[{Topic=@t TopicID=$t Partitions=[{Records={values=[a] pid=7 epoch=0 seq=3 txn=true}}]}]
`

func TestFilesStayAsTheyAre(t *testing.T) {
	f, err := Parse("x.txt", sample)
	if err != nil {
		t.Fatal(err)
	}
	if got := f.Text(); got != sample {
		t.Errorf("%s", got)
	}
	s := f.All[0]
	if s.Name != "a scene" || s.From != 3 || s.To != 5 || len(s.Steps) != 4 || s.Steps[1].Kafka[4] != "MemberID=uuid1" ||
		s.Steps[1].Ours[4].Known != "later" || s.Steps[2].Conn != "a" || len(s.Steps[2].While) != 2 || s.Steps[2].Until != "done" {
		t.Errorf("%+v %+v", s, s.Steps[2])
	}
}

func TestRequests(t *testing.T) {
	f, err := Parse("x.txt", sample)
	if err != nil {
		t.Fatal(err)
	}
	scope, steps := NewScope("abcd", 7), f.All[0].Steps
	scope.Set("v", int64(5))
	req, err := scope.Request(steps[1])
	if err != nil {
		t.Fatal(err)
	}
	join := req.(*kmsg.JoinGroupRequest)
	if join.Version != 5 || join.Group != "zabcd0007-g" || string(join.Protocols[0].Metadata) != "a b" {
		t.Errorf("%+v", join)
	}
	if _, err := scope.Request(steps[2]); err == nil {
		t.Error("there was no answer with a generation")
	}
	scope.Keep(&kmsg.JoinGroupResponse{Generation: 4, MemberID: "me"}, "x")
	if req, err = scope.Request(steps[2]); err != nil {
		t.Fatal(err)
	}
	if beat := req.(*kmsg.HeartbeatRequest); beat.Generation != 5 || beat.MemberID != "me" {
		t.Errorf("%+v", beat)
	}
	id := [16]byte{1}
	scope.Set("t", id)
	if req, err = scope.Request(steps[3]); err != nil {
		t.Fatal(err)
	}
	top := req.(*kmsg.ProduceRequest).Topics[0]
	if top.TopicID != id || scope.showBatches(top.Partitions[0].Records) != `(0 p1/0/3 txn "a")` {
		t.Errorf("%+v: %s", top, scope.showBatches(top.Partitions[0].Records))
	}
}

func TestBadScripts(t *testing.T) {
	for _, text := range []string{
		"Fetch", "\tok", "== x\nNothing", "== x\nFetch Topics=[", "== x\nFetch Topics={a", "== x\nFetch MaxBytes", `== x` + "\n" + `Fetch Rack="a`,
	} {
		if _, err := Parse("x.txt", text); err == nil {
			t.Errorf("%q is taken", text)
		}
	}
	for _, text := range []string{"== x\nFetch Nothing=1", "== x\nFetch MaxBytes=many", "== x\nFetch MaxBytes=$n"} {
		f, err := Parse("x.txt", text)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := NewScope("a", 1).Request(f.All[0].Steps[0]); err == nil {
			t.Errorf("%q is taken", text)
		}
	}
}

func TestAnswers(t *testing.T) {
	s := NewScope("abcd", 1)
	r := kmsg.NewPtrListGroupsResponse()
	if got := s.Show(r); got != "ok" {
		t.Error(got)
	}
	for _, name := range []string{s.Prefix + "g", "foreign", s.Prefix + "a"} {
		r.Groups = append(r.Groups, kmsg.ListGroupsResponseGroup{Group: name})
	}
	r.ErrorCode = 3
	if got := s.Show(r); got != "ErrorCode=UNKNOWN_TOPIC_OR_PARTITION Groups=[{Group=@a} {Group=@g}]" {
		t.Error(got)
	}
	all := "NONE Fetch=4-18 Produce=0-13"
	if !Same(18, all+" supported.x=0-1", all) || Same(18, all, "NONE Fetch=4-18") ||
		Same(18, all, "NONE Fetch=4-17") || Same(18, all, strings.Replace(all, "NONE", "X", 1)) ||
		Same(1, "a b", "a") {
		t.Error("answers are compared wrongly")
	}
}

func TestWhatConsumersExchange(t *testing.T) {
	f, err := Parse("", `== x
JoinGroup Protocols=[{Metadata={as=subscription Version=1 Topics=[@t]}}]
SyncGroup GroupAssignment=[{MemberAssignment={as=assignment Topics=[{Topic=@t Partitions=[2 1]}]}}]`)
	if err != nil {
		t.Fatal(err)
	}
	s := NewScope("run", 1)
	join, err := s.Request(f.All[0].Steps[0])
	var m kmsg.ConsumerMemberMetadata
	if err != nil || m.ReadFrom(join.(*kmsg.JoinGroupRequest).Protocols[0].Metadata) != nil ||
		m.Version != 1 || len(m.Topics) != 1 || m.Topics[0] != s.Prefix+"t" {
		t.Fatalf("%+v, %v", m, err)
	}
	sync, err := s.Request(f.All[0].Steps[1])
	if err != nil {
		t.Fatal(err)
	}
	answer := &kmsg.SyncGroupResponse{MemberAssignment: sync.(*kmsg.SyncGroupRequest).GroupAssignment[0].MemberAssignment}
	if got := s.Show(answer); got != "MemberAssignment={Topics=[{Topic=@t Partitions=[1 2]}]}" {
		t.Error(got)
	}
}
