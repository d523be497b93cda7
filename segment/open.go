package segment

import (
	"cmp"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/logbuf"
	"millrace/internal/parallel"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/journal"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/producer"
	"millrace/segment/readcache"
	"millrace/segment/recovery"
	"millrace/segment/reuse"
)

// Defaults of Options.
const (
	defaultJournalFile = 32 << 20
	defaultJournalMax  = 512 << 20
	defaultCache       = 64 << 20
	defaultOpenFiles   = 4096
	defaultLapsFrom    = 512       // with more, the tails that wait for a whole checkpoint come near 512 MiB
	defaultZeroCopyMin = 64 << 10  // below it a copy is cheaper than two more blocks
	defaultThroughMin  = 256 << 10 // smaller ones gain less than a durable write of their own costs

	minJournalFile = 128 << 10
)

// JournalFiles a journal may have whatever Options.JournalMax says.
const JournalFiles = 3

func (o *Options) defaults() {
	if o.JournalFile == 0 {
		o.JournalFile = defaultJournalFile
	}
	if o.JournalMax == 0 {
		o.JournalMax = defaultJournalMax
	}
	if o.PageWindow == 0 {
		o.PageWindow = vfs.PageWindow
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = defaultCache
	}
	if o.OpenFiles == 0 {
		o.OpenFiles = defaultOpenFiles
	}
	if o.LapsFrom == 0 {
		o.LapsFrom = defaultLapsFrom
	}
	if o.ZeroCopyMin == 0 {
		o.ZeroCopyMin = defaultZeroCopyMin
	}
	o.ColdRate = cmp.Or(o.ColdRate, readcache.DefaultRate)
	o.ThroughMin = max(cmp.Or(o.ThroughMin, defaultThroughMin), journal.ThroughLeast)
	o.JournalFile = max(floor(o.JournalFile), minJournalFile)
	o.JournalMax = max(floor(o.JournalMax), JournalFiles*o.JournalFile)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = clock.System{}.Now
	}
}

// CoreOf says which core owns a partition that was not moved. Partitions of one topic are spread.
func CoreOf(tp protocol.TopicPartition, cores int) int {
	h := uint64(14695981039346656037) // FNV-1a over the topic id
	for _, b := range tp.Topic {
		h = (h ^ uint64(b)) * 1099511628211
	}
	return int((h>>16 + uint64(uint32(tp.Partition))) % uint64(cores))
}

// step is one part of Open.
type step struct {
	what string
	do   func() error
}

// opening is the work of Open.
type opening struct {
	o      *Options
	cores  int
	known  Known
	rep    Report
	shards []*Shard

	dir      *recovery.Directory
	progress recovery.Progress

	mu   sync.Mutex // of those who finish logs
	late []string   // files to be removed after the start
}

// later leaves the removal of a large file for after the start.
func (op *opening) later(path string) {
	op.mu.Lock()
	defer op.mu.Unlock()
	op.late = append(op.late, path)
}

// Open reads checkpoints and journals, and returns shards that are ready to serve:
// what was not yet in segment files is in memory again and will be written behind.
// It refuses (CorruptError) where it cannot prove that nothing acknowledged is
// missing. A crash at any point of it changes nothing. The caller has locked the
// directory.
func Open(o Options, cores int, k Known) ([]*Shard, Report, error) {
	invariant.Check(cores > 0 && len(o.Pools) == cores)
	o.defaults()
	if err := makeDirs(&o); err != nil {
		return nil, Report{}, err
	}
	op := newOpening(&o, cores, k)
	err := op.run()
	for _, s := range op.shards {
		s.log.Flush(o.Log)
	}
	if err != nil {
		op.abandon()
		return nil, op.report(), err
	}
	return op.shards, op.report(), nil
}

// report adds what was found to what was done.
func (op *opening) report() Report {
	r, d := op.rep, op.dir
	r.OpenEpoch, r.Clean, r.Moved, r.Notes = d.OpenEpoch(), d.Clean, d.Moved, d.Notes
	r.Removed, r.Quarantined = d.Removed, d.Quarantined
	return r
}

func newOpening(o *Options, cores int, k Known) *opening {
	op := &opening{o: o, cores: cores, known: k, progress: recovery.Progress{Log: o.Log, Now: o.Now}}
	topics := make([]recovery.Topic, len(k.Topics))
	for i, t := range k.Topics {
		topics[i] = recovery.Topic{ID: t.ID, Name: t.Name, Partitions: t.Partitions}
	}
	op.dir = recovery.New(recovery.Options{
		FS: o.FS, Dir: o.Dir, Dirs: o.logDirs(), Journals: o.journalDir(), ID: o.Directory, Cores: cores,
		Home: func(tp protocol.TopicPartition) int { return CoreOf(tp, cores) }, Topics: topics, Deleted: k.Deleted,
		Workers: o.workers, Progress: &op.progress,
	})
	return op
}

func makeDirs(o *Options) error {
	dirs := []string{journal.Dir(o.Dir), o.journalDir(), manifest.Dir(o.Dir)}
	for _, root := range o.logDirs() {
		dirs = append(dirs, partdir.Root(root))
	}
	for _, d := range dirs {
		if err := o.FS.MkdirAll(d); err != nil {
			return fmt.Errorf("segment: make %s: %w", d, err)
		}
	}
	for _, root := range append(o.logDirs(), o.journalDir()) {
		for _, d := range []string{filepath.Dir(filepath.Clean(root)), root} {
			if err := o.FS.SyncDir(d); err != nil { // else a power loss takes it all
				return fmt.Errorf("segment: sync %s: %w", d, err)
			}
		}
	}
	// A name that a killed process renamed and did not sync is seen, and not durable: this
	// start is going to rely on it.
	for _, d := range []string{journal.Dir(o.Dir), manifest.Dir(o.Dir)} {
		if err := o.FS.SyncDir(d); err != nil {
			return fmt.Errorf("segment: sync %s: %w", d, err)
		}
	}
	return nil
}

func (op *opening) run() error {
	d := op.dir
	steps := []step{
		{"manifest", d.ReadManifest}, {"checkpoints", d.ReadCheckpoints}, {"newer records", d.NewerRecords},
		{"journals", d.ReadJournals}, {"their list", d.CheckJournals}, {"further directories", d.CheckFurther},
		{"logs", op.makeShards}, {"directories", op.placeLogs}, {"replay", op.replayAll},
		{"files", op.finishLogs}, {"reserve", op.yieldReserve},
		{"the journals' mark", d.MarkJournals},
		{"opening", op.markOpened}, {"its copies", d.MarkFurther}, {"journal files", op.journalFiles},
	}
	sh := &shared{logDirs: logDirs{dirs: op.o.logDirs(), count: make([]int, len(op.o.logDirs()))}}
	sh.unfinished.Store(int32(op.cores))
	sh.coldRate.PerSecond = op.o.ColdRate
	op.shards = make([]*Shard, op.cores)
	for i := range op.shards {
		op.shards[i] = &Shard{shared: sh, log: new(logbuf.Buffer)}
	}
	for _, step := range steps {
		op.progress.Begin(step.what)
		if err := step.do(); err != nil {
			return err
		}
		op.progress.End()
	}
	return nil
}

// abandon releases what a failed Open took.
func (op *opening) abandon() {
	for _, s := range op.shards {
		if s != nil && s.pool != nil {
			s.release()
		}
	}
}

// workers is on how many goroutines something is done for which most suit.
func (o *Options) workers(most int) int {
	if o.Serial {
		return 1
	}
	return most
}

// makeShards makes every log of the image, with the state of its checkpoint.
func (op *opening) makeShards() error {
	sh, d := op.shards[0].shared, op.dir
	sh.cleaners.gen.Store(d.LastSwap)
	sh.manifest = manifest.NewStore(op.o.FS, op.o.Dir, op.o.Directory, op.cores, d.State, sh.owners.IsDropped)
	now := op.o.Now()
	epoch := op.dir.OpenEpoch()
	for i, s := range op.shards {
		if err := s.init(op.o, i, op.cores, epoch, op.o.Pools[i]); err != nil {
			return err
		}
		s.now, s.erasure.next = now, now.Mono.Add(op.o.JournalRetention/2)
	}
	return parallel.Do(op.cores, op.o.workers(op.cores), func(i int) error {
		return op.makeLogs(op.shards[i])
	})
}

// makeLogs makes the logs of one core.
func (op *opening) makeLogs(s *Shard) error {
	for _, t := range op.known.Topics {
		for p := range t.Partitions {
			tp := protocol.TopicPartition{Topic: t.ID, Partition: p}
			if op.dir.CoreOf(tp) != s.core {
				continue
			}
			l := s.Create(tp, t.Name, t.Config)
			if r := op.dir.Records[l.TP]; r != nil {
				if rule := s.restore(l, r); rule == ruleMemory {
					return s.tooLittleMemory(fmt.Errorf("for the last records of %s", l.dirName()))
				} else if rule != "" {
					return manifest.Corrupt(manifest.Dir(op.o.Dir), 0,
						fmt.Sprintf("%s-%d: %s", t.Name, p, rule))
				}
			}
			for _, g := range l.segs {
				if g.sealed() {
					g.inCheckpoint = firstCheckpoint
				}
			}
			known := op.dir.State.Logs[tp]
			l.clean.dirty, l.clean.plain, l.clean.purge.End = known.Dirty, known.Plain, known.Purged
		}
	}
	if !s.mem.roomFor(0, true) {
		op.dir.Note(fmt.Sprintf("the last blocks of its partitions fill the memory of core %d, so producers wait: %s",
			s.core, moreMemory))
	}
	return nil
}

func (s *Shard) init(o *Options, core, cores int, epoch uint64, pool *arena.Pool) error {
	s.o, s.core, s.cores, s.openEpoch, s.pool = *o, core, cores, epoch, pool
	s.id = manifest.NewJournalID(epoch, core)
	s.mem = memory{pool: pool, reuse: reuse.Distances{Most: o.CacheBytes}, cache: &s.rd.cache}
	s.rd = reader{
		work: &s.work, files: &s.files, pool: pool, reuse: &s.mem.reuse, fs: o.FS, owners: &s.shared.owners, log: s.log,
		open: s.openToRead, window: o.PageWindow, cache: readcache.New(pool, s.mem.evict),
		tables: newTableCache(pool.Budget()), budget: readcache.Budget{Rate: &s.shared.coldRate},
	}
	s.logs = map[protocol.TopicPartition]*Log{}
	s.files = openFiles{work: &s.work, most: max(o.OpenFiles/cores, 8)}
	s.producers.Most = int(o.ProducerBytes / producer.HeapBytes)
	s.checkpoint.snapshot = s.newSnapshot()
	s.checkpoint.number = firstCheckpoint
	s.recovering = true
	sh := s.shared
	return s.j.Init(journal.Options{
		FS: o.FS, Dir: o.journalDir(), Directory: o.Directory, ID: s.id, Cores: cores, Durability: o.Durability,
		Pool: pool, File: o.JournalFile, Max: o.JournalMax, ZeroCopyMin: o.ZeroCopyMin,
		List: func(number uint64) (void bool, err error) { return sh.manifest.Commit(manifest.Uses(number)) },
	})
}

// replayAll applies the journals, every core its own logs.
func (op *opening) replayAll() error {
	rs := make([]*replayer, op.cores)
	total := int64(0)
	for _, c := range op.dir.Chains {
		for i := range c.Commits {
			total += c.Commits[i].Size()
		}
	}
	op.progress.Of(total)
	err := parallel.Do(op.cores, op.o.workers(op.cores), func(i int) error {
		s := op.shards[i]
		rs[i] = &replayer{s: s, fs: op.o.FS, now: s.now.Wall, progress: &op.progress, op: op}
		return rs[i].run(op.dir.Chains)
	})
	for _, r := range rs {
		op.rep.Replayed += r.bytes
		op.rep.Dropped += r.dropped
		if r.unknown > 0 {
			op.dir.Note(fmt.Sprintf(
				"%d journal entries of topics that are gone", r.unknown))
		}
	}
	return err
}

// journalFiles sorts the files into those that are still needed and those that may
// be used at once, and sees that every core has one.
func (op *opening) journalFiles() error {
	var spare, old []*journal.File
	for _, f := range op.dir.Journals {
		switch {
		case f.Unusable, !f.Needed && f.Size < f.Made: // its making, or more, was cut short
			if err := op.o.FS.Remove(f.Name); err != nil {
				return fmt.Errorf("segment: remove %s: %w", f.Name, err)
			}
		case f.Needed:
			old = append(old, f)
		default:
			spare = append(spare, f)
		}
	}
	left := int64(0)
	for _, f := range old {
		left += f.Size
	}
	if left > int64(op.cores)*op.o.JournalMax {
		op.shards[0].shared.recoveryBacklog.Store(true)
		op.dir.Note(fmt.Sprintf("journals of earlier openings hold %d MB: "+
			"producers wait until that is written out", left>>20))
	}
	size := op.firstSize()
	err := parallel.Do(op.cores, op.o.workers(op.cores), func(i int) error {
		s := op.shards[i]
		for k := i; k < len(old); k += op.cores {
			if err := s.j.Adopt(old[k]); err != nil {
				return err
			}
		}
		for k := i; k < len(spare); k += op.cores {
			if err := s.j.Adopt(spare[k]); err != nil {
				return err
			}
		}
		return s.j.MakeFirst(size)
	})
	if err == nil {
		err = op.listJournals()
	}
	if err != nil {
		return err
	}
	if len(op.dir.Chains) > 0 {
		for _, s := range op.shards {
			s.checkpoint.first = true // to get the old files back
		}
	}
	first := op.shards[0].j.Free()
	op.rep.Direct = first.Direct()
	if op.o.Durability == Fsync {
		op.rep.SyncAfter = journal.ProbeSync(first)
		for _, s := range op.shards {
			s.j.SyncAfter(op.rep.SyncAfter)
		}
	}
	return nil
}
