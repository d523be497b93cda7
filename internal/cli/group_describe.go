package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sort"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type groupDetail struct {
	Group       string   `json:"group"`
	Coordinator *int32   `json:"coordinator"` // null: not known
	State       string   `json:"state"`
	Balancer    string   `json:"balancer"`
	Members     int      `json:"members"`
	TotalLag    int64    `json:"total_lag"`
	UnknownLags int      `json:"unknown_lags,omitempty"` // partitions that the total leaves out
	Offsets     []lagRow `json:"offsets"`
}

type lagRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Current   *int64 `json:"current_offset"` // null: no commit
	Start     int64  `json:"log_start_offset"`
	End       int64  `json:"log_end_offset"`
	Lag       *int64 `json:"lag"` // null: not known
	Member    string `json:"member_id,omitempty"`
	Instance  string `json:"instance_id,omitempty"`
	Client    string `json:"client_id,omitempty"`
	Host      string `json:"host,omitempty"`
	Error     string `json:"error,omitempty"`
}

func groupDescribe(a *App) *cobra.Command {
	var summary bool
	cmd := &cobra.Command{
		Use: "describe GROUP...", Short: "Show members, commits and lag of groups",
	}
	cmd.Flags().BoolVarP(&summary, "print-summary", "s", false, "the summary only")
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		details := []groupDetail{}
		var tables []*Table
		var failed []error
		for _, group := range args {
			d, err := a.groupDetail(ctx, group)
			var own *Error
			if errors.As(err, &own) && own.Code == ExitUnreachable {
				return err
			}
			if err != nil {
				failed = append(failed, err)
				continue
			}
			if summary {
				d.Offsets = nil
			}
			details = append(details, *d)
			tables = append(tables, groupTables(d, summary)...)
		}
		if err := a.Show(details, tables...); err != nil {
			return err
		}
		return partly(failed, len(args))
	})
}

func groupTables(d *groupDetail, summary bool) []*Table {
	head := NewTable("", "GROUP", "COORDINATOR", "STATE", "BALANCER", "MEMBERS", "TOTAL-LAG")
	total := fmt.Sprint(d.TotalLag)
	if d.UnknownLags > 0 {
		total = ">=" + total
	}
	head.Row(d.Group, numberOrDash(d.Coordinator), d.State, orDash(d.Balancer), d.Members, total)
	if summary {
		return []*Table{head}
	}
	t := NewTable("", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-START-OFFSET", "LOG-END-OFFSET", "LAG",
		"MEMBER-ID", "CLIENT-ID", "HOST")
	for _, r := range d.Offsets {
		lag := numberOrDash(r.Lag)
		if r.Error != "" {
			lag = r.Error
		}
		t.Row(r.Topic, r.Partition, numberOrDash(r.Current), r.Start, r.End, lag,
			orDash(r.Member), orDash(r.Client), orDash(r.Host))
	}
	return []*Table{head, t}
}

func numberOrDash[N int32 | int64](n *N) string {
	if n == nil {
		return "-"
	}
	return fmt.Sprint(*n)
}

// owner is the member that a partition is assigned to.
type owner struct{ member, instance, client, host string }

// short keeps both ends of names that are longer than honest ones: each row has them, and a client may choose 32 KB.
func (o owner) short() owner {
	const end = 256
	for _, name := range []*string{&o.member, &o.instance, &o.client} {
		if s := *name; len(s) > 2*end {
			*name = strings.ToValidUTF8(s[:end]+"…"+s[len(s)-end:], "")
		}
	}
	return o
}

func (a *App) groupDetail(ctx context.Context, group string) (*groupDetail, error) {
	g, err := a.describeGroup(ctx, group)
	if err != nil {
		return nil, err
	}
	commits, lags, err := a.positions(ctx, group, g)
	if err != nil {
		return nil, err
	}
	if g.state == dead && len(commits) == 0 {
		return nil, Failed("group %s does not exist", group)
	}
	places := byTopic(maps.Keys(commits), maps.Keys(lags), maps.Keys(g.owners))
	start, end, err := a.extents(ctx, places)
	if err != nil {
		return nil, err
	}
	d := &groupDetail{
		Group: group, State: g.state, Balancer: g.balancer, Members: g.members,
		Coordinator: g.coordinator, Offsets: []lagRow{},
	}
	for topic, parts := range places {
		for _, p := range parts {
			at := place{topic, p}
			r := lagOf(at, commits, start[at], end[at], g.owners[at].short())
			if lag, told := lags[at]; told && lag >= 0 {
				r.Lag = &lag
			} else if g.shared && r.Current == nil { // it may begin anywhere
				r.Lag = nil
			}
			if r.Lag != nil {
				d.TotalLag += *r.Lag
			} else {
				d.UnknownLags++
			}
			d.Offsets = append(d.Offsets, r)
		}
	}
	sort.Slice(d.Offsets, func(i, j int) bool {
		x, y := &d.Offsets[i], &d.Offsets[j]
		return x.Topic < y.Topic || x.Topic == y.Topic && x.Partition < y.Partition
	})
	return d, nil
}

func lagOf(at place, commits map[place]int64, start, end found, o owner) lagRow {
	r := lagRow{
		Topic: at.topic, Partition: at.partition, Start: start.offset, End: end.offset,
		Member: o.member, Instance: o.instance, Client: o.client, Host: o.host,
	}
	if end.code != 0 {
		r.Error = codeName(end.code)
	}
	current, committed := commits[at]
	if committed {
		r.Current = &current
	}
	if end.code == 0 {
		from := start.offset
		if committed {
			from = max(from, current)
		}
		lag := max(0, end.offset-from)
		r.Lag = &lag
	}
	return r
}

// assigned reads who has which partition; members of other protocols than
// "consumer" carry bytes that are not ours to read.
func assigned(g *kmsg.DescribeGroupsResponseGroup) map[place]owner {
	out := make(map[place]owner)
	if g.ProtocolType != "consumer" {
		return out
	}
	for i := range g.Members {
		m := &g.Members[i]
		var as kmsg.ConsumerMemberAssignment
		if as.ReadFrom(m.MemberAssignment) != nil {
			continue
		}
		for _, t := range as.Topics {
			for _, p := range t.Partitions {
				out[place{t.Topic, p}] = owner{m.MemberID, deref(m.InstanceID), m.ClientID, m.ClientHost}
			}
		}
	}
	return out
}

// coordinator is the node id of a group's coordinator, nil when the brokers do not say.
func (a *App) coordinator(ctx context.Context, group string) *int32 {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKey = group
	req.CoordinatorKeys = []string{group}
	resp, err := Ask[*kmsg.FindCoordinatorResponse](ctx, a, req)
	switch {
	case err != nil:
		return nil
	case len(resp.Coordinators) == 1 && resp.Coordinators[0].ErrorCode == 0:
		return &resp.Coordinators[0].NodeID
	case len(resp.Coordinators) == 0 && resp.ErrorCode == 0:
		return &resp.NodeID
	}
	return nil
}
