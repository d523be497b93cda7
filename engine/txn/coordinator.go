package txn

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/coord"
	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/internal/invariant"
	"millrace/internal/logbuf"
	"millrace/internal/queue"
	"millrace/protocol"
)

// Coordinator is the transactions of one core.
type Coordinator struct {
	o          Options
	count      int32                // of the partitions of __transaction_state; 0: not known
	partitions map[int32]*partition // of them, that this core owns
	order      []*partition         // the same, by time of arrival; I8
	alarms     heap.Heap[*alarm]
	writes     map[Ticket]*write
	lastTicket Ticket
	markers    map[uint64]*marker // not yet written, by number
	lastMarker uint64
	issued     []Marker // for the engine to take
	waiting    queue.Queue[*waiter]
	ids        producerIDs
	bytes      int // held by transactions and by batches on their way, by estimate
	allowance  coord.Allowance
	owed       int           // markers that all transactions will take
	seldom     logbuf.Seldom // of the log
	ended      [endCount]uint64
	skipped    uint64
	bad        uint64

	now clock.Now // of the call under way
	out *Effects

	steady clock.Steady
	aged   int64 // the wall clock by which transactional ids expire
}

// partition is one partition of __transaction_state and the transactional ids in it.
type partition struct {
	id      int32
	epoch   int32 // of its leader, hence the coordinator's
	loading bool
	gone    bool
	ids     map[string]*transaction
	list    []*transaction // the same; I8
	expiry  alarm
	cursor  int // of expiry in list
}

// transaction is a transactional id. Its state is what its last durable record says.
type transaction struct {
	id    string
	home  *partition
	index int // in the partition's list
	state
	known    bool          // it has a durable record
	writing  bool          // its next record is on its way
	deadline clock.Instant // of an open transaction
	alarm    alarm         // at the deadline, or when markers are to be tried again
	markers  []*marker     // not yet written
	tries    int           // of them, in vain
	waiting  []*waiter     // for what is on its way
	bytes    int           // held, by estimate
	owed     int           // markers, also of the record on its way
}

// busy says that the id is between two states: all requests have to come again. So it is while
// markers are being written, too.
func (t *transaction) busy() bool { return t.writing || t.status.decided() }

// alarm calls fire once when its time is there.
type alarm struct {
	fire func()
	slot heap.Slot
}

// write is a batch on its way to the disk, and what happens then.
type write struct {
	size int
	done func(protocol.Code)
}

// New returns a coordinator that owns no partition yet.
func New(o Options) *Coordinator {
	invariant.Checkf(o.Topics != nil && o.Epoch != nil, "txn: options are not complete")
	return &Coordinator{
		o: o, partitions: make(map[int32]*partition), writes: make(map[Ticket]*write),
		markers: make(map[uint64]*marker),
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

// home finds the partition that holds an id's records, if it is ours and loaded.
func (c *Coordinator) home(id string) (*partition, protocol.Code) {
	if len(c.partitions) == 0 {
		return nil, protocol.NotCoordinator
	}
	p := c.partitions[coord.PartitionOf(id, c.count)]
	switch {
	case p == nil:
		return nil, protocol.NotCoordinator
	case p.loading:
		return nil, protocol.CoordinatorLoadInProgress
	}
	return p, protocol.None
}

// find gives a transactional id that a producer speaks of. One that is not there was never
// given to it.
func (c *Coordinator) find(id string) (*transaction, protocol.Code) {
	if id == "" {
		return nil, protocol.InvalidRequest
	}
	p, code := c.home(id)
	if code != protocol.None {
		return nil, code
	}
	if t := p.ids[id]; t != nil {
		return t, protocol.None
	}
	return nil, protocol.InvalidProducerIdMapping
}

// append sends one batch to the disk; done runs when that is decided.
func (c *Coordinator) append(p *partition, records []Record, done func(protocol.Code)) {
	c.lastTicket++
	w := &write{done: done}
	for i := range records {
		w.size += recordSize(&records[i])
	}
	c.bytes += w.size
	c.writes[c.lastTicket] = w
	c.out.Appends = append(c.out.Appends, Append{Ticket: c.lastTicket, Partition: p.id, Records: records})
}

// change makes next the state of t as soon as it is durable (I2); then runs after that, with the
// code for a client. If it is refused the state stays as it was.
func (c *Coordinator) change(t *transaction, next state, then func(protocol.Code)) {
	invariant.Check(!t.writing)
	t.writing = true
	c.owe(t, max(t.owed, next.partitions()))
	rec := Record{Key: key(t.id), Value: next.value(c.o.Version())}
	c.append(t.home, []Record{rec}, func(code protocol.Code) {
		t.writing = false
		switch {
		case t.home.gone:
			then(protocol.NotCoordinator)
			return
		case code == protocol.None:
			c.become(t, next)
			c.o.Entered(next.status)
		case !t.known:
			t.home.remove(c, t)
		default:
			c.owe(t, t.partitions())
		}
		then(storeError(code))
		c.settled(t)
	})
}

// become gives t another state.
func (c *Coordinator) become(t *transaction, next state) {
	if next.status == Ongoing && t.status != Ongoing {
		t.deadline = c.deadline(&next)
	}
	t.state, t.known = next, true
	c.weigh(t)
}

// endless is the timeout of two-phase commits, which end when their client says so (KIP-939).
const endless = math.MaxInt32

// deadline is when an open transaction has taken too long. A wall clock that was set back does not
// give it more than its whole time.
func (c *Coordinator) deadline(s *state) clock.Instant {
	if s.timeout == endless {
		return clock.Never
	}
	left := s.start + int64(s.timeout) - c.now.Wall
	left = min(max(left, 0), int64(s.timeout))
	return c.now.Mono.Add(time.Duration(left) * time.Millisecond)
}

// settled goes on with an id that is at rest, or has an open transaction.
func (c *Coordinator) settled(t *transaction) {
	if t.busy() {
		return
	}
	c.alarms.Remove(&t.alarm.slot)
	if t.status == Ongoing && t.deadline != clock.Never {
		c.arm(&t.alarm, t.deadline)
	}
	for len(t.waiting) > 0 && !t.busy() {
		c.retry(t.waiting[0])
	}
}

// Appended reports a batch: durable (None), or refused with a storage code, after which it never
// becomes readable. It releases the replies that waited.
func (c *Coordinator) Appended(now clock.Now, t Ticket, code protocol.Code, out *Effects) {
	c.begin(now, out)
	w := c.writes[t]
	invariant.Checkf(w != nil, "txn: ticket %d is not under way", t)
	delete(c.writes, t)
	c.bytes -= w.size
	if code != protocol.None {
		c.warn("transaction records were not stored", "code", code.String())
	}
	w.done(code)
}

// warn tells of trouble that clients could fill a log with.
func (c *Coordinator) warn(what string, args ...any) {
	c.seldom.Say(c.now.Mono, what, c.o.Log.Warn, what, args...)
}

// arm sets a to fire at that time; it must not be set.
func (c *Coordinator) arm(a *alarm, at clock.Instant) { c.alarms.Push(at, a, &a.slot) }

// Expire does what is due: transactions that took too long, markers that are tried again,
// requests that have waited long enough, ids that expire.
func (c *Coordinator) Expire(now clock.Now, out *Effects) {
	c.begin(now, out)
	for c.alarms.Next() <= now.Mono {
		c.alarms.Pop().fire()
	}
	for c.waiting.Len() > 0 && (*c.waiting.Front()).until <= now.Mono {
		if w := c.waiting.Pop(); !w.served {
			c.giveUp(w, protocol.ConcurrentTransactions)
		}
	}
}

// Next is when Expire wants to be called, clock.Never if there is no need.
func (c *Coordinator) Next() clock.Instant {
	next := c.alarms.Next()
	if c.waiting.Len() > 0 {
		next = min(next, (*c.waiting.Front()).until)
	}
	return next
}

// Stats returns the figures.
func (c *Coordinator) Stats() Stats {
	s := Stats{Markers: len(c.markers), Pending: len(c.writes), Ended: c.ended, Skipped: c.skipped, Bad: c.bad}
	for _, p := range c.order {
		for _, t := range p.list {
			if !t.known {
				continue
			}
			s.Transactions[t.status]++
			if (t.status == Ongoing || t.status.decided()) && (s.Oldest == 0 || t.start < s.Oldest) {
				s.Oldest = t.start
			}
		}
	}
	return s
}
