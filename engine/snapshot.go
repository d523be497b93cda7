package engine

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/txn"
	"millrace/internal/admin/status"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/protocol/batch"
	"millrace/segment"
)

// snapshotWait is how long the admin server waits for the cores.
const snapshotWait = time.Second

// Ready is nil once clients are served, but for the time that storage waits, for room as a rule, that a core
// does not answer, and that replicas are missing.
func (b *Broker) Ready() error {
	select {
	case <-b.ready:
	default:
		return errors.New("starting")
	}
	if _, waits := b.shards[0].Condition(); waits != nil {
		return waits
	}
	if err := b.coresAnswer(); err != nil || b.others == nil {
		return err
	}
	return b.whole()
}

// coresAnswer has more patience than figures get: a host may stall for a second.
func (b *Broker) coresAnswer() (err error) {
	for range 3 {
		if _, err = ask(b, func(*Core) bool { return true }, func(*bool) {}); err == nil {
			break
		}
	}
	return err
}

// Aside names the partitions that storage has set aside: they answer with KAFKA_STORAGE_ERROR,
// and all others are served.
func (b *Broker) Aside() []string {
	select {
	case <-b.ready:
	default:
		return nil
	}
	aside, _ := b.shards[0].Condition()
	return aside
}

// Healthy is nil until a failure latched.
func (b *Broker) Healthy() error {
	if err := b.latched.Load(); err != nil {
		return *err
	}
	return nil
}

// Snapshot copies the figures of every core.
func (b *Broker) Snapshot() (*status.Snapshot, error) {
	type answer struct {
		core   status.Core
		parts  []status.Partition
		groups []status.Group
		txns   status.Transactions
		shares map[string][]status.GroupOffset
		topics map[string]status.Traffic
	}
	answers, err := ask(b, func(c *Core) answer {
		return answer{c.figures(), c.partitionFigures(), c.groupFigures(), c.txnFigures(), c.shareOffsets(),
			c.traffic()}
	}, func(a *answer) { b.threadFigures(&a.core) })
	if err != nil {
		return nil, err
	}
	s := &status.Snapshot{Broker: b.figures(), Topics: map[string]status.Traffic{}}
	shares := map[string][]status.GroupOffset{}
	for i := range answers {
		s.Cores = append(s.Cores, answers[i].core)
		if len(s.Partitions) == 0 {
			s.Partitions = answers[i].parts
		} else {
			s.Partitions = append(s.Partitions, answers[i].parts...)
		}
		s.Groups = append(s.Groups, answers[i].groups...)
		s.Transactions.Add(&answers[i].txns)
		for name, offsets := range answers[i].shares {
			shares[name] = append(shares[name], offsets...)
		}
		for name, t := range answers[i].topics {
			s.Topics[name] = s.Topics[name].Plus(t)
		}
	}
	slices.SortFunc(s.Cores, func(a, b status.Core) int { return a.Index - b.Index })
	slices.SortFunc(s.Groups, func(a, b status.Group) int { return cmp.Compare(a.Name, b.Name) })
	joinShares(s, shares)
	b.fillLag(s)
	return s, nil
}

// Cores copies what the cores count, of the APIs below a key.
func (b *Broker) Cores(apis int) ([]status.Core, error) {
	return ask(b, func(c *Core) status.Core { return c.figuresOf(apis) }, b.threadFigures)
}

// threadFigures adds what the kernel and the ring know of a core. It runs on the core's thread, between
// two turns.
func (b *Broker) threadFigures(s *status.Core) {
	s.Calls += b.rings[s.Index].Calls()
	s.Uncopied = b.rings[s.Index].Uncopied()
	s.Copied.Sent -= min(s.Uncopied, s.Copied.Sent)
	var ru unix.Rusage
	if unix.Getrusage(unix.RUSAGE_THREAD, &ru) == nil {
		s.Wakeups, s.CPUNanos = uint64(ru.Nvcsw), uint64(ru.Utime.Nano()+ru.Stime.Nano())
	}
}

// ask runs a question on every core in a turn, and complete on the answer behind that turn.
func ask[T any](b *Broker, question func(c *Core) T, complete func(*T)) ([]T, error) {
	ch := make(chan T, len(b.cores)) // never blocks a core
	for _, c := range b.cores {
		c.inbox.Post(func(c *Core) {
			a := question(c)
			c.tell(func() { complete(&a); ch <- a })
		})
	}
	answers := make([]T, 0, len(b.cores))
	timeout := time.After(snapshotWait)
	for range b.cores {
		select {
		case a := <-ch:
			answers = append(answers, a)
		case <-timeout:
			return nil, errors.New("a core does not answer")
		}
	}
	return answers, nil
}

func (b *Broker) figures() status.Broker {
	img := b.quorum.Image()
	st := status.Broker{
		Version: b.cfg.Version, ClusterID: img.ClusterID(), NodeID: b.cfg.NodeID, Started: b.started,
		IO: b.io, Durability: b.cfg.Durability.String(), DataDir: b.cfg.DataDir, Cluster: b.clusterFigures(),
		Brokers: len(img.Brokers()), Topics: img.TopicCount(), ImageIndex: int64(img.Index()),
		HelperFileOps: vfs.Transfers(),
	}
	st.OfflineLogs, st.Controller = len(b.Aside()), st.Cluster.Leader == b.cfg.NodeID
	for _, l := range b.bound {
		st.Listeners = append(st.Listeners, l.Name+"://"+l.Bind)
	}
	return st
}

// figures is a copy of the core's counters, and what is true now.
func (c *Core) figures() status.Core { return c.figuresOf(len(c.stats.APIs)) }

func (c *Core) figuresOf(apis int) status.Core {
	s := c.stats
	s.APIs = slices.Clone(s.APIs[:apis])
	net := c.net.Figures()
	s.Connections, s.PausedReads = net.Live, net.Waiting
	s.Logins.Unauthenticated = net.Guests
	s.ParkedFetches = c.reads.parked
	s.PinnedBytes = int64(c.reads.pinned)
	s.ArenaBytes, s.ArenaLimit = c.pool.Held(), c.pool.Budget()
	s.FreshBytes, s.Calls = c.pool.Fresh(), c.pool.Calls()
	s.GroupBytes, s.GroupLimit = c.groups.rules.Memory()
	s.Rebalances = c.groups.rules.Rebalances("")
	s.QuotaBuckets = c.net.Quotas().Len()
	s.Shares = c.shares.figures(c)
	r, n := &s.Replicas, c.replicas.Stats
	r.Shrinks, r.Expands, r.Refused, r.Truncations = n.Shrinks, n.Expands, n.Refused, n.Truncations
	r.BytesIn, r.BytesOut = c.peers.Received, c.peers.Sent
	if c.shard == nil {
		return s
	}
	st := c.shard.Stats()
	s.JournalBytes, s.Commits, s.TwoSteps, s.ThroughBytes = st.CommitBytes, st.Commits, st.TwoSteps, st.Through
	s.CommitSize, s.CommitLatency = st.CommitSize, st.CommitTime
	s.SegmentBytes = st.Flushed
	s.Copied.Tail, s.Copied.Journal = st.TailCopied, st.Copied
	s.JournalBacklog, s.JournalLimit = st.JournalUsed, st.JournalLimit
	s.CacheBytes, s.CacheLimit = st.CacheBytes, c.cfg.CacheBytes/int64(c.cfg.Journals)
	s.Partitions, s.Waits = st.Logs, st.Waits
	s.Producers = status.Producers(st.Producers)
	cl := &st.Cleaner
	s.Cleaner = status.Cleaner{
		Runs: cl.Runs, Failed: cl.Failed, Swaps: cl.Swaps, ReadBytes: cl.ReadBytes,
		WrittenBytes: cl.WrittenBytes, RecordsIn: cl.RecordsIn, RecordsOut: cl.RecordsOut,
		MaxDirtyRatio: cl.MaxRatio, LastMillis: cl.LastMillis, Uncleanable: cl.Uncleanable,
		Running: cl.Running,
	}
	return s
}

func (c *Core) partitionFigures() []status.Partition {
	list := make([]status.Partition, 0, len(c.topics.parts))
	for _, p := range c.topics.parts {
		if p == nil || !slices.Contains(p.Meta().Replicas, c.cfg.NodeID) {
			continue
		}
		m := p.Log.Marks()
		meta := &p.topic.meta.Partitions[p.tp.Partition]
		list = append(list, status.Partition{
			Topic: p.topic.meta.Name, Partition: p.tp.Partition, Internal: p.topic.meta.Internal,
			Core: c.id, Leader: meta.Leader, Epoch: p.epoch, Replicas: len(meta.Replicas),
			InSync: len(meta.ISR), Start: m.Start, Stable: m.LastStable, High: m.High, End: m.End,
			Bytes: p.Log.Bytes(), MessagesIn: p.messagesIn, Behind: !slices.Contains(meta.ISR, c.cfg.NodeID),
		})
		if f := &list[len(list)-1]; p.Leads() {
			records, since := p.Leader.Lag(c.now.Mono, m.End)
			f.ReplicaLag, f.ReplicaLagTime = min(records, m.End-m.Start), since.Seconds()
			f.ReplicaLagBytes = p.Log.BytesFrom(m.End - f.ReplicaLag)
		}
	}
	return list
}

func (c *Core) traffic() map[string]status.Traffic {
	all := make(map[string]status.Traffic)
	for name, top := range c.topics.byName {
		if top.traffic != (status.Traffic{}) {
			all[name] = top.traffic
		}
	}
	return all
}

func (c *Core) txnFigures() status.Transactions {
	s := c.txns.rules.Stats()
	t := status.Transactions{IDs: make(map[string]int), OpenSince: s.Oldest, Markers: s.Markers,
		Ended: map[string]uint64{"commit": s.Ended[txn.Committed], "abort": s.Ended[txn.Aborted],
			"timeout": s.Ended[txn.TimedOut]}}
	for state := txn.Empty; state < txn.Dead; state++ {
		t.IDs[state.String()] = s.Transactions[state]
	}
	return t
}

func byName(a, b status.Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// fillLag sorts the partitions, and joins groups with them: lag in records up to the high watermark, and in
// seconds since the first record that was not read was appended. Each core is asked once.
func (b *Broker) fillLag(s *status.Snapshot) {
	slices.SortFunc(s.Partitions, byName)
	asks := make([][]lagAsk, len(b.cores))
	for _, g := range slices.Concat(s.Groups, s.Shares) {
		for j := range g.Offsets {
			o := &g.Offsets[j]
			at, here := slices.BinarySearchFunc(s.Partitions, status.Partition{Topic: o.Topic, Partition: o.Partition},
				byName)
			if !here || s.Partitions[at].Behind || o.Committed < 0 {
				continue
			}
			p := &s.Partitions[at]
			from := max(o.Committed, p.Start)
			o.Lag = max(0, p.High-from-o.Settled)
			o.LagTime = 0
			if top := b.quorum.Image().Topic(p.Topic); o.Lag > 0 && top != nil {
				o.LagTime = -1
				tp := protocol.TopicPartition{Topic: top.ID, Partition: p.Partition}
				asks[p.Core] = append(asks[p.Core], lagAsk{tp, from, o})
			}
		}
	}
	b.fillLagTimes(asks)
}

// lagAsk is one partition and offset whose record's age is wanted.
type lagAsk struct {
	tp     protocol.TopicPartition
	offset int64
	of     *status.GroupOffset
}

// fillLagTimes asks every core when records were appended, as far as its hot tails know.
func (b *Broker) fillLagTimes(asks [][]lagAsk) {
	type answer struct {
		core  int
		times [][2]int64 // exact, and estimated
	}
	ch := make(chan answer, len(b.cores))
	waiting := 0
	for i, list := range asks {
		if len(list) == 0 {
			continue
		}
		waiting++
		b.cores[i].inbox.Post(func(c *Core) {
			times := make([][2]int64, len(list))
			for j, a := range list {
				times[j] = [2]int64{-1, -1}
				if part := c.topics.find(a.tp); part != nil {
					times[j] = [2]int64{c.timeAt(part, a.offset), part.Log.TimeNear(a.offset)}
				}
			}
			c.tell(func() { ch <- answer{i, times} }) // buffered: never blocks
		})
	}
	now := b.cfg.Clock.Now().Wall
	timeout := time.After(snapshotWait)
	for ; waiting > 0; waiting-- {
		select {
		case a := <-ch:
			for j, t := range a.times {
				if o := asks[a.core][j].of; t[0] >= 0 {
					o.LagTime = float64(max(0, now-t[0])) / 1000
					o.Age = o.LagTime
				} else if t[1] >= 0 {
					o.Age = float64(max(0, now-t[1])) / 1000
				}
			}
		case <-timeout:
			return // what is not known stays −1
		}
	}
}

// timeAt is the timestamp of the batch that holds an offset, if it is in memory.
func (c *Core) timeAt(part *partition, offset int64) int64 {
	exts, where := part.Log.Locate(offset, part.Log.Marks().High, 1, true, nil)
	if where != segment.InMemory {
		return -1
	}
	var head []byte
	for _, e := range exts {
		if len(head) < batch.HeaderSize {
			head = append(head, e.Mem[:min(len(e.Mem), batch.HeaderSize)]...)
		}
		c.pool.Release(e.Buf)
	}
	if len(head) < batch.HeaderSize {
		return -1
	}
	return batch.View(head).MaxTimestamp()
}
