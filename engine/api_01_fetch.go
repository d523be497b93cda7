package engine

import (
	"strings"
	"time"

	"millrace/engine/conn"
	"millrace/engine/session"
	"millrace/internal/spare"
	"millrace/netio"
	"millrace/protocol"
	"millrace/protocol/hot"
)

// fetchTask is one Fetch request on its way.
type fetchTask struct {
	readPlan
	to          conn.Ref
	by          fetchClient
	version     int16
	correlation int32
	committed   bool
	ticket      session.Ticket
	ticketed    bool
	throttled   bool          // it is answered without partitions
	count       *int          // of wideFetches that has its width, or nil
	wide        *wideSession  // nil: none of its partitions is idle
	code        protocol.Code // of the whole request: its session is not there

	items  []fetchItem
	cuts   []fetchCut
	pieces []netio.Vec // the answer: meta bytes and records in turn
}

// fetchItem is one partition of the request, at home.
type fetchItem struct {
	part   *session.Partition
	core   int32
	read   int32 // index in the plan's part for that core; −1: refused at home
	code   protocol.Code
	leader hot.Leader
	keep   bool // goes into the answer
	send   bool // with its records
}

// fetchTable is a core's Fetch requests.
type fetchTable struct {
	spare    spare.Sized[fetchTask]
	wide     wideFetches
	sessions *session.Cache
	idle     idleTable
	used     int  // tasks
	byRack   bool // readers are sent to a replica in their rack
}

func (b *fetchTable) init(c *Core) {
	b.byRack = strings.HasSuffix(c.text("replica.selector.class"), ".RackAwareReplicaSelector")
	b.idle.waiting = make([][]*fetchItem, c.cfg.Cores)
	most := c.cfg.mostPartitions()
	b.wide.most, b.spare.Most, c.reads.watches.spare.Most = most, most, most
	b.sessions = session.New(session.Options{
		Core: c.id, Cores: c.cfg.Cores, Slots: max(1, c.cfg.SessionSlots/c.cfg.Cores),
		MaxPartitions: min(most, session.DefaultMaxPartitions), EvictAfter: session.DefaultEvictAfter,
		Seed: c.cfg.chance(chanceOfSessions + c.id).Uint64(), // its id is all that guards a session
	})
}

func (b *fetchTable) take(c *Core, width int, code protocol.Code) *fetchTask {
	t := b.spare.Get(width)
	if t.reader == nil {
		t.reader, t.subs = t, make([]*readSub, c.cores())
	}
	t.width, t.ticketed, t.throttled, t.code = width, false, false, code
	b.used++
	return t
}

// free is part of reader.
func (t *fetchTask) free(c *Core) {
	clear(t.items)
	clear(t.pieces)
	if t.count != nil {
		*t.count -= t.width
	}
	t.ticket, t.by, t.watches, t.count = session.Ticket{}, fetchClient{}, nil, nil
	c.fetches.used--
	c.fetches.spare.Put(t, t.width)
}

// close is part of reader: the session's next request may come in.
func (t *fetchTask) close(c *Core) {
	if cn := c.net.Find(t.to); cn != nil {
		cn.Fetched = c.now.Mono
	}
	if t.watches.waiting == &t.readPlan {
		t.watches.waiting = nil
	}
	if t.ticketed {
		c.fetches.sessions.End(t.ticket)
		t.ticketed = false
		t.leaveSession()
	}
}

// fetch serves Fetch v4–18: sessions (KIP-227), long poll, topic ids.
//
//hot:noalloc
func (c *Core) fetch(f *conn.Frame) {
	rq := &c.scratch.fetch
	if err := rq.Parse(f.Version, f.Body); err != nil {
		c.net.Malformed(f)
		return
	}
	by := c.fetchClientOf(f, rq) // first: it decides what the session may evict
	t := c.fetches.open(c, f.Version, rq)
	c.net.Attach(f.To, t)
	if c.sampler != nil {
		c.trace(f)
	}
	t.to, t.version, t.correlation = f.To, f.Version, f.Correlation
	t.committed, t.by = rq.ReadCommitted, by
	if t.followers = f.Version >= fromFollowers; c.fetches.byRack {
		t.rack = append(t.rack[:0], rq.RackID...)
	}
	t.maxBytes = int(max(min(rq.MaxBytes, c.cfg.FetchMaxBytes), 0))
	cn := c.net.Find(f.To)
	t.maxBytes, t.sealed = c.net.FetchMax(cn, t.maxBytes), cn.Sealed()
	t.minBytes = min(int(max(rq.MinBytes, 0)), t.maxBytes)
	t.deadline = c.now.Mono.Add(c.fetches.wide.wait(t, rq.MaxWaitMillis))
	t.waits, t.watches = t.minBytes > 0 && rq.MaxWaitMillis > 0, c.watchesOf(cn)
	t.watches.waiting, t.gatherUntil = &t.readPlan, c.now.Mono.Add(t.gatherTime(c, cn))
	if t.ticketed {
		t.joinSession(c)
	}
	c.reads.start(c, &t.readPlan)
}

// A client that is back within gatherLeast loses little by short answers. Newer records of its other partitions wait
// while one is gathered, so that is not begun after gatherMost.
const gatherLeast, gatherMost = time.Millisecond, 200 * time.Millisecond

// gatherTime is how long reads from the disk may go on for a whole answer: as long as to ask again would take the
// client, or as it has said that it waits for much.
func (t *fetchTask) gatherTime(c *Core, cn *conn.Conn) (d time.Duration) {
	if cn.Fetched > 0 {
		d = c.now.Mono.Sub(cn.Fetched) - gatherLeast
	}
	if t.minBytes > smallAnswer {
		d = max(d, t.deadline.Sub(c.now.Mono))
	}
	return min(d, gatherMost)
}

// ask is part of reader: the partitions are the session's active ones.
func (t *fetchTask) ask(c *Core) {
	t.items = t.items[:0]
	if !t.ticketed {
		return
	}
	var top *topic
	for p := t.ticket.First(); p != nil; p = p.Next() {
		it := fetchItem{part: p, core: int32(c.id), read: -1}
		if top, it.code = c.fetchedTopic(p, top); t.by.view != nil && t.by.mayNotRead(top, p) {
			it.code = protocol.TopicAuthorizationFailed
		} else if top != nil {
			it.core, it.read = t.want(c, &top.parts[p.Want.Index], partitionRead{
				tp:    protocol.TopicPartition{Topic: top.meta.ID, Partition: p.Want.Index},
				epoch: p.Want.CurrentLeaderEpoch, offset: p.Want.FetchOffset,
				max:    int(max(p.Want.MaxBytes, 0)),
				stable: t.committed,
			})
		}
		t.items = append(t.items, it)
	}
}

// fetchedTopic finds the topic of a session's partition, or says why there is none. A
// session by topic id keeps the name that it found first, and so tells a topic that was
// deleted, or made again, from one that it never knew. likely is that of the partition before, or nil.
func (k *cluster) fetchedTopic(p *session.Partition, likely *topic) (*topic, protocol.Code) {
	top, name := likely, p.Resolved
	if len(p.Topic) == 0 && (top == nil || top.meta.ID != p.TopicID) {
		top = k.topics.byID[p.TopicID]
	}
	switch {
	case len(p.Topic) > 0:
		if name = p.Topic; top == nil || top.meta.Name != name {
			top = k.topics.byName[name]
		}
	case top != nil:
		p.Resolved = top.meta.Name
	case name == "":
		return nil, protocol.UnknownTopicId
	}
	if top.has(p.Want.Index) {
		return top, protocol.None
	}
	if top == nil && k.topics.byName[name].has(p.Want.Index) {
		return nil, protocol.InconsistentTopicId
	}
	return nil, protocol.UnknownTopicOrPartition
}

// When a fetch is answered, as Kafka decides it:
//
//   - at once: enough bytes, a minimum or a wait of nothing, or a partition that could not
//     be read (out of range, another leader epoch, storage, a topic made again);
//   - not for partitions that nobody knows: they ride until the others have enough, or the
//     deadline; with no others, the answer comes at once.
//
// One thing is added: what only repeats the last answer of its connection waits for the
// deadline. A client that asks again for what it was refused cannot turn in a circle.

// enough is part of reader.
func (t *fetchTask) enough(c *Core) bool {
	if t.ticketed && !t.ticket.Current() || t.revoked(c) || t.late || t.deadline <= c.now.Mono {
		return true
	}
	if t.throttled {
		return false
	}
	bytes, counted, waits, failed := 0, 0, t.leavesOut(), false
	for i := range t.items {
		it := &t.items[i]
		if it.read < 0 {
			failed = failed || it.code == protocol.InconsistentTopicId
			continue
		}
		r := &t.subs[it.core].reads[it.read]
		if r.cold && r.bytes > 0 || r.nearest >= 0 {
			return true // there is more, and it would be read again; or it is to be read elsewhere
		}
		waits, failed = true, failed || r.code != protocol.None
		bytes, counted = bytes+r.bytes, counted+r.counts()
	}
	if waits && counted >= t.minBytes && (bytes > 0 || counted == 0) { // else memory is short
		return true
	}
	if waits && !failed {
		return false
	}
	cn := c.net.Find(t.to)
	return cn == nil || cn.Failures != t.failures()
}

// leavesOut says that its session has partitions which were idle when it named the others.
func (t *fetchTask) leavesOut() bool { return t.wide != nil && len(t.items) < t.ticket.Len() }

// failures is a digest of what the answer says of failures, whatever the order of the
// partitions; 0 is none.
func (t *fetchTask) failures() uint64 {
	sum, waits := uint64(0), t.leavesOut()
	for i := range t.items {
		it := &t.items[i]
		code := it.code
		if it.read >= 0 {
			waits, code = true, t.subs[it.core].reads[it.read].code
		}
		if code == protocol.None {
			continue
		}
		h := digest(14695981039346656037, uint64(code))
		for _, b := range it.part.TopicID {
			h = digest(h, uint64(b))
		}
		for i := range len(it.part.Topic) {
			h = digest(h, uint64(it.part.Topic[i]))
		}
		h = digest(h, uint64(it.part.Want.Index))
		h = digest(h, uint64(it.part.Want.FetchOffset))
		sum += digest(h, uint64(it.part.Want.CurrentLeaderEpoch))
	}
	if !waits { // nothing could come: the answer says so, also when it is empty
		sum += digest(1, uint64(t.code))
	}
	return sum
}

// digest is a step of FNV-1a, with more than a byte.
func digest(h, v uint64) uint64 {
	h = (h ^ v) * 1099511628211
	return h ^ h>>32
}
