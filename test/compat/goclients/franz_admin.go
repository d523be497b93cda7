package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

type franzAdmin struct {
	*kadm.Client
	topic, group string
}

func (f franz) administer(topic, group string) (administrator, error) {
	cl, err := f.open()
	if err != nil {
		return nil, err
	}
	return franzAdmin{kadm.NewClient(cl), topic, group}, nil
}

func (a franzAdmin) create(ctx context.Context, partitions int, retention string) error {
	created, err := a.CreateTopic(ctx, int32(partitions), 1, map[string]*string{"retention.ms": &retention}, a.topic)
	if err == nil && int(created.NumPartitions) != partitions {
		err = fmt.Errorf("%+v", created)
	}
	return err
}

func (a franzAdmin) retention(ctx context.Context) (string, error) {
	rs, err := a.DescribeTopicConfigs(ctx, a.topic)
	if err != nil {
		return "", err
	}
	r, err := rs.On(a.topic, nil)
	for _, c := range r.Configs {
		if c.Key == "retention.ms" {
			return c.MaybeValue(), err
		}
	}
	return "", errors.Join(err, errors.New("no retention.ms"))
}

func (a franzAdmin) retain(ctx context.Context, retention string) error {
	change := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "retention.ms", Value: &retention}}
	all, err := a.AlterTopicConfigs(ctx, change, a.topic)
	for _, r := range all {
		err = errors.Join(err, r.Err)
	}
	return err
}

func (a franzAdmin) widen(ctx context.Context, partitions int) error {
	_, err := a.UpdatePartitions(ctx, partitions, a.topic)
	return err
}

func (a franzAdmin) partitions(ctx context.Context) (int, error) {
	all, err := a.ListTopics(ctx)
	return len(all[a.topic].Partitions), err
}

func (a franzAdmin) remove(ctx context.Context) error {
	_, err := a.DeleteTopic(ctx, a.topic)
	return err
}

func (a franzAdmin) committed(ctx context.Context) (offsets [4]int64, err error) {
	kept, err := a.FetchOffsets(ctx, a.group)
	for p := range offsets {
		o, _ := kept.Lookup(a.topic, int32(p))
		offsets[p] = o.At
	}
	return offsets, err
}

func (a franzAdmin) members(ctx context.Context) (string, error) {
	all, err := a.DescribeGroups(ctx, a.group)
	g := all[a.group]
	return fmt.Sprint(g.State, " ", len(g.Members)), err
}

func (a franzAdmin) listed(ctx context.Context) (bool, error) {
	all, err := a.ListGroups(ctx)
	return slices.Contains(all.Groups(), a.group), err
}

func (a franzAdmin) reset(ctx context.Context, offset int64) error {
	var to kadm.Offsets
	to.AddOffset(a.topic, 0, offset, -1)
	return a.CommitAllOffsets(ctx, a.group, to)
}

func (a franzAdmin) removeGroup(ctx context.Context) error {
	_, err := a.DeleteGroups(ctx, a.group)
	return err
}

func (a franzAdmin) more(ctx context.Context) error {
	var cut kadm.Offsets
	cut.AddOffset(a.topic, 1, 4, -1)
	if _, err := a.DeleteRecords(ctx, cut); err != nil {
		return fmt.Errorf("delete records: %w", err)
	}
	start, err := a.ListStartOffsets(ctx, a.topic)
	if o, _ := start.Lookup(a.topic, 1); err != nil || o.Offset != 4 {
		return fmt.Errorf("start after deleting records is %d, want 4: %v", o.Offset, err)
	}
	meta, err := a.BrokerMetadata(ctx)
	if err != nil || meta.Cluster == "" {
		return fmt.Errorf("cluster %+v: %v", meta, err)
	}
	dirs, err := a.DescribeAllLogDirs(ctx, nil)
	if err != nil || len(dirs) == 0 {
		return fmt.Errorf("log dirs %+v: %v", dirs, err)
	}
	return nil
}
