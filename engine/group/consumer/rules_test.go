package consumer

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/assign"
	"millrace/engine/group/record"
	"millrace/protocol"
)

type request = kmsg.ConsumerGroupHeartbeatRequest

// What is wrong with a heartbeat whatever the group is like.
func TestFields(t *testing.T) {
	empty := ""
	for name, c := range map[string]struct {
		epoch  int32
		change func(r *request)
		code   protocol.Code
	}{
		"a join":                 {Join, nil, protocol.None},
		"no member id":           {Join, func(r *request) { r.MemberID = "" }, protocol.InvalidRequest},
		"no member id, v0":       {Join, func(r *request) { r.MemberID, r.Version = "", 0 }, protocol.None},
		"no member id later, v0": {3, func(r *request) { r.MemberID, r.Version = " ", 0 }, protocol.InvalidRequest},
		"no group":               {Join, func(r *request) { r.Group = "" }, protocol.InvalidRequest},
		"empty instance":         {Join, func(r *request) { r.InstanceID = &empty }, protocol.InvalidRequest},
		"empty rack":             {Join, func(r *request) { r.RackID = &empty }, protocol.InvalidRequest},
		"no timeout":             {Join, func(r *request) { r.RebalanceTimeoutMillis = -1 }, protocol.InvalidRequest},
		"partitions not said":    {Join, func(r *request) { r.Topics = nil }, protocol.InvalidRequest},
		"partitions at a join": {Join, func(r *request) {
			r.Topics = make([]kmsg.ConsumerGroupHeartbeatRequestTopic, 1)
		}, protocol.InvalidRequest},
		"no subscription":    {Join, func(r *request) { r.SubscribedTopicNames = nil }, protocol.InvalidRequest},
		"regex only":         {Join, func(r *request) { r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, &empty }, protocol.None},
		"epoch -3":           {-3, nil, protocol.InvalidRequest},
		"-2 of nobody":       {LeaveStatic, nil, protocol.InvalidRequest},
		"an unknown wish":    {Join, func(r *request) { r.ServerAssignor = new("sticky") }, protocol.UnsupportedAssignor},
		"a known wish":       {Join, func(r *request) { r.ServerAssignor = new("range") }, protocol.None},
		"nothing but itself": {7, nil, protocol.None},
	} {
		if code, why := Check(beat("m", c.epoch, c.change), []string{"uniform", "range"}); code != c.code || (code == 0) != (why == "") {
			t.Errorf("%s: %v (%s), not %v", name, code, why, c.code)
		}
	}
}

func owns(s *stage, topic string, partitions ...int32) func(*request) {
	return func(r *request) {
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		if len(partitions) > 0 {
			r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: s.topics[topic].ID, Partitions: partitions})
		}
	}
}

func TestEpochs(t *testing.T) {
	s := newStage(t)
	if got := s.send(beat("a", 5, nil)); got.ErrorCode != int16(protocol.UnknownMemberId) {
		t.Errorf("unknown: %v", got.ErrorCode)
	}
	if got := s.send(beat("a", Join, nil)); got.MemberEpoch != 2 || s.partitions(got) != "t0 t1 t2 t3" || got.HeartbeatIntervalMillis != 5000 {
		t.Fatalf("%+v", got)
	}
	s.now += 2000
	s.send(beat("b", Join, nil)) // the group is at 3, a at 2
	got := s.send(beat("a", 2, owns(s, "t", 0, 1, 2, 3)))
	if got.MemberEpoch != 2 || s.partitions(got) != "t0 t1" {
		t.Fatalf("it is to give back two: %d %s", got.MemberEpoch, s.partitions(got))
	}
	if got := s.send(beat("a", 2, owns(s, "t", 0, 1, 2))); got.MemberEpoch != 2 || s.partitions(got) != "-" {
		t.Fatalf("one is still there: %d %s", got.MemberEpoch, s.partitions(got))
	}
	if got := s.send(beat("a", 2, owns(s, "t", 0, 1))); got.MemberEpoch != 3 || s.partitions(got) != "-" {
		t.Fatalf("both are back: %d %s", got.MemberEpoch, s.partitions(got))
	}
	for name, c := range map[string]struct {
		epoch  int32
		change func(r *request)
		code   protocol.Code
	}{
		"the epoch":                 {3, nil, protocol.None},
		"a later one":               {4, nil, protocol.FencedMemberEpoch},
		"the one before":            {2, owns(s, "t", 0), protocol.None},
		"the one before, with more": {2, owns(s, "t", 0, 2), protocol.FencedMemberEpoch},
		"the one before, not said":  {2, nil, protocol.FencedMemberEpoch},
		"join again":                {Join, nil, protocol.None}, // KAFKA-19233
	} {
		was, log := s.g, s.log
		s.g = loaded(t, s.log)
		if got := s.send(beat("a", c.epoch, c.change)); got.ErrorCode != int16(c.code) {
			t.Errorf("%s: %v, not %v", name, protocol.Code(got.ErrorCode), c.code)
		} else if c.epoch == Join && s.partitions(got) != "t0 t1" {
			t.Errorf("a member that joins again gets %s", s.partitions(got))
		}
		s.g, s.log = was, log
	}
	if got := s.send(beat("b", 3, owns(s, "t"))); s.partitions(got) != "t2 t3" {
		t.Errorf("what is free: %s", s.partitions(got))
	}
	if s.g.State() != Stable {
		t.Errorf("%v", s.g.State())
	}
}

// Members that join soon after one another cost one more assignment, not one each; nor does every
// heartbeat meanwhile raise the epoch.
func TestAssignmentsFollowAtIntervals(t *testing.T) {
	s := newStage(t)
	s.send(beat("a", Join, nil))
	for _, id := range []string{"b", "c", "d"} {
		if got := s.send(beat(id, Join, nil)); got.MemberEpoch != 2 || s.partitions(got) != "" {
			t.Errorf("%s: epoch %d, %s", id, got.MemberEpoch, s.partitions(got))
		}
	}
	s.now += 999
	s.send(beat("b", 2, nil))
	if s.g.Epoch() != 5 || s.g.TargetEpoch() != 2 || s.g.State() != Assigning {
		t.Errorf("epoch %d, targets of %d, %v", s.g.Epoch(), s.g.TargetEpoch(), s.g.State())
	}
	s.now++
	s.send(beat("b", 2, nil))
	if s.g.Epoch() != 5 || s.g.TargetEpoch() != 5 || s.g.State() != Reconciling {
		t.Errorf("epoch %d, targets of %d, %v", s.g.Epoch(), s.g.TargetEpoch(), s.g.State())
	}
}

func TestStaticMembers(t *testing.T) {
	s := newStage(t)
	static := func(r *request) { r.InstanceID = new("i") }
	s.send(beat("a", Join, static))
	for name, c := range map[string]struct {
		id     string
		epoch  int32
		change func(r *request)
		code   protocol.Code
	}{
		"a second one":    {"b", Join, static, protocol.UnreleasedInstanceId},
		"another id":      {"b", 2, static, protocol.FencedInstanceId},
		"nobody's":        {"a", 2, func(r *request) { r.InstanceID = new("j") }, protocol.UnknownMemberId},
		"another leaves":  {"b", Leave, static, protocol.FencedInstanceId},
		"nobody leaves":   {"b", Leave, nil, protocol.UnknownMemberId},
		"the one that is": {"a", 2, static, protocol.None},
	} {
		if got := s.send(beat(c.id, c.epoch, c.change)); got.ErrorCode != int16(c.code) {
			t.Errorf("%s: %v", name, protocol.Code(got.ErrorCode))
		}
	}
	epoch := s.g.Epoch()
	if got := s.send(beat("a", LeaveStatic, static)); got.ErrorCode != 0 || got.MemberEpoch != LeaveStatic {
		t.Fatalf("%+v", got)
	}
	if got := s.send(beat("a", 2, static)); got.ErrorCode != int16(protocol.FencedMemberEpoch) {
		t.Errorf("it has left: %v", protocol.Code(got.ErrorCode))
	}
	got := s.send(beat("b", Join, static))
	if got.MemberEpoch != epoch || s.partitions(got) != "t0 t1 t2 t3" || s.g.Epoch() != epoch || s.g.Member("a") != nil {
		t.Errorf("its new self has %s in %d; the group is at %d", s.partitions(got), got.MemberEpoch, s.g.Epoch())
	}
}

// When the last member has left, the next one need not wait for the interval (KAFKA-20442).
func TestTheLastOneLeaves(t *testing.T) {
	s := newStage(t)
	s.send(beat("a", Join, nil))
	s.send(beat("a", Leave, nil))
	if s.g.State() != Empty || s.g.TargetEpoch() != 2 || s.g.Epoch() != 3 || !s.g.Exists() {
		t.Errorf("%v:\n%s", s.g.State(), image(s.g))
	}
	if got := s.send(beat("b", Join, nil)); got.MemberEpoch != 4 || s.partitions(got) != "t0 t1 t2 t3" {
		t.Errorf("epoch %d, %s", got.MemberEpoch, s.partitions(got))
	}
	if keys := s.g.Keys(); len(keys) != 5 || keys[4].Kind != record.KindGroupEpoch {
		t.Errorf("%v", keys)
	}
}

func TestRegexes(t *testing.T) {
	s := newStage(t)
	regex := func(text string) func(r *request) {
		return func(r *request) { r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, &text }
	}
	if got := s.send(beat("a", Join, regex("a("))); got.ErrorCode != int16(protocol.InvalidRegularExpression) {
		t.Errorf("%v", protocol.Code(got.ErrorCode))
	}
	if got := s.send(beat("a", Join, regex("u|x"))); got.MemberEpoch != 1 || s.partitions(got) != "" {
		t.Errorf("not matched yet: epoch %d, %s", got.MemberEpoch, s.partitions(got))
	}
	s.topic("ux", 2) // the whole name counts
	s.helpers()
	s.now += 5000
	if got := s.send(beat("a", 1, nil)); got.MemberEpoch != 2 || s.partitions(got) != "u0 u1 u2" {
		t.Errorf("matched: epoch %d, %s", got.MemberEpoch, s.partitions(got))
	}
	if !s.g.Subscribes("u") || s.g.Subscribes("ux") || s.g.Subscribes("t") {
		t.Error("it subscribes to something else")
	}
	s.topic("x", 1)
	s.send(beat("a", 2, nil))
	if len(s.jobs) != 0 {
		t.Error("matched again within ten seconds")
	}
	s.now += 11_000
	s.send(beat("a", 2, nil))
	s.helpers()
	if got := s.send(beat("a", 2, nil)); s.partitions(got) != "u0 u1 u2 x0" {
		t.Errorf("a new topic: %s", s.partitions(got))
	}
	s.send(beat("a", Leave, nil))
	if len(s.g.regexes) != 0 {
		t.Error("its regex is still there")
	}
}

// Only topics that the member may know of are found.
func TestRegexesKeepSecrets(t *testing.T) {
	s := newStage(t)
	j := &MatchJob{regexes: []string{".*"}, catalog: s.world().Catalog, describes: func(topic string) bool { return topic == "u" }}
	if got := j.Run(1 << 20)[".*"].Topics; len(got) != 1 || got[0] != "u" {
		t.Errorf("%v", got)
	}
}

func TestTopicsChange(t *testing.T) {
	s := newStage(t)
	s.send(beat("a", Join, nil))
	s.now += 2000
	s.topic("u", 9) // not its own
	if got := s.send(beat("a", 2, nil)); got.MemberEpoch != 2 {
		t.Errorf("epoch %d", got.MemberEpoch)
	}
	s.topic("t", 5)
	if got := s.send(beat("a", 2, owns(s, "t", 0, 1, 2, 3))); got.MemberEpoch != 3 || s.partitions(got) != "t0 t1 t2 t3 t4" {
		t.Errorf("epoch %d, %s", got.MemberEpoch, s.partitions(got))
	}
}

// A commit that was under way while the group moved on holds, for what the member has had since
// (KAFKA-20066, KIP-1251).
func TestCommitsByEpoch(t *testing.T) {
	s := newStage(t)
	id := s.topics["t"].ID
	of := func(set ...int32) func(func(protocol.TopicID, int32) bool) {
		return func(yield func(protocol.TopicID, int32) bool) {
			for _, n := range set {
				if !yield(id, n) {
					return
				}
			}
		}
	}
	if got := s.g.MayCommit(9, "", -1, of(0)); got != protocol.None {
		t.Errorf("without members: %v", got)
	}
	epochs := func(e ...int32) record.Owned {
		list := make([]int32, len(e))
		for i := range e {
			list[i] = int32(i)
		}
		return record.Owned{{TopicPartitions: assign.TopicPartitions{Topic: id, Partitions: list}, Epochs: e}}
	}
	s.turn(false, func(t *Turn) {
		t.set(record.KindMember, "a", &record.Member{})
		t.set(record.KindCurrent, "a", &record.Current{Epoch: 7, Previous: 6, Assigned: epochs(3, 7)})
		t.set(record.KindMember, "old", &record.Member{Classic: &record.Classic{}})
		t.set(record.KindCurrent, "old", &record.Current{Epoch: 7})
	})
	for name, c := range map[string]struct {
		version int16
		id      string
		epoch   int32
		of      []int32
		code    protocol.Code
	}{
		"the epoch":             {9, "a", 7, []int32{0, 1, 9}, protocol.None},
		"its epoch, old client": {8, "a", 7, []int32{0}, protocol.UnsupportedVersion},
		"later":                 {9, "a", 8, []int32{0}, protocol.StaleMemberEpoch},
		"before, had since":     {9, "a", 5, []int32{0}, protocol.None},
		"before, new":           {9, "a", 5, []int32{0, 1}, protocol.StaleMemberEpoch},
		"before, not its own":   {9, "a", 5, []int32{9}, protocol.StaleMemberEpoch},
		"unknown":               {9, "b", 7, []int32{0}, protocol.UnknownMemberId},
		"nobody":                {9, "", -1, []int32{0}, protocol.UnknownMemberId},
		"classic":               {8, "old", 7, []int32{0}, protocol.None},
		"classic, later":        {8, "old", 8, []int32{0}, protocol.IllegalGeneration},
		"classic, before":       {8, "old", 6, []int32{0}, protocol.IllegalGeneration},
	} {
		if got := s.g.MayCommit(c.version, c.id, c.epoch, of(c.of...)); got != c.code {
			t.Errorf("%s: %v, not %v", name, got, c.code)
		}
	}
	a, unknown := "a", "b"
	for _, c := range []struct {
		id    *string
		epoch int32
		code  protocol.Code
	}{{nil, -1, protocol.None}, {&a, 7, protocol.None}, {&a, 6, protocol.StaleMemberEpoch}, {&unknown, 7, protocol.UnknownMemberId}} {
		if got := s.g.MayFetch(c.id, c.epoch, false); got != c.code {
			t.Errorf("fetch %d: %v, not %v", c.epoch, got, c.code)
		}
	}
	if got := s.g.MayFetch(&a, 6, true); got != protocol.None {
		t.Errorf("nobody was told of the new epoch: %v", got)
	}
}

// A large group is assigned by a helper; until it is through everybody has what it had.
func TestLargeGroupsTakeAHelper(t *testing.T) {
	s := newStage(t)
	s.max = 1
	s.topic("t", 3000)
	s.send(beat("a", Join, nil))
	if got := s.send(beat("b", Join, nil)); got.ErrorCode != int16(protocol.GroupMaxSizeReached) {
		t.Errorf("%v", protocol.Code(got.ErrorCode))
	}
	s.max, s.now = 9, s.now+2000
	s.send(beat("b", Join, nil))
	if s.g.TargetEpoch() != 2 || len(s.jobs) != 1 {
		t.Fatalf("targets of %d, %d jobs", s.g.TargetEpoch(), len(s.jobs))
	}
	s.send(beat("b", 2, nil))
	s.send(beat("c", Join, nil)) // too late for it
	s.helpers()
	if s.g.TargetEpoch() != 3 || s.g.Epoch() != 4 || s.g.members["b"].target().Len() != 1500 {
		t.Errorf("targets of %d of %d", s.g.TargetEpoch(), s.g.Epoch())
	}
}

// While a helper computes, a static member may come back under another id, and takes what was meant for
// it. What is computed for an epoch that was undone is of no use.
func TestHelpersAreOvertaken(t *testing.T) {
	s := newStage(t)
	s.topic("t", 3000)
	static := func(r *request) { r.InstanceID = new("i") }
	s.send(beat("a", Join, static))
	s.now += 2000
	s.turn(true, func(t *Turn) { t.Heartbeat(Client{}, beat("x", Join, nil)) })
	if len(s.jobs) != 1 {
		t.Fatalf("%d jobs", len(s.jobs))
	}
	s.helpers()
	if s.g.TargetEpoch() != 2 {
		t.Errorf("targets of %d, the group is at %d", s.g.TargetEpoch(), s.g.Epoch())
	}
	s.send(beat("b", Join, nil))
	s.send(beat("a", LeaveStatic, static))
	s.send(beat("c", Join, static))
	s.helpers()
	if b, c := s.g.members["b"].target().Len(), s.g.members["c"].target().Len(); b != 1500 || c != 1500 {
		t.Errorf("%d and %d partitions", b, c)
	}
}

// A JoinGroup does not tell what its client may describe: regexes wait for the next heartbeat.
func TestClassicJoinMatchesNothing(t *testing.T) {
	s := newStage(t)
	s.send(beat("a", Join, func(r *request) { r.SubscribedTopicRegex = new(".*") }))
	s.helpers()
	s.now += 11_000
	s.topic("secret", 1)
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version, join.ProtocolType, join.SessionTimeoutMillis = 3, ProtocolType, 10_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{
		{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}).AppendTo(nil)}}
	s.turn(false, func(turn *Turn) {
		if resp := turn.JoinClassic(Client{}, join); resp.ErrorCode != 0 {
			t.Fatal(protocol.Code(resp.ErrorCode))
		}
	})
	if s.helpers(); s.g.Subscribes("secret") {
		t.Error("it was matched with the rights of nobody")
	}
}

// Who changes to a regex for whose topics there is no memory gives its partitions to the others, and is served later.
func TestRegexWithoutMemory(t *testing.T) {
	s := newStage(t)
	s.send(beat("a", Join, func(r *request) { r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, new("u") }))
	w := s.world()
	w.Spare = func(int) bool { return false }
	j, before := s.g.matching, s.g.Epoch()
	if s.g.Begin(w).Matched(j, j.Run(1<<20)); s.g.Epoch() == before || s.g.Subscribes("u") {
		t.Errorf("epoch %d after %d", s.g.Epoch(), before)
	}
	s.now += 11_000
	s.send(beat("a", 1, nil))
	if s.helpers(); !s.g.Subscribes("u") {
		t.Error("it was not matched again")
	}
}

// The pause is for groups that have something to read meanwhile.
func TestFirstRegexIsMatchedAtOnce(t *testing.T) {
	s := newStage(t)
	join := func(member, regex string) {
		s.send(beat(member, Join, func(r *request) { r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, &regex }))
		s.helpers()
	}
	join("a", "t")
	s.send(beat("a", Leave, nil))
	if join("a", "u"); !s.g.Subscribes("u") {
		t.Error("who subscribes anew waits")
	}
	if join("b", "t"); s.g.Subscribes("t") {
		t.Error("a second regex was matched within the pause")
	}
}
