package share

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/protocol"
)

// Session epochs with a meaning of their own (ShareSessionEpoch).
const (
	Initial int32 = 0  // asks for a session
	Final   int32 = -1 // ends it
)

// Sessions are those of one core: what each member of a share group fetches. A session lives as long as
// its connection.
type Sessions struct {
	Max         int    // group.share.max.share.sessions, of all cores
	Elsewhere   int    // so many the other cores have
	Core, Cores uint64 // so that ids are different on all of them
	last        uint64
	touched     int // by all
	all         map[SessionKey]*Session
}

// SessionKey names a session.
type SessionKey struct{ Group, Member string }

// Session is what a member fetches.
type Session struct {
	SessionKey
	ID      uint64
	Touched []*Fetched // all that it ever had: it may hold records of them
	Waiting any        // the engine's: the request that looks for records

	partitions []*Fetched
	index      map[protocol.TopicPartition]*Fetched // of Touched
	reviewAt   clock.Instant
	epoch      int32
	over       bool
	holder     *Holder
}

// Holder is the sessions of one connection that are not over.
type Holder struct{ sessions []*Session }

// Hold takes a new one.
func (h *Holder) Hold(s *Session) { h.sessions, s.holder = append(h.sessions, s), h }

// Sessions is a copy of the list.
func (h *Holder) Sessions() []*Session { return slices.Clone(h.sessions) }

// end lets go of it: it is counted no more, and its connection may stay.
func (s *Session) end() {
	if s.over = true; s.holder != nil {
		s.holder.sessions = slices.DeleteFunc(s.holder.sessions, (*Session).Over)
	}
}

// Fetched is a partition of a session.
type Fetched struct {
	TP     protocol.TopicPartition
	Idle   bool // it has nothing for the member, and its owner will say when it may have
	wanted bool
}

const (
	// Bounds of the partitions of one session, which each request goes through, and of a core's: some 100 MB.
	mostPartitions, mostTogether = 1 << 15, 1 << 20
	// reviewEach bounds how late an idle partition follows what wakes nobody, as a group's settings.
	reviewEach = time.Second
)

// Excess is a session that is to be ended since n has got more partitions, nil: none. Where all have too many it is
// the largest: who invents partitions does not keep narrow ones out.
func (s *Sessions) Excess(n *Session) *Session {
	switch {
	case len(n.Touched) > mostPartitions:
		return n
	case s.touched <= mostTogether:
		return nil
	}
	return slices.MaxFunc(slices.Collect(maps.Values(s.all)), func(a, b *Session) int {
		return cmp.Or(cmp.Compare(len(a.Touched), len(b.Touched)), cmp.Compare(a.ID, b.ID))
	})
}

// Len is how many sessions there are.
func (s *Sessions) Len() int { return len(s.all) }

// Open begins a session, or takes the next request of one. The final request has no partitions: End follows
// when it is served.
func (s *Sessions) Open(k SessionKey, epoch int32, add, forget []protocol.TopicPartition, acks bool) (
	*Session, protocol.Code) {
	old := s.all[k]
	if epoch == Initial {
		if acks {
			return nil, protocol.InvalidRequest
		}
		if old == nil && len(s.all)+s.Elsewhere >= s.Max {
			return nil, protocol.ShareSessionLimitReached
		}
		if s.all == nil {
			s.all = make(map[SessionKey]*Session)
		}
		s.last++
		n := &Session{SessionKey: k, ID: s.last*s.Cores + s.Core, epoch: 1}
		if old != nil {
			old.end()
			n.Touched, n.index = old.Touched, old.index
			for _, p := range old.partitions {
				p.wanted = false
			}
		} else {
			n.index = map[protocol.TopicPartition]*Fetched{}
		}
		s.all[k] = n
		s.change(n, add, nil)
		return n, protocol.None
	}
	if code := old.next(epoch); code != protocol.None {
		return nil, code
	}
	if epoch != Final {
		s.change(old, add, forget)
	}
	return old, protocol.None
}

// Acknowledge takes a request of a session that only has acknowledgements.
func (s *Sessions) Acknowledge(k SessionKey, epoch int32) (*Session, protocol.Code) {
	if epoch == Initial {
		return nil, protocol.InvalidShareSessionEpoch
	}
	n := s.all[k]
	return n, n.next(epoch)
}

// next takes the epoch of a request.
func (s *Session) next(epoch int32) protocol.Code {
	switch {
	case s == nil:
		return protocol.ShareSessionNotFound
	case epoch == Final:
	case epoch != s.epoch:
		return protocol.InvalidShareSessionEpoch
	case s.epoch == math.MaxInt32:
		s.epoch = 1
	default:
		s.epoch++
	}
	return protocol.None
}

func (s *Sessions) change(n *Session, add, forget []protocol.TopicPartition) {
	for _, tp := range add {
		p := n.index[tp]
		if p == nil {
			p = &Fetched{TP: tp}
			n.index[tp], n.Touched = p, append(n.Touched, p)
			s.touched++
		}
		if !p.wanted {
			p.wanted, p.Idle, n.partitions = true, false, append(n.partitions, p)
		}
	}
	for _, tp := range forget {
		if p := n.index[tp]; p != nil {
			p.wanted = false
		}
	}
	n.partitions = slices.DeleteFunc(n.partitions, func(p *Fetched) bool { return !p.wanted })
}

// End ends a session. False: another one has taken its place, or it has ended before.
func (s *Sessions) End(n *Session) bool {
	if n.over {
		return false
	}
	n.end()
	s.touched -= len(n.Touched)
	delete(s.all, n.SessionKey)
	return true
}

// Turn is the partitions in the order in which a fetch reads them.
func (s *Session) Turn(now clock.Instant) []*Fetched {
	if len(s.partitions) == 0 {
		return nil
	}
	s.Review(now)
	return slices.Clone(s.partitions)
}

// Served puts the partition last that was the first to give a fetch records: it may have filled it. To go by the epoch
// would pass partitions over for ever, since requests that read nothing raise it, too.
func (s *Session) Served(p *Fetched) {
	if i := slices.Index(s.partitions, p); i >= 0 {
		s.partitions = append(slices.Delete(s.partitions, i, i+1), p)
	}
}

// Review has idle partitions read again from time to time: nobody is told of records that other settings free.
func (s *Session) Review(now clock.Instant) {
	if now >= s.reviewAt {
		s.reviewAt = now.Add(reviewEach)
		for _, p := range s.partitions {
			p.Idle = false
		}
	}
}

// Over says whether the session has ended, or another one has taken its place.
func (s *Session) Over() bool { return s.over }
