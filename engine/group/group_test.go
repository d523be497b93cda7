package group

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/clock"
	"millrace/internal/logbuf"
	"millrace/protocol"
)

// A coordinator answers for the partitions that it owns and has loaded.
func TestOwnership(t *testing.T) {
	s := newStage(t, Defaults())
	mine := homeOf("g")
	s.run("commit at=t-0:1")
	s.run("join a v=3")
	s.c.Unload(s.now, mine, &s.out)
	s.settle()
	s.run("join b")
	s.run("sync a v=4")
	s.run("beat a")
	s.run("leave a")
	s.run("commit at=t-0:1")
	s.run("offsets")
	s.run("describe")
	s.run("delete")
	s.run("forget at=t-0")
	s.run("list")
	s.c.Loading(mine, offsetsParts)
	s.run("join b")
	s.run("beat a")
	s.run("commit at=t-0:1")
	s.run("offsets")
	s.run("list")
	want := strings.TrimSpace(`
stored g t-0 @1 v4
commit: t-0=NONE
a join: NOT_COORDINATOR
b join: NOT_COORDINATOR
a sync: NOT_COORDINATOR
a beat: NOT_COORDINATOR
a leave: NOT_COORDINATOR
commit: t-0=NOT_COORDINATOR
offsets of g: NOT_COORDINATOR
g: NOT_COORDINATOR  /
delete: NOT_COORDINATOR
forget: NOT_COORDINATOR
list: NONE
b join: COORDINATOR_LOAD_IN_PROGRESS
a beat: NONE
commit: t-0=COORDINATOR_LOAD_IN_PROGRESS
offsets of g: COORDINATOR_LOAD_IN_PROGRESS
list: COORDINATOR_LOAD_IN_PROGRESS`)
	for i, l := range s.lines {
		s.lines[i] = strings.TrimSpace(l)
	}
	if got := strings.Join(s.lines, "\n"); got != want {
		t.Errorf("got\n%s", got)
	}
	if st := s.c.Stats(); st.Offsets != 0 || st.Pending != 0 {
		t.Errorf("stats %+v", st)
	}
}

// On a full disk every commit is refused: that is told now and then, with how many.
func TestRefusalsAreToldSeldom(t *testing.T) {
	s := newStage(t, Defaults())
	var said bytes.Buffer
	s.c.o.Log = new(logbuf.Buffer)
	refuse := func() {
		s.run("hold")
		s.run("commit at=t-0:1")
		s.run("fail")
	}
	for range 50 {
		refuse()
	}
	s.tick(tellEvery)
	refuse()
	s.c.o.Log.Flush(slog.New(slog.NewTextHandler(&said, nil)))
	if n := strings.Count(said.String(), "\n"); n != 2 || !strings.Contains(said.String(), "times=1\n") ||
		!strings.Contains(said.String(), "times=50\n") {
		t.Errorf("51 refused commits are told so:\n%s", said.String())
	}
}

// Records of Kafka's own, of all versions, are read; others are counted.
func TestLoadVersions(t *testing.T) {
	s := newStage(t, Defaults())
	p := homeOf("g")
	s.c.Unload(s.now, p, &s.out)
	s.c.Loading(p, offsetsParts)
	for v := range int16(5) {
		k := kmsg.OffsetCommitKey{Version: v % 2, Group: "g", Topic: "t", Partition: int32(v)}
		o := kmsg.OffsetCommitValue{Version: v, Offset: 100 + int64(v), LeaderEpoch: 7,
			Metadata: "m", CommitTimestamp: 5, ExpireTimestamp: 6, TopicID: [16]byte{1}}
		s.c.Load(p, entry(k.AppendTo(nil), o.AppendTo(nil)))
		gk := kmsg.GroupMetadataKey{Version: 2, Group: "g"}
		protocolName, leader := "range", "a-1"
		gv := kmsg.GroupMetadataValue{Version: v, ProtocolType: "consumer", Generation: int32(v),
			Protocol: &protocolName, Leader: &leader, CurrentStateTimestamp: 9,
			Members: []kmsg.GroupMetadataValueMember{{MemberID: "a-1", ClientID: "a",
				ClientHost: "/h", RebalanceTimeoutMillis: 5000, SessionTimeoutMillis: 10000,
				Subscription: subscribe("t"), Assignment: []byte("x")}}}
		s.c.Load(p, entry(gk.AppendTo(nil), gv.AppendTo(nil)))
		g := s.c.partitions[p].groups["g"]
		slot := g.offsets.topics["t"].at(int32(v))
		m := g.members["a-1"]
		if slot.offset != 100+int64(v) || slot.at != 5 || slot.metadata != "m" ||
			(slot.epoch == 7) != (v >= 3) || (slot.deadline == 6) != (v == 1) ||
			g.generation != int32(v) || (g.since == 9) != (v >= 2) ||
			(m.rebalance == 5*time.Second) != (v >= 1) || !g.subscribes("t") {
			t.Fatalf("version %d: %+v %+v", v, slot, g)
		}
	}
	s.c.Load(p, entry([]byte{0, 11, 0, 1, 'g'}, []byte("a ShareGroupMetadataValue")))
	s.c.Load(p, entry([]byte{0}, nil))
	s.c.Load(p, entry([]byte{0, 1, 0, 9}, nil))
	s.c.Load(p, entry(offsetKey("g", "t", 0), []byte{0, 99, 1, 2, 3}))
	s.c.LoadDone(s.now, p, &s.out)
	if st := s.c.Stats(); st.Skipped != 1 || st.Bad != 3 || st.Offsets != 5 || st.Groups[Stable] != 1 {
		t.Errorf("stats %+v", st)
	}
	seen := 0
	s.c.Each(func(group, topic string, n int32, offset, at int64) {
		seen++
		if group != "g" || topic != "t" || offset != 100+int64(n) || at != 5 {
			t.Errorf("%s %s-%d@%d at %d", group, topic, n, offset, at)
		}
	})
	if seen != 5 {
		t.Errorf("%d offsets were visited", seen)
	}
}

func TestNoLagByOffsetsOfAFormerTopic(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("commit at=t-0:5,u-0:6")
	s.topics["t"] = topicRow{protocol.TopicID{9}, 4} // while nobody had the group
	s.restart()
	var topics []string
	s.c.Each(func(_, topic string, _ int32, _, _ int64) { topics = append(topics, topic) })
	if len(topics) != 1 || topics[0] != "u" {
		t.Errorf("offsets of %v", topics)
	}
}

func TestLoadingPartitionHidesOnlyItsOwnGroups(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("commit at=t-0:5")
	other := (homeOf("g") + 1) % offsetsParts
	s.c.Unload(s.now, other, &s.out)
	s.c.Loading(other, offsetsParts)
	if listed, code := s.c.List(nil, nil, nil); len(listed) != 1 || code != protocol.CoordinatorLoadInProgress {
		t.Errorf("%v, %v", listed, code)
	}
}

func TestMembersAmidARebalanceMeetALoad(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("join a v=3")
	s.run("tick 6s")
	s.c.Unload(s.now, homeOf("g"), &s.out)
	s.c.Loading(homeOf("g"), offsetsParts)
	s.lines = nil
	for _, line := range []string{"sync a", "beat a", "join a v=3"} {
		s.run(line)
	}
	want := "a sync: REBALANCE_IN_PROGRESS |a beat: NONE|a join: COORDINATOR_LOAD_IN_PROGRESS"
	if got := strings.Join(s.lines, "|"); got != want {
		t.Error(got)
	}
}

// Every version of OffsetFetch gets the same offsets in its own form.
func TestFetchVersions(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("commit at=t-0:5,t-2:6")
	for v := int16(1); v <= 10; v++ {
		for _, all := range []bool{false, v >= 2} {
			req := kmsg.NewPtrOffsetFetchRequest()
			req.Version, req.Group = v, "g"
			if !all {
				req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}}
			}
			if v >= 8 {
				g := kmsg.NewOffsetFetchRequestGroup()
				g.Group = "g"
				if !all {
					g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t",
						TopicID: s.topics["t"].id, Partitions: []int32{0, 1}}}
				}
				req.Groups, req.Topics, req.Group = append(req.Groups, g), nil, ""
			}
			again := kmsg.NewPtrOffsetFetchRequest()
			again.Version = v
			if err := again.ReadFrom(req.AppendTo(nil)); err != nil {
				t.Fatal(err)
			}
			var groups []kmsg.OffsetFetchResponseGroup
			for _, g := range FetchGroups(again) {
				groups = append(groups, s.c.FetchOffsets(v, false, &g))
			}
			resp := FetchAnswer(again, groups)
			got := ""
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					got += fmt.Sprint(" ", p.Partition, "@", p.Offset, *p.Metadata)
				}
			}
			for _, g := range resp.Groups {
				for _, t := range g.Topics {
					for _, p := range t.Partitions {
						got += fmt.Sprint(" ", p.Partition, "@", p.Offset, *p.Metadata)
					}
				}
			}
			want := " 0@5 1@-1"
			if all {
				want = " 0@5 2@6"
			}
			if got != want {
				t.Errorf("version %d, all=%v: got %q", v, all, got)
			}
		}
	}
	// An error is where the version has it.
	s.c.Unload(s.now, homeOf("g"), &s.out)
	for v, where := range map[int16]string{1: "partition", 5: "top", 9: "group"} {
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Version, req.Group = v, "g"
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = "g"
		req.Groups = append(req.Groups, g)
		got := s.c.FetchOffsets(v, false, &FetchGroups(req)[0])
		resp := FetchAnswer(req, []kmsg.OffsetFetchResponseGroup{got})
		code := resp.ErrorCode
		switch where {
		case "partition":
			code = resp.Topics[0].Partitions[0].ErrorCode
		case "group":
			code = resp.Groups[0].ErrorCode
		}
		if protocol.Code(code) != protocol.NotCoordinator {
			t.Errorf("version %d: %+v", v, resp)
		}
	}
}

// A member's id is made of its client's name, which may be as long as any text: the id is not
// longer than that, for records and older answers could not have it.
func TestLongClientName(t *testing.T) {
	s := newStage(t, Defaults())
	long := strings.Repeat("é", protocol.MaxString/2)
	for _, version := range []int16{3, 9} {
		r := kmsg.NewPtrJoinGroupRequest()
		r.Version, r.Group, r.ProtocolType, r.SessionTimeoutMillis = version, long, "consumer", 10_000
		r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		s.c.Join(s.now, s.ask("a join"), Client{ID: long}, r, &s.out)
		s.settle()
	}
	ids := 0
	for _, g := range s.c.partitions[homeOf(long)].list {
		for _, id := range append(sortedKeys(g.members), sortedKeys(g.pending)...) {
			ids++
			if len(id) > protocol.MaxString || !utf8.ValidString(id) {
				t.Errorf("an id of %d bytes", len(id))
			}
		}
	}
	if ids != 2 {
		t.Errorf("%d ids", ids)
	}
}

// Timers fire at their time, in order, however often they were moved.
func TestTimers(t *testing.T) {
	var h timers
	var fired []string
	now := clock.Instant(0)
	all := map[string]*timer{}
	for _, n := range []string{"a", "b", "c", "d"} {
		all[n] = &timer{fire: func() { fired = append(fired, fmt.Sprint(n, now)) }}
	}
	h.arm(all["a"], 10)
	h.arm(all["b"], 20)
	h.arm(all["c"], 5)
	h.arm(all["d"], 7)
	h.arm(all["c"], 30) // later
	h.arm(all["b"], 8)  // sooner
	h.cancel(all["d"])
	h.cancel(all["d"])
	for ; now < 40; now++ {
		for x := h.pop(now); x != nil; x = h.pop(now) {
			x.fire()
		}
	}
	if got := fmt.Sprint(fired); got != "[b8 a10 c30]" || h.heap.Len() > 0 {
		t.Error(got)
	}
}

// What Kafka 4.3.1 wrote is read, and written again byte for byte.
func TestKafkasRecords(t *testing.T) {
	s := newStage(t, Defaults())
	p := homeOf("g")
	s.c.Unload(s.now, p, &s.out)
	s.c.Loading(p, offsetsParts)
	member := "00030008636f6e73756d657200000001000572616e6765002769322d66396662343435362d64386531" +
		"2d343261362d616634342d323137396437356163636264000001a1fb9db54700000001002769322d66396662" +
		"343435362d643865312d343261362d616634342d32313739643735616363626400026932000162000a2f3132" +
		"372e302e302e310000ea600000271000000011000100000001000174ffffffff0000000000000003616c6c"
	for _, kafka := range []string{
		"0003000000000000ffffffff000001a1fb9e96f100000000",
		"00030008636f6e73756d657200000002ffffffff000001a1fb9e231700000000",
		member,
	} {
		value, err := hex.DecodeString(kafka)
		if err != nil {
			t.Fatal(err)
		}
		s.c.Load(p, entry(groupKey("g"), value))
		g := s.c.partitions[p].groups["g"]
		got := g.record(nil)
		if g.protocolType == "" {
			got = g.emptyRecord()
		}
		if hex.EncodeToString(got.Value) != kafka {
			t.Errorf("group: got  %x\nwant %s", got.Value, kafka)
		}
	}
	for _, kafka := range []string{
		"00040000000000000001ffffffff01000001a1fb9ec3e80100108ce9cfd5a41f448b8bf86a9f502862c3",
		"000100000000000000030000000001a1fb9ed2a4000001a1fba05944",
	} {
		value, _ := hex.DecodeString(kafka)
		s.c.Load(p, entry(offsetKey("g", "t", 1), value))
		slot := s.c.partitions[p].groups["g"].offsets.topics["t"].at(1)
		if got := new(staged).record("g", "t", 1, &slot.commit); hex.EncodeToString(got.Value) != kafka {
			t.Errorf("offset: got  %x\nwant %s", got.Value, kafka)
		}
	}
	if st := s.c.Stats(); st.Bad != 0 {
		t.Errorf("stats %+v", st)
	}
}
