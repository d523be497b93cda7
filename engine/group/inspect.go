package group

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
)

// describeSaysUnknown is the first version of DescribeGroups with GROUP_ID_NOT_FOUND.
const describeSaysUnknown = 6

// Types of groups, as ListGroups spells them.
const (
	classicType  = "classic"
	consumerKind = "consumer"
)

// Why is the message for the code with which a group is not described as one of a kind. Kafka's tools print it.
func (c *Coordinator) Why(kind, name string, code protocol.Code) *string {
	if code != protocol.GroupIdNotFound {
		return new(code.Message())
	}
	if _, g, _ := c.find(name); g != nil {
		return new("Group " + name + " is not a " + kind + " group.")
	}
	return new("Group " + name + " not found.")
}

// Describe answers for one group of DescribeGroups.
func (c *Coordinator) Describe(version int16, name string) kmsg.DescribeGroupsResponseGroup {
	resp := kmsg.NewDescribeGroupsResponseGroup()
	resp.Group = strings.Clone(name)
	_, g, code := c.find(name)
	if code != protocol.None {
		resp.ErrorCode = int16(code)
		return resp
	}
	if g == nil || g.other != nil {
		resp.State = Dead.String()
		if version >= describeSaysUnknown {
			resp.ErrorCode = int16(protocol.GroupIdNotFound)
			resp.ErrorMessage = c.Why(classicType, name, protocol.GroupIdNotFound)
		}
		return resp
	}
	resp.State = g.state.String()
	resp.ProtocolType = g.protocolType
	if g.state == Stable && g.protocol != nil {
		resp.Protocol = *g.protocol
	}
	for m := g.first; m != nil; m = m.next {
		d := kmsg.NewDescribeGroupsResponseGroupMember()
		d.MemberID, d.InstanceID = m.id, m.instance
		d.ClientID, d.ClientHost = m.client.ID, m.client.Host
		d.MemberAssignment = m.assignment
		if g.state == Stable {
			d.ProtocolMetadata = m.metadata(g.protocol)
		}
		resp.Members = append(resp.Members, d)
	}
	return resp
}

// List appends the groups that pass the filters of ListGroups to dst; an empty filter lets
// all pass. The code is COORDINATOR_LOAD_IN_PROGRESS while a partition loads: its groups are left out.
func (c *Coordinator) List(states, types []string, dst []kmsg.ListGroupsResponseGroup) (
	[]kmsg.ListGroupsResponseGroup, protocol.Code) {
	ofType, inState, code := filterOf(types), filterOf(states), protocol.None
	for _, p := range c.order {
		if p.loading {
			code = protocol.CoordinatorLoadInProgress
			continue
		}
		for _, g := range p.list {
			l := kmsg.NewListGroupsResponseGroup()
			l.Group, l.ProtocolType = g.name, g.protocolType
			l.GroupState, l.GroupType = g.state.String(), classicType
			if g.other != nil {
				l.GroupType, l.ProtocolType = g.other.types()
				l.GroupState = g.other.state()
			}
			if ofType.passes(l.GroupType) && inState.passes(l.GroupState) {
				dst = append(dst, l)
			}
		}
	}
	return dst, code
}

// filter is of words in lower case; an empty one lets all pass.
type filter map[string]bool

func filterOf(words []string) filter {
	f := filter{}
	for _, w := range words {
		f[strings.ToLower(w)] = true
	}
	return f
}

func (f filter) passes(what string) bool { return len(f) == 0 || f[strings.ToLower(what)] }

// Rebalances is how many rebalances of a group began here; "" means those of all groups, also
// of such that are gone.
func (c *Coordinator) Rebalances(name string) uint64 {
	if name == "" {
		return c.rebalances
	}
	if _, g, _ := c.find(name); g != nil {
		return g.rebalances
	}
	return 0
}

// Count is how many members a group has, and the protocol by which partitions are assigned.
func (c *Coordinator) Count(name string) (n int, balancer string) {
	_, g, _ := c.find(name)
	switch {
	case g == nil:
		return 0, ""
	case g.consumers != nil:
		return g.other.count(), g.consumers.group.Assignor(c.o.Consumer.Assignors)
	case g.other != nil:
		return g.other.count(), ""
	case g.state == Stable && g.protocol != nil:
		balancer = *g.protocol
	}
	return len(g.members), balancer
}
