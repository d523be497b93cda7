package group

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/spare"
	"millrace/protocol"
)

// Coordinator is the groups of one core.
type Coordinator struct {
	o          Options
	count      int32                // of the partitions of __consumer_offsets; 0: not known
	partitions map[int32]*partition // of them, that this core owns
	order      []*partition         // the same, by time of arrival
	timers     timers
	batches    spare.Slots[*batch] // by their tickets
	commits    spare.Structs[commitTask]
	random     *rand.ChaCha8
	bytes      int // held by groups and by batches on their way, by estimate
	allowance  coord.Allowance
	full       int // requests refused for want of memory, since it was last told
	tellFull   clock.Instant
	rebalances uint64
	skipped    uint64
	bad        uint64
	refused    int           // batches that were not stored, since it was last told
	tellAfter  clock.Instant // when it may be told again

	now clock.Now // of the call under way

	steady clock.Steady
	aged   int64 // the wall clock by which offsets expire
	out    *Effects
}

// partition is one partition of __consumer_offsets and the groups in it.
type partition struct {
	id      int32
	loading bool
	gone    bool
	groups  map[string]*group
	txns    map[int64]*openTxn // with pending offsets, by producer id
	opened  map[string]int     // how many of them each group has part in
	list    []*group           // the same; I7
	leaving map[string]bool    // groups whose deletion is not decided
	expiry  timer
	cursor  int // of offset expiry in list
	offsets int // stored, of all its groups
}

// batch is records on their way to the disk, and what happens then.
type batch struct {
	size int
	done func(protocol.Code)
	also []func(protocol.Code)
}

func (b *batch) then(f func(protocol.Code)) { b.also = append(b.also, f) }

// New returns a coordinator that owns no partition yet.
func New(o Options) *Coordinator {
	invariant.Checkf(o.Topics != nil, "group: options are not complete")
	o.Consumer.complete()
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], o.Seed)
	return &Coordinator{
		o:          o,
		partitions: make(map[int32]*partition),
		random:     rand.NewChaCha8(seed),
	}
}

// begin notes the call's time and effects, so that they need not be handed down.
func (c *Coordinator) begin(now clock.Now, out *Effects) {
	c.now, c.out = now, out
	c.aged = c.steady.Wall(now)
}

func (c *Coordinator) reply(tok Token, resp kmsg.Response) {
	c.out.Replies = append(c.out.Replies, Reply{Token: tok, Response: resp})
}

// home finds the partition that holds a group's records, if it is ours and loaded.
func (c *Coordinator) home(group string) (*partition, protocol.Code) {
	if len(c.partitions) == 0 {
		return nil, protocol.NotCoordinator
	}
	p := c.partitions[coord.PartitionOf(group, c.count)]
	switch {
	case p == nil:
		return nil, protocol.NotCoordinator
	case p.loading:
		return nil, protocol.CoordinatorLoadInProgress
	}
	return p, protocol.None
}

// find is home, and the group if there is one.
func (c *Coordinator) find(group string) (*partition, *group, protocol.Code) {
	p, code := c.home(group)
	if p == nil {
		return nil, nil, code
	}
	if p.leaving[group] { // clients ask again
		return nil, nil, protocol.CoordinatorLoadInProgress
	}
	return p, p.groups[group], protocol.None
}

// append sends one batch to the disk; done runs when that is decided. Whether it is too
// large the engine says.
func (c *Coordinator) append(p *partition, records []Record, done func(protocol.Code)) *batch {
	b := &batch{done: done}
	c.send(p, records, b)
	return b
}

// overdueRecords is how many of a group's records may be undecided beyond CommitTimeout.
const overdueRecords = 4

// appendAwaited is append for the record of a classic group for which JoinGroup or SyncGroup wait, whose clients may
// have minutes of patience. After CommitTimeout done hears of a failure, though the record may yet be stored: the
// group's next one takes its place. Members try again for as long as replicas are away, and each record is kept until
// it is decided: beyond overdueRecords none is sent, and the failure comes as late.
func (g *group) appendAwaited(r Record, done func(protocol.Code)) {
	c, over := g.c, false
	if g.overdue >= overdueRecords {
		c.arm(&timer{fire: func() { done(protocol.CoordinatorNotAvailable) }}, c.o.CommitTimeout)
		return
	}
	limit := &timer{fire: func() {
		over = true
		g.overdue++
		done(protocol.RequestTimedOut)
	}}
	if c.o.CommitTimeout > 0 {
		c.arm(limit, c.o.CommitTimeout)
	}
	c.append(g.home, []Record{r}, func(code protocol.Code) {
		if c.timers.cancel(limit); over {
			g.overdue--
		} else {
			done(code)
		}
	})
}

func (c *Coordinator) send(p *partition, records []Record, b *batch) {
	b.size = 0
	for i := range records {
		b.size += recordSize(&records[i])
	}
	c.bytes += b.size
	c.out.Appends = append(c.out.Appends, Append{Ticket: Ticket(c.batches.Put(b)), Partition: p.id, Records: records})
}

// pieceMax is the most that a batch of appendAll has, whatever __consumer_offsets would take:
// storage finds room for small ones sooner.
const pieceMax = 1 << 20

// appendAll sends records that need not stand or fall together, in as many batches as they
// need. each is told of every range of them, done of all: the first code that is not None.
func (c *Coordinator) appendAll(p *partition, records []Record,
	each func(from, to int, code protocol.Code), done func(protocol.Code)) {
	limit, left, result := min(c.o.BatchMax(), pieceMax), 1, protocol.None
	settle := func(code protocol.Code) {
		if result == protocol.None {
			result = code
		}
		if left--; left == 0 {
			done(result)
		}
	}
	for from := 0; from < len(records); {
		to := from + chunk(records[from:], limit)
		at := from
		left++
		c.append(p, records[from:to], func(code protocol.Code) {
			each(at, to, code)
			settle(code)
		})
		from = to
	}
	settle(protocol.None)
}

// chunk is how many of the records fit a batch; one at least.
func chunk(records []Record, limit int) int {
	size := batchOverhead
	for i := range records {
		size += recordSize(&records[i])
		if size > limit && i > 0 {
			return i
		}
	}
	return len(records)
}

// Appended reports a batch: durable (None), or refused with a storage code, after
// which it never becomes readable. It releases the replies that waited.
func (c *Coordinator) Appended(now clock.Now, t Ticket, code protocol.Code, out *Effects) {
	c.begin(now, out)
	b := c.batches.Take(uint32(t))
	c.bytes -= b.size
	if code != protocol.None {
		c.notStored(code)
	}
	b.done(code)
	for _, done := range b.also {
		done(code)
	}
}

// tellEvery is how often it is told that records were not stored: on a full disk that is
// every commit.
const tellEvery = 10 * time.Second

func (c *Coordinator) notStored(code protocol.Code) {
	c.refused++
	if c.now.Mono < c.tellAfter {
		return
	}
	c.o.Log.Warn("group records were not stored", "code", code.String(), "times", c.refused)
	c.refused, c.tellAfter = 0, c.now.Mono.Add(tellEvery)
}

// storeError is the code that a client gets when records could not be stored.
func storeError(code protocol.Code) protocol.Code {
	switch code {
	case protocol.UnknownTopicOrPartition, protocol.NotEnoughReplicas, protocol.RequestTimedOut,
		protocol.NotEnoughReplicasAfterAppend:
		return protocol.CoordinatorNotAvailable
	case protocol.NotLeaderOrFollower, protocol.KafkaStorageError:
		return protocol.NotCoordinator
	}
	if tooLarge(code) {
		return protocol.UnknownServerError
	}
	return code
}

func tooLarge(code protocol.Code) bool {
	return code == protocol.MessageTooLarge || code == protocol.RecordListTooLarge || code == protocol.InvalidFetchSize
}

// Expire runs the timers that are due: sessions, rebalances, offset retention.
func (c *Coordinator) Expire(now clock.Now, out *Effects) {
	c.begin(now, out)
	for t := c.timers.pop(now.Mono); t != nil; t = c.timers.pop(now.Mono) {
		t.fire()
	}
}

// Next is when Expire wants to be called, clock.Never if there is no need. It may be
// earlier than something happens, never later.
func (c *Coordinator) Next() clock.Instant { return c.timers.heap.Next() }

func (c *Coordinator) arm(t *timer, after time.Duration) {
	c.timers.arm(t, c.now.Mono.Add(after))
}

const uuidText = 36 // bytes

// newMemberID is Kafka's form: what the client or the instance is called, and a random UUID (RFC 9562).
func (c *Coordinator) newMemberID(prefix string) string {
	a, b := c.random.Uint64(), c.random.Uint64()
	return fmt.Sprintf("%s-%08x-%04x-4%03x-%04x-%012x", protocol.Cut(prefix, protocol.MaxString-1-uuidText),
		a>>32, uint16(a>>16), a&0xfff, 0x8000|b&0x3fff, b>>16)
}

// newUUID is an id as Kafka's Uuid prints it, which never begins with "-".
func (c *Coordinator) newUUID() string {
	for {
		var u protocol.TopicID
		binary.BigEndian.PutUint64(u[:], c.random.Uint64())
		binary.BigEndian.PutUint64(u[8:], c.random.Uint64())
		if s := u.String(); s[0] != '-' {
			return s
		}
	}
}

// Each visits the committed offsets, for lag metrics.
func (c *Coordinator) Each(visit func(group, topic string, partition int32,
	offset, commitTimestamp int64)) {
	for _, p := range c.order {
		for _, g := range p.list {
			for topic, slots := range g.offsets.topics {
				id, _, _ := c.o.Topics.ByName(topic)
				for n, s := range slots.all {
					if s.stored && !s.strange(id) {
						visit(g.name, topic, n, s.offset, s.at)
					}
				}
			}
		}
	}
}

// Stats returns the figures.
func (c *Coordinator) Stats() Stats {
	s := Stats{Pending: c.batches.Len(), Skipped: c.skipped, Bad: c.bad}
	for _, p := range c.order {
		s.Offsets += p.offsets
		for _, g := range p.list {
			if g.other == nil {
				s.Groups[g.state]++
			} else {
				s.Other++
			}
		}
	}
	return s
}
