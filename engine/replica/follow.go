package replica

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"millrace/engine/peer"
	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/internal/queue"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
	"millrace/replication"
	"millrace/segment"
	"millrace/segment/compact"
)

// source is a stream from a core of a leader.
type source struct {
	set      *Set
	link     *peer.Link
	core     int32
	replicas map[uint64]*Replica // by the number of their want

	taken, noted int64                // messages that count
	staged       queue.Queue[receipt] // of those that are noted
	throttled    bool                 // as the last review found
}

// receipt may be sent when the journal has come so far.
type receipt struct {
	count int64
	seq   segment.Seq
}

// following is a replica's part as a follower, under one leader epoch.
type following struct {
	state  followState
	stream *source
	number uint64
	core   int32         // of the leader + 1, if that has said it
	high   int64         // the leader's
	told   int64         // the start of its log, under this want
	copied uint64        // under this version of the leader's Purge; 0: not known
	stored segment.Seq   // the last entry of the journal that it has caused
	retry  clock.Instant // it does not ask before
}

type followState uint8

const (
	idle followState = iota
	asking
	follows
	refuses // to follow this leader
)

// fullPause is how long a follower without room does not ask.
const fullPause = time.Second

// largePause is the same before a batch that it cannot take. Retention or compaction may remove that, if
// the others have committed it.
const largePause = 30 * time.Second

// ask has an idle replica ask its leader, if it can.
func (s *Set) ask(r *Replica) {
	if r.leads || r.follow.state != idle {
		return
	}
	f, p, l := &r.follow, r.Meta(), r.Log
	leader := s.core.Image().Broker(p.Leader)
	if s.stopped || leader == nil || leader.ID == s.o.Self.ID || !s.registered() || s.now.Mono < f.retry ||
		l.Frozen() || !r.mayAsk() || !slices.Contains(p.Replicas, s.o.Self.ID) ||
		l.Marks().Durable < l.Marks().End || s.o.Shard.Durable() < f.stored { // I3
		return
	}
	if s.o.Shard.Admit(0) == segment.Full {
		f.retry = s.now.Mono.Add(fullPause)
		return
	}
	// An answer may be to cut back to High. Had that risen meanwhile, the leader would seem to lack committed records.
	if !mutant.HighAfterWant {
		s.core.Publish(r, r.committed())
	}
	if m := l.Marks(); mutant.CutToHigh && m.High < m.End {
		s.cut(r, m.High, "")
		return
	}
	core := f.core - 1
	if core < 0 {
		core = int32(segment.CoreOf(l.TP, int(max(leader.Journals, 1))))
	}
	s.wants++
	f.state, f.stream, f.number = asking, s.source(leader.ID, core), s.wants
	f.stream.replicas[f.number] = r
	m := want{number: f.number, of: l.TP, epoch: p.LeaderEpoch, brokerEpoch: s.o.Self.Epoch, Want: r.Rules().Want()}
	m.most = s.o.Links.PayloadMost()
	if r.health.damaged {
		m.Want = replication.Want{LastEpoch: -1} // none of what it has counts
	}
	m.fields(f.stream.link.Begin(kindWant))
	f.stream.link.End(nil)
}

func (s *Set) source(node protocol.NodeID, core int32) *source {
	for _, o := range s.sources {
		if o.link.Node == node && o.core == core {
			return o
		}
	}
	o := &source{set: s, core: core, replicas: map[uint64]*Replica{}}
	o.link, s.sources = s.o.Links.Dial(node, core, false, o), append(s.sources, o)
	return o
}

// unfollow takes no more under the last want, and says so (I2).
func (s *Set) unfollow(r *Replica, cannot bool) {
	f := &r.follow
	if f.stream == nil {
		return
	}
	if m := (stop{f.number, cannot}); !mutant.AckRefused {
		m.fields(f.stream.link.Begin(kindStop))
		f.stream.link.End(nil)
	}
	if !mutant.OldGeneration {
		delete(f.stream.replicas, f.number)
	}
	f.state, f.stream, f.told = idle, nil, 0
	s.watch(r)
}

// Missed says that a consumer has asked for records below the log's start. A follower deletes by its own segments, and
// its leader has to know that, or it would send the consumer here again.
func (r *Replica) Missed() {
	if f, m := &r.follow, (start{r.follow.number, r.Log.Marks().Start}); r.Follows() && m.offset > f.told {
		f.told = m.offset
		m.fields(f.stream.link.Begin(kindStart))
		f.stream.link.End(nil)
	}
}

func (s *Set) reviewFollower(r *Replica) (rest bool) {
	f, p := &r.follow, r.Meta()
	if f.stream != nil && !slices.Contains(p.ISR, s.o.Self.ID) {
		f.stream.throttled = f.stream.throttled || Following.covers(s.core.Image(), r, s.o.Self.ID)
		return false
	}
	return f.state != idle || p.Leader == raftmeta.NoLeader || r.Log.Fault() != nil
}

func (o *source) Closed() {
	o.set.sources = slices.DeleteFunc(o.set.sources, func(other *source) bool { return other == o })
	for _, number := range slices.Sorted(maps.Keys(o.replicas)) {
		r := o.replicas[number]
		o.set.unfollow(r, false)
		r.follow.retry = o.set.now.Mono.Add(reviewEach / 2)
	}
}

//hot:noalloc
func (o *source) Message(kind uint8, c *peer.Codec, payload []byte) bool {
	switch kind {
	case kindRecords:
		var m records
		if m.fields(c); !c.OK() {
			break
		}
		if r := o.replicas[m.number]; r != nil && r.Follows() && !o.set.store(r, &m, payload) {
			return false
		}
		if m.counted {
			o.taken++
		}
	case kindAnswer:
		var m answer
		if m.fields(c); c.OK() && o.replicas[m.number] != nil && o.replicas[m.number].follow.stream != nil {
			o.set.answered(o.replicas[m.number], &m)
		}
	case kindTooLarge:
		var number uint64
		if peer.Int(c, &number); c.OK() && o.replicas[number] != nil {
			o.set.tooLarge(o.replicas[number])
		}
	}
	return true
}

func (s *Set) tooLarge(r *Replica) {
	s.say(s.o.Log.Error, "a replica cannot follow, for a batch is too large: raise memory.bytes, or use fewer cores", r,
		"offset", r.Log.Marks().End, "most_bytes", s.o.Links.PayloadMost())
	s.unfollow(r, true)
	r.follow.retry = s.now.Mono.Add(largePause)
}

func (s *Set) answered(r *Replica, m *answer) {
	f := &r.follow
	if m.core >= 0 {
		f.core = m.core + 1
		s.unfollow(r, false)
		return
	}
	if r.health.damaged {
		s.renew(r)
		return
	}
	verdict, to := r.Rules().Take(m.Answer)
	if verdict == replication.Follow {
		f.state = follows
		return
	}
	if mutant.HighBeforeCut {
		s.core.Publish(r, max(r.Log.Marks().High, min(m.End+1, r.Log.Marks().Durable)))
	}
	s.unfollow(r, false)
	switch {
	case verdict == replication.Restart:
		s.cut(r, segment.Nothing, "its leader has none of it any more")
	case verdict != replication.Diverge:
		f.state = refuses
		s.say(s.o.Log.Error, "a leader lacks committed records: this replica keeps them, and does not follow", r,
			"leader", r.Meta().Leader, "committed", r.Log.Marks().High)
	case to >= r.Log.Marks().High:
		s.cut(r, to, "its leader has other records there")
	case r.Log.Compacted() || r.Log.Producers().MarkersFrom(min(to, r.Log.Marks().Start)):
		// What compaction and markers have done to older records cannot be undone.
		s.cut(r, segment.Nothing, "an unclean election")
	default:
		s.cut(r, to, "an unclean election")
	}
}

// store takes what a leader has sent, or stops following. False: there is no room yet.
func (s *Set) store(r *Replica, m *records, payload []byte) bool {
	shard, l := s.o.Shard, r.Log
	if s.overtaken(r, m.purge) {
		return true
	}
	if m.counted {
		admit := shard.Admit
		if r.topic.Internal {
			admit = shard.AdmitInternal
		}
		switch room := admit(len(payload)); {
		case room == segment.Wait:
			return false
		case room != segment.Admitted || l.Fault() != nil:
			s.unfollow(r, true)
			r.follow.retry = s.now.Mono.Add(fullPause)
			return true
		case !s.append(r, m, payload):
			return true
		}
	}
	r.follow.high = max(r.follow.high, m.high)
	s.core.Publish(r, s.Advanced(r))
	if shard.SetStart(l, m.start); m.counted {
		r.follow.stored = shard.Staged()
	}
	return true
}

// overtaken empties a replica that would miss tombstones or markers (I6), and says so. One that is empty takes the same
// way once: what its copy will lack is durable before the first record.
func (s *Set) overtaken(r *Replica, p compact.Purge) bool {
	if p.End <= r.Log.Purge().End && !p.Overtakes(r.Log.Marks().End, r.follow.copied) || mutant.PurgeUnseen {
		r.follow.copied = cmp.Or(p.Version, r.follow.copied) // none is told while it keeps up
		return false
	}
	s.unfollow(r, false)
	if r.Log.Fault() == nil && s.o.Shard.Empty(r.Log, p.End) {
		s.cutting(r, segment.Nothing, "its leader has removed tombstones or markers that it lacks")
	}
	return true
}

const (
	// gapMax is how far apart two batches may be: offsets within a segment have 31 bits.
	gapMax = 1 << 30
	// fillersMax may bridge the gaps of one message: what compaction leaves of two years at a million records a second.
	fillersMax = 1 << 16
	offsetMax  = 1 << 62
)

func (s *Set) append(r *Replica, m *records, payload []byte) bool {
	shard, l := s.o.Shard, r.Log
	first, sound := m.sound(seed(l), payload)
	switch end := l.Marks().End; {
	case !sound || m.to > offsetMax || (m.to-first)/gapMax > fillersMax:
		s.say(s.o.Log.Error, "records from a leader are damaged", r, "leader", r.Meta().Leader, "offset", m.from)
		s.unfollow(r, false)
		return false
	case end == 0 && first > 0:
		shard.Begin(l, first)
	case first != end: // this log was cut at its start, within a batch
		s.unfollow(r, true)
		s.damaged(r)
		return false
	}
	for l.Marks().End < m.to {
		end := l.Marks().End
		v, rest, err := batch.Next(payload)
		if err != nil || v.BaseOffset()-end > gapMax {
			v, rest = batch.Filler(end, min(m.to, end+gapMax), max(l.Epochs().Latest(), 0)), payload
		}
		shard.AppendReplica(l, v, true, s.now.Wall)
		payload = rest
	}
	return true
}

// acknowledge tells the leader what has become durable.
func (o *source) acknowledge() {
	shard := o.set.o.Shard
	if o.taken > o.noted {
		o.noted = o.taken
		o.staged.Push(receipt{o.taken, shard.Staged()})
	}
	count := int64(0)
	for o.staged.Len() > 0 && (o.staged.Front().seq <= shard.Durable() || mutant.AckStaged) {
		count = o.staged.Pop().count
	}
	if count > 0 {
		tell(o.link, kindAck, count)
	}
}
