package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/share"
	"millrace/protocol"
)

// shareCrowd is members that have found nothing in the partitions 0 and 1, in this order.
type shareCrowd struct {
	*rig
	members  []*shareClient
	producer int32
}

func eachShareCrowd(t *testing.T, run func(r shareCrowd)) {
	for cores := 1; cores <= 3; cores++ {
		r := shareCrowd{rig: newRig(t, cores)}
		topic := r.create("t", 2)
		r.beginShares(topic, 2)
		for i := range 4 {
			m := newShareClient(r.rig, i%cores, fmt.Sprint(i), topic)
			m.wants("", m.fetch(0, 1))
			r.members = append(r.members, m)
		}
		r.producer = r.connect(0)
		run(r)
	}
}

func (r shareCrowd) produce(n int) { r.ask(r.producer, produceRequest("t", 0, records(n, "v"))) }

// await sends a fetch of one record. The function says what has come of it.
func (c *shareClient) await(minBytes int32, parts ...int32) func() string {
	req := c.request(60_000, parts...)
	req.MinBytes, req.MaxRecords, req.ShareAcquireMode = minBytes, 1, 1
	c.write(c.fd, formatter.AppendRequest(nil, req, 42))
	return func() string {
		if len(c.ends[c.fd].got) == 0 {
			return "waits"
		}
		return c.told(c.answer(c.fd, req))
	}
}

// messages counts those between cores.
func (r *rig) messages() (n uint32) {
	for _, c := range r.cores {
		for _, q := range c.to {
			if q != nil {
				n += q.tail.Load()
			}
		}
	}
	return n
}

func TestShareFetchLeavesIdlePartitionsAlone(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		before, m := r.messages(), r.members[0]
		m.wants("", m.fetch())
		m.wants("0", r.messages()-before)
		r.produce(1)
		last := r.members[3]
		last.wants("0: 0-0 1", last.fetch())
	})
}

// No time passes here: an offer goes on by itself from who does not fetch, or leaves something.
func TestOffersGoFromMemberToMember(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		a, b, c := r.members[1], r.members[2], r.members[3]
		ofA, ofB, ofC := a.await(1), b.await(1), c.await(1)
		r.produce(2)
		a.wants("0: 0-0 1", ofA())
		b.wants("0: 1-1 1", ofB())
		c.wants("waits", ofC())
		a.acknowledge(0, 0, 0, share.Release)
		c.wants("0: 0-0 2", ofC())
	})
}

func TestOfferThatIsNotTakenRunsOut(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		a, b := r.members[0], r.members[1]
		ofA, ofB := a.await(10_000), b.await(1)
		r.produce(1)
		b.wants("waits", ofB())
		r.now.Mono = r.now.Mono.Add(offerLasts)
		r.run()
		a.wants("waits", ofA())
		b.wants("0: 0-0 1", ofB())
	})
}

func TestShareSessionHasABound(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		m, many := r.members[0], make([]int32, 40_000)
		for i := range many {
			many[i] = int32(i)
		}
		resp := r.ask(m.fd, m.request(0, many...)).(*kmsg.ShareFetchResponse)
		r.says(resp, protocol.ShareSessionLimitReached)
		r.produce(1)
		m.epoch = share.Initial
		m.wants("0: 0-0 1", m.fetch(0))
	})
}

// Old data is read slowly for the sake of producers, not for that of its readers' own acknowledgements.
func TestAcknowledgementsAreNotWriters(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		written := func() bool {
			lately, _ := r.cores[0].shard.Writers()
			return lately
		}
		m := r.members[0]
		r.elapse(time.Second)
		r.produce(1)
		m.wants("true", written())
		r.elapse(time.Second)
		m.wants("0: 0-0 1", m.fetch())
		m.wants("NONE", m.acknowledge(0, 0, 0, share.Accept).String())
		m.wants("false", written())
	})
}

// The limit of sessions is the broker's, wherever their connections are.
func TestShareSessionsOfAllCores(t *testing.T) {
	r := newRig(t, 2)
	topic := r.create("t", 1)
	r.beginShares(topic, 1)
	var last *shareClient
	for i := range r.cores[0].setting("group.share.max.share.sessions") {
		last = newShareClient(r, 0, fmt.Sprint(i), topic)
		last.wants("", last.fetch())
	}
	late := newShareClient(r, 1, "late", topic)
	late.wants(protocol.ShareSessionLimitReached.String(), late.fetch())
	last.epoch, late.epoch = -1, 0
	last.wants("", last.fetch())
	late.wants("", late.fetch())
}

func (r shareCrowd) set(name, value string) {
	r.beginToSet(kmsg.ConfigResourceTypeGroupConfig, "g", name, value)
	r.run()
}

// Records that were aborted fill the window behind one that is in flight.
func TestWhoHasFilledTheWindowWithNothingIsOfferedRecords(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		r.set("share.isolation.level", "read_committed")
		r.produce(1)
		a := r.members[0]
		a.wants("0: 0-0 1", a.fetch())
		for _, m := range r.members[1:] { // nobody else is told
			m.epoch = -1
			r.ask(m.fd, m.request(0))
		}
		p := newTxnClient(r.rig, r.producer, "x", true)
		for range 100 {
			r.ask(p.fd, p.request([]int32{0}, 100))
		}
		p.end(false)
		b := newShareClient(r.rig, 0, "b", a.topic)
		ofB := b.await(1, 0)
		b.wants("waits", ofB())
		a.acknowledge(0, 0, 0, share.Accept)
		b.wants("0: 10001-10001 1", ofB()) // the marker
	})
}

func TestShareFetchThatWaitsSeesOtherSettings(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		r.set("share.isolation.level", "read_committed")
		p, a := newTxnClient(r.rig, r.producer, "x", true), r.members[0]
		r.ask(p.fd, p.request([]int32{0}, 1))
		ofA := a.await(1)
		r.set("share.isolation.level", "read_uncommitted")
		a.wants("waits", ofA())
		r.elapse(orphanCheck)
		a.wants("0: 0-0 1", ofA())
	})
}

func TestStopAnswersShareFetchesThatWait(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		a, b := r.members[0], r.members[1]
		ofA, ofB := a.await(1), b.await(10_000)
		for _, c := range r.cores {
			c.inbox.Post((*Core).stop)
		}
		r.run()
		a.wants("", ofA())
		b.wants("", ofB())
	})
}

// It parks, is woken and has its records. A second pass would put others in their place.
func TestFetchThatWaitsForItsAcknowledgementReadsNoMore(t *testing.T) {
	eachShareCrowd(t, func(r shareCrowd) {
		m := r.members[0]
		r.set("share.isolation.level", "read_committed")
		r.produce(1)
		m.wants("0: 0-0 1", m.fetch())
		p := newTxnClient(r.rig, r.producer, "x", true)
		big := strings.Repeat("v", shareReadMost/2)
		r.ask(p.fd, p.request([]int32{0}, 1))
		for range 4 {
			r.ask(r.producer, produceRequest("t", 0, records(1, big)))
		}
		req := m.request(60_000, 0)
		req.MaxBytes = 100 << 20
		req.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{AcknowledgeTypes: []int8{share.Accept}}}
		r.held = true
		r.write(m.fd, formatter.AppendRequest(nil, req, 42))
		r.set("share.isolation.level", "read_uncommitted")
		for _, c := range r.cores {
			c.inbox.Post(func(c *Core) {
				if part := c.topics.byName["t"].parts[0].part; part != nil {
					c.reads.wake(c, part)
				}
			})
		}
		r.run()
		r.pass(3)
		r.release()
		resp := r.answer(m.fd, req).(*kmsg.ShareFetchResponse)
		if got := resp.Topics[0].Partitions[0].AcquiredRecords; len(got) != 1 {
			t.Errorf("acquired: %+v", got)
		}
		r.wantsNonePinned()
	})
}

// Java's consumer does not send again what a fetch has carried: the records would come twice.
func TestAcknowledgementsOutlastAShortLossOfTheirCoordinator(t *testing.T) {
	for away, want := range map[int]protocol.Code{1: protocol.None, 6: protocol.CoordinatorNotAvailable} {
		eachShareCrowd(t, func(r shareCrowd) {
			each := func(f func(c *Core, p *partition)) {
				for _, c := range r.cores {
					c.inbox.Post(func(c *Core) {
						for _, o := range c.topics.byName[admin.SharesTopic].parts {
							if o.part != nil {
								f(c, o.part)
							}
						}
					})
				}
				r.run()
			}
			m := r.members[0]
			r.produce(1)
			m.wants("0: 0-0 1", m.fetch())
			each((*Core).unload)
			req := m.acknowledgement(0, 0, 0, share.Accept)
			r.write(m.fd, formatter.AppendRequest(nil, req, 42))
			r.pass(away)
			each((*Core).assign)
			r.pass(1)
			if code := m.acknowledged(r.answer(m.fd, req)); code != want {
				t.Errorf("after %d s: %v", away, code)
			}
		})
	}
}

// Each fetch is full after one partition, and other requests of the session come between two of them.
func TestEveryPartitionOfAShareSessionIsRead(t *testing.T) {
	for name, between := range map[string]func(c *shareClient){
		"an acknowledgement": func(c *shareClient) { c.acknowledge(0, 0, 0, share.Accept) },
		"a fetch of nothing": func(c *shareClient) {
			req := c.request(0)
			req.MaxRecords = 0
			c.told(c.ask(c.fd, req))
		},
	} {
		r := newRig(t, 1)
		topic := r.create("t", 2)
		r.beginShares(topic, 2)
		a, got := newShareClient(r, 0, "a", topic), ""
		for part := range int32(2) {
			r.ask(a.fd, produceRequest("t", part, records(10, "v")))
		}
		for range 4 {
			got += a.await(1, 0, 1)()[:1]
			between(a)
		}
		if got != "0101" && got != "1010" {
			t.Errorf("with %s between, it reads the partitions %s", name, got)
		}
	}
}

// The broker hears late that the first connection is over, and its last fetch goes on looking for records.
func TestFormerConnectionOfAMemberReleasesNothing(t *testing.T) {
	for cores := 1; cores <= 2; cores++ {
		r := newRig(t, cores)
		topic := r.create("t", 1)
		r.beginShares(topic, 1)
		former, a := newShareClient(r, 0, "a", topic), newShareClient(r, cores-1, "a", topic)
		r.write(former.fd, formatter.AppendRequest(nil, former.request(2000, 0), 42))
		ofA := a.await(1, 0)
		r.ask(r.connect(0), produceRequest("t", 0, records(1, "v")))
		a.wants("0: 0-0 1", ofA())
		for range 2 {
			r.elapse(orphanCheck)
		}
		r.ends[former.fd].shut = true
		r.feed(former.fd)
		r.run()
		a.wants("NONE", codeOnly(a.acknowledge(0, 0, 0, share.Accept)))
	}
}
