package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func groupCommand(a *App) *cobra.Command {
	return Noun("group", "Show, move and delete consumer groups",
		groupList(a), groupDescribe(a), groupSeek(a), groupDelete(a), groupDeleteOffsets(a), groupExplain(a))
}

type groupRow struct {
	Broker   int32  `json:"broker"`
	Group    string `json:"group"`
	Type     string `json:"type,omitempty"`
	Protocol string `json:"protocol_type"`
	State    string `json:"state"`
}

// groupStates are Kafka's words.
var groupStates = []string{"Stable", empty, "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling",
	"NotReady", dead}

func groupList(a *App) *cobra.Command {
	var states []string
	cmd := &cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List groups of all brokers"}
	cmd.Flags().StringSliceVar(&states, "states", nil, "only groups in these states (Stable, Empty, ...)")
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		for _, s := range states {
			if !slices.ContainsFunc(groupStates, func(known string) bool { return strings.EqualFold(s, known) }) {
				return Usage("--states %q: want %s", s, strings.Join(groupStates, ", "))
			}
		}
		req := kmsg.NewPtrListGroupsRequest()
		req.StatesFilter = states
		shards, err := a.sharded(ctx, req)
		if err != nil {
			return err
		}
		rows := []groupRow{}
		var failed []error
		for _, s := range shards {
			if s.Err != nil {
				failed = append(failed, brokerFailed(s))
				continue
			}
			resp := s.Resp.(*kmsg.ListGroupsResponse)
			if err := Refused(fmt.Sprintf("broker %d", s.Meta.NodeID), resp.ErrorCode, nil); err != nil {
				failed = append(failed, err)
			}
			for _, g := range resp.Groups {
				rows = append(rows, groupRow{s.Meta.NodeID, g.Group, g.GroupType, g.ProtocolType, g.GroupState})
			}
		}
		sort.Slice(rows, func(i, j int) bool { return rows[i].Group < rows[j].Group })
		t := NewTable("", "BROKER", "GROUP", "PROTOCOL-TYPE", "STATE")
		for _, r := range rows {
			t.Row(r.Broker, r.Group, orDash(r.Protocol), orDash(r.State))
		}
		if err := a.Show(rows, t); err != nil {
			return err
		}
		if len(failed) > 0 {
			return Failed("%w", errors.Join(failed...))
		}
		return nil
	})
}

func groupDelete(a *App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete GROUP...", Short: "Delete empty groups and their commits",
	}
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		req := kmsg.NewPtrDeleteGroupsRequest()
		req.Groups = args
		shards, err := a.sharded(ctx, req)
		if err != nil {
			return err
		}
		var rows []Status
		for _, s := range shards { // what one coordinator did stands when another has failed
			if s.Err != nil {
				code, message := unanswered(s)
				for _, group := range s.Req.(*kmsg.DeleteGroupsRequest).Groups {
					rows = append(rows, Coded(group, code, message))
				}
				continue
			}
			for _, g := range s.Resp.(*kmsg.DeleteGroupsResponse).Groups {
				rows = append(rows, Coded(g.Group, g.ErrorCode, nil))
			}
		}
		return a.Statuses("GROUP", rows)
	})
}

func groupDeleteOffsets(a *App) *cobra.Command {
	var topics []string
	cmd := &cobra.Command{
		Use:     "delete-offsets GROUP",
		Short:   "Delete a group's commits for topics that it no longer reads",
		Example: "  millrace group delete-offsets billing --topic orders --topic refunds:0,2",
	}
	cmd.Flags().StringArrayVar(&topics, "topic", nil, "TOPIC or TOPIC:PARTITION,... (repeatable)")
	_ = cmd.MarkFlagRequired("topic")
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		want, err := parsePlaces(topics)
		if err != nil {
			return err
		}
		places, err := a.places(ctx, want)
		if err != nil {
			return err
		}
		req := kmsg.NewPtrOffsetDeleteRequest()
		req.Group = args[0]
		for topic, parts := range places {
			t := kmsg.NewOffsetDeleteRequestTopic()
			t.Topic = topic
			for _, p := range parts {
				rp := kmsg.NewOffsetDeleteRequestTopicPartition()
				rp.Partition = p
				t.Partitions = append(t.Partitions, rp)
			}
			req.Topics = append(req.Topics, t)
		}
		resp, err := Ask[*kmsg.OffsetDeleteResponse](ctx, a, req)
		if err != nil {
			return err
		}
		if err := Refused("group "+args[0], resp.ErrorCode, nil); err != nil {
			return err
		}
		var rows []Status
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				rows = append(rows, Coded(fmt.Sprintf("%s/%d", t.Topic, p.Partition), p.ErrorCode, nil))
			}
		}
		sort.Slice(rows, func(i, j int) bool { return rows[i].Name < rows[j].Name })
		return a.Statuses("PARTITION", rows)
	})
}

const (
	dead  = "Dead"
	empty = "Empty"
)

// committed asks for a group's commits, all of them.
func (a *App) committed(ctx context.Context, group string) (map[place]int64, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group = group // v0 to v7; above, the list
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	req.Groups = append(req.Groups, g)
	resp, err := Ask[*kmsg.OffsetFetchResponse](ctx, a, req)
	if err != nil {
		return nil, err
	}
	out := make(map[place]int64)
	if err := Refused("commits of "+group, resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	for _, g := range resp.Groups {
		if err := Refused("commits of "+group, g.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Offset >= 0 {
					out[place{t.Topic, p.Partition}] = p.Offset
				}
			}
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.Offset >= 0 {
				out[place{t.Topic, p.Partition}] = p.Offset
			}
		}
	}
	return out, nil
}
