package state

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/engine/share"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/logbuf"
	"millrace/protocol"
)

// Options of a Coordinator.
type Options struct {
	Topics  coord.Topics
	Updates int // share.coordinator.snapshot.update.records.per.snapshot
	Memory  int // bytes that states may hold, by estimate
	Log     *logbuf.Buffer

	RewriteFrom int // bytes of log; 0 takes the default
}

// DefaultUpdates is Kafka's default of Options.Updates.
const DefaultUpdates = 500

// Coordinator is the states of one core.
type Coordinator struct {
	o          Options
	count      int32                // of the partitions of __share_group_state; 0: not known
	partitions map[int32]*partition // of them, that this core owns
	writes     map[coord.Ticket]*write
	lastTicket coord.Ticket
	bytes      int
	seldom     logbuf.Seldom
	bad        uint64

	now clock.Now // of the call under way
	out *coord.Effects
}

// partition is one partition of __share_group_state and the states in it.
type partition struct {
	id      int32
	loading bool
	gone    bool
	entries map[Key]*entry
	list    []*entry // the same, in an order that the calls give
	log     int      // bytes since the states were written anew
	live    int      // of the states, by estimate
}

// entry is the state of one partition for one group.
type entry struct {
	key     Key
	home    *partition
	index   int  // in the partition's list; -1: not there
	value        // what is durable
	known   bool // there is a durable value
	updates int  // since the last snapshot
	flying  bool // a record is on its way
	waiting []turn
	bytes   int
}

// turn is what waits for the record on its way: a write, or anything else.
type turn struct {
	write *update
	serve func()
}

// write is a batch on its way to the disk.
type write struct {
	size int
	done func(protocol.Code)
}

// New returns a coordinator that owns no partition yet.
func New(o Options) *Coordinator {
	return &Coordinator{o: o, partitions: make(map[int32]*partition), writes: make(map[coord.Ticket]*write)}
}

func (c *Coordinator) begin(now clock.Now, out *coord.Effects) { c.now, c.out = now, out }

func (c *Coordinator) reply(tok coord.Token, resp kmsg.Response) {
	c.out.Replies = append(c.out.Replies, coord.Reply{Token: tok, Response: resp})
}

// home finds the partition that holds a state, if it is ours and loaded.
func (c *Coordinator) home(k Key) (*partition, protocol.Code) {
	if len(c.partitions) == 0 {
		return nil, protocol.NotCoordinator
	}
	p := c.partitions[k.PartitionOf(c.count)]
	switch {
	case p == nil:
		return nil, protocol.NotCoordinator
	case p.loading:
		return nil, protocol.CoordinatorLoadInProgress
	}
	return p, protocol.None
}

// find gives a state that somebody speaks of, or says why not. There may be none: nil.
func (c *Coordinator) find(k Key) (*partition, *entry, protocol.Code) {
	if k.Partition < 0 || k.Topic.IsZero() {
		return nil, nil, protocol.InvalidRequest
	}
	p, code := c.home(k)
	if code != protocol.None {
		return nil, nil, code
	}
	if _, n, ok := c.o.Topics.ByID(k.Topic); !ok || k.Partition >= n {
		return nil, nil, protocol.UnknownTopicOrPartition
	}
	return p, p.entries[k], protocol.None
}

// Upper bounds of a batch's header and of a record's beside key and value.
const (
	batchOverhead  = 61
	recordOverhead = 32
	entryCost      = 400 // of memory, beside names and batches
)

// append sends records to the disk; done runs when that is decided.
func (c *Coordinator) append(p *partition, records []coord.Record, done func(protocol.Code)) {
	c.lastTicket++
	w := &write{done: done}
	for i := range records {
		w.size += recordOverhead + len(records[i].Key) + len(records[i].Value)
	}
	c.bytes += w.size
	p.log += w.size
	c.writes[c.lastTicket] = w
	c.out.Appends = append(c.out.Appends, coord.Append{Ticket: c.lastTicket, Partition: p.id, Records: records})
}

// store sends the record of a state. If it is stored the state is next; nil: there is none any more. then
// gets the code for who asked.
func (c *Coordinator) store(e *entry, r coord.Record, next *value, then func(protocol.Code)) {
	invariant.Check(!e.flying)
	e.flying = true
	c.append(e.home, []coord.Record{r}, func(code protocol.Code) {
		e.flying = false
		if code == protocol.None && !e.home.gone {
			if e.known = next != nil; e.known {
				e.value = *next
			}
		}
		then(storeError(code))
		c.settled(e)
	})
}

// settled serves what has waited: writes together, all else one after the other.
func (c *Coordinator) settled(e *entry) {
	for len(e.waiting) > 0 && !e.flying {
		var together []*update
		for len(e.waiting) > 0 && e.waiting[0].write != nil {
			together = append(together, e.waiting[0].write)
			e.waiting = e.waiting[1:]
		}
		if len(together) > 0 {
			c.update(e, together)
			continue
		}
		next := e.waiting[0]
		e.waiting = e.waiting[1:]
		next.serve()
	}
	c.weigh(e)
	if !e.known && !e.flying && e.index >= 0 {
		e.home.remove(c, e)
	}
}

// wait has something served once the record on its way is decided, if there is one.
func (e *entry) wait(serve func()) bool {
	if e != nil && e.flying {
		e.waiting = append(e.waiting, turn{serve: serve})
		return true
	}
	return false
}

func (c *Coordinator) weigh(e *entry) {
	n := 0
	if e.index >= 0 {
		n = entryCost + 2*len(e.key.Group) + 24*len(e.batches)
	}
	c.bytes += n - e.bytes
	e.home.live += n - e.bytes
	e.bytes = n
}

func (p *partition) insert(c *Coordinator, k Key) *entry {
	e := &entry{key: k, home: p, index: len(p.list)}
	p.entries[k] = e
	p.list = append(p.list, e)
	c.weigh(e)
	return e
}

func (p *partition) remove(c *Coordinator, e *entry) {
	last := len(p.list) - 1
	p.list[e.index] = p.list[last]
	p.list[e.index].index = e.index
	p.list = slices.Delete(p.list, last, last+1)
	delete(p.entries, e.key)
	e.index = -1
	c.weigh(e)
}

// storeError is the code that a caller gets when a record could not be stored.
func storeError(code protocol.Code) protocol.Code {
	switch code {
	case protocol.UnknownTopicOrPartition, protocol.NotEnoughReplicas, protocol.RequestTimedOut,
		protocol.NotEnoughReplicasAfterAppend:
		return protocol.CoordinatorNotAvailable
	case protocol.NotLeaderOrFollower, protocol.KafkaStorageError:
		return protocol.NotCoordinator
	case protocol.MessageTooLarge, protocol.RecordListTooLarge, protocol.InvalidFetchSize:
		return protocol.UnknownServerError
	}
	return code
}

// Appended is part of coord.Machine.
func (c *Coordinator) Appended(now clock.Now, t coord.Ticket, code protocol.Code, out *coord.Effects) {
	c.begin(now, out)
	w := c.writes[t]
	invariant.Checkf(w != nil, "state: ticket %d is not under way", t)
	delete(c.writes, t)
	c.bytes -= w.size
	if code != protocol.None {
		c.seldom.Say(c.now.Mono, "share state", c.o.Log.Warn, "the state of share groups was not stored",
			"code", code.String())
	}
	w.done(code)
}

// Expire is part of coord.Machine: nothing has a deadline.
func (c *Coordinator) Expire(clock.Now, *coord.Effects) {}

// Next is part of coord.Machine.
func (c *Coordinator) Next() clock.Instant { return clock.Never }

// Stats are figures for metrics.
type Stats struct {
	States, Pending int
	Bytes           int    // held, by estimate
	Bad             uint64 // records met while loading that could not be read
}

// Stats returns the figures.
func (c *Coordinator) Stats() Stats {
	s := Stats{Pending: len(c.writes), Bytes: c.bytes, Bad: c.bad}
	for _, p := range c.partitions {
		s.States += len(p.list)
	}
	return s
}

// Each tells of every state that somebody has read of, in no order: the first record that is not settled, and
// how many behind it are.
func (c *Coordinator) Each(tell func(k Key, first, settled int64)) {
	for _, p := range c.partitions {
		for _, e := range p.list {
			if p.loading || !e.known || e.start < 0 {
				continue
			}
			first, settled := e.start, int64(0)
			for _, b := range e.batches {
				switch {
				case b.State == share.Available:
				case b.First == first:
					first = b.Last + 1
				default:
					settled += b.Last - b.First + 1
				}
			}
			tell(e.key, first, settled)
		}
	}
}
