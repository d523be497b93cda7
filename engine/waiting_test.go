package engine

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Requests that wait for other clients have no share of the memory, so they must not keep what they came with.
func TestWaitingRequestsKeepNoCopy(t *testing.T) {
	const clients = 20
	padding := make([]byte, 1<<20)
	r := newRig(t, 1)
	topic := r.create("t", 1)
	r.beginShares(topic, 1)
	r.ask(r.connect(0), &kmsg.FindCoordinatorRequest{CoordinatorKey: "classic"})
	for range 200 { // the journal makes its files, which are on the heap here
		r.elapse(10 * time.Millisecond)
	}
	var members []*shareClient
	for i := range clients {
		members = append(members, newShareClient(r, 0, fmt.Sprint(i), topic))
	}
	wait := func(who []*shareClient, request func(m *shareClient) kmsg.Request) {
		t.Helper()
		before := liveHeap()
		for _, m := range who {
			r.write(m.fd, formatter.AppendRequest(nil, request(m), 42))
			if e := r.ends[m.fd]; len(e.in)+len(e.got) > 0 || e.shut {
				t.Fatal("a request does not wait")
			}
			r.ends[m.fd].in = nil
		}
		if kept := liveHeap() - before; kept > clients<<20/4 {
			t.Errorf("%d bytes are kept", kept)
		}
	}
	join := &kmsg.JoinGroupRequest{Version: 6, Group: "classic", ProtocolType: "p", SessionTimeoutMillis: 60_000,
		RebalanceTimeoutMillis: 60_000, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "n"}}}
	join.UnknownTags.Set(99, padding)
	wait(members, func(m *shareClient) kmsg.Request { join.InstanceID = &m.id; return join })
	for range 10 {
		r.elapse(time.Second)
	}
	wait(members[1:], func(m *shareClient) kmsg.Request { // all but the leader
		joined := r.answer(m.fd, join).(*kmsg.JoinGroupResponse)
		sync := &kmsg.SyncGroupRequest{Version: 4, Group: "classic", MemberID: joined.MemberID, Generation: joined.Generation}
		sync.UnknownTags.Set(99, padding)
		return sync
	})
	for _, m := range members {
		m.fd = r.connect(0)
	}
	wait(members, func(m *shareClient) kmsg.Request {
		fetch := m.request(60_000, 0)
		fetch.UnknownTags.Set(99, padding)
		return fetch
	})
	runtime.KeepAlive(r)
}

// A share fetch that nothing can come to does not stay for as long as it has asked to wait.
func TestOrphanedShareFetchesEnd(t *testing.T) {
	r := newRig(t, 1)
	c, topic := r.cores[0], r.create("t", 1)
	r.beginShares(topic, 1)
	c.shares.sessions.Max = 1
	send := func(member string, epoch int32) *shareClient {
		m := newShareClient(r, 0, member, topic)
		m.epoch = epoch
		r.write(m.fd, formatter.AppendRequest(nil, m.request(600_000, 0), 42))
		return m
	}
	parked := func(want int) {
		t.Helper()
		if r.elapse(2 * time.Second); c.shares.parked.Len() != want {
			t.Fatalf("%d wait, want %d", c.shares.parked.Len(), want)
		}
	}
	send("a", 0) // its session is replaced,
	send("a", 0) // and this one is overtaken
	last, refused := send("a", 1), send("b", 0)
	if parked(2); len(r.ends[last.fd].got)+len(r.ends[refused.fd].got) > 0 {
		t.Fatal("answered early")
	}
	c.inbox.Post(func(c *Core) { c.hangUpIdle(true) })
	r.run()
	parked(0)
}
