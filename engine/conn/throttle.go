package conn

import (
	"time"

	"millrace/engine/quota"
	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta"
)

// A client that is over a quota is answered at once and told how long to wait. Whether or not it does, its
// connection is muted for that time: responses go out, no request is served (KIP-219).

// throttle is what quotas know of a connection.
type throttle struct {
	account quota.Account
	of      *Session      // whose account it is
	until   clock.Instant // muted
	slot    heap.Slot     // in Set.muted
	queued  bool          // its first Produce has waited
}

// Quotas are the core's meters, for who begins and ends its turns.
func (s *Set) Quotas() *quota.Meters { return &s.quotas }

// InstallQuotas puts limits in force. Nobody waits on for a limit that is gone.
func (s *Set) InstallQuotas(limits *raftmeta.Quotas, accepts bool) {
	if !s.quotas.Install(limits) {
		return
	}
	if accepts {
		s.admission.addresses.Install(limits)
	}
	for cn := range s.All() {
		if t := &cn.throttle; t.slot != 0 {
			account, owed := s.account(cn, cn.session), clock.Instant(0)
			for kind := range quota.Kinds {
				owed = max(owed, s.quotas.Wait(account, kind))
			}
			t.until = min(t.until, s.now+owed)
			s.muted.Move(&t.slot, t.until)
		}
	}
}

// account is that of who speaks on a connection now.
func (s *Set) account(cn *Conn, ses *Session) *quota.Account {
	t := &cn.throttle
	if (t.of != ses || !s.quotas.Current(&t.account)) && !ses.Internal {
		s.quotas.Open(&t.account, ses.Principal, ses.ClientID)
		if t.of = nil; ses == cn.session { // others have client ids that are too long to keep
			t.of = ses
		}
	}
	return &t.account
}

// meter charges a request of so many bytes.
//
//hot:noalloc
func (s *Set) meter(cn *Conn, f *Frame, bytes int) {
	account := &cn.throttle.account
	if cn.throttle.of != f.Session || !s.quotas.Current(account) { // as account does, without a call
		s.account(cn, f.Session)
	}
	if s.quotas.Work(account, bytes); f.Key != protocol.Produce {
		s.muteForTime(cn)
		return
	}
	s.mute(cn, quota.Produce, s.quotas.Take(account, quota.Produce, bytes))
}

// worked gives a connection its share of a turn in which it was answered, or an operation of it has ended.
func (s *Set) worked(cn *Conn, bytes int) {
	if s.quotas.On() {
		s.quotas.Work(&cn.throttle.account, bytes)
	}
}

// MeterAcked holds a Produce that wants an answer to the quota of time. As in Kafka, others are not.
func (s *Set) MeterAcked(cn *Conn) {
	if s.quotas.MayOwe(&cn.throttle.account, quota.Time) {
		s.muteForTime(cn)
	}
}

func (s *Set) muteForTime(cn *Conn) {
	s.mute(cn, quota.Time, s.quotas.Wait(&cn.throttle.account, quota.Time))
}

// advanceMax is how much a bucket may owe for a new connection to produce before it waits.
const advanceMax = clock.Instant(10 * time.Second)

// queues has the first Produce of a connection wait when its bucket is deep in debt: else a client would escape
// its quota by connecting anew for each request.
func (s *Set) queues(cn *Conn) bool {
	cn.throttle.queued = true
	s.mute(cn, quota.Produce, s.quotas.Wait(s.account(cn, cn.session), quota.Produce)-advanceMax)
	return cn.paused&PauseBudget != 0
}

// FetchMax bounds the bytes of records that a fetch asks for.
func (s *Set) FetchMax(cn *Conn, asked int) int {
	if !s.quotas.On() || cn == nil {
		return asked
	}
	return min(asked, s.quotas.FetchMax(&cn.throttle.account))
}

// DeferFetch says that an answer must go without its records, which are so many bytes.
func (s *Set) DeferFetch(cn *Conn, bytes int) bool {
	if !s.quotas.On() || cn == nil {
		return false
	}
	wait := s.quotas.Defer(&cn.throttle.account, bytes)
	s.mute(cn, quota.Fetch, wait)
	return wait > 0
}

// Fetched charges the records of an answer that was not deferred.
func (s *Set) Fetched(cn *Conn, bytes int) {
	if s.quotas.On() && cn != nil {
		s.mute(cn, quota.Fetch, s.quotas.Fetched(&cn.throttle.account, bytes))
	}
}

// Mutate charges partitions that are created or deleted (KIP-599). A strict request may do so while its bucket is not
// in debt; any other always may, and waits afterwards.
func (s *Set) Mutate(cn *Conn, partitions int, strict bool) (may bool) {
	if !s.quotas.On() || cn == nil {
		return true
	}
	account := &cn.throttle.account
	if wait := s.quotas.Wait(account, quota.Mutations); wait > 0 && strict {
		s.mute(cn, quota.Mutations, wait)
		return false
	}
	if wait := s.quotas.Take(account, quota.Mutations, partitions); !strict {
		s.mute(cn, quota.Mutations, wait)
	}
	return true
}

// Pays is a strict Mutate that mutes nobody: for what is made on the side of a request that must go on, as a
// heartbeat. A connection that is gone cannot pay.
func (s *Set) Pays(cn *Conn, partitions int) bool {
	if !s.quotas.On() {
		return true
	}
	return cn != nil && s.quotas.Wait(&cn.throttle.account, quota.Mutations) <= 0 && s.Mutate(cn, partitions, true)
}

// ThrottleMillis is what a response says in throttle_time_ms: for how long its connection stays muted.
func (s *Set) ThrottleMillis(cn *Conn) int32 {
	if cn == nil || cn.throttle.slot == 0 {
		return 0
	}
	const milli = clock.Instant(time.Millisecond)
	return int32((max(cn.throttle.until-s.now, 0) + milli - 1) / milli)
}

func (s *Set) mute(cn *Conn, kind quota.Kind, wait clock.Instant) {
	if wait > 0 {
		s.muteUntil(cn, kind, s.now+wait)
	}
}

func (s *Set) muteUntil(cn *Conn, kind quota.Kind, until clock.Instant) {
	t := &cn.throttle
	if until <= t.until {
		return
	}
	s.core.Stats.Throttled[kind].Add(int64(until - max(t.until, s.now)))
	t.until = until
	s.muted.Remove(&t.slot)
	s.muted.Push(until, cn, &t.slot)
	if !mutant.QuotaUnmuted {
		s.pause(cn, PauseBudget)
	}
}

// unmute lets the connections go on whose time has come.
func (s *Set) unmute() {
	for s.muted.Next() <= s.now {
		cn := s.muted.Pop()
		s.worked(cn, 0)
		s.resume(cn, PauseBudget)
		s.serveSoon(cn)
	}
}

// rest has a muted connection hold up nobody who waits for memory, as far as it can.
func (s *Set) rest(cn *Conn) {
	if s.large.end(s, cn); cn.in.wr == cn.in.rd {
		s.dropInput(cn)
	}
}
