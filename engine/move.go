package engine

import (
	"errors"
	"log/slog"

	"millrace/engine/replica"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/protocol"
	"millrace/segment"
)

// A partition goes from one core to another in these steps (A has it, B gets it, H is any
// core with connections, A and B among them):
//
//  1. Core 0 lets one move begin at a time, and asks A.
//  2. A's storage writes the log's bytes, and finds a moment without a checkpoint (segment/move.go).
//  3. A has all cores close it: H begins no request on it any more (move_wait.go), and tells A
//     when the ones that it had begun are answered.
//  4. A freezes it, once its share groups rest (share_move.go): nothing is appended, fetches wait. Storage makes it
//     durable as B's.
//  5. A forgets it and sends it to B, which takes it in and has all cores open it: H sends
//     what waited to B, fetches that waited on A are planned anew.
//
// Where the partition has a coordinator's records, A's stops work on it before step 3 and gives it
// up in step 5; B's loads it. Clients are told meanwhile what Kafka tells them when another broker
// takes a coordinator over: NOT_COORDINATOR, then COORDINATOR_LOAD_IN_PROGRESS.
//
// So no request of H that came before step 3 can meet one that comes after step 5, and no
// client sees more than a pause. Whatever fails before storage has committed ends with all
// cores opening it where it was.

// What a move may be refused for.
var (
	ErrNoPartition = errors.New("there is no such partition")
	ErrNoCore      = errors.New("there is no such core, or it owns no partitions")
	ErrMoving      = errors.New("another partition is on its way")
	ErrMoveFailed  = errors.New("the partition stays where it was")
)

const (
	// flushPatience is how long a move waits for its bytes to be written and a moment without
	// a checkpoint, while the partition serves; closedPatience how long it may be closed before
	// it is called off, unless it is being committed.
	flushPatience  = clock.Instant(30_000_000_000)
	closedPatience = clock.Instant(2_000_000_000)
	// importPause is how soon B looks again for memory.
	importPause = clock.Instant(1_000_000)
)

// moveOut is the move of a partition out of this core.
type moveOut struct {
	number uint64
	part   *partition
	to     int
	closed int // cores that have closed it; −1: not asked to
	frozen bool
	done   func(c *Core, err error)
}

// carried is what goes with a partition besides its log: figures, what its replica knows of itself and of the others,
// and what share groups have in flight under a leader epoch.
type carried struct {
	messagesIn uint64
	replica    replica.Carried
	shares     []*sharePart
	epoch      int32
}

// requestMove begins a move; on core 0. done runs there when it is over.
func (c *Core) requestMove(topic string, index int32, to int, done func(err error)) {
	top := c.topics.byName[topic]
	if !top.has(index) {
		done(ErrNoPartition)
		return
	}
	tp, core := protocol.TopicPartition{Topic: top.meta.ID, Partition: index}, top.parts[index].core
	switch {
	case to < 0 || to >= c.cfg.Journals:
		done(ErrNoCore)
	case c.moves.busy || c.stopping:
		done(ErrMoving)
	case core == to:
		done(nil)
	default:
		c.beginMove(tp, core, to, done)
	}
}

// beginMove does so when no other one is on its way.
func (c *Core) beginMove(tp protocol.TopicPartition, core, to int, done func(err error)) {
	c.moves.busy = true
	c.moves.number++
	number := c.moves.number
	c.call(core, func(on *Core) {
		on.moveAway(number, tp, to, func(from *Core, err error) {
			from.call(0, func(c *Core) {
				c.moves.busy = false
				done(err)
			})
		})
	})
}

// endRelocation asks for the move of a partition to the core that it is on: by that it changes over to the copy of
// its files in another log directory (segment/relocation.go).
func (c *Core) endRelocation(tp protocol.TopicPartition) {
	home := c.id
	c.moves.askFrom = clock.Never
	c.call(0, func(c *Core) {
		done := func(err error) {
			c.call(home, func(c *Core) {
				if c.moves.askFrom = 0; errors.Is(err, ErrMoveFailed) { // its clients may have waited in vain
					c.moves.askFrom = c.now.Mono + closedPatience
				} else if err != nil {
					c.moves.askFrom = c.now.Mono + starvedPause
				}
			})
		}
		if c.moves.busy || c.stopping {
			done(ErrMoving)
			return
		}
		c.beginMove(tp, home, home, done)
	})
}

// moveAway begins the move on the core that has the partition.
func (c *Core) moveAway(number uint64, tp protocol.TopicPartition, to int, done func(*Core, error)) {
	part := c.topics.find(tp)
	switch {
	case part == nil:
		done(c, ErrNoPartition)
		return
	case c.stopping || !c.shard.BeginMove(part.Log, to):
		done(c, ErrMoveFailed)
		return
	}
	c.changed.moving++
	c.moves.out = &moveOut{number: number, part: part, to: to, closed: -1, done: done}
	c.moveBy(number, flushPatience)
}

// moveBy calls the move off that is not committed by then.
func (c *Core) moveBy(number uint64, patience clock.Instant) {
	c.timers.after(c.now.Mono+patience, func(c *Core) {
		if out := c.moves.out; out != nil && out.number == number &&
			(out.closed >= 0) == (patience == closedPatience) {
			c.callOff()
		}
	})
}

// moveStep goes on with the move out of this core as far as storage has come.
func (c *Core) moveStep() {
	out := c.moves.out
	if c.stopping && c.callOff() {
		return
	}
	switch c.shard.MoveStage() {
	case segment.MoveReady:
		switch {
		case out.closed < 0:
			if co := c.coordinatorOf(out.part); co != nil && !co.Pause(out.part.tp.Partition) {
				return
			}
			out.closed = 0
			c.moveBy(out.number, closedPatience)
			c.closeEverywhere(out)
		case out.closed == c.cores() && !out.frozen && out.part.sharesRest():
			out.frozen, out.part.frozen = true, true
			c.replicas.Pause(&out.part.Replica, false)
			c.shard.FreezeMove()
		}
	case segment.MoveDone:
		c.handOver(out)
	case segment.MoveFailed:
		c.callOff()
	}
}

// closeEverywhere has all cores close the partition.
func (c *Core) closeEverywhere(out *moveOut) {
	number, tp, home := out.number, out.part.tp, c.id
	for i := range c.cores() {
		c.call(i, func(on *Core) {
			on.closePartition(tp, func(on *Core) {
				on.call(home, func(c *Core) {
					if out := c.moves.out; out != nil && out.number == number {
						if out.closed++; out.closed == c.cores() {
							c.turnSoon() // not here, amid the answers of the partition: their callers go on using it
						}
					}
				})
			})
		})
	}
}

// openEverywhere has all cores send what waits for the partition to the core that has it.
func (c *Core) openEverywhere(tp protocol.TopicPartition, core int) {
	for i := range c.cores() {
		c.call(i, func(on *Core) { on.openPartition(tp, core) })
	}
}

// callOff ends a move that is not committed. False: it is.
func (c *Core) callOff() bool {
	out := c.moves.out
	if !c.shard.CancelMove() {
		return false
	}
	c.changed.moving--
	c.moves.out = nil
	if out.part.frozen = false; out.frozen {
		c.eachShare(out.part, (*sharePart).arm)
	}
	if co := c.coordinatorOf(out.part); co != nil {
		co.Resume(out.part.tp.Partition)
	}
	if !out.part.gone {
		c.assign(out.part) // first: what has waited on this core goes on at once
	}
	if out.closed >= 0 {
		c.openEverywhere(out.part.tp, c.id)
	}
	err := ErrMoveFailed
	if out.part.gone {
		err = ErrNoPartition
	}
	c.log.Debug("a partition stays on its core", slog.String("topic", out.part.topic.meta.Name),
		slog.Int("partition", int(out.part.tp.Partition)), slog.Int("core", c.id))
	out.done(c, err)
	return true
}

// handOver sends a partition that storage has given up to its new core.
func (c *Core) handOver(out *moveOut) {
	part, from, done, co := out.part, c.id, out.done, c.coordinatorOf(out.part)
	invariant.Check(part.commits.first == nil) // it was closed until all was answered
	handoff := c.shard.TakeMoved()
	c.moves.out = nil
	part.gone, part.frozen = true, false
	shares := c.carryShares(part)
	part.topic.parts[part.tp.Partition].part = nil
	t := &c.topics
	t.parts[part.Log.User] = nil
	t.free = append(t.free, part.Log.User)
	with := carried{part.messagesIn, part.Carry(), shares, part.epoch}
	c.reads.wake(c, part)
	if co != nil {
		co.Leave(part.tp.Partition, false)
	}
	c.call(out.to, func(on *Core) { // last: it may be this one
		on.acceptPartition(handoff, with, func(on *Core) { on.call(from, func(c *Core) { done(c, nil) }) })
	})
}

// acceptPartition makes a partition this core's.
func (c *Core) acceptPartition(handoff *segment.Handoff, with carried, done func(on *Core)) {
	if !c.shard.MayImport() {
		c.timers.after(c.now.Mono+importPause, func(c *Core) { c.acceptPartition(handoff, with, done) })
		return
	}
	top := c.topics.byID[handoff.TP.Topic]
	if top == nil { // deleted on the way: its files are still there
		c.shard.Drop(c.shard.Import(handoff, segment.DefaultConfig()))
	} else {
		lc := logConfig(top.meta.Name, top.cfg)
		c.shard.Import(handoff, lc)
		p := c.newPartition(top, handoff.TP, lc)
		p.messagesIn = with.messagesIn
		p.Arrive(with.replica)
		own := &top.parts[handoff.TP.Partition]
		own.core, own.part, own.migrating = c.id, p, true
		if c.assign(p); p.epoch == with.epoch {
			c.acceptShares(p, with.shares)
		}
		c.log.Debug("a partition came from another core", slog.String("topic", top.meta.Name),
			slog.Int("partition", int(handoff.TP.Partition)), slog.Int("core", c.id))
	}
	c.changed.moving--
	c.openEverywhere(handoff.TP, c.id)
	done(c)
}
