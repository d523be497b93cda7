package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segmentio/kafka-go"
)

type segmentAdmin struct {
	*kafka.Client
	topic, group string
}

func (segment) administer(topic, group string) (administrator, error) {
	return segmentAdmin{&kafka.Client{Addr: kafka.TCP(bootstrap), Timeout: 20 * time.Second}, topic, group}, nil
}

func (a segmentAdmin) create(ctx context.Context, partitions int, retention string) error {
	created, err := a.CreateTopics(ctx, &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{{
		Topic: a.topic, NumPartitions: partitions, ReplicationFactor: 1,
		ConfigEntries: []kafka.ConfigEntry{{ConfigName: "retention.ms", ConfigValue: retention}}}}})
	if err != nil {
		return err
	}
	return created.Errors[a.topic]
}

func (a segmentAdmin) retention(ctx context.Context) (string, error) {
	d, err := a.DescribeConfigs(ctx, &kafka.DescribeConfigsRequest{Resources: []kafka.DescribeConfigRequestResource{{
		ResourceType: kafka.ResourceTypeTopic, ResourceName: a.topic, ConfigNames: []string{"retention.ms"}}}})
	if err != nil {
		return "", err
	}
	if len(d.Resources) != 1 || len(d.Resources[0].ConfigEntries) != 1 {
		return "", fmt.Errorf("answer %+v", d.Resources)
	}
	return d.Resources[0].ConfigEntries[0].ConfigValue, nil
}

func (a segmentAdmin) retain(ctx context.Context, retention string) error {
	_, err := a.IncrementalAlterConfigs(ctx, &kafka.IncrementalAlterConfigsRequest{
		Resources: []kafka.IncrementalAlterConfigsRequestResource{{
			ResourceType: kafka.ResourceTypeTopic, ResourceName: a.topic,
			Configs: []kafka.IncrementalAlterConfigsRequestConfig{{Name: "retention.ms", Value: retention,
				ConfigOperation: kafka.ConfigOperationSet}}}}})
	return err
}

func (a segmentAdmin) widen(ctx context.Context, partitions int) error {
	grown, err := a.CreatePartitions(ctx, &kafka.CreatePartitionsRequest{
		Topics: []kafka.TopicPartitionsConfig{{Name: a.topic, Count: int32(partitions)}}})
	if err != nil {
		return err
	}
	return grown.Errors[a.topic]
}

func (a segmentAdmin) partitions(ctx context.Context) (int, error) {
	m, err := a.Metadata(ctx, &kafka.MetadataRequest{})
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(m.Topics, func(t kafka.Topic) bool { return t.Name == a.topic })
	if i < 0 {
		return 0, nil
	}
	return len(m.Topics[i].Partitions), nil
}

func (a segmentAdmin) remove(ctx context.Context) error {
	deleted, err := a.DeleteTopics(ctx, &kafka.DeleteTopicsRequest{Topics: []string{a.topic}})
	if err != nil {
		return err
	}
	return deleted.Errors[a.topic]
}

func (a segmentAdmin) committed(ctx context.Context) (offsets [4]int64, err error) {
	kept, err := a.OffsetFetch(ctx, &kafka.OffsetFetchRequest{GroupID: a.group,
		Topics: map[string][]int{a.topic: {0, 1, 2, 3}}})
	if err != nil {
		return offsets, err
	}
	for _, p := range kept.Topics[a.topic] {
		offsets[p.Partition], err = p.CommittedOffset, cmp.Or(err, p.Error)
	}
	return offsets, cmp.Or(kept.Error, err)
}

func (a segmentAdmin) members(ctx context.Context) (string, error) {
	d, err := a.DescribeGroups(ctx, &kafka.DescribeGroupsRequest{GroupIDs: []string{a.group}})
	if err != nil {
		return "", err
	}
	return fmt.Sprint(d.Groups[0].GroupState, " ", len(d.Groups[0].Members)), d.Groups[0].Error
}

func (a segmentAdmin) listed(ctx context.Context) (bool, error) {
	all, err := a.ListGroups(ctx, &kafka.ListGroupsRequest{})
	if err != nil {
		return false, err
	}
	ours := func(g kafka.ListGroupsResponseGroup) bool { return g.GroupID == a.group }
	return slices.ContainsFunc(all.Groups, ours), all.Error
}

func (a segmentAdmin) reset(ctx context.Context, offset int64) error {
	done, err := a.OffsetCommit(ctx, &kafka.OffsetCommitRequest{GroupID: a.group, GenerationID: -1,
		Topics: map[string][]kafka.OffsetCommit{a.topic: {{Offset: offset}}}})
	if err != nil {
		return err
	}
	return done.Topics[a.topic][0].Error
}

func (a segmentAdmin) removeGroup(ctx context.Context) error {
	d, err := a.DeleteGroups(ctx, &kafka.DeleteGroupsRequest{GroupIDs: []string{a.group}})
	if err != nil {
		return err
	}
	return d.Errors[a.group]
}

func (segmentAdmin) more(context.Context) error { return nil }
