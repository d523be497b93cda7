package sim

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"millrace/engine"
	"millrace/engine/admin"
	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/segment"
)

// A cluster is several worlds, one for each broker with its own disk, sockets and wall clock, and one between them with
// the network, the clients and the agreed list. Whichever has the earliest event goes on.

// Times of a simulated cluster: short, so that much happens in few events.
const (
	clusterSession   = 400 * time.Millisecond
	clusterHeartbeat = 60 * time.Millisecond
	// healPatience is how soon after the last fault all replicas are in sync.
	healPatience = 60 * time.Second
)

type clusterRun struct {
	w     *World
	rng   *rand.Rand
	nodes []*node // node i+1
	list  agreedList
	cut   map[[2]protocol.NodeID]int // from, to: so many faults hold back what is sent; 0 is the quorum
	pipes []*pipe

	harsh      bool // in every second run: faults that insist, broken links, throttles, more kinds of clients
	purging    bool // in every fifth: see cluster_purge.go
	durability segment.Durability
	little     *rand.Rand // nil: brokers have memory enough
	also       []string   // log directories beside the first
	rotten     *modelPart // one of its replicas was damaged
	parts      []*modelPart
	healing    bool // there are no more faults
	ending     bool // clients begin nothing new
	busy       int  // clients that have not ended
	txns       []*clusterTxn
	groups     []*clusterGroup
	classic    *classicGroup // may be nil
}

// node is a machine.
type node struct {
	run    *clusterRun
	id     protocol.NodeID
	w      *World
	self   raftmeta.Identity
	boots  int
	paused int
	lag    time.Duration // of all its images
	doom   func()        // strikes when it next has records that are not durable
	lossy  bool          // it has lost something, and the cluster does not know yet
	limps  bool

	fs      *vfs.Faults
	trouble *disorder
	rotten  bool // it has cause to speak of damage

	broker   *engine.SimBroker // nil: it is down
	member   *listMember
	lfd      int32
	stopping bool
	lease    clock.Instant
	seen     map[*modelPart]*seenReplica
}

// RunCluster runs one seed of three or four brokers. An error names the rule that was broken.
func RunCluster(seed uint64) (res Result, err error) {
	w := New(seed)
	c := &clusterRun{w: w, rng: w.Rand(), cut: map[[2]protocol.NodeID]int{}, harsh: seed%2 == 0, purging: seed%5 == 2}
	defer func() {
		for _, n := range c.nodes {
			w.note(n.w.Trace())
			w.Tally.Add(&n.w.Tally)
			n.dropPools()
		}
		res = Result{w.Trace(), w.Tally}
		switch r := recover().(type) {
		case nil:
		case broken:
			err = fmt.Errorf("seed %d, at %v: %s", seed, w.now.Mono.Sub(0), string(r))
		default:
			err = fmt.Errorf("seed %d, at %v: panic: %v\n%s", seed, w.now.Mono.Sub(0), r, debug.Stack())
		}
	}()
	c.found(seed)
	c.startClients()
	c.startFaults()
	if c.purging {
		c.writeAndDelete(c.part("keyed"))
		c.w.After(c.upTo(2*time.Second), c.stayAway)
		c.runFor(4*time.Second, never)
	}
	c.runFor(time.Duration(3+c.rng.IntN(4))*time.Second, never)
	c.finish()
	return res, nil
}

func (c *clusterRun) check(ok bool, format string, args ...any) {
	if !ok {
		panic(broken(fmt.Sprintf(format, args...)))
	}
}

// upTo is a random duration.
func (c *clusterRun) upTo(d time.Duration) time.Duration {
	return time.Duration(c.rng.Int64N(int64(d)))
}

func anyOf[T any](c *clusterRun, list []T) T { return list[c.rng.IntN(len(list))] }

// runFor lets events happen until done says so, and says whether it did in time.
func (c *clusterRun) runFor(d time.Duration, done func() bool) bool {
	for until, steps := c.w.now.Mono.Add(d), 0; c.w.now.Mono < until; steps++ {
		if steps%32 == 0 && done() {
			return true
		}
		c.check(steps < 20_000_000, "time hardly passes")
		next := c.w
		for _, n := range c.nodes {
			if n.paused == 0 && n.w.events.Next() < next.events.Next() {
				next = n.w
			}
		}
		c.w.setTime(max(next.events.Next(), c.w.now.Mono))
		for _, n := range c.nodes {
			n.w.setTime(c.w.now.Mono)
		}
		c.w.Tally[Steps]++
		next.events.Pop()()
	}
	return false
}

func (c *clusterRun) found(seed uint64) {
	if c.rng.IntN(4) == 0 {
		c.durability = segment.Write
	}
	if c.little = newLittle(seed); c.w.Chance(0.4) {
		c.also = []string{secondDir}
	}
	c.list.start(c)
	for i := range 3 + c.rng.IntN(3)/2 {
		n := &node{run: c, id: protocol.NodeID(i + 1), w: New(seed<<8 | uint64(i+1))}
		n.w.Pace.Slow /= 5 // a machine that is always too slow for its sessions shows nothing
		n.replaceDisk()
		c.nodes = append(c.nodes, n)
		n.start()
	}
	c.check(c.runFor(healPatience, c.allActive), "brokers are not unfenced")
	c.list.agree(shareConfigs(clusterShares))
	c.create("data", 2+c.rng.IntN(2))
	if c.little != nil {
		c.create("bulk", 3, "retention.bytes", anyOf(c, []string{"-1", "500000"}))
	}
	c.create("trim", 1)
	c.create("churn", 1)
	c.create("ledger", 2)
	c.create("keyed", 1, c.compaction("min.cleanable.dirty.ratio", "0.01")...)
	c.create("unclean", 1, raftmeta.UncleanElection, "true", raftmeta.MinInSync, "1")
	c.create(admin.OffsetsTopic, 1, c.compaction()...)
	c.create(admin.TransactionsTopic, 1, c.compaction()...)
	c.create(admin.SharesTopic, 1, "retention.ms", "-1")
}

func (c *clusterRun) allActive() bool {
	return !slices.ContainsFunc(c.nodes, func(n *node) bool {
		return n.broker == nil || n.stopping || !c.list.last().Broker(n.id).Active()
	})
}

func (c *clusterRun) create(name string, partitions int, configs ...string) {
	t := raftmeta.NewTopic{Name: name}
	binary.BigEndian.PutUint64(t.ID[:], c.rng.Uint64())
	configs = append(configs, "segment.bytes", "1048576", "internal.segment.bytes", fmt.Sprint(4<<(10+c.rng.IntN(6))),
		"message.timestamp.after.max.ms", fmt.Sprint(int64(math.MaxInt64)))
	for pair := range slices.Chunk(configs, 2) {
		t.Configs = append(t.Configs, raftmeta.Config{Name: pair[0], Value: pair[1]})
	}
	t.Replicas, _ = raftmeta.Assign(c.list.last(), partitions, 3)
	out := c.list.agree(raftmeta.CreateTopics{Topics: []raftmeta.NewTopic{t}})
	c.check(out.Code() == protocol.None, "topic %s: %v", name, out)
	for i := range int32(partitions) {
		c.parts = append(c.parts, &modelPart{
			topic: name, tp: protocol.TopicPartition{Topic: t.ID, Partition: i},
			compacted: slices.Contains(configs, "compact"), unclean: name == "unclean",
			written: map[[2]int64]uint32{}, told: map[int64]string{},
		})
	}
}

func (n *node) replaceDisk() {
	n.w.Disk, n.self = vfs.NewMem(n.run.rng.Uint64()), raftmeta.Identity{}
	n.fs = vfs.Faulty(n.w.Disk)
	n.w.Disk.SetDirect(true)
	n.w.Disk.SetPages(vfs.PageCache(n.run.rng.IntN(3)))
	n.w.Net.cuts = true
	binary.BigEndian.PutUint64(n.self.Directory[:], n.run.rng.Uint64()|1)
}

func (n *node) config() engine.Config {
	cfg, rng := engine.Defaults(), n.run.rng
	cfg.NodeID, cfg.Cores, cfg.Seed = n.id, 1+rng.IntN(2), rng.Uint64()|1
	cfg.Journals, cfg.Durability = 1+rng.IntN(cfg.Cores), n.run.durability
	cfg.DataDir, cfg.AlsoDirs, cfg.FS, cfg.Clock = dataDir, n.run.also, n.fs, n.w
	cfg.Log = watchedLog(fmt.Sprint("node ", n.id), func() bool { return n.rotten || n.trouble.hit() })
	cfg.Cluster = engine.ClusterConfig{
		Size: 3, Heartbeat: clusterHeartbeat, Session: clusterSession, Boot: fmt.Sprint(n.boots)}
	cfg.Static = map[string]string{
		"log.cleaner.backoff.ms": "200", "log.cleaner.dedupe.buffer.size": "65536", raftmeta.MinInSync: "2",
		"replica.lag.time.max.ms": "300", "log.retention.check.interval.ms": "200"}
	cfg.CheckMillis = 200
	maps.Copy(cfg.Static, groupSettings())
	cfg.Groups.InitialRebalanceDelayMs, cfg.Groups.MinSessionTimeoutMs = 10, classicTimeout
	cfg.MemoryBytes, cfg.CacheBytes = int64(cfg.Cores)*(32<<20), int64(cfg.Cores)<<(12+rng.IntN(9))
	cfg.JournalFile, cfg.JournalMaxBytes = 256<<10, int64(cfg.Cores)*(2<<20)
	cfg.JournalMillis = journalRetention(rng).Milliseconds()
	if n.run.little != nil {
		shrink(&cfg, n.run.little)
	}
	return cfg
}

// start runs a broker, as soon as it can reach the quorum and that takes it.
func (n *node) start() {
	c := n.run
	if b := c.list.last().Broker(n.id); !c.list.reachable(n.id) || n.w.Disk.Capacity() > 0 ||
		b != nil && b.Directory != n.self.Directory && !b.Fenced {
		c.w.After(20*time.Millisecond, n.start)
		return
	}
	n.self.Starts++
	n.lfd, n.seen, n.lease = n.w.Net.Listen(), map[*modelPart]*seenReplica{}, 0
	n.member = &listMember{node: n, image: c.list.last(), starting: true}
	broker, err := engine.NewSimBroker(n.config(), n.member.open, engine.SimHooks{
		Bound: []engine.Listener{{Name: "PLAINTEXT", Bind: "broker:9092", Host: "broker", Port: 9092}},
		Fds:   []int32{n.lfd}, Addrs: func(int32) (string, string) { return "127.0.0.1", "127.0.0.1" },
		Wake: func(core int) {
			if core < len(n.w.cores) {
				n.w.cores[core].wake()
			}
		},
	})
	c.check(err == nil, "node %d does not start: %v", n.id, err)
	n.broker, n.lossy, n.member.starting = broker, false, false
	c.w.Tally[Lives]++
	for i, core := range broker.Cores() {
		broker.Pools()[i].Poison = true
		n.w.drive(core, n.inspect).ring.Files = n.fs
	}
}

// crash ends the process, or the machine.
func (n *node) crash(power bool) {
	if n.broker == nil {
		return
	}
	if power {
		n.boots++
	}
	n.member.closed, n.member.silent = true, power
	n.w.Crash(power)
	n.repair()
	n.dropPools()
	n.broker, n.stopping = nil, false
}

func (n *node) dropPools() {
	for i := 0; n.broker != nil && i < len(n.broker.Pools()); i++ {
		n.broker.Pools()[i].Abandon()
	}
}

func (n *node) ended() bool {
	return !slices.ContainsFunc(n.broker.Cores(), func(c *engine.Core) bool { return !c.Ended() })
}

// awaitSync waits until all replicas are in sync under load. Slow events are the last fault to end: one of them can
// outlast replica.lag.time.max.ms, and a follower whose journal is full rightly falls out of sync behind it.
func (c *clusterRun) awaitSync() {
	inSync := func() bool { return c.allActive() && c.unsettled(false) == "" }
	if c.runFor(healPatience/2, inSync) {
		return
	}
	for _, n := range c.nodes {
		n.w.Pace.Slow = 0
	}
	c.check(c.runFor(healPatience/2, inSync), "under load, after the faults: %s", c.unsettled(false))
}

// finish ends the faults, then the clients, compares all replicas, and stops the brokers.
func (c *clusterRun) finish() {
	c.healing = true
	c.runFor(faultMost, never)
	c.awaitSync()
	c.drainShares()
	for _, g := range c.groups {
		g.await()
	}
	if c.classic != nil {
		c.classic.await()
	}
	c.ending = true
	c.check(c.runFor(healPatience, func() bool { return c.busy == 0 && c.unsettled(true) == "" }),
		"at rest: %d clients wait; %s", c.busy, c.unsettled(true))
	c.compareAll()
	c.readPastBadSectors(c.part("data"))
	for _, n := range c.nodes {
		c.check(c.runFor(healPatience, func() bool { return n.broker.Left() == "" }),
			"node %d: of clients that are gone there is left: %s", n.id, n.broker.Left())
	}
	for _, n := range c.nodes {
		n.broker.Stop()
		c.check(c.runFor(healPatience, func() bool { return n.ended() && n.broker.Settled() }), "a stop takes for ever")
		c.runFor(100*time.Millisecond, never)
		c.check(n.broker.Close() == nil, "node %d does not close", n.id)
		for i, p := range n.broker.Pools() {
			c.check(p.Held() == 0 || n.broker.GaveUp(), "core %d holds %d bytes after a clean stop", i, p.Held())
		}
		n.crash(false)
	}
}
