package sim

import (
	"slices"
	"time"

	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment"
)

// faultMost is how long a fault lasts at most: some sessions.
const faultMost = 1200 * time.Millisecond

// untilHealing does something now, and again after each pause.
func (c *clusterRun) untilHealing(pause func() time.Duration, do func()) {
	if !c.healing {
		c.w.After(c.upTo(pause()), func() { c.untilHealing(pause, do) })
		do()
	}
}

func always(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

// fault lets one thing go wrong, or be done by an operator, and then the next.
func (c *clusterRun) fault() {
	c.untilHealing(func() time.Duration { return anyOf(c, []time.Duration{20, 300, 600}) * time.Millisecond },
		func() { c.strike(anyOf(c, c.nodes), anyOf(c, c.parts), c.rng.IntN(faultKinds)) })
}

// insist has one kind of fault happen often beside the others, to one partition as a rule. An even mix hardly ever
// lets two rare moments meet (Groce et al., Swarm Testing, 2012).
func (c *clusterRun) insist(kind, part int, pause time.Duration) {
	c.untilHealing(always(pause), func() {
		c.strike(anyOf(c, c.nodes), anyOf(c, []*modelPart{c.parts[part], c.parts[part], anyOf(c, c.parts)}), kind)
	})
}

// faultKinds are the cases of strike. From operatorKinds on most leave brokers running, and may come thick and fast.
const faultKinds, operatorKinds = 27, 14

func (c *clusterRun) startFaults() {
	c.w.After(100*time.Millisecond, c.fault)
	if !c.harsh {
		return
	}
	c.w.After(100*time.Millisecond, func() {
		c.untilHealing(always(anyOf(c, []time.Duration{20, 200, 2000})*time.Millisecond), c.sever)
		c.untilHealing(always(2*faultMost), c.throttle)
		part := c.rng.IntN(len(c.parts))
		c.insist(c.rng.IntN(faultKinds), part, faultMost/2)
		c.insist(operatorKinds+c.rng.IntN(faultKinds-operatorKinds), part, faultMost/time.Duration(3+c.rng.IntN(20)))
	})
}

func (c *clusterRun) strike(n *node, p *modelPart, kind int) {
	switch kind {
	case 0, 1, 2:
		n.doom = func() { c.kill(n, c.w.Chance(0.5)) }
	case 3:
		for i, power := 0, c.w.Chance(0.5); i < len(c.nodes) && c.w.Chance(0.9); i++ {
			c.kill(c.nodes[i], power)
		}
	case 4:
		c.empty(n)
	case 5:
		c.restart(n)
	case 6:
		c.while(Paused, func(by int) { n.paused += by })
	case 7, 8, 9, 10:
		c.partition(n)
	case 11:
		c.while(Leaderless, func(by int) {
			c.list.away += by
			c.list.elect()
		})
	case 12:
		c.troubleDisk(n)
	case 13:
		n.w.ShiftWall(c.rng.Int64N(600_000) - 300_000)
	case 14:
		if n.broker != nil {
			n.broker.Move(p.topic, p.tp.Partition, c.rng.IntN(2), func(error) {})
		}
	case 15, 16:
		c.reassign(p)
	case 17:
		c.seesaw(c.rng.Perm(len(c.nodes)))
	case 18:
		c.recreate(c.part("churn"))
	case 19, 20:
		c.relocate(n)
	case 21:
		c.failDisk(n)
	case 22, 23:
		c.rot(n, p)
	case 24:
		c.limp(n)
	default:
		c.favour(n)
	}
}

// throttle slows replicas of a topic that are not in sync (KIP-73).
func (c *clusterRun) throttle() {
	prefix := anyOf(c, []string{"leader", "follower"}) + ".replication.throttled."
	set := func(of raftmeta.Resource, edit raftmeta.ConfigEdit) {
		c.list.agree(raftmeta.SetConfigs{
			Resources: []raftmeta.ResourceEdits{{Resource: of, Edits: []raftmeta.ConfigEdit{edit}}}})
	}
	brokers := raftmeta.Resource{Type: raftmeta.ResourceBroker}
	set(raftmeta.Resource{Type: raftmeta.ResourceTopic, Name: anyOf(c, c.parts).topic},
		raftmeta.ConfigEdit{Name: prefix + "replicas", Value: "*"})
	set(brokers, raftmeta.ConfigEdit{Name: prefix + "rate", Value: anyOf(c, []string{"1", "5000", "200000"})})
	lifted := raftmeta.ConfigEdit{Name: prefix + "rate", Value: "100000000"}
	if c.w.Chance(0.7) {
		lifted.Op = raftmeta.OpDelete
	}
	c.w.After(c.upTo(faultMost), func() { set(brokers, lifted) })
}

// sever breaks a connection between brokers.
func (c *clusterRun) sever() {
	if len(c.pipes) > 0 {
		anyOf(c, c.pipes).out.Close()
	}
}

// limp has a broker fall behind by a slow disk, and breaks its connections while it has records that are not durable:
// it asks anew in the turn in which they become so.
func (c *clusterRun) limp(n *node) {
	if n.limps { // delays would add up, and the rare long transfer would outlast healPatience
		return
	}
	slower, over := 60*time.Millisecond+c.upTo(60*time.Millisecond), c.w.now.Mono.Add(faultMost)
	c.w.Tally[Hiccups]++
	n.limps, n.w.Pace.Disk = true, n.w.Pace.Disk+slower
	var again func()
	again = func() {
		if c.w.now.Mono >= over {
			n.limps, n.w.Pace.Disk = false, n.w.Pace.Disk-slower
			return
		}
		for _, p := range slices.Clone(c.pipes) {
			if p.to == n.id {
				p.out.Close()
			}
		}
		c.w.After(c.upTo(3*slower), again)
	}
	c.w.After(c.upTo(3*slower), again)
}

// empty gives a broker a new disk, if the cluster can bear that.
func (c *clusterRun) empty(n *node) bool {
	if n.broker == nil || !c.mayLose(n) {
		return false
	}
	c.w.Tally[Emptied]++
	c.kill(n, true)
	n.lossy = true
	n.replaceDisk()
	return true
}

// overtake now and then takes records from a replica for which its leader has asked to be in sync, and has the request
// arrive when that broker is back (KIP-903). Faults that know nothing of each other hardly ever meet so.
func (c *clusterRun) overtake(cmd raftmeta.Command, arrive func()) {
	n := c.newcomer(cmd)
	if n == nil || c.healing || !c.deprive(n) {
		arrive()
		return
	}
	c.when(func() bool { return n.broker != nil && c.list.last().Broker(n.id).Active() }, arrive)
}

// deprive may take records from a broker. A new disk changes the epochs of its partitions, which voids requests about
// them. After a loss of power only the broker's own epoch does.
func (c *clusterRun) deprive(n *node) bool {
	if c.durability == segment.Write && c.w.Chance(0.2) && n.broker != nil && c.mayLose(n) {
		c.kill(n, true)
		return true
	}
	return c.w.Chance(0.03) && c.empty(n)
}

// when does something as soon as a condition is seen to hold.
func (c *clusterRun) when(holds func() bool, do func()) {
	if holds() {
		do()
		return
	}
	c.w.After(time.Millisecond, func() { c.when(holds, do) })
}

// newcomer is a broker that a command would add to an in-sync set, or nil.
func (c *clusterRun) newcomer(cmd raftmeta.Command) *node {
	alter, _ := cmd.(raftmeta.AlterPartition)
	for _, s := range alter.Partitions {
		for _, who := range s.ISR {
			if meta := c.list.last().Partition(s.Of); meta != nil && !slices.Contains(meta.ISR, who.ID) {
				return c.nodes[who.ID-1]
			}
		}
	}
	return nil
}

// favour has a broker lead all that it can.
func (c *clusterRun) favour(n *node) {
	for _, p := range c.parts {
		meta := c.list.last().Partition(p.tp)
		if i := slices.Index(meta.Replicas, n.id); i >= 0 && !meta.Reassigning() {
			turned := slices.Concat(meta.Replicas[i:], meta.Replicas[:i])
			c.list.agree(raftmeta.Reassign{Partitions: []raftmeta.Target{{Of: p.tp, Replicas: turned}}})
			c.list.agree(raftmeta.ElectLeaders{Partitions: []protocol.TopicPartition{p.tp}})
		}
	}
}

// seesaw has the lead go to a broker and back. That one does not hear of the second, and a third one of both late.
func (c *clusterRun) seesaw(order []int) {
	first, second, third := c.nodes[order[0]], c.nodes[order[1]], c.nodes[order[2]]
	third.lag = c.upTo(2 * clusterSession)
	c.favour(second)
	c.w.After(c.upTo(clusterSession/4), func() {
		second.lag = faultMost
		c.favour(first)
	})
	c.w.After(2*clusterSession, func() { second.lag, third.lag = 0, 0 })
}

// while has something be so for a time.
func (c *clusterRun) while(what Counter, change func(by int)) {
	c.w.Tally[what]++
	change(1)
	c.w.After(c.upTo(faultMost), func() { change(-1) })
}

// mayLose keeps to what is promised: one broker at a time loses what it has, and another one has it, too.
func (c *clusterRun) mayLose(n *node) bool {
	for _, p := range c.parts {
		meta := c.list.last().Partition(p.tp)
		if whole := slices.Concat(meta.ISR, meta.ELR); !p.unclean && (len(whole) < 2 && whole[0] == n.id ||
			meta.Reassigning() && len(meta.ISR) < 2) {
			return false
		}
	}
	return c.rotten == nil && !c.lossy()
}

// lossy says that a broker has lost something, and the cluster does not know yet.
func (c *clusterRun) lossy() bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool { return n.lossy })
}

func (c *clusterRun) kill(n *node, power bool) {
	if n.broker == nil {
		return
	}
	if power && c.durability == segment.Write {
		power = c.mayLose(n)
		n.lossy = power
	}
	n.crash(power)
	if b := c.list.last().Broker(n.id); !power && c.w.Chance(0.5) { // its port refuses
		c.list.controller.Gone(c.w.now.Mono, c.list.last(), raftmeta.Member{ID: b.ID, Epoch: b.Epoch})
	}
	c.w.After(c.upTo(anyOf(c, []time.Duration{faultMost / 50, faultMost})), n.start)
}

// restart is SIGTERM, and a start.
func (c *clusterRun) restart(n *node) {
	broker := n.broker
	if broker == nil || n.stopping {
		return
	}
	n.stopping = true
	broker.Stop()
	c.when(func() bool { return n.broker != broker || n.ended() }, func() {
		if n.broker == broker {
			c.w.Tally[CleanStops]++
			c.kill(n, false)
		}
	})
}

// partition cuts a broker off from some of the others and the quorum, in one direction or in both.
func (c *clusterRun) partition(n *node) {
	var ways [][2]protocol.NodeID
	share := anyOf(c, []float64{0.3, 0.5, 1})
	for other := range protocol.NodeID(len(c.nodes) + 1) {
		for _, way := range [][2]protocol.NodeID{{n.id, other}, {other, n.id}} {
			if c.w.Chance(share) {
				ways = append(ways, way)
			}
		}
	}
	c.while(Partitioned, func(by int) {
		for _, way := range ways {
			c.cut[way] += by
		}
		for _, p := range slices.Clone(c.pipes) {
			c.flow(p)
		}
	})
}

// troubleDisk makes a disk slow, or full.
func (c *clusterRun) troubleDisk(n *node) {
	if disk := n.w.Disk; c.w.Chance(0.5) {
		c.while(Squeezed, func(by int) { disk.SetCapacity(max(int64(by), 0) * (disk.Used() + 1)) })
		return
	}
	slower := c.upTo(100 * time.Millisecond)
	c.while(Hiccups, func(by int) { n.w.Pace.Disk += time.Duration(by) * slower })
}

// reassign gives a partition other replicas, or calls that off.
func (c *clusterRun) reassign(p *modelPart) {
	to := raftmeta.Target{Of: p.tp}
	if c.lossy() || p == c.rotten {
		return
	}
	if !c.list.last().Partition(p.tp).Reassigning() || c.w.Chance(0.5) {
		for _, i := range c.rng.Perm(len(c.nodes))[:2+c.rng.IntN(2)] {
			to.Replicas = append(to.Replicas, c.nodes[i].id)
		}
	}
	c.w.Tally[Reassigned]++
	c.list.agree(raftmeta.Reassign{Partitions: []raftmeta.Target{to}})
}

// recreate deletes a topic, and makes another of its name.
func (c *clusterRun) recreate(p *modelPart) {
	if replicas, _ := raftmeta.Assign(c.list.last(), 1, 3); replicas == nil || c.lossy() {
		return
	}
	c.w.Tally[Drops]++
	c.parts = slices.DeleteFunc(slices.Clone(c.parts), func(q *modelPart) bool { return q == p })
	c.list.agree(raftmeta.DeleteTopics{IDs: []protocol.TopicID{p.tp.Topic}})
	c.create(p.topic, 1)
}
