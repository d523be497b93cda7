package engine

import (
	"time"

	"millrace/engine/admin"
	"millrace/engine/group"
	shares "millrace/engine/group/share"
	"millrace/internal/clock"
	"millrace/protocol"
	"millrace/raftmeta"
)

// groupCoordinator coordinates the groups whose partition of __consumer_offsets is on this core.
type groupCoordinator struct {
	coordinator
	rules   *group.Coordinator
	streams streamsGroups

	interval   time.Duration   // group.consumer.assignment.interval.ms
	intervalOf *raftmeta.Image // that says so
}

func (g *groupCoordinator) init(c *Core) {
	g.streams.init(c)
	g.rules = newGroupRules(c)
	g.topic, g.Runtime = admin.OffsetsTopic, c.runtimeOf(admin.OffsetsTopic, g.rules)
}

// groupMemoryPart of the memory is what groups may hold, if it is not said.
const groupMemoryPart = 8

func newGroupRules(c *Core) *group.Coordinator {
	gc := &c.cfg.Groups
	memory := gc.MemoryBytes
	if memory == 0 {
		memory = c.cfg.MemoryBytes / groupMemoryPart
	}
	return group.New(group.Options{
		MinSessionTimeout: time.Duration(gc.MinSessionTimeoutMs) * time.Millisecond,
		MaxSessionTimeout: time.Duration(gc.MaxSessionTimeoutMs) * time.Millisecond,
		InitialDelay:      time.Duration(gc.InitialRebalanceDelayMs) * time.Millisecond,
		MaxSize:           int(gc.MaxSize),
		OffsetMetadataMax: int(gc.OffsetMetadataMaxBytes),
		OffsetsRetention:  clock.Millis(int64(gc.OffsetsRetentionMinutes) * 60_000),
		CommitTimeout:     c.commitTimeout(),
		RetentionCheck:    clock.Millis(gc.OffsetsRetentionCheckMs),
		BatchMax:          func() int { return c.batchMax(c.topics.byName[admin.OffsetsTopic]) },
		Memory:            int(memory) / max(c.cfg.Journals, 1), // cores that have groups
		Seed:              c.cfg.Seed + uint64(c.id),
		Topics:            imageTopics{c},
		Consumer:          c.consumerGroups(),
		Kinds:             []group.Kind{shares.Kind(c.shareGroupOptions()), c.groups.streams.Kind()},
		Log:               c.log,
	})
}

// imageTopics resolves topics for the coordinator from the core's image.
type imageTopics struct{ c *Core }

// ByID is part of group.Topics.
func (t imageTopics) ByID(id protocol.TopicID) (string, int32, bool) {
	top := t.c.topics.image.TopicByID(id)
	if top == nil {
		return "", 0, false
	}
	return top.Name, int32(len(top.Partitions)), true
}

// ByName is part of group.Topics.
func (t imageTopics) ByName(name string) (protocol.TopicID, int32, bool) {
	top := t.c.topics.image.Topic(name)
	if top == nil {
		return protocol.TopicID{}, 0, false
	}
	return top.ID, int32(len(top.Partitions)), true
}
