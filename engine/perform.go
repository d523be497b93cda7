package engine

import (
	"cmp"
	"sync/atomic"

	"millrace/engine/quota"
	"millrace/raftmeta"
)

// What a turn wants of others than its ring and its helpers is data, too. Every driver of a core calls
// Gather before a turn and Perform after it, both on the core's thread.

// outer is what lies around a core. Only Gather, Perform and the calls that it makes touch it.
type outer struct {
	inbox   inbox
	shared  *shared
	meta    raftmeta.Quorum
	others  raftmeta.Peers                        // the same, if there are any
	addrs   func(fd int32) (local, remote string) // of a socket
	onFatal func(error)
}

// shared is what the cores of one broker count together. A turn sees what Gather read, and Perform adds
// what the turn has changed.
type shared struct {
	conns, moving, short atomic.Int64
	shareSessions        atomic.Int64
	throttled            [2]atomic.Int64
	quotas               quota.Ledger
}

// counts are the figures of shared, or changes of them.
type counts struct {
	conns     int64    // open connections, and those on their way to a core
	moving    int64    // partitions on their way from one core to another
	short     int64    // cores whose memory is short
	throttled [2]int64 // streams of replicas, by replica.Side

	shareSessions int64
}

// Gather fills what came by memory: first how far the peers' messages go, then the events, so that no
// message that was sent after an event is handled before it; the image at last, so that it is as new as
// that of any core whose message is here (I5).
func (c *Core) Gather(in *Input) {
	in.marks = in.marks[:0]
	for _, q := range c.from {
		if q == nil {
			in.marks = append(in.marks, 0)
			continue
		}
		in.marks = append(in.marks, q.tail.Load())
	}
	in.Events = append(in.Events[:0], c.next...)
	clear(c.next)
	c.next = c.next[:0]
	in.Events = c.inbox.drain(in.Events)
	in.counts = counts{c.shared.conns.Load(), c.shared.moving.Load(), c.shared.short.Load(),
		[2]int64{c.shared.throttled[0].Load(), c.shared.throttled[1].Load()}, c.shared.shareSessions.Load()}
	c.net.Quotas().Gather(&c.shared.quotas)
	in.level = c.cfg.LogLevel.Level()
	in.image = c.meta.Image()
}

// Perform carries out what of a turn's output is neither for the ring nor for a helper.
func (c *Core) Perform(out *Output) {
	if ch := out.changed; ch != (counts{}) {
		c.shared.conns.Add(ch.conns)
		c.shared.moving.Add(ch.moving)
		c.shared.short.Add(ch.short)
		c.shared.throttled[0].Add(ch.throttled[0])
		c.shared.throttled[1].Add(ch.throttled[1])
		c.shared.shareSessions.Add(ch.shareSessions)
	}
	c.net.Quotas().Settle(&c.shared.quotas)
	c.pool.GiveBack()
	c.log.Flush(c.cfg.Log)
	c.audit.Flush(cmp.Or(c.cfg.Audit, c.cfg.Log))
	for i, call := range out.Calls {
		out.Calls[i] = Call{}
		if v := call.Run(); call.Then != nil {
			c.next = append(c.next, func(c *Core) { call.Then(c, v) })
			out.Next = c.now.Mono
		}
	}
}

// propose asks the quorum to agree on a command; then runs here, when this core's image has it (I5).
func (c *Core) propose(cmd raftmeta.Command, then func(o raftmeta.Outcome, err error)) {
	c.tell(func() {
		c.meta.Propose(cmd, func(o raftmeta.Outcome, err error) {
			c.inbox.Post(func(*Core) { then(o, err) })
		})
	})
}

// fail tells that this core cannot go on: the process must leave.
func (c *Core) fail(err error) {
	if c.failed == nil {
		c.failed = err
		c.tell(func() { c.onFatal(err) })
	}
}
