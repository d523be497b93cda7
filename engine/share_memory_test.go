package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/share"
	"millrace/internal/vfs"
)

func (r *rig) wantsNonePinned() {
	r.t.Helper()
	for _, c := range r.cores {
		if c.reads.pinned != 0 {
			r.t.Errorf("core %d has %d bytes pinned", c.id, c.reads.pinned)
		}
	}
}

// Members that ask for more than there is memory for wait their turn. To close their connections would count
// deliveries, and in the end archive records that nobody has had.
func TestShareMembersWaitForMemory(t *testing.T) {
	for _, cores := range []int{1, 2} {
		r, _, parts := coldRig(t, cores)
		r.fs.SetPages(vfs.NoPages) // which are not counted
		topic := r.cores[0].topics.byName["t"].meta.ID
		r.beginShares(topic, parts)
		r.elapse(time.Second) // nobody writes
		var waiting []*shareClient
		for i := range 16 * parts { // as many as there are records
			m := newShareClient(r, 0, fmt.Sprint(i), topic)
			r.ends[m.fd].slow = true
			r.write(m.fd, formatter.AppendRequest(nil, m.request(60_000, i%parts), 42))
			waiting = append(waiting, m)
		}
		if c := r.cores[0]; c.reads.pinned < c.pinScarce() || c.reads.pinned > c.pinMax()+4<<20 {
			t.Errorf("%d cores: %d bytes are pinned, of %d", cores, c.reads.pinned, c.pinMax())
		}
		for range len(waiting) {
			r.elapse(20 * time.Millisecond)
			waiting = slices.DeleteFunc(waiting, func(m *shareClient) bool {
				if r.take(m.fd, 1<<30); len(r.ends[m.fd].got) == 0 {
					return false
				}
				if got := m.told(r.answer(m.fd, m.request(0))); !strings.HasSuffix(got, " 1") {
					t.Errorf("member %s gets %q", m.id, got)
				}
				return true
			})
		}
		if r.wantsNonePinned(); len(waiting) > 0 {
			t.Errorf("%d cores: %d members have no answer", cores, len(waiting))
		}
	}
}

func TestMemoryRunsOutWhileAShareReadIsAtTheDisk(t *testing.T) {
	r, _, _ := coldRig(t, 1)
	r.fs.SetPages(vfs.NoPages) // only the ring's reads can be held
	c := r.cores[0]
	m := newShareClient(r, 0, "a", c.topics.byName["t"].meta.ID)
	r.beginShares(m.topic, 1)
	r.elapse(time.Second) // nobody writes
	r.unread = true
	r.write(m.fd, formatter.AppendRequest(nil, m.request(60_000, 0), 42))
	c.reads.pinned = c.pinMax() // as if readers held it
	if r.release(); len(r.ends[m.fd].got) > 0 {
		t.Fatal("answered beyond the readers' share")
	}
	c.reads.pinned = 0
	r.run()
	r.now.Mono = min(r.outs[0].Next, r.now.Mono+unblockPause) // storage has had its turn
	r.run()
	m.wants("0: 0-0 1", m.told(r.answer(m.fd, m.request(0))))
}

// lingering has a member accept its first record and fetch a second one, while nothing becomes durable.
func (r shareCrowd) lingering(pinned func(*Core) int) *shareClient {
	m := r.members[0]
	r.produce(1)
	m.wants("0: 0-0 1", m.fetch())
	r.produce(1)
	for _, c := range r.cores {
		c.reads.pinned = pinned(c) // as if readers held it
	}
	req := m.request(60_000, 0)
	req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
		{AcknowledgeTypes: []int8{share.Accept}}}
	r.held = true
	r.write(m.fd, formatter.AppendRequest(nil, req, 42))
	return m
}

func TestScarceMemoryIsNotHeldForAcknowledgements(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		m := r.lingering((*Core).pinScarce)
		if slices.ContainsFunc(r.cores, func(c *Core) bool { return c.reads.pinned != c.pinScarce() }) {
			t.Error("records are held meanwhile")
		}
		r.release()
		m.wants("0: 1-1 1", m.told(r.answer(m.fd, m.request(0))))
	})
}

func TestRecordsOfAMemberThatIsGoneAreGivenBack(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		m := r.lingering(func(*Core) int { return 0 })
		if !slices.ContainsFunc(r.cores, func(c *Core) bool { return c.reads.pinned > 0 }) {
			t.Error("reading waits for the acknowledgement")
		}
		r.cores[0].inbox.Post(func(c *Core) { c.hangUpIdle(true) })
		r.run()
		r.release()
		if r.wantsNonePinned(); len(r.ends[m.fd].got) > 0 {
			t.Error("it was answered")
		}
	})
}
