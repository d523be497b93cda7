package replica

import (
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/protocol"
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
		Epochs: r.Log.Epochs(), Compacted: r.Log.Config().Compact, Unclean: r.Meta().Unclean,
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
	m := r.Log.Marks()
	if r.shared && !r.paused {
		s.watch(r)
		s.ask(r)
	}
	if r.leads {
		return r.Leader.Durable(m.Durable)
	}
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
	m := r.Log.Marks()
	if m.End == 0 || r.Log.Fault() != nil || !s.o.Shard.Truncate(r.Log, to) {
		return
	}
	s.Stats.Truncations++
	r.saved, r.follow.high = 0, 0
	s.say(s.o.Log.Info, "a replica is truncated", r, "why", why, "to", max(to, 0), "end", m.End, "high", m.High)
	s.core.Cut(r, to)
}

// health is why a replica wants out of the in-sync set.
type health struct {
	damaged bool          // it is to be fetched anew
	full    bool          // it leads, and has no room
	asking  bool          // the quorum
	out     bool          // which has agreed
	mended  clock.Instant // it is not fetched anew before
}

// mendEach bounds how often a replica is fetched anew: a disk that goes on damaging it wants an operator.
const mendEach = time.Hour

// Damaged says that a replica is not what was written. If another is in sync, it gives way and is fetched anew: true.
func (s *Set) Damaged(r *Replica) bool {
	if s.dispensable(r) && !r.health.damaged && s.now.Mono >= r.health.mended {
		r.health.damaged, r.health.out = true, false
		s.unfollow(r, true)
		s.watch(r)
	}
	return r.health.damaged
}

func (s *Set) dispensable(r *Replica) bool {
	return slices.ContainsFunc(r.Meta().ISR, func(id protocol.NodeID) bool { return id != s.o.Self.ID })
}

// Full says that a leader had no room for records. It gives way if enough others are in sync.
func (s *Set) Full(r *Replica) {
	if r.shared && len(r.Meta().ISR) > s.core.Image().Policy(r.topic).Min(r.Meta()) {
		r.health.full = true
		s.watch(r)
	}
}

// mend does what the health of a replica asks for; true: there is nothing.
func (s *Set) mend(r *Replica) (rest bool) {
	h, aside := &r.health, r.Log.Fault() != nil
	if aside {
		s.unfollow(r, true)
	}
	lost := h.damaged || aside
	switch {
	case h.asking:
	case h.damaged && h.out:
		if !r.leads { // I4; else an unclean election has found no better one
			s.cut(r, segment.Nothing, "it is damaged")
		}
		*h = health{mended: s.now.Mono.Add(mendEach)}
	case lost && !h.out || h.full:
		cmd := raftmeta.Resign{Broker: s.o.Self, Of: r.Log.TP, Lost: lost}
		if !s.dispensable(r) {
			h.damaged, h.full = false, false // it is the best there is
			return true
		}
		h.asking, h.full = true, false
		s.say(s.o.Log.Warn, "a replica gives way to the others", r, "damaged", lost, "disk_full", !lost)
		s.core.Propose(cmd, func(o raftmeta.Outcome, err error) {
			h.asking, h.out = false, lost && err == nil && o.Code() == protocol.None
		})
	default:
		return true
	}
	return false
}
