package engine

import (
	"time"

	"millrace/engine/conn"
	"millrace/engine/session"
	"millrace/internal/arena"
	"millrace/protocol"
	"millrace/protocol/hot"
)

// A fetch has some 400 bytes of heap for each partition, for as long as it waits and until its answer is out. So a
// core has wide ones of only so many partitions at a time; further ones are told to come again, in ways that
// clients know. docs/decisions/0080-partitions-of-requests.md

const (
	// partitionMemory of a core's memory allows for one partition.
	partitionMemory = 1 << 10
	// nameBytes of topics' names count as one partition, and one allows for heapAnswer of an answer.
	nameBytes, heapAnswer = 256, 512
	// crowdedWait is the longest wait of those beyond half of the limit, so that room comes free.
	crowdedWait = 500 * time.Millisecond
	// fetchThrottle is how long one that is turned away waits, and is told to wait.
	fetchThrottle = 50 * time.Millisecond
)

// mostPartitions is that limit. It also bounds those of cached sessions, and of tasks that are kept for later requests.
func (c *Config) mostPartitions() int { return int(c.MemoryBytes / int64(c.Cores) / partitionMemory) }

// wideFetches counts their partitions. Each kind has the limit to itself: sessions would else keep new ones from
// being made.
type wideFetches struct{ most, full, incremental int }

func (w *wideFetches) crowded() bool { return max(w.full, w.incremental) > w.most }

// open makes the task of a request, with its session if it is admitted.
func (b *fetchTable) open(c *Core, version int16, rq *hot.FetchRequest) *fetchTask {
	width, count := rq.Partitions+(rq.NameBytes+len(rq.RackID))/nameBytes, &b.wide.full
	if !session.IsFull(rq.SessionEpoch) {
		count = &b.wide.incremental
	} else if width >= wideFrom && *count > b.wide.most {
		t := b.turnAway(c, protocol.None)
		t.throttled = true
		return t
	}
	ticket, code := b.sessions.Open(c.now.Mono, version, rq)
	if code != protocol.None {
		return b.take(c, 0, code)
	}
	if width = max(width, ticket.Len()); width >= wideFrom && *count > b.wide.most {
		b.sessions.End(ticket)
		return b.turnAway(c, protocol.InvalidFetchSessionEpoch) // it goes on with a full request
	}
	t := b.take(c, width, protocol.None)
	if t.ticket, t.ticketed = ticket, true; width >= wideFrom {
		t.count = count
		*count += width
	}
	return t
}

func (b *fetchTable) turnAway(c *Core, code protocol.Code) *fetchTask {
	const what = "fetches of many partitions take turns: there is no memory for all"
	c.seldom.Say(c.now.Mono, what, c.log.Warn, what, "partitions", b.wide.most, "setting", "memory.bytes")
	return b.take(c, 0, code)
}

// wait is how long a task may wait whose request asks for so long.
func (w *wideFetches) wait(t *fetchTask, millis int32) time.Duration {
	asked := time.Duration(max(millis, 0)) * time.Millisecond
	switch {
	case t.throttled:
		return fetchThrottle
	case t.count != nil && *t.count > w.most/2:
		return min(asked, crowdedWait)
	}
	return asked
}

// throttleMillis is for its answer. With none, clients would take an empty answer for a wrong one (KIP-219).
func (t *fetchTask) throttleMillis(c *Core, cn *conn.Conn) int32 {
	millis := c.net.ThrottleMillis(cn)
	if t.throttled {
		return max(millis, int32(fetchThrottle.Milliseconds()))
	}
	return millis
}

// room is memory to append n bytes of its answer to; nil: the connection is closed. One record may wake more wide
// fetches than there are buffers for. Since they are counted, they may use the heap.
func (t *fetchTask) room(c *Core, cn *conn.Conn, n int) (*arena.Buf, []byte) {
	if t.count != nil && n <= t.width*heapAnswer && !c.net.Ample(n) {
		return nil, make([]byte, 0, n)
	}
	b := c.net.Buffer(cn, n)
	if b == nil {
		return nil, nil
	}
	return b, b.Mem[:0]
}
