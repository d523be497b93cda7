package engine

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
)

// membership is a broker's standing with the controller. Heartbeats come from core 0, once all cores have said that
// they are well: a broker with a core or a disk that hangs is fenced as one that is dead.
type membership struct {
	self       raftmeta.Member // without an epoch: the broker has no peers
	lease      clock.Instant
	controller protocol.NodeID
	majority   clock.Now // the last Lease.Majority; it runs on while there is no controller

	confirmations confirmations
	held          []*held

	// Of core 0.
	next    clock.Instant // heartbeat
	pace    time.Duration // that the last lease asks for: the controller's sessions may be shorter than here
	leaving clock.Instant // it waits so long for the others to take over; 0: it stays
	stopBy  clock.Instant // the cores stop then, however long sessions are
	left    bool
	skewed  bool   // the log has said that the clock is off
	joined  func() // is told once when clients may come
}

// ErrReplaced ends a broker that the cluster does not count any more.
var ErrReplaced = errors.New("this broker was unregistered, or another one has taken its node id")

const (
	// eagerHeartbeat is their pace while a broker waits to be let in, or out.
	eagerHeartbeat = 20 * time.Millisecond
	// stallSessions is how many sessions a disk may take for what clients wait for.
	stallSessions = 2
	// leavePatience bounds the wait for the others, in sessions.
	leavePatience = 2
	// For so many thirds of a session after it, clients are told where to go: about as long as Kafka does. Some get
	// over a coordinator that says that it has moved, but not over one that is gone.
	lingerThirds = 2
)

func (c *Core) heartbeatAt(at clock.Instant) {
	c.member.next = at
	c.timers.after(at, func(c *Core) {
		if c.member.next == at && !c.stopping {
			c.heartbeatNow()
		}
	})
}

func (c *Core) heartbeatNow() {
	m, index, stalled := &c.member, c.topics.image.Index(), make([]bool, c.cores())
	if !c.topics.image.Current(m.self) {
		c.fail(ErrReplaced)
		return
	}
	c.gather(c.everyCore(), func(on *Core, i int, ok func()) { // their images are as new as this one's (I5)
		stalled[i] = on.shard != nil && on.shard.Hangs(on.now.Mono, stallSessions*on.cfg.Cluster.Session)
		on.firsts.expire(on.now.Mono)
		ok()
	}, func() {
		pause, sent := min(c.cfg.Cluster.Heartbeat, cmp.Or(m.pace, c.cfg.Cluster.Heartbeat)), c.now.Mono
		if m.joined != nil || m.leaving != 0 {
			pause = eagerHeartbeat
		}
		if c.heartbeatAt(sent.Add(pause)); slices.Contains(stalled, true) {
			c.seldom.Say(sent, "stalled", c.log.Error, "the disk does not answer: other brokers take over")
			return
		}
		h := raftmeta.Heartbeat{Broker: m.self, Index: index, Wall: c.now.Wall}
		c.tell(func() {
			c.others.Heartbeat(h, func(l raftmeta.Lease, err error) {
				if err == nil {
					c.inbox.Post(func(c *Core) { c.leased(sent, l) })
				}
			})
		})
	})
}

func (c *Core) leased(sent clock.Instant, l raftmeta.Lease) {
	m, self := &c.member, c.topics.image.Broker(c.cfg.NodeID)
	if c.stopping || self == nil {
		return
	}
	told := c.now.Mono
	for i := range c.cores() {
		c.call(i, func(on *Core) {
			on.member.lease, on.member.controller = max(on.member.lease, sent.Add(l.For)), l.Controller
			if l.Majority != 0 {
				on.member.majority = clock.Now{Mono: told, Wall: l.Majority}
			}
		})
	}
	c.watchClock(l.Majority)
	if l.For > 0 {
		if m.pace = l.For / 3; sent.Add(m.pace) < m.next {
			c.heartbeatAt(sent.Add(m.pace))
		}
	}
	if m.joined != nil && l.For > 0 && self.Active() {
		c.tell(m.joined)
		m.joined = nil
	}
	if m.leaving != 0 && self.ShuttingDown && l.Slowest >= self.Changed {
		c.stopAll(c.cfg.Cluster.Session / 3 * lingerThirds)
	}
}

// watchClock tells the log when the wall clock parts from those of the others, and when it is back.
func (c *Core) watchClock(majority int64) {
	m, ahead := &c.member, c.now.Wall-majority
	switch off := max(ahead, -ahead); {
	case majority == 0:
	case off > clock.Slack && !m.skewed:
		m.skewed = true
		c.log.Warn("this broker's clock differs from those of most others: it gives wrong timestamps, and "+
			"deletes by the earlier time", "ahead", clock.Millis(ahead).String())
	case off < clock.Slack/2 && m.skewed:
		m.skewed = false
		c.log.Info("this broker's clock agrees with the others again")
	}
}

// leave has other brokers take over all that they can, and then stops the cores: Kafka's controlled shutdown.
func (c *Core) leave() {
	m := &c.member
	if m.leaving == 0 {
		m.leaving = min(c.now.Mono.Add(leavePatience*c.cfg.Cluster.Session), m.stopBy)
		c.timers.after(m.leaving, func(c *Core) { c.stopAll(0) })
	}
	silent := m.lease
	if m.controller == c.cfg.NodeID { // its own leases are short, and an election may be under way
		silent = silent.Add(c.cfg.Cluster.Session / 2)
	}
	if m.left || c.now.Mono >= silent { // nobody is there to take over
		c.stopAll(0)
		return
	}
	cmd := raftmeta.BrokerState{State: raftmeta.ShuttingDown, Brokers: []raftmeta.Member{m.self}}
	c.propose(cmd, func(_ raftmeta.Outcome, err error) {
		if err != nil {
			c.timers.after(c.now.Mono.Add(eagerHeartbeat), (*Core).leave)
		}
		c.heartbeatAt(c.now.Mono)
	})
}

// stopAll stops the cores when no client is left, or after a time.
func (c *Core) stopAll(after time.Duration) {
	if !c.member.left {
		c.member.left = true
		c.linger(min(c.now.Mono.Add(after), c.member.stopBy))
	}
}

func (c *Core) linger(until clock.Instant) {
	if c.seen.conns > 0 && c.now.Mono < until {
		c.timers.after(c.now.Mono.Add(eagerHeartbeat), func(c *Core) { c.linger(until) })
		return
	}
	for i := range c.cores() {
		c.call(i, (*Core).stop)
	}
}

// followBrokers gives up on those that are fenced, and tells of them.
func (c *Core) followBrokers(before *raftmeta.Image) {
	for _, b := range c.topics.image.Brokers() {
		was := before.Broker(b.ID)
		if was != nil && was.Changed == b.Changed || before.Index() == 0 {
			continue
		}
		if b.Fenced {
			c.caller.GiveUp(b.ID)
		}
		if c.id == 0 {
			c.log.Info("a broker has changed", "node", b.ID, "broker_epoch", b.Epoch, "fenced", b.Fenced,
				"shutting_down", b.ShuttingDown)
		}
	}
}

// Controller is part of admin.Core. Any broker passes requests on, so it is one that clients can reach.
func (s services) Controller() protocol.NodeID {
	m, img := &s.c.member, s.c.topics.image
	if s.c.now.Mono < m.lease && img.Broker(m.controller).Active() {
		return m.controller
	}
	if self := img.Broker(s.c.cfg.NodeID); self != nil && self.ShuttingDown {
		if i := slices.IndexFunc(img.Brokers(), func(b raftmeta.Broker) bool { return b.Active() }); i >= 0 {
			return img.Brokers()[i].ID
		}
	}
	return s.c.cfg.NodeID
}

// Members is part of admin.Core.
func (s services) Members(then func(raftmeta.Members, error)) {
	c := s.c
	if c.others == nil {
		index := c.topics.image.Index()
		then(raftmeta.Members{Leader: c.cfg.NodeID, Term: 1, Committed: index, List: []raftmeta.Server{{
			Node: c.cfg.NodeID, Identity: raftmeta.Identity{Directory: c.directory.public}, Votes: true,
			End: int64(index) + 1, Heard: c.now.Wall, CaughtUp: c.now.Wall}}}, nil)
		return
	}
	c.tell(func() {
		c.others.Describe(func(m raftmeta.Members, err error) { c.inbox.Post(func(*Core) { then(m, err) }) })
	})
}

// SetVoter is part of admin.Core.
func (s services) SetVoter(node protocol.NodeID, directory [16]byte, votes bool, then func(raftmeta.Item)) {
	c := s.c
	c.tell(func() {
		c.others.SetVoter(node, directory, votes, func(it raftmeta.Item) { c.inbox.Post(func(*Core) { then(it) }) })
	})
}
