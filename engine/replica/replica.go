package replica

import (
	"slices"

	"millrace/internal/clock"
	"millrace/raftmeta"
	"millrace/replication"
	"millrace/segment"
)

// Replica is one partition on the core that has it.
type Replica struct {
	Log    *segment.Log
	Leader replication.Leader // while it leads

	leads  bool
	shared bool // there are other replicas
	paused bool // it is on its way to another core, or gone
	topic  *raftmeta.Topic
	feeds  []*feed // to its followers
	follow following
	health health

	watched   bool          // in Set.watched
	proposing bool          // an in-sync set
	saved     int64         // High as the journal has it
	saveAt    clock.Instant // not again before
}

// Leads says whether clients are served.
func (r *Replica) Leads() bool { return r.leads }

// Shared says whether there are other replicas.
func (r *Replica) Shared() bool { return r.shared }

// Follows says whether it gets what its leader has.
func (r *Replica) Follows() bool { return r.follow.state == follows }

// Meta is what the image says of the partition.
func (r *Replica) Meta() *raftmeta.Partition { return &r.topic.Partitions[r.Log.TP.Partition] }

// Same takes a newer state of the topic in which nothing has changed for this partition.
func (r *Replica) Same(t *raftmeta.Topic) { r.topic = t }

// Rules is the log as the rules see it.
func (r *Replica) Rules() replication.Log {
	m := r.Log.Marks()
	return replication.Log{
		Marks:  replication.Marks{Start: m.Start, High: m.High, Durable: m.Durable, End: m.End},
		Epochs: r.Log.Epochs(), Compacted: r.Log.Compacted(),
		Purged: r.Log.Purge().End, Unclean: r.Meta().Unclean,
	}
}

// Assign has a replica do what the image says: lead, follow, or be emptied. It is called for each new state of its
// topic, and when a truncation is over. Pause comes first if the leader epoch is another.
func (s *Set) Assign(r *Replica, t *raftmeta.Topic, y raftmeta.Policy) {
	r.topic, r.paused = t, false
	p, self := r.Meta(), s.o.Self.ID
	r.shared = len(p.Replicas) > 1 || p.Replicas[0] != self
	switch {
	case r.Log.Frozen() || s.stopped:
	case p.Leader == self && s.registered():
		r.leads = true
		r.Leader.Install(replication.View{Self: self, Epoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
			Replicas: p.Replicas, ISR: p.ISR, Min: y.Min(p)}, r.Rules().Marks, s.now.Mono)
		s.core.Publish(r, r.Leader.High())
	case !slices.Contains(p.Replicas, self):
		s.cut(r, segment.Nothing, "it is no replica any more")
	default:
		s.ask(r)
	}
	if r.shared {
		s.watch(r)
		s.assigned = true
	}
}

// Pause ends what a replica does with others, until the next Assign. Who resigns with that serves no clients either.
func (s *Set) Pause(r *Replica, resigns bool) {
	for len(r.feeds) > 0 {
		r.feeds[0].redirect(s.o.Core)
	}
	s.unfollow(r, false)
	r.paused, r.leads, r.follow = true, r.leads && !resigns, following{stored: r.follow.stored}
}

// Advanced follows a log of which more is durable, and returns how much of it is committed.
func (s *Set) Advanced(r *Replica) (high int64) {
	if r.shared && !r.paused {
		s.watch(r)
		s.ask(r)
	}
	if r.leads {
		return r.Leader.Durable(r.Log.Marks().Durable)
	}
	return r.committed()
}

// committed is how much of a follower's log is durable, and has been called committed by a leader.
func (r *Replica) committed() int64 {
	m := r.Log.Marks()
	return max(m.High, min(r.follow.high, m.Durable))
}

// Appended has the followers sent what is new in a shared log: records, or its start.
//
//hot:noalloc
func (s *Set) Appended(r *Replica) {
	for _, f := range r.feeds {
		f.enqueue()
	}
	s.watch(r)
}

// Published follows High of a shared log.
func (s *Set) Published(r *Replica) {
	for _, f := range r.feeds {
		if !f.behindHigh {
			f.behindHigh, s.highs = true, append(s.highs, f)
			s.highsAt = min(s.highsAt, s.now.Mono.Add(highDelay))
		}
	}
	s.watch(r)
}

// LowWatermark is the least start that a replica has durable which may come to lead.
func (r *Replica) LowWatermark() int64 {
	low := r.Log.Marks().Start
	for _, id := range r.Meta().Replicas {
		if id == r.Meta().Leader || !r.Leader.Awaits(id) && !slices.Contains(r.Meta().ELR, id) {
			continue
		}
		f := r.feedTo(id)
		if f == nil {
			return 0
		}
		low = min(low, f.startAcked)
	}
	return low
}

// cut truncates the log. The core assigns the replica again when that is done.
func (s *Set) cut(r *Replica, to int64, why string) {
	if r.Log.Marks().End > 0 && (r.Log.Fault() == nil || r.Log.Damaged()) && s.o.Shard.Truncate(r.Log, to) {
		s.cutting(r, to, why)
	}
}

// cutting follows a truncation that storage has begun.
func (s *Set) cutting(r *Replica, to int64, why string) {
	if m := r.Log.Marks(); m.End > 0 {
		s.Stats.Truncations++
		s.say(s.o.Log.Info, "a replica is truncated", r, "why", why, "to", max(to, 0), "end", m.End, "high", m.High)
	}
	r.saved, r.follow.high, r.follow.copied = 0, 0, 0
	s.core.Cut(r, to)
}
