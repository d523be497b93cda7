package engine

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"millrace/engine/admin"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
	"millrace/segment"
)

// newResolver knows what configs are in force on this broker: what it was told, and what it
// runs with where nobody said it.
func newResolver(cfg *Config) *configdef.Resolver {
	static := maps.Clone(cfg.Static)
	runs := running(cfg)
	if static == nil {
		static = map[string]string{}
	}
	if static["node.id"]+static["broker.id"] != "" { // the one is the other's older name
		static["node.id"], static["broker.id"] = runs["node.id"], runs["broker.id"]
	}
	for name := range static {
		// Not as it was written: directories are absolute, listeners have names, and open
		// files may allow fewer connections.
		if v, ok := runs[name]; ok && slices.Contains(rewritten, name) {
			static[name] = v
		}
		delete(runs, name)
	}
	r := configdef.NewResolver(cfg.NodeID, static)
	r.Running, r.Unflushed = runs, cfg.Durability != segment.Fsync
	r.Clustered = cfg.Cluster.Size > 0
	return r
}

// rewritten are settings that are shown as the broker understood them.
var rewritten = []string{"log.dirs", "log.dir", "listeners", "advertised.listeners", "max.connections"}

// running are the settings that the broker was started with, by their names.
func running(cfg *Config) map[string]string {
	g := &cfg.Groups
	runs := map[string]string{
		"process.roles":             "broker,controller",
		"auto.create.topics.enable": strconv.FormatBool(cfg.AutoCreate),
		"delete.topic.enable":       strconv.FormatBool(cfg.DeleteTopicEnable),
	}
	for name, n := range map[string]int64{
		"node.id": int64(cfg.NodeID), "broker.id": int64(cfg.NodeID),
		"socket.request.max.bytes":                  int64(cfg.RequestMaxBytes),
		"connections.max.idle.ms":                   cfg.IdleMillis,
		"max.connections":                           int64(cfg.MaxConnections),
		"max.connections.per.ip":                    int64(cfg.MaxConnectionsPerIP),
		"num.partitions":                            int64(cfg.NumPartitions),
		"log.initial.task.delay.ms":                 cfg.GraceMillis,
		"log.retention.check.interval.ms":           cfg.CheckMillis,
		"fetch.max.bytes":                           int64(cfg.FetchMaxBytes),
		"max.incremental.fetch.session.cache.slots": int64(cfg.SessionSlots),
		"offsets.topic.num.partitions":              int64(cfg.OffsetsPartitions),
		"offsets.topic.segment.bytes":               cfg.OffsetsSegmentBytes,
		"offset.metadata.max.bytes":                 int64(g.OffsetMetadataMaxBytes),
		"offsets.commit.timeout.ms":                 int64(g.CommitTimeoutMs),
		"offsets.topic.compression.codec":           int64(g.Codec),
		"offsets.retention.minutes":                 g.OffsetsRetentionMinutes,
		"offsets.retention.check.interval.ms":       g.OffsetsRetentionCheckMs,
		"group.initial.rebalance.delay.ms":          int64(g.InitialRebalanceDelayMs),
		"group.min.session.timeout.ms":              int64(g.MinSessionTimeoutMs),
		"group.max.session.timeout.ms":              int64(g.MaxSessionTimeoutMs),
		"group.max.size":                            int64(g.MaxSize),
	} {
		runs[name] = strconv.FormatInt(n, 10)
	}
	var dirs, bind, advertised []string
	for _, dir := range cfg.dirs() {
		dirs = append(dirs, admin.LogDir(dir))
	}
	for _, l := range cfg.Listeners {
		bind = append(bind, l.Name+"://"+l.Bind)
		_, port, _ := net.SplitHostPort(l.Bind)
		if l.Port != 0 {
			port = strconv.Itoa(int(l.Port))
		}
		if l.Host != "" || l.Port != 0 {
			advertised = append(advertised, l.Name+"://"+net.JoinHostPort(l.Host, port))
		}
	}
	runs["log.dirs"], runs["log.dir"] = strings.Join(dirs, ","), strings.Join(dirs, ",")
	runs["listeners"] = strings.Join(bind, ",")
	if len(advertised) > 0 {
		runs["advertised.listeners"] = strings.Join(advertised, ",")
	}
	if k := &cfg.Cluster; k.Size > 0 {
		runs["broker.heartbeat.interval.ms"] = strconv.FormatInt(k.Heartbeat.Milliseconds(), 10)
		runs["broker.session.timeout.ms"] = strconv.FormatInt(k.Session.Milliseconds(), 10)
		runs["default.replication.factor"] = strconv.Itoa(min(k.Size, usualReplicas))
		runs["offsets.topic.replication.factor"] = strconv.Itoa(usualReplicas)
	}
	if cfg.Rack != "" {
		runs["broker.rack"] = cfg.Rack
	}
	return runs
}

// setting is a number of the configuration that the broker was started with.
func (k *cluster) setting(name string) int64 { return k.configs.Int64(raftmeta.Empty(), name) }

func (k *cluster) topicConfig(t *raftmeta.Topic) *configdef.TopicConfig {
	return k.configs.Topic(k.topics.image, t)
}

// logConfig is the part of a topic's configuration that storage obeys.
func logConfig(name string, t *configdef.TopicConfig) segment.LogConfig {
	millis := t.SegmentMs
	if t.CleanupCompact { // else what is old could not be compacted in time
		millis = min(millis, max(t.MaxCompactionLagMs, 1))
	}
	cfg := segment.LogConfig{
		SegmentBytes:    int64(t.SegmentBytes),
		SegmentMillis:   millis,
		SegmentJitter:   t.SegmentJitterMs,
		IndexBytes:      int64(t.SegmentIndexBytes),
		IndexInterval:   int64(t.IndexIntervalBytes),
		RetentionBytes:  t.RetentionBytes,
		RetentionMillis: t.RetentionMs,
		Delete:          t.CleanupDelete,

		Compact:               t.CleanupCompact,
		DirtyRatio:            t.MinCleanableDirtyRatio,
		MinLagMillis:          t.MinCompactionLagMs,
		MaxLagMillis:          t.MaxCompactionLagMs,
		DeleteRetentionMillis: t.DeleteRetentionMs,

		OfConsumers: name == admin.OffsetsTopic || name == admin.SharesTopic,
	}
	if name == admin.SharesTopic { // every write counts until its coordinator cuts the log, whatever the defaults are
		cfg.RetentionBytes, cfg.RetentionMillis, cfg.Compact = -1, -1, false
	}
	return cfg
}

// warnOfFlushes names stored configs that would be refused now: they were imported, or set under another durability.
func (b *Broker) warnOfFlushes() error {
	if b.cfg.Durability == segment.Fsync {
		return nil
	}
	img, count, example := b.quorum.Image(), 0, ""
	topics, brokers := img.ConfigResources(raftmeta.ResourceTopic), img.ConfigResources(raftmeta.ResourceBroker)
	for _, r := range append(topics, brokers...) {
		for _, p := range configdef.Flushes(img.Configs(r).Map()) {
			count, example = count+1, p.Name+" of "+cmp.Or(r.Name, "all brokers")
		}
	}
	if count > 0 {
		b.cfg.Log.Warn("configs promise that records are flushed, which durability=write does not do", "configs", count,
			"such_as", example)
	}
	return nil
}
