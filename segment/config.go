package segment

import "math"

// LogConfig is the part of a topic's configuration that storage obeys.
type LogConfig struct {
	SegmentBytes    int64 // segment.bytes
	SegmentMillis   int64 // segment.ms
	SegmentJitter   int64 // segment.jitter.ms: segments roll up to so much sooner
	IndexBytes      int64 // segment.index.bytes: the largest .index file
	IndexInterval   int64 // index.interval.bytes
	RetentionBytes  int64 // retention.bytes, −1: no limit
	RetentionMillis int64 // retention.ms, −1: no limit
	Delete          bool  // cleanup.policy has delete: retention applies

	Compact               bool    // cleanup.policy has compact
	DirtyRatio            float64 // min.cleanable.dirty.ratio
	MinLagMillis          int64   // min.compaction.lag.ms
	MaxLagMillis          int64   // max.compaction.lag.ms
	DeleteRetentionMillis int64   // delete.retention.ms

	// OfConsumers: its records say how far consumers are. They are no reason to read old data slowly, or a consumer
	// would be slowed for the sake of its own commits.
	OfConsumers bool
}

// DefaultConfig is Kafka's.
func DefaultConfig() LogConfig {
	return LogConfig{
		SegmentBytes:    1 << 30,
		SegmentMillis:   7 * 24 * 3600 * 1000,
		IndexBytes:      10 << 20,
		IndexInterval:   4096,
		RetentionBytes:  -1,
		RetentionMillis: 7 * 24 * 3600 * 1000,
		Delete:          true,

		DirtyRatio:            0.5,
		MaxLagMillis:          math.MaxInt64,
		DeleteRetentionMillis: 24 * 3600 * 1000,
	}
}
