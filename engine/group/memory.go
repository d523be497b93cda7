package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// What groups hold of the heap is charged by estimate and bounded, since whoever reaches the
// broker can make groups. Offsets and members that are loaded are charged and never refused.

// What things take beside their names and bytes, as measured.
const (
	groupCost    = 700
	topicCost    = 230
	slotCost     = 120
	memberCost   = 450
	pendingCost  = 330
	protocolCost = 48
)

// pendingShare of the memory is what the members of one group may take that were given an
// id and did not join with it yet.
const pendingShare = 16

// keyCost is what a group's name adds to the cost of each of its offsets: snapshots and deletions hold it once for
// each. Names as people give them count for nothing.
func keyCost(name string) int { return max(len(name)-100, 0) }

// freeNames of keyCost may be on their way in a commit that only replaces offsets, whatever is held.
const freeNames = 64 << 10

// Memory is what groups hold, by estimate, and what they may hold.
func (c *Coordinator) Memory() (held, most int64) { return int64(c.bytes), int64(c.o.Memory) }

// Size is about what there is to tell of a group.
func (c *Coordinator) Size(name string) int {
	if _, g, _ := c.find(name); g != nil {
		return g.bytes
	}
	return 0
}

// charge notes that g holds so many bytes more, beside its offsets.
func (g *group) charge(n int) {
	g.bytes += n
	if !g.dead {
		g.c.bytes += n
	}
}

// weigh charges what m holds now.
func (g *group) weigh(m *member) {
	n := memberCost + len(m.id) + len(m.client.ID) + len(m.client.Host) + len(m.assignment)
	for i := range m.protocols {
		n += protocolCost + len(m.protocols[i].name) + len(m.protocols[i].metadata)
	}
	g.charge(n - m.charged)
	m.charged = n
}

// spare says whether so many bytes more may be held, for a new group or one that is there.
func (c *Coordinator) spare(n int, isNew bool) bool {
	most := c.allowance.Most(c.o.Memory, c.bytes, isNew)
	if n <= 0 || c.bytes+n <= most {
		return true
	}
	c.full++
	if c.now.Mono >= c.tellFull {
		c.o.Log.Warn("the memory for groups is used up: new ones are refused", "held", c.bytes,
			"limit", c.o.Memory, "setting", "group.memory.bytes", "times", c.full)
		c.full, c.tellFull = 0, c.now.Mono.Add(tellEvery)
	}
	return false
}

// spareMore is spare for what a group that is there computes: assignments, and the topics of regexes.
func (c *Coordinator) spareMore(n int) bool { return c.spare(n, false) }

// noMemory is the code for who was not spared any. An application that begins is told why, and gives up; one that runs
// tries again, as no client of Java's does after GROUP_MAX_SIZE_REACHED.
func noMemory(begins bool) protocol.Code {
	if begins {
		return protocol.GroupMaxSizeReached
	}
	return protocol.CoordinatorNotAvailable
}

// spareJoin is spare for a member, g is nil for that of a new group.
func (c *Coordinator) spareJoin(g *group, req *kmsg.JoinGroupRequest) bool {
	n := memberCost
	for i := range req.Protocols {
		n += protocolCost + len(req.Protocols[i].Name) + len(req.Protocols[i].Metadata)
	}
	if g == nil {
		return c.spare(n+groupCost, true)
	}
	if m := g.joiner(req); m != nil {
		n -= m.charged
	}
	return c.spare(n, false)
}

// spareCommit is spare for the offsets of a commit that have no error yet. pending: those that
// are there stay, too.
func (g *group) spareCommit(req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, pending bool) bool {
	n, names := 0, 0
	for i := range resp.Topics {
		slots := g.offsets.topics[resp.Topics[i].Topic]
		if slots == nil {
			n += topicCost
		}
		for j := range resp.Topics[i].Partitions {
			p := &req.Topics[i].Partitions[j]
			if resp.Topics[i].Partitions[j].ErrorCode != 0 {
				continue
			}
			size := 0
			if p.Metadata != nil {
				size = len(*p.Metadata)
			}
			if s := slots.at(p.Partition); pending {
				n += size + pendingOffsetCost + g.offsets.key
			} else if s != nil {
				n += max(size-len(s.metadata), 0) // no credit: a request can name a partition again and again
				names += g.offsets.key
			} else {
				n += size + slotCost + g.offsets.key
			}
		}
	}
	return g.c.spare(n+max(names-freeNames, 0), len(g.offsets.topics) == 0 && len(g.members) == 0)
}
