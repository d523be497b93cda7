package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/cli/balance"
)

// mover plans reassignments, and carries them out.
type mover struct {
	*App
	execute  bool
	throttle int64
	least    int
	drained  []int32 // none: all are balanced
	progress io.Writer
}

func (m *mover) command(cmd *cobra.Command, run func(ctx context.Context, args []string) error) *cobra.Command {
	cmd.Long = cmd.Short + ".\nIt shows the plan; with --execute it plans anew, by the sizes of the moment, carries " +
		"that out and waits.\nThen all partitions get their preferred leaders. Ctrl-C ends the wait, not the moves."
	cmd.Flags().BoolVar(&m.execute, "execute", false, "carry the plan out")
	cmd.Flags().Int64Var(&m.throttle, "throttle", 0, "bytes a second that each broker copies meanwhile (0: no limit)")
	return m.Open(cmd, func(ctx context.Context, args []string) error {
		defer m.close()
		m.progress = cmd.ErrOrStderr()
		return run(ctx, args)
	})
}

func clusterBalance(a *App) *cobra.Command {
	m := &mover{App: a}
	cmd := &cobra.Command{Use: "balance", Short: "Even out replicas, bytes and leaders over the brokers"}
	cmd.Flags().IntVar(&m.least, "replicas", 0, "add replicas to partitions that have fewer")
	return m.command(cmd, func(ctx context.Context, _ []string) error { return m.run(ctx) })
}

func clusterDrain(a *App) *cobra.Command {
	m := &mover{App: a}
	cmd := &cobra.Command{Use: "drain NODE...", Short: "Move all replicas away from brokers"}
	return m.command(cmd, func(ctx context.Context, args []string) error {
		for _, arg := range args {
			id, err := nodeID(arg)
			if err != nil {
				return err
			}
			m.drained = append(m.drained, id)
		}
		return m.run(ctx)
	})
}

func (m *mover) run(ctx context.Context) error {
	if now, err := m.moving(ctx); err != nil {
		return err
	} else if len(now) > 0 {
		return Failed("%d partitions are being reassigned: wait for them", len(now))
	}
	l, err := m.layout(ctx)
	if err == nil && len(m.drained) > 0 {
		err = m.seesAll(ctx, l)
	}
	if err != nil {
		return err
	}
	moves, err := m.plan(l)
	if err != nil {
		return err
	}
	t, bytes := NewTable("", "TOPIC", "PARTITION", "FROM", "TO", "BYTES-TO-COPY"), int64(0)
	for _, p := range moves {
		t.Row(p.Topic, p.Index, p.From, p.To, p.Moved())
		bytes += p.Moved()
	}
	fmt.Fprintf(m.progress, "%d partitions change, %d bytes are to be copied\n", len(moves), bytes)
	if err := m.Show(moves, t); err != nil || !m.execute {
		fmt.Fprintln(m.progress, "nothing was done: --execute does it")
		return err
	}
	during, after, err := m.throttles(ctx, l, moves)
	if err != nil {
		return err
	}
	var refusal error // of some moves: the others are waited for, and the throttle goes
	for _, step := range []func() error{
		func() error { return m.limit(ctx, during) },
		func() error { refusal = m.reassign(ctx, moves); return nil },
		func() error { return m.await(ctx, len(moves)) },
		func() error { return m.limit(ctx, after) },
	} {
		if err := step(); err != nil {
			m.tellUndo(after)
			return cmp.Or(refusal, err)
		}
	}
	if refusal == nil {
		refusal = m.arrived(ctx, moves)
	}
	return cmp.Or(refusal, m.elect(ctx))
}

// elect has the preferred replicas lead. Where one cannot, the moves are done all the same.
func (m *mover) elect(ctx context.Context) error {
	resp, err := Ask[*kmsg.ElectLeadersResponse](ctx, m.App, &kmsg.ElectLeadersRequest{TimeoutMillis: m.millis()})
	if err != nil {
		return err
	}
	left, why := 0, int16(0)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 && p.ErrorCode != kerr.ElectionNotNeeded.Code {
				left, why = left+1, p.ErrorCode
			}
		}
	}
	if left > 0 {
		fmt.Fprintf(m.progress, "%d partitions are not led by their preferred replica: %s\n", left, codeName(why))
	}
	return Refused("the election of preferred leaders", resp.ErrorCode, nil)
}

// tellUndo prints the commands that do what was left undone. A later run would take the throttles for an operator's.
func (m *mover) tellUndo(after configChanges) {
	if len(after) > 0 {
		fmt.Fprintln(m.progress, "throttles may stay set; this puts them back:")
	}
	for _, r := range after {
		of := strings.ToLower(r.ResourceType.String()) + " " + r.ResourceName
		for _, c := range r.Configs {
			if c.Op == kmsg.IncrementalAlterConfigOpDelete {
				fmt.Fprintf(m.progress, "  millrace config delete %s %s\n", of, c.Name)
			} else {
				fmt.Fprintf(m.progress, "  millrace config set %s '%s=%s'\n", of, c.Name, *c.Value)
			}
		}
	}
}

func (m *mover) plan(l *layout) ([]*balance.Partition, error) {
	for _, id := range m.drained {
		if l.broker(id) == nil && !slices.ContainsFunc(l.parts,
			func(p *balance.Partition) bool { return slices.Contains(p.From, id) }) {
			return nil, Failed("there is no broker %d", id)
		}
	}
	var brokers []balance.Broker
	for _, b := range l.Brokers {
		switch {
		case slices.Contains(m.drained, b.ID) || b.Fenced && b.Replicas == 0:
		case b.Fenced:
			return nil, Failed("broker %d is fenced: start it, or name it among those to drain", b.ID)
		default:
			brokers = append(brokers, balance.Broker{ID: b.ID, Rack: b.Rack})
		}
	}
	plan, err := balance.Place(brokers, l.parts, m.least)
	if err != nil {
		return nil, Failed("%w: add a broker first", err)
	}
	if len(m.drained) == 0 {
		plan.Replicas()
	}
	plan.Leaders()
	same := func(p *balance.Partition) bool { return slices.Equal(p.From, p.To) }
	return slices.DeleteFunc(append([]*balance.Partition{}, l.parts...), same), nil
}

type configChanges = []kmsg.IncrementalAlterConfigsRequestResource

// throttles are the changes that set Kafka's throttles, and those that put back what an operator had set.
func (m *mover) throttles(ctx context.Context, l *layout, moves []*balance.Partition) (
	during, after configChanges, err error) {
	if m.throttle <= 0 {
		return nil, nil, nil
	}
	add := func(kind kmsg.ConfigResourceType, own kmsg.ConfigSource, of, name, value string) {
		names := []string{"leader.replication.throttled." + name, "follower.replication.throttled." + name}
		rows, failed := m.describeConfigs(ctx, kind, of, names)
		err = cmp.Or(err, failed)
		set := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: of}
		back := set
		for _, name := range names {
			change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
			set.Configs, change.Op = append(set.Configs, change), kmsg.IncrementalAlterConfigOpDelete
			for _, r := range rows {
				if r.Name == name && r.Source == own.String() {
					change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, &r.Value
				}
			}
			back.Configs = append(back.Configs, change)
		}
		during, after = append(during, set), append(after, back)
	}
	for _, b := range l.Brokers {
		if !b.Fenced {
			add(kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicBrokerConfig, fmt.Sprint(b.ID), "rate",
				fmt.Sprint(m.throttle))
		}
	}
	for i, p := range moves {
		if i == 0 || p.Topic != moves[i-1].Topic {
			add(kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig, p.Topic, "replicas", "*")
		}
	}
	return during, after, err
}

func (m *mover) limit(ctx context.Context, changes configChanges) error {
	if changes == nil {
		return nil
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: changes}
	resp, err := Ask[*kmsg.IncrementalAlterConfigsResponse](ctx, m.App, req)
	for i := 0; err == nil && i < len(resp.Resources); i++ {
		if r := resp.Resources[i]; r.ErrorCode != 0 {
			err = Refused("the throttle of "+r.ResourceName, r.ErrorCode, r.ErrorMessage)
		}
	}
	return err
}

func (m *mover) reassign(ctx context.Context, moves []*balance.Partition) error {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for i, p := range moves {
		if i == 0 || p.Topic != moves[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: p.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p.Index, Replicas: p.To})
	}
	resp, err := Ask[*kmsg.AlterPartitionAssignmentsResponse](ctx, m.App, req)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 && p.ErrorCode != kerr.NoReassignmentInProgress.Code { // too late to cancel
				return Refused(fmt.Sprint(t.Topic, "/", p.Partition), p.ErrorCode, p.ErrorMessage)
			}
		}
	}
	return Refused("the reassignment", resp.ErrorCode, resp.ErrorMessage)
}
