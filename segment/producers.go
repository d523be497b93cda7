package segment

import (
	"time"

	"millrace/internal/clock"
	"millrace/segment/producer"
)

// producerBudget is that of a shard's logs.
type producerBudget struct {
	producer.Budget
	warned    uint64 // of so many that were evicted while active
	warnAfter clock.Instant
}

// producersTurn keeps them within it, and says once a minute if that may cost idempotence.
func (s *Shard) producersTurn() {
	b := &s.producers
	b.Trim(min(s.retention.wall, s.now.Wall)) // a clock that has jumped ahead makes nobody silent
	if st := b.Stats(); st.EvictedActive > b.warned && s.now.Mono >= b.warnAfter {
		s.log.Warn("too many producer ids: some were forgotten whose retries would be duplicates",
			"forgotten", st.EvictedActive-b.warned, "held", st.Bytes, "limit", st.Limit,
			"setting", "producer.memory.bytes", "partition_limit", producer.MaxProducers)
		b.warned, b.warnAfter = st.EvictedActive, s.now.Mono.Add(time.Minute)
	}
}
