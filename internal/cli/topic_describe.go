package cli

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type topicDetail struct {
	topicRow
	PartitionRows []partitionRow `json:"partition_details,omitempty"`
	Configs       []configRow    `json:"configs,omitempty"`
}

type partitionRow struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Epoch     int32   `json:"epoch"`
	Replicas  []int32 `json:"replicas"`
	InSync    []int32 `json:"isr"`
	Start     int64   `json:"log_start_offset"`
	High      int64   `json:"high_watermark"`
	Error     string  `json:"error,omitempty"`
}

func topicDescribe(a *App) *cobra.Command {
	var summary, partitions, configs, all bool
	cmd := &cobra.Command{
		Use:   "describe NAME...",
		Short: "Show topics: summary and partitions, or what the flags name",
	}
	f := cmd.Flags()
	f.BoolVarP(&summary, "print-summary", "s", false, "the summary")
	f.BoolVarP(&partitions, "print-partitions", "p", false, "the partitions")
	f.BoolVarP(&configs, "print-configs", "c", false, "the configs")
	f.BoolVarP(&all, "print-all", "a", false, "everything")
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		if !summary && !partitions && !configs {
			summary, partitions = true, true
		}
		if all {
			summary, partitions, configs = true, true, true
		}
		topics, err := a.topics(ctx, args)
		if err != nil {
			return err
		}
		details := []topicDetail{}
		var tables []*Table
		var failed []error
		for i := range topics {
			d, err := a.topicDetail(ctx, &topics[i], partitions, configs)
			if err != nil {
				failed = append(failed, err)
				continue
			}
			details = append(details, *d)
			if summary {
				tables = append(tables, summaryTable(d.topicRow))
			}
			if partitions {
				tables = append(tables, partitionTable(d.PartitionRows))
			}
			if configs {
				tables = append(tables, configTable("CONFIGS", d.Configs))
			}
		}
		if err := a.Show(details, tables...); err != nil {
			return err
		}
		return partly(failed, len(topics))
	})
}

func (a *App) topicDetail(ctx context.Context, t *kmsg.MetadataResponseTopic, partitions, configs bool) (
	d *topicDetail, err error) {
	if err := topicRefused(t); err != nil {
		return nil, err
	}
	d = &topicDetail{topicRow: describeTopic(t)}
	if partitions {
		if d.PartitionRows, err = a.partitionRows(ctx, t); err != nil {
			return nil, err
		}
	}
	if configs {
		d.Configs, err = a.describeConfigs(ctx, kmsg.ConfigResourceTypeTopic, d.Name, nil)
	}
	return d, err
}

// topicRefused is why there is no metadata of a topic, or nil.
func topicRefused(t *kmsg.MetadataResponseTopic) error {
	if t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return Failed("topic %s does not exist", deref(t.Topic))
	}
	return Refused("topic "+deref(t.Topic), t.ErrorCode, nil)
}

func summaryTable(r topicRow) *Table {
	t := NewTable("SUMMARY", "NAME", "ID", "INTERNAL", "PARTITIONS", "REPLICAS")
	t.Row(r.Name, r.ID, r.Internal, r.Partitions, r.Replicas)
	return t
}

func partitionTable(rows []partitionRow) *Table {
	t := NewTable("PARTITIONS", "PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "LOG-START-OFFSET", "HIGH-WATERMARK")
	for _, r := range rows {
		high := fmt.Sprint(r.High)
		if r.Error != "" {
			high = r.Error
		}
		t.Row(r.Partition, r.Leader, r.Epoch, ids(r.Replicas), ids(r.InSync), r.Start, high)
	}
	return t
}

func ids(list []int32) string { return strings.ReplaceAll(fmt.Sprint(list), " ", ",") }

func (a *App) partitionRows(ctx context.Context, t *kmsg.MetadataResponseTopic) ([]partitionRow, error) {
	name := deref(t.Topic)
	places := map[string][]int32{name: nil}
	for _, p := range t.Partitions {
		places[name] = append(places[name], p.Partition)
	}
	start, end, err := a.extents(ctx, places)
	if err != nil {
		return nil, err
	}
	var rows []partitionRow
	for _, p := range t.Partitions {
		at := place{name, p.Partition}
		r := partitionRow{
			Partition: p.Partition, Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: p.Replicas, InSync: p.ISR,
			Start: start[at].offset, High: end[at].offset,
		}
		if code := end[at].code; code != 0 {
			r.Error = codeName(code)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// place names a partition; comparable, for maps.
type place struct {
	topic     string
	partition int32
}

// found is what ListOffsets says about one place.
type found struct {
	offset, timestamp int64
	code              int16
	message           *string // why its leader did not answer
}

// The special timestamps of ListOffsets.
const (
	latest   int64 = -1
	earliest int64 = -2
)

// extents are the starts and ends of places. An end has the error of its start, too.
func (a *App) extents(ctx context.Context, places map[string][]int32) (start, end map[place]found, err error) {
	if start, err = a.offsets(ctx, places, earliest); err == nil {
		end, err = a.offsets(ctx, places, latest)
	}
	for at, e := range end {
		e.code, e.message = cmp.Or(e.code, start[at].code), cmp.Or(e.message, start[at].message)
		end[at] = e
	}
	return start, end, err
}

// offsets asks each partition's leader for the offset at ts (or latest, earliest).
func (a *App) offsets(ctx context.Context, places map[string][]int32, ts int64) (map[place]found, error) {
	return a.listOffsets(ctx, places, ts, false)
}

func offsetsRequest(places map[string][]int32, ts int64) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	for topic, parts := range places {
		t := kmsg.NewListOffsetsRequestTopic()
		t.Topic = topic
		for _, p := range parts {
			rp := kmsg.NewListOffsetsRequestTopicPartition()
			rp.Partition, rp.Timestamp, rp.CurrentLeaderEpoch = p, ts, -1
			t.Partitions = append(t.Partitions, rp)
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

// listOffsets is offsets, as readers of everything or of committed records see them.
func (a *App) listOffsets(ctx context.Context, places map[string][]int32, ts int64, committed bool) (
	map[place]found, error) {
	req := offsetsRequest(places, ts)
	if committed {
		req.IsolationLevel = 1
	}
	out := make(map[place]found)
	if len(req.Topics) == 0 {
		return out, nil
	}
	shards, err := a.sharded(ctx, req)
	for _, s := range shards {
		if s.Err == nil {
			for _, t := range s.Resp.(*kmsg.ListOffsetsResponse).Topics {
				for _, p := range t.Partitions {
					out[place{t.Topic, p.Partition}] = found{p.Offset, p.Timestamp, p.ErrorCode, nil}
				}
			}
			continue
		}
		if ctx.Err() != nil {
			return nil, Failed("ListOffsets: %v", brokerFailed(s))
		}
		code, message := unanswered(s)
		for _, t := range s.Req.(*kmsg.ListOffsetsRequest).Topics {
			for _, p := range t.Partitions {
				out[place{t.Topic, p.Partition}] = found{-1, -1, code, message}
			}
		}
	}
	return out, err
}

// places fills in every partition where a topic's list is empty; unknown topics
// and partitions are refused.
func (a *App) places(ctx context.Context, want map[string][]int32) (map[string][]int32, error) {
	names := []string{}
	for name := range want {
		names = append(names, name)
	}
	topics, err := a.topics(ctx, names)
	if err != nil {
		return nil, err
	}
	out := make(map[string][]int32)
	for i := range topics {
		t := &topics[i]
		name := deref(t.Topic)
		if err := topicRefused(t); err != nil {
			return nil, err
		}
		for _, p := range want[name] {
			if p < 0 || int(p) >= len(t.Partitions) {
				return nil, Failed("topic %s has no partition %d: it has %d", name, p, len(t.Partitions))
			}
		}
		out[name] = want[name]
		if len(want[name]) == 0 {
			for _, p := range t.Partitions {
				out[name] = append(out[name], p.Partition)
			}
		}
	}
	return out, nil
}

// byTopic has each of some places once, in order.
func byTopic(sets ...iter.Seq[place]) map[string][]int32 {
	places := make(map[string][]int32)
	for _, set := range sets {
		for at := range set {
			places[at.topic] = append(places[at.topic], at.partition)
		}
	}
	for topic, parts := range places {
		slices.Sort(parts)
		places[topic] = slices.Compact(parts)
	}
	return places
}
