package sim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
)

// shareGroup is what the members of a share group (KIP-932) know together. It reads the first topic, and
// what is committed of the ledger. Its rules: a record has one holder; what was accepted or rejected never
// comes again; what was released comes with a higher count; in the end every record has been delivered, and
// none of an aborted transaction.
type shareGroup struct {
	topics  []string
	parts   []*sharedPart
	members []*simSharer
	named   int  // members that there have been
	over    bool // all is read
}

// sharedPart is a partition of either topic.
type sharedPart struct {
	tp      protocol.TopicPartition
	data    *dataPart
	ledger  *ledgerPart
	records map[int64]*sharedRecord // that were delivered
	done    int64                   // nothing below is still to be delivered
}

// sharedRecord is what has become of a record.
type sharedRecord struct {
	holder   *delivery     // the last one
	released int16         // the count at which it was last given back, as the broker confirmed
	finished bool          // somebody has sent that it is accepted or rejected
	settled  clock.Instant // when the broker confirmed that; 0: it has not
}

// delivery is records that a member got with one answer.
type delivery struct {
	part        *sharedPart
	first, last int64
	count       int16
	member      string
	asked       clock.Instant // when the fetch was sent
	until       clock.Instant // the lock lasts at least so long
	given       bool          // the member has let go of them
}

const (
	shareLock = time.Second
	// shareLimit is so high that no record is given up in a run.
	shareLimit = 25
	shareTerms = 8 // more than a run has lives
)

// newShareGroup makes what one needs, in every second run; nil: there is none in this one.
func newShareGroup(b *brokerRun, create func(string, int, ...raftmeta.Config) *dataTopic,
	propose func(raftmeta.Command)) *shareGroup {
	rng := rand.New(rand.NewPCG(b.o.Seed, 0x6b6970393332))
	if rng.IntN(2) == 0 {
		return nil
	}
	create("__share_group_state", 1+rng.IntN(3), raftmeta.Config{Name: "retention.ms", Value: "-1"},
		raftmeta.Config{Name: "segment.bytes", Value: fmt.Sprint(16 << (10 + rng.IntN(4)))})
	for term := range shareTerms {
		propose(shareConfigs(shareName(term)))
	}
	g := &shareGroup{topics: []string{b.topics[0].name}}
	add := func(topic protocol.TopicID, index int32, p sharedPart) {
		p.tp, p.records = protocol.TopicPartition{Topic: topic, Partition: index}, map[int64]*sharedRecord{}
		g.parts = append(g.parts, &p)
	}
	for _, p := range b.topics[0].parts {
		add(p.topic.id, p.index, sharedPart{data: p})
	}
	if l := b.ledger; l != nil {
		g.topics = append(g.topics, l.name)
		for _, p := range l.parts {
			add(l.id, p.index, sharedPart{ledger: p})
		}
	}
	for range 1 + rng.IntN(3) {
		g.members = append(g.members, newSharer(b, g))
	}
	return g
}

func shareConfigs(group string) raftmeta.Command {
	return raftmeta.SetConfigs{Resources: []raftmeta.ResourceEdits{{
		Resource: raftmeta.Resource{Type: raftmeta.ResourceGroup, Name: group},
		Edits: []raftmeta.ConfigEdit{
			{Name: "share.auto.offset.reset", Value: "earliest"},
			{Name: "share.isolation.level", Value: "read_committed"},
			{Name: "share.delivery.count.limit", Value: fmt.Sprint(shareLimit)},
		},
	}}}
}

// shareName is the group's after so many power losses that may have taken what was acknowledged.
func shareName(losses int) string { return fmt.Sprint("sharers-", losses) }

// forget begins with another group: a power loss may have taken records, or states, or both.
func (g *shareGroup) forget() {
	for _, p := range g.parts {
		clear(p.records)
		p.done = 0
	}
	for _, m := range g.members {
		m.begin()
	}
}

func (g *shareGroup) find(b *brokerRun, topic protocol.TopicID, index int32) *sharedPart {
	tp := protocol.TopicPartition{Topic: topic, Partition: index}
	i := slices.IndexFunc(g.parts, func(p *sharedPart) bool { return p.tp == tp })
	b.check(i >= 0, "a share group is told of partition %d of topic %v", index, topic)
	return g.parts[i]
}

func (p *sharedPart) String() string {
	if p.data != nil {
		return p.data.String()
	}
	return p.ledger.String()
}

// locked says whether nobody else can have got the records. Locks end with a stop.
func (d *delivery) locked(b *brokerRun) bool {
	return d != nil && !d.given && b.w.now.Mono < d.until && b.stopped == 0
}

// note holds a delivery against what was known.
func (d *delivery) note(b *brokerRun) {
	p := d.part
	for o := d.first; o <= d.last; o++ {
		r := p.records[o]
		if r == nil {
			r = &sharedRecord{}
			p.records[o] = r
		} else {
			b.w.Tally[Redelivered]++
		}
		b.w.Tally[Shared]++
		b.check(r.settled == 0 || r.settled >= d.asked, "%v: %d was acknowledged, and is delivered again", p, o)
		if !d.locked(b) {
			continue // the answer may be older than others that came before it
		}
		if r.holder.locked(b) {
			b.fail("%v: %d is delivered to %s, %s has it", p, o, d.member, r.holder.member)
		}
		b.check(d.count > r.released && d.count <= shareLimit,
			"%v: %d was released after %d deliveries, and comes as number %d", p, o, r.released, d.count)
		r.holder = d
	}
}

// owed is the first record that the group has yet to get, −1 if there is none.
func (p *sharedPart) owed() int64 {
	var want []int64
	if l := p.ledger; l != nil {
		want = l.shown(p.done, l.stable[l.end])
	} else {
		for o := p.done; o < p.data.end; o++ {
			want = append(want, o)
		}
	}
	for _, p.done = range want {
		if r := p.records[p.done]; r == nil || !r.finished {
			return p.done
		}
	}
	return -1
}

// drainShares lets the members accept all that is left. The logs are known by now.
func (b *brokerRun) drainShares() {
	g := b.shares
	for _, p := range g.parts {
		for tries := 0; p.owed() >= 0; tries++ {
			b.check(tries < 2000, "%v: a share group never gets %d", p, p.owed())
			b.run(1000, never)
		}
		if p.ledger != nil {
			p.onlyCommitted(b)
		}
	}
	g.over = true
}

// onlyCommitted looks for deliveries of what was aborted, or is still open. Markers are left out by clients.
func (p *sharedPart) onlyCommitted(b *brokerRun) {
	log := p.ledger.log
	for _, o := range slices.Sorted(maps.Keys(p.records)) {
		for len(log) > 0 && log[0].next <= o {
			log = log[1:]
		}
		b.check(len(log) == 0 || log[0].marker != batch.NoMarker || log[0].fate == committed,
			"%v: a share group got %d, which is not committed", p, o)
	}
}
