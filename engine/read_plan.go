package engine

import (
	"slices"

	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/protocol"
	"millrace/segment"
)

// readPlan has partitions read for one request, on the cores that own them. It waits until there is
// enough, is woken when a partition moves on, and begins anew when one is elsewhere. Its home is the
// connection's core. Which partitions they are, when there is enough and how that is answered is its
// reader's.
type readPlan struct {
	reader      reader
	subs        []*readSub   // by core; made when first needed
	order       []readRef    // in which their reads were named
	width       int          // how many partitions its reader may name
	asked       int          // bytes, by the limits of those
	found       int          // bytes, by all cores before the limit was allotted
	behind      int          // see allot
	watches     *coreWatches // of its connection, or nil
	state       planState
	waits       bool // for a first byte at least, and has watches: they may stand in
	maxBytes    int
	minBytes    int           // with fewer its reader has not enough, unless a partition fails
	followers   bool          // may be read
	sealed      bool          // the answer is encrypted
	rack        []byte        // of the client, if that matters
	deadline    clock.Instant // then the answer is what there is
	gatherUntil clock.Instant // see segment.Among.Until
	timer       heap.Slot     // of the deadline
	pending     int           // parts being read
	out         int           // remote parts that must come back before the plan is free
	late        bool          // the deadline passed while reading
	deferred    bool          // some reads are
	again       bool          // a partition moved on since it was read
	widened     bool          // the reader has more partitions than it has named
	recalled    bool          // the parts must come back, to be sent elsewhere
}

// reader is a request that reads by a plan.
type reader interface {
	ask(c *Core)         // names the partitions, by want
	enough(c *Core) bool // what was read is to be answered
	answer(c *Core)      // the parts hold the records until the plan is ended
	close(c *Core)       // the answer is out, or nobody waits for it
	free(c *Core)        // and all parts are home
}

type planState uint8

const (
	planFree planState = iota
	planReading
	planParked
	planAnswered // being sent
	planDropped  // the connection is gone while parts are out
	planMoving   // a partition is elsewhere, or there are more: the parts are called back
)

// readSub is what one core reads for a plan.
type readSub struct {
	plan       *readPlan // nil: it is a watch
	watch      coreWatch
	idle       *idleWatch // in place of a plan: nothing is read
	home       int
	core       int
	width      int // of the plan that it was taken for
	reads      []partitionRead
	extents    []segment.Extent
	aborted    []segment.Abort
	maxBytes   int
	cold       int  // reads under way, and those beyond the end that wait for the controller
	defers     bool // reads from the disk are not begun
	deferred   int  // so many were not
	allotted   bool // some of those are to be
	bytes      int
	watchAll   bool // partitions with too little are waited for, too
	lacking    int  // bytes that may come before the plan is notified
	notified   bool
	pinBlocked bool // nothing was read, because readers hold too much
	scarce     bool // with it readers hold so much that further answers are cut short
	atEnd      bool // it is away from home, and all its partitions are watched at their ends
	moved      bool // a partition is another core's
	failed     bool // a read from the disk has, in this gathering
	lent       bool // is with the other core
}

// partitionRead is one partition for its owner.
type partitionRead struct {
	part     *partition // the owner's, once it was looked up
	tp       protocol.TopicPartition
	epoch    int32
	offset   int64
	max      int
	stable   bool
	code     protocol.Code
	nearest  protocol.NodeID // is to be read instead, −1: none
	high     int64
	lso      int64
	start    int64
	from, to int    // its extents
	aborted  [2]int // its part of the aborted transactions
	cold     bool   // they came from the disk
	first    bool   // and before those of any other partition
	failed   bool   // the disk did not give them: code stands, and it is not read again
	sent     bool   // they went into the answer
	atEnd    bool   // see partition.endsAt
	grown    bool   // while it was watched
	bytes    int
	there    int // see count; only with watchAll
	deferred deferredRead
	watch    *partition // parked here
	slot     int        // index in its watchers
}

// count notes what the partition adds to a minimum, as Kafka's DelayedFetch does: all that it has within max, since
// whole batches would never reach a minimum that is near the limits. Who is far behind does not wait at all.
func (r *partitionRead) count(limit int64, minimum int) {
	bytes, near := r.part.Log.Between(r.offset, limit)
	if r.there = min(bytes, r.max); !near {
		r.there = minimum
	}
}

func (r *partitionRead) counts() int { return max(r.bytes, r.there) }

// watcher is a parked read on a partition.
type watcher struct {
	sub  *readSub
	read int
}

// start has the reader name its partitions, and reads them.
func (b *readTable) start(c *Core, p *readPlan) {
	for _, s := range p.subs {
		if s != nil {
			s.reads = s.reads[:0]
		}
	}
	p.widened, p.order, p.asked = false, p.order[:0], 0
	p.reader.ask(c)
	b.gather(c, p)
}

// want adds a partition that own has. The read is the one of that number in the part of its core.
func (p *readPlan) want(c *Core, own *owner, r partitionRead) (core, read int32) {
	s := p.subs[own.core]
	if s == nil {
		s = c.reads.watches.take(c, p, own.core)
	}
	r.part = own.part
	s.reads = append(s.reads, r)
	core, read = int32(own.core), int32(len(s.reads)-1)
	p.order, p.asked = append(p.order, readRef{core, read}), p.asked+r.max
	return core, read
}

// gather has every part read.
func (b *readTable) gather(c *Core, p *readPlan) {
	p.state = planReading
	p.again, p.deferred, p.behind, p.found = false, false, 0, 0
	p.pending = 1 // this function's own, so that the answer waits for the last part
	for i, s := range p.subs {
		if s == nil || len(s.reads) == 0 {
			continue
		}
		if s.failed = false; b.watches.standsIn(c, s) {
			continue
		}
		p.pending++
		s.maxBytes, s.watchAll, s.defers = p.maxBytes, p.minBytes > 1, p.oversubscribed()
		if i == c.id {
			b.serve(c, s)
			continue
		}
		if !s.lent {
			s.lent = true
			p.out++
		}
		c.sendTo(i, message{kind: msgRead, read: s})
	}
	b.subDone(c, p)
}

// gathered counts a part that has been read.
func (b *readTable) gathered(c *Core, s *readSub) {
	p := s.plan
	if s.defers {
		p.found += s.bytes
		p.deferred = p.deferred || s.deferred > 0 || p.found > p.maxBytes
	}
	b.watches.keep(c, s)
	b.subDone(c, p)
}

func (b *readTable) subDone(c *Core, p *readPlan) {
	p.pending--
	if p.pending > 0 {
		return
	}
	if p.state == planDropped {
		b.finish(c, p)
		return
	}
	if p.moved() {
		b.replan(c, p)
		return
	}
	if p.deferred {
		b.gatherDeferred(c, p)
		return
	}
	if p.starves() {
		b.gather(c, p)
		return
	}
	if p.reader.enough(c) {
		p.state = planAnswered
		c.timers.deadlines.Remove(&p.timer)
		p.reader.answer(c)
		return
	}
	b.goOn(c, p)
}

// goOn is for a plan that has too little.
func (b *readTable) goOn(c *Core, p *readPlan) {
	switch {
	case p.widened:
		b.replan(c, p)
	case p.again:
		b.gather(c, p)
	default:
		b.park(c, p)
	}
}

// moved says whether a part went where a partition is no more.
func (p *readPlan) moved() bool {
	for _, s := range p.subs {
		if s != nil && len(s.reads) > 0 && s.moved {
			return true
		}
	}
	return false
}

// starves says that nothing was found but an error of the disk, though other partitions have records. The read that
// failed had their part of the limit, and would have it again at each request.
func (p *readPlan) starves() bool {
	if !slices.ContainsFunc(p.subs, func(s *readSub) bool { return s != nil && len(s.reads) > 0 && s.failed }) {
		return false
	}
	others := false
	for _, at := range p.order {
		r := &p.subs[at.core].reads[at.read]
		if r.bytes > 0 {
			return false
		}
		others = others || r.code == protocol.None && r.offset < r.high
	}
	return others
}

// park waits for more. What was read is given back: it is read again, with what has come,
// and waiting holds no records.
func (b *readTable) park(c *Core, p *readPlan) {
	p.state = planParked
	b.parked++
	if p.timer == 0 {
		c.timers.deadlines.Push(p.deadline, p, &p.timer)
	}
	lacking, parts := p.minBytes, 0
	for _, s := range p.subs {
		if s != nil && len(s.reads) > 0 {
			lacking -= s.bytes
			parts++
		}
	}
	for i, s := range p.subs {
		if s != nil && len(s.reads) > 0 && s.bytes > 0 { // when all have what lacks, one has its share
			c.deliver(i, message{kind: msgReadPark, read: s, number: int32(lacking / parts)})
		}
	}
}

// notified has a plan read again because a partition moved on.
func (b *readTable) notified(p *readPlan) {
	if p.state == planParked || p.state == planReading {
		b.resumeSoon(p)
		p.again = true
	}
}

// widen has a plan's reader asked again.
func (b *readTable) widen(p *readPlan) {
	b.resumeSoon(p)
	p.widened = true
}

func (b *readTable) resumeSoon(p *readPlan) {
	switch {
	case p.state != planParked || p.again || p.widened:
	case len(p.order) >= wideFrom:
		b.wokenWide.Push(p)
	default:
		b.woken = append(b.woken, p)
	}
}

// resume goes on with the plans that were woken. One commit moves many partitions on: a plan that went on at the first
// would answer without the others, or read all for each.
func (b *readTable) resume(c *Core) {
	for i := 0; i < len(b.woken); i++ {
		b.resumeOne(c, b.woken[i])
	}
	clear(b.woken)
	b.woken = b.woken[:0]
}

// turnPartitions are read for woken wide plans in a turn, and the plan that exceeds that: some 0.3 ms.
const turnPartitions = 1024

// resumeWide is resume for the first of the wide ones. One record may wake hundreds: in one turn, nothing would be
// sent to anybody until the last was read.
func (b *readTable) resumeWide(c *Core) {
	for n := 0; n < turnPartitions && b.wokenWide.Len() > 0; {
		p := b.wokenWide.Pop()
		n += len(p.order)
		b.resumeOne(c, p)
	}
}

func (b *readTable) resumeOne(c *Core, p *readPlan) {
	if p.state == planParked && (p.again || p.widened) {
		b.parked--
		b.goOn(c, p)
	}
}

// due is the deadline of a plan.
func (b *readTable) due(c *Core, p *readPlan) {
	if p.state == planParked && len(p.order) >= wideFrom {
		p.late = true
		b.notified(p)
		return
	}
	b.expired(c, p)
}

// expired has a plan answered with what there is now.
func (b *readTable) expired(c *Core, p *readPlan) {
	switch p.state {
	case planParked:
		b.parked--
		p.late = true
		b.gather(c, p)
	case planReading, planMoving:
		p.late = true
	}
}

// ended ends a plan whose answer is out, or whose connection is gone.
func (b *readTable) ended(c *Core, p *readPlan) {
	switch p.state {
	case planReading, planMoving:
		p.state = planDropped // the last part ends it
	case planParked:
		b.parked--
		b.finish(c, p)
	default:
		b.finish(c, p)
	}
}

// finish gives everything back. Parts on other cores come home first.
func (b *readTable) finish(c *Core, p *readPlan) {
	p.reader.close(c)
	c.timers.deadlines.Remove(&p.timer)
	p.state = planDropped
	for i, s := range p.subs {
		switch {
		case s == nil || len(s.reads) == 0:
		case i == c.id:
			b.unpin(c, s)
		case s.lent:
			c.sendTo(i, message{kind: msgReadEnd, read: s})
		}
	}
	if p.out == 0 {
		b.free(c, p)
	}
}

// freed takes a part home from its owner.
func (b *readTable) freed(c *Core, s *readSub) {
	p := s.plan
	if p == nil {
		b.watches.free(s)
		return
	}
	s.lent = false
	p.out--
	switch {
	case p.out > 0:
	case p.recalled:
		b.replanned(c, p)
	default:
		b.free(c, p)
	}
}

// replan takes the parts back, so that the partitions can be named anew.
func (b *readTable) replan(c *Core, p *readPlan) {
	p.state, p.recalled = planMoving, true
	for i, s := range p.subs {
		switch {
		case s == nil || len(s.reads) == 0:
		case i == c.id:
			b.unpin(c, s)
		case s.lent:
			c.sendTo(i, message{kind: msgReadRecall, read: s})
		}
	}
	if p.out == 0 {
		b.replanned(c, p)
	}
}

// replanned begins again when its parts are home and no move is on its way.
func (b *readTable) replanned(c *Core, p *readPlan) {
	p.recalled = false
	switch {
	case p.state == planDropped:
		b.finish(c, p)
	case c.moves.closed:
		p.recalled = true
		c.moves.waiting = append(c.moves.waiting, func(c *Core) { b.replanned(c, p) })
	default:
		b.start(c, p)
	}
}

// free ends a plan whose parts are all home.
func (b *readTable) free(c *Core, p *readPlan) {
	p.state = planFree
	p.late, p.again, p.recalled, p.pending = false, false, false, 0
	p.reader.free(c)
}
