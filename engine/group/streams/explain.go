package streams

import (
	"slices"

	"millrace/engine/group"
	"millrace/engine/group/record"
	"millrace/internal/admin/status"
)

// Explain is part of group.Members.
func (m *members) Explain(to *status.GroupState, left func(timer string) float64) {
	if m.plan != nil && m.joined > 0 {
		to.Obstacle = m.plan.detail
	}
	session := float64(m.service.World(m.name).SessionTimeout) / 1000
	for _, one := range m.Members() {
		now := one.current()
		h := one.shown()
		if h.Owes = group.Owes(now.State, now.Epoch == m.TargetEpoch()); h.Owes == "" {
			continue
		}
		h.Silent, h.Left = max(session-left(timerSession+one.ID), 0), left(timerStep+one.ID)
		for _, s := range slices.Concat(now.Revoking[:]...) {
			h.Partitions += len(s.Partitions)
		}
		to.Late = append(to.Late, h)
	}
}

// Readers is part of group.Members.
func (m *members) Readers(topic string, partition int32) (all []status.GroupMember) {
	subtopology, read := m.sources[topic]
	for _, one := range m.members { // one at most (I1)
		if _, has := one.current().Assigned[record.Active].Since(subtopology, partition); has && read {
			all = append(all, one.shown())
		}
	}
	return all
}

func (m *Member) shown() status.GroupMember {
	return status.GroupMember{ID: m.ID, Client: m.Info.ClientID, Host: m.Info.ClientHost}
}
