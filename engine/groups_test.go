package engine

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
)

// commitRequest commits offsets with metadata for the first partitions of topic wide.
func commitRequest(group string, parts, metadata int) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.Generation = 8, group, -1
	text := strings.Repeat("m", metadata)
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = "wide"
	for n := range parts {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.Metadata = int32(n), 7, &text
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// commitCodes counts the codes of a commit.
func commitCodes(resp kmsg.Response) map[protocol.Code]int {
	codes := make(map[protocol.Code]int)
	for _, t := range resp.(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			codes[protocol.Code(p.ErrorCode)]++
		}
	}
	return codes
}

// Commits for which storage has no room wait, for offsets.commit.timeout.ms at most. None is
// refused because many came at once.
func TestCommitsWaitForRoom(t *testing.T) {
	r := newRig(t, 1)
	const parts = 1000
	r.create("wide", parts)
	fd := r.connect(0)
	r.ask(fd, commitRequest("g", 1, 0)) // makes __consumer_offsets
	if got := commitCodes(r.ask(fd, commitRequest("g", parts, 10))); got[0] != parts {
		t.Fatal(got)
	}
	c := r.cores[0]
	flood := func() (fds []int32) {
		r.held = true
		for !c.groups.Waits() {
			fds = append(fds, r.connect(0))
			r.write(fds[len(fds)-1], formatter.AppendRequest(nil, commitRequest("g", parts, 4096), 1))
			if len(fds) > 20 {
				t.Fatal("storage takes everything")
			}
		}
		return fds
	}
	fds := flood()
	r.release()
	r.now.Mono += starvedPause // what has found no room yet is tried again
	r.run()
	for _, fd := range fds {
		if got := commitCodes(r.answer(fd, commitRequest("", 0, 0))); got[0] != parts {
			t.Error("after a wait:", got)
		}
	}
	fds = flood()
	r.now.Mono += clock.Instant(c.cfg.Groups.CommitTimeoutMs) * 1_000_000
	r.run()
	if c.groups.Waits() {
		t.Error("a commit waits for ever")
	}
	r.release()
	refused := 0
	for _, fd := range fds {
		got := commitCodes(r.answer(fd, commitRequest("", 0, 0)))
		refused += got[protocol.CoordinatorNotAvailable]
		if got[0]+got[protocol.CoordinatorNotAvailable] != parts {
			t.Error("after too long a wait:", got)
		}
	}
	if refused == 0 {
		t.Error("nothing was refused")
	}
}

// A request that has timed out stays with its coordinator, so only so many do.
func TestTimeoutsHaveABound(t *testing.T) {
	r := newRig(t, 1)
	r.create("wide", 10)
	fd, req := r.connect(0), commitRequest("g", 10, 30_000)
	req.Topics[0].Partitions[0].Metadata = nil // the others are too long to be stored
	r.ask(fd, req)
	r.cores[0].requests.CommitTimeout = time.Second
	for range 2 {
		r.held = true
		timedOut := 0
		for ; timedOut < 20; timedOut++ {
			r.write(fd, formatter.AppendRequest(nil, req, 1))
			r.now.Mono = r.now.Mono.Add(time.Second)
			if r.run(); len(r.ends[fd].got) == 0 {
				break
			}
			if got := commitCodes(r.answer(fd, req)); got[protocol.CoordinatorNotAvailable] != 10 {
				t.Fatal(got)
			}
		}
		if timedOut == 0 || timedOut == 20 {
			t.Fatalf("%d commits timed out", timedOut)
		}
		r.release()
		if got := commitCodes(r.answer(fd, req)); got[protocol.None] != 1 || len(r.ends[fd].got) > 0 {
			t.Fatal("the one that waited, and no other:", got)
		}
	}
}

// __consumer_offsets may be deleted while a commit is on its way to it: that one is answered, and
// the next ones go to a new topic.
func TestOffsetsTopicIsDeleted(t *testing.T) {
	r := newRig(t, 2)
	r.create("wide", 1)
	fd := r.connect(0)
	for range 3 {
		r.ask(fd, commitRequest("g", 1, 0)) // makes __consumer_offsets
		if got := commitCodes(r.ask(fd, commitRequest("g", 1, 0))); got[0] != 1 {
			t.Fatal(got)
		}
		r.held = true
		r.write(fd, formatter.AppendRequest(nil, commitRequest("g", 1, 0), 1))
		ids := []protocol.TopicID{r.quorum.Image().Topic(admin.OffsetsTopic).ID}
		r.quorum.Propose(raftmeta.DeleteTopics{IDs: ids}, func(raftmeta.Outcome, error) {})
		r.run()
		r.release()
		r.answer(fd, commitRequest("", 0, 0))
	}
	for _, c := range r.cores {
		if n := c.groups.Owed(); n > 0 {
			t.Errorf("core %d owes %d replies", c.id, n)
		}
	}
}

// A request may name a group many times. What it is told then is bounded by the memory for
// answers, before it is put together.
func TestGroupNamedManyTimes(t *testing.T) {
	r := newRig(t, 1)
	r.create("wide", 300)
	fd := r.connect(0)
	r.ask(fd, commitRequest("g", 1, 0)) // makes __consumer_offsets
	if got := commitCodes(r.ask(fd, commitRequest("g", 200, 4000))); got[0] != 200 {
		t.Fatal(got)
	}
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version, join.Group, join.ProtocolType, join.SessionTimeoutMillis = 3, "m", "consumer", 10_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: make([]byte, 500_000)}}
	r.write(fd, formatter.AppendRequest(nil, join, 1))
	r.cores[0].pool.SetBudget(32 << 20) // a quarter of it for an answer
	fd = r.connect(0)
	told := func(codes []int16, size int) {
		t.Helper()
		n := 0
		for _, code := range codes {
			if code == 0 {
				n++
			} else if protocol.Code(code) != protocol.MessageTooLarge {
				t.Error("code", code)
			}
		}
		if n < 5 || n == len(codes) || n*size > 8<<20 {
			t.Errorf("%d of %d times a group of %d bytes", n, len(codes), size)
		}
	}
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Version = 5
	fetch := kmsg.NewPtrOffsetFetchRequest()
	fetch.Version = 8
	for range 50 {
		describe.Groups = append(describe.Groups, "m")
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = "g"
		fetch.Groups = append(fetch.Groups, g)
	}
	var codes []int16
	for _, g := range r.ask(fd, describe).(*kmsg.DescribeGroupsResponse).Groups {
		codes = append(codes, g.ErrorCode)
	}
	told(codes, 500_000)
	codes = nil
	for _, g := range r.ask(fd, fetch).(*kmsg.OffsetFetchResponse).Groups {
		codes = append(codes, g.ErrorCode)
	}
	told(codes, 200*4000)
}
