package group

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/group/consumer"
	"millrace/protocol"
)

// Whoever reaches the broker can make groups, members and offsets. All of them together take
// the memory that is given and no more, groups that are there go on, and all comes back.
func TestMemoryIsBounded(t *testing.T) {
	large := strings.Repeat("m", 4000)
	for _, flood := range []struct{ what, line, code string }{
		{"commits by new groups", "commit group=g%d at=t-0:1 metadata=2000", "COORDINATOR_NOT_AVAILABLE"},
		{"offsets of one group", "commit group=x at=t-%d:1 metadata=2000", "COORDINATOR_NOT_AVAILABLE"},
		{"members without an id", "join m%d group=g%d raw=" + large, "GROUP_MAX_SIZE_REACHED"},
		{"ids of one group", "join m%d group=x", "COORDINATOR_NOT_AVAILABLE"},
		{"static members", "join m%d group=g%d instance=i raw=" + large, "GROUP_MAX_SIZE_REACHED"},
		{"static members of one group", "join m%d group=x instance=i%d raw=" + large, "COORDINATOR_NOT_AVAILABLE"},
		{"old members", "join m%d group=g%d v=3 raw=" + large, "GROUP_MAX_SIZE_REACHED"},
	} {
		t.Run(flood.what, func(t *testing.T) {
			o := Defaults()
			o.Memory, o.InitialDelay = 1<<19, 0
			s := newStage(t, o)
			s.topics["t"] = topicRow{s.topics["t"].id, 1 << 20}
			s.run("join a v=3 session=1000000")
			s.run("tick 1ms")
			s.run("sync a v=3 assign=a:x")
			s.run("commit a at=t-0:1 metadata=100")
			before, n := s.c.bytes, 0
			for refused := false; !refused; n++ {
				if n > 20_000 {
					t.Fatal("nothing is refused")
				}
				s.lines = nil
				line := flood.line
				for strings.Contains(line, "%d") {
					line = strings.Replace(line, "%d", fmt.Sprint(n), 1)
				}
				s.run(line)
				refused = strings.Contains(strings.Join(s.lines, " "), flood.code)
			}
			if n < 50 || s.c.bytes > o.Memory {
				t.Errorf("%d are taken, of %d bytes", n, s.c.bytes)
			}
			s.lines = nil
			s.run("beat a")
			s.run("commit a at=t-0:2 metadata=100")
			s.run("commit a at=t-1:1")
			if got := strings.Join(s.lines, "; "); strings.Count(got, "NONE") != 3 {
				t.Error("the group that was there:", got)
			}
			s.run("commit a at=t-1:1")
			s.run("live a 20m")
			for i := range n + 1 {
				s.c.Delete(s.now, s.ask("delete"), fmt.Sprint("g", i), 2, &s.out)
				s.settle()
			}
			s.run("delete group=x")
			if s.c.bytes > before+1000 {
				t.Errorf("%d bytes came back to %d", before, s.c.bytes)
			}
			s.lines = nil
			s.run("commit group=new at=t-0:1 metadata=2000")
			if got := s.lines[len(s.lines)-1]; got != "commit: t-0=NONE" {
				t.Error("afterwards:", got)
			}
		})
	}
}

// What is charged is about what the heap holds.
func TestChargeIsTrue(t *testing.T) {
	commit := func(s *stage, group, topic string, n int) {
		r := kmsg.NewPtrOffsetCommitRequest()
		r.Version, r.Group, r.Generation = 8, group, -1
		r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: int32(n)}}}}
		s.c.Commit(s.now, 1, r, new(kmsg.OffsetCommitResponse), &s.out)
	}
	join := func(s *stage, group string, instance *string) {
		r := kmsg.NewPtrJoinGroupRequest()
		r.Version, r.Group, r.InstanceID, r.ProtocolType = 5, group, instance, "consumer"
		r.SessionTimeoutMillis = 10_000
		r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: make([]byte, 50)}}
		s.c.Join(s.now, 1, Client{"client", "/127.0.0.1"}, r, &s.out)
	}
	beat := func(s *stage, group, id string) {
		r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		r.Version, r.Group, r.MemberID, r.RebalanceTimeoutMillis = 1, group, id, 1000
		r.Topics, r.SubscribedTopicNames = []kmsg.ConsumerGroupHeartbeatRequestTopic{}, []string{"u"}
		s.c.ConsumerHeartbeat(s.now, 1, consumer.Client{ID: "client", Host: "/127.0.0.1"}, r, &s.out)
	}
	const n = 4000
	for what, one := range map[string]func(s *stage, i int){
		"groups":    func(s *stage, i int) { commit(s, fmt.Sprint("g", i), "t", 0) },
		"offsets":   func(s *stage, i int) { commit(s, "g", "t", i) },
		"topics":    func(s *stage, i int) { commit(s, "g", fmt.Sprint("t", i), 0) },
		"ids":       func(s *stage, _ int) { join(s, "g", nil) },
		"members":   func(s *stage, i int) { join(s, "g", new(fmt.Sprint("i", i))) },
		"consumers": func(s *stage, i int) { beat(s, "g", fmt.Sprint("consumer-", i)) },
		"rosters":   func(s *stage, i int) { beat(s, fmt.Sprint("g", i), "consumer") },
		"families":  func(s *stage, i int) { join(s, fmt.Sprint("g", i), nil) },
	} {
		o := Defaults()
		o.InitialDelay = time.Hour
		s := newStage(t, o)
		s.c.o.Consumer.Catalog = func() consumer.Catalog { return consumer.Catalog{Names: slices.Values([]string{"u"})} }
		for i := range n {
			s.topics[fmt.Sprint("t", i)] = topicRow{s.topics["t"].id, 1}
		}
		s.topics["t"] = topicRow{s.topics["t"].id, n}
		before, charged := heapBytes(), s.c.bytes
		for i := range n {
			one(s, i)
			for _, a := range s.out.Appends {
				s.c.Appended(s.now, a.Ticket, protocol.None, &s.out)
			}
			s.out = Effects{}
		}
		held, said := (heapBytes()-before)/n, (s.c.bytes-charged)/n
		t.Logf("%s: %d bytes each, %d charged", what, held, said)
		if said < held*3/4 || said > held*2 {
			t.Errorf("%s: %d bytes each, %d charged", what, held, said)
		}
		runtime.KeepAlive(s)
	}
}

func heapBytes() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// A snapshot holds the name of a group once for each of its offsets.
func TestLongNamesAreCharged(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("commit at=t-0:1,t-1:1,t-2:1 group=" + strings.Repeat("g", 30_000))
	keys := 0
	for _, r := range s.log {
		keys += len(r.Key)
	}
	if keys < 90_000 || s.c.bytes < keys {
		t.Errorf("%d bytes are charged for keys of %d", s.c.bytes, keys)
	}
}

// What a partition gives back is not earned again by naming it again.
func TestNoCreditForRepetition(t *testing.T) {
	s := newStage(t, Defaults())
	s.topics["t"] = topicRow{s.topics["t"].id, 100}
	s.run("commit at=t-0:1 metadata=2000")
	s.c.o.Memory = s.c.bytes + 10_000
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group, r.Generation = 8, "g", -1
	r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t"}}
	for n := range int32(50) {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{},
			kmsg.OffsetCommitRequestTopicPartition{Partition: n + 1, Metadata: new(strings.Repeat("m", 3000))})
	}
	s.c.Commit(s.now, s.ask("commit"), r, new(kmsg.OffsetCommitResponse), &s.out)
	s.settle()
	if s.c.bytes > s.c.o.Memory {
		t.Errorf("%d bytes of %d are held", s.c.bytes, s.c.o.Memory)
	}
}

// A start has less memory than the one that let the groups in.
func TestLoadedBeyondTheLimit(t *testing.T) {
	s := newStage(t, Defaults())
	for i := range 100 {
		s.run(fmt.Sprintf("commit group=g%d at=t-0:1 metadata=2000", i))
	}
	s.o.Memory = 100_000
	s.run("restart")
	for group, want := range map[string]string{"g1": "NONE", "new": "COORDINATOR_NOT_AVAILABLE"} {
		s.lines = nil
		if s.run("commit at=t-1:1 group=" + group); s.lines[len(s.lines)-1] != "commit: t-1="+want {
			t.Error(group, s.lines)
		}
	}
}

func TestWhoTakesNoMoreMemoryGoesOn(t *testing.T) {
	s := newStage(t, Defaults())
	s.run("hb x join group=h", "join a v=3 session=60000", "tick 6s", "sync a assign=a:1")
	s.c.o.Memory, s.c.allowance, s.lines = 1, coord.Allowance{}, nil
	s.run("hb x group=h topics=t", "join a v=3 session=60000", "sync a assign=a:2")
	if got := strings.Join(s.lines, "; "); strings.Count(got, "NONE") != 3 {
		t.Error(got)
	}
}

// No client of Java's tries again after GROUP_MAX_SIZE_REACHED.
func TestOnlyWhoBeginsIsToldToGiveUp(t *testing.T) {
	const again, end = "COORDINATOR_NOT_AVAILABLE", "GROUP_MAX_SIZE_REACHED"
	for line, want := range map[string]string{
		"join b v=3": again, "sync a assign=a:longer": again, "commit group=h at=t-0:1": again,
		"hb y join group=h": again, "hb x group=h topics=t,u": again,
		"join b group=new": end, "hb y join group=new": end,
	} {
		s := newStage(t, Defaults())
		s.run("hb x join group=h", "join a v=3 session=60000", "tick 6s")
		if strings.HasPrefix(line, "commit") {
			s.run("hb x leave group=h")
		}
		s.c.o.Memory, s.c.allowance, s.lines = 1, coord.Allowance{}, nil
		if s.run(line); !strings.Contains(strings.Join(s.lines, "; "), want) {
			t.Error(line, s.lines)
		}
	}
}

// Each entry of a commit has a record with the name of the group.
func TestRepeatedCommitsOfALongNameAreBounded(t *testing.T) {
	s, commit := newStage(t, Defaults()), "commit group="+strings.Repeat("g", 30_000)+" at=t-0:1"
	s.c.o.Memory = 1 << 20
	s.run(commit, commit+strings.Repeat(",t-0:2", 100))
	if last := s.lines[len(s.lines)-1]; !strings.Contains(last, "t-0=COORDINATOR_NOT_AVAILABLE") {
		t.Error(last)
	}
	s.c.o.Memory = 1
	if s.run(commit); s.lines[len(s.lines)-1] != "commit: t-0=NONE" {
		t.Error("what takes no more memory:", s.lines[len(s.lines)-1])
	}
}
