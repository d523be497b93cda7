package engine

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"millrace/engine/conn"
	"millrace/engine/replica"
	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/netio"
	"millrace/protocol"
	"millrace/segment"
)

// SimBroker is a broker whose cores somebody else drives, a turn at a time and in one
// goroutine: the simulator. It has no threads, rings and sockets of its own.
type SimBroker struct{ b *Broker }

// SimHooks is what a stepped broker gets in place of a kernel.
type SimHooks struct {
	Bound []Listener                            // with the ports that clients connect to
	Fds   []int32                               // their listening sockets
	Wake  func(core int)                        // an event was posted for that core
	Addrs func(fd int32) (local, remote string) // of a connected socket
}

// NewSimBroker opens the data directory and builds the cores, as Start does. The first
// turns install the image and accept connections.
func NewSimBroker(cfg Config, open OpenQuorum, s SimHooks) (*SimBroker, error) {
	cfg.serial, cfg.snapshotEach, cfg.alignFrom = true, 512, 2048
	cfg.lapsFrom, cfg.ThroughMin = 1<<(cfg.Seed%7), 8<<10
	b := &Broker{
		cfg: cfg, started: time.Now(), fatal: make(chan error, 1), bound: s.Bound, fds: s.Fds,
		ready: make(chan struct{}),
	}
	steps := []func() error{
		b.openDir, func() error { return b.openQuorum(open) }, b.openStorage, b.register, b.bootstrap, b.purge,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			b.fds = nil // the caller's
			err = errors.Join(err, b.release())
			for _, p := range b.pools {
				p.Abandon()
			}
			return nil, err
		}
	}
	b.buildCores(s.Wake, s.Addrs)
	close(b.ready)
	return &SimBroker{b}, nil
}

// Cores are to be stepped: Gather, then Step.
func (s *SimBroker) Cores() []*Core { return s.b.cores }

// Pools are the cores' memory.
func (s *SimBroker) Pools() []*arena.Pool { return s.b.pools }

// Shards are the cores' storage.
func (s *SimBroker) Shards() []*segment.Shard { return s.b.shards }

// Settled says that no core waits for another one or for a cold read, and none holds memory
// of an answer: what a stop need not wait for.
func (s *SimBroker) Settled() bool {
	for _, c := range s.b.cores {
		if c.shared.moving.Load() > 0 || len(c.results) > 0 || c.reads.pinned > 0 {
			return false
		}
	}
	return true
}

// GaveUp says whether a stop has left requests unanswered because their time was over: what they
// hold ends with the process.
func (s *SimBroker) GaveUp() bool {
	return slices.ContainsFunc(s.b.cores, func(c *Core) bool {
		p, owed := &c.produces, c.groups.Owed()+c.txns.Owed()+c.shares.Owed()
		return c.now.Mono >= c.drainUntil && p.flying[0]+p.flying[1]+c.transforms.running()+owed > 0
	})
}

// Short says whether memory is short on some core: requests or readers wait for it.
func (s *SimBroker) Short() bool {
	return slices.ContainsFunc(s.b.cores, func(c *Core) bool { return c.short })
}

// comingFree counts the fetches that the core's next turn ends. Their parts have come home without a wake-up, and an
// idle core may have no turn for long.
func (c *Core) comingFree() (n int) {
	home := map[*readPlan]int{}
	for _, q := range c.from {
		if q == nil {
			continue
		}
		for i := q.head.Load(); i != q.tail.Load(); i++ {
			if m := &q.slots[i%queueSlots]; m.kind == msgReadFree && m.read.plan != nil {
				p := m.read.plan
				home[p]++
				if _, fetch := p.reader.(*fetchTask); fetch && home[p] == p.out {
					n++
				}
			}
		}
	}
	return n
}

// Left names what cores still count for clients when there are none any more, "" if nothing:
// what is counted for ever lets a later client have less.
func (s *SimBroker) Left() string {
	for _, c := range s.b.cores {
		conns, _ := c.net.Counted()
		for _, left := range []struct {
			what string
			n    int
		}{
			{"connections counted", conns}, {"fetches parked", c.reads.parked}, {"bytes pinned", c.reads.pinned},
			{"cold reads", len(c.results)}, {"deadlines", c.timers.deadlines.Len()}, {"acks", c.acks.Len()},
			{"transforms", c.transforms.bytes + c.transforms.running()}, {"replies of groups", c.groups.Owed()},
			{"replies of transactions", c.txns.Owed()}, {"replies of share states", c.shares.Owed()},
			{"share sessions", c.shares.sessions.Len()}, {"share fetches parked", c.shares.parked.Len()},
			{"fetch tasks", c.fetches.used - c.comingFree()}, {"watches of idle partitions", c.fetches.idle.used},
			{"partitions watched on other cores", c.reads.watches.watched},
		} {
			if left.n != 0 {
				return fmt.Sprintf("core %d: %d %s", c.id, left.n, left.what)
			}
		}
		if w := c.fetches.wide; c.fetches.used == 0 && w.full|w.incremental != 0 {
			return fmt.Sprintf("core %d: partitions of wide fetches: %+v", c.id, w)
		}
		if f := c.net.Figures(); f != (conn.Figures{}) || c.produces.held() {
			return fmt.Sprintf("core %d: connections %+v, produces held: %v", c.id, f, c.produces.held())
		}
		for _, p := range c.topics.parts {
			if p != nil && len(p.watchers) > 0 {
				return fmt.Sprintf("core %d: watchers of a partition", c.id)
			}
		}
	}
	return ""
}

// Err is the failure that latched, nil while there is none.
func (s *SimBroker) Err() error {
	if e := s.b.latched.Load(); e != nil {
		return *e
	}
	return nil
}

// Move brings a partition to another core; done runs in a turn of core 0.
func (s *SimBroker) Move(topic string, partition int32, core int, done func(err error)) {
	s.b.cores[0].inbox.Post(func(c *Core) { c.requestMove(topic, partition, core, done) })
}

// Stop begins a clean end. Cores are stepped on until they have ended; then Close.
func (s *SimBroker) Stop() { s.b.beginStop(clock.Longest) }

// Replica is this broker's of a partition; nil: it has none, or it is between two cores.
func (s *SimBroker) Replica(tp protocol.TopicPartition) (r *replica.Replica, core int) {
	for _, c := range s.b.cores {
		if p := c.topics.find(tp); p != nil {
			return &p.Replica, c.id
		}
	}
	return nil, 0
}

// Close closes what is open.
func (s *SimBroker) Close() error { return s.b.release() }

// Unwoken says that the last turn has put a message before another core, and not woken that. seen is the caller's,
// and notes how far each queue has been looked at.
func (c *Core) Unwoken(out *Output, seen map[int]uint32) bool {
	for to, q := range c.to {
		wakes := func(op netio.Op) bool { return op.Kind == netio.OpWake && int(op.Peer) == to }
		for ; q != nil && seen[to] != q.tail.Load(); seen[to]++ {
			if q.slots[seen[to]%queueSlots].kind != msgReadFree && !slices.ContainsFunc(out.Ops, wakes) {
				return true
			}
		}
	}
	return false
}

// Ended says whether the core needs no further turn.
func (c *Core) Ended() bool { return c.ended() }

// JobDone hands the result of an Output's job back.
func (c *Core) JobDone(j Job, v any) { c.inbox.Post(func(c *Core) { j.Then(c, v) }) }
