package cli

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Each type of group is described by an API of its own.

// groupView is what they all say.
type groupView struct {
	state    string
	balancer string
	members  int
	owners   map[place]owner // of a share group: one of them
	shared   bool            // it is a share group

	coordinator *int32 // nil: the brokers do not say
}

// describeGroup asks the coordinator of one group; the state dead says that it does not exist.
func (a *App) describeGroup(ctx context.Context, group string) (*groupView, error) {
	resp, err := Ask[*kmsg.DescribeGroupsResponse](ctx, a, &kmsg.DescribeGroupsRequest{Groups: []string{group}})
	if err != nil {
		return nil, err
	}
	if len(resp.Groups) != 1 {
		return nil, Failed("DescribeGroups: asked for 1 group, got %d", len(resp.Groups))
	}
	v := &groupView{state: dead, owners: map[place]owner{}, coordinator: a.coordinator(ctx, group)}
	if g := &resp.Groups[0]; g.ErrorCode != kerr.GroupIDNotFound.Code && g.State != dead {
		v.state, v.balancer, v.members, v.owners = g.State, g.Protocol, len(g.Members), assigned(g)
		return v, Refused("group "+group, g.ErrorCode, g.ErrorMessage)
	}
	listed, err := a.groupsAt(ctx, v.coordinator)
	if err != nil {
		return nil, err
	}
	for _, g := range listed.Groups {
		switch {
		case g.Group != group:
		case g.GroupType == "consumer":
			return v, v.consumers(ctx, a, group)
		case g.GroupType == "share":
			return v, v.sharers(ctx, a, group)
		case g.GroupType == "streams":
			return v, v.streams(ctx, a, group)
		}
	}
	return v, Refused("group "+group, listed.ErrorCode, nil) // a list that is not whole does not say that it is dead
}

// groupsAt lists the groups of one broker, if it is known and answers: others may be down.
func (a *App) groupsAt(ctx context.Context, id *int32) (*kmsg.ListGroupsResponse, error) {
	req := kmsg.NewPtrListGroupsRequest()
	if id != nil {
		cl, err := a.client(ctx)
		if err != nil {
			return nil, err
		}
		if resp, err := req.RequestWith(ctx, cl.Broker(int(*id))); err == nil {
			return resp, nil
		}
	}
	return Ask[*kmsg.ListGroupsResponse](ctx, a, req)
}

func (v *groupView) give(o owner, topic string, partitions []int32) {
	for _, p := range partitions {
		v.owners[place{topic, p}] = o
	}
}

func (v *groupView) consumers(ctx context.Context, a *App, group string) error {
	resp, err := Ask[*kmsg.ConsumerGroupDescribeResponse](ctx, a,
		&kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}})
	if err != nil || len(resp.Groups) == 0 {
		return err
	}
	g := &resp.Groups[0]
	v.state, v.balancer, v.members = g.State, g.AssignorName, len(g.Members)
	for _, m := range g.Members {
		for _, t := range m.Assignment.TopicPartitions {
			v.give(owner{m.MemberID, deref(m.InstanceID), m.ClientID, m.ClientHost}, t.Topic, t.Partitions)
		}
	}
	return Refused("group "+group, g.ErrorCode, g.ErrorMessage)
}

func (v *groupView) sharers(ctx context.Context, a *App, group string) error {
	resp, err := Ask[*kmsg.ShareGroupDescribeResponse](ctx, a,
		&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}})
	if err != nil || len(resp.Groups) == 0 {
		return err
	}
	g := &resp.Groups[0]
	v.state, v.balancer, v.members, v.shared = g.GroupState, g.Assignor, len(g.Members), true
	for _, m := range g.Members {
		for _, t := range m.Assignment.TopicPartitions {
			v.give(owner{m.MemberID, "", m.ClientID, m.ClientHost}, t.Topic, t.Partitions)
		}
	}
	return Refused("group "+group, g.ErrorCode, g.ErrorMessage)
}

// streams gives each member the partitions that its active tasks read.
func (v *groupView) streams(ctx context.Context, a *App, group string) error {
	resp, err := Ask[*kmsg.StreamsGroupDescribeResponse](ctx, a,
		&kmsg.StreamsGroupDescribeRequest{Groups: []string{group}})
	if err != nil || len(resp.Groups) == 0 {
		return err
	}
	g, sources := &resp.Groups[0], map[string][]string{}
	v.state, v.members = g.State, len(g.Members)
	if g.Topology != nil {
		for _, s := range g.Topology.Subtopologies {
			sources[s.SubtopologyID] = slices.Clone(s.SourceTopics)
			for _, t := range s.RepartitionSourceTopics {
				sources[s.SubtopologyID] = append(sources[s.SubtopologyID], t.Topic)
			}
		}
	}
	for _, m := range g.Members {
		for _, tasks := range m.Assignment.ActiveTasks {
			for _, topic := range sources[tasks.SubtopologyID] {
				v.give(owner{m.MemberID, deref(m.InstanceID), m.ClientID, m.ClientHost}, topic, tasks.Partitions)
			}
		}
	}
	return Refused("group "+group, g.ErrorCode, g.ErrorMessage)
}

// positions are a group's commits. Of a share group they are its start offsets; it may be done with records
// behind those, so its lags are the broker's, −1 where that does not know.
func (a *App) positions(ctx context.Context, group string, v *groupView) (at, lags map[place]int64, err error) {
	if !v.shared {
		at, err = a.committed(ctx, group)
		return at, nil, err
	}
	resp, err := Ask[*kmsg.DescribeShareGroupOffsetsResponse](ctx, a, &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}})
	if err != nil || len(resp.Groups) == 0 {
		return nil, nil, err
	}
	g := &resp.Groups[0]
	at, lags = map[place]int64{}, map[place]int64{}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			where := place{t.Topic, p.Partition}
			if lags[where] = -1; p.ErrorCode == 0 && p.StartOffset >= 0 {
				at[where], lags[where] = p.StartOffset, p.Lag
			}
		}
	}
	return at, lags, Refused("offsets of "+group, g.ErrorCode, g.ErrorMessage)
}
