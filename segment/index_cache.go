package segment

import (
	"time"

	"millrace/internal/clock"
	"millrace/internal/list"
	"millrace/segment/beside"
	"millrace/segment/checksum"
)

// Consumers go round their partitions, so a cache that lacks room for one table of the round serves none. Tables
// therefore stay for as long as they are used. docs/decisions/0072-tables-in-use.md

const (
	// idleTables is how many bytes of tables stay without use: those of 64 GB of logs.
	idleTables = 16 << 20
	// tablesShare is the part of a core's memory that those in use may take beside it.
	tablesShare = 16
	// A table is in use for so long after a reading. In any case it stays until that has had its turn.
	tablesUsed, tablesFresh = time.Minute, 100 * time.Millisecond
)

// tableCache has the tables of a core's segments.
type tableCache struct {
	all               list.List[segReads] // least recently used first
	bytes, idle, most int64
	late              map[*seg][]checksum.Piece // filed while a job loads
}

// segTables is its entry for one segment.
type segTables struct {
	loaded  *beside.Tables
	earlier *beside.Aborts // for readers of earlier segments, which do not load its tables
	counted int64          // bytes
	used    clock.Instant
	cached  list.Elem[segReads]
}

func newTableCache(memory int64) tableCache {
	return tableCache{idle: idleTables, most: max(idleTables, memory/tablesShare), late: map[*seg][]checksum.Piece{}}
}

func (c *tableCache) keep(x *segReads, t *beside.Tables, now clock.Instant) {
	x.loaded = t
	c.count(x)
	c.renew(x, now)
}

func (c *tableCache) keepEarlier(x *segReads, a *beside.Aborts, now clock.Instant) {
	x.earlier = a
	c.count(x)
	c.renew(x, now)
}

// count is called when tables have changed.
func (c *tableCache) count(x *segReads) {
	n := int64(0)
	if x.loaded != nil {
		n += x.loaded.Bytes()
	}
	if x.earlier != nil {
		n += x.earlier.Bytes()
	}
	c.bytes, x.counted = c.bytes+n-x.counted, n
}

// use notes a reading. False: there are no tables.
func (c *tableCache) use(x *segReads, now clock.Instant) bool {
	if x.cached.In() {
		c.renew(x, now)
	}
	return x.loaded != nil
}

func (c *tableCache) renew(x *segReads, now clock.Instant) {
	x.used = now
	c.all.Renew(x, &x.cached)
}

func (c *tableCache) drop(x *segReads) {
	if x.cached.In() {
		c.all.Remove(&x.cached)
		c.bytes -= x.counted
		x.segTables = segTables{}
	}
}

// trim leaves the tables of readings that wait for bytes: else they could have the one or the other for ever.
func (c *tableCache) trim(now clock.Instant) {
	for c.bytes > c.idle {
		x := c.all.First()
		switch since := now.Sub(x.used); {
		case since < tablesFresh, since < tablesUsed && c.bytes <= c.most:
			return
		case len(x.waiting) > 0:
			c.use(x, now)
		default:
			c.drop(x)
		}
	}
}
