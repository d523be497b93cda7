package engine

import (
	"strconv"
	"strings"
	"time"

	"millrace/engine/group"
	"millrace/engine/group/consumer"
	"millrace/internal/clock"
	"millrace/raftmeta"
)

// serves says whether groups of a protocol are served (group.coordinator.rebalance.protocols).
func (k *cluster) serves(protocol string) bool {
	return contains(k.text("group.coordinator.rebalance.protocols"), protocol)
}

// text is a setting that the broker was started with.
func (k *cluster) text(name string) string {
	s, _ := k.configs.Value(raftmeta.Empty(), name)
	return s
}

func contains(list, word string) bool { return strings.Contains(","+list+",", ","+word+",") }

// consumerGroups are the options of consumer groups.
func (c *Core) consumerGroups() group.ConsumerOptions {
	millis := func(name string) time.Duration { return clock.Millis(c.setting(name)) }
	bounded := func(what string) group.Bounded {
		return group.Bounded{
			Default: millis("group.consumer." + what),
			Min:     millis("group.consumer.min." + what),
			Max:     millis("group.consumer.max." + what),
		}
	}
	policy := strings.ToLower(c.text("group.consumer.migration.policy"))
	o := group.ConsumerOptions{
		MaxSize:            int(c.setting("group.consumer.max.size")),
		Assignors:          strings.Split(c.text("group.consumer.assignors"), ","),
		SessionTimeout:     bounded("session.timeout.ms"),
		HeartbeatInterval:  bounded("heartbeat.interval.ms"),
		AssignmentInterval: bounded("assignment.interval.ms"),
		RegexRefresh:       millis("group.consumer.regex.refresh.interval.ms"),
		Upgrade:            policy == "upgrade" || policy == "bidirectional",
		Downgrade:          policy == "downgrade" || policy == "bidirectional",
		Config:             c.consumerConfig,
	}
	if c.serves("consumer") {
		o.Catalog = c.catalog
	}
	return o
}

// catalog is all topics, as group coordinators match them with regexes.
func (c *Core) catalog() consumer.Catalog {
	img := c.topics.image
	return consumer.Catalog{Version: int64(img.Index()), Names: func(yield func(string) bool) {
		for _, t := range img.Topics() {
			if !yield(t.Name) {
				return
			}
		}
	}}
}

// consumerConfig is what is set for a consumer group now. The assignment interval can be changed for all.
func (c *Core) consumerConfig(name string) (set group.GroupConfig) {
	const interval = "consumer.assignment.interval.ms"
	own := c.topics.image.Configs(raftmeta.Resource{Type: raftmeta.ResourceGroup, Name: name})
	set.SessionTimeout = millisOf(own, "consumer.session.timeout.ms")
	set.HeartbeatInterval = millisOf(own, "consumer.heartbeat.interval.ms")
	if set.AssignmentInterval = millisOf(own, interval); set.AssignmentInterval == nil {
		g := &c.groups
		if g.intervalOf != c.topics.image { // every heartbeat asks
			g.intervalOf = c.topics.image
			g.interval = clock.Millis(c.configs.Int64(c.topics.image, "group."+interval))
		}
		set.AssignmentInterval = &g.interval
	}
	return set
}

// millisOf is a time of a group's configs, nil if it is not set.
func millisOf(own *raftmeta.Configs, name string) *time.Duration {
	if s, ok := own.Get(name); ok {
		if n, err := strconv.ParseInt(s, 10, 64); err == nil {
			d := clock.Millis(n)
			return &d
		}
	}
	return nil
}
