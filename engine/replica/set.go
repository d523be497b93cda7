package replica

import (
	"slices"
	"time"

	"millrace/engine/peer"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/logbuf"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
	"millrace/replication"
	"millrace/segment"
)

// Core is what replicas need of the core that has them.
type Core interface {
	Image() *raftmeta.Image
	// Find gives a replica of this core, or nil and the core that would have it.
	Find(tp protocol.TopicPartition) (r *Replica, core int32)
	// Publish says how much of a replica is committed.
	Publish(r *Replica, high int64)
	// Cut says that the records from an offset on were never committed, and go.
	Cut(r *Replica, from int64)
	// Read reads what is not in memory, of one among so many that are behind; then runs in a later turn.
	Read(r *Replica, from, limit int64, most, among int, then func(segment.Result))
	Propose(cmd raftmeta.Command, then func(o raftmeta.Outcome, err error))
	// Throttled adds to the broker's streams that share a throttle, and says how many those are.
	Throttled(side Side, more int64) int64
}

// Options of a Set.
type Options struct {
	Self     raftmeta.Member // without an epoch: the broker has no peers
	Core     int32
	Shard    *segment.Shard
	Pool     *arena.Pool
	Links    *peer.Set
	Patience replication.Patience
	Log      *logbuf.Buffer
}

// Stats are counted for metrics.
type Stats struct{ Shrinks, Expands, Refused, Truncations uint64 }

// Set is the replicas of one core.
type Set struct {
	Stats Stats

	o    Options
	core Core
	now  clock.Now

	sources []*source // streams from leaders
	sinks   []*sink   // to followers
	wants   uint64    // that were sent

	watched  []*Replica // are not at rest
	reviewAt clock.Instant
	highs    []*feed // whose followers have yet to hear of High
	highsAt  clock.Instant
	wishes   []*Replica
	asked    []raftmeta.InSync // by them

	commits   uint64 // of the journal, at the last turn
	assigned  bool   // a replica, in this turn
	again     bool   // the next turn has something to do
	stopped   bool
	throttled [2]int64 // streams, by Side

	extents []segment.Extent
	header  [batch.HeaderSize]byte
	seldom  logbuf.Seldom
}

const (
	reviewEach = 100 * time.Millisecond
	// highDelay is how long High waits for records to ride on.
	highDelay = 5 * time.Millisecond
	// saveEach is how old High may be after a crash.
	saveEach = time.Second
)

// New has no replica yet.
func New(o Options, core Core) *Set {
	return &Set{o: o, core: core, reviewAt: clock.Never, highsAt: clock.Never}
}

// Begin begins a turn.
func (s *Set) Begin(now clock.Now) { s.now = now }

// Moved says that a partition may be with another core: followers that wait for it here are told.
func (s *Set) Moved() { s.assigned = true }

// Stop has nothing stored any more.
func (s *Set) Stop() {
	s.stopped, s.again, s.reviewAt, s.highsAt = true, false, clock.Never, clock.Never
}

// registered says whether the image speaks of this start of the broker.
func (s *Set) registered() bool { return s.o.Self.Epoch == 0 || s.core.Image().Current(s.o.Self) }

// Serve does what may store something: before storage ends the turn.
func (s *Set) Serve() {
	if s.stopped {
		return
	}
	if s.assigned {
		s.assigned = false
		for _, k := range s.sinks {
			k.answerParked()
		}
	}
	if s.now.Mono >= s.reviewAt {
		s.review()
	}
	if len(s.wishes) > 0 {
		s.propose()
	}
	for _, o := range s.sources {
		o.acknowledge()
	}
}

// Send gives the links what followers lack: after storage has ended the turn. Records leave when the leader's own
// commit of them begins. None is committed before that is done, and so they leave in as few sends as there are commits.
//
//hot:noalloc
func (s *Set) Send() {
	if s.again = false; len(s.sinks) == 0 && len(s.highs) == 0 {
		return
	}
	shard := s.o.Shard
	due := shard.Commits() != s.commits || shard.Staged() == shard.Durable()
	s.commits = shard.Commits()
	// High goes along with other records where it can: alone it wakes both sides once more.
	if s.now.Mono >= s.highsAt || due && len(s.highs) > 0 && slices.ContainsFunc(s.sinks, (*sink).awaits) {
		for _, f := range s.highs {
			if f.behindHigh = false; f.of != nil && f.high < f.of.Log.Marks().High {
				f.enqueue()
			}
		}
		clear(s.highs)
		s.highs, s.highsAt = s.highs[:0], clock.Never
	}
	for _, k := range s.sinks {
		k.fill(due)
	}
}

// Wakes is when there is something to do that no completion tells.
func (s *Set) Wakes() clock.Instant {
	if s.again || s.assigned && !s.stopped {
		return s.now.Mono
	}
	return min(s.reviewAt, s.highsAt)
}

func (s *Set) watch(r *Replica) {
	if !r.watched && !s.stopped {
		r.watched, s.watched = true, append(s.watched, r)
		s.reviewAt = min(s.reviewAt, s.now.Mono.Add(reviewEach))
	}
}

// review looks after the replicas that are not at rest.
func (s *Set) review() {
	kept := 0
	for i := 0; i < len(s.watched); i++ { // more may come meanwhile
		r := s.watched[i]
		if r.watched = !r.paused && !r.Log.Frozen() && !s.atRest(r); r.watched {
			s.watched[kept] = r
			kept++
		}
	}
	clear(s.watched[kept:])
	s.watched, s.reviewAt = s.watched[:kept], clock.Never
	if s.shareThrottles() || kept > 0 {
		s.reviewAt = s.now.Mono.Add(reviewEach)
	}
}

func (s *Set) atRest(r *Replica) bool {
	if !slices.Contains(r.Meta().Replicas, s.o.Self.ID) || !s.registered() {
		return true
	}
	rest := s.save(r)
	if rest = s.mend(r) && rest; !r.leads {
		s.ask(r)
		return s.reviewFollower(r) && rest
	}
	eligible := func(id protocol.NodeID) bool { return s.eligible(r, id) }
	end := r.Log.Marks().End
	rest = r.Leader.Review(s.now.Mono, end, s.o.Patience, eligible) && rest
	s.core.Publish(r, r.Leader.High())
	s.wish(r)
	for _, f := range r.feeds {
		m := r.Log.Marks() // a throttle may have held back any of the three
		if f.throttle(); f.next < end || f.start < m.Start || f.high < m.High {
			f.enqueue()
		}
	}
	return rest && !r.proposing && r.Log.Marks().End == end
}

// save has the journal note High now and then; true: it has the newest.
func (s *Set) save(r *Replica) bool {
	high := r.Log.Marks().High
	if high > r.saved && s.now.Mono >= r.saveAt && s.o.Shard.Admit(0) == segment.Admitted {
		s.o.Shard.SaveHigh(r.Log)
		r.saved, r.saveAt = high, s.now.Mono.Add(saveEach)
	}
	return high <= r.saved
}

// member is the start of a broker that follows a replica.
func (r *Replica) member(id protocol.NodeID) raftmeta.Member {
	if f := r.feedTo(id); f != nil {
		return raftmeta.Member{ID: id, Epoch: f.want.brokerEpoch}
	}
	return raftmeta.Member{ID: id, Epoch: -1}
}

// eligible also wants a follower to have deleted what the leader has, or that could come back.
func (s *Set) eligible(r *Replica, id protocol.NodeID) bool {
	return s.core.Image().Eligible(r.member(id)) && r.feedTo(id).startAcked >= r.Log.Marks().Start
}

// wish notes the in-sync set that a leader wants. One at a time is under way.
func (s *Set) wish(r *Replica) {
	if r.proposing {
		return
	}
	followers, propose := r.Leader.Wish(s.now.Mono, func(id protocol.NodeID) bool { return s.eligible(r, id) })
	if !propose {
		return
	}
	p, isr := r.Meta(), []raftmeta.Member{s.o.Self}
	for _, id := range followers {
		isr = append(isr, r.member(id))
	}
	r.proposing, s.wishes = true, append(s.wishes, r)
	s.asked = append(s.asked, raftmeta.InSync{
		Of: r.Log.TP, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, ISR: isr})
}

// propose sends off the wishes of a review as one command.
func (s *Set) propose() {
	wishes, asked := s.wishes, s.asked
	s.wishes, s.asked = nil, nil
	before := s.core.Image()
	s.core.Propose(raftmeta.AlterPartition{Leader: s.o.Self, Partitions: asked}, func(o raftmeta.Outcome, err error) {
		for i, r := range wishes {
			r.proposing = false
			switch was := before.Partition(asked[i].Of).ISR; {
			case err != nil || o.Items[i].Code != protocol.None:
				s.Stats.Refused++
			case len(asked[i].ISR) > len(was):
				s.Stats.Expands++
			case len(asked[i].ISR) < len(was):
				s.Stats.Shrinks++
				s.say(s.o.Log.Warn, "a follower does not keep up", r, "isr_before", was, "isr", r.Meta().ISR)
			}
		}
	})
}

// say tells of something that may happen to thousands of replicas at once.
func (s *Set) say(write func(string, ...any), what string, r *Replica, more ...any) {
	s.seldom.Say(s.now.Mono, what, write, what,
		append([]any{"topic", r.Log.Topic, "partition", r.Log.TP.Partition}, more...)...)
}
