package engine

import (
	"millrace/engine/conn"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/netio"
	"millrace/protocol"
	"millrace/segment"
)

// tagShard is the kind of tag of storage's operations.
const tagShard = conn.TagOther

// partitions are what a core owns of the topics, and who waits for them. A core without a journal has a
// nil shard and owns none: its requests travel.
type partitions struct {
	shard      *segment.Shard
	effects    segment.Effects // of the shard's turn
	vecs       []netio.Vec     // of effects' gathered writes
	lastOps    []netio.Op      // of effects, to go after the turn's sends
	results    map[uint32]waiter
	acks       ackQueue
	produces   produceTable
	transforms transformPool
	reads      readTable
	fetches    fetchTable
	moves      moves
}

// waiter is who asked storage to read or to search, by the id that storage gave: the result comes in a
// later turn.
type waiter struct {
	part *partition
	sub  *readSub // with its read's number, or
	read int
	fn   func(c *Core, r segment.Result)
}

// settle answers what has become durable or readable.
func (c *Core) settle() {
	if c.shard == nil {
		return
	}
	c.acks.settle(c)
	for _, l := range c.shard.Advanced() {
		c.advanced(l)
	}
	for _, r := range c.shard.Results(c.now) {
		w := c.results[r.ID]
		delete(c.results, r.ID)
		if r.Code != protocol.None && w.part != nil && !w.part.gone && c.replicas.ReadFailed(&w.part.Replica, r.Code) {
			r.Code = protocol.NotLeaderOrFollower
		}
		if w.fn != nil {
			w.fn(c, r)
		} else if w.sub != nil {
			c.reads.readCold(c, w.sub, w.read, r)
		}
	}
	if l := c.shard.Relocated(); l != nil && c.now.Mono >= c.moves.askFrom {
		c.endRelocation(l.TP)
	}
	if c.moves.out != nil { // last: it may wait for any of these
		c.moveStep()
	}
}

// hugeFrom so many reads and writes on a core wants all of its memory in huge pages. Idle connections alone touch
// little of theirs.
const hugeFrom = 256

// storage ends the turn: one group commit and whatever else the shard wants, and fresh
// memory.
func (c *Core) storage() {
	if n := c.pool.Want(); n > 0 {
		c.jobs = append(c.jobs, Job{Computes: true, Run: func() any { return arena.Prepare(n) },
			Then: func(c *Core, v any) { c.pool.Supply(v.([][]byte)) }})
	}
	if c.stats.FileOps >= hugeFrom {
		if early := c.pool.Early(); early != nil {
			c.work(func() any { arena.Collapse(early); return nil }, func(*Core, any) {})
		}
	}
	if c.shard == nil {
		return
	}
	c.effects.IO, c.effects.Jobs = c.effects.IO[:0], c.effects.Jobs[:0]
	c.shard.Turn(c.now, &c.effects)
	c.vecs = c.vecs[:0]
	c.stats.FileOps += uint64(len(c.effects.IO))
	for i := range c.effects.IO {
		op := shardOp(&c.effects.IO[i])
		if op.Vec = c.gathered(c.effects.IO[i].Vec); c.effects.IO[i].Last {
			c.lastOps = append(c.lastOps, op)
		} else {
			c.ops = append(c.ops, op)
		}
	}
	for _, j := range c.effects.Jobs {
		id := j.ID
		done := func(c *Core, v any) { c.shard.JobDone(id, v) }
		switch j.Does {
		case segment.Short:
			c.calls = append(c.calls, Call{Run: j.Run, Then: done})
		case segment.Opens:
			c.jobs = append(c.jobs, Job{Run: j.Run, Then: done, Lane: laneOpen})
		case segment.Inflates:
			c.jobs = append(c.jobs, Job{Run: j.Run, Then: done, Lane: laneSearch, Computes: true})
		case segment.Computes:
			c.jobs = append(c.jobs, Job{Run: j.Run, Then: done, Computes: true})
		default:
			c.work(j.Run, done)
		}
	}
	if err := c.shard.Err(); err != nil {
		c.fail(err)
	}
}

// starvedPause is how long a core waits before it asks storage for room again, when no
// completion brings it back earlier.
const starvedPause = clock.Instant(2_000_000)

// wakes is when storage, or who waits for it, has something to do that no completion tells.
func (p *partitions) wakes(now clock.Instant) clock.Instant {
	next := clock.Never
	if p.shard != nil {
		if p.acks.ready(p.shard.Durable()) { // refused or sent again: no write will end in a turn for it
			return now
		}
		if p.produces.forCommit && p.produces.commits != p.shard.Commits() { // the next is filled while it flies
			return now
		}
		next = p.shard.Next()
	}
	if p.produces.held() || len(p.transforms.ready) > 0 {
		next = min(next, now+starvedPause)
	}
	return next
}

// gathered names the pieces of a gathered write; the array lives until Submit.
func (p *partitions) gathered(pieces [][]byte) []netio.Vec {
	from := len(p.vecs)
	for _, b := range pieces {
		p.vecs = append(p.vecs, conn.Piece(b))
	}
	return p.vecs[from:]
}

func shardOp(io *segment.IO) netio.Op {
	op := netio.Op{Fd: io.Fd, Off: io.Off, Mem: io.Mem, Tag: netio.MakeTag(tagShard, 0, io.ID)}
	switch io.Kind {
	case segment.IORead:
		op.Kind = netio.OpRead
	case segment.IOWrite:
		op.Kind = netio.OpWrite
		if io.Dsync {
			op.Flags = netio.Dsync
		}
	case segment.IOSync:
		op.Kind = netio.OpSync
	}
	return op
}
