package engine

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/engine/share"
	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/protocol"
	"millrace/segment"
)

// shareFetch is one ShareFetch request. Its acknowledgements and its reading go on side by side; partitions
// are read one after the other, so that the limits hold for all of them together.
type shareFetch struct {
	rq      *request.Request
	each    int // see shareRead
	exact   bool
	final   bool // it ends its session
	session *share.Session
	turn    []*share.Fetched // nil: was denied
	at      int              // in turn
	refused int              // of turn
	active  int              // of turn were not idle at first
	rows    shareRows
	acks    int // partitions whose acknowledgements are not stored yet

	code     protocol.Code // of the whole request
	records  int           // that may still come
	bytes    int
	least    int // min.bytes, while it waits for them: records are not locked for a fetch that does
	there    int // of these, in the partitions that this pass has looked at
	deadline clock.Instant
	slot     heap.Slot // in shareTable.parked
	reading  bool
	found    bool // there is something to answer
	holds    bool // records, too
	again    bool // there may be more than was read
	read     bool // the reading is over
	scarce   bool // readers hold much memory where it has read, or wanted to
	metered  bool // and a quota has not deferred it
}

// shareRows are the partitions of an answer, in the order in which something was said of them.
type shareRows struct {
	list []*shareRow
	by   map[protocol.TopicPartition]*shareRow
}

type shareRow struct {
	tp      protocol.TopicPartition
	extents []segment.Extent // in place of Records
	core    int              // on which they are pinned
	kmsg.ShareFetchResponseTopicPartition
}

func (r *shareRows) row(tp protocol.TopicPartition) *shareRow {
	row := r.by[tp]
	if row == nil {
		if r.by == nil {
			r.by = make(map[protocol.TopicPartition]*shareRow)
		}
		row = &shareRow{tp: tp}
		row.Default()
		row.Partition = tp.Partition
		r.by[tp] = row
		r.list = append(r.list, row)
	}
	return row
}

// begin has the acknowledgements stored and records read.
func (t *shareFetch) begin(c *Core, acks []shareAcks, minBytes int) {
	t.acks = len(acks)
	for i := range acks {
		a := &acks[i]
		c.acknowledgeShare(t.rq, t.session.SessionKey, a, func(_ *Core, code protocol.Code) {
			t.acks--
			if row := t.rows.row(a.tp); row.AcknowledgeErrorCode == 0 { // the partition may be named twice
				row.AcknowledgeErrorCode, row.AcknowledgeErrorMessage = int16(code), errorText(code)
			}
			if t.read {
				t.finish(c)
			} else if t.acks == 0 && t.scarce {
				t.resume(c)
			}
		})
	}
	// What is read is locked for the member, so a quota decides before.
	t.bytes = c.net.FetchMax(t.rq.Conn(), t.bytes)
	t.metered = t.records > 0 && t.bytes > 0 && !c.net.DeferFetch(t.rq.Conn(), t.bytes)
	if !t.metered || len(t.turn) == 0 && t.deadline <= c.now.Mono {
		for _, p := range t.turn {
			t.denied(c, p.TP)
		}
		t.read = true
		t.finish(c)
		return
	}
	if minBytes > 1 {
		t.least = min(minBytes, t.bytes)
	}
	for _, p := range t.turn {
		if !p.Idle {
			t.active++
		}
	}
	t.session.Waiting = t
	t.pass(c)
}

// pass reads the partitions in turn. What answers at once is served in the loop, so that the stack does not
// grow with the partitions.
func (t *shareFetch) pass(c *Core) {
	t.reading = true
	for t.at < len(t.turn) && t.records > 0 && t.bytes > 0 && t.code == protocol.None && !(t.holds && t.scarce) {
		fetched := t.next(c)
		if fetched == nil {
			continue
		}
		tp := fetched.TP
		fetched.Idle = true // now: word that it is no more may overtake the result
		r := &shareRead{
			session: t.session.ID, group: t.session.Group, member: t.session.Member, among: t.active,
			most: t.records, each: t.each, exact: t.exact, bytes: t.bytes,
			wait: shareWait{t.session, fetched, c.id}, lacking: t.least, lingers: t.acks > 0 || t.holds,
		}
		home, answered, inLoop := c.id, false, true
		c.onOwner(tp, func(on *Core, p *partition) {
			on.readShare(tp, p, r, func(on *Core) {
				on.call(home, func(c *Core) {
					fetched.Idle = fetched.Idle && r.idle
					if len(r.given) > 0 && !t.holds {
						t.session.Served(fetched)
					}
					t.got(c, tp, r)
					if answered = true; !inLoop {
						t.pass(c)
					}
				})
			})
		})
		if inLoop = false; !answered {
			return
		}
	}
	enough := t.found || t.there >= t.least || t.deadline <= c.now.Mono
	t.reading, t.at, t.there = false, 0, 0
	switch {
	case t.least > 0 && enough && !t.session.Over():
		t.least = 0
		t.pass(c)
	case t.found || t.deadline <= c.now.Mono || t.session.Over():
		t.read = true
		t.finish(c)
	case t.again:
		t.again = false
		t.pass(c)
	case t.slot == 0:
		t.park(c)
	}
}

// orphanCheck is how often a fetch that waits is looked at: its deadline may lie weeks ahead.
const orphanCheck = time.Second

func (t *shareFetch) park(c *Core) {
	c.shares.parked.Push(min(t.deadline, c.now.Mono.Add(orphanCheck)), t, &t.slot)
}

// orphaned says that its client is gone, or that its session has gone on without it.
func (t *shareFetch) orphaned() bool {
	return t.rq.Conn() == nil || t.session != nil && (t.session.Over() || t.session.Waiting != t)
}

// next goes on by one partition. nil: that is not to be read.
func (t *shareFetch) next(c *Core) *share.Fetched {
	p := t.turn[t.at]
	t.at++
	switch {
	case p == nil || t.session.Over(): // its partitions may be the next session's
	case t.denied(c, p.TP): // as in Kafka the refusal waits for the other partitions
		t.turn[t.at-1] = nil
		t.refused++
		t.found = t.found || t.refused == len(t.turn)
	case !p.Idle:
		return p
	}
	return nil
}

// got takes what was read of a partition.
func (t *shareFetch) got(c *Core, tp protocol.TopicPartition, r *shareRead) {
	t.there += r.there
	if t.holds = t.holds || len(r.extents) > 0; r.scarce {
		t.scarce = true
		t.again = t.again || r.lingers && t.acks == 0 // they were stored meanwhile
	}
	if r.code == protocol.None && len(r.given) == 0 {
		return
	}
	t.found = true
	row := t.rows.row(tp)
	row.ErrorCode, row.ErrorMessage = int16(r.code), errorText(r.code)
	row.extents, row.core = r.extents, r.core
	for _, g := range r.given {
		row.AcquiredRecords = append(row.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
			FirstOffset: g.First, LastOffset: g.Last, DeliveryCount: g.Count,
		})
		t.records -= int(g.Last - g.First + 1)
	}
	t.bytes -= segment.Size(r.extents)
}

// wake is at the member's core: the partition may have something. False: no fetch waits for that.
func (w shareWait) wake(c *Core) bool {
	w.fetched.Idle = false
	t, _ := w.session.Waiting.(*shareFetch)
	return t != nil && !t.read && t.resume(c)
}

// resume has a fetch read once more. False: after the pass that is under way, unless that finds enough.
func (t *shareFetch) resume(c *Core) bool {
	if t.reading {
		t.again = true
		return false
	}
	t.pass(c)
	return true
}

// expire answers the fetches that have waited long enough, and all at a stop.
func (s *shareTable) expire(c *Core) {
	for s.parked.Next() <= c.now.Mono || c.stopping && s.parked.Len() > 0 {
		t := s.parked.Pop()
		switch waits := t.deadline > c.now.Mono && !t.orphaned() && !c.stopping; {
		case t.reading, t.read: // the end of that, or of its acknowledgements, goes on with it
		case waits && t.session == nil: // it was refused one
			t.park(c)
		case waits:
			t.session.Review(c.now.Mono)
			t.pass(c)
		case t.least > 0 && !t.orphaned(): // it takes what there is
			t.least = 0
			t.pass(c)
		default:
			t.read = true
			t.finish(c)
		}
	}
}
