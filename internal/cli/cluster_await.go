package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/cli/balance"
)

const (
	awaitEvery = 300 * time.Millisecond
	stallAfter = 5 * time.Second // without progress, the reasons are looked for
)

// ErrMovesCancelled is in the error of a command whose reassignments somebody else has ended.
var ErrMovesCancelled = errors.New("their moves were cancelled or changed")

// moving are the partitions that are being reassigned.
func (m *mover) moving(ctx context.Context) (map[place]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	rows, err := listMoves(ctx, m.App)
	all := map[place]bool{}
	for _, r := range rows {
		all[place{r.Topic, r.Partition}] = true
	}
	return all, err
}

// await returns when no partition is being reassigned, and tells what holds that up.
func (m *mover) await(ctx context.Context, all int) error {
	began, told := time.Now(), ""
	for left, looked := -1, began; left != 0; {
		select {
		case <-ctx.Done():
			return Failed("the moves go on: see millrace cluster moves")
		case <-time.After(awaitEvery):
		}
		switch now, err := m.moving(ctx); {
		case err != nil:
			fmt.Fprintln(m.progress, err)
		case len(now) != left:
			left, looked = len(now), time.Now()
			fmt.Fprintf(m.progress, "%d of %d partitions done after %v\n", all-left, all,
				time.Since(began).Round(time.Second))
		case time.Since(looked) > stallAfter:
			if why := m.stalls(ctx, now); why != told {
				told = why
				fmt.Fprint(m.progress, why)
			}
			looked = time.Now()
		}
	}
	return nil
}

// eachPartition visits all that the metadata has, with the brokers that run.
func (m *mover) eachPartition(ctx context.Context,
	visit func(at place, p *kmsg.MetadataResponseTopicPartition, runs map[int32]bool)) error {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	meta, err := m.metadata(ctx, nil, true)
	if err != nil {
		return err
	}
	runs := map[int32]bool{}
	for _, b := range meta.Brokers {
		runs[b.NodeID] = true
	}
	for _, t := range meta.Topics {
		for i := range t.Partitions {
			visit(place{deref(t.Topic), t.Partitions[i].Partition}, &t.Partitions[i], runs)
		}
	}
	return nil
}

// stalls says, a line for each reason, why moves may not end by themselves.
func (m *mover) stalls(ctx context.Context, moving map[place]bool) string {
	by := map[string][]place{}
	_ = m.eachPartition(ctx, func(at place, p *kmsg.MetadataResponseTopicPartition, runs map[int32]bool) {
		if !moving[at] {
			return
		}
		if p.Leader < 0 {
			by["no leader to copy from"] = append(by["no leader to copy from"], at)
		}
		for _, id := range p.Replicas {
			if why := fmt.Sprintf("broker %d does not run", id); !runs[id] && !slices.Contains(m.drained, id) {
				by[why] = append(by[why], at)
			}
		}
	}) // it is asked again
	var lines strings.Builder
	for _, why := range slices.Sorted(maps.Keys(by)) {
		fmt.Fprintf(&lines, "%s: %d partitions, such as %s/%d\n", why, len(by[why]), by[why][0].topic,
			by[why][0].partition)
	}
	return lines.String()
}

// arrived is an error unless the partitions have the replicas of the plan: somebody may have cancelled the moves.
// The broker that is asked may be the last to hear of them.
func (m *mover) arrived(ctx context.Context, moves []*balance.Partition) error {
	to := map[place][]int32{}
	for _, p := range moves {
		to[place{p.Topic, p.Index}] = p.To
	}
	for late := time.Now().Add(stallAfter); ; time.Sleep(awaitEvery) {
		astray := 0
		err := m.eachPartition(ctx, func(at place, p *kmsg.MetadataResponseTopicPartition, _ map[int32]bool) {
			if want, planned := to[at]; planned && !slices.Equal(want, p.Replicas) {
				astray++
			}
		})
		if err != nil || astray == 0 {
			return err
		}
		if time.Now().After(late) {
			return Failed("%d partitions are not where they were to go: %w", astray, ErrMovesCancelled)
		}
	}
}
