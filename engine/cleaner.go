package engine

import (
	"math"
	"strconv"

	"millrace/internal/clock"
	"millrace/segment"
)

// configureStorage hands settings that may change while the broker runs to storage: those of
// the log cleaner, how fast partitions are copied, and how long producers are remembered.
func (c *Core) configureStorage() {
	if c.shard == nil { // a core that is tested without storage
		return
	}
	img := c.topics.image
	number := func(name string, otherwise float64) float64 {
		s, _ := c.configs.Value(img, name)
		f, err := strconv.ParseFloat(s, 64)
		if err != nil || math.IsNaN(f) {
			return otherwise
		}
		return f
	}
	c.shard.ForgetProducers(c.configs.Int64(img, "producer.id.expiration.ms"),
		clock.Millis(c.configs.Int64(img, "producer.id.expiration.check.interval.ms")))
	c.shard.LimitRelocations(c.configs.Limit(img, "replica.alter.log.dirs.io.max.bytes.per.second"))
	d := segment.DefaultCleaner()
	c.shard.ConfigureCleaner(segment.CleanerConfig{
		Disabled:       !c.configs.Bool(img, "log.cleaner.enable"),
		Threads:        int(c.configs.Int64(img, "log.cleaner.threads")),
		DedupeBytes:    c.configs.Int64(img, "log.cleaner.dedupe.buffer.size"),
		LoadFactor:     number("log.cleaner.io.buffer.load.factor", d.LoadFactor),
		BufferBytes:    int(c.configs.Int64(img, "log.cleaner.io.buffer.size")),
		BytesPerSecond: number("log.cleaner.io.max.bytes.per.second", d.BytesPerSecond),
		BackoffMillis:  c.configs.Int64(img, "log.cleaner.backoff.ms"),
	})
}
