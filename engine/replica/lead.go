package replica

import (
	"maps"
	"slices"
	"time"

	"millrace/engine/peer"
	"millrace/internal/mutant"
	"millrace/internal/queue"
	"millrace/protocol"
	"millrace/replication"
	"millrace/segment"
	"millrace/segment/compact"
)

// sink is a stream to a core of a follower.
type sink struct {
	set    *Set
	link   *peer.Link
	feeds  map[uint64]*feed
	parked []*feed // the image that they ask by has not come here yet

	lanes [2]lane
	sent  queue.Queue[sent]
	acked int64 // messages before those
	reads int   // of the disk, under way
	quota quota
}

// lane is feeds with something to send. Those that commits wait for have one of their own.
type lane struct {
	queue.Queue[*feed]
	due    int // so many of the first may be sent
	flying int // bytes that are not acknowledged
}

const (
	awaited = iota
	catchingUp
)

// windows are the bytes that may be unacknowledged in each lane. A commit waits behind what catches up.
var windows = [2]int{awaited: 32 << 20, catchingUp: 2 << 20}

const (
	// pieceMax is the payload of one message, unless one batch is larger.
	pieceMax = 512 << 10
	readsMax = 2
	// purgeDelay is how long tombstones wait for a follower that has stopped copying.
	purgeDelay = time.Minute
)

// sent is a message that is to be acknowledged.
type sent struct {
	feed       *feed
	to, start  int64
	lane, size int
}

// feed is one partition in a stream.
type feed struct {
	stream *sink
	want   want
	of     *Replica // nil while it is parked, and when it is over

	next            int64 // offset to send
	to, high, start int64 // as the follower will have them
	startAcked      int64
	ownStart        int64 // of the follower, if that has told it

	queued     bool
	reading    bool
	behindHigh bool    // in Set.highs
	throttled  [2]bool // by Side
}

// Accept serves a link that a follower has dialled.
func (s *Set) Accept(l *peer.Link) peer.Handler {
	k := &sink{set: s, link: l, feeds: map[uint64]*feed{}}
	s.sinks = append(s.sinks, k)
	return k
}

func (k *sink) Message(kind uint8, c *peer.Codec, _ []byte) bool {
	switch kind {
	case kindAck:
		var count int64
		peer.Int(c, &count)
		k.acknowledged(count)
	case kindWant:
		f := &feed{stream: k}
		if f.want.fields(c); c.OK() && k.feeds[f.want.number] == nil {
			k.feeds[f.want.number] = f
			f.answer()
		}
	case kindStop:
		var m stop
		if m.fields(c); k.feeds[m.number] != nil {
			k.feeds[m.number].end(m.cannot)
		}
	case kindStart:
		var m start
		if m.fields(c); c.OK() && k.feeds[m.number] != nil {
			k.feeds[m.number].ownStart = m.offset
		}
	case kindLimit:
		peer.Int(c, &k.quota.rate[Following])
	}
	return true
}

func (k *sink) Closed() {
	k.set.sinks = slices.DeleteFunc(k.set.sinks, func(other *sink) bool { return other == k })
	for _, number := range slices.Sorted(maps.Keys(k.feeds)) {
		k.feeds[number].end(false)
	}
}

func (k *sink) answerParked() {
	parked := k.parked
	k.parked = nil
	for _, f := range parked {
		if k.feeds[f.want.number] == f {
			f.answer()
		}
	}
}

// answer tells a follower what to do, once both go by the same leader epoch.
func (f *feed) answer() {
	k, s := f.stream, f.stream.set
	r, core := s.core.Find(f.want.of)
	if core != s.o.Core {
		f.redirect(core)
		return
	}
	if r == nil || !r.leads || r.paused || r.Meta().LeaderEpoch != f.want.epoch && !mutant.AnyEpoch ||
		!slices.Contains(r.Meta().Replicas, k.link.Node) || k.link.Node == s.o.Self.ID ||
		r.Log.Fault() != nil && f.want.Next == 0 { // I5; who has it all may join, and then take over
		k.parked = append(k.parked, f)
		return
	}
	if old := r.feedTo(k.link.Node); old != nil {
		old.redirect(s.o.Core)
	}
	m := answer{number: f.want.number, core: -1, Answer: r.Rules().Answer(f.want.Want, r.candidate(k.link.Node))}
	m.fields(k.link.Begin(kindAnswer))
	k.link.End(nil)
	if m.Verdict == replication.Conflict {
		s.say(s.o.Log.Error, "a leader lacks committed records that a follower has", r, "follower", k.link.Node,
			"committed", f.want.Committed, "end", r.Log.Marks().End)
		s.damaged(r)
	}
	if m.Verdict != replication.Follow {
		f.end(false)
		return
	}
	f.of, f.to, f.next, r.feeds = r, f.want.Next, max(f.want.Next, r.Log.Marks().Start), append(r.feeds, f)
	s.core.Publish(r, r.Leader.Follows(k.link.Node, f.want.Next, s.now.Mono))
	f.throttle()
	f.enqueue()
	s.watch(r)
}

// candidate says whether a follower may come to lead by a clean election.
func (r *Replica) candidate(id protocol.NodeID) bool {
	return r.Leader.InSync(id) || slices.Contains(r.Meta().ELR, id)
}

// Serves says whether a follower can be read from an offset on, and up to where.
func (r *Replica) Serves(id protocol.NodeID, offset int64) (end int64, ok bool) {
	end, _ = r.Leader.Has(id)
	f := r.feedTo(id)
	return end, f != nil && f.ownStart <= offset && offset <= end
}

// Spreads says whether so many replicas can take a batch of that size, as far as followers have said what they take.
func (r *Replica) Spreads(size, least int) bool {
	able := len(r.Meta().Replicas)
	for _, f := range r.feeds {
		if f.want.most > 0 && int64(size) > f.want.most {
			able--
		}
	}
	return able >= least
}

func (r *Replica) feedTo(id protocol.NodeID) *feed {
	for _, f := range r.feeds {
		if f.stream.link.Node == id {
			return f
		}
	}
	return nil
}

// redirect ends a feed, and has its follower ask again.
func (f *feed) redirect(core int32) {
	m, l := answer{number: f.want.number, core: core}, f.stream.link
	m.fields(l.Begin(kindAnswer))
	l.End(nil)
	f.end(false)
}

func (f *feed) end(cannot bool) {
	k, r := f.stream, f.of
	if delete(k.feeds, f.want.number); r == nil {
		return
	}
	f.of, r.feeds = nil, slices.DeleteFunc(r.feeds, func(other *feed) bool { return other == f })
	r.Leader.Leaves(k.link.Node, cannot, k.set.now.Mono)
	k.set.watch(r)
}

func (f *feed) lane() int {
	if f.of.Leader.Awaits(f.stream.link.Node) {
		return awaited
	}
	return catchingUp
}

func (f *feed) enqueue() {
	if !f.queued && !f.reading {
		f.queued = true
		f.stream.lanes[f.lane()].Push(f)
	}
}

// awaits says that records are to be sent which a commit waits for.
func (k *sink) awaits() bool { return k.lanes[awaited].Len() > 0 }

// fill sends a piece of each feed in turn. Unless all is due, only of those that were.
func (k *sink) fill(all bool) {
	for i := range k.lanes {
		q := &k.lanes[i]
		if all || i == catchingUp {
			q.due = q.Len()
		}
		for q.due > 0 && q.flying < windows[i] && k.link.Room() && (i == awaited || k.reads < readsMax) {
			f := q.Pop()
			if f.queued = false; f.of == nil || !f.push() {
				q.due--
				continue
			}
			f.enqueue()
			q.due = q.Len()
		}
	}
}

// push sends a piece, or has it read; true: there is more.
func (f *feed) push() (more bool) {
	k, s, l := f.stream, f.stream.set, f.of.Log
	end, most := l.Marks().End, f.allowance()
	l.DelayPurge(f.next, s.now.Mono.Add(purgeDelay))
	if most <= 0 || l.Fault() != nil {
		return false // until the next review
	}
	var where segment.Where
	switch s.extents, where = l.Locate(f.next, end, most, true, s.extents[:0]); where {
	case segment.Below, segment.Above:
		f.redirect(s.o.Core)
	case segment.Cold:
		f.reading, s.again = true, true
		k.reads++
		among, purge := k.reads+k.lanes[catchingUp].Len(), l.Purge()
		s.core.Read(f.of, f.next, end, most, among, func(r segment.Result) { f.read(r, end, purge) })
	default:
		f.send(s.extents, end)
		return f.of != nil && f.next < end
	}
	return false
}

func (f *feed) read(got segment.Result, limit int64, before compact.Purge) {
	s := f.stream.set
	f.reading = false
	f.stream.reads--
	switch {
	case f.of == nil:
		segment.Release(s.o.Pool, got.Extents)
	case f.of.Log.Purge() != before: // these may be of either version
		segment.Release(s.o.Pool, got.Extents)
		f.enqueue()
	case got.Code == protocol.None:
		if f.send(got.Extents, limit); f.of != nil {
			f.enqueue()
		}
	} // else the next review tries again
}

// purge is the log's, if it concerns the follower. It ends above High after the unclean election of a half-made copy:
// nobody is emptied for that who may lead, or be proposed as in sync meanwhile (I4).
func (f *feed) purge() compact.Purge {
	r, p := f.of, f.of.Log.Purge()
	if f.to >= p.End || f.to >= r.Leader.High() && (f.to >= r.Leader.EpochStart() || r.candidate(f.stream.link.Node)) {
		return compact.Purge{}
	}
	return p
}

// send sends batches. None at all says that there are none below the limit.
func (f *feed) send(batches []segment.Extent, limit int64) {
	k, marks := f.stream, f.of.Log.Marks()
	acked, _ := f.of.Leader.Has(k.link.Node) // no log starts above what it has durable
	m := records{number: f.want.number, from: f.next, to: limit, start: min(marks.Start, acked), high: marks.High}
	m.sum, m.purge = seed(f.of.Log), f.purge()
	size, ok := m.sumUp(batches, &k.set.header)
	if !ok { // the next read finds out what is wrong
		segment.Release(k.set.o.Pool, batches)
		return
	}
	if f.want.most > 0 && int64(size) > f.want.most { // it would end the link, and with it all other partitions
		segment.Release(k.set.o.Pool, batches)
		tell(k.link, kindTooLarge, int64(f.want.number))
		f.end(true)
		return
	}
	if m.counted = m.to > f.to || m.start > f.start; m.counted {
		lane := f.lane()
		k.sent.Push(sent{feed: f, to: m.to, start: m.start, lane: lane, size: size})
		k.lanes[lane].flying += size
		f.charge(size)
	} else if m.high == f.high {
		return
	}
	f.next, f.to, f.high, f.start = m.to, m.to, m.high, m.start
	m.fields(k.link.Begin(kindRecords))
	k.link.End(batches)
}

//hot:noalloc
func (k *sink) acknowledged(count int64) {
	for ; k.acked < count && k.sent.Len() > 0; k.acked++ {
		m := k.sent.Pop()
		k.lanes[m.lane].flying -= m.size
		if r := m.feed.of; r != nil {
			m.feed.startAcked = m.start
			k.set.core.Publish(r, r.Leader.Acked(k.link.Node, m.to))
		}
	}
}
