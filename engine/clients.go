package engine

import (
	"cmp"

	"millrace/engine/admin"
	"millrace/engine/conn"
	"millrace/engine/share"
	"millrace/internal/clock"
	"millrace/netio"
	"millrace/protocol"
	"millrace/raftmeta/configdef"
)

// A core's side of its connections (engine/conn): it takes their requests, and tells them what
// only it knows.

func (c *Core) newConns() *conn.Set {
	return conn.New(conn.Core{
		Pool: c.pool, Stats: &c.stats, Ops: &c.ops, Rules: &rules,
		RequestMax: int64(c.cfg.RequestMaxBytes), IdleMillis: c.cfg.IdleMillis,
		StallMillis: c.cfg.StallMillis, MemoryBytes: c.cfg.MemoryBytes, Sockets: c.cfg.Sockets,
		LoginTimeout: clock.Millis(c.cfg.LoginMillis),
		Yield:        func(n int) bool { return c.shard != nil && c.shard.Yield(n) },
		Short:        c.memoryShort,
		Align:        c.align,
		AlignFrom:    cmp.Or(c.cfg.alignFrom, alignFrom),
		Gone: func(host string, listener int32) {
			c.changed.conns--
			c.call(0, func(c *Core) { c.net.CountOut(host, listener) })
		},
		After:      services{c}.After,
		WorkCrypto: services{c}.WorkCrypto,
		Secured:    c.secured,
		Note: func(what, host, why string, figures ...any) {
			c.seldom.Say(c.now.Mono, why, c.log.Warn, what, append([]any{"address", host, "why", why}, figures...)...)
		},
	})
}

func (c *Core) newAdmin(bound []Listener) *admin.Cluster {
	return admin.New(services{c}, admin.Options{
		Node: c.cfg.NodeID, Endpoints: endpoints(bound), Rules: &rules, Configs: c.configs, Chance: c.cfg.chance(c.id),
		Log: c.log, FS: c.cfg.FS, Dirs: c.cfg.dirs(), AutoCreate: c.cfg.AutoCreate, MayDelete: c.cfg.DeleteTopicEnable,
		Authorizes: c.cfg.Authorizer.On, ReloadTLS: c.cfg.ReloadTLS,
		Partitions: c.cfg.NumPartitions, Size: c.cfg.Cluster.Size, Internal: map[string]admin.InternalTopic{
			admin.OffsetsTopic: {
				Partitions: c.cfg.OffsetsPartitions, SegmentBytes: c.cfg.OffsetsSegmentBytes, Compression: "producer",
				Replicas: c.setting("offsets.topic.replication.factor"),
			},
			admin.TransactionsTopic: {
				Partitions:   int32(c.setting("transaction.state.log.num.partitions")),
				SegmentBytes: c.setting("transaction.state.log.segment.bytes"), Compression: "uncompressed",
				Replicas:  c.setting("transaction.state.log.replication.factor"),
				MinInSync: c.setting("transaction.state.log.min.isr"),
			},
			admin.SharesTopic: {
				Partitions:   int32(c.setting("share.coordinator.state.topic.num.partitions")),
				SegmentBytes: c.setting("share.coordinator.state.topic.segment.bytes"), Compression: "producer",
				Replicas:  c.setting("share.coordinator.state.topic.replication.factor"),
				MinInSync: c.setting("share.coordinator.state.topic.min.isr"), Whole: true,
			},
		},
	})
}

// limitConns takes the limits of connections from the configs and the quotas.
func (c *Core) limitConns() {
	img := c.topics.image
	l := conn.Limits{
		Max: int(c.configs.Int64(img, "max.connections")), PerIP: int(c.configs.Int64(img, "max.connections.per.ip")),
	}
	if room := c.cfg.ConnectionRoom; room > 0 {
		l.Max = min(l.Max, room)
	}
	l.Guests = c.guestsMax(l.Max)
	if each, _ := c.configs.Value(img, "max.connections.per.ip.overrides"); each != "" {
		l.Of, _ = configdef.ParseOverrides(each)
	}
	l.Rate = int(c.configs.Int64(img, "max.connection.creation.rate"))
	for _, e := range c.admin.Endpoints {
		l.Listeners = append(l.Listeners, conn.ListenerLimits{
			Max:  c.configs.ListenerLimit(img, e.Listener, "max.connections"),
			Rate: c.configs.ListenerLimit(img, e.Listener, "max.connection.creation.rate"),
		})
	}
	c.net.Limit(l)
	c.net.InstallQuotas(img.Quotas(), c.id == 0)
}

// accepted asks for the addresses of a new socket. It counts from now on: no core may end before it
// is closed.
func (c *Core) accepted(d *netio.Completion) {
	n := c.net.Accepted(d)
	if n == nil {
		return
	}
	l := &c.listeners[n.Listener]
	n.Unknown, n.TLS = l.Encrypted() || l.Authenticates(), l.TLS
	c.changed.conns++
	c.outside(func() any {
		n.Local, n.Host = c.addrs(n.Fd)
		return nil
	}, func(c *Core, _ any) { c.admitted(n) })
}

// admitted counts a new connection in, if no limit refuses it.
func (c *Core) admitted(n *conn.Newcomer) {
	if !c.net.Admit(n) {
		c.changed.conns--
	}
}

// spread gives a new connection to the core whose turn it is.
func (c *Core) spread(n *conn.Newcomer) {
	to := c.net.NextOf(c.cores())
	c.deliver(to, message{kind: msgConn, conn: n})
}

// serve hands the requests of a connection that may be served now to their APIs, and has it
// read on.
func (c *Core) serve(cn *conn.Conn) {
	for f := c.net.TakeFrame(cn); f != nil; f = c.net.TakeFrame(cn) {
		if f.Key != protocol.Produce {
			c.alert()
		}
		apis[f.Key].serve(c, f)
	}
	if c.net.Read(cn, c.produces.behind()) || cn.Expired() {
		// The client sends no more. A fetch does not wait for more either, since most such
		// clients are gone. Nor may it bring what is written after the end of its session.
		for _, rq := range cn.Requests() {
			if t, ok := rq.Task.(*fetchTask); ok && !rq.Ready {
				c.reads.expired(c, &t.readPlan)
			}
		}
	}
}

// serveWaiting serves the connections that were held up: by a request that has been answered,
// by memory, or by storage.
func (c *Core) serveWaiting() {
	for n := c.net.Due(); n != nil; n = c.net.Due() {
		c.spread(n)
	}
	c.net.Resume(c.produces.behind())
	for cn := c.net.Next(); cn != nil; cn = c.net.Next() {
		c.serve(cn)
	}
}

// endFetches ends those whose answers are out, or whose clients are gone.
func (c *Core) endFetches() {
	for _, t := range c.net.Released() {
		switch t := t.(type) {
		case *fetchTask:
			c.reads.ended(c, &t.readPlan)
		case *shareFetch:
			t.letGo(c)
		case *share.Holder:
			c.shareLeft(t)
		}
	}
}

// hangUpIdle closes the connections that have nothing in flight, or all.
func (c *Core) hangUpIdle(all bool) {
	for cn := range c.net.All() {
		if all || onlyParked(cn) {
			c.net.HangUp(cn)
		}
	}
}

// onlyParked says whether a connection waits for nothing but time or other clients: long
// polls, members of a group that is not complete, and who has not logged in.
func onlyParked(cn *conn.Conn) bool {
	if cn.Session().Principal == "" {
		return true
	}
	for key, rq := range cn.Requests() {
		t, _ := rq.Task.(*fetchTask)
		waits := key == protocol.JoinGroup || key == protocol.SyncGroup || t != nil && t.state == planParked
		if rq.Ready || !waits {
			return false
		}
	}
	return true
}
