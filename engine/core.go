package engine

import (
	"millrace/engine/admin"
	"millrace/engine/audit"
	"millrace/engine/authz"
	"millrace/engine/conn"
	"millrace/engine/peer"
	"millrace/engine/replica"
	"millrace/engine/request"
	"millrace/engine/sample"
	"millrace/engine/sasl"
	"millrace/internal/admin/status"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/logbuf"
	"millrace/netio"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/protocol/hot"
	"millrace/raftmeta"
)

// Core owns some of the connections, partitions and coordinators. Only its own thread touches it.
type Core struct {
	id   int
	pool *arena.Pool
	turn
	outer
	links
	timers timers

	cluster                     // what there is, and which core has it
	net        *conn.Set        // connections
	requests   request.Core     // and what they ask
	authz      authz.Authorizer // if they may
	admin      *admin.Cluster   // of the cluster
	partitions                  // and who waits for them
	groups     groupCoordinator // coordinators
	txns       txnCoordinator
	shares     shareTable // share groups

	logins    *sasl.Server
	listeners []Listener

	member   membership
	peers    *peer.Set // links to other brokers
	caller   peer.Caller
	replicas *replica.Set
	firsts   firsts
	ending

	sampler *sample.Sampler // nil while nobody looks
	stats   status.Core
	seldom  logbuf.Seldom // of log
	audit   audit.Log
	scratch scratch
	short   bool // of memory, as the others know

	alertUntil clock.Instant // see alert
}

// scratch is memory that hot handlers use again and again; nothing in it outlives a
// call.
type scratch struct {
	produce       hot.ProduceRequest
	produceAnswer hot.ProduceWriter
	fetch         hot.FetchRequest
	fetchAnswer   hot.FetchWriter
	fetchResult   hot.FetchResult
	aborted       []hot.Aborted
	limits        batch.Limits
	name          []byte
	hints         hints
}

// newCore builds a core; link must follow before the first Step.
func newCore(p parts) *Core {
	c := &Core{id: p.id, pool: p.pool, listeners: p.bound}
	c.outer = outer{meta: p.quorum, addrs: p.addrs}
	c.others, _ = p.quorum.(raftmeta.Peers)
	c.member.self = raftmeta.Member{ID: p.cfg.NodeID, Epoch: p.epoch}
	if c.others != nil {
		c.firsts = firsts{}
	}
	c.shard, c.results = p.shard, make(map[uint32]waiter)
	c.log = new(logbuf.Buffer)
	if p.shard != nil {
		c.log = p.shard.Log()
	}
	c.cluster = cluster{cfg: p.cfg, configs: newResolver(p.cfg), directory: p.dir}
	c.stats.Index = p.id
	c.stats.APIs = make([]status.API, protocol.KeyCount)
	c.net = c.newConns()
	c.requests = request.Core{
		Net: c.net, Stats: &c.stats, Log: c.log, Seldom: &c.seldom, Audit: &c.audit,
		Now: func() clock.Instant { return c.now.Mono }, Work: services{c}.Work, After: services{c}.After,
		CommitTimeout: c.commitTimeout(),
	}
	c.audit = audit.Log{Acts: p.cfg.Audit != nil, Now: c.requests.Now, After: services{c}.After}
	for _, l := range p.bound {
		c.audit.Listeners = append(c.audit.Listeners, l.Name)
	}
	c.admin = c.newAdmin(p.bound)
	c.authz = authz.Authorizer{
		Options: p.cfg.Authorizer, AutoCreate: p.cfg.AutoCreate, Image: services{c}.Image, Net: c.net, Audit: &c.audit,
	}
	c.topics.init(p.placed, p.opened)
	c.initReplicas()
	c.initLogins(p.bound)
	c.produces.init(p.cfg)
	c.fetches.init(c)
	c.groups.init(c)
	c.txns.init(c)
	c.shares.init(c)
	return c
}

// Step runs one turn. It is a function of the core and its input: docs/decisions/0019-pure-turns.md.
func (c *Core) Step(in *Input, out *Output) {
	c.begin(in, out)
	c.now.Majority = c.member.majority.WallAt(c.now.Mono)
	c.net.Begin(c.now.Mono)
	c.net.Handed(in.Handed)
	c.net.Quotas().Begin(c.now.Mono, in.Handed, len(in.Done)+len(in.Events))
	if c.sampler != nil {
		c.sampleTurn(in.Handed)
	}
	c.peers.Begin(c.now.Mono)
	c.replicas.Begin(c.now)
	if in.image != c.topics.image {
		c.install(in.image)
	}
	for i, e := range in.Events {
		e(c)
		in.Events[i] = nil
	}
	c.readMessages(in.marks)
	c.completeAll(in.Done)
	c.timers.expire(c)
	c.shares.expire(c)
	c.settle()
	c.reads.resumeWide(c)
	c.reads.resume(c) // before storage, which may have to read for them
	c.feed()
	c.storage()
	c.replicas.Send()
	c.peers.Flush()
	c.endFetches()
	c.reads.unblockPins(c)
	c.reads.resume(c)
	c.net.Flush(c.writers())
	c.ops, c.lastOps = append(c.ops, c.lastOps...), c.lastOps[:0]
	c.transforms.start(c)
	c.noteShort()
	c.shares.countSessions(c)
	next := c.wakes()
	if full := c.wakeOthers(&c.ops); full {
		next = c.now.Mono
	}
	c.stats.Turns++
	c.stats.Ops += uint64(len(c.ops))
	c.end(out, next)
	out.Rest = c.now.Mono >= c.alertUntil && c.shard != nil && c.shard.Gathers()
}

func (c *Core) writers() (w conn.Writers) {
	if c.shard != nil {
		w.Lately, w.Now = c.shard.Writers()
	}
	return w
}

// alertFor is how long a core answers at once after it has had other work than its own producers'.
const alertFor = clock.Instant(50_000_000)

// alert keeps the core from resting between commits (Output.Rest): others than producers would wait for nothing.
func (c *Core) alert() { c.alertUntil = c.now.Mono + alertFor }

// wakes is when the core has something to do that no completion tells.
func (c *Core) wakes() clock.Instant {
	if c.reads.wokenWide.Len() > 0 {
		return c.now.Mono
	}
	next := min(c.timers.next(), c.net.Wakes(), c.partitions.wakes(c.now.Mono), c.shares.parked.Next(),
		c.peers.Wakes(), c.replicas.Wakes(), c.reads.unblocks(c))
	if c.groups.Waits() || c.txns.Waits() || c.shares.Waits() {
		next = min(next, c.now.Mono+starvedPause)
	}
	return next
}

func (c *Core) completeAll(done []netio.Completion) {
	for i := range c.kept {
		c.complete(&c.kept[i])
	}
	c.kept = c.kept[:0]
	for i := range done {
		c.complete(&done[i])
	}
}

func (c *Core) complete(d *netio.Completion) {
	switch d.Tag.Kind() {
	case conn.TagRecv:
		if cn := c.net.Received(d); cn != nil {
			c.serve(cn)
		}
	case conn.TagSend:
		c.net.Sent(d)
		c.endFetches()
	case conn.TagQueued:
		c.net.Queued(d)
	case tagShard:
		c.shard.IODone(d.Tag.Slot(), d.Res)
	case tagPeer:
		c.alert()
		c.peers.Complete(d)
	case conn.TagAccept:
		c.accepted(d)
	}
}

// feed lets connections go on that were held up: by a barrier that has been answered,
// by memory, or by storage.
func (c *Core) feed() {
	c.peers.Resume() // first: other brokers' producers have waited longest
	c.replicas.Serve()
	c.transforms.serve(c)
	c.groups.Retry()
	c.shares.Retry()
	c.produces.retry(c)
	c.serveWaiting()
	c.txns.serve(c) // last: of what all others began
}

// call runs fn on the core that owns something; there is no answer but the message
// that fn sends itself.
func (c *Core) call(core int, fn func(c *Core)) { c.deliver(core, message{kind: msgCall, call: fn}) }

// deliver sends a message. One to this core itself is taken at once.
func (c *Core) deliver(core int, m message) {
	if core == c.id {
		c.take(m, core)
		return
	}
	c.sendTo(core, m)
}

func (c *Core) readMessages(marks []uint32) {
	for i, q := range c.from {
		if q == nil {
			continue
		}
		for q.head.Load() != marks[i] {
			if c.take(q.take(), i); i != c.id {
				c.alert()
			}
		}
	}
}

func (c *Core) take(m message, from int) {
	switch m.kind {
	case msgCall:
		m.call(c)
	case msgConn:
		c.net.Adopt(m.conn)
	case msgProduce:
		c.produces.admit(c, m.produce)
	case msgProduced:
		c.produced(m.produce)
	case msgRead:
		c.reads.serve(c, m.read)
	case msgReadDeferred:
		c.reads.serveDeferred(c, m.read)
	case msgReadDone:
		c.reads.gathered(c, m.read)
	case msgReadPark:
		c.reads.letGo(c, m.read)
		m.read.lacking = int(m.number)
	case msgReadEnd:
		c.reads.release(c, m.read)
	case msgReadFree:
		c.reads.freed(c, m.read)
	case msgReadNotify:
		if m.read.plan == nil {
			m.read.endWatch(c)
		} else {
			c.reads.notified(m.read.plan)
		}
	case msgReadRecall:
		c.reads.unpin(c, m.read)
		c.sendTo(from, message{kind: msgReadFree, read: m.read})
	case msgWatch:
		c.reads.watchIdle(c, m.read)
	case msgMovedOn:
		m.read.idle.movedOn(c, int(m.number))
	case msgUnwatch:
		c.reads.unpin(c, m.read)
		c.deliver(from, message{kind: msgUnwatched, read: m.read})
	case msgUnwatched:
		c.fetches.idle.free(m.read.idle)
	}
}
