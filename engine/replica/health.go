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

// health is why a replica wants out of the in-sync set.
type health struct {
	damaged bool          // it is to be fetched anew
	unable  string        // why it cannot lead for the moment
	asking  bool          // the quorum
	out     bool          // which has agreed that its copy does not count
	mended  clock.Instant // it is not fetched anew before
	yielded clock.Instant // nor gives way for a read before
}

const (
	// mendEach bounds how often a replica is fetched anew: a disk that goes on damaging it wants an operator.
	mendEach = time.Hour
	// yieldEach bounds how fast the lead goes round where no replica can be read.
	yieldEach = 30 * time.Second
)

// Carried is what goes with a replica to another core.
type Carried struct {
	leader replication.Leader
	health health
}

// Carry is of a replica that is paused. What the quorum was asked about its health is asked again.
func (r *Replica) Carry() Carried {
	h := r.health
	h.asking, h.out = false, false
	return Carried{r.Leader, h}
}

// Arrive is for the replica that goes on in its place, before Assign.
func (r *Replica) Arrive(c Carried) { r.Leader, r.health = c.leader, c.health }

// ReadFailed takes the code of a read or a search, whoever it was for. True: another replica will take over. One whose
// bytes cannot be had keeps them, for that may pass, and may be so on all brokers at once.
func (s *Set) ReadFailed(r *Replica, code protocol.Code) bool {
	h := &r.health
	switch {
	case code == protocol.CorruptMessage:
		return s.damaged(r)
	case code == protocol.KafkaStorageError && r.leads && s.dispensable(r) && s.now.Mono >= h.yielded:
		h.unable, h.yielded = "it cannot be read", s.now.Mono.Add(yieldEach)
		s.watch(r)
		return true
	}
	return false
}

// damaged says that a replica is not what was written. If another is in sync, it gives way and is fetched anew: true.
func (s *Set) damaged(r *Replica) bool {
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
		r.health.unable = "its disk is full"
		s.watch(r)
	}
}

// mend does what the health of a replica asks for; true: there is nothing.
func (s *Set) mend(r *Replica) (rest bool) {
	h, aside := &r.health, r.Log.Fault() != nil
	if r.Log.Damaged() {
		s.damaged(r)
	}
	if aside && !h.damaged {
		s.unfollow(r, true)
	}
	lost := h.damaged || aside
	h.out = h.out && lost
	switch {
	case h.asking:
	case h.out && r.leads: // an unclean election has found no better one
		h.damaged, h.out = false, false
	case !lost && h.unable == "", h.out:
		return !r.Log.Damaged()
	case !s.dispensable(r):
		h.damaged, h.unable = false, "" // it is the best there is
		return true
	default:
		s.resign(r, lost)
	}
	return false
}

func (s *Set) resign(r *Replica, lost bool) {
	h := &r.health
	if lost {
		h.unable = "it is damaged"
	}
	s.say(s.o.Log.Warn, "a replica gives way to the others", r, "why", h.unable)
	h.asking, h.unable = true, ""
	s.core.Propose(raftmeta.Resign{Broker: s.o.Self, Of: r.Log.TP, Lost: lost}, func(o raftmeta.Outcome, err error) {
		h.asking, h.out = false, lost && err == nil && o.Code() == protocol.None
	})
}

// mayAsk says whether its health lets a replica ask a leader.
func (r *Replica) mayAsk() bool {
	if r.health.damaged {
		return r.health.out // I4
	}
	return r.Log.Fault() == nil
}

// renew empties a damaged replica, now that a leader has offered its own copy (I5).
func (s *Set) renew(r *Replica) {
	s.unfollow(r, false)
	s.cut(r, segment.Nothing, "it is damaged")
	r.health = health{mended: s.now.Mono.Add(mendEach)}
}
