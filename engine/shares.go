package engine

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/admin"
	"millrace/engine/coord"
	"millrace/engine/share"
	"millrace/engine/share/state"
	"millrace/internal/admin/status"
	"millrace/internal/clock"
	"millrace/internal/heap"
	"millrace/protocol"
)

// shareTable is a core's part in share groups: the coordinator of their states, the sessions of its
// connections, and the fetches that wait. What is in flight of a partition is with the partition.
type shareTable struct {
	coordinator
	rules    *state.Coordinator
	sessions share.Sessions
	counted  int                    // of them in shared.shareSessions
	parked   heap.Heap[*shareFetch] // see shareFetch.park
	counts   share.Counts           // of partitions that are gone
	tidying  bool
	batches  shareBatches
}

// shareMemoryPart of the memory is what states of share groups may hold.
const shareMemoryPart = 32

func (s *shareTable) init(c *Core) {
	s.rules = state.New(state.Options{
		Topics:  imageTopics{c},
		Updates: int(c.setting("share.coordinator.snapshot.update.records.per.snapshot")),
		Memory:  int(c.cfg.MemoryBytes/shareMemoryPart) / max(c.cfg.Journals, 1),
		Log:     c.log,

		RewriteFrom: int(c.cfg.snapshotEach),
	})
	s.topic, s.Runtime = admin.SharesTopic, c.runtimeOf(admin.SharesTopic, s.rules)
	s.sessions = share.Sessions{
		Max:  int(c.setting("group.share.max.share.sessions")),
		Core: uint64(c.id), Cores: uint64(c.cfg.Cores),
	}
}

// countSessions tells the other cores of those that have begun and ended in this turn.
func (s *shareTable) countSessions(c *Core) {
	c.changed.shareSessions += int64(s.sessions.Len() - s.counted)
	s.counted = s.sessions.Len()
}

// install is that of any coordinator, and sees to the length of the logs.
func (s *shareTable) install(c *Core) {
	s.coordinator.install(c)
	if s.parts > 0 && !s.tidying {
		s.tidying = true
		c.shareTidyLater()
	}
}

func (c *Core) shareTidyLater() {
	each := clock.Millis(c.setting("share.coordinator.state.topic.prune.interval.ms"))
	c.timers.after(c.now.Mono.Add(each), (*Core).tidyShares)
}

// tidyShares cuts the logs of states that are much longer than what they have to say: the states are
// written anew, and nothing before that is needed.
func (c *Core) tidyShares() {
	c.shareTidyLater()
	top := c.topics.byName[admin.SharesTopic]
	if top == nil || c.draining {
		return
	}
	for i := range c.shares.parts {
		p := top.parts[i].part
		if p == nil || p.frozen || !p.Leads() || !c.shares.rules.Crowded(i) {
			continue
		}
		from := p.Log.Marks().High
		c.shares.Do(func(out *coord.Effects) {
			c.shares.rules.Rewrite(c.now, i, out, func(code protocol.Code) {
				c.timers.after(c.now.Mono, func(c *Core) { // not amid the machine: it wakes readers, who may ask that
					if code == protocol.None && !p.gone && !p.frozen && p.Leads() {
						local{c, p}.DeleteBefore(from, 0, func(int64, protocol.Code) {})
					}
				})
			})
		})
	}
}

// stateHere has this broker's share coordinator answer, on the core that has a state. then gets the answer here.
func (c *Core) stateHere(s *stateCall, then func(c *Core, resp kmsg.Response)) {
	home, key := c.id, s.key.String()
	c.call(c.shares.coreOf(c, key), func(on *Core) {
		reply := func(resp kmsg.Response) { on.call(home, func(c *Core) { then(c, resp) }) }
		if s.api == protocol.ReadShareGroupState {
			reply = on.shares.confirming(on, key, stateVerdicts, reply)
		}
		on.shares.Ask(reply, func(tok coord.Token, out *coord.Effects) { s.ask(on.shares.rules, on.now, tok, out) })
	})
}

// stateVerdicts finds the answer that a state was never made, at which a consumer throws.
func stateVerdicts(resp kmsg.Response, _ bool) []*protocol.Code {
	got := &resp.(*kmsg.ReadShareGroupStateResponse).Topics[0].Partitions[0]
	if code := (*protocol.Code)(&got.ErrorCode); *code == protocol.InvalidRequest {
		return []*protocol.Code{code}
	}
	return nil
}

// stateCode is what a client is told when a state could not be read or written.
func stateCode(code protocol.Code) protocol.Code {
	switch code {
	case protocol.None, protocol.GroupIdNotFound, protocol.UnknownTopicOrPartition:
		return code
	case protocol.NotCoordinator, protocol.CoordinatorNotAvailable, protocol.CoordinatorLoadInProgress:
		return protocol.CoordinatorNotAvailable
	case protocol.FencedLeaderEpoch, protocol.FencedStateEpoch:
		return protocol.NotLeaderOrFollower
	}
	return protocol.UnknownServerError
}

// figures are for metrics.
func (s *shareTable) figures(c *Core) status.Shares {
	counts, flying := s.counts, 0
	for _, p := range c.topics.parts {
		if p == nil {
			continue
		}
		for _, sp := range p.shares {
			if sp.rules != nil {
				counts.Add(&sp.rules.Counts)
				flying += sp.rules.InFlight()
			}
		}
	}
	return status.Shares{
		Sessions: s.sessions.Len(), InFlight: int64(flying),
		Delivered: counts.Acquired, Redelivered: counts.Redelivered,
		Acknowledged: counts.Acknowledged, Archived: counts.Archived, Expired: counts.Expired,
	}
}
