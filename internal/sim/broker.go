package sim

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"millrace/engine"
	"millrace/engine/admin"
	"millrace/internal/clock"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/raftmeta"
	"millrace/segment"
)

// Broker is one seeded run of a whole broker: clients produce, fetch, commit and
// create over the simulated network in real protocol bytes, while it crashes, is
// killed and stops.
type Broker struct {
	Seed uint64

	// LieAboutSync is a mutant: the disk says durable and is not.
	LieAboutSync bool
	// Secured: with TLS, principals, ACLs and quotas (security.go).
	Secured bool
}

// RunBroker runs one seed. An error names the rule that was broken.
func RunBroker(o Broker) (res Result, err error) {
	b := newBrokerRun(o)
	defer func() {
		res = Result{b.w.Trace(), b.w.Tally}
		b.dropPools()
		if r := recover(); r != nil {
			if text, ok := r.(broken); ok {
				err = fmt.Errorf("seed %d, life %d: %s", o.Seed, b.life, string(text))
				return
			}
			err = fmt.Errorf("seed %d, life %d: panic: %v\n%s", o.Seed, b.life, r, debug.Stack())
		}
	}()
	lives := 2 + b.rng.IntN(3)
	for b.life = 1; b.life <= lives; b.life++ {
		b.open()
		b.live()
	}
	b.open()
	b.finish()
	return res, nil
}

// brokerRun is the world of a broker run.
type brokerRun struct {
	o    Broker
	w    *World
	rng  *rand.Rand
	life int

	durability segment.Durability
	direct     bool
	also       []string // further directories for partitions
	apart      string   // directory of the journals, "": in dataDir
	weak       bool     // what was acknowledged may be gone: durability write, and a power loss
	losses     int      // times that it was so
	clean      bool     // the last life ended cleanly
	drift      int64    // of the wall clock, by jumps

	image    *raftmeta.Image // what was agreed, over all lives
	ids      uint64          // topic ids given
	broker   *engine.SimBroker
	quorum   *quorum
	cores    []*Core
	cfg      engine.Config
	lfd      int32
	links    []*link
	ending   bool          // clients begin nothing new
	deserted bool          // and none comes back
	stopped  clock.Instant // when a clean stop began; 0: none has

	tight  bool // the disk is nearly full, or was ten seconds ago
	hungry bool // a request was refused for want of space, and none has been taken since

	inflated map[string][]byte // records, by all bytes of their batch

	fs      *vfs.Faults
	trouble *disorder // ordered in this life

	topics    []*dataTopic
	trims     []*dataTopic // of the trimmers
	keyed     *keyedTopic
	keyeds    []*simKeyed
	producers []*simProducer
	consumers []*simConsumer
	others    []*simOther
	churns    []*simChurn
	members   []*simMember
	beating   []*simGroup // of the consumer and the streams protocol
	shares    *shareGroup // nil: there is none
	security  *security   // nil: the run is not secured
	trimmers  []*simTrimmer
	greedy    []*simGreedy
	ledger    *ledger // nil: there are no transactions
	txns      []*simTxn
	auditor   *simAuditor // who reads all of the ledger
	moves     *rand.Rand  // chance of moves between cores; nil: there are none
	little    *rand.Rand  // chance of what little memory brings; nil: cores have enough

	reached map[string]int // failpoints, in this life
}

// dataTopic is a topic whose records are followed. It is never deleted.
type dataTopic struct {
	name  string
	id    protocol.TopicID
	parts []*dataPart
}

// dataPart is what clients know of one partition.
type dataPart struct {
	topic   *dataTopic
	index   int32
	records map[int64]string // by offset, once acknowledged or consumed
	place   map[string]int64 // where each was seen
	end     int64            // one behind the largest offset known
	floor   int64            // what the last start found: it cannot be lost any more
}

func (t *dataTopic) add() {
	t.parts = append(t.parts, &dataPart{topic: t, index: int32(len(t.parts)),
		records: map[int64]string{}, place: map[string]int64{}})
}

func (b *brokerRun) fail(format string, args ...any) { panic(broken(fmt.Sprintf(format, args...))) }

func (b *brokerRun) check(ok bool, format string, args ...any) {
	if !ok {
		b.fail(format, args...)
	}
}

func newBrokerRun(o Broker) *brokerRun {
	w := New(o.Seed)
	b := &brokerRun{o: o, w: w, rng: w.Rand(), fs: vfs.Faulty(w.Disk), moves: newMoves(o.Seed),
		little: newLittle(o.Seed), inflated: map[string][]byte{}}
	b.fs.Sleep = func(time.Duration) {}
	if b.rng.IntN(5) == 0 {
		b.durability = segment.Write
	}
	b.direct = b.rng.IntN(8) > 0
	w.Disk.SetDirect(b.direct)
	w.Disk.SetDsync(b.rng.IntN(3) > 0)
	w.Disk.SetPages(vfs.PageCache(b.rng.IntN(3)))
	w.Disk.SetLying(o.LieAboutSync)
	if b.rng.IntN(4) == 0 {
		b.also = []string{"/also", "/more"}[:1+b.rng.IntN(2)]
	}
	dirs := append([]string{dataDir}, b.also...)
	if b.rng.IntN(6) == 0 {
		b.apart = "/fast"
		dirs = append(dirs, b.apart)
	}
	for _, dir := range dirs {
		if err := w.Disk.MkdirAll(dir); err != nil {
			panic(err)
		}
		if err := w.Disk.Mount(dir); err != nil {
			panic(err)
		}
	}
	if err := w.Disk.SyncDir("/"); err != nil {
		panic(err)
	}
	b.found()
	if b.crowded() {
		b.invite()
	}
	return b
}

// crowded says whether the usual clients take part. Most secured runs leave their time to the guests.
func (b *brokerRun) crowded() bool { return !b.o.Secured || b.o.Seed%8 == 4 }

// invite makes the usual clients.
func (b *brokerRun) invite() {
	for i := range 1 + b.rng.IntN(3) {
		b.producers = append(b.producers, newProducer(b, i))
	}
	for i := range 1 + b.rng.IntN(3) {
		b.consumers = append(b.consumers, newConsumer(b, i))
	}
	for range b.rng.IntN(3) {
		b.others = append(b.others, newOther(b))
	}
	for i := range b.rng.IntN(3) {
		b.churns = append(b.churns, newChurn(b, i))
	}
	for i := range b.rng.IntN(3) {
		b.trimmers = append(b.trimmers, newTrimmer(b, i))
	}
	for range 1 + b.rng.IntN(2) {
		b.keyeds = append(b.keyeds, newKeyed(b, b.keyed, false))
	}
	if b.little != nil {
		for i := range 1 + b.little.IntN(4) {
			b.greedy = append(b.greedy, newGreedy(b, i))
		}
	}
	if b.ledger != nil {
		b.trade()
	}
	g := newGroup(b)
	for range b.rng.IntN(4) {
		b.members = append(b.members, newMember(b, g))
	}
	newHeartbeaters(b)
	if b.moves != nil && len(b.also) > 0 {
		newRelocator(b)
	}
}

// found agrees on the cluster and its topics, and writes the identity of the data
// directory: all that would else be drawn from the system's chance.
func (b *brokerRun) found() {
	q := raftmeta.NewLocal(raftmeta.Empty(), nil)
	propose := func(cmd raftmeta.Command) {
		q.Propose(cmd, func(out raftmeta.Outcome, err error) {
			b.check(err == nil && out.Code() == protocol.None, "founding: %v %v", out, err)
		})
	}
	propose(raftmeta.InitCluster{ClusterID: "simulated-cluster-id-1", Features: admin.Features()})
	propose(raftmeta.RegisterBroker{ID: 1, Endpoints: []raftmeta.Endpoint{
		{Listener: "PLAINTEXT", Host: "broker", Port: 9092}}})
	create := func(name string, parts int, configs ...raftmeta.Config) *dataTopic {
		t := raftmeta.NewTopic{ID: b.newID(), Name: name, Configs: configs}
		d := &dataTopic{name: name, id: t.ID}
		for range parts {
			t.Replicas = append(t.Replicas, []protocol.NodeID{1})
			d.add()
		}
		propose(raftmeta.CreateTopics{Topics: []raftmeta.NewTopic{t}})
		return d
	}
	for i := range 1 + b.rng.IntN(2) {
		b.topics = append(b.topics, create(fmt.Sprintf("data-%d", i), 1+b.rng.IntN(4),
			append(b.configs(), b.transforms()...)...))
	}
	for i := range 2 {
		b.trims = append(b.trims, create(fmt.Sprintf("trim-%d", i), 1+b.rng.IntN(2), b.configs()...))
	}
	b.keyed = newKeyedTopic(b, create)
	create("__consumer_offsets", 4, raftmeta.Config{Name: "cleanup.policy", Value: "compact"},
		raftmeta.Config{Name: "segment.bytes", Value: fmt.Sprint(4 << (10 + b.rng.IntN(8)))})
	if b.crowded() {
		b.ledger = newLedger(b, create)
		b.shares = newShareGroup(b, create, propose)
	}
	if b.o.Secured {
		b.security = newSecurity(b, create)
	}
	b.image = q.Image()
	var dir protocol.TopicID
	dir[0] = 7
	text := "version=1\ncluster.id=simulated-cluster-id-1\nnode.id=1\ndirectory.id=" + dir.String() + "\n"
	if err := b.w.Disk.WriteFile(dataDir+"/meta.properties", []byte(text)); err != nil {
		panic(err)
	}
}

// configs of a topic whose records are followed: any time is right for them, small
// segments that roll by size and by age.
func (b *brokerRun) configs() []raftmeta.Config {
	return []raftmeta.Config{
		{Name: "message.timestamp.after.max.ms", Value: fmt.Sprint(int64(math.MaxInt64))},
		{Name: "segment.bytes", Value: fmt.Sprint(16 << (10 + b.rng.IntN(6)))},
		{Name: "segment.ms", Value: fmt.Sprint(50 << b.rng.IntN(8))},
		{Name: "file.delete.delay.ms", Value: fmt.Sprint(b.rng.IntN(100))},
	}
}

func (b *brokerRun) newID() (id protocol.TopicID) {
	b.ids++
	binary.BigEndian.PutUint64(id[:], b.ids)
	binary.BigEndian.PutUint64(id[8:], b.rng.Uint64())
	return id
}

func (b *brokerRun) config() engine.Config {
	cfg := engine.Defaults()
	cfg.Cores = 1 + b.rng.IntN(3)
	cfg.DataDir, cfg.FS, cfg.Clock = dataDir, b.fs, b.w
	cfg.Durability = b.durability
	cfg.AlsoDirs, cfg.Journals = b.also, 1+b.rng.IntN(cfg.Cores)
	cfg.JournalDir = b.apart
	cfg.Static = map[string]string{"log.cleaner.backoff.ms": "100",
		"log.cleaner.threads": fmt.Sprint(1 + b.rng.IntN(2))}
	maps.Copy(cfg.Static, groupSettings())
	cfg.Failpoint = func(name string) { b.reached[name]++ }
	cfg.Log = watchedLog("broker", never)
	cfg.Seed = b.rng.Uint64() | 1
	cfg.MemoryBytes = int64(cfg.Cores) * (48 << 20)
	cfg.CacheBytes = int64(cfg.Cores) * (1 << 20)
	cfg.JournalFile = int64(64<<10) << b.rng.IntN(4)
	cfg.JournalMaxBytes = int64(cfg.Cores) * cfg.JournalFile * 8
	cfg.JournalMillis = journalRetention(b.rng).Milliseconds()
	cfg.OffsetsPartitions = 4
	cfg.Groups.InitialRebalanceDelayMs = 0
	if b.little != nil {
		shrink(&cfg, b.little)
	}
	return cfg
}

// open starts a life, perhaps with the power failing in it.
func (b *brokerRun) open() {
	cut := b.rng.IntN(4) == 0
	for {
		b.reached = map[string]int{}
		b.cfg = b.config()
		b.lfd = b.w.Net.Listen()
		b.quorum = &quorum{b: b, now: true}
		if cut {
			b.w.Disk.PowerOffAfter(int64(b.rng.IntN(80)))
		} else if b.rng.IntN(8) == 0 {
			b.trouble = b.w.disorder(b.fs, recoveryPlaces)
		}
		bound := []engine.Listener{{Name: "PLAINTEXT", Bind: "broker:9092", Host: "broker", Port: 9092}}
		hooks := engine.SimHooks{
			Bound: bound, Fds: []int32{b.lfd},
			Wake: func(core int) {
				if core < len(b.cores) {
					b.cores[core].wake()
				}
			},
			Addrs: func(int32) (string, string) { return "127.0.0.1", "127.0.0.1" },
		}
		if b.o.Secured {
			b.security.guard(&b.cfg, &hooks)
		}
		broker, err := engine.NewSimBroker(b.cfg, b.quorum.open, hooks)
		if err == nil && !b.w.Disk.Off() {
			b.w.Disk.PowerOffAfter(1 << 40)
			b.broker = broker
			break
		}
		b.check(b.w.Disk.Off() || b.trouble.hit(), "start fails: %v", err)
		if b.w.Disk.Off() {
			b.w.Tally[RecoveryCuts]++
			b.crash(true)
			cut = false
			continue
		}
		b.w.Tally[RecoveryErrors]++
		b.crash(b.trouble.powerAfter(b.direct) || b.rng.IntN(2) == 0)
	}
	b.settleDisk()
	b.w.Tally[Lives]++
	for i, p := range b.broker.Pools() {
		p.Poison = true
		b.addCore(b.broker.Cores()[i])
	}
	b.quorum.now = false
	b.recovered()
	if b.o.Secured {
		b.security.govern()
	}
}

func (b *brokerRun) addCore(c *engine.Core) {
	core := b.w.drive(c, func() {})
	core.ring.Files = b.fs
	b.cores = append(b.cores, core)
}

// run lets events happen until stop says so; false: the power failed or limit events
// were not enough.
func (b *brokerRun) run(limit int, stop func() bool) bool {
	over := func() bool { return b.w.Disk.Off() || b.broker.Err() != nil }
	ok := b.w.RunUntil(limit, func() bool { return over() || stop() })
	if err := b.broker.Err(); err != nil && !b.w.Disk.Off() {
		b.check(b.trouble.hit(), "the broker leaves: %v", err)
	}
	return ok && !over()
}

func never() bool { return false }

// learn notes what a client was told of a record, and holds it against what was known.
func (p *dataPart) learn(b *brokerRun, offset int64, value, how string) {
	if have, ok := p.records[offset]; ok {
		b.check(have == value, "%v: offset %d was %q, now %s says %q", p, offset, have, how, value)
		return
	}
	if at, ok := p.place[value]; ok {
		b.fail("%v: %q is at %d and, says %s, at %d", p, value, at, how, offset)
	}
	p.records[offset] = value
	p.place[value] = offset
	p.end = max(p.end, offset+1)
}

// read is learn for a fetched record. Most are known, and are not copied again.
func (p *dataPart) read(b *brokerRun, r *batch.Record, how string) {
	if have, ok := p.records[r.Offset]; !ok || have != string(r.Value) {
		p.learn(b, r.Offset, string(r.Value), how)
	}
}

func (p *dataPart) String() string { return fmt.Sprintf("%s-%d", p.topic.name, p.index) }
