package segment

import (
	"bytes"
	"errors"
	"fmt"
	"syscall"

	"millrace/internal/arena"
	"millrace/internal/bulk"
	"millrace/internal/mutant"
	"millrace/internal/vfs"
	"millrace/protocol/batch"
	"millrace/segment/journal"
	"millrace/segment/recovery"
)

// replayer applies the journals' entries to the logs of one core.
type replayer struct {
	s       *Shard
	fs      vfs.FS
	now     int64
	bytes   int64 // applied
	dropped int64
	unknown int64 // entries of topics that are not in the image

	progress *recovery.Progress
	op       *opening
	slabs    chan [][]byte // nil: none are on their way
}

// run replays chains in the order of openings.
func (r *replayer) run(all []journal.Chain) error {
	in := journal.Replay{FS: r.fs, Directory: r.s.o.Directory, Wants: r.wants, Apply: r.apply}
	defer in.Close()
	defer r.takeSlabs()
	defer bulk.Fence()
	for _, chain := range all {
		for i := range chain.Commits {
			c := &chain.Commits[i]
			oneReader := int(c.Cores) == r.s.cores
			if oneReader && chain.Journal.Core() != r.s.core {
				continue // none of its entries is ours
			}
			r.prepareMemory()
			if err := in.Commit(c); err != nil {
				return err
			}
			r.s.producers.Trim(r.now) // the journal has those, too, that were forgotten
			r.progress.Add(c.Size())
			if oneReader && (i+1 == len(chain.Commits) || chain.Commits[i+1].File != c.File) {
				r.fs.Uncache(c.File.Name) // tails take its pages: new ones may be dear
			}
		}
		in.End()
	}
	r.dropped += in.Torn
	return nil
}

// prepareMemory leaves the first touch of memory to another thread, as a core does: it is a third of a replay.
func (r *replayer) prepareMemory() {
	if r.s.o.Serial {
		return
	}
	if len(r.slabs) > 0 {
		r.takeSlabs()
	}
	if n := r.s.pool.Want(); n > 0 {
		slabs := make(chan [][]byte, 1)
		r.slabs = slabs
		go func() { slabs <- arena.Prepare(n) }()
	}
}

// takeSlabs waits for those that are on their way.
func (r *replayer) takeSlabs() {
	if r.slabs != nil {
		r.s.pool.Supply(<-r.slabs)
		r.slabs = nil
	}
}

// wants says whether an entry is of a log of this core.
func (r *replayer) wants(c *journal.Commit, e *journal.Entry) (bool, error) {
	if r.op.dir.Stray(e) {
		return false, c.Corrupt("of a record that the manifest lacks")
	}
	return r.op.dir.CoreOf(e.TP) == r.s.core || mutant.ByName && r.s.logs[e.TP] != nil, nil
}

// apply does what a whole entry says, unless the log's checkpoint knows it already.
func (r *replayer) apply(c *journal.Commit, h *journal.Entry, payload []byte) error {
	if h.Kind == journal.Drop { // the image decides which topics there are
		return nil
	}
	l := r.s.logs[h.TP]
	if l == nil {
		r.unknown++
		r.dropped += int64(len(payload))
		return nil
	}
	j := c.Journal
	if j.OpenEpoch() < l.known.journal.OpenEpoch() || j == l.known.journal && h.Seq <= l.known.seq {
		if !mutant.StaleLap {
			return nil
		}
	}
	bad := func(rule string) error {
		return c.Corrupt(fmt.Sprintf("%s-%d offset %d: %s", l.Topic, l.TP.Partition, h.Offset, rule))
	}
	if h.Version != uint16(l.version) {
		return nil // the log's record has it, or it was cut away
	}
	switch h.Kind {
	case journal.Append, journal.Through:
		if rule, err := r.append(l, h, payload); err != nil {
			return err
		} else if rule != "" {
			return bad(rule)
		}
		r.bytes += int64(len(payload))
	case journal.Start:
		l.setStart(min(h.Offset, l.marks.End))
		r.s.dropSegments(l)
	case journal.Begin:
		if l.marks.End != 0 || h.Offset < 0 {
			return bad("the log has begun before")
		}
		l.begin(h.Offset)
	case journal.High:
		l.marks.High = max(l.marks.High, min(h.Offset, l.marks.End))
	}
	return nil
}

// batchOf is the batch of an entry, or its header and the rest if it was written through.
func batchOf(h *journal.Entry, payload []byte) (v batch.View, rest []byte, rule string) {
	var ok bool
	if h.Kind == journal.Through {
		v, rest, ok = h.SplitThrough(payload)
		ok = ok && !v.IsControl()
	} else {
		var err error
		v, rest, err = batch.Next(payload)
		ok = err == nil && len(rest) == 0
	}
	switch {
	case !ok:
		rule = "length"
	case v.BaseOffset() != h.Offset || v.LeaderEpoch() != h.Epoch:
		rule = "base offset or epoch"
	case v.LastOffsetDelta() < 0:
		rule = "last offset"
	case h.Kind == journal.Append && !v.CheckCRC():
		rule = "batch crc"
	}
	return v, rest, rule
}

func (r *replayer) append(l *Log, h *journal.Entry, payload []byte) (rule string, err error) {
	v, rest, rule := batchOf(h, payload)
	if rule != "" {
		return rule, nil
	}
	if h.Offset != l.marks.End && (!h.Gap || h.Offset < l.marks.End) {
		return fmt.Sprintf("%d was expected", l.marks.End), nil
	}
	g := l.active()
	if g == nil || g.sealed() || g.base != h.Segment {
		if h.Segment != l.marks.End || h.Pos != 0 {
			return "segment", nil
		}
		g = l.roll()
	}
	if int64(h.Pos) != g.size {
		return "position", nil
	}
	if err := r.makeRoom(len(payload)); err != nil {
		return "", err
	}
	if h.Kind == journal.Through {
		return r.through(g, v, rest), nil
	}
	l.take(g, v, nil, r.now)
	l.journal.Staged = l.tail.end
	if l.flushable(eagerFlush) {
		l.goalAbs = max(l.goalAbs, l.tail.last().abs)
	}
	return "", nil
}

// through takes a batch that is in its segment, as all before it are (I11): the log's tail is only the rest of it.
func (r *replayer) through(g *seg, header batch.View, rest []byte) (rule string) {
	l := g.log
	if c := l.oldest(); !g.onDisk || c != nil && c.seg != g {
		return "written through to a segment that no checkpoint has"
	}
	r.s.dropTail(l)
	l.extend(g, header, r.now)
	l.tail.end += header.WholeSize() - int64(len(rest))
	l.flushedAbs, l.goalAbs = l.tail.end, l.tail.end
	g.written, g.alloc = floor(g.size), max(g.alloc, floor(g.size))
	return l.restoreTail(rest)
}

// makeRoom writes tails out while recovering when the journals hold more than memory
// can: written bytes are found again at the same place by the next recovery.
func (r *replayer) makeRoom(n int) error {
	s := r.s
	for try := 0; !s.mem.roomFor(int64(n), true); try++ {
		if try == 4 {
			return s.tooLittleMemory(s.why)
		}
		for _, l := range s.list {
			if l == nil {
				continue
			}
			if try > 1 {
				s.skipUnwritable(l, try > 2)
			}
			s.flushTo(l, l.tail.end)
		}
		if err := s.settle(); err != nil {
			return err
		}
		if try > 0 {
			s.mem.pressed = true
			s.relieve()
		}
	}
	s.mem.pressed = false
	return nil
}

const moreMemory = "raise memory.bytes, or use fewer cores, which share it"

func (s *Shard) tooLittleMemory(why error) error {
	return errors.Join(fmt.Errorf("segment: recovery: %d bytes of memory are too few: %s", s.pool.Budget(), moreMemory),
		why)
}

// skipUnwritable counts as written what belongs to segments whose files are absent; at last also to sealed ones that
// find no room. It would keep all later chunks of the log in memory, until the entry comes that tells of the segment's
// deletion. If none comes, finishLogs refuses.
func (s *Shard) skipUnwritable(l *Log, atLast bool) {
	for _, c := range l.tail.live() {
		g, to := c.seg, c.ready()
		if g.unwritable != nil && to > c.flushed && (!vfs.NoSpace(g.unwritable) || atLast && g.sealed()) {
			g.skipped = true
			s.pieceDone(c, int32(len(s.fl.fly(c, to, false, true))), false)
		}
	}
}

// settle performs what the flusher wants, blocking.
func (s *Shard) settle() error {
	bulk.Fence()
	var out Effects
	for {
		out.Reset()
		s.flush(&out)
		jobs := s.newJobs
		s.newJobs = nil
		if len(out.IO) == 0 && len(jobs) == 0 {
			return s.err
		}
		for _, io := range out.IO {
			s.IODone(io.ID, writeNow(s.ops.At(io.ID).write.chunks[0].seg.fd.f, io))
		}
		for _, j := range jobs {
			s.JobDone(j.ID, j.Run())
		}
		if s.err != nil {
			return s.err
		}
		if s.full {
			return fmt.Errorf("segment: recovery: %w", s.why)
		}
	}
}

// writeNow leaves alone what the file has already: an entry that is yet to come may rely on that, and a write may be
// torn (I4).
func writeNow(f vfs.File, io IO) (written int32) {
	there, free := arena.Alone(io.Size())
	defer free()
	n, _ := f.ReadAt(there, io.Off) // what cannot be read is written
	there = there[:n]
	for _, mem := range io.Vec {
		if bytes.HasPrefix(there[min(int(written), n):], mem) {
			written += int32(len(mem))
			continue
		}
		n, err := f.WriteAt(mem, io.Off+int64(written))
		if err != nil {
			return errorResult(err)
		}
		if written += int32(n); n < len(mem) {
			break
		}
	}
	return written
}

// errorResult is an error as a completion has it.
func errorResult(err error) int32 {
	if no, ok := errors.AsType[syscall.Errno](err); ok {
		return -int32(no)
	}
	return -int32(syscall.EIO)
}
