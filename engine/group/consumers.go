package group

import (
	"log/slog"
	"time"

	"millrace/engine/group/consumer"
	"millrace/engine/group/record"
	"millrace/internal/clock"
	"millrace/protocol"
)

// consumers is what makes a group one of type consumer (KIP-848): its rules and state are package
// consumer's; time and conversions are here.
type consumers struct {
	writes
	group   *consumer.Group
	now     *consumer.Turn       // of the requests that are served now
	present map[string]*presence // by member id
	charged int

	fresh   bool   // its first batch is not durable
	was     *group // until then: what it was before, and is again if that batch is not stored
	becomes []byte // GroupMetadataValue of the classic group that it is once the batch is stored
}

// presence is the time that a member has left.
type presence struct {
	session timer // to be heard of
	step    timer // to give partitions back; of a classic member: to join, or to sync
}

func newConsumers(g *group, state *consumer.Group) *consumers {
	s := &consumers{group: state, present: make(map[string]*presence)}
	s.g, s.rules = g, s
	g.consumers, g.other = s, s
	s.weigh()
	return s
}

func (s *consumers) weigh() {
	n := s.group.Bytes()
	s.g.charge(n - s.charged)
	s.charged = n
}

// world is what a turn sees beside the group.
func (c *Coordinator) world(name string) consumer.World {
	o := &c.o.Consumer
	set := o.config(name)
	return consumer.World{
		Options: consumer.Options{
			MaxSize: o.MaxSize, Assignors: o.Assignors,
			HeartbeatInterval:  o.HeartbeatInterval.of(set.HeartbeatInterval).Milliseconds(),
			AssignmentInterval: o.AssignmentInterval.of(set.AssignmentInterval).Milliseconds(),
			RegexRefresh:       o.RegexRefresh.Milliseconds(),
		},
		Now: c.now.Wall, Topics: c.o.Topics, Catalog: o.catalog(),
		MemberID: c.newUUID, Spare: c.spareMore,
	}
}

// begin is part of turning.
func (s *consumers) begin() { s.now = s.group.Begin(s.g.c.world(s.g.name)) }

// last is part of turning.
func (s *consumers) last() bool { return s.becomes != nil }

// serve lets a request change the group. done runs once: with None when that is durable, or else
// when it is undone.
func (s *consumers) serve(change func(t *consumer.Turn), done func(protocol.Code)) {
	alone := s.turn()
	members, classic := s.group.Len()
	before, epoch := len(s.now.Changes), s.group.Epoch()
	change(s.now)
	s.done = append(s.done, done)
	s.note(before)
	if now, left := s.group.Len(); members > classic && now == left && now > 0 {
		s.downgrade(epoch)
	}
	if alone {
		s.store()
	}
}

// note takes over what the turn has changed since: its records, and the time that members have.
func (s *consumers) note(since int) {
	s.cut()
	for _, ch := range s.now.Changes[since:] {
		r := Record{Key: ch.Key.AppendTo(nil), Value: record.Encode(ch.Value)}
		if ch.Key.Kind == record.KindTarget || ch.Key.Kind == record.KindTargetEpoch {
			s.cut() // targets without their epoch do no harm
		}
		s.add(r)
		s.attend(ch.Key)
		if ch.Key.Kind == record.KindGroupEpoch {
			s.rebalance()
		}
	}
}

// attend sees to the timers of the member that a record is of.
func (s *consumers) attend(k record.Key) {
	if k.Kind != record.KindMember && k.Kind != record.KindCurrent {
		return
	}
	m, p := s.group.Member(k.ID), s.present[k.ID]
	if m == nil {
		if p != nil {
			s.stop(&p.session)
			s.stop(&p.step)
			delete(s.present, k.ID)
		}
		return
	}
	if p == nil {
		id := k.ID
		p = &presence{}
		p.session.fire = func() { s.expire(id, &p.session, "its session expired") }
		p.step.fire = func() { s.expire(id, &p.step, "it did not follow the group in time") }
		s.present[id] = p
		s.alive(m)
	}
	switch {
	case k.Kind == record.KindMember || m.Info.Classic != nil:
	case m.Current != nil && m.Current.State == record.Unrevoked:
		s.follow(m)
	default:
		s.stop(&p.step)
	}
}

func (s *consumers) stop(t *timer) {
	s.g.c.timers.cancel(t)
	t.due = clock.Never
}

// rest stops all timers.
func (s *consumers) rest() {
	for _, p := range s.present {
		s.stop(&p.session)
		s.stop(&p.step)
	}
	clear(s.present)
}

// alive sets a member's session to expire, if nothing is heard of it.
func (s *consumers) alive(m *consumer.Member) {
	o := &s.g.c.o.Consumer
	session := o.SessionTimeout.of(o.config(s.g.name).SessionTimeout)
	if m.Info.Classic != nil {
		session = time.Duration(m.Info.Classic.SessionTimeout) * time.Millisecond
	}
	s.g.c.arm(&s.present[m.ID].session, session)
}

// follow gives a member its rebalance timeout for the next step.
func (s *consumers) follow(m *consumer.Member) {
	s.g.c.arm(&s.present[m.ID].step, time.Duration(m.Info.RebalanceTimeout)*time.Millisecond)
}

// expire removes a member whose time is up. While it waits for its turn the member may be heard of:
// then the timer is set to a later time.
func (s *consumers) expire(id string, t *timer, why string) {
	if t.due > s.g.c.now.Mono || s.wait(func() func() { return func() { s.expire(id, t, why) } }) {
		return
	}
	s.g.c.o.Log.Debug("group member expired", slog.String("group", s.g.name),
		slog.String("member", id), slog.String("why", why))
	s.serve(func(t *consumer.Turn) { t.Remove(id) }, func(protocol.Code) {})
}

// end is part of turning.
func (s *consumers) end() (undo func(from int), whole bool) {
	t := s.now
	s.now = nil
	s.weigh()
	if j := t.Assign; j != nil {
		s.compute(func() any { return j.Run() }, func(t *consumer.Turn, v any) { t.Assigned(j, v.([]consumer.Member)) })
	}
	if j := t.Match; j != nil {
		most := s.g.c.o.Memory
		s.compute(func() any { return j.Run(most) }, func(t *consumer.Turn, v any) { t.Matched(j, v.(found)) })
	}
	return func(from int) {
		undone := t.Changes[from:] // a conversion has other records, too, but from is 0 then
		s.group.Undo(undone)
		for _, ch := range undone {
			s.attend(ch.Key)
		}
		s.weigh()
	}, s.fresh || s.becomes != nil
}

// found is what regexes match.
type found = map[string]*record.Regex

// compute lets a helper compute something and then changes the group by it.
func (s *consumers) compute(run func() any, then func(t *consumer.Turn, v any)) {
	s.work(run, func(v any) {
		s.serve(func(t *consumer.Turn) { then(t, v) }, func(protocol.Code) {})
	})
}
