package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/invariant"
	"millrace/internal/logbuf"
	"millrace/internal/mutant"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/segment/beside"
	"millrace/segment/journal"
	"millrace/segment/manifest"
	"millrace/segment/partdir"
	"millrace/segment/producer"
	"millrace/segment/readcache"
	"millrace/segment/removal"
)

// Shard is the storage of one core. Its methods are called from that core's thread.
type Shard struct {
	o         Options
	core      int
	cores     int
	openEpoch uint64 // number of this opening of the directory
	id        journal.ID
	pool      *arena.Pool
	shared    *shared
	log       *logbuf.Buffer

	now   clock.Now
	logs  map[protocol.TopicPartition]*Log
	list  []*Log // in order of creation; nil where one was dropped
	holes int    // nil entries of list

	j          journal.Journal
	mem        memory
	fl         flusher
	through    writeThrough
	files      openFiles
	checkpoint checkpointer
	erasure    erasure
	rd         reader
	retention  retention
	producers  producerBudget
	rm         removal.Queue
	verify     verifier
	reserve    reserve
	clean      cleaner
	move       moving
	cut        truncations
	reloc      relocations

	work

	advanced, told []*Log
	produced       Seq // the last append for whose sake readers hold back
	err            error
	full           bool          // no space: tried again at fullUntil
	fullUntil      clock.Instant //
	why            error         // of full
	waits          waiting       // and how it is told
	missing        int           // times that a file was missing, since the last checkpoint
	crowded        clock.Instant // when a producer last had to wait for room
	hanging        hanging
	recovering     bool
	drained        bool
	partly         bool          // drained on a full disk: not all is in segments
	drainBy        clock.Instant // on a full disk a clean stop ends then
	stats          Stats
}

// shared is what the shards of one Open have in common.
type shared struct {
	unfinished      atomic.Int32  // cores without a checkpoint in this opening
	released        atomic.Bool   // journal files of earlier openings may be reused
	recoveryBacklog atomic.Bool   // until then nothing more is taken: they hold more than all may
	wrote           atomic.Int64  // when some core last wrote to its journal, monotonic
	written         atomic.Uint64 // bytes, by all of them
	relocated       atomic.Int64  // when what was copied between data directories is paid for, monotonic
	failed          atomic.Bool   // some core's storage latched
	manifest        *manifest.Store
	owners          partdir.Owners // of partitions' directories

	cleaners cleaners
	coldRate readcache.Rate

	mu      sync.Mutex
	logDirs logDirs
	state   condition
}

// Stats are figures for the metrics, read on the core's thread.
type Stats struct {
	journal.Stats
	JournalUsed  int64 // bytes of journal files that wait for a checkpoint
	JournalLimit int64 // that JournalTotal may grow to
	JournalTotal int64
	CacheBytes   int64 // memory of chunks that are written
	DirtyBytes   int64 // bytes that are not yet in segments
	TailCopied   uint64
	Flushed      uint64
	readStats
	Checkpoints uint64
	Logs        int
	Segments    int
	OpenFiles   int
	Aside       int  // logs that are set aside
	Waits       bool // for room, as a rule; or for a disk that hangs
	Cleaner     CleanerStats
	Producers   producer.Stats
}

// Turn ends a turn: at most one group commit goes out, and what of flushing, cold
// reads, checkpoints and retention is due.
func (s *Shard) Turn(now clock.Now, out *Effects) {
	s.now, s.turn = now, now.Mono
	if s.err == nil {
		s.noteStored()
		s.commit(out)
		s.writeThrough(out)
		s.takeReleased()
		s.makeJournal()
		s.retentionTurn()
		s.producersTurn()
		s.relocateTurn()
		s.moveTurn()
		s.truncateTurn()
		s.renameTurn()
		s.removeTurn()
		s.flush(out)
		s.eraseTurn(out)
		s.checkpointTurn()
		s.verifyTurn()
		s.drainTurn()
		s.waitTurn()
	}
	s.rd.turn(now.Mono, s.writers(), out)
	s.handToPages()
	s.takeJobs(out)
}

// IODone is the completion of an Effects.IO: bytes, or −errno.
func (s *Shard) IODone(id uint32, res int32) {
	o := s.ops.Take(id)
	switch o.kind {
	case opCommit:
		if s.mayAck() {
			s.committed(s.j.Wrote(o.n, res))
		}
	case opCommitSync:
		if s.mayAck() {
			s.committed(s.j.Synced(res))
		}
	case opFlush:
		s.flushDone(o.write, res)
	case opThroughSync:
		s.throughSynced(o.seg, o.to, res)
	case opRead:
		s.rd.done(o.fill, res)
	case opErase:
		s.zeroed(res)
	}
}

// JobDone is the completion of an Effects.Job.
func (s *Shard) JobDone(id uint32, v any) {
	job := s.jobs.Take(id)
	switch job.kind {
	case jobJournal:
		s.journalMade(v.(journal.Made))
	case jobPrepare:
		s.prepared(job.arg.(*seg), v.(preparedFile))
	case jobFlush:
		s.batchDone(job.arg.(*flushBatch))
	case jobClose:
	case jobCheckpoint:
		s.checkpointed(job.arg.(*checkpointTask), v)
	case jobComplete:
		s.setCompleted(v)
	case jobEraseRoom:
		s.lookedForRoom(v.(string))
	case jobErase:
		s.erased(v)
	case jobIndex:
		s.rd.indexLoaded(job.arg.(*seg), v.(beside.Loaded))
	case jobFind:
		s.rd.found(job.arg.(*finding), v.(findResult))
	case jobAborts:
		s.rd.abortsFound(job.arg.(*abortSearch), v.(abortsRead))
	case jobRemove:
		s.removed(job.arg.([]*seg), v.(removal.Left))
	case jobStep:
		left := v.(removal.Left)
		s.rm.Stepped(s.now.Mono, left)
		s.noteRemoval(left.Err)
	case jobVerify:
		s.verified(v.([]missingFile))
	case jobReserve:
		s.reserve.have, s.reserve.busy = v.(bool), false
	case jobClean:
		s.roundAnswer(job.arg.(*cleaning), v.(cleaned))
	case jobMove:
		s.moveWritten(v.(moveResult))
	case jobRelocate:
		err, _ := v.(error)
		s.copiedStep(job.arg.(relocationStep), err)
	case jobSwitch:
		s.relocationWritten(v.(relocationResult))
	case jobTruncate:
		s.truncated(v.(moveResult))
	case jobFill:
		s.rd.windowFilled(job.arg.(fill), v.(filledWindow))
	case jobLook:
		s.rd.looked(job.arg.(fill), v.(bool))
	}
}

// Durable is the last entry that may be acknowledged.
func (s *Shard) Durable() Seq { return s.j.Durable() }

// Staged is the last entry that there is: when it is durable, everything is.
func (s *Shard) Staged() Seq { return s.j.Staged() }

// Commits counts the writes that were begun to make appends durable: group commits, and those of write-through.
func (s *Shard) Commits() uint64 { return s.j.Last().Sequence + s.through.writes }

// Advanced are the logs whose Durable moved since the last call; valid until the next.
func (s *Shard) Advanced() []*Log {
	clear(s.told)
	s.told, s.advanced = s.advanced, s.told[:0]
	for _, l := range s.told {
		l.advanced = false
	}
	return s.told
}

// Log keeps what the shard has to say until the core's turn is over.
func (s *Shard) Log() *logbuf.Buffer { return s.log }

// Err is the latched failure: the process must leave (I7).
func (s *Shard) Err() error { return s.err }

// Yield gives up what is kept without need until n bytes fit into the core's memory, and says
// whether they do.
func (s *Shard) Yield(n int) bool { return s.mem.yield(n) }

// Read reads whole batches from the one that holds offset from, below limit and within max bytes;
// the first one whole even if it is larger. The answer comes with Results. It may return less than
// there is. committed: the reader leaves aborted transactions out and has to know them.
func (s *Shard) Read(l *Log, from, limit int64, max int, committed bool) (id uint32) {
	return s.rd.read(l, from, limit, max, committed).id
}

// Among says what else the reader of a log reads, and how long it has for all that.
type Among struct {
	Logs    int  // that it is behind on and takes in turn, on any shard: among many, nothing is read ahead
	Follows bool // others come first in its answer: the read brings nothing if the first batch is larger than max

	Until clock.Instant // it would rather wait until then than get less than max
}

// ReadAmong is Read for one of several logs.
func (s *Shard) ReadAmong(l *Log, from, limit int64, max int, committed bool, others Among) (id uint32) {
	r := s.rd.read(l, from, limit, max, committed)
	r.within, r.crowded, r.parts.until = others.Follows, s.rd.cache.Crowded(others.Logs), others.Until
	return r.id
}

// FindTime searches the first record with a timestamp of at least ts. The answer comes with Results:
// Offset −1 when there is none.
func (s *Shard) FindTime(l *Log, ts int64) (id uint32) { return s.rd.findTime(l, ts) }

// FindMaxTime searches the first record that has the log's greatest timestamp.
func (s *Shard) FindMaxTime(l *Log) (id uint32) { return s.rd.findMaxTime(l) }

// Results are the answers since the last call; valid until the next.
func (s *Shard) Results(now clock.Now) []Result { return s.rd.takeResults(now.Mono) }

// Writers says whether any core has written lately, and whether this one has a write on its way, as of the last Turn.
func (s *Shard) Writers() (lately, now bool) { return !s.rd.budget.Alone(), s.rd.budget.Writing() }

// writers says what the disk does for producers.
func (s *Shard) writers() readcache.Writers {
	writing := s.j.Writing() && s.j.Durable() < s.produced || len(s.through.logs) > 0
	if writing {
		s.shared.wrote.Store(int64(s.now.Mono))
	}
	return readcache.Writers{Now: writing, Last: clock.Instant(s.shared.wrote.Load()), Bytes: s.shared.written.Load(),
		Segments: s.fl.flying > 0}
}

// openToRead is for readers: it has a job open a segment's file, unless there are no descriptors.
func (s *Shard) openToRead(g *seg) bool {
	if s.now.Mono < s.fullUntil {
		return false
	}
	s.prepare(g, g.alloc, true)
	return true
}

// Find returns the log, or nil.
func (s *Shard) Find(tp protocol.TopicPartition) *Log { return s.logs[tp] }

// Logs are all logs of the shard, in order of creation; not to be kept.
func (s *Shard) Logs() []*Log {
	all := make([]*Log, 0, len(s.logs))
	for _, l := range s.list {
		if l != nil {
			all = append(all, l)
		}
	}
	return all
}

// Create makes an empty log. Nothing is written before its first flush.
func (s *Shard) Create(tp protocol.TopicPartition, topic string, cfg LogConfig) *Log {
	invariant.Checkf(s.logs[tp] == nil, "segment: %s-%d exists", topic, tp.Partition)
	root := ""
	if !s.recovering {
		root = s.shared.takeLogDir()
	}
	l := newLog(s, &s.mem, tp, topic, root, cfg)
	l.clean.purge.Version = s.openEpoch << 32
	s.shared.owners.Know(tp.Topic)
	s.logs[tp] = l
	if mutant.ByName {
		l.TP.Topic = protocol.TopicID{}
		copy(l.TP.Topic[:], topic)
		s.logs[l.TP] = l
	}
	s.enter(l)
	return l
}

// enter puts a log into the list.
func (s *Shard) enter(l *Log) {
	l.slot = len(s.list)
	s.list = append(s.list, l)
	s.producers.Join(&l.producers)
	s.stats.Logs++
}

// Configure changes what storage obeys, from the next append on. A log that is no longer to be compacted loses nothing
// more to a round that has begun.
func (s *Shard) Configure(l *Log, cfg LogConfig) {
	if t := s.clean.now; t != nil && t.log == l && !cfg.Compact {
		t.stop = true
	}
	l.cfg = cfg
	s.retention.soon = true
}

// keptBack is the part of the journal that producers do not get.
const keptBack = 8

// Admit says whether a request of so many bytes may be appended now.
func (s *Shard) Admit(bytes int) Admission {
	total, _ := s.j.Size()
	room := s.admit(int64(bytes), total/keptBack)
	if room == Wait && bytes > 0 && !s.j.Behind(int64(bytes)) {
		s.crowded = s.turn
	}
	return room
}

// TakeShare says whether an admitted batch of a heavy producer is to be appended now, or when Commits has grown. Those
// that may be written through need a queue.
func (s *Shard) TakeShare(bytes int) bool {
	return bytes >= s.o.ThroughMin || s.j.TakeShare(int64(bytes))
}

// AdmitInternal is Admit for internal topics: they may use most of what is kept back from
// others.
func (s *Shard) AdmitInternal(bytes int) Admission {
	total, _ := s.j.Size()
	switch room := s.admit(int64(bytes), 0); {
	case room != Admitted || s.j.HasRoom(s.j.Need(int64(bytes))+total/64):
		return room
	case s.full || s.j.Failing():
		return Full
	}
	return Wait
}

// AdmitMarker is Admit for what ends a transaction. Readers wait for it, so it goes ahead of what waits,
// into what is kept back for it.
func (s *Shard) AdmitMarker(bytes int) Admission {
	switch {
	case s.err != nil:
		return Dead
	case !s.j.HasRoom(s.j.Need(int64(bytes))), s.lastRoom(bytes), s.recoveryBacklog(),
		!s.mem.roomFor(int64(bytes), false) && len(s.mem.reserve) < reserveBufs/2:
		return Full
	}
	return Admitted
}

// AdmitStart says whether a client may move a log's start there.
func (s *Shard) AdmitStart(l *Log, offset int64) bool {
	frees := func(g *seg) bool { return g.sealed() && l.marks.Start < g.end && g.end <= offset }
	return !s.lastRoom(0) || slices.ContainsFunc(l.segs, frees)
}

// lastRoom says that so many bytes would take from what a full disk needs to get free: segments go only when their
// log's new start is in the journal.
func (s *Shard) lastRoom(bytes int) bool {
	total, _ := s.j.Size()
	return (s.waits.since != 0 || s.j.Failing()) && !s.j.HasRoom(s.j.Need(int64(bytes))+total/128)
}

func (s *Shard) admit(bytes, reserve int64) Admission {
	if s.err != nil {
		return Dead
	}
	if s.recoveryBacklog() {
		if s.full {
			return Full
		}
		return Wait
	}
	need := s.j.Need(bytes) + reserve
	if !s.j.HasRoom(need) {
		if s.full || s.j.Failing() {
			return Full
		}
		return Wait
	}
	if s.j.Behind(bytes) {
		return Wait
	}
	if !s.mem.roomFor(bytes, reserve > 0) {
		if s.full {
			return Full
		}
		return Wait
	}
	s.j.Granted(need)
	return Admitted
}

// recoveryBacklog says that earlier openings left more in journals than all files may hold: they ended
// one after the other, and none had the time to write it out. Each would leave more to replay.
func (s *Shard) recoveryBacklog() bool {
	return s.shared.recoveryBacklog.Load() && !s.shared.released.Load()
}

// again says whether a completion is no verdict: the same op may be sent again.
func again(res int32) bool {
	return res == -int32(syscall.EAGAIN) || res == -int32(syscall.EINTR)
}

// fail ends acknowledgement for good (I7).
func (s *Shard) fail(what string, err error) {
	if s.err != nil {
		return
	}
	s.err = fmt.Errorf("segment: %s: %w", what, err)
	s.shared.failed.Store(true)
	s.log.Error("storage failed: nothing is acknowledged any more", "err", s.err)
}

// mayAck says whether a commit that is done may be acknowledged. A failed write or
// sync of one core ends it for all: a disk that failed to flush may have lost what others
// wrote, and tells them nothing (I7).
func (s *Shard) mayAck() bool { return s.err == nil && !s.shared.failed.Load() }

// missingTries is how often a file may be missing before it is taken for damage.
const missingTries = 20

// onIOError sorts an error of a flush or a checkpoint: what passes is waited out, the rest is
// final. A file that is missing may be that of a topic whose deletion this core has yet to
// hear of.
func (s *Shard) onIOError(what string, err error) { s.onLogError(nil, what, err) }

// onLogError sorts an error of the files of one log: what does not pass by itself ends the
// service of that log only, unless it is the medium's.
func (s *Shard) onLogError(l *Log, what string, err error) {
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case vfs.NoSpace(err) || mutant.RetryCheckpoint:
	case missing && s.missing < missingTries && !s.draining:
		s.missing++
	case l != nil && manifest.Damaged(err):
		s.missing = 0
		s.setAside(l, err)
		return
	case !vfs.OfName(err):
		s.fail(what, err)
		return
	}
	s.wait(what, err)
}

// onFileError sorts an error of a job that works on the files of many logs.
func (s *Shard) onFileError(what string, err error) {
	var files *partdir.FilesError
	if !errors.As(err, &files) {
		s.onIOError(what, err)
		return
	}
	l := s.logIn(files.Dir)
	if l == nil && manifest.Damaged(err) { // deleted meanwhile, or another core's
		s.wait(what, err)
		return
	}
	s.onLogError(l, what, err)
}

// wait puts off what needs files.
func (s *Shard) wait(what string, err error) {
	if vfs.Passes(err) {
		s.waitsFor(what, err)
	}
	s.full, s.why = true, err
	s.fullUntil = s.now.Mono.Add(retrySpace)
}

// Stats are the shard's figures.
func (s *Shard) Stats() Stats {
	st := s.stats
	st.Stats = s.j.Stats()
	st.JournalTotal, st.JournalUsed = s.j.Size()
	st.JournalLimit = s.j.Limit()
	st.CacheBytes, st.TailCopied = s.mem.bytes, s.mem.copied
	st.OpenFiles, st.Waits = s.files.open, s.waits.since != 0 || s.hanging.told
	st.Cleaner, st.readStats, st.Producers = s.clean.stats, s.rd.stats, s.producers.Stats()
	for _, l := range s.list {
		if l != nil {
			st.DirtyBytes += l.tail.end - l.flushedAbs
			st.Segments += len(l.segs)
		}
	}
	return st
}
