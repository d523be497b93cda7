package engine

import (
	"log/slog"
	"time"

	"millrace/engine/admin"
	"millrace/engine/coord"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/mutant"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
	"millrace/segment"
	"millrace/segment/producer"
)

// services is the core as the packages see it that answer by it, but know no more of it:
// engine/admin and engine/coord.
type services struct{ c *Core }

// Now is part of coord.Core.
func (s services) Now() clock.Now { return s.c.now }

// After is part of coord.Core.
func (s services) After(at clock.Instant, then func()) { s.c.timers.after(at, func(*Core) { then() }) }

// Work is part of coord.Core and admin.Core.
func (s services) Work(run func() any, then func(v any)) {
	s.c.work(run, func(_ *Core, v any) { then(v) })
}

// Draining is part of coord.Core.
func (s services) Draining() bool { return s.c.draining }

// Fail is part of coord.Core.
func (s services) Fail(err error) { s.c.fail(err) }

// Image is part of admin.Core.
func (s services) Image() *raftmeta.Image { return s.c.topics.image }

// Propose is part of admin.Core.
func (s services) Propose(cmd raftmeta.Command, then func(o raftmeta.Outcome, err error)) {
	s.c.propose(cmd, then)
}

// SetLogLevel is part of admin.Core.
func (s services) SetLogLevel(level slog.Level, then func()) {
	s.c.outside(func() any { s.c.cfg.LogLevel.Set(level); return nil }, func(c *Core, _ any) {
		now := c.log.Level
		c.log.Level = min(now, slog.LevelInfo) // so that the change itself is told
		then()
		c.log.Level = now
	})
}

// local is a partition of this core as those packages see it.
type local struct {
	c *Core
	p *partition
}

// Log is part of admin.Partition.
func (l local) Log() *segment.Log { return l.p.Log }

// Epoch is part of admin.Partition.
func (l local) Epoch() int32 { return l.p.epoch }

// Fault is part of admin.Partition.
func (l local) Fault() protocol.Code { return l.p.fault() }

// Latest is part of admin.Partition.
func (l local) Latest() protocol.Code {
	switch {
	case !l.c.sure(l.p):
		return protocol.NotLeaderOrFollower
	case l.p.Log.Marks().High < l.p.Leader.EpochStart():
		return protocol.OffsetNotAvailable
	}
	return protocol.None
}

// EndOf is part of admin.Partition. The present epoch ends with the log: a successor of which this leader does not
// know yet may have committed all of it, and its readers would take less for a truncation.
func (l local) EndOf(epoch int32) (int32, int64) {
	switch {
	case epoch == l.p.epoch:
		return epoch, l.p.Log.Marks().End
	case epoch < 0 || epoch > l.p.epoch:
		return -1, -1
	}
	return l.p.Rules().EndOf(epoch)
}

// Find is part of admin.Partition.
func (l local) Find(time int64, then func(r segment.Result)) {
	if time != admin.MaxTime {
		id := l.c.shard.FindTime(l.p.Log, time)
		l.c.results[id] = waiter{part: l.p, fn: func(_ *Core, r segment.Result) { then(r) }}
		return
	}
	id, epoch, now := l.c.shard.FindMaxTime(l.p.Log), l.p.epoch, l.c.now.Mono
	l.c.results[id] = waiter{part: l.p, fn: func(_ *Core, r segment.Result) { l.onceCommitted(r, epoch, now, then) }}
}

// foundPatience is how long a record that was found is waited for.
const foundPatience = 500 * time.Millisecond

// onceCommitted passes on what was found in a leader epoch when High has passed it, or takes too long: the newest
// record of a busy partition is nearly always on its way to the disk. It is no commitWait, for a move to another core
// does not wait for it.
func (l local) onceCommitted(r segment.Result, epoch int32, asked clock.Instant, then func(segment.Result)) {
	switch waited := l.c.now.Mono.Sub(asked); {
	case r.Code != protocol.None:
	case l.p.gone || l.p.epoch != epoch || !l.p.Leads():
		r.Code = protocol.NotLeaderOrFollower
	case r.Offset >= l.p.Log.Marks().High && waited < foundPatience:
		pause := max(waited/2, time.Millisecond)
		l.c.timers.after(l.c.now.Mono.Add(pause), func(*Core) { l.onceCommitted(r, epoch, asked, then) })
		return
	}
	then(r)
}

// DeleteBefore is part of admin.Partition.
func (l local) DeleteBefore(offset int64, timeoutMs int32, then func(low int64, code protocol.Code)) {
	c := l.c
	if c.draining || !l.p.Leads() {
		then(-1, protocol.NotLeaderOrFollower)
		return
	}
	last := c.shard.Staged() // what moved the start before may be on its way
	if offset > l.p.Log.Marks().Start {
		if !c.shard.AdmitStart(l.p.Log, offset) {
			then(-1, protocol.KafkaStorageError)
			return
		}
		last = c.shard.SetStart(l.p.Log, offset)
		c.reads.wake(c, l.p)
	}
	start := max(offset, l.p.Log.Marks().Start)
	patience := min(time.Duration(max(timeoutMs, commitLeast))*time.Millisecond, c.cfg.Cluster.Session*stallSessions)
	durable := func(c *Core) { l.onceDeleted(offset, start, c.now.Mono, c.now.Mono.Add(patience), then) }
	if last <= c.shard.Durable() {
		durable(c)
		return
	}
	c.await(last, durable)
}

// onceDeleted waits until no follower has records before offset. The leader's own start is durable.
func (l local) onceDeleted(offset, start int64, began, until clock.Instant, then func(int64, protocol.Code)) {
	c := l.c
	if !l.p.Shared() {
		then(start, protocol.None)
		return
	}
	if l.p.gone || !l.p.Leads() {
		then(-1, protocol.NotLeaderOrFollower)
		return
	}
	switch low := min(start, l.p.LowWatermark()); {
	case low >= offset:
		then(low, protocol.None)
	case c.now.Mono >= until:
		then(low, protocol.RequestTimedOut)
	default:
		c.replicas.Appended(&l.p.Replica)
		// Ever more seldom: a request may have thousands of partitions that wait for a broker that is gone.
		again := min(c.now.Mono+max(starvedPause, (c.now.Mono-began)/4), until)
		c.timers.after(again, func(*Core) { l.onceDeleted(offset, start, began, until, then) })
	}
}

// Relocate is part of admin.Partition.
func (l local) Relocate(root string) protocol.Code {
	if l.p.Log.Fault() != nil {
		return protocol.KafkaStorageError
	}
	l.c.shard.Relocate(l.p.Log, root)
	return protocol.None
}

// Future is part of admin.Partition.
func (l local) Future() (root string, bytes, lag int64) { return l.c.shard.Future(l.p.Log) }

// Marks is part of coord.Log.
func (l local) Marks() coord.Marks {
	m := l.p.Log.Marks()
	marks := coord.Marks{Start: m.Start, Purge: l.p.Log.Purge(), LastStable: m.LastStable, High: m.High, End: m.End}
	if l.p.Shared() || l.p.Meta().Unclean > 0 { // a snapshot may be from before another leader had it cut
		marks.Inherited = l.p.Leader.EpochStart()
	}
	return marks
}

// Append is part of coord.Log.
func (l local) Append(v batch.View, g producer.Guard, committed func(protocol.Code)) (code protocol.Code,
	wait bool) {
	if code := l.c.mayAppend(l.p, acksAll); code != protocol.None {
		return code, false
	}
	if len(v) > l.c.batchMax(l.p.topic) || !l.c.spreads(l.p, len(v)) {
		return protocol.MessageTooLarge, false
	}
	if v.IsTransactional() {
		if verdict := l.p.Log.Producers().CheckOwn(producer.Of(v), g); verdict != producer.Accept {
			return verdictCode(verdict), false
		}
	}
	switch l.c.shard.AdmitInternal(len(v)) {
	case segment.Admitted:
	case segment.Wait:
		return protocol.None, true
	default:
		return protocol.KafkaStorageError, false
	}
	l.c.appendOwn(l.p, v, committed)
	return protocol.None, false
}

// appendOwn appends a batch that the broker itself made and storage has admitted, and calls
// committed when readers may see it.
func (c *Core) appendOwn(p *partition, v batch.View, committed func(protocol.Code)) {
	c.shard.AppendLeader(p.Log, v, p.epoch, c.now.Wall)
	if p.Shared() {
		c.replicas.Appended(&p.Replica)
	}
	if mutant.CommitEarly {
		c.await(0, func(*Core) { committed(protocol.None) })
		return
	}
	w := c.acks.waits.Get()
	*w = commitWait{end: v.NextOffset(), due: clock.Never, fn: committed}
	c.awaitCommit(p, w)
}

// batchMax is the largest batch that a topic takes.
func (c *Core) batchMax(top *topic) int {
	most := int(c.pool.Budget() / partShare)
	if top != nil {
		most = min(most, int(top.cfg.MaxMessageBytes))
	}
	return most
}

// loadPiece is how much of a partition a coordinator reads in one turn.
const loadPiece = 1 << 20

// Read is part of coord.Log. The bytes are the caller's own copy.
func (l local) Read(offset, end int64, then func(batches []byte, ok bool)) {
	c, p := l.c, l.p
	later := func(batches []byte, ok bool) {
		c.later(func(*Core) { then(batches, ok) })
	}
	m := p.Log.Marks()
	offset, end = max(offset, m.Start), min(end, m.High)
	switch {
	case p.gone || offset >= end:
		later(nil, true)
		return
	case p.Log.Fault() != nil: // storage has said why
		later(nil, false)
		return
	}
	exts, where := p.Log.Locate(offset, end, loadPiece, true, nil)
	switch where {
	case segment.InMemory:
		later(c.copied(exts))
	case segment.Cold:
		id := c.shard.Read(p.Log, offset, end, loadPiece, false)
		c.results[id] = waiter{part: p, fn: func(c *Core, r segment.Result) {
			batches, ok := c.copied(r.Extents)
			if !ok {
				r.Code = protocol.KafkaStorageError
			}
			if r.Code != protocol.None && !p.gone && p.Leads() {
				const what = "a coordinator's records cannot be read"
				c.seldom.Say(c.now.Mono, what, c.log.Error, what, "topic", p.topic.meta.Name,
					"partition", p.tp.Partition, "offset", offset, "code", r.Code.String())
			}
			then(batches, r.Code == protocol.None) // none at all: compaction has left none up to end
		}}
	default:
		later(nil, true)
	}
}

// copied is a copy of what was read, whose memory goes back. False: the disk has failed under it.
func (c *Core) copied(exts []segment.Extent) (b []byte, ok bool) {
	defer segment.Release(c.pool, exts)
	x, b := segment.ReadExtents(exts), make([]byte, segment.Size(exts))
	if !arena.Guarded(func() { x.Read(b) }) {
		return nil, false
	}
	return b, true
}
