package group

import (
	"millrace/internal/clock"
	"millrace/protocol"
)

// other is what all groups have that are not classic: consumer groups, and those of a Kind.
type other interface {
	types() (group, protocol string) // as ListGroups spells them
	state() string
	count() int // members
	subscribes(topic string) bool
	mayCommit(c Commits) protocol.Code
	mayFetch(member *string, epoch int32) protocol.Code
	keys() [][]byte // of all records
	busy() bool     // a batch is on its way
	rest()          // stops all timers
	loaded()        // goes on from what is stored, as after a load
	settled() bool
	wait(again func() func()) bool
	vacate(j *joining)
}

func (s *writes) busy() bool { return s.flying }

func (s *consumers) types() (group, protocol string) { return consumerKind, consumerType }
func (s *consumers) state() string                   { return s.group.State().String() }
func (s *consumers) subscribes(topic string) bool    { return s.group.Subscribes(topic) }

// loaded waits for no helper any more: what came from them meanwhile was dropped.
func (s *consumers) loaded() { s.group.Undo(nil) }

func (s *consumers) count() int {
	members, _ := s.group.Len()
	return members
}

func (s *consumers) mayCommit(c Commits) protocol.Code {
	return s.group.MayCommit(c.Version, c.Member, c.Epoch, c.Partitions)
}

func (s *consumers) mayFetch(member *string, epoch int32) protocol.Code {
	return s.group.MayFetch(member, epoch, s.flying)
}

func (s *consumers) keys() (all [][]byte) {
	for _, k := range s.group.Keys() {
		all = append(all, k.AppendTo(nil))
	}
	return all
}

func (s *plugged) types() (group, protocol string)   { return s.kind.Name, s.kind.Name }
func (s *plugged) state() string                     { return s.members.State() }
func (s *plugged) count() int                        { return s.members.Len() }
func (s *plugged) subscribes(topic string) bool      { return s.members.Subscribes(topic) }
func (s *plugged) mayCommit(c Commits) protocol.Code { return s.members.MayCommit(c) }
func (s *plugged) keys() [][]byte                    { return s.members.Keys() }

func (s *plugged) mayFetch(member *string, epoch int32) protocol.Code {
	return s.members.MayFetch(member, epoch, s.flying)
}

func (s *plugged) rest() {
	for _, t := range s.timers {
		s.g.c.timers.cancel(t)
		t.due = clock.Never
	}
	clear(s.timers)
}

func (s *plugged) loaded() {
	t := s.g.c.newTurn()
	s.members.Loaded(t)
	s.set(t)
	s.weigh()
}
