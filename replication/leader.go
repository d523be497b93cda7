package replication

import (
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/mutant"
	"millrace/protocol"
)

// View is what the cluster has agreed on of a partition.
type View struct {
	Self                  protocol.NodeID
	Epoch, PartitionEpoch int32
	Replicas, ISR         []protocol.NodeID
	Min                   int // min.insync.replicas, at most as many as there are
}

// Marks are offsets of a replica's log; all but Start are ends.
type Marks struct{ Start, High, Durable, End int64 }

// Leader is what the leader of a partition knows of its replicas. The zero value wants an Install.
type Leader struct {
	durable, high int64
	followers     []follower
	enough        bool // are in sync
	installed     bool
	epoch         int32
	version       int32 // the partition epoch
	start         int64 // of the epoch
}

// follower is another replica.
type follower struct {
	id     protocol.NodeID
	acked  int64         // it has this durable, as it told in this epoch
	target int64         // where the log ended
	since  clock.Instant // then; for one that does not follow, since when
	out    clock.Instant // it is not proposed before

	follows bool
	inSync  bool // as agreed
	adding  bool // it was proposed under this partition epoch, which may yet be agreed
	near    bool // High waits for it, or under load it would never be level
	late    bool
}

// rejoinAfter keeps a replica that was too slow from coming and going all the time.
const rejoinAfter = time.Second

// Install takes over a view, with the leader's own log.
func (l *Leader) Install(v View, m Marks, now clock.Instant) {
	invariant.Check(m.High <= m.Durable)
	if !l.installed || v.Epoch != l.epoch {
		*l = Leader{installed: true, epoch: v.Epoch, start: m.End} // I2
	}
	var followers []follower
	for _, id := range v.Replicas {
		if id == v.Self {
			continue
		}
		f := follower{id: id, since: now}
		if known := l.find(id); known != nil {
			f = *known
		}
		inSync := slices.Contains(v.ISR, id)
		if f.inSync && !inSync && f.late {
			f.out = now.Add(rejoinAfter)
		}
		f.inSync, f.adding, f.near = inSync, f.adding && v.PartitionEpoch == l.version, false
		followers = append(followers, f)
	}
	l.followers, l.version, l.enough, l.high = followers, v.PartitionEpoch, len(v.ISR) >= v.Min, m.High
	l.Durable(m.Durable)
}

func (l *Leader) find(id protocol.NodeID) *follower {
	for i := range l.followers {
		if l.followers[i].id == id {
			return &l.followers[i]
		}
	}
	return nil
}

// High is the end of what is committed.
func (l *Leader) High() int64 { return l.high }

// Enough says whether as many are in sync as a commit needs.
func (l *Leader) Enough() bool { return l.enough }

// EpochStart is where the log ended when this leader began. Until High is there, an earlier leader may have told of a
// higher one (KIP-207).
func (l *Leader) EpochStart() int64 { return l.start }

// Durable says how far the leader itself has the log durable, and returns High.
func (l *Leader) Durable(end int64) int64 {
	l.durable = end
	return l.commit()
}

// Follows says that a replica has this log durable up to an offset, and takes what comes behind.
func (l *Leader) Follows(id protocol.NodeID, end int64, now clock.Instant) int64 {
	f := l.find(id)
	if f.follows, f.late, f.acked = true, false, end; f.target <= end {
		f.target, f.since = l.durable, now
	}
	return l.commit()
}

// Leaves says that it takes no more. One that cannot is not waited for.
func (l *Leader) Leaves(id protocol.NodeID, cannot bool, now clock.Instant) {
	if f := l.find(id); f != nil {
		if f.follows && f.acked >= f.target { // else it does not gain time by coming and going
			f.since = now
		}
		f.follows, f.near, f.late = false, false, f.late || cannot
	}
}

// Acked says how far a follower has it, and returns High.
func (l *Leader) Acked(id protocol.NodeID, end int64) int64 {
	f := l.find(id)
	f.acked = max(f.acked, end)
	return l.commit()
}

// Has is how far a replica has it; false: it does not follow.
func (l *Leader) Has(id protocol.NodeID) (end int64, follows bool) {
	if f := l.find(id); f != nil {
		return f.acked, f.follows
	}
	return 0, false
}

// InSync says whether a replica is in the in-sync set, or may be by now.
func (l *Leader) InSync(id protocol.NodeID) bool {
	f := l.find(id)
	return f.inSync || f.adding
}

// Awaits says whether High waits for a replica.
func (l *Leader) Awaits(id protocol.NodeID) bool { return l.find(id).counts() }

func (f *follower) counts() bool {
	if mutant.AddingUncounted && f.adding || mutant.RemovalEarly && f.late {
		return false
	}
	return f.inSync || f.adding || f.near
}

// commit moves High to what everybody has.
func (l *Leader) commit() int64 {
	end := l.durable
	for i := range l.followers {
		if f := &l.followers[i]; f.counts() {
			end = min(end, f.acked)
		}
	}
	if l.enough || mutant.HighBelowMin {
		l.high = max(l.high, end)
	}
	return l.high
}

// Patience is how long a replica stays in sync.
type Patience struct {
	Lag    time.Duration // that takes to reach where the log ended: replica.lag.time.max.ms
	Absent time.Duration // that does not follow
}

// Review looks how the followers keep up with a log that ends there. Until it says that all is at rest, it is called
// about ten times a second. High may have moved.
func (l *Leader) Review(now clock.Instant, end int64, p Patience, eligible func(protocol.NodeID) bool) (rest bool) {
	rest = true
	for i := range l.followers {
		f := &l.followers[i]
		reached, behind := f.follows && f.acked >= f.target, now.Sub(f.since)
		// What was at rest has an old target, and is near only if it is as fast once more.
		f.near = reached && !f.inSync && behind < rejoinAfter/2 && now >= f.out && eligible(f.id)
		if reached {
			f.target, f.since, f.late = end, now, false
		} else if behind > p.Lag || !f.follows && behind > p.Absent {
			f.late = true
		}
		rest = rest && !f.adding && f.inSync == f.follows && (!f.follows || f.acked == end)
	}
	l.commit()
	return rest
}

// Wish is the followers that should be in sync, if that is to be proposed. Those that are new count from now on, until
// the partition has another epoch: so the present set is proposed, too, to be rid of one that was refused.
func (l *Leader) Wish(now clock.Instant, eligible func(protocol.NodeID) bool) (isr []protocol.NodeID, propose bool) {
	belongs := func(f *follower) bool {
		whole := f.acked >= l.high && (f.acked >= l.start || mutant.ExpandEarly) // I4
		return !f.late && (f.inSync || f.follows && whole && now >= f.out && eligible(f.id))
	}
	for i := range l.followers {
		f := &l.followers[i]
		propose = propose || f.adding || belongs(f) != f.inSync
	}
	for i := 0; propose && i < len(l.followers); i++ {
		if f := &l.followers[i]; belongs(f) {
			isr, f.adding = append(isr, f.id), !f.inSync
		}
	}
	return isr, propose
}

// Lag is how far the slowest follower is behind a log that ends there, and for how long it has been.
func (l *Leader) Lag(now clock.Instant, end int64) (records int64, since time.Duration) {
	for i := range l.followers {
		f := &l.followers[i]
		if records = max(records, end-f.acked); f.acked < f.target || !f.follows && f.acked < end {
			since = max(since, now.Sub(f.since))
		}
	}
	return records, since
}

// Fence says why the leader of an epoch does not serve who believes in another one; −1 believes in none.
func Fence(known, epoch int32) protocol.Code {
	switch {
	case known < 0 || known == epoch:
		return protocol.None
	case known < epoch:
		return protocol.FencedLeaderEpoch
	}
	return protocol.UnknownLeaderEpoch
}
