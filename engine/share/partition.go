package share

import (
	"math"
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/internal/invariant"
)

// State is that of a record, with the numbers that Kafka stores.
type State int8

// States of records.
const (
	Available    State = 0
	Acquired     State = 1
	Acknowledged State = 2
	Archived     State = 4
)

func (s State) settled() bool { return s == Acknowledged || s == Archived }

// Limits are what holds for a group at the moment; the names in the comments are Kafka's.
type Limits struct {
	Lock       time.Duration // share.record.lock.duration.ms
	Deliveries int16         // share.delivery.count.limit
	Records    int           // share.partition.max.record.locks
	Renew      bool          // share.renew.acknowledge.enable
}

// Range is offsets from First to Last, both included.
type Range struct{ First, Last int64 }

func (r Range) size() int { return int(r.Last - r.First + 1) }

// Batch is records in one state, as they are stored.
type Batch struct {
	Range
	State State
	Count int16 // deliveries
}

// Write is what is to be stored. Tickets rise.
type Write struct {
	Ticket   uint64
	Start    int64
	Complete int32 // records in flight that are settled, −1: too many to tell
	Batches  []Batch
	Holds    bool // no other write is of its records before Written: it may be overtaken
}

// Counts are what has happened to records, ever.
type Counts struct{ Acquired, Redelivered, Acknowledged, Released, Rejected, Archived, Expired, Renewed uint64 }

// Partition is one partition for one group.
type Partition struct {
	start, end int64
	whole      int64 // behind the batches of which something is in flight; it may be more than end
	spans      []span
	ticket     uint64
	next       clock.Instant // no lock ends before it
	Counts     Counts
}

// span is records that are alike.
type span struct {
	Range
	state  State
	count  int16
	writes uint64 // the write that is to make the state hold; 0: it does
	member string // that has, or had until that write
	until  clock.Instant
	home   Range // the records that were acquired together with these at first
}

func (s *span) free() bool { return s.state == Available && s.writes == 0 }

// New returns a partition of which nothing is in flight.
func New(start int64) *Partition { return &Partition{start: start, end: start, next: clock.Never} }

// Restore returns a partition as it was stored. Batches must be in order; what is between them was acquired
// by somebody of whom nothing is stored. Not ok: no partition can have stored this.
func Restore(start int64, batches []Batch) (p *Partition, ok bool) {
	p = New(start)
	for _, b := range batches {
		known := b.State == Available || b.State.settled()
		if b.First < p.end || b.Last < b.First || !known || b.Count < 0 {
			return nil, false
		}
		if gap := (Range{p.end, b.First - 1}); gap.Last >= gap.First {
			p.spans = append(p.spans, span{Range: gap, home: gap})
		}
		p.spans = append(p.spans, span{Range: b.Range, state: b.State, count: b.Count, home: b.Range})
		p.end = b.Last + 1
	}
	p.advance()
	return p, true
}

// Start is the first offset that is not settled for good (SPSO), End the one behind all that is in
// flight (SPEO).
func (p *Partition) Start() int64 { return p.start }

// End is what Start says.
func (p *Partition) End() int64 { return p.end }

// InFlight is how many records are between start and end.
func (p *Partition) InFlight() int { return int(p.end - p.start) }

// Next is when Expire wants to be called, clock.Never if there is no need. It may be too early.
func (p *Partition) Next() clock.Instant { return p.next }

// Wants is the offset from which records are to be read for somebody. Not ok: as many as there may be are
// in flight, and none of them is free.
func (p *Partition) Wants(l Limits) (offset int64, ok bool) {
	for i := range p.spans {
		if p.spans[i].free() {
			return p.spans[i].First, true
		}
	}
	return p.end, p.InFlight() < l.Records
}

// LogStarts tells where the log begins now: what is below is gone.
func (p *Partition) LogStarts(offset int64) {
	if offset <= p.start {
		return
	}
	i := p.cut(offset)
	p.spans = slices.Delete(p.spans, 0, i)
	p.start, p.end = offset, max(p.end, offset)
	p.advance()
}

// cut has a span begin at an offset, and returns its index: that of the first span from there on.
func (p *Partition) cut(at int64) int {
	i, found := p.holding(at)
	if !found || p.spans[i].First == at {
		return i
	}
	left := p.spans[i]
	left.Last = at - 1
	p.spans[i].First = at
	p.spans = slices.Insert(p.spans, i, left)
	return i + 1
}

// advance moves the start over what is settled for good, and joins spans that are alike.
func (p *Partition) advance() {
	gone := 0
	for gone < len(p.spans) && p.spans[gone].state.settled() && p.spans[gone].writes == 0 {
		p.start = p.spans[gone].Last + 1
		gone++
	}
	p.spans = slices.Delete(p.spans, 0, gone)
	kept := 0
	for i := 1; i < len(p.spans); i++ {
		last, s := &p.spans[kept], &p.spans[i]
		if alike := *s; last.alike(&alike) {
			last.Last = s.Last
			continue
		}
		kept++
		p.spans[kept] = *s
	}
	if len(p.spans) > 0 {
		clear(p.spans[kept+1:])
		p.spans = p.spans[:kept+1]
	}
	invariant.Check(p.start <= p.end)
}

func (s *span) alike(o *span) bool {
	return s.state == o.state && s.count == o.count && s.writes == o.writes && s.member == o.member &&
		s.until == o.until && s.home == o.home
}

// write is what must be stored of some records.
func (p *Partition) write(batches []Batch) *Write {
	if len(batches) == 0 {
		return nil
	}
	w := &Write{Ticket: p.ticket}
	p.Refresh(w)
	for _, b := range batches {
		if n := len(w.Batches); n > 0 {
			last := &w.Batches[n-1]
			if last.Last+1 == b.First && last.State == b.State && last.Count == b.Count {
				last.Last = b.Last
				continue
			}
		}
		w.Batches = append(w.Batches, b)
	}
	return w
}

// Refresh has a write tell where the group is now. One that is sent again would else take the start back, to records
// whose states the coordinator has forgotten.
func (p *Partition) Refresh(w *Write) {
	settled := int64(0)
	for i := range p.spans {
		if p.spans[i].state.settled() {
			settled += int64(p.spans[i].size())
		}
	}
	if w.Start, w.Complete = p.start, int32(settled); settled > math.MaxInt32 { // a gap that compaction has left
		w.Complete = -1
	}
}

// Written reports a write: what it changed holds, or is undone. Locks that ended meanwhile are free.
func (p *Partition) Written(now clock.Instant, ticket uint64, stored bool, l Limits) {
	for i := range p.spans {
		s := &p.spans[i]
		switch {
		case s.writes != ticket:
			continue
		case !stored && s.until > now:
			s.state = Acquired
			p.next = min(p.next, s.until)
		case !stored:
			s.state = s.returned(l)
			fallthrough
		default:
			s.member, s.until = "", 0
		}
		s.writes = 0
	}
	p.advance()
}

// returned is the state of a record that its holder did not acknowledge.
func (s *span) returned(l Limits) State {
	if s.count >= l.Deliveries {
		return Archived
	}
	return Available
}

// Expire ends the locks whose time is up. Nobody waits for the write.
func (p *Partition) Expire(now clock.Instant, l Limits) *Write {
	if p.next > now {
		return nil
	}
	p.ticket++
	p.next = clock.Never
	var changed []Batch
	for i := range p.spans {
		s := &p.spans[i]
		if s.state != Acquired {
			continue
		}
		if s.until > now {
			p.next = min(p.next, s.until)
			continue
		}
		s.state, s.member, s.until = s.returned(l), "", 0
		p.Counts.Expired += uint64(s.size())
		p.archived(s)
		changed = append(changed, Batch{s.Range, s.state, s.count})
	}
	w := p.write(changed)
	p.advance()
	return w
}

func (p *Partition) archived(s *span) {
	if s.state == Archived {
		p.Counts.Archived += uint64(s.size())
	}
}

// Add adds up.
func (c *Counts) Add(o *Counts) {
	c.Acquired += o.Acquired
	c.Redelivered += o.Redelivered
	c.Acknowledged += o.Acknowledged
	c.Released += o.Released
	c.Rejected += o.Rejected
	c.Archived += o.Archived
	c.Expired += o.Expired
	c.Renewed += o.Renewed
}

// holding is the span that has an offset, or else the first one behind it.
func (p *Partition) holding(at int64) (i int, found bool) {
	return slices.BinarySearchFunc(p.spans, at, func(s span, at int64) int {
		switch {
		case s.Last < at:
			return -1
		case s.First > at:
			return 1
		}
		return 0
	})
}
