package authz

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/raftmeta/acl"
)

// member is the rule of a request that a member sends to its group.
func member[T kmsg.Request](group func(req T) *string) rule {
	return of(func(c check, req T) kmsg.Response {
		if group(req) == nil {
			return c.refusal(int16(protocol.InvalidRequest))
		}
		return c.need(acl.Read, acl.Group, *group(req))
	}, "READ group")
}

// sharer is that of a share session, whose topics pass Authorizer.Share.
func sharer[T kmsg.Request](group func(req T) *string) rule {
	return rule{member(group).apply, "READ group, READ topic"}
}

func findCoordinator(c check, req *kmsg.FindCoordinatorRequest) kmsg.Response {
	t, why := acl.Group, new("")
	switch req.CoordinatorType {
	case 0:
	case 1:
		t = acl.TransactionalID
	default: // share coordinators are asked by brokers alone
		t, why = acl.Cluster, words(clusterDenied)
	}
	lacks := func(key string) bool {
		if t == acl.Cluster {
			return c.lacksCluster(acl.ClusterAction)
		}
		return c.lacks(acl.Describe, t, key)
	}
	if req.Version < 4 {
		if !lacks(req.CoordinatorKey) {
			return nil
		}
		return worded(&kmsg.FindCoordinatorResponse{ErrorCode: codeOf(t), NodeID: -1, Port: -1})
	}
	denied := strike(&req.CoordinatorKeys, func(i int) bool { return lacks(req.CoordinatorKeys[i]) })
	amend(c, func(resp *kmsg.FindCoordinatorResponse) {
		for _, key := range denied {
			co := add(&resp.Coordinators)
			co.Key, co.ErrorCode, co.ErrorMessage, co.NodeID, co.Port = key, codeOf(t), why, -1, -1
		}
	})
	return c.rest(len(req.CoordinatorKeys))
}

func (c check) strikeGroups(op acl.Operation, names *[]string) []string {
	return strike(names, func(i int) bool { return c.lacks(op, acl.Group, (*names)[i]) })
}

func describeGroups(c check, req *kmsg.DescribeGroupsRequest) kmsg.Response {
	denied := c.strikeGroups(acl.Describe, &req.Groups)
	return amend(c, func(resp *kmsg.DescribeGroupsResponse) {
		for i := range resp.Groups {
			c.narrow(&resp.Groups[i].AuthorizedOperations, acl.Group, resp.Groups[i].Group)
		}
		for _, name := range denied {
			g := add(&resp.Groups)
			g.Group, g.ErrorCode = name, groupDenied
		}
	})
}

func listGroups(c check, _ *kmsg.ListGroupsRequest) kmsg.Response {
	if c.hasCluster(acl.Describe) {
		return nil
	}
	return amend(c, func(resp *kmsg.ListGroupsResponse) {
		strike(&resp.Groups, func(i int) bool { return !c.rights.Allow(acl.Describe, acl.Group, resp.Groups[i].Group) })
	})
}

func deleteGroups(c check, req *kmsg.DeleteGroupsRequest) kmsg.Response {
	denied := c.strikeGroups(acl.Delete, &req.Groups)
	return amend(c, func(resp *kmsg.DeleteGroupsResponse) {
		for _, name := range denied {
			g := add(&resp.Groups)
			g.Group, g.ErrorCode = name, groupDenied
		}
	})
}

// subscriber refuses the heartbeat of who may not be in a group, or not know of a topic that it names.
func (c check) subscriber(group string, topics []string) kmsg.Response {
	if no := c.need(acl.Read, acl.Group, group); no != nil || !c.hides(topics...) {
		return no
	}
	return c.refusal(topicDenied)
}

func consumerHeartbeat(c check, req *kmsg.ConsumerGroupHeartbeatRequest) kmsg.Response {
	return c.subscriber(req.Group, req.SubscribedTopicNames)
}

func shareHeartbeat(c check, req *kmsg.ShareGroupHeartbeatRequest) kmsg.Response {
	return c.subscriber(req.GroupID, req.SubscribedTopicNames)
}

func streamsHeartbeat(c check, req *kmsg.StreamsGroupHeartbeatRequest) kmsg.Response {
	var topics []string
	if req.Topology != nil {
		for _, s := range req.Topology.Subtopologies {
			topics = append(topics,
				topicsOf(s.SourceTopics, s.RepartitionSinkTopics, s.RepartitionSourceTopics, s.StateChangelogTopics)...)
		}
	}
	no := c.subscriber(req.Group, topics)
	if no != nil {
		no.(*kmsg.StreamsGroupHeartbeatResponse).Status = []kmsg.StreamsGroupHeartbeatResponseStatus{}
	}
	return no
}

// topicsOf are those of a subtopology.
func topicsOf(sources, sinks []string, repartitions, changelogs []kmsg.TopicInfo) []string {
	names := slices.Concat(sources, sinks)
	for _, t := range slices.Concat(repartitions, changelogs) {
		names = append(names, t.Topic)
	}
	return names
}

// What is said in place of a group that has a topic of which the client may not know.
const (
	hiddenAssigned = "The group has described topic(s) that the client is not authorized to describe."
	hiddenUsed     = "The described group uses topics that the client is not authorized to describe."
)

func consumerDescribe(c check, req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	op := acl.Describe
	if mutant.DescribeNeedsRead {
		op = acl.Read
	}
	denied := c.strikeGroups(op, &req.Groups)
	hidden := func(m kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
		return slices.ContainsFunc(slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions),
			func(t kmsg.AssignmentTopicPartition) bool { return c.hides(t.Topic) })
	}
	return amend(c, func(resp *kmsg.ConsumerGroupDescribeResponse) {
		for i, was := range resp.Groups {
			g := &resp.Groups[i]
			if c.narrow(&g.AuthorizedOperations, acl.Group, g.Group); slices.ContainsFunc(g.Members, hidden) {
				*g = kmsg.NewConsumerGroupDescribeResponseGroup()
				g.Group, g.ErrorCode, g.ErrorMessage = was.Group, topicDenied, new(hiddenAssigned)
			}
		}
		for _, name := range denied {
			g := add(&resp.Groups)
			g.Group, g.ErrorCode = name, groupDenied
		}
	})
}

func shareDescribe(c check, req *kmsg.ShareGroupDescribeRequest) kmsg.Response {
	denied := c.strikeGroups(acl.Describe, &req.GroupIDs)
	hidden := func(m kmsg.ShareGroupDescribeResponseGroupMember) bool {
		return slices.ContainsFunc(m.Assignment.TopicPartitions,
			func(t kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition) bool {
				return c.hides(t.Topic)
			})
	}
	return amend(c, func(resp *kmsg.ShareGroupDescribeResponse) {
		for i, was := range resp.Groups {
			g := &resp.Groups[i]
			if c.narrow(&g.AuthorizedOperations, acl.Group, g.GroupID); slices.ContainsFunc(g.Members, hidden) {
				*g = kmsg.NewShareGroupDescribeResponseGroup()
				g.GroupID, g.ErrorCode, g.ErrorMessage = was.GroupID, topicDenied, new(hiddenAssigned)
			}
		}
		for _, name := range denied {
			g := add(&resp.Groups)
			g.GroupID, g.ErrorCode = name, groupDenied
		}
	})
}

func streamsDescribe(c check, req *kmsg.StreamsGroupDescribeRequest) kmsg.Response {
	denied := c.strikeGroups(acl.Describe, &req.Groups)
	hidden := func(s kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology) bool {
		return c.hides(
			topicsOf(s.SourceTopics, s.RepartitionSinkTopics, s.RepartitionSourceTopics, s.StateChangelogTopics)...)
	}
	return amend(c, func(resp *kmsg.StreamsGroupDescribeResponse) {
		for i, was := range resp.Groups {
			g := &resp.Groups[i]
			c.narrow(&g.AuthorizedOperations, acl.Group, g.Group)
			if g.Topology != nil && slices.ContainsFunc(g.Topology.Subtopologies, hidden) {
				*g = kmsg.NewStreamsGroupDescribeResponseGroup()
				g.Group, g.ErrorCode, g.ErrorMessage = was.Group, topicDenied, new(hiddenUsed)
			}
		}
		for _, name := range denied {
			g := add(&resp.Groups)
			g.Group, g.ErrorCode = name, groupDenied
		}
	})
}
