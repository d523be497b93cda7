package group

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/group/consumer"
	"millrace/engine/group/record"
	"millrace/internal/admin/status"
	"millrace/internal/clock"
	"millrace/protocol"
)

// Explain says what a group waits for: nil if there is none here, and then the code may say why.
func (c *Coordinator) Explain(now clock.Now, name string) (*status.GroupState, protocol.Code) {
	_, g, code := c.find(name)
	if g == nil {
		return nil, code
	}
	s := &status.GroupState{
		Type: classicType, State: g.state.String(), Members: len(g.members), Rebalances: g.rebalances,
	}
	if g.since > 0 {
		s.Since = seconds(now.Wall - g.since)
	}
	if g.other != nil {
		s.Type, _ = g.other.types()
		s.State, s.Members = g.other.state(), g.other.count()
	}
	switch {
	case g.consumers != nil:
		g.consumers.explain(now, s)
		s.Since = g.consumers.unsettledFor(now)
	case g.plugged != nil:
		g.plugged.members.Explain(s, func(name string) float64 { return g.plugged.timers[name].until(now) })
		s.Since = g.plugged.unsettledFor(now)
	default:
		g.explain(now, s)
	}
	for _, topic := range sortedKeys(g.offsets.topics) {
		for n, at := range g.offsets.topics[topic].all {
			if at.stored && (s.Commit == nil || at.at > s.Commit.At) {
				s.Commit = &status.GroupCommit{Topic: topic, Partition: n, Offset: at.offset, At: at.at}
			}
		}
	}
	if s.Commit != nil {
		s.Commit.Ago = seconds(now.Wall - s.Commit.At)
	}
	s.Pending = len(g.offsets.pending)
	return s, protocol.None
}

func seconds(millis int64) float64 { return float64(max(millis, 0)) / 1000 }

// until is in how many seconds a timer fires, −1: it is not armed.
func (t *timer) until(now clock.Now) float64 {
	if t == nil || t.slot == 0 || t.due == clock.Never {
		return -1
	}
	return float64(max(t.due-now.Mono, 0)) / 1e9
}

// explain tells of the members that a classic group waits for.
func (g *group) explain(now clock.Now, s *status.GroupState) {
	if g.state == PreparingRebalance {
		s.Ends = g.joinTimer.until(now)
	} else if g.state == CompletingRebalance {
		s.Ends = g.syncTimer.until(now)
	}
	for m := g.first; m != nil; m = m.next {
		h := status.GroupMember{ID: m.id, Client: m.client.ID, Host: m.client.Host}
		if left := m.timer.until(now); left >= 0 {
			h.Silent = max(m.session.Seconds()-left, 0)
		}
		switch {
		case g.state == PreparingRebalance && !m.join.on:
			h.Owes = "join"
		case g.state == CompletingRebalance && m.id == g.leader && !m.sync.on:
			h.Owes = "assign"
		default:
			continue
		}
		s.Late = append(s.Late, h)
	}
	for _, id := range sortedKeys(g.pending) {
		s.Late = append(s.Late, status.GroupMember{ID: id, Client: g.pending[id].client.ID, Owes: "first join"})
	}
}

// explain tells of the members that are not where the group is.
func (s *consumers) explain(now clock.Now, to *status.GroupState) {
	state := s.group.State()
	if state == consumer.Assigning {
		to.Ends = -1
	}
	session := s.g.c.o.Consumer.SessionTimeout.of(s.g.c.o.Consumer.config(s.g.name).SessionTimeout).Seconds()
	for _, m := range s.group.Members() {
		h := status.GroupMember{ID: m.ID, Client: m.Info.ClientID, Host: m.Info.ClientHost}
		if p := s.present[m.ID]; p != nil {
			if m.Info.Classic != nil {
				session = float64(m.Info.Classic.SessionTimeout) / 1000
			}
			if left := p.session.until(now); left >= 0 {
				h.Silent = max(session-left, 0)
			}
			h.Left = p.step.until(now)
		}
		has := cmp.Or(m.Current, &record.Current{})
		if h.Owes = Owes(has.State, has.Epoch == s.group.TargetEpoch()); h.Owes != "" {
			h.Partitions = has.Revoking.Set().Len()
			to.Late = append(to.Late, h)
		}
	}
}

// Owes is what a group waits for of a member that heartbeats lead to its target, in the words of
// status.GroupMember; "": nothing.
func Owes(state record.State, atTarget bool) string {
	switch {
	case state == record.Unrevoked:
		return "revoke"
	case state == record.Unreleased:
		return "wait"
	case !atTarget:
		return "heartbeat"
	}
	return ""
}

// unsettledFor is how many seconds ago the rebalance began that is under way, −1: none is.
func (s *writes) unsettledFor(now clock.Now) float64 {
	if s.raised == 0 || s.g.isEmpty() || s.g.other.state() == Stable.String() {
		return -1
	}
	return seconds(now.Wall - s.raised)
}

// Readers are the members of a group that have a partition.
func (c *Coordinator) Readers(name, topic string, partition int32) (all []status.GroupMember) {
	switch _, g, _ := c.find(name); {
	case g == nil:
	case g.plugged != nil:
		return g.plugged.members.Readers(topic, partition)
	case g.consumers != nil:
		id, _, _ := c.o.Topics.ByName(topic)
		for _, m := range g.consumers.group.Members() {
			if m.Current != nil && m.Current.Assigned.Set().Has(id, partition) {
				all = append(all, status.GroupMember{ID: m.ID, Client: m.Info.ClientID, Host: m.Info.ClientHost})
			}
		}
	case g.protocolType == consumerType:
		for m := g.first; m != nil; m = m.next {
			if assigns(m.assignment, topic, partition) {
				all = append(all, status.GroupMember{ID: m.id, Client: m.client.ID, Host: m.client.Host})
			}
		}
	}
	return all
}

// assigns says whether the assignment of a classic consumer has a partition.
func assigns(assignment []byte, topic string, partition int32) bool {
	a, _ := protocol.Assignment(assignment)
	has := func(t kmsg.ConsumerMemberAssignmentTopic) bool {
		return t.Topic == topic && slices.Contains(t.Partitions, partition)
	}
	return slices.ContainsFunc(a.Topics, has)
}
