package engine

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/protocol"
)

// committedOffset is what a group committed for partition 0 of topic wide.
func committedOffset(t *testing.T, r *rig, fd int32, group string) int64 {
	t.Helper()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version, req.Group = 7, group
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "wide", Partitions: []int32{0}}}
	resp := r.ask(fd, req).(*kmsg.OffsetFetchResponse)
	if resp.ErrorCode != 0 {
		t.Fatalf("OffsetFetch: %v", protocol.Code(resp.ErrorCode))
	}
	return resp.Topics[0].Partitions[0].Offset
}

// A partition of __consumer_offsets moves with its groups: a commit that was under way is stored,
// one that comes meanwhile is stored or refused, and the member goes on without a rebalance.
func TestMoveOfGroups(t *testing.T) {
	r := newRig(t, 3)
	r.create("wide", 4)
	fd, second := r.connect(0), r.connect(1)
	r.ask(fd, commitRequest("first", 1, 0)) // makes __consumer_offsets
	s := new(groupStory)
	join := s.join(func(r *kmsg.JoinGroupRequest) { r.InstanceID = new("one") })
	r.write(fd, formatter.AppendRequest(nil, join, 1))
	r.now.Mono += 4 * clock.Instant(1_000_000_000) // group.initial.rebalance.delay.ms
	r.run()
	joined := r.answer(fd, join).(*kmsg.JoinGroupResponse)
	s.id, s.generation = joined.MemberID, joined.Generation
	if code := groupCode(t, r.ask(fd, s.sync(s.id, s.generation))); code != 0 {
		t.Fatal("sync:", code)
	}
	commit := func(offset int64) kmsg.Request {
		return s.commit(func(r *kmsg.OffsetCommitRequest) { r.Topics[0].Partitions[0].Offset = offset })
	}
	index, offset := coord.PartitionOf("g", r.cores[0].cfg.OffsetsPartitions), int64(100)
	for i := range 7 {
		top := r.cores[0].topics.byName[admin.OffsetsTopic]
		from := top.parts[index].core
		to, over := (from+1+i%2)%3, false
		offset += 2
		r.held = true
		under, meanwhile := commit(offset), commit(offset+1)
		r.write(fd, formatter.AppendRequest(nil, under, 1))
		r.cores[0].inbox.Post(func(c *Core) {
			c.requestMove(admin.OffsetsTopic, index, to, func(err error) {
				if over = true; err != nil {
					t.Error(err)
				}
			})
		})
		r.run()
		r.write(second, formatter.AppendRequest(nil, meanwhile, 1))
		r.release()
		if !over || r.cores[2].topics.byName[admin.OffsetsTopic].parts[index].core != to {
			t.Fatalf("move %d from %d to %d: over %v", i, from, to, over)
		}
		if code := groupCode(t, r.answer(fd, under)); code != 0 {
			t.Fatal("the commit under way:", code)
		}
		want := offset
		switch code := groupCode(t, r.answer(second, meanwhile)); code {
		case protocol.None:
			want++
		case protocol.NotCoordinator, protocol.CoordinatorLoadInProgress:
		default:
			t.Fatal("a commit that came meanwhile:", code)
		}
		if got := committedOffset(t, r, fd, "g"); got != want {
			t.Fatalf("move %d: %d is committed, not %d", i, got, want)
		}
		if code := groupCode(t, r.ask(second, s.beat("g", s.id, s.generation))); code != 0 {
			t.Fatal("the member has to do something:", code)
		}
	}
}

// Commits of a connection do not wait for each other's flush, yet hold in their order, and what follows sees them.
func TestCommitsArePipelined(t *testing.T) {
	const n = 20
	for core := range 2 {
		r := newRig(t, 2)
		r.create("wide", 1)
		fd := r.connect(core)
		r.held = true
		req := commitRequest("g", 1, 0) // the first one makes __consumer_offsets
		for i := range n {
			req.Topics[0].Partitions[0].Offset = int64(100 - i)
			r.write(fd, formatter.AppendRequest(nil, req, 1))
		}
		fetch := &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}
		r.write(fd, formatter.AppendRequest(nil, fetch, 1))
		if st := &r.cores[core].stats.APIs[protocol.OffsetCommit]; st.Requests != n || st.BytesOut != 0 {
			t.Fatalf("before any flush %d are begun, and %d bytes answered", st.Requests, st.BytesOut)
		}
		r.release()
		for range n {
			if code := groupCode(t, r.answer(fd, req)); code != 0 {
				t.Fatal(code)
			}
		}
		if got := r.answer(fd, fetch).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset; got != 101-n {
			t.Fatalf("%d is committed", got)
		}
	}
}
