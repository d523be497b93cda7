package cli

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/cli/balance"
)

type moveRow struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`
}

// listMoves asks which partitions are being reassigned.
func listMoves(ctx context.Context, a *App) ([]moveRow, error) {
	resp, err := Ask[*kmsg.ListPartitionReassignmentsResponse](ctx, a, kmsg.NewPtrListPartitionReassignmentsRequest())
	if err != nil {
		return nil, err
	}
	rows := []moveRow{}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			rows = append(rows, moveRow{topic.Topic, p.Partition, p.AddingReplicas, p.RemovingReplicas})
		}
	}
	return rows, Refused("reassignments", resp.ErrorCode, resp.ErrorMessage)
}

func clusterMoves(a *App) *cobra.Command {
	cmd := &cobra.Command{Use: "moves", Short: "Show the partitions that are being reassigned, or cancel that"}
	cancel := cmd.Flags().Bool("cancel", false, "leave them with the replicas that they had")
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		rows, err := listMoves(ctx, a)
		var back []*balance.Partition // no replicas to go to: that cancels (KIP-455)
		t := NewTable("", "TOPIC", "PARTITION", "ADDING", "REMOVING")
		for _, r := range rows {
			back = append(back, &balance.Partition{Topic: r.Topic, Index: r.Partition})
			t.Row(r.Topic, r.Partition, ids(r.Adding), ids(r.Removing))
		}
		if *cancel && len(back) > 0 {
			err = (&mover{App: a}).reassign(ctx, back)
		}
		if err != nil {
			return err
		}
		return a.Show(rows, t)
	})
}
